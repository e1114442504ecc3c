import { cpuSecondsOf } from "@sherd/testkit";
import { untilIdle } from "./idle.ts";
import { untilLevel } from "./level.ts";
import type { Build } from "./programs.ts";
import {
  type BySystem,
  type LoadResult,
  type Row,
  rounded,
  type Sample,
  type Section,
  type System,
} from "./results.ts";

export interface Plan {
  readonly seconds: number;
  readonly rounds: number;
  /** The number of keys with small values. The other key counts are fractions of it. */
  readonly keys: number;
  readonly kills: number;
  /** This build takes the place of the other systems. */
  readonly beside: Build | undefined;
  /** Only the loads whose names start with one of these prefixes are measured. */
  readonly loads: readonly string[];
}

/** One system under one load. */
export interface Runner {
  readonly processIds: readonly number[];
  /** Runs before each sample, and is not measured. */
  prepare?(): Promise<void>;
  /** Rejects if any operation fails. All systems get the same seed in a round. */
  run(seconds: number, seed: number): Promise<{ perSecond: number; operations: number; p99Ms?: number }>;
}

export interface Load {
  readonly name: string;
  readonly runners: BySystem<Runner>;
}

/** A system that has not finished a measurement this long after its planned end has failed. */
const OVERTIME_SECONDS_MAX = 60;

/** Collects the measurements of one test. A system that has failed gets no further turn, and keeps no measurement. */
export class Turns<Measurement> {
  readonly #name: string;
  readonly #rounds: Partial<Record<System, Measurement>>[] = [];
  readonly #failures: Partial<Record<System, string>> = {};

  constructor(name: string) {
    this.#name = name;
  }

  /** Round 0 is the warm-up, of which only a failure is kept. */
  take(round: number, system: System, measure: () => Promise<Measurement>): Promise<void> {
    return this.attempt(system, async () => {
      const measurement = await measure();
      if (round > 0) this.#rounds[round - 1] = { ...this.#rounds[round - 1], [system]: measurement };
    });
  }

  /** Runs `work` unless the system has failed before, and records its failure. */
  async attempt(system: System, work: () => Promise<void>): Promise<void> {
    if (system in this.#failures) return;
    try {
      await work();
    } catch (error) {
      this.#failures[system] = (error as Error).message;
      for (const measurements of this.#rounds) delete measurements[system];
      process.stderr.write(`${this.#name} failed on ${system}: ${this.#failures[system]}\n`);
    }
  }

  get row(): Row<Measurement> {
    const hasFailures = Object.keys(this.#failures).length > 0;
    return { name: this.#name, rounds: this.#rounds, ...(hasFailures && { failures: this.#failures }) };
  }
}

export function inTime<Result>(work: Promise<Result>, plannedSeconds = 0): Promise<Result> {
  const seconds = plannedSeconds + OVERTIME_SECONDS_MAX;
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no result within ${seconds} s`)), seconds * 1_000);
    work.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}

/** A sample of a warm-up lasts half a round. */
const WARM_UP_WINDOW = 2;
const WARM_UP_SAMPLES_MAX = 20;

/** Returns false if the rate was still rising at the limit. Only sherd has to compile its code. */
async function warmUp(system: System, runner: Runner, roundSeconds: number): Promise<boolean> {
  if (system !== "sherd" && system !== "oneShard" && system !== "other") {
    await sample(runner, roundSeconds / 8, 0);
    return true;
  }
  const rate = async (): Promise<number> => (await sample(runner, roundSeconds / 2, 0)).perSecond;
  return (await untilLevel(rate, WARM_UP_WINDOW, WARM_UP_SAMPLES_MAX)).isLevel;
}

export const chosenLoads = <Named extends { readonly name: string }>(loads: readonly Named[], plan: Plan): Named[] =>
  loads.filter(({ name }) => plan.loads.some((prefix) => name.startsWith(prefix)));

/**
 * The systems take turns, after a warm-up. Their order is fixed, because a longer pause would make
 * sherd's leaders leave the client's node. Two builds alternate, so that a drift in the host's speed affects both alike.
 */
export async function measureLoads(section: Section, loads: readonly Load[], plan: Plan): Promise<LoadResult[]> {
  const results: LoadResult[] = [];
  for (const { name, runners } of chosenLoads(loads, plan)) {
    process.stderr.write(`${section}: ${name}\n`);
    const turns = new Turns<Sample>(name);
    const systems = Object.entries(runners) as [System, Runner][];
    const stillRising: System[] = [];
    for (const [system, runner] of systems) {
      await turns.attempt(system, async () => {
        if (!(await warmUp(system, runner, plan.seconds))) stillRising.push(system);
      });
    }
    for (let round = 1; round <= plan.rounds; round += 1) {
      for (const [system, runner] of systems)
        await turns.take(round, system, () => sample(runner, plan.seconds, round));
      if (plan.beside !== undefined) systems.reverse();
    }
    results.push({ section, ...turns.row, ...(stillRising.length > 0 && { stillRising }) });
  }
  return results;
}

async function sample(runner: Runner, seconds: number, round: number): Promise<Sample> {
  if (round > 0) await untilIdle(seconds / 4);
  await runner.prepare?.();
  const cpuBefore = cpuSecondsOf(runner.processIds);
  const { perSecond, p99Ms, operations } = await inTime(runner.run(seconds, round), seconds);
  if (round > 0 && operations === 0) throw new Error(`no operation began within ${seconds} s: raise --seconds`);
  const cpuMicros = ((cpuSecondsOf(runner.processIds) - cpuBefore) * 1e6) / operations;
  return { perSecond: Math.round(perSecond), p99Ms: p99Ms && rounded(p99Ms), cpuMicros: rounded(cpuMicros) };
}
