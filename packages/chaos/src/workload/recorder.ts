import { Histories, type Operation, type Outcome, type PlannedOperation } from "@sherd/sim/checkers";
import type { FailedAttempt } from "../clients/index.ts";
import type { Referee } from "../evidence/index.ts";

/** Records the operations of all clients, as one history per key. */
export class Recorder {
  readonly #startedMs: number = performance.now();
  readonly #histories: Histories;
  readonly #counts = new Map<string, number>();
  readonly #reasons = new Map<string, number>();
  /** It checks that a fault explains each error. A test that keeps no record of its faults has none. */
  readonly referee: Referee | undefined;

  constructor(referee?: Referee) {
    this.referee = referee;
    let moments = 0;
    this.#histories = new Histories(
      () => this.nowMs,
      () => (moments += 1),
    );
  }

  /** Milliseconds since the start of the run. */
  get nowMs(): number {
    return performance.now() - this.#startedMs;
  }

  get operations(): number {
    return this.#histories.operations;
  }

  /** The number of operations by kind and outcome. */
  get counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  /** The number of refused and unknown operations by reason. */
  get reasons(): ReadonlyMap<string, number> {
    return this.#reasons;
  }

  /** The operations that have no reply yet. */
  get open(): readonly Operation[] {
    return [...this.#histories.open];
  }

  get keys(): readonly string[] {
    return this.#histories.keys;
  }

  of(key: string): readonly Operation[] {
    return this.#histories.of(key);
  }

  /** Call before the command is sent. `history` is the key, or the hash tag of keys that are used together. */
  begin(client: string, history: string, planned: PlannedOperation, behind?: readonly Operation[]): Operation {
    return this.#histories.begin(client, history, planned, behind);
  }

  /** Call after the reply has arrived. */
  end(operation: Operation, outcome: Exclude<Outcome, "open">, why?: string): void {
    this.#histories.end(operation, outcome);
    add(this.#counts, `${operation.kind} ${outcome}`);
    if (why !== undefined) add(this.#reasons, `${outcome}: ${why}`);
  }

  /** Call when an attempt has failed. `shard` counts from 0, and without it the attempt needed all groups. */
  noteFailure({ symptom, host }: FailedAttempt, fromMs: number, shard?: number): void {
    const groups = shard === undefined ? undefined : [shard + 1];
    if (symptom !== undefined) this.referee?.note({ ...symptom, host, groups, fromMs, untilMs: this.nowMs });
  }

  /** Counts an event of a workload that keeps its own history. */
  count(what: string): void {
    add(this.#counts, what);
  }

  /**
   * Interns a value that was read: returns the string that was written, so that a long value is held in memory once.
   */
  asWritten(text: string): string {
    const written = this.#histories.writerOf(text);
    return written?.kind === "set" && written.value === text ? written.value : text;
  }
}

function add(counts: Map<string, number>, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}
