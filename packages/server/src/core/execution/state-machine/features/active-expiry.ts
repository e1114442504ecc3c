import { coverageProbe, latin1Bytes, type Slot } from "../../../base/index.ts";
import type { Expiry, ExpiryKind, Keyspace, Pins, RowToFetch } from "../../../storage/store/index.ts";
import type { ScheduledWork } from "../../admission/index.ts";
import type { Reply } from "../../commands/index.ts";
import { InternalRequest, type JobReplica, type JobServices, type LeaderJob } from "../feature.ts";
import { EXPIRE_FIELDS, EXPIRE_KEY, encodeFieldsMax } from "../internal-commands.ts";
import type { KeyCounts } from "../key-counts.ts";
import type { KeyNotifier } from "../key-notifier.ts";

/** A shard's leader looks this often for expired keys that still take space. */
export const EXPIRY_SWEEP_MS = 1_000;
/** This replaces EXPIRY_SWEEP_MS for keys while clients wait for invalidations or for `expired` events. */
export const EXPIRY_REPORTED_SWEEP_MS = 200;
/**
 * A key is invalidated when it is deleted. While keys wait for that for longer than this, the caches of tracking clients
 * are flushed at this interval instead.
 */
export const EXPIRY_UNREPORTED_MS_MAX = 2_500;
/** At this interval a sweep starts at the beginning of the expiry index, whatever earlier sweeps have covered. */
export const EXPIRY_FULL_SWEEP_MS = 60_000;
/** The keys in one batch. There is at most one batch per tick, so a shard deletes up to 10,000 keys a second. */
export const EXPIRY_BATCH_KEYS = 512;
/** The hash fields in one batch, for all its keys together. */
export const EXPIRY_BATCH_FIELDS = 1_000;
/**
 * The cost that admission control charges for a batch. One batch is in flight per node, and with the pauses between
 * batches its shards delete 20,000 keys a second together. At a higher rate the disk is so busy that a client's write
 * sometimes waits more than 0.1 s.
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
  readonly notifier: Pick<KeyNotifier, "reportsExpiry" | "observer">;
  /**
   * The time at which the key, or its first field, expires now. It is 0 or negative if there is nothing to delete, and
   * undefined if the row is not in memory.
   */
  expiryOf(kind: ExpiryKind, slot: Slot, key: Uint8Array): number | undefined;
  /**
   * A hint for prefetching: the rows that are not in memory and that deleting the hash's fields expired by `clockMs`
   * will need.
   */
  missingForFields(slot: Slot, key: Uint8Array, fieldsMax: number, clockMs: number): readonly RowToFetch[];
}

/**
 * Deletes expired keys, or expired hash fields, that no command accesses. This only reclaims space: log time alone
 * decides what commands see. The leader finds them in the store's expiry index, at most one batch per tick, and deletes
 * them through the log. The operation checks again that they have expired.
 *
 * Clients' writes are applied after that entry. So its rows are fetched before it is proposed, and it passes admission
 * control like any expensive write.
 *
 * A sweep starts where the previous one may have missed something. LevelDB keeps tombstones until it compacts them, and
 * starting at the beginning of the index would step over all of them every time. Anything new in the index was written
 * after the last flush that the previous sweep saw, so it expires after that flush's log time.
 */
export class ActiveExpiry implements LeaderJob, ScheduledWork {
  readonly #node: JobServices;
  readonly #replica: JobReplica;
  readonly #state: ExpiryState;
  readonly #kind: ExpiryKind;
  /** Where the running sweep continues. It is undefined between sweeps. */
  #cursor: number | Expiry | undefined;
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
  /** When the oldest key or field of the latest batch has expired. It is infinite once no batch is left. */
  #oldestMs = Number.POSITIVE_INFINITY;
  #cachesInvalidatedMs = Number.NEGATIVE_INFINITY;
  /** A batch is being looked up, waits for admission, or is in flight. */
  #busy = false;
  /** The batch that waits for admission. */
  #batch: ExpiryBatch | undefined;
  /** The hashes that have more expired fields than the last batch deleted. */
  #unfinished: Expiry[] = [];
  /** Counts the losses of leadership, so that callbacks from an earlier one are ignored. */
  #leadership = 0;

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

  get #mayDelete(): boolean {
    const { counts } = this.#state;
    const count = this.#kind === "keys" ? counts.expiring : counts.hashesWithTtls;
    return this.#node.activeExpiry && this.#replica.accepts && count > 0 && !this.#node.store.full;
  }

  tick(nowMs: number): void {
    this.#invalidateCachesIfLate(nowMs);
    if (!this.#mayDelete) return;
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
    if (this.#node.env.wallMs() - this.#oldestMs <= EXPIRY_UNREPORTED_MS_MAX) return;
    coverageProbe("tracking: expiry is late");
    this.#cachesInvalidatedMs = nowMs;
    observer.allChanged();
  }

  /** Only a flush adds keys to the index. Until the next one, frequent sweeps need not read any part of it twice. */
  #beginSweep(nowMs: number, hasListeners: boolean): void {
    const resumeMs = hasListeners && !this.#hasFlushed ? this.#scannedUntilMs : 0;
    this.#hasFlushed = false;
    this.#sweptMs = nowMs;
    this.#cursor = Math.max(this.#sweepFromMs, resumeMs);
    if (nowMs - this.#fullSweepMs >= EXPIRY_FULL_SWEEP_MS) {
      this.#fullSweepMs = nowMs;
      this.#sweepFromMs = 0;
      this.#cursor = 0;
    }
    this.#flushedAtBeginMs = this.#flushedMs;
  }

  #scanIndex(): void {
    const leadership = this.#leadership;
    const untilMs = Math.floor(this.#node.env.wallMs());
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

  /** The index changes only with a flush, so it still lists what earlier sweeps have deleted, and TTLs that have changed. */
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

  /** Fetches level by level, because only the head rows and the inner pages tell which leaves hold the fields. */
  #filterAndPrefetch(batch: ExpiryBatch): void {
    const clockMs = Math.floor(this.#node.env.wallMs());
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
    const { env, admission } = this.#node;
    const isLate = env.wallMs() - (batch.expiries[0] as Expiry).expiresAtMs > EXPIRY_LATE_MS;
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
