/** Decides where each group's log ends for a restore point. docs/inside/archive.md explains the rules. */

import { ByteReader, type GroupId, LSN_END, type Lsn, lsnAt, minLsn } from "../base/index.ts";
import {
  type BatchId,
  compareBatchIds,
  FINISH_CODEC,
  NO_BATCH,
  Opcode,
  readBatchId,
  stagedPartOf,
  tryDecode,
} from "../execution/state-machine/index.ts";
import type { Entry } from "../raft/index.ts";
import { decisionOf, type LoggedOperation, OperationReader } from "./operation-reader.ts";
import { cannotReplay } from "./replay-error.ts";
import type { ReplayedGroup } from "./replayed-group.ts";
import type { LogRun, Marker, RestorePoint } from "./types.ts";

/**
 * Only the batches within the clocks' skew of the restore point matter. At most this many commit records, and this many
 * prepares and finishes of each shard, are remembered on each side of it.
 */
const RECORDS_MAX = 262_144;
const OPERATIONS_MAX = 8_192;
const OPCODES = [Opcode.decide, Opcode.prepare, Opcode.prepareDenyOom, Opcode.finish, Opcode.clearKeys, Opcode.swap];
const PREPARED_BATCH = { decode: (bytes: Uint8Array): BatchId => readBatchId(new ByteReader(bytes)) };

const isBefore = (one: BatchId, other: BatchId): boolean => compareBatchIds(one, other) < 0;
const isSame = (one: BatchId | undefined, other: BatchId): boolean =>
  one !== undefined && compareBatchIds(one, other) === 0;
const later = (one: BatchId, other: BatchId): BatchId => (isBefore(one, other) ? other : one);
const nameOf = ({ term, counter }: BatchId): string => `cross-shard batch ${term}.${counter}`;

/** The last items before the restore point, and the first ones after it. */
class Nearby<Item> {
  readonly items: Item[] = [];
  lacksLaterItems = false;
  readonly #max: number;

  constructor(max: number) {
    this.#max = max;
  }

  /** Returns the old items that were dropped to make room. */
  add(item: Item, isInPrefix: boolean): Item[] {
    if (this.items.length < 2 * this.#max) this.items.push(item);
    else this.lacksLaterItems = true;
    return isInPrefix && this.items.length >= this.#max ? this.items.splice(0, this.#max / 2) : [];
  }
}

interface CommitRecord {
  readonly batch: BatchId;
  readonly participants: readonly GroupId[];
}

/** What the cut knows about one group's log. */
class GroupLog {
  readonly reader: OperationReader;
  /** The LSN of the first command that is not in the base and has not been scanned. */
  nextLsn: Lsn;
  /** The prefix is the commands before this LSN. */
  prefixEnd: Lsn = LSN_END;
  /** The command with this LSN must not be applied, not even to complete a batch. */
  stop: Lsn = LSN_END;
  /** The highest batch that is prepared or finished before `stop`. */
  lastBeforeStop: BatchId;
  readonly prepares: Nearby<BatchId> = new Nearby(OPERATIONS_MAX);
  readonly finishes: Nearby<{ readonly lsn: Lsn; readonly committed: BatchId }> = new Nearby(OPERATIONS_MAX);
  /** The last included batch in which the shard takes part. */
  target: BatchId = NO_BATCH;
  /** False if the shard may only have been locked for `target`. */
  preparesTarget = false;

  constructor(group: GroupId, base: ReplayedGroup | undefined) {
    this.reader = new OperationReader(group, OPCODES);
    this.nextLsn = base?.machine.applied.lsn ?? 0;
    this.lastBeforeStop = base?.machine.lastBatch ?? NO_BATCH;
    const part = base && stagedPartOf(base.keyspace);
    if (part !== undefined) this.reader.addPart(part);
  }
}

/** Call `scan` with all runs, and then `decide`. The other methods serve the replay that follows. */
export class Cut {
  readonly timeMs: number;
  readonly #marker: Marker | undefined;
  readonly #coordinator: GroupId | undefined;
  readonly #base: ReadonlyMap<GroupId, ReplayedGroup>;
  readonly #logs: Map<GroupId, GroupLog> = new Map();
  readonly #records: Nearby<CommitRecord> = new Nearby(RECORDS_MAX);
  #lastRecorded: BatchId;
  /** The highest batch that the prefixes show to be committed. */
  #highest: BatchId;
  /** The batch of the marker. Its participants prepare it, but do not apply it. */
  #marked: BatchId | undefined;

  /** No entry may be applied to the groups of `base` until `decide` has returned. */
  constructor(point: RestorePoint, base: ReadonlyMap<GroupId, ReplayedGroup>, coordinator: GroupId | undefined) {
    this.#marker = "before" in point ? point.before : undefined;
    this.timeMs = "before" in point ? point.before.timeMs : point.atMs;
    this.#base = base;
    this.#coordinator = coordinator;
    this.#lastRecorded = base.get(coordinator as GroupId)?.machine.decisions.lastCommit ?? NO_BATCH;
    this.#highest = this.#lastRecorded;
    for (const [group, { machine }] of base) {
      this.#logOf(group);
      this.noteFinish(machine.lastAppliedBatch);
    }
  }

  #logOf(group: GroupId): GroupLog {
    let log = this.#logs.get(group);
    if (log === undefined) {
      log = new GroupLog(group, this.#base.get(group));
      log.target = this.#base.get(this.#coordinator as GroupId)?.machine.decisions.lastCommitOf(group) ?? NO_BATCH;
      this.#logs.set(group, log);
    }
    return log;
  }

  scan({ group, entries, timesMs }: LogRun): void {
    const log = this.#logOf(group);
    for (const [at, entry] of entries.entries()) {
      const timeMs = timesMs[at] as number;
      const lsn = lsnAt(entry.index);
      if (timeMs > this.timeMs) log.prefixEnd = minLsn(log.prefixEnd, lsn);
      if (lsnAt(entry.index + 1) <= log.nextLsn) continue;
      for (const operation of log.reader.read(entry, log.nextLsn)) {
        if (operation.opcode === Opcode.decide) this.#scanRecord(log, operation, entry);
        else if (operation.opcode !== Opcode.clearKeys && operation.opcode !== Opcode.swap)
          this.#scanParticipant(log, operation);
        else if (this.#stopsBefore(group, operation.lsn, timeMs)) log.stop = minLsn(log.stop, operation.lsn);
      }
      log.nextLsn = lsnAt(entry.index + 1);
    }
  }

  /** A flush on the cluster port reaches several shards, often in the same millisecond. Each stops before its part. */
  #stopsBefore(group: GroupId, lsn: Lsn, timeMs: number): boolean {
    const marker = this.#marker;
    if (marker === undefined || marker.group === this.#coordinator) return false;
    return group === marker.group ? lsn === marker.lsn : timeMs >= marker.timeMs;
  }

  #scanRecord(log: GroupLog, operation: LoggedOperation, entry: Entry): void {
    const decision = decisionOf(operation, entry);
    if (decision === undefined || this.#marked !== undefined) return;
    const { batch, participants } = decision;
    if (this.#marker?.group === this.#coordinator && this.#marker?.lsn === operation.lsn) this.#marked = batch;
    if (!isBefore(this.#lastRecorded, batch)) return;
    const isInPrefix = operation.lsn < log.prefixEnd;
    if (isInPrefix) this.#highest = later(this.#highest, batch);
    for (const old of this.#records.add({ batch, participants }, isInPrefix)) this.#include(old);
    if (!this.#records.lacksLaterItems) this.#lastRecorded = batch;
  }

  #scanParticipant(log: GroupLog, { opcode, args, lsn }: LoggedOperation): void {
    const bytes = args[0] as Uint8Array;
    const finish = opcode === Opcode.finish ? tryDecode(FINISH_CODEC, bytes) : undefined;
    const batch = opcode === Opcode.finish ? finish?.upTo : tryDecode(PREPARED_BATCH, bytes);
    if (batch === undefined || lsn > log.stop) return;
    log.lastBeforeStop = later(log.lastBeforeStop, batch);
    if (finish === undefined) log.prepares.add(batch, lsn < log.prefixEnd);
    else if (lsn < log.prefixEnd) {
      log.finishes.add({ lsn, committed: finish.committed }, true);
      this.noteFinish(finish.committed);
    }
  }

  /** A shard whose clock is behind the coordinator's may apply a batch before the time of its commit record. */
  noteFinish(committed: BatchId): void {
    this.#highest = later(this.#highest, committed);
  }

  #include({ batch, participants }: CommitRecord): void {
    for (const group of participants) this.#logOf(group).target = batch;
  }

  decide(): void {
    this.#checkInput();
    const highest = this.#marked ?? this.#highest;
    if (isBefore(this.#lastRecorded, highest))
      throw cannotReplay(`the commit record of ${nameOf(highest)} was not found`);
    for (const record of this.#records.items) {
      if (isBefore(highest, record.batch)) break;
      if (this.#isAfterStop(record)) {
        this.#stopBefore(record.batch);
        break;
      }
      this.#include(record);
    }
    for (const log of this.#logs.values()) {
      // Times play no part before a batch that has locked all shards. Each shard runs until it has prepared that batch.
      if (this.#marked !== undefined) log.prefixEnd = 0;
      log.preparesTarget =
        isSame(this.#marked, log.target) || log.prepares.items.some((batch) => isSame(batch, log.target));
    }
  }

  #checkInput(): void {
    if (this.#marked !== undefined) return;
    const marker = this.#marker;
    if (marker !== undefined && this.#logOf(marker.group).stop !== marker.lsn)
      throw cannotReplay(`the log of shard ${marker.group} after the base does not have this ${marker.command}`);
    for (const [group, { machine }] of this.#base) {
      if (lsnAt(machine.applied.index) >= this.#logOf(group).prefixEnd)
        throw cannotReplay(`the base of shard ${group} is newer than the restore point`);
    }
  }

  #isAfterStop({ batch, participants }: CommitRecord): boolean {
    return participants.some((group) => {
      const { stop, lastBeforeStop } = this.#logOf(group);
      return stop !== LSN_END && isBefore(lastBeforeStop, batch);
    });
  }

  /** Keeps all shards from applying this batch and the later ones. */
  #stopBefore(batch: BatchId): void {
    for (const log of this.#logs.values())
      log.stop = log.finishes.items.find(({ committed }) => !isBefore(committed, batch))?.lsn ?? log.stop;
  }

  /** Whether the group must apply its next command, which has this LSN. */
  includes(group: ReplayedGroup, lsn: Lsn): boolean {
    const { stop, prefixEnd } = this.#logOf(group.group);
    return lsn < stop && (lsn < prefixEnd || !this.hasReached(group));
  }

  /** Whether the shard has its part of every included batch. It joins a batch only after finishing the earlier ones. */
  hasReached({ group, machine }: ReplayedGroup): boolean {
    const { target, preparesTarget, prepares } = this.#logOf(group);
    if (!isBefore(machine.lastBatch, target)) return true;
    return (
      !preparesTarget &&
      !prepares.lacksLaterItems &&
      machine.lockingBatch !== undefined &&
      !isBefore(machine.lockingBatch.id, target)
    );
  }

  /** Returns the batch that the shard has prepared at the end of its replay, if that batch is included. */
  batchToCommit({ group, machine }: ReplayedGroup): BatchId | undefined {
    const { target } = this.#logOf(group);
    return isSame(machine.lockingBatch?.prepared?.batch, target) && !isSame(this.#marked, target) ? target : undefined;
  }

  /** Throws unless the shard has applied its last included batch, and no later one. */
  check(shard: ReplayedGroup): void {
    const { target, preparesTarget } = this.#logOf(shard.group);
    const applied = shard.machine.lastAppliedBatch;
    if (isBefore(target, applied) || (this.#marked !== undefined && !isBefore(applied, this.#marked)))
      throw cannotReplay(`shard ${shard.group} has applied ${nameOf(applied)}, which is after the restore point`);
    if (!this.hasReached(shard) || (preparesTarget && !isSame(this.#marked, target) && !isSame(applied, target)))
      throw cannotReplay(`shard ${shard.group} lacks its part of ${nameOf(target)}`);
  }
}
