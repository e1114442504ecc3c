import { DISK_RESERVE_BYTES, type GroupId, META_GROUP, type NodeId, type ReplicaId } from "sherd/core/base";
import type { ConfState } from "sherd/core/raft";
import { type ClusterMap, placementsOf } from "sherd/core/replication/cluster";
import type { SimNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import type { World } from "../world/index.ts";
import type { Source } from "./observer.ts";
import type { FaultRecord } from "./record.ts";

/** A healthy host's clocks stay within these bounds. */
const DRIFT_MAX = 0.02;
const CLOCK_ERROR_MS_MAX = 1_000;

/** Returns a function that tells whether a counter has changed since it was last asked about the same owner. */
function changeDetector(): (owner: object, count: number) => boolean {
  const counts = new WeakMap<object, number>();
  return (owner, count) => {
    const before = counts.get(owner) ?? 0;
    if (count !== before) counts.set(owner, count);
    return count !== before;
  };
}

/** A new node waits for its peers before it starts its replicas, and a joining one for its first map. */
const hasJoined = (node: SimHost["node"]): boolean =>
  node?.components.bootstrapBarrier.isOpen === true && node.map.nodes.has(node.id);

/** The state of a host's process, disk and clocks. */
export function hostSource(world: World, simHost: SimHost): Source {
  const place = { host: simHost.name };
  const [hasStarted, hasDelayed] = [changeDetector(), changeDetector()];
  return (report) => {
    const { process, node, disk, clocks } = simHost;
    const isNew = hasStarted(simHost, simHost.starts);
    if (process === undefined || isNew) report("down", place);
    if (process !== undefined && (isNew || !hasJoined(node))) report("starting", place);
    if (node?.mapIsCurrent === false) report("users not loaded", place);
    if (node !== undefined && node.map.coordinator === undefined) report("cluster forming", place);
    if (process?.paused === true) report("paused", place);
    if (disk.isHung) report("disk hung", place);
    const isEngineDelayed = process !== undefined && hasDelayed(process, process.delayedEngineRequests);
    if (disk.isSlow || isEngineDelayed) report("disk slow", place);
    const isLimited = Number.isFinite(disk.capacityBytes);
    if (isLimited) report(disk.freeBytes < DISK_RESERVE_BYTES ? "disk full" : "disk small", place);
    if (node?.diskFull === true) report("reports a full disk", place);
    if (simHost.slowApplying.entryMs > 0) report("slow applying", place);
    if (simHost.hasSlowEngine) report("slow engine", place);
    if (simHost.mayHaveLostData) report("disk damaged", place);
    const drift = clocks.steadyRate - 1;
    if (Math.abs(drift) > DRIFT_MAX) report("clock drifting", place);
    if (Math.abs(clocks.wallOffsetMs + world.nowMs * drift) > CLOCK_ERROR_MS_MAX) report("clock wrong", place);
  };
}

/** The state of a network's links. `names` has all its hosts. */
export function networkSource(network: SimNetwork, names: ReadonlyMap<NodeId, string>): Source {
  const [hasBroken, hasLost] = [changeDetector(), changeDetector()];
  const nameOf = (node: NodeId): string => names.get(node) ?? node;
  return (report) => {
    for (const link of network.disturbedLinks) {
      const place = { host: nameOf(link.from), to: nameOf(link.to) };
      if (link.blocked || network.filtersDials(link)) report("link cut", place);
      if (link.isSlow) report("link slow", place);
      if (link.packetLoss > 0 || Number.isFinite(link.packetBytesMax)) report("link lossy", place);
      const isStalled = link.stalledConnections.size > 0 || link.halfOpenConnections.some((waits) => waits());
      if (isStalled) report("connection stalled", place);
      if (hasBroken(link, link.brokenConnections)) report("connection broken", place);
      if (hasLost(link, link.lostMessages)) report("message lost", place);
    }
    for (const to of network.repliesLostTo)
      for (const [from, host] of names) if (from !== to) report("link lossy", { host, to: nameOf(to) });
    for (const group of network.lostInGroup.keys()) report("group's messages lost", { group });
  };
}

/** Keeps the record's voters equal to the newest configuration that any replica has applied. */
export function votersSource(world: World, record: FaultRecord, plan: ClusterMap, hosts: readonly SimHost[]): Source {
  const hostOf = new Map<ReplicaId, string>();
  const newest = new Map<GroupId, { index: number; confState?: ConfState; voters: string }>();
  for (const { group, replicas } of [{ group: META_GROUP, replicas: plan.metaReplicas }, ...plan.shards]) {
    for (const { replica, node } of replicas) hostOf.set(replica, plan.nodes.get(node)?.name ?? node);
    record.setVoters(group, [replicas.map(({ replica }) => hostOf.get(replica) as string)], world.nowMs);
  }
  const update = (group: GroupId, index: number, confState: ConfState): void => {
    const known = newest.get(group) ?? { index: -1, voters: "" };
    if (index <= known.index || confState.voters.length === 0) return;
    newest.set(group, known);
    known.index = index;
    if (confState === known.confState) return;
    const lists = [confState.voters, confState.votersOutgoing].filter(({ length }) => length > 0);
    // The replica of a voter may not have been created yet.
    const voters = lists.map((ids) => ids.map((id) => hostOf.get(id) ?? hostInMaps(hosts, group, id)));
    if (JSON.stringify(voters) !== known.voters) record.setVoters(group, voters, world.nowMs);
    Object.assign(known, { confState, voters: JSON.stringify(voters) });
  };
  return () => {
    for (const { name, node } of hosts) {
      for (const { group, id, stateMachine } of node?.replicas() ?? []) {
        hostOf.set(id, name);
        update(group, stateMachine.applied.index, stateMachine.applied.confState);
      }
    }
  };
}

function hostInMaps(hosts: readonly SimHost[], group: GroupId, id: ReplicaId): string {
  const placed = hosts
    .flatMap(({ node }) => (node === undefined ? [] : placementsOf(node.map)))
    .flatMap((placement) => (placement.group === group ? placement.replicas : []))
    .find(({ replica }) => replica === id);
  return hosts.find(({ info }) => info.id === placed?.node)?.name ?? `the host of replica ${id}`;
}
