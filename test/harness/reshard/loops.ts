import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";

/** Clients that repeat a step in the background. A client ends at its first error, which `stop` reports. */
export class Loops {
  readonly #running: Promise<void>[] = [];
  readonly #errors: string[] = [];
  readonly #steps: Map<string, number> = new Map();
  readonly #checks: (() => Promise<void>)[] = [];
  #isStopped = false;

  constructor() {
    onTestFinished(() => {
      this.#isStopped = true;
    });
  }

  /** `step` gets the number of its earlier calls. */
  repeat(name: string, pauseMs: number, step: (round: number) => Promise<unknown>): void {
    let startedMs = 0;
    const run = async (): Promise<void> => {
      for (let round = 0; !this.#isStopped; round += 1) {
        startedMs = performance.now();
        await step(round);
        const tookMs = performance.now() - startedMs;
        this.#steps.set(name, (this.#steps.get(name) ?? 0) + 1);
        // A slow host gets fewer requests, so that the clients do not starve the move.
        if (pauseMs > 0) await sleep(Math.max(pauseMs, 2 * tookMs));
      }
    };
    const report = (error: Error): void => {
      const when = `${new Date().toISOString()}, after ${Math.round(performance.now() - startedMs)} ms`;
      this.#errors.push(`${name} (${when}): ${error.name}: ${error.message}`);
      console.error(this.#errors.at(-1));
    };
    this.#running.push(run().catch(report));
  }

  /** `stop` runs the check when all clients have ended. */
  atEnd(check: () => Promise<void>): void {
    this.#checks.push(check);
  }

  expectNoErrors(): void {
    expect(this.#errors).toEqual([]);
  }

  /** Returns how many steps each client has made. */
  async stop(): Promise<string> {
    this.#isStopped = true;
    await Promise.all(this.#running);
    this.expectNoErrors();
    for (const check of this.#checks) await check();
    return [...this.#steps].map(([name, steps]) => `${name}: ${steps}`).join(", ");
  }
}
