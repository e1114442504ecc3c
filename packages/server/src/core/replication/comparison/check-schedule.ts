import { coverageProbe, type Term, term as termOf } from "../../base/index.ts";
import { CHECK_PROGRESS_CODEC, type CheckProgress, COMPARE_PROGRESS } from "../../execution/state-machine/index.ts";
import { clusterSettingsOf, comparisonOf } from "../cluster/index.ts";
import type { Replica } from "../replica/index.ts";
import { INCOMPLETE_RETRY_MS, POLL_MS } from "./limits.ts";
import { RangeCheck } from "./range-check.ts";
import { END_POSITION, FIRST_POSITION } from "./row-hash.ts";
import type { Tally } from "./tally.ts";
import type { ComparisonServices, Task } from "./types.ts";

/** A range that has not succeeded is repeated after this many times the duration of the attempt, or after POLL_MS. */
const BACK_OFF_FACTOR = 4;
/**
 * A shard applies nothing from the start of a range until its node's next flush begins, so a background check waits
 * for a moment at which that flush can begin at once. It stops waiting after this long, so that constant writes cannot
 * suspend the checks.
 */
export const IDLE_STORE_WAIT_MS = 30_000;

const NO_TERM: Term = termOf(0);

const isRequested = ({ request, endedRequest }: CheckProgress): boolean => request > endedRequest;

/** Runs the checks of the shards that this node leads, one range at a time, and stores their progress in the shards. */
export class CheckSchedule {
  readonly #services: ComparisonServices;
  readonly #startedMs: number;
  /** The shards whose current range has not succeeded. */
  readonly #retries: WeakMap<Replica, { readonly term: number; readonly sinceMs: number; readonly atMs: number }> =
    new WeakMap();
  #running: { readonly check: RangeCheck; readonly task: Task; readonly isUrgent: boolean } | undefined;
  #request = 0;
  #searchAtMs: number = Number.NEGATIVE_INFINITY;
  #lastRangeMs: number = Number.NEGATIVE_INFINITY;
  #storeIdleMs: number;

  constructor(services: ComparisonServices) {
    this.#services = services;
    this.#startedMs = services.env.monotonicMs();
    this.#storeIdleMs = this.#startedMs;
  }

  get check(): RangeCheck | undefined {
    return this.#running?.check;
  }

  resume(nowMs: number): void {
    const { request } = comparisonOf(this.#services.map.current);
    const isPreempted = this.#running?.isUrgent === false && (request !== this.#request || this.#intervalMs === 0);
    if (isPreempted || this.#running?.check.isOutdated === true) this.#running = undefined;
    this.#request = request;
    if (this.#running === undefined && nowMs >= this.#searchAtMs) this.#startNext(nowMs);
    if (this.#running?.task.next().done !== true) return;
    this.#running = undefined;
    this.#searchAtMs = nowMs;
    this.#services.wake();
  }

  get #intervalMs(): number {
    const { map, limits } = this.#services;
    if (limits.intervalMs !== undefined && map.current.settings?.replicaCheckInterval === undefined)
      return limits.intervalMs;
    return 1_000 * clusterSettingsOf(map.current).replicaCheckInterval;
  }

  /** Requested checks come first, and then the shard whose last check is the oldest. */
  #startNext(nowMs: number): void {
    const { replicas, limits, clock, store } = this.#services;
    this.#searchAtMs = nowMs + POLL_MS;
    const timeMs = clock.timeMs();
    if (timeMs === 0) return;
    const intervalMs = this.#intervalMs;
    if (!store.isWriting) this.#storeIdleMs = nowMs;
    const allowsBackground =
      intervalMs > 0 &&
      (!store.isWriting || nowMs - Math.max(this.#storeIdleMs, this.#lastRangeMs) >= IDLE_STORE_WAIT_MS) &&
      nowMs - this.#startedMs >= Math.min(limits.startDelayMs, intervalMs) &&
      nowMs - this.#lastRangeMs >= limits.pauseMs;
    const rankOf = (progress: CheckProgress): number => (isRequested(progress) ? -1 : progress.endedAtMs);
    let best: { readonly replica: Replica; readonly progress: CheckProgress } | undefined;
    for (const replica of replicas.values()) {
      const progress = this.#dueCheckOf(replica, timeMs);
      if (progress === undefined || !(allowsBackground || isRequested(progress))) continue;
      const backOffMs = (this.#retries.get(replica)?.atMs ?? nowMs) - nowMs;
      // An operator does not wait for the long back-off of a background check.
      if (backOffMs > 0 && !(isRequested(progress) && backOffMs > limits.answerMs)) continue;
      if (best === undefined || rankOf(progress) < rankOf(best.progress)) best = { replica, progress };
    }
    if (best === undefined) return;
    const check = new RangeCheck(this.#services, best.replica);
    this.#running = { check, task: this.#step(check, best.progress, nowMs), isUrgent: isRequested(best.progress) };
  }

  /** Returns the check that this replica should continue or begin. */
  #dueCheckOf({ leads, term, stateMachine }: Replica, timeMs: number): CheckProgress | undefined {
    const { applied, comparison } = stateMachine;
    if (!leads || comparison === undefined) return undefined;
    if (applied.term !== term || applied.confState.votersOutgoing.length > 0) return undefined;
    const { progress } = comparison;
    if (progress.request >= this.#request) {
      if (progress.next !== undefined) return progress;
      const waitMs = progress.missed.length === 0 ? this.#intervalMs : Math.min(this.#intervalMs, INCOMPLETE_RETRY_MS);
      // A time in the future stems from wrong clocks, and must not suspend the checks.
      if (progress.endedAtMs > 0 && Math.abs(timeMs - progress.endedAtMs) < waitMs) return undefined;
    }
    return {
      ...progress,
      request: Math.max(progress.request, this.#request),
      next: FIRST_POSITION,
      rows: 0,
      missed: [],
      equalSoFarTerm: term,
    };
  }

  *#step(check: RangeCheck, progress: CheckProgress, startedMs: number): Task {
    const { env, limits } = this.#services;
    const { replica } = check;
    const isUrgent = isRequested(progress);
    const retry = this.#retries.get(replica);
    const sinceMs = retry?.term === replica.term ? retry.sinceMs : startedMs;
    const needsAll =
      progress.missed.length === 0 && startedMs - sinceMs < (isUrgent ? limits.answerMs : limits.missingMs);
    if (!needsAll || check.areAllAvailable) {
      const tally = yield* check.run(progress.next ?? FIRST_POSITION, isUrgent);
      this.#lastRangeMs = env.monotonicMs();
      if (tally !== undefined && (!needsAll || tally.isMismatch || tally.missing().length === 0)) {
        const reply = yield* check.propose(
          COMPARE_PROGRESS,
          CHECK_PROGRESS_CODEC.encode(this.#advance(progress, tally)),
        );
        if (reply !== undefined) return void this.#retries.delete(replica);
      }
    }
    const nowMs = env.monotonicMs();
    const atMs = nowMs + Math.max(POLL_MS, isUrgent ? 0 : BACK_OFF_FACTOR * (nowMs - startedMs));
    this.#retries.set(replica, { term: replica.term, sinceMs, atMs });
  }

  #advance(progress: CheckProgress, tally: Tally): CheckProgress {
    const missed = [...new Set([...progress.missed, ...tally.missing()])];
    const equalSoFarTerm = missed.length === 0 && !tally.isMismatch ? progress.equalSoFarTerm : NO_TERM;
    const advanced = { ...progress, missed, equalSoFarTerm, rows: progress.rows + tally.rows, next: tally.end };
    if (tally.end !== END_POSITION) return advanced;
    coverageProbe(missed.length === 0 ? "comparison: check complete" : "comparison: check incomplete");
    const endedAtMs = this.#services.clock.timeMs();
    const completeAtMs = missed.length === 0 ? endedAtMs : progress.completeAtMs;
    const equalTerm = equalSoFarTerm === NO_TERM ? progress.equalTerm : equalSoFarTerm;
    return { ...advanced, next: undefined, endedRequest: progress.request, endedAtMs, completeAtMs, equalTerm };
  }
}
