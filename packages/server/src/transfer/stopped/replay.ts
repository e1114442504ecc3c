import { type GroupId, SherdError } from "../../core/base/index.ts";
import { allShardsOf, type ClusterMap, isFenced } from "../../core/replication/cluster/index.ts";
import { isMoreAdvanced } from "../../core/replication/recovery/index.ts";
import { newLua } from "../data/index.ts";
import { type Cleanups, runCleanups } from "../scratch/index.ts";
import { ReplayedShard, StartOver, type Stop } from "./replayed-shard.ts";
import { StoppedNode, type StoppedReplica } from "./stopped-node.ts";

export type Shards = ReadonlyMap<GroupId, ReplayedShard>;

export interface Opened {
  readonly nodes: readonly StoppedNode[];
  readonly map: ClusterMap;
  /** The best replica of each shard and of the coordinator's group. None has been replayed yet. */
  readonly all: Shards;
}

/**
 * Opens the directories and runs `work`. An exception in a command may leave a scratch store half changed, so `work` then
 * runs again on new ones, in which that shard stops before the command. The caller must call `close`.
 */
export async function withScratchStores<Result>(
  directories: readonly string[],
  work: (opened: Opened) => Promise<Result>,
): Promise<{ result: Result; close: () => Promise<void> }> {
  const cleanups: Cleanups = [];
  const close = (): Promise<void> => runCleanups(cleanups);
  const stops = new Map<string, Stop>();
  for (;;) {
    try {
      const nodes: StoppedNode[] = [];
      for (const directory of directories) nodes.push(await StoppedNode.open(directory, cleanups));
      const map = newestMapOf(nodes);
      return { result: await work({ nodes, map, all: bestReplicas(nodes, map, stops) }), close };
    } catch (error) {
      await close();
      if (!(error instanceof StartOver)) throw error;
      if (error.failure !== undefined) stops.set(idOf(error.failure.replica), error.failure.stop);
    }
  }
}

const idOf = ({ node, keyspace }: StoppedReplica): string => `${keyspace.group} ${node.path}`;

function newestMapOf(nodes: readonly StoppedNode[]): ClusterMap {
  const map = nodes.map((node) => node.map).reduce((newest, one) => (one.version > newest.version ? one : newest));
  // A node that has joined later does not know the cluster file, but the map lists it.
  const cluster = nodes.find(({ identity }) => map.nodes.has(identity.node))?.identity.cluster;
  const nonMember = nodes.find(({ identity }) => identity.cluster !== cluster && !map.nodes.has(identity.node));
  if (nonMember !== undefined && nodes.length > 1)
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `${nonMember.path} belongs to another cluster than the other directories.`,
    );
  return map;
}

function bestReplicas(nodes: readonly StoppedNode[], map: ClusterMap, stops: ReadonlyMap<string, Stop>): Shards {
  const lua = newLua();
  // Of two replicas with the same log, the one with the newer rows may already be past a command that throws.
  const isBetter = (one: StoppedReplica, other: StoppedReplica): boolean =>
    isMoreAdvanced(one.last, other.last) || (!isMoreAdvanced(other.last, one.last) && one.rowsLsn > other.rowsLsn);
  const replicas = nodes.flatMap((node) => node.replicas);
  const shards = new Map<GroupId, ReplayedShard>();
  for (const { group } of allShardsOf(map)) {
    const ofGroup = replicas.filter(({ keyspace }) => keyspace.group === group);
    if (ofGroup.length === 0) continue;
    const unfenced = ofGroup.filter(({ keyspace }) => !isFenced(map, keyspace.replica));
    const best = (unfenced.length > 0 ? unfenced : ofGroup).reduce((one, other) =>
      isBetter(other, one) ? other : one,
    );
    shards.set(group, new ReplayedShard(best, lua, map, stops.get(idOf(best))));
  }
  return shards;
}

export const nameOfGroup = (map: ClusterMap, group: GroupId): string =>
  group === map.coordinator ? "the coordinator" : `shard ${group}`;
