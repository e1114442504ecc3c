import { useState } from "preact/hooks";
import type { ClusterView, GroupSummary, NodeSummary } from "../../model/api.ts";
import { count, range, rate, size, slotCount } from "../../model/format.ts";
import { allGroups, groupName } from "../../model/plans.ts";
import { Card, Pager, Table } from "../common/parts.tsx";

const PAGE_ROWS = 25;
/** A follower is normally this far behind, because the nodes are not asked at the same instant. */
const LAG_NORMAL = 200;
/** The compact grid is left out if it would have more cells. */
const GRID_CELLS_MAX = 8_192;

interface Cell {
  readonly kind: "leader" | "follower" | "lagging" | "down";
  readonly text: string;
}

function cellOf({ leader, replicas }: GroupSummary, { name, state }: NodeSummary): Cell | undefined {
  const replica = replicas.find(({ node }) => node === name);
  if (replica === undefined) return undefined;
  if (state === "unreachable") return { kind: "down", text: "down" };
  if ((replica.stopped ?? replica.failedCommand) !== undefined) return { kind: "down", text: "stopped" };
  if (replica.damaged !== undefined) return { kind: "down", text: "corrupt" };
  if (leader === name) return { kind: "leader", text: "leader" };
  if (leader === undefined) return { kind: "lagging", text: "no leader" };
  if (replica.lag === undefined) return { kind: "follower", text: "lag unknown" };
  return { kind: replica.lag > LAG_NORMAL ? "lagging" : "follower", text: `lag ${count(replica.lag)}` };
}

const slotsOf = ({ slots }: GroupSummary): string =>
  slots.length > 2 ? `${count(slotCount(slots))} in ${slots.length} ranges` : slots.map(range).join(", ");

/** The matrix of shards and nodes. If it has several pages, a compact grid shows all of it at once. */
export function Shards({ cluster }: { readonly cluster: ClusterView }) {
  const [chosen, setPage] = useState(0);
  const groups = allGroups(cluster);
  const pages = Math.ceil(groups.length / PAGE_ROWS);
  const page = Math.min(chosen, pages - 1);
  const names = cluster.nodes.map(({ name }) => name);
  return (
    <Card title="Shards" note="the lag of a follower is in log entries">
      {pages > 1 && groups.length * names.length <= GRID_CELLS_MAX && <Grid cluster={cluster} groups={groups} />}
      <Table
        label="Shards"
        minor={[2, 3, 4, 5]}
        columns={["Shard", "Slots", ">Keys", ">Size", ">Commands/s", ...names]}
      >
        {groups.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS).map((group) => {
          const hasSlots = group.slots.length > 0;
          return (
            <tr key={group.group}>
              <th scope="row">{groupName(group, cluster)}</th>
              <td class="muted">{slotsOf(group)}</td>
              <td class="number">{hasSlots && count(cluster.keys[group.group])}</td>
              <td class="number">{hasSlots && size(group.bytes)}</td>
              <td class="number">{hasSlots && rate(group.commandsPerSecond)}</td>
              {cluster.nodes.map((member) => {
                const cell = cellOf(group, member);
                return <td class="replica">{cell && <span class={cell.kind}>{cell.text}</span>}</td>;
              })}
            </tr>
          );
        })}
      </Table>
      {pages > 1 && (
        <Pager
          label={`Page ${page + 1} of ${pages}`}
          onPrevious={page > 0 ? () => setPage(page - 1) : undefined}
          onNext={page < pages - 1 ? () => setPage(page + 1) : undefined}
        />
      )}
    </Card>
  );
}

const KINDS = { leader: "Leader", follower: "Follower", lagging: "Behind or without a leader", down: "Down" };

const Grid = ({ cluster, groups }: { readonly cluster: ClusterView; readonly groups: readonly GroupSummary[] }) => (
  <div aria-hidden="true">
    <div class="grid">
      {cluster.nodes.map((member) => (
        <>
          <span>{member.name}</span>
          <div>
            {groups.map((group) => {
              const cell = cellOf(group, member);
              return <i class={cell?.kind} title={`${groupName(group, cluster)}: ${cell?.text ?? "no replica"}`} />;
            })}
          </div>
        </>
      ))}
    </div>
    <p class="key muted">
      {Object.entries(KINDS).map(([kind, label]) => (
        <span>
          <i class={kind} /> {label}
        </span>
      ))}
    </p>
  </div>
);
