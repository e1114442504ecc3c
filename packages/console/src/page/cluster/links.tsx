import type { ClusterView } from "../../model/api.ts";
import { count, latency } from "../../model/format.ts";
import { Badge, Card, Table } from "../common/parts.tsx";

const TONES = { direct: "good", relayed: "warning", broken: "critical" } as const;

export function Links({ network: { links, counts } }: Pick<ClusterView, "network">) {
  if (links.length === 0) return null;
  // In the order of their round trips, the rows would jump at each refresh.
  const rows = links
    .map((link) => ({ ...link, name: link.nodes.join(" to "), isHealthy: link.state === "direct" && !link.isUnstable }))
    .sort((a, b) => Number(a.isHealthy) - Number(b.isHealthy) || a.name.localeCompare(b.name, "en", { numeric: true }));
  return (
    <Card title="Links" note={links.length < counts.all && `The worst ${links.length} of ${count(counts.all)}`}>
      <Table label="Links" minor={[4]} columns={["Link", "State", ">Round trip", ">Breaks"]}>
        {rows.map(({ name, state, relays, isUnstable, roundTripMs, breaks }) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>
              <Badge tone={TONES[state]}>{state}</Badge> {relays.length > 0 && `through ${relays.join(" and ")} `}
              {isUnstable && <Badge tone="warning">unstable</Badge>}
            </td>
            <td class="number">{latency(roundTripMs === undefined ? undefined : 1_000 * roundTripMs)}</td>
            <td class="number">{count(breaks)}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}
