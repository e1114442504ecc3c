import { noEffectError } from "../../execution/commands/index.ts";
import { errorFrame, type Frame } from "../wire/index.ts";
import type { Shared, Task } from "./context.ts";

/** The delay between attempts doubles from the first to the longest. A change of the node ends it. */
const DELAY_MS_FIRST = 20;
const DELAY_MS_MAX = 250;

/** The time during which one client's attempts keep failing. */
export class Pause {
  /** The latest error of a node, which is the reply if the pause lasts too long. */
  lastError: Frame | undefined;
  readonly #shared: Shared;
  readonly #client: { resume(): void };
  #sinceMs: number = Number.POSITIVE_INFINITY;
  #delayMs = 0;

  constructor(shared: Shared, client: { resume(): void }) {
    this.#shared = shared;
    this.#client = client;
  }

  get isActive(): boolean {
    return this.#sinceMs !== Number.POSITIVE_INFINITY;
  }

  /**
   * Call this when a request has its final reply, or the client has run out of commands. A failed request does not end
   * the pause, so that a long pipeline does not wait the longest time again for each of its commands.
   */
  end(): void {
    this.#sinceMs = Number.POSITIVE_INFINITY;
    this.#delayMs = 0;
    this.lastError = undefined;
  }

  /** Waits after a failed attempt, except after the first. Returns false if there must be no further attempt. */
  *backOff(untilMs: number = Number.POSITIVE_INFINITY): Task<boolean> {
    const { env, sites, limits, counts } = this.#shared;
    const nowMs = env.monotonicMs();
    this.#sinceMs = Math.min(this.#sinceMs, nowMs);
    if (nowMs >= untilMs || nowMs - Math.min(this.#sinceMs, sites.downSinceMs) >= limits.pauseMsMax) return false;
    const { target } = sites;
    const dueMs = Math.min(untilMs, nowMs + this.#delayMs);
    this.#delayMs = Math.min(DELAY_MS_MAX, Math.max(DELAY_MS_FIRST, 2 * this.#delayMs));
    while (env.monotonicMs() < dueMs && sites.target === target) yield this.wakeAtTick();
    if (target !== undefined) counts.repeats += 1;
    return true;
  }

  wakeAtTick(): void {
    this.#shared.sleepers.add(this.#client);
  }

  /** Counts a request that has been given up without effect, and returns the reply for its commands. */
  expire(): Frame {
    const { counts, sites, limits } = this.#shared;
    counts.expired += 1;
    const why = sites.problem ?? "the node keeps closing the connection";
    const text = `The proxy has waited ${limits.pauseMsMax / 1_000} s, and the command had no effect: ${why.replace(/\s+/g, " ")}`;
    return this.lastError ?? errorFrame(noEffectError("CLUSTERDOWN", text));
  }
}
