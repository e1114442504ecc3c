import type { ClusterView } from "../../model/api.ts";
import { count, counted, duration } from "../../model/format.ts";
import { Badge, Card, Table } from "../common/parts.tsx";

type Summary = NonNullable<ClusterView["proxies"]>;

const COLUMNS = ["Proxy", "State", "Address", "Listens on", "Version", ">Clients", ">Timed out", ">Heard from"];

function noteOf({ list, omitted, totals: { connected, gone, clients }, isComplete }: Summary): string {
  const all = connected + gone + omitted;
  return [
    `${count(connected)} connected, with ${counted(clients, "client")}.`,
    ...(list.length < all ? [`These are ${count(list.length)} of ${count(all)}.`] : []),
    ...(isComplete ? [] : ["Some may be missing, because a node has not replied."]),
  ].join(" ");
}

export function Proxies({ proxies }: Pick<ClusterView, "proxies">) {
  if (proxies === undefined) return null;
  return (
    <Card title="Proxies" note={noteOf(proxies)}>
      <Table label="Proxies" minor={[3, 4, 8]} columns={COLUMNS}>
        {proxies.list.map(({ id, host, address, listen, version, isConnected, heardAgoMs, ...counts }) => (
          <tr key={id}>
            <th scope="row">{host}</th>
            <td>
              <Badge tone={isConnected ? "good" : "warning"}>{isConnected ? "connected" : "gone"}</Badge>{" "}
              {isConnected && counts.missesOtherSite && <Badge tone="warning">cannot reach the other site</Badge>}
            </td>
            <td class="mono">{address}</td>
            <td class="mono">{listen}</td>
            <td>{version}</td>
            <td class="number">{count(isConnected ? counts.clients : undefined)}</td>
            <td class="number">
              {counts.timedOutAgoMs === undefined ? (
                count(counts.timedOut)
              ) : (
                <>
                  <Badge tone="warning">{count(counts.timedOut)}</Badge>{" "}
                  <span class="muted">last {duration(counts.timedOutAgoMs + heardAgoMs)} ago</span>
                </>
              )}
            </td>
            <td class="number">{isConnected && heardAgoMs < 1_000 ? "now" : `${duration(heardAgoMs)} ago`}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}
