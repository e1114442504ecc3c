import { REQUEST_MS_MAX } from "../../base/index.ts";
import { noEffectError } from "../../execution/commands/index.ts";
import type { Target } from "../sites/index.ts";
import { PROBE_MS, PROXY_TICK_MS } from "../timing.ts";
import { errorFrame, errorKindOf, type Frame } from "../wire/index.ts";
import type { Shared, Task, Waiter } from "./context.ts";

/** The time during which one client's attempts keep failing. */
export class Pause {
  /** The latest error of a node, which is the reply if the pause lasts too long. */
  lastError: Frame | undefined;
  readonly #shared: Shared;
  readonly #client: Waiter;
  #sinceMs: number = Number.POSITIVE_INFINITY;
  #delayMs = 0;

  constructor(shared: Shared, client: Waiter) {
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
    const { route: target } = sites;
    const dueMs = Math.min(untilMs, nowMs + this.#delayMs);
    // The delay doubles, up to the time in which the proxy gets a new view. A change of the node ends it.
    this.#delayMs = Math.min(PROBE_MS, Math.max(PROXY_TICK_MS, 2 * this.#delayMs));
    // A client that may be gone is dropped during a pause, which needs a yield.
    while (this.#client.mayBeGone || (env.monotonicMs() < dueMs && sites.route === target)) yield this.wakeAtTick();
    yield* this.#awaitLeader(target, Math.min(untilMs, nowMs + REQUEST_MS_MAX, this.#sinceMs + limits.pauseMsMax));
    if (target !== undefined) counts.repeats += 1;
    return true;
  }

  /**
   * A node holds a write for some seconds while its shard has no leader, and would run it even if the client had timed
   * out and sent it again. So the write waits here instead, where it is dropped with its client. So does a PUBLISH that
   * could not be confirmed, because each attempt delivers it again. The wait is limited, because the shard may be another.
   */
  *#awaitLeader(target: Target | undefined, untilMs: number): Task {
    const { env, sites } = this.#shared;
    const kind = this.lastError && errorKindOf(this.lastError);
    if (target === undefined || (kind !== "CLUSTERDOWN" && kind !== "INDETERMINATE")) return;
    const leaderless = (): number => target.peer.probe.view?.shardsWithoutLeader ?? 0;
    for (const before = leaderless(); before > 0 && leaderless() === before; yield this.wakeAtTick())
      if (sites.route !== target || env.monotonicMs() >= untilMs) return;
  }

  /** The client's commands can no longer be sent, however long they wait. */
  onAbandoned(why: string): void {
    const text = `The command had no effect, and the proxy disconnects this client, because ${why}`;
    this.lastError = errorFrame(noEffectError("CLUSTERDOWN", text));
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
