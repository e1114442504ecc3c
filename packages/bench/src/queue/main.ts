/**
 * Counts the jobs and increments that an ioredis application loses or doubles while its server is killed.
 *
 *   npm run bench -- queue [--kills 8] [--publish queue]
 */

import { loadavg } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { median } from "sherd/core/base";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { figure } from "../published/figures.ts";
import { versionOf } from "../published/programs.ts";
import { table } from "../published/tables.ts";
import { QueueLoad } from "./load.ts";
import { SYSTEMS, type System } from "./systems.ts";

/** The load runs for this long before each kill, with all servers up. */
const BEFORE_KILL_MS = 2_500;
const HEAD = ["", "acknowledged jobs", "lost", "run twice", "counter error", "errors", "median pause", "longest pause"];

const { values } = parseArgs({ options: { kills: { type: "string", default: "8" }, publish: { type: "string" } } });
const kills = wholeNumber("kills", values.kills, 1);
const output = new Output("queue", values.publish);
const valkey = `Valkey ${versionOf("valkey-server")}`;
const loadAverage = loadavg()[0] as number;

async function measure(system: System): Promise<string[]> {
  const load = new QueueLoad(system.options);
  try {
    const pausesMs: number[] = [];
    while (pausesMs.length < kills) {
      await delay(BEFORE_KILL_MS);
      load.takeLongestPauseMs();
      const restart = await system.kill();
      await load.pushesAgain();
      await restart();
      pausesMs.push(load.takeLongestPauseMs());
    }
    const { acknowledged, lost, doubled, counterError, errors } = await load.finish();
    return [
      ...[acknowledged, lost, doubled].map((count) => count.toLocaleString("en-US")),
      counterError.toLocaleString("en-US", { signDisplay: "exceptZero" }),
      String(errors),
      ...[median(pausesMs), Math.max(...pausesMs)].map((ms) => `${figure(ms)} ms`),
    ];
  } finally {
    load.close();
  }
}

const rows: string[][] = [];
for (const [name, start] of Object.entries(SYSTEMS)) {
  process.stderr.write(`${name}\n`);
  rows.push([name, ...(await start(measure))]);
}
output.print(table(HEAD, rows));
output.print(`\nEach system had ${kills} kills. The load average before the run was ${loadAverage.toFixed(1)}.`);
output.finish([valkey]);
