import { latin1Bytes } from "../../../base/index.ts";
import type { Expiry, ExpiryKind } from "../../../storage/store/index.ts";
import { InternalRequest, type JobReplica, type JobServices, type LeaderJob } from "../feature.ts";
import { LOWER_TIME } from "../internal-commands.ts";
import type { CommandState } from "../running/command-state.ts";
import { EXPIRY_BATCH_KEYS } from "./active-expiry.ts";
import { expiryJobs, fieldExpiryOf } from "./expiry.ts";
import { LOWERING_CODEC } from "./log-time-format.ts";

/**
 * Log time is lowered only after it has been ahead for this long. By then every connected node has followed the
 * corrected clocks, so the next leader does not raise it again.
 */
const LOWER_AFTER_MS = 2_000;
/** The pause between two checks for expired keys. Each check flushes the store. */
const CHECK_INTERVAL_MS = 1_000;

interface Attempt {
  readonly startedMs: number;
  readonly sweeps: readonly LeaderJob[];
  /** It is infinite while a check is running. */
  nextCheckMs: number;
}

/**
 * The leader's job that brings log time back when it is far ahead of the cluster's time. Clients may have seen keys
 * and fields expire by that log time, and none of them may return. The job therefore deletes them all, and proposes the
 * lower time only when the expiry indexes list none after a flush.
 */
export class LogTimeRepair implements LeaderJob {
  readonly #node: JobServices;
  readonly #replica: JobReplica;
  readonly #state: CommandState;
  #attempt: Attempt | undefined;

  constructor(node: JobServices, replica: JobReplica, state: CommandState) {
    this.#node = node;
    this.#replica = replica;
    this.#state = state;
  }

  tick(nowMs: number): void {
    if (!this.#node.clock.isFarAhead(this.#state.applied.logTimeMs)) return this.#stop();
    if (!this.#replica.canSubmit) return;
    this.#attempt ??= { startedMs: nowMs, sweeps: this.#newSweeps(), nextCheckMs: nowMs };
    for (const sweep of this.#attempt.sweeps) sweep.tick(nowMs);
    if (nowMs >= this.#attempt.nextCheckMs) this.#check(this.#attempt);
  }

  /** The time 0 makes every sweep start at the beginning of its index. */
  flushed(): void {
    for (const sweep of this.#attempt?.sweeps ?? []) sweep.flushed?.(0);
  }

  leadershipLost(): void {
    this.#stop();
  }

  #stop(): void {
    if (this.#attempt === undefined) return;
    for (const sweep of this.#attempt.sweeps) sweep.leadershipLost();
    this.#attempt = undefined;
  }

  /** Returns jobs of active expiry that go by log time, and run even if active expiry is turned off. */
  #newSweeps(): readonly LeaderJob[] {
    const { env, store, admission } = this.#node;
    const clock = { timeMs: () => this.#state.applied.logTimeMs, isFarAhead: () => false };
    return expiryJobs(this.#state, { env, store, admission, clock, activeExpiry: true }, this.#replica);
  }

  #check(attempt: Attempt): void {
    const { env, clock } = this.#node;
    const { applied, participant, ownership } = this.#state;
    const checked = {
      fromMs: applied.logTimeMs,
      batchVersion: participant.appliedVersion,
      slotsVersion: ownership.report.version,
    };
    attempt.nextCheckMs = Number.POSITIVE_INFINITY;
    this.#hasExpiredRows(checked.fromMs, (hasExpired) => {
      const nowMs = env.monotonicMs();
      attempt.nextCheckMs = nowMs + CHECK_INTERVAL_MS;
      if (hasExpired || this.#attempt !== attempt || nowMs - attempt.startedMs < LOWER_AFTER_MS) return;
      if (!clock.isFarAhead(checked.fromMs)) return;
      // A large `prepare` with the old time may be waiting, and the operation would overtake it.
      if (!this.#replica.canSubmit || this.#replica.isStaging) return;
      const args = [LOWERING_CODEC.encode({ ...checked, toMs: clock.timeMs() })];
      this.#replica.submitWrite(new InternalRequest(LOWER_TIME, args, () => {}), args);
    });
  }

  /** Finds out whether the shard still stores a key or field that has expired by `timeMs`. */
  #hasExpiredRows(timeMs: number, done: (hasExpired: boolean) => void): void {
    const attempt = this.#attempt;
    const { keyspace, ownership, context } = this.#state;
    const search = (kind: ExpiryKind, from: number | Expiry): void => {
      // Once the attempt has ended, a snapshot may have replaced the keyspace.
      if (this.#attempt !== attempt) return;
      this.#node.store.findExpired(keyspace, kind, from, timeMs, EXPIRY_BATCH_KEYS, (listed) => {
        if (this.#attempt !== attempt) return;
        const expired = listed.filter(({ slot }) => !ownership.excludes(slot) && !context.isExpirySuspended(slot));
        if (expired.length > 0 && kind === "fields") this.#repairStale(expired, () => done(true));
        else if (expired.length > 0) done(true);
        else if (listed.length === EXPIRY_BATCH_KEYS) search(kind, listed.at(-1) as Expiry);
        else if (kind === "keys") search("fields", 0);
        else done(false);
      });
    };
    this.completeIndexes(() => search("keys", 0));
  }

  /** No sweep removes a stale row of the field expiry index, so it would prevent the lowering forever. */
  #repairStale(listed: readonly Expiry[], done: () => void): void {
    const attempt = this.#attempt;
    const { keyspace } = this.#state;
    keyspace.fetch(listed, (pins) => {
      for (const expiry of this.#attempt === attempt ? listed : []) {
        const row = keyspace.get(expiry.slot, latin1Bytes(expiry.key), false);
        if (row !== undefined) keyspace.repairFieldExpiry(expiry, fieldExpiryOf(row));
      }
      pins.release();
      done();
    });
  }

  /** Only a flush adds keys to the key expiry index. */
  completeIndexes(done: () => void): void {
    this.#node.store.flush(done);
  }
}
