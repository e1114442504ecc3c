import { TICK_MS } from "../base/index.ts";
import type { Env } from "../env/index.ts";

/** A component that is told how many ticks have elapsed since the previous call. */
interface Tickable {
  tick(elapsedTicks: number): void;
}

/**
 * Delivers ticks to the node and its transport with a single timer, which is set to the next tick that the node has to
 * process. An idle node sleeps through most ticks (see `TickSchedule`). If it gets work meanwhile, the timer is set to
 * an earlier tick.
 *
 * The owner of the timer must call `onTimer` when the timer fires, and `afterIteration` after every event-loop
 * iteration.
 *
 * If the timer fires late because the process has stalled, the lost time is not counted as ticks. The node thus reads
 * the messages that arrived during the stall before any of its timeouts expire.
 */
export class TickClock {
  readonly #env: Pick<Env, "monotonicMs">;
  readonly #peers: Tickable;
  readonly #node: Tickable & { readonly ticksAhead: number };
  /** Sets the timer, replacing its previous deadline. */
  readonly #setTimer: (ms: number) => void;
  #firedMs = 0;
  /** The number of ticks that the timer is set for, or 0 if it has fired and the next iteration will set it. */
  #timerTicks = 0;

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
    this.#setTimerFor(1, this.#firedMs);
  }

  /** Delivers the ticks. The node requests an iteration, after which `afterIteration` sets the timer again. */
  onTimer(): void {
    const elapsedTicks = this.#timerTicks;
    this.#timerTicks = 0;
    this.#firedMs = this.#env.monotonicMs();
    this.#peers.tick(elapsedTicks);
    this.#node.tick(elapsedTicks);
  }

  /** Sets the timer if it has fired, or sets it to an earlier tick if the node is no longer idle. */
  afterIteration(): void {
    if (this.#timerTicks === 1) return;
    const ahead = this.#node.ticksAhead;
    if (ahead === this.#timerTicks) return;
    const nowMs = this.#env.monotonicMs();
    // If quiescence has ended early, the next tick is the first one that is still in the future.
    const elapsed = this.#timerTicks === 0 ? 0 : Math.floor((nowMs - this.#firedMs) / TICK_MS);
    if (this.#timerTicks === 0 || elapsed + ahead < this.#timerTicks) this.#setTimerFor(elapsed + ahead, nowMs);
  }

  #setTimerFor(ticks: number, nowMs: number): void {
    this.#timerTicks = ticks;
    this.#setTimer(Math.max(1, this.#firedMs + ticks * TICK_MS - nowMs));
  }
}
