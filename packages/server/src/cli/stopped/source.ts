import { readFileSync } from "node:fs";
import {
  DATABASES,
  databasesIn,
  type GroupId,
  hasDatabase,
  isInRange,
  latin1,
  NO_DATABASES,
  SherdError,
} from "../../core/base/index.ts";
import { userLine } from "../../core/execution/acl/index.ts";
import {
  LuaRuntimes,
  type ScriptDependencies,
  ScriptTexts,
  StoredLibraries,
} from "../../core/execution/scripting/index.ts";
import type { ShardDescription } from "../../core/execution/state-machine/index.ts";
import { allShardsOf, type ClusterMap, firstLayoutOf, layoutOf } from "../../core/replication/cluster/index.ts";
import {
  batchesToCommit,
  isMoreAdvanced,
  repairSlots,
  type SlotRepair,
} from "../../core/replication/recovery/index.ts";
import {
  describeFunctions,
  describeScripts,
  describeSuspension,
  describeUsers,
  type ExportSource,
  type Extras,
  type Sink,
} from "../data/index.ts";
import { describeRange } from "../reshard-text.ts";
import { ReplayedShard } from "./replayed-shard.ts";
import { StoppedNode, type StoppedReplica } from "./stopped-node.ts";
import { leaveOutUnknown, readStoredKeys } from "./stored-keys.ts";

const WASM_FOLDER = new URL("../../../wasm/", import.meta.url);

type Shards = ReadonlyMap<GroupId, ReplayedShard>;

export interface StoppedOptions {
  readonly users: boolean;
  /** Once this returns true, the source fails soon. */
  readonly isInterrupted: () => boolean;
}

/** Opens the data directories of one or more stopped nodes of a cluster, and applies their logs. */
export async function openStoppedNodes(directories: readonly string[], options: StoppedOptions): Promise<ExportSource> {
  const cleanups: (() => Promise<void> | void)[] = [];
  const close = async (): Promise<void> => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  };
  try {
    const nodes: StoppedNode[] = [];
    for (const directory of directories) nodes.push(await StoppedNode.open(directory, cleanups));
    return { ...(await sourceOf(nodes, options)), close };
  } catch (error) {
    await close();
    throw error;
  }
}

function newestMapOf(nodes: readonly StoppedNode[]): ClusterMap {
  const map = nodes.map((node) => node.map).reduce((newest, one) => (one.version > newest.version ? one : newest));
  // A node that has joined later does not know the cluster file, but the map lists it.
  const cluster = nodes.find(({ identity }) => map.nodes.has(identity.node))?.identity.cluster;
  const nonMember = nodes.find(({ identity }) => identity.cluster !== cluster && !map.nodes.has(identity.node));
  if (map.shards.length === 0)
    throw new SherdError("SHERD_CONFIG_INVALID", `The node of ${nodes[0]?.path} has never been part of a cluster.`);
  if (nonMember !== undefined && nodes.length > 1)
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `${nonMember.path} belongs to another cluster than the other directories.`,
    );
  return map;
}

async function sourceOf(nodes: readonly StoppedNode[], options: StoppedOptions): Promise<Omit<ExportSource, "close">> {
  const checkInterrupt = (): void => {
    if (options.isInterrupted()) throw new SherdError("SHERD_INTERRUPTED", "The export was stopped.");
  };
  const map = newestMapOf(nodes);
  const all = bestReplicas(nodes, map);
  for (const shard of all.values()) await shard.replay(options.isInterrupted);
  checkInterrupt();
  const shards = new Map([...all].filter(([group]) => group !== map.coordinator));
  const repair = await reconcile(shards, map, all.get(map.coordinator as GroupId));
  for (const { store } of nodes) await new Promise<void>((done) => store.flush(done));
  const extras = extrasOf(shards, options.users ? map : undefined);
  const expirySuspended = databasesIn(
    repair.claims.reduce((set, { group }) => set | (shards.get(group)?.machine.keyspace.suspended ?? 0), NO_DATABASES),
  );
  const times = [...shards.values()].map(({ machine }) => machine.applied.logTimeMs);
  const lastMs = Math.max(0, ...times);
  const end = lastMs === 0 ? "" : ` The latest write is from ${new Date(lastMs).toISOString()}.`;
  return {
    total: [...shards.values()].reduce((sum, { machine }) => sum + machine.keyspace.keys, 0) || undefined,
    isSnapshot: false,
    extras: { ...extras, expirySuspended },
    note:
      `not a snapshot, so different shards may be from different moments: a stopped node may lack the latest writes of any shard.${end}\n` +
      describeSuspension(expirySuspended) +
      describeScripts({ texts: extras.scripts }) +
      describeFunctions({ texts: extras.functions }) +
      describeUsers(extras.users.length),
    read: async (sink) => {
      const take: Sink["take"] = (records) => {
        checkInterrupt();
        return sink.take(records);
      };
      for (const reason of unreadableWrites(nodes, all, map)) await leaveOutUnknown(sink, reason);
      await readAll(shards, repair, Math.max(Date.now(), lastMs), { take, leaveOut: (key) => sink.leaveOut(key) });
      for (const node of nodes) node.checkStillStopped();
    },
  };
}

function bestReplicas(nodes: readonly StoppedNode[], map: ClusterMap): Shards {
  const firstLayout = firstLayoutOf(map);
  const scripts: ScriptDependencies = {
    lua: new LuaRuntimes((file) => readFileSync(new URL(file, WASM_FOLDER)), latin1),
    shardOf: (slot) => firstLayout.find((range) => isInRange(range, slot))?.group,
    onEffect: () => {},
  };
  const replicas = nodes.flatMap((node) => node.replicas);
  const shards = new Map<GroupId, ReplayedShard>();
  for (const { group } of allShardsOf(map)) {
    const best = replicas
      .filter(({ keyspace }) => keyspace.group === group)
      .reduce<StoppedReplica | undefined>(
        (one, other) => (one && !isMoreAdvanced(other.last, one.last) ? one : other),
        undefined,
      );
    if (best !== undefined) shards.set(group, new ReplayedShard(best, scripts));
  }
  return shards;
}

async function reconcile(shards: Shards, map: ClusterMap, coordinator: ReplayedShard | undefined): Promise<SlotRepair> {
  const describe = async (): Promise<Map<GroupId, ShardDescription>> => {
    const descriptions = new Map<GroupId, ShardDescription>();
    for (const [group, shard] of shards) descriptions.set(group, await shard.describe());
    return descriptions;
  };
  const before = await describe();
  const recorded = allShardsOf(map).flatMap(({ group }) => coordinator?.machine.decisions.lastCommitOf(group) ?? []);
  for (const group of batchesToCommit(before, recorded)) {
    const prepared = before.get(group)?.prepared;
    if (prepared !== undefined) await shards.get(group)?.commit(prepared.id);
  }
  return repairSlots(await describe(), layoutOf(map));
}

function extrasOf(shards: Shards, usersOf: ClusterMap | undefined): Extras {
  const scripts = new Map<string, Uint8Array>();
  for (const { replica } of shards.values()) {
    const { keyspace } = replica;
    const texts = new ScriptTexts();
    texts.load(keyspace.systemNames(ScriptTexts.rowPrefix), (name) => keyspace.system(name));
    for (const { sha, bytes, pinned } of texts.all) if (pinned) scripts.set(sha, bytes);
  }
  const users = (usersOf?.users?.list ?? []).map(userLine);
  const [newest] = [...shards.values()]
    .map(({ replica }) => new StoredLibraries(replica.keyspace).current)
    .sort((one, other) => other.version - one.version);
  return { scripts: [...scripts.values()], functions: newest?.libraries.all.map(({ code }) => code) ?? [], users };
}

/**
 * Describes the writes that the export may lack because of corruption. A corrupt replica counts even if another one was
 * chosen, because the corrupt one may have been ahead.
 */
function* unreadableWrites(nodes: readonly StoppedNode[], chosen: Shards, map: ClusterMap): Generator<string> {
  for (const { group } of allShardsOf(map)) {
    const writes = `the latest writes of ${group === map.coordinator ? "the coordinator" : `shard ${group}`}`;
    const shard = chosen.get(group);
    if (shard?.problem !== undefined) yield `${writes}: ${shard.problem}`;
    for (const node of nodes) {
      const problem = node === shard?.replica.node ? undefined : node.problemOf(group);
      if (problem !== undefined) yield `${writes}, if only ${node.path} has them: ${problem}`;
    }
  }
}

async function readAll(shards: Shards, { claims, emptied }: SlotRepair, nowMs: number, sink: Sink): Promise<void> {
  if (emptied.length > 0) {
    const slots = emptied.map(describeRange).join(",");
    await leaveOutUnknown(sink, `all keys of the slots ${slots}, of which no given directory has a complete copy`);
  }
  for (let database = 0; database < DATABASES; database += 1) {
    for (const [group, shard] of shards) {
      const ranges = claims.filter((claim) => claim.group === group && !claim.isEmptied);
      const timeMs = hasDatabase(shard.machine.keyspace.suspended, database) ? 0 : nowMs;
      if (ranges.length > 0) await readStoredKeys(shard, { database, ranges, timeMs }, sink);
    }
  }
}
