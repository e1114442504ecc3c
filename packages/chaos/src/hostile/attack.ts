import type { Random } from "@sherd/sim/world";
import type { NodeSpec } from "@sherd/testkit";

/** The parameters of one attack. */
export interface AttackContext {
  /** The node under attack. */
  readonly target: NodeSpec;
  readonly random: Random;
  /** A multiplier for the number of attempts. 1 is the full attack. */
  readonly scale: number;
}

export interface Attack {
  readonly name: string;
  /** A one-sentence description of the input, for the report. */
  readonly what: string;
  run(context: AttackContext, tally: Tally): Promise<void>;
}

/** Counts the attempts of an attack by outcome. */
export class Tally {
  readonly outcomes: Map<string, number>;
  /** The outcomes that fail the run. */
  readonly failures: Set<string>;

  constructor(outcomes: Readonly<Record<string, number>> = {}, failures: readonly string[] = []) {
    this.outcomes = new Map(Object.entries(outcomes));
    this.failures = new Set(failures);
  }

  get tried(): number {
    let sum = 0;
    for (const count of this.outcomes.values()) sum += count;
    return sum;
  }

  count(outcome: string, times = 1): void {
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + times);
  }

  fail(outcome: string): void {
    this.count(outcome);
    this.failures.add(outcome);
  }
}

/** Scales a count by the attack's scale. The result is at least 1. */
export const times = (context: AttackContext, full: number): number => Math.max(1, Math.round(full * context.scale));
