import type { DiskOperation, DiskOperationKind } from "sherd/core/env";

type Schedule = (delayMs: number, event: () => void) => void;

/** The operations in flight on a simulated disk, and the faults that affect only one kind of them. */
export class SimOperations {
  /** The extra latency of each operation of a kind. With infinity, it hangs until `heal`. */
  readonly delays: Map<DiskOperationKind, () => number> = new Map();
  readonly #schedule: Schedule;
  readonly #inFlight = new Set<DiskOperation>();
  readonly #delayed = new Set<() => void>();
  /** The steps of the engine that wait because its thread is blocked. */
  #blockedSteps: (() => void)[] | undefined;
  #lastId = 0;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  get inFlight(): DiskOperation[] {
    return [...this.#inFlight];
  }

  get isLate(): boolean {
    return this.#delayed.size > 0;
  }

  /** Begins an operation. The returned function completes it, after the delay of its kind. */
  begin(kind: DiskOperationKind, done: () => void): () => void {
    this.#lastId += 1;
    const operation = { id: this.#lastId, kind };
    this.#inFlight.add(operation);
    const complete = (): void => {
      this.#inFlight.delete(operation);
      done();
    };
    return () => {
      const delayMs = this.delays.get(kind)?.();
      if (delayMs === undefined) return complete();
      const release = (): void => {
        if (this.#delayed.delete(release)) complete();
      };
      this.#delayed.add(release);
      if (Number.isFinite(delayMs)) this.#schedule(delayMs, release);
    };
  }

  /** The engine has one thread, so a delayed read or write holds up all its work. */
  onEngineRequest(kind: "store read" | "store write"): void {
    if (!this.delays.has(kind) || this.#blockedSteps !== undefined) return;
    const steps: (() => void)[] = [];
    this.#blockedSteps = steps;
    this.begin(kind, () => {
      this.#blockedSteps = undefined;
      for (const step of steps) step();
    })();
  }

  /** Like `begin`, for a step of the engine. */
  beginEngineStep(step: () => void): () => void {
    return this.begin("store sync", () => {
      if (this.#blockedSteps === undefined) step();
      else this.#blockedSteps.push(step);
    });
  }

  heal(): void {
    this.delays.clear();
    for (const release of this.#delayed) this.#schedule(0, release);
  }

  crash(): void {
    this.#inFlight.clear();
    this.#delayed.clear();
    this.#blockedSteps = undefined;
  }
}
