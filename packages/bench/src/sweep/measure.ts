import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { endedChildrenCpuSeconds, mainThreadCpuSeconds, threadsCpuSeconds } from "@sherd/testkit";
import { inTime } from "../published/rounds.ts";
import type { Case, Data } from "./case.ts";
import type { System } from "./systems.ts";

const POLLS_MAX = 10;

/** The times of one use, in microseconds. */
export interface Cost {
  readonly cpuUs: number;
  readonly wallUs: number;
}

/**
 * The main threads limit the servers' rates. A cold read also needs the engine's and the disk's threads, but those of V8
 * would add the compiling that follows the restart. A transfer is long enough for all threads to count.
 */
function serverSecondsFor({ via, input }: Case, processId: number): number {
  if (via === "cli") return threadsCpuSeconds(processId);
  return input === "cold" ? threadsCpuSeconds(processId, "V8Worker") : mainThreadCpuSeconds(processId);
}

/** Adds the time of a library or of the command line to that of the servers. */
function cpuSecondsFor(one: Case, { processIds }: System): number {
  const servers = processIds.reduce((sum, id) => sum + serverSecondsFor(one, id), 0);
  if (one.via === "client") return servers + mainThreadCpuSeconds();
  return one.via === "cli" ? servers + endedChildrenCpuSeconds() : servers;
}

/** The kernel adds a thread's CPU time when the thread goes to sleep, and otherwise only every few milliseconds. */
async function untilAsleep({ processIds }: System): Promise<void> {
  const isRunning = (id: number): boolean => readFileSync(`/proc/${id}/stat`, "latin1").includes(") R ");
  for (let polls = 0; polls < POLLS_MAX && processIds.some(isRunning); polls += 1) await delay(1);
}

/** Runs cases on one system, and loads their data when it changes. */
export class Meter {
  readonly #system: System;
  #data: Data | undefined;

  constructor(system: System) {
    this.#system = system;
  }

  /** Returns undefined if the system lacks the feature. */
  async measure(one: Case): Promise<Cost | undefined> {
    await this.#load(one.data);
    const costs: Cost[] = [];
    while (costs.length < one.rounds) {
      const work = await inTime(one.prepare(this.#system));
      if (work === undefined) return undefined;
      await untilAsleep(this.#system);
      const [cpuBefore, fromMs] = [cpuSecondsFor(one, this.#system), performance.now()];
      await inTime(work());
      const wallUs = ((performance.now() - fromMs) * 1e3) / one.uses;
      await untilAsleep(this.#system);
      costs.push({ cpuUs: ((cpuSecondsFor(one, this.#system) - cpuBefore) * 1e6) / one.uses, wallUs });
    }
    const best = (field: keyof Cost): number => Math.min(...costs.map((cost) => cost[field]));
    return { cpuUs: best("cpuUs"), wallUs: best("wallUs") };
  }

  async #load(data: Data): Promise<void> {
    if (data === this.#data) return;
    this.#data = undefined;
    await this.#system.send([["FLUSHALL"]]);
    await inTime(data(this.#system));
    this.#data = data;
  }
}
