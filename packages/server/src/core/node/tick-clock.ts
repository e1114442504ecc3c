import { TICK_MS } from "../base/index.ts";
import type { Env } from "../env/index.ts";

/** What the clock tells the time: how many ticks have passed since it did so last. */
interface Tickable {
  tick(passed: number): void;
}

/**
 * Wakes a node for its ticks, and for nothing else: by one timer that is set to the next tick that it takes. A node at rest sleeps
 * through most of them, and what ends its rest sets the timer anew.
 *
 * Whoever has the timer calls `ring` when it is over, and `look` after every pass. After a stall as many ticks are counted as the timer
 * was set for, however long it was: what others sent meanwhile is read first.
 */
export class TickClock {
  readonly #env: Pick<Env, "monotonicMs">;
  readonly #peers: Tickable;
  readonly #node: Tickable & { readonly ticksAhead: number };
  /** Sets the one timer, in place of what it was set to. */
  readonly #setTimer: (ms: number) => void;
  #firedMs = 0;
  /** For how many ticks the timer is set; 0: the next pass sets it. */
  #setFor = 0;

  constructor(
    env: Pick<Env, "monotonicMs">,
    peers: Tickable,
    node: Tickable & { readonly ticksAhead: number },
    setTimer: (ms: number) => void,
  ) {
    this.#env = env;
    this.#peers = peers;
    this.#node = node;
    this.#setTimer = setTimer;
    this.#firedMs = env.monotonicMs();
    this.#set(1, this.#firedMs);
  }

  /** The timer is over. The node asks for a pass, which is followed by `look`. */
  onTimer(): void {
    const passed = this.#setFor;
    this.#setFor = 0;
    this.#firedMs = this.#env.monotonicMs();
    this.#peers.tick(passed);
    this.#node.tick(passed);
  }

  /** The node has had a pass. */
  afterIteration(): void {
    if (this.#setFor === 1) return;
    const ahead = this.#node.ticksAhead;
    if (ahead === this.#setFor) return;
    const nowMs = this.#env.monotonicMs();
    // Something ended the rest: the next tick is the first one that is not over yet.
    const elapsed = this.#setFor === 0 ? 0 : Math.floor((nowMs - this.#firedMs) / TICK_MS);
    if (this.#setFor === 0 || elapsed + ahead < this.#setFor) this.#set(elapsed + ahead, nowMs);
  }

  #set(ticks: number, nowMs: number): void {
    this.#setFor = ticks;
    this.#setTimer(Math.max(1, this.#firedMs + ticks * TICK_MS - nowMs));
  }
}
