import { type Bystanders, type LatencySummary, StealTime } from "@sherd/testkit";
import type { NodeDelays } from "./node-delays.ts";

/** Above these percentages, a second's latency reflects other load on the host rather than sherd. */
const STOLEN_PERCENT_MAX = 3;
const WAITED_PERCENT_MAX = 5;

/** The measurements of one second while expired keys are being deleted. */
export interface Second {
  /** Seconds since the keys expired. */
  readonly second: number;
  readonly keysLeft: number;
  /** The highest latency among the bystander's requests that completed in this second. */
  readonly maxMs: number;
  /** CPU steal time. */
  readonly stolenPercent: number;
  /** The time that the nodes' main threads spent waiting for a CPU. */
  readonly waitedPercent: number;
}

export interface Phase extends LatencySummary {
  readonly stolenPercent: number | undefined;
  /** The highest event-loop lag of any node. */
  readonly pauseMs: number;
}

/** Records the bystander's latencies by phase and by second, together with the system statistics that explain them. */
export class Phases {
  readonly #bystander: Bystanders;
  readonly #nodes: NodeDelays;
  readonly #ofPhase: StealTime = new StealTime();
  readonly #ofSecond: StealTime = new StealTime();
  readonly seconds: Second[] = [];

  constructor(bystander: Bystanders, nodes: NodeDelays) {
    this.#bystander = bystander;
    this.#nodes = nodes;
  }

  /** Returns the measurements since the last call. */
  async take(): Promise<Phase> {
    const waits = this.#bystander.takeLatencies();
    return { ...waits, stolenPercent: this.#ofPhase.takePercent(), pauseMs: await this.#nodes.takePauseMs() };
  }

  /** Resets the per-second measurements. */
  restartSeconds(): void {
    this.#bystander.takeLongestMs();
    this.#ofSecond.takePercent();
    this.#nodes.takeWaitedPercent();
  }

  /** Records the measurements since the last call as one second. */
  second(sinceMs: number, keysLeft: number): void {
    this.seconds.push({
      second: Math.round((Date.now() - sinceMs) / 1_000),
      keysLeft,
      maxMs: this.#bystander.takeLongestMs(),
      stolenPercent: this.#ofSecond.takePercent() ?? 0,
      waitedPercent: this.#nodes.takeWaitedPercent(),
    });
  }

  /**
   * Returns the highest latency in undisturbed seconds: those without CPU contention in them or in the second before.
   */
  undisturbed(): { readonly seconds: number; readonly maxMs: number } {
    const isUndisturbed = ({ stolenPercent, waitedPercent }: Second): boolean =>
      stolenPercent <= STOLEN_PERCENT_MAX && waitedPercent <= WAITED_PERCENT_MAX;
    const seconds = this.seconds.filter(
      (second, at) => isUndisturbed(second) && (at === 0 || isUndisturbed(this.seconds[at - 1] as Second)),
    );
    return { seconds: seconds.length, maxMs: Math.max(0, ...seconds.map(({ maxMs }) => maxMs)) };
  }
}
