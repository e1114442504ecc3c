import { coverageProbe, DATABASES, handlingWorkOf, slot as toSlot, twoPhaseCommitWorkOf } from "../../../base/index.ts";
import type { ScannedKey } from "../../../storage/store/index.ts";
import { abortCommand, bulk, errorReply, NEEDS_COORDINATOR, type Reply } from "../../commands/index.ts";
import { libraryUpdateTo } from "../../scripting/index.ts";
import type { DecodedCommand } from "../entry.ts";
import type { CommandGuard, ShardFeature, SystemRowWriter } from "../feature.ts";
import type { CommandState } from "../running/command-state.ts";
import { applyChanges } from "../two-phase/apply-changes.ts";
import { withDecoded } from "../two-phase/decode-argument.ts";
import { LockingBatch } from "../two-phase/locking-batch.ts";
import {
  type AnsweredWrite,
  FINISH_CODEC,
  FINISH_REPLY_CODEC,
  type Finish,
  type KeyVersion,
  LOCK_CODEC,
  LOCK_REPLY_CODEC,
  type Lock,
  PREPARE_CODEC,
  type Prepare,
  VOTE_CODEC,
} from "../two-phase/operations.ts";
import { haveVersions } from "../two-phase/read-set.ts";
import { type BatchId, compareBatchIds } from "../two-phase/wire.ts";
import type { SessionFeature } from "./sessions.ts";
import { type SlotMoveFeature } from "./slot-moves.ts";
import { type WriteFenceFeature } from "./write-fence.ts";

type Operation = "lock" | "prepare" | "prepareDenyOom" | "finish";

const OUTDATED = errorReply("CONFLICT", "the batch has been finished, or another one holds locks");
const YES = bulk(VOTE_CODEC.encode({ isYes: true, answered: [] }).slice());
const NO = bulk(VOTE_CODEC.encode({ isYes: false, answered: [] }).slice());

/**
 * A shard's side of two-phase commit (docs/inside/cross-shard.md). The coordinator commits several requests together,
 * as one *cross-shard batch*, which this file calls a batch. The shard takes part in one batch at a time, the
 * `lockingBatch`, through three operations:
 * - `lock` is optional, and locks keys before the coordinator reads them.
 * - `prepare` validates and locks what the batch has read, stores its changes, and replies with the shard's vote.
 * - `finish` applies or discards the changes, and releases the locks.
 *
 * The locks are replicated state and have no timeout, so safety depends neither on who leads nor on a clock.
 */
export class ParticipantFeature implements ShardFeature<Operation>, CommandGuard {
  readonly guard: CommandGuard = this;
  readonly #state: CommandState;
  readonly #sessions: SessionFeature;
  readonly #moves: SlotMoveFeature;
  readonly #fence: WriteFenceFeature;

  constructor(state: CommandState, sessions: SessionFeature, moves: SlotMoveFeature, fence: WriteFenceFeature) {
    this.#fence = fence;
    this.#moves = moves;
    this.#state = state;
    this.#sessions = sessions;
  }

  // `LockingBatch` keeps views of the arguments, which are valid only during the call, so they are copied first.
  readonly operations: ShardFeature<Operation>["operations"] = {
    lock: ({ args }) => {
      const bytes = (args[0] as Uint8Array).slice();
      return withDecoded(LOCK_CODEC, bytes, (lock) => this.lock(lock, bytes));
    },
    prepare: (command) => this.#onPrepare(command),
    // The same operation with the flag `denyoom`, for changes that may add data.
    prepareDenyOom: (command) => this.#onPrepare(command),
    finish: ({ args }, version) => withDecoded(FINISH_CODEC, args[0] as Uint8Array, (one) => this.finish(one, version)),
  };

  #onPrepare({ args }: DecodedCommand): Reply {
    const bytes = (args[0] as Uint8Array).slice();
    this.#state.context.meter.add(handlingWorkOf(bytes.length));
    return withDecoded(PREPARE_CODEC, bytes, (prepare) => this.prepare(prepare, bytes));
  }

  /** A client's retry must not run here while a prepared batch contains the same write. */
  before(command: DecodedCommand): Reply | undefined {
    const { lockingBatch } = this.#state.participant;
    return lockingBatch !== undefined && command.isFromClient && lockingBatch.hasSequence(command)
      ? NEEDS_COORDINATOR
      : undefined;
  }

  after(): void {}

  /**
   * Advances log time to the time of the prepared batch. A key that the batch has seen as expired must not appear
   * unexpired here afterwards.
   */
  endEntry(): void {
    const { applied, participant } = this.#state;
    applied.logTimeMs = Math.max(applied.logTimeMs, participant.lockingBatch?.prepared?.timeMs ?? 0);
  }

  save({ put, remove }: SystemRowWriter): void {
    this.#state.participant.writeChanges(put, remove);
  }

  lock(lock: Lock, bytes: Uint8Array): Reply {
    const { context, counts, databases } = this.#state;
    if (!this.mayJoin(lock.batch)) return OUTDATED;
    const lists: (readonly ScannedKey[] | null)[] = [];
    for (const database of lock.listed) {
      const keys = context.keysOf(databases.slotIn(database, toSlot(0)));
      if (context.keysToList !== undefined) abortCommand();
      lists.push(keys ?? null);
    }
    const { slotsToList: slots } = lock;
    const listing =
      slots &&
      (context.listSlots({ ...slots, database: databases.physicalNumberOf(slots.database) }) ?? abortCommand());
    const lockingBatch = this.#join(lock.batch);
    if (lockingBatch.prepared === undefined) lockingBatch.lock(lock, bytes);
    const keyCounts = Array.from({ length: DATABASES }, (_, database) =>
      counts.keysIn(databases.physicalNumberOf(database)),
    );
    const scriptBytesLeft = this.#state.texts.pinnableBytes;
    const { current } = this.#state.libraries;
    const libraryFields = {
      libraryVersion: current.version,
      libraries: lock.wantsLibraries && libraryUpdateTo(current),
      hasIndexes: current.libraries.indexes.length > 0 || undefined,
    };
    return bulk(
      LOCK_REPLY_CODEC.encode({
        logTimeMs: context.nowMs,
        keyCounts,
        scriptBytesLeft,
        lists,
        listing,
        ...libraryFields,
      }),
    );
  }

  prepare(prepare: Prepare, bytes: Uint8Array): Reply {
    if (!this.mayJoin(prepare.batch)) return NO;
    if (this.#state.participant.lockingBatch?.prepared !== undefined) return this.yesTo(prepare);
    this.#state.context.meter.add(twoPhaseCommitWorkOf(prepare.reads.length));
    const isUnchanged = this.areUnchanged(prepare.reads, this.previousVersionFor(prepare));
    if (isUnchanged === undefined) abortCommand();
    const isValid = isUnchanged && this.hasScriptsOf(prepare) && !this.mayHaveExpired(prepare);
    if (!isValid || !this.#moves.mayHandOver(prepare.changes)) {
      coverageProbe("participant: votes no");
      return NO;
    }
    const answered = this.answeredWrites(prepare);
    if (answered.length > 0) return bulk(VOTE_CODEC.encode({ isYes: false, answered }));
    this.#join(prepare.batch).prepare(prepare, bytes);
    this.#state.context.notifier.prepared(prepare.changes);
    return this.yesTo(prepare);
  }

  yesTo({ unfetched }: Prepare): Reply {
    if (unfetched === undefined) return YES;
    return bulk(VOTE_CODEC.encode({ isYes: true, answered: [], logTimeMs: this.#state.context.nowMs }));
  }

  /** Returns the row version for which UNREPORTED_VERSION stands, if the last applied batch is the one that is meant. */
  previousVersionFor({ unfetched }: Prepare): number | undefined {
    const { applied, appliedVersion } = this.#state.participant;
    return unfetched !== undefined && compareBatchIds(unfetched.previous, applied) === 0 ? appliedVersion : undefined;
  }

  hasScriptsOf({ unfetched }: Prepare): boolean {
    return unfetched?.scripts.every((sha) => this.#state.texts.get(sha) !== undefined) ?? true;
  }

  finish({ upTo, committed, otherCommits = [] }: Finish, version: number): Reply {
    const { context, participant } = this.#state;
    const { lockingBatch } = participant;
    if (lockingBatch !== undefined && compareBatchIds(lockingBatch.id, upTo) <= 0) {
      if (lockingBatch.prepared !== undefined && compareBatchIds(lockingBatch.id, committed) === 0) {
        const { changes } = lockingBatch.prepared;
        context.meter.add(twoPhaseCommitWorkOf(changes.rows.length));
        if (!applyChanges(this.#state, changes, version)) abortCommand();
        for (const reply of changes.replies) this.#sessions.recordForClient(reply);
        this.#moves.handOver(changes);
        if (changes.fence !== undefined) this.#fence.replace(changes.fence);
        context.notifier.committed(changes);
        participant.applied = lockingBatch.id;
        participant.appliedVersion = version;
        participant.otherCommits = otherCommits;
      }
      participant.lockingBatch = undefined;
    }
    if (compareBatchIds(upTo, participant.finished) > 0) participant.finished = upTo;
    participant.isDirty = true;
    const { applied, appliedVersion } = participant;
    return bulk(
      FINISH_REPLY_CODEC.encode({
        applied,
        version: appliedVersion,
        slots: this.#state.ownership.report,
        suspended: this.#state.databases.suspended,
        fence: this.#fence.current,
      }),
    );
  }

  /**
   * Rejects a finished batch, because a delayed message would take locks that no later `finish` releases. It also
   * rejects any batch while another one holds locks, as when a `prepare` has overtaken the previous `finish`.
   */
  mayJoin(batch: BatchId): boolean {
    const { finished, lockingBatch } = this.#state.participant;
    return (
      compareBatchIds(batch, finished) > 0 &&
      (lockingBatch === undefined || compareBatchIds(batch, lockingBatch.id) === 0)
    );
  }

  areUnchanged(reads: readonly KeyVersion[], previousVersion?: number): boolean | undefined {
    return haveVersions(this.#state, reads, previousVersion);
  }

  /**
   * Whether a key or field that the batch has seen as unexpired has expired since, so that a client may have seen it as
   * expired. That is impossible if all keys were locked before the coordinator fetched them. The time by which the
   * batch judges expiry is then at least the log time of the `lock` operation.
   */
  mayHaveExpired({ validUntilMs, reads }: Prepare): boolean {
    const { context, participant } = this.#state;
    return context.nowMs >= validUntilMs && !reads.every((key) => participant.lockingBatch?.isLocked(key) === true);
  }

  /**
   * Checks each write of the batch against its client's session. Returns the writes that must not run, with the reply
   * that the session gives instead. For example, a write may have run already.
   */
  answeredWrites({ changes }: Prepare): AnsweredWrite[] {
    return changes.replies.flatMap((write, index) => {
      const reply = this.#sessions.checkForClient(write);
      return reply === undefined ? [] : [{ index, reply }];
    });
  }

  #join(batch: BatchId): LockingBatch {
    const { context, databases, participant } = this.#state;
    participant.lockingBatch ??= new LockingBatch(batch, databases, context.latin1);
    participant.isDirty = true;
    return participant.lockingBatch;
  }
}
