import { coverageProbe, type DatabaseSet, latin1Bytes, NO_DATABASES, type Slot } from "../../../base/index.ts";
import type { Expiry, ExpiryKind, Keyspace, Pins, RowToFetch } from "../../../storage/store/index.ts";
import type { ScheduledWork } from "../../admission/index.ts";
import type { Reply } from "../../commands/index.ts";
import { InternalRequest, type JobReplica, type JobServices, type LeaderJob } from "../feature.ts";
import { EXPIRE_FIELDS, EXPIRE_KEY, encodeFieldsMax } from "../internal-commands.ts";
import type { KeyCounts } from "../keyspace/key-counts.ts";
import type { KeyNotifier } from "../notifications/key-notifier.ts";

/** A shard's leader looks this often for expired keys that still take space. */
export const EXPIRY_SWEEP_MS = 1_000;
/** This replaces EXPIRY_SWEEP_MS for keys while clients wait for invalidations or for `expired` events. */
export const EXPIRY_REPORTED_SWEEP_MS = 200;
/**
 * Client-side caches hear of an expired key only when it is deleted. While deletions lag behind by more than this, the
 * clients' whole caches are invalidated at this interval instead.
 */
export const EXPIRY_UNREPORTED_MS_MAX = 2_500;
/** At this interval a sweep starts at the beginning of its index, whatever earlier sweeps have covered. */
export const EXPIRY_FULL_SWEEP_MS = 60_000;
/** The keys in one batch. There is at most one batch per tick, so a shard deletes up to 10,000 keys a second. */
export const EXPIRY_BATCH_KEYS = 512;
/** The hash fields in one batch, for all its keys together. */
export const EXPIRY_BATCH_FIELDS = 1_000;
/**
 * The cost that admission control charges for a batch. It lets a node have one batch in flight, and makes it pause
 * between batches, so that all its shards together delete 20,000 keys a second. At a higher rate the disk is so busy
 * that a client's write sometimes waits more than 0.1 s.
 */
const BATCH_WORK_BYTES: number = 16 * 1024 * 1024;
/**
 * Keys that expired this long ago bypass admission control, because keys are then expiring faster than they are
 * deleted.
 */
export const EXPIRY_LATE_MS: number = 15 * 60_000;

/** What active expiry reads of the shard's state. */
export interface ExpiryState {
  readonly keyspace: Keyspace;
  readonly counts: Pick<KeyCounts, "expiring" | "hashesWithTtls">;
  readonly databases: { readonly suspended: DatabaseSet };
  readonly notifier: Pick<KeyNotifier, "reportsExpiry" | "observer">;
  /**
   * The current expiry time of the key, or the earliest one of its fields. It is 0 or negative if there is nothing to
   * delete, and undefined if the row is not in memory.
   */
  expiryOf(kind: ExpiryKind, slot: Slot, key: Uint8Array): number | undefined;
  /**
   * A hint for prefetching. Returns the rows that are not in memory and that are needed to delete the hash's fields
   * that have expired by `clockMs`.
   */
  missingForFields(slot: Slot, key: Uint8Array, fieldsMax: number, clockMs: number): readonly RowToFetch[];
}

/**
 * Deletes expired keys, or expired hash fields, that no command accesses. This only reclaims space: log time alone
 * decides what commands see.
 *
 * The leader reads the store's key expiry index or its field expiry index, both of which are ordered by time. One pass
 * over the index is a sweep. A sweep handles at most one batch of keys per tick, in these steps:
 * 1. `#scanIndex` finds the keys.
 * 2. `#filterAndPrefetch` drops those that are no longer expired, and fetches the rows that deleting the others needs.
 *    The writes of clients are applied after the deletions, and would otherwise wait for those rows too.
 * 3. `runTimeSlice` waits for admission control, like any expensive write.
 * 4. `#proposeDeletions` proposes a log operation for each key, which checks again that the key has expired.
 *
 * Most sweeps skip the start of the index, where they would only step over LevelDB's tombstones of earlier deletions. A
 * sweep starts at the log time of the last flush that the previous sweep saw. Any index record that the previous sweep
 * did not see was written after that flush, and therefore has a later expiry time.
 */
export class ActiveExpiry implements LeaderJob, ScheduledWork {
  readonly #node: JobServices;
  readonly #replica: JobReplica;
  readonly #state: ExpiryState;
  readonly #kind: ExpiryKind;
  /** Where the running sweep continues. It is undefined between sweeps. */
  #cursor: number | Expiry | undefined;
  /** The expiry time at which the next sweep starts to read the index. */
  #sweepFromMs = 0;
  /** The log time of the durably flushed state, now and at the start of the running sweep. */
  #flushedMs = 0;
  #flushedAtBeginMs = 0;
  /** A flush has completed since the latest sweep began. */
  #hasFlushed = false;
  /** The time up to which the index was last read. */
  #scannedUntilMs = 0;
  #sweptMs = Number.NEGATIVE_INFINITY;
  #fullSweepMs = Number.NEGATIVE_INFINITY;
  /** The earliest expiry time in the latest batch. It is infinite once no batch is left. */
  #oldestMs = Number.POSITIVE_INFINITY;
  #cachesInvalidatedMs = Number.NEGATIVE_INFINITY;
  /** A batch is being looked up, waits for admission, or is in flight. */
  #busy = false;
  /** The batch that waits for admission. */
  #batch: ExpiryBatch | undefined;
  /** The hashes that have more expired fields than the last batch deleted. */
  #unfinished: Expiry[] = [];
  /** Increases when the replica loses its leadership, so that callbacks from before that are ignored. */
  #leadership = 0;
  /** The databases in which expiry was suspended at the last tick. */
  #suspended: DatabaseSet = NO_DATABASES;

  constructor(node: JobServices, replica: JobReplica, state: ExpiryState, kind: ExpiryKind) {
    this.#kind = kind;
    this.#node = node;
    this.#state = state;
    this.#replica = replica;
  }

  /** The store has durably flushed the state as of this log time. */
  flushed(logTimeMs: number): void {
    this.#flushedMs = logTimeMs;
    this.#hasFlushed = true;
  }

  leadershipLost(): void {
    this.#leadership += 1;
    this.#cursor = undefined;
    this.#sweepFromMs = 0;
    this.#fullSweepMs = Number.NEGATIVE_INFINITY;
    this.#busy = false;
    this.#unfinished = [];
    this.#oldestMs = Number.POSITIVE_INFINITY;
    if (this.#batch !== undefined) release(this.#batch);
    this.#batch = undefined;
  }

  get #hasTtls(): boolean {
    const { counts } = this.#state;
    return (this.#kind === "keys" ? counts.expiring : counts.hashesWithTtls) > 0;
  }

  get #mayDelete(): boolean {
    return this.#node.activeExpiry && this.#replica.canSubmit && this.#hasTtls && !this.#node.store.full;
  }

  tick(nowMs: number): void {
    // A sweep pauses when the last TTL is gone, and then does not reach its end, which would reset this time.
    if (!this.#hasTtls) this.#oldestMs = Number.POSITIVE_INFINITY;
    this.#invalidateCachesIfLate(nowMs);
    if (!this.#mayDelete) return;
    const { suspended } = this.#state.databases;
    // Sweeps pass over the keys of suspended databases, so the next one must go back for them.
    if (suspended !== this.#suspended) this.#fullSweepMs = Number.NEGATIVE_INFINITY;
    this.#suspended = suspended;
    const hasListeners = this.#kind === "keys" && this.#state.notifier.reportsExpiry;
    if (hasListeners) this.#node.store.flushExpiredSoon();
    if (this.#busy) return;
    if (this.#unfinished.length > 0) {
      const expiries = this.#unfinished;
      this.#unfinished = [];
      this.#busy = true;
      return this.#filterAndPrefetch({ expiries, pins: [] });
    }
    if (this.#cursor === undefined) {
      if (nowMs - this.#sweptMs < (hasListeners ? EXPIRY_REPORTED_SWEEP_MS : EXPIRY_SWEEP_MS)) return;
      this.#beginSweep(nowMs, hasListeners);
    }
    this.#busy = true;
    this.#scanIndex();
  }

  #invalidateCachesIfLate(nowMs: number): void {
    const { observer } = this.#state.notifier;
    if (observer === undefined || nowMs - this.#cachesInvalidatedMs < EXPIRY_UNREPORTED_MS_MAX) return;
    if (this.#node.clock.timeMs() - this.#oldestMs <= EXPIRY_UNREPORTED_MS_MAX) return;
    coverageProbe("tracking: expiry is late");
    this.#cachesInvalidatedMs = nowMs;
    observer.allChanged();
  }

  /** Only a flush adds keys to the index. Without a flush, a frequent sweep can continue where the last one ended. */
  #beginSweep(nowMs: number, hasListeners: boolean): void {
    const resumeMs = hasListeners && !this.#hasFlushed ? this.#scannedUntilMs : 0;
    this.#hasFlushed = false;
    this.#sweptMs = nowMs;
    this.#cursor = Math.max(this.#sweepFromMs, resumeMs);
    // After the time has gone back, new keys expire before the place that earlier sweeps have reached.
    if (nowMs - this.#fullSweepMs >= EXPIRY_FULL_SWEEP_MS || this.#node.clock.isFarAhead(this.#cursor)) {
      this.#fullSweepMs = nowMs;
      this.#sweepFromMs = 0;
      this.#cursor = 0;
    }
    this.#flushedAtBeginMs = this.#flushedMs;
  }

  #scanIndex(): void {
    const leadership = this.#leadership;
    const untilMs = this.#node.clock.timeMs();
    const { keyspace } = this.#state;
    this.#scannedUntilMs = untilMs;
    this.#node.store.findExpired(keyspace, this.#kind, this.#cursor ?? 0, untilMs, EXPIRY_BATCH_KEYS, (expiries) => {
      if (this.#leadership === leadership) this.#onScanned(keyspace, expiries);
    });
  }

  #onScanned(keyspace: Keyspace, expiries: readonly Expiry[]): void {
    this.#cursor = expiries.length < EXPIRY_BATCH_KEYS ? undefined : expiries.at(-1);
    if (this.#cursor === undefined) {
      this.#sweepFromMs = this.#flushedAtBeginMs;
      this.#sweptMs = this.#node.env.monotonicMs();
    }
    if (expiries.length === 0) return this.#endBatch();
    const rows = expiries.map(({ slot, key }) => ({ slot, key, metadataOnly: this.#kind === "keys" }));
    this.#fetch({ expiries, pins: [] }, rows);
  }

  #endBatch(): void {
    this.#busy = false;
    if (this.#cursor === undefined && this.#unfinished.length === 0) this.#oldestMs = Number.POSITIVE_INFINITY;
  }

  /** The index changes only with a flush, so it may list keys that have been deleted or have a new TTL. */
  #stillExpired(expiries: readonly Expiry[], clockMs: number): Expiry[] {
    return expiries.flatMap((listed) => {
      const expiresAtMs = this.#state.expiryOf(this.#kind, listed.slot, latin1Bytes(listed.key)) ?? listed.expiresAtMs;
      return expiresAtMs > 0 && expiresAtMs <= clockMs ? [{ ...listed, expiresAtMs }] : [];
    });
  }

  #fetch(batch: ExpiryBatch, rows: readonly RowToFetch[]): void {
    const leadership = this.#leadership;
    this.#state.keyspace.fetch(
      rows,
      (pins) => {
        batch.pins.push(pins);
        if (this.#leadership === leadership) this.#filterAndPrefetch(batch);
        else release(batch);
      },
      "background",
    );
  }

  /**
   * For hash fields, this runs once for each height of the B+tree, because only the head row and the inner pages tell
   * which leaves hold the fields.
   */
  #filterAndPrefetch(batch: ExpiryBatch): void {
    const clockMs = this.#node.clock.timeMs();
    const expiries = this.#stillExpired(batch.expiries, clockMs);
    batch.expiries = expiries;
    this.#oldestMs = Math.min(...expiries.map(({ expiresAtMs }) => expiresAtMs));
    if (expiries.length === 0) {
      release(batch);
      return this.#endBatch();
    }
    const missing =
      this.#kind === "keys"
        ? []
        : expiries.flatMap(({ slot, key }) =>
            this.#state.missingForFields(slot, latin1Bytes(key), fieldsPerHash(expiries), clockMs),
          );
    if (missing.length > 0) return this.#fetch(batch, missing);
    this.#batch = batch;
    this.runTimeSlice();
  }

  get client(): this {
    return this;
  }

  /** Proposes the batch if admission control lets it through now. */
  runTimeSlice(): boolean {
    const batch = this.#batch;
    // The replica has lost its leadership since the batch was queued.
    if (batch === undefined) return true;
    const { clock, admission } = this.#node;
    const isLate = clock.timeMs() - (batch.expiries[0] as Expiry).expiresAtMs > EXPIRY_LATE_MS;
    if (!isLate && !admission.beginWrite(this, BATCH_WORK_BYTES)) return true;
    this.#batch = undefined;
    this.#proposeDeletions(batch, isLate ? 0 : BATCH_WORK_BYTES);
    return true;
  }

  #proposeDeletions(batch: ExpiryBatch, workBytes: number): void {
    const { expiries } = batch;
    const isAboutKeys = this.#kind === "keys";
    coverageProbe(isAboutKeys ? "replica: expired keys deleted" : "replica: expired fields deleted");
    const leadership = this.#leadership;
    let pending = expiries.length;
    let allSucceeded = true;
    const onReply = (succeeded: boolean): void => {
      pending -= 1;
      allSucceeded &&= succeeded;
      if (pending > 0) return;
      release(batch);
      if (workBytes > 0) this.#node.admission.endWrite(workBytes);
      if (this.#leadership !== leadership) return;
      // Some keys may not have been deleted, so the next sweep starts at the beginning.
      if (!allSucceeded) this.#fullSweepMs = Number.NEGATIVE_INFINITY;
      this.#endBatch();
    };
    const moreArgs = isAboutKeys ? [] : [encodeFieldsMax(fieldsPerHash(expiries))];
    for (const expiry of expiries) {
      const args = [latin1Bytes(expiry.key), ...moreArgs];
      const complete = (reply?: Reply): void => {
        // A reply other than 0 means that the hash has more expired fields.
        if (this.#leadership === leadership && reply?.type === "integer" && reply.value !== 0)
          this.#unfinished.push(expiry);
        onReply(reply !== undefined && reply.type !== "error");
      };
      this.#replica.submitWrite(
        new InternalRequest(isAboutKeys ? EXPIRE_KEY : EXPIRE_FIELDS, args, complete, expiry.slot),
        args,
      );
    }
  }
}

/** Expired keys, or hashes with expired fields, whose rows are pinned in memory. */
interface ExpiryBatch {
  expiries: readonly Expiry[];
  readonly pins: Pins[];
}

function release({ pins }: ExpiryBatch): void {
  for (const one of pins.splice(0)) one.release();
}

/** The number of fields that one batch deletes from each of these hashes. */
const fieldsPerHash = ({ length }: readonly Expiry[]): number => Math.floor(EXPIRY_BATCH_FIELDS / length);
