import { type GroupId, REQUEST_MS_MAX } from "../../base/index.ts";
import { type CurrentMap, placementsOf } from "../cluster/index.ts";

/** A timeout pauses for at most this long, so that a stuck request fails even if other work keeps making progress. */
export const PAUSED_MS_MAX = 60_000;

/** The recent pauses, newest first. `runMs` is the time for which the clock has run between one and the next. */
type Pauses = { pausedMs: number; runMs: number }[];
/** The clock `busy` pauses for long commands only, and `any` whenever some group's clock may. */
type Clock = GroupId | "busy" | "any";

/**
 * Keeps requests from timing out behind work that makes progress. Each group has a clock for its timeouts, which pauses
 * while some node runs a long command, or while a full link is in the way of the group's requests.
 */
export class Timeouts {
  readonly #pauses: Map<Clock, Pauses> = new Map();
  #tickMs: number | undefined;

  /** Returns the time to add to a timeout: for how long the clock has paused while it ran for its last `timeoutMs`. */
  pausedMs(clock: Clock, timeoutMs: number = REQUEST_MS_MAX): number {
    let [pausedMs, runMs] = [0, 0];
    for (const pause of this.#pauses.get(clock) ?? []) {
      runMs += pause.runMs;
      if (runMs <= timeoutMs) pausedMs += pause.pausedMs;
    }
    return Math.min(pausedMs, PAUSED_MS_MAX);
  }

  tick(nowMs: number, wasBusy: boolean, map: CurrentMap, fullLinks: { delays(group?: GroupId): boolean }): void {
    const elapsedMs = nowMs - (this.#tickMs ?? nowMs);
    this.#tickMs = nowMs;
    this.#advance("any", elapsedMs, wasBusy || fullLinks.delays());
    if (this.pausedMs("any") === 0) return this.#pauses.clear();
    this.#advance("busy", elapsedMs, wasBusy);
    for (const { group } of placementsOf(map.current))
      this.#advance(group, elapsedMs, wasBusy || fullLinks.delays(group));
  }

  #advance(clock: Clock, elapsedMs: number, isPaused: boolean): void {
    const pauses = this.#pauses.get(clock) ?? [];
    this.#pauses.set(clock, pauses);
    if (isPaused && pauses[0]?.runMs !== 0) pauses.unshift({ pausedMs: 0, runMs: 0 });
    if (pauses[0] !== undefined) pauses[0][isPaused ? "pausedMs" : "runMs"] += elapsedMs;
    if (pauses.reduce((sum, { runMs }) => sum + runMs, 0) > REQUEST_MS_MAX) pauses.pop();
  }
}
