import { useState } from "preact/hooks";
import type { ClusterView, MemberAction, NodeSummary } from "../../model/api.ts";
import { count, duration, range, SLOT_COUNT, size } from "../../model/format.ts";
import { actionsOn } from "../../model/plans.ts";
import { useSignedIn } from "../common/hooks.ts";
import { Badge, Card, Table } from "../common/parts.tsx";
import { CancelDialog, LABELS, MemberDialog, MoveDialog } from "./actions.tsx";
import { Copies } from "./copies.tsx";
import { Links } from "./links.tsx";
import { Proxies } from "./proxies.tsx";
import { Shards } from "./shards.tsx";

interface Props {
  readonly cluster: ClusterView;
}

export const Cluster = ({ cluster }: Props) => (
  <>
    <Nodes cluster={cluster} />
    <Copies copies={cluster.copies} />
    <Slots cluster={cluster} />
    <Shards cluster={cluster} />
    <Proxies proxies={cluster.proxies} />
    <Links network={cluster.network} />
  </>
);

const TONES = { ready: "good", "not ready": "warning", unreachable: "critical" } as const;
const COLUMNS = [
  "Node",
  "State",
  "Address",
  "Machine",
  ">Leads",
  ">Replicas",
  ">Clients",
  ">CPU",
  ">Memory",
  ">Free disk",
  ">Uptime",
  "Version",
  ">Actions",
];

const NO_ACTIONS = "Actions are hidden, because your user may not run their commands, such as CLUSTER DRAIN-NODE.";

function Nodes({ cluster }: Props) {
  const { actions, refusals } = useSignedIn().session;
  const offeredFor = (member: NodeSummary) => actionsOn(member).filter((action) => actions.includes(`${action}-node`));
  const mayAct = cluster.nodes.some((member) => offeredFor(member).length > 0);
  const [asked, setAsked] = useState<{ readonly action: MemberAction; readonly member: NodeSummary }>();
  return (
    <Card title="Nodes" note={actions.length === 0 && (refusals.commands ?? NO_ACTIONS)}>
      <Table label="Nodes" minor={[3, 4, 5, 6, 7, 8, 9, 10, 11, 12]} columns={mayAct ? COLUMNS : COLUMNS.slice(0, -1)}>
        {cluster.nodes.map((member) => {
          const { id, name, state, leaving, addresses, zone } = member;
          const details = cluster.details[id];
          return (
            <tr key={id}>
              <th scope="row">
                {name} {zone && <span class="muted zone">{zone}</span>}
              </th>
              <td title={member.problems.map(({ text }) => text).join("\n")}>
                <Badge tone={TONES[state]}>{state}</Badge> {leaving && <Badge tone="notice">{leaving}</Badge>}
              </td>
              <td class="mono">{`${addresses.host}:${addresses.respPort}`}</td>
              <td>
                {member.machine} {member.isMachineAssumed && <span class="muted">(assumed)</span>}
              </td>
              <td class="number">{count(member.leads)}</td>
              <td class="number">{count(member.replicas)}</td>
              <td class="number">{count(details?.clients)}</td>
              <td class="number" title="100% is one core">
                {count(details?.cpuPercent)}
                {details?.cpuPercent !== undefined && "%"}
              </td>
              <td class="number" title="Resident memory">
                {size(details?.residentBytes)}
              </td>
              <td class="number">{size(details?.diskFreeBytes)}</td>
              <td class="number">{duration(details?.uptimeMs)}</td>
              <td>{details?.version ?? "–"}</td>
              {mayAct && (
                <td class="actions">
                  {offeredFor(member).map((action) => (
                    <button
                      type="button"
                      class="quiet"
                      aria-label={`${LABELS[action]} ${name}`}
                      onClick={() => setAsked({ action, member })}
                    >
                      {LABELS[action]}
                    </button>
                  ))}
                </td>
              )}
            </tr>
          );
        })}
      </Table>
      {asked && <MemberDialog {...asked} cluster={cluster} onClose={() => setAsked(undefined)} />}
    </Card>
  );
}

const percent = (slots: number): string => `${(100 * slots) / SLOT_COUNT}%`;
/** The number of colors that tell neighbouring shards apart. */
const SHADES = 4;
/** More ranges than this would be narrower than a pixel. */
const RANGES_DRAWN_MAX = 2_048;

function Slots({ cluster }: Props) {
  const { actions } = useSignedIn().session;
  const [asked, setAsked] = useState<"reshard" | "rebalance" | "cancel-reshard">();
  const close = (): void => setAsked(undefined);
  const { reshard } = cluster;
  const ranges = cluster.groups.flatMap(({ group, slots, leader }) => slots.map((one) => ({ ...one, group, leader })));
  const drawn = ranges.length <= RANGES_DRAWN_MAX ? ranges : [];
  const button = (action: NonNullable<typeof asked>, label: string) =>
    actions.includes(action) && (
      <button type="button" onClick={() => setAsked(action)}>
        {label}
      </button>
    );
  const tools = [
    reshard ? button("cancel-reshard", "Stop moving") : button("rebalance", "Rebalance"),
    button("reshard", "Reshard"),
  ];
  return (
    <Card title="Slots" note={`${count(SLOT_COUNT)} slots, by shard`} tools={tools}>
      <div class="slots" aria-hidden="true" hidden={drawn.length === 0}>
        {drawn.map(({ from, to, group, leader }) => (
          <span
            key={from}
            class={leader === undefined ? "leaderless" : `shade-${group % SHADES}`}
            style={{ left: percent(from), width: percent(to - from + 1) }}
            title={`Shard ${group}: slots ${range({ from, to })}`}
          >
            {to - from >= SLOT_COUNT / 24 && group}
          </span>
        ))}
        {reshard?.transfer && (
          <span
            class="moving"
            style={{
              left: percent(reshard.transfer.from),
              width: percent(reshard.transfer.to - reshard.transfer.from + 1),
            }}
          />
        )}
      </div>
      {reshard && <Progress reshard={reshard} />}
      {asked === "cancel-reshard" && <CancelDialog onClose={close} />}
      {asked !== undefined && asked !== "cancel-reshard" && (
        <MoveDialog kind={asked} cluster={cluster} onClose={close} />
      )}
    </Card>
  );
}

function Progress({ reshard }: { readonly reshard: NonNullable<ClusterView["reshard"]> }) {
  const { slots, slotsLeft, bytesLeft, bytesPerSecond, transfer } = reshard;
  return (
    <div class="progress">
      <progress max={slots} value={slots - slotsLeft} aria-label="Slots that have moved" />
      <p>
        {count(slots - slotsLeft)} of {count(slots)} slots have moved.{" "}
        <span class="muted">
          {transfer?.source !== undefined &&
            `Copying ${range(transfer)} from shard ${transfer.source} to shard ${transfer.destination}. `}
          {bytesLeft !== undefined && `About ${size(bytesLeft)} is left to copy. `}
          The rate limit is {size(bytesPerSecond)}/s.
        </span>
      </p>
    </div>
  );
}
