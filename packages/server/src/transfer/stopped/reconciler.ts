import type { GroupId } from "../../core/base/index.ts";
import { type BatchId, compareBatchIds, type ShardDescription } from "../../core/execution/state-machine/index.ts";
import { allShardsOf, type ClusterMap, layoutOf } from "../../core/replication/cluster/index.ts";
import { batchesToCommit, repairSlots, type SlotRepair } from "../../core/replication/recovery/index.ts";
import { batchCommittedBy, commandsFrom, prepareOf } from "./logged-commands.ts";
import type { Shards } from "./replay.ts";
import { type ReplayedShard, StartOver } from "./replayed-shard.ts";

/**
 * Resolves the prepared cross-shard batches of replayed shards, and assigns the slots. It lasts through all replays.
 *
 * A shard that has stopped before a command may lack its part of a committed batch. All shards are then replayed again,
 * without that batch and the later ones, which may depend on it. That is impossible if a shard's stored rows already
 * include such a batch. Each shard then keeps all that it has, and `lacking` names those that lack a part.
 */
export class Reconciler {
  lacking: GroupId[] = [];
  #firstOmitted: BatchId | undefined;
  #canOmit = true;

  /** Call before the shard is replayed. */
  stopBeforeOmittedBatch(shard: ReplayedShard): void {
    if (this.#firstOmitted === undefined) return;
    for (const command of commandsFrom(shard.replica, shard.replica.rowsLsn)) {
      if (shard.stop !== undefined && command.lsn >= shard.stop.lsn) return;
      if (!this.#isOmitted(batchCommittedBy(command))) continue;
      shard.stop = { lsn: command.lsn, cause: OMITTED_BATCH };
      return;
    }
  }

  #isOmitted(batch: BatchId | undefined): boolean {
    return batch !== undefined && this.#firstOmitted !== undefined && compareBatchIds(batch, this.#firstOmitted) >= 0;
  }

  /** Throws `StartOver` if the shards must be replayed again. */
  async run(shards: Shards, map: ClusterMap, coordinator: ReplayedShard | undefined): Promise<SlotRepair> {
    const before = await describe(shards);
    if ([...before.values()].some(({ applied }) => this.#isOmitted(applied))) {
      this.#firstOmitted = undefined;
      this.#canOmit = false;
      throw new StartOver();
    }
    const recordOf = (group: GroupId): BatchId[] =>
      coordinator ? [coordinator.machine.decisions.lastCommitOf(group)] : [];
    const unapplied = new Map([...shards].map(([group, shard]) => [group, unappliedBatchesOf(shard)]));
    const recorded = allShardsOf(map).flatMap(({ group }) =>
      recordOf(group).concat(unapplied.get(group)?.committed ?? []),
    );
    for (const group of batchesToCommit(before, recorded)) {
      const shard = shards.get(group) as ReplayedShard;
      const batch = before.get(group)?.prepared?.id as BatchId;
      if (this.#isOmitted(batch)) shard.stop ??= { lsn: shard.endLsn, cause: OMITTED_BATCH };
      else await shard.commit(batch);
    }
    const after = await describe(shards);
    const known = recorded.concat(
      [...after.values()].flatMap(({ applied, otherCommits }) => [applied, ...otherCommits]),
    );
    const isCommitted = (batch: BatchId): boolean => known.some((other) => compareBatchIds(batch, other) === 0);
    const missing = [...after].flatMap(([group, { finished }]) => {
      const batches = unapplied.get(group);
      if (batches === undefined) return [];
      return [...batches.committed, ...recordOf(group), ...batches.lastPrepared.filter(isCommitted)]
        .filter((batch) => compareBatchIds(batch, finished) > 0 && !this.#isOmitted(batch))
        .map((batch) => ({ group, batch }));
    });
    if (missing.length > 0 && this.#canOmit) {
      [this.#firstOmitted] = missing.map(({ batch }) => batch).sort(compareBatchIds);
      throw new StartOver();
    }
    this.lacking = [...new Set(missing.map(({ group }) => group))];
    return repairSlots(after, layoutOf(map));
  }
}

const OMITTED_BATCH = "is omitted so that cross-shard transactions stay whole";

async function describe(shards: Shards): Promise<Map<GroupId, ShardDescription>> {
  const descriptions = new Map<GroupId, ShardDescription>();
  for (const [group, shard] of shards) descriptions.set(group, await shard.describe());
  return descriptions;
}

/**
 * What the log of a stopped shard says about batches after the stop. Several may lack a `finish`, because the `prepare`
 * of a batch can overtake the `finish` of the previous one.
 */
function unappliedBatchesOf({
  stop,
  replica,
  machine,
}: ReplayedShard): { committed: BatchId[]; lastPrepared: BatchId[] } | undefined {
  if (stop === undefined) return undefined;
  const committed: BatchId[] = [];
  const held = machine.lockingBatch?.prepared?.batch;
  let lastPrepared = held === undefined ? [] : [held];
  for (const command of commandsFrom(replica, stop.lsn)) {
    const batch = batchCommittedBy(command);
    if (batch !== undefined) {
      committed.push(batch);
      lastPrepared = lastPrepared.filter((other) => compareBatchIds(other, batch) > 0);
    }
    const prepared = prepareOf(command)?.batch;
    if (prepared !== undefined) lastPrepared.push(prepared);
  }
  return { committed, lastPrepared };
}
