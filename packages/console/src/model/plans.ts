/** Describes what an action on the cluster will do, before the user confirms it. */
import type { RespValue } from "@sherd/client/protocol";
import type { ClusterView, GroupSummary, MemberAction, NodeSummary } from "./api.ts";
import { counted, type SlotRange, size, slotCount, sum } from "./format.ts";

export const allGroups = ({ groups, coordinator }: ClusterView): GroupSummary[] => [
  ...groups.filter(({ group }) => group !== 0),
  ...(coordinator === undefined ? [] : [coordinator]),
  ...groups.filter(({ group }) => group === 0),
];

export const groupName = ({ group }: GroupSummary, { coordinator }: ClusterView): string =>
  group === 0 ? "Cluster map" : group === coordinator?.group ? "Coordinator" : `Shard ${group}`;

export function actionsOn({ state, leaving }: NodeSummary): MemberAction[] {
  if (leaving === "removing") return [];
  if (leaving !== undefined) return ["fill", "remove"];
  return [state === "unreachable" ? "replace" : "drain", "remove"];
}

/** The steps of the action. The controller chooses each destination only when that replica moves. */
export function memberSteps(action: MemberAction, { name }: NodeSummary, view: ClusterView): string[] {
  const hosted = allGroups(view).filter(({ replicas }) => replicas.some(({ node }) => node === name));
  const copies = `${counted(hosted.length, "replica")}, about ${size(sum(hosted.map(({ bytes }) => bytes)))}`;
  if (action === "fill")
    return [`${name} may host replicas again.`, "Replicas move until all nodes have about as many."];
  if (action === "replace") {
    return [
      `The data directory of ${name} is declared lost.`,
      `${name} may then rejoin with an empty directory. If \`sherd start\` or a host agent runs it, it rejoins by itself. Otherwise start it as before, and if the cluster has a password but no node certificates, with the output of \`sherd cluster token\` in SHERD_JOIN_TOKEN.`,
      `It copies ${copies}, from the other nodes.`,
    ];
  }
  const others = view.nodes.filter((node) => node.name !== name && node.leaving === undefined);
  const led = hosted.filter(({ leader }) => leader === name).length;
  return [
    `${name} hands over ${copies}. They go to ${others.map((node) => node.name).join(", ")}, so that zones and nodes stay even.`,
    ...(led === 0 ? [] : [`It transfers the leadership of ${counted(led, "group")}. Clients are served meanwhile.`]),
    action === "drain"
      ? `${name} stays in the cluster without replicas, until you choose Fill.`
      : `${name} leaves the cluster for good, and its process exits.`,
  ];
}

export interface SlotMove extends SlotRange {
  readonly source: number;
  readonly destination: number;
  /** An estimate, as if all slots of the source had the same size. */
  readonly bytes: number | undefined;
}

/** Reads the reply of CLUSTER RESHARD or CLUSTER REBALANCE. */
export function movesIn(reply: RespValue, { groups }: ClusterView): SlotMove[] {
  const shards = new Map<number, GroupSummary>(groups.map((shard) => [shard.group, shard]));
  return (reply as [number, number, number, number][]).map(([from, to, source, destination]) => {
    const { bytes, slots = [] } = shards.get(source) ?? {};
    const share = (to - from + 1) / Math.max(1, slotCount(slots));
    return { from, to, source, destination, bytes: bytes === undefined ? undefined : bytes * share };
  });
}
