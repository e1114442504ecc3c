import { databaseOf, type GroupId, hashSlotOf, latin1, withDatabaseNumber } from "sherd/core/base";
import {
  type BatchId,
  compareBatchIds,
  DECISION_CODEC,
  type DecodedCommand,
  FINISH_CODEC,
  LOCK_CODEC,
  Opcode,
  PREPARE_CODEC,
  type Prepare,
  type ShardChanges,
  SNAPSHOT_STEP_CODEC,
  SnapshotAction,
} from "sherd/core/execution/state-machine";
import { type RowChange, storedRow } from "../node/index.ts";
import { Violation } from "../world/index.ts";

interface Shard {
  /** The changes of the batches that have been prepared and not finished, by `nameOf`. */
  readonly prepared: Map<string, Prepare>;
  /** All batches up to this one have been finished. */
  finished: BatchId;
  /** The last batch that has asked for locks. */
  joined: BatchId;
  /** The last committed batch in which the shard has taken part. */
  committed: BatchId;
}

const NO_BATCH: BatchId = { term: 0, counter: 0 };
const nameOf = ({ term, counter }: BatchId): string => `${term}.${counter}`;
const broken = (detail: string): Violation =>
  new Violation("a cross-shard batch commits in all its shards or in none", detail);

/**
 * A model of two-phase commit that reads only the committed entries of all groups. A shard must apply exactly the
 * batches that have a commit record. The model does not know the votes, because validating them is the clients'
 * histories' job.
 */
export class TwoPhaseModel {
  readonly #shards: Map<GroupId, Shard> = new Map();
  readonly #decided: Set<string> = new Set();
  /** Called for each commit record, with the changes that the batch has prepared in each shard. */
  onDecided: ((batch: ReadonlyMap<GroupId, ShardChanges>) => void) | undefined;

  /**
   * Takes each committed command once, in log order. `term` is that of its entry. For a `finish` that applies a batch,
   * it returns that batch's changes.
   */
  committed(group: GroupId, term: number, { opcode, args }: DecodedCommand): ShardChanges | undefined {
    const bytes = args[0] as Uint8Array;
    if (opcode === Opcode.finish) return this.#finish(group, bytes);
    if (opcode === Opcode.decide) this.#decide(term, bytes);
    if (opcode === Opcode.lock) this.#join(group, LOCK_CODEC.decode(bytes).batch);
    const step = opcode === Opcode.snapshot ? SNAPSHOT_STEP_CODEC.decode(bytes) : undefined;
    if (step?.action === SnapshotAction.take) this.#join(group, step.id);
    if (opcode !== Opcode.prepare && opcode !== Opcode.prepareDenyOom) return undefined;
    const prepare = PREPARE_CODEC.decode(bytes.slice());
    const { prepared, finished } = this.#join(group, prepare.batch);
    if (compareBatchIds(prepare.batch, finished) > 0) prepared.set(nameOf(prepare.batch), prepare);
    return undefined;
  }

  mayHoldLocks(group: GroupId): boolean {
    const { joined, finished } = this.#shardOf(group);
    return compareBatchIds(joined, finished) > 0;
  }

  #join(group: GroupId, batch: BatchId): Shard {
    const shard = this.#shardOf(group);
    if (compareBatchIds(batch, shard.joined) > 0) shard.joined = batch;
    return shard;
  }

  #decide(term: number, bytes: Uint8Array): void {
    const { batch, participants } = DECISION_CODEC.decode(bytes);
    const name = nameOf(batch);
    if (batch.term !== term || this.#decided.has(name)) return;
    this.#decided.add(name);
    for (const group of participants) this.#commitIn(group, batch);
    const prepared = [...this.#shards].flatMap(([group, shard]) => {
      const changes = shard.prepared.get(name)?.changes;
      return changes === undefined ? [] : [[group, changes] as const];
    });
    this.onDecided?.(new Map(prepared));
  }

  /** A `prepare` may reach the log before the previous `finish`, but its batch must then not commit. */
  #commitIn(group: GroupId, batch: BatchId): void {
    const shard = this.#shardOf(group);
    const [name, last] = [nameOf(batch), nameOf(shard.committed)];
    if (compareBatchIds(batch, shard.finished) <= 0)
      throw broken(`batch ${name} is committed after group ${group} has discarded it`);
    if (shard.prepared.has(last)) throw broken(`batch ${name} is committed before group ${group} has applied ${last}`);
    const previous = shard.prepared.get(name)?.unfetched?.previous;
    if (previous !== undefined && compareBatchIds(previous, shard.committed) < 0)
      throw broken(`batch ${name} builds on ${nameOf(previous)} in group ${group}, which has committed ${last} since`);
    shard.committed = batch;
  }

  #finish(group: GroupId, bytes: Uint8Array): ShardChanges | undefined {
    const { upTo, committed } = FINISH_CODEC.decode(bytes);
    const shard = this.#shardOf(group);
    let applied: ShardChanges | undefined;
    if (compareBatchIds(upTo, shard.finished) > 0) shard.finished = upTo;
    for (const [name, { batch, changes }] of shard.prepared) {
      if (compareBatchIds(batch, upTo) > 0) continue;
      shard.prepared.delete(name);
      const isApplied = name === nameOf(committed);
      if (isApplied) applied = changes;
      if (isApplied === this.#decided.has(name)) continue;
      throw broken(`group ${group} ${isApplied ? "applies the undecided" : "discards the committed"} batch ${name}`);
    }
    return applied;
  }

  #shardOf(group: GroupId): Shard {
    const shard = this.#shards.get(group) ?? {
      prepared: new Map(),
      finished: NO_BATCH,
      joined: NO_BATCH,
      committed: NO_BATCH,
    };
    this.#shards.set(group, shard);
    return shard;
  }
}

/**
 * The rows that a batch writes with this version. `databases` maps the clients' numbers of databases to those of the store.
 */
export const rowsOf = ({ rows }: ShardChanges, version: number, databases: readonly number[]): RowChange[] =>
  rows.map(({ slot, key, row }) => ({
    slot: withDatabaseNumber(databases[databaseOf(slot)] as number, hashSlotOf(slot)),
    key: latin1(key),
    row: row === null ? undefined : storedRow(row, version),
  }));
