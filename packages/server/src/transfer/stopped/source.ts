import { DATABASES, databasesIn, type GroupId, NO_DATABASES, SherdError } from "../../core/base/index.ts";
import { allShardsOf, type ClusterMap, isFenced } from "../../core/replication/cluster/index.ts";
import { type SlotRepair } from "../../core/replication/recovery/index.ts";
import { describeRange } from "../../terminal/output.ts";
import { type Coverage, covering, type ExportSource, type Sink } from "../data/index.ts";
import { describeExtras, extrasOf, leaveOutUnknown, readStoredKeys } from "../scratch/index.ts";
import { leaveOutOmitted } from "./omitted-writes.ts";
import { Reconciler } from "./reconciler.ts";
import { nameOfGroup, type Opened, type Shards, withScratchStores } from "./replay.ts";
import { StoppedNode } from "./stopped-node.ts";

export interface StoppedOptions {
  readonly users: boolean;
  /** Once this returns true, the source fails soon. */
  readonly isInterrupted: () => boolean;
}

/** Opens the data directories of one or more stopped nodes of a cluster, and applies their logs. */
export async function openStoppedNodes(directories: readonly string[], options: StoppedOptions): Promise<ExportSource> {
  const reconciler = new Reconciler();
  const { result, close } = await withScratchStores(directories, (opened) => sourceOf(opened, reconciler, options));
  return { ...result, close };
}

async function sourceOf(
  { nodes, map, all }: Opened,
  reconciler: Reconciler,
  options: StoppedOptions,
): Promise<Omit<ExportSource, "close">> {
  if (map.shards.length === 0)
    throw new SherdError("SHERD_CONFIG_INVALID", `The node of ${nodes[0]?.path} has never been part of a cluster.`);
  const checkInterrupt = (): void => {
    if (options.isInterrupted()) throw new SherdError("SHERD_INTERRUPTED", "The export was stopped.");
  };
  for (const shard of all.values()) {
    reconciler.stopBeforeOmittedBatch(shard);
    await shard.replay(options.isInterrupted);
  }
  checkInterrupt();
  const shards = new Map([...all].filter(([group]) => group !== map.coordinator));
  const repair = await reconciler.run(shards, map, all.get(map.coordinator as GroupId));
  for (const { store } of nodes) await new Promise<void>((done) => store.flush(done));
  const extras = extrasOf(
    Array.from(shards.values(), ({ replica }) => replica),
    options.users ? map : undefined,
  );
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
      describeExtras({ ...extras, expirySuspended }),
    read: async (sink) => {
      const take: Sink["take"] = (records) => {
        checkInterrupt();
        return sink.take(records);
      };
      for (const reason of unreadableWrites(nodes, all, map)) await leaveOutUnknown(sink, reason);
      for (const [group, shard] of all) await leaveOutOmitted(shard, nameOfGroup(map, group), sink);
      for (const group of reconciler.lacking)
        await leaveOutUnknown(
          sink,
          `shard ${group}'s part of cross-shard transactions that other shards have already stored, which are therefore NOT whole`,
        );
      const coverage = await readAll(shards, repair, Math.max(Date.now(), lastMs), {
        take,
        leaveOut: (key) => sink.leaveOut(key),
      });
      for (const node of nodes) node.checkStillStopped();
      return coverage;
    },
  };
}

/**
 * Describes the writes that the export may lack because of corruption. A corrupt replica counts even if another one was
 * chosen, because the corrupt one may have been ahead.
 */
function* unreadableWrites(nodes: readonly StoppedNode[], chosen: Shards, map: ClusterMap): Generator<string> {
  for (const { path, lostFrames } of nodes) {
    if (lostFrames !== undefined) yield `the latest writes, if only ${path} had them: ${lostFrames}`;
  }
  for (const { group } of allShardsOf(map)) {
    const writes = `the latest writes of ${nameOfGroup(map, group)}`;
    const shard = chosen.get(group);
    if (shard?.problem !== undefined) yield `${writes}: ${shard.problem}`;
    if (shard !== undefined && isFenced(map, shard.replica.keyspace.replica))
      yield `${writes}: the replica in ${shard.replica.node.path} was absent when a command was skipped, and may have applied it`;
    for (const node of nodes) {
      const problem = node === shard?.replica.node ? undefined : node.problemOf(group);
      if (problem !== undefined) yield `${writes}, if only ${node.path} has them: ${problem}`;
    }
  }
}

async function readAll(shards: Shards, { claims, emptied }: SlotRepair, nowMs: number, sink: Sink): Promise<Coverage> {
  const completed: Coverage[] = [];
  if (emptied.length > 0) {
    const slots = emptied.map(describeRange).join(",");
    await leaveOutUnknown(sink, `all keys of the slots ${slots}, of which no given directory has a complete copy`);
  }
  for (let database = 0; database < DATABASES; database += 1) {
    for (const [group, shard] of shards) {
      const ranges = claims.filter((claim) => claim.group === group && !claim.isEmptied);
      if (ranges.length > 0)
        await readStoredKeys(shard.replica.node.rows, shard.state, { database, ranges, nowMs }, sink);
      completed.push(covering(database, ranges));
    }
    completed.push(covering(database, emptied));
  }
  return completed.flat();
}
