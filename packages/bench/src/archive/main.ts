/**
 * Measures continuous backup to a directory: the write rates in alternating rounds with and without the archiver, and
 * then the lag under pipelined writes and the time of their restore. It runs only on Linux.
 *
 *   npm run bench -- archive [--rounds 4] [--seconds 4] [--log-seconds 30] [--publish archive]
 */
import { parseArgs } from "node:util";
import type { ProcessCluster } from "@sherd/testkit";
import { median } from "sherd/core/base";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { factor, figure } from "../published/figures.ts";
import { table } from "../published/tables.ts";
import { withLoad } from "../redis/load.ts";
import { type Test, testOf } from "../redis/tests.ts";
import { withCluster } from "../with-cluster.ts";
import { Archiver } from "./archiver.ts";

const KEYS = 100_000;
const CONNECTIONS = 64;
const WARM_UP_SECONDS = 3;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "4" },
    seconds: { type: "string", default: "4" },
    "log-seconds": { type: "string", default: "30" },
    publish: { type: "string" },
  },
});
const output = new Output("archive", values.publish);
const rounds = wholeNumber("rounds", values.rounds, 1);
const seconds = wholeNumber("seconds", values.seconds, 1);
const logSeconds = wholeNumber("log-seconds", values["log-seconds"], 1);

const set = (pipeline: number): Test => testOf("SET", pipeline, "SET", "key:{<key>}", "v".repeat(80));

/** Returns the rate. */
async function write({ firstNode }: ProcessCluster, test: Test, forSeconds: number): Promise<number> {
  return (await withLoad(firstNode.clusterPort, KEYS, (load) => load.measure(test, CONNECTIONS, forSeconds))).perSecond;
}

async function cost(cluster: ProcessCluster): Promise<string[][]> {
  await withLoad(cluster.firstNode.clusterPort, KEYS, (load) => load.fill(set(64)));
  const loads = [set(1), set(16)].map((test) => ({ test, alone: [] as number[], archived: [] as number[] }));
  for (const { test } of loads) await write(cluster, test, WARM_UP_SECONDS);
  const writeAll = async (side: "alone" | "archived"): Promise<void> => {
    for (const load of loads) load[side].push(await write(cluster, load.test, seconds));
  };
  for (let round = 0; round < rounds; round += 1) {
    if (round % 2 === 0) await writeAll("alone");
    await Archiver.during(cluster, () => writeAll("archived"));
    if (round % 2 === 1) await writeAll("alone");
  }
  return loads.map(({ test, alone, archived }) => [
    `${test.name}: share of the rate without the archiver`,
    factor(median(archived.map((rate, round) => rate / (alone[round] as number)))),
  ]);
}

/** The base is empty, so every restored key comes from the log. */
const replay = (cluster: ProcessCluster): Promise<string[][]> =>
  Archiver.during(cluster, async (archiver) => {
    const { lag } = await archiver.lagDuring(() => write(cluster, set(16), logSeconds));
    return [
      ["lag under the pipelines, median / longest", `${figure(lag.p50Ms / 1_000)} / ${figure(lag.maxMs / 1_000)} s`],
      [`restoring ${logSeconds} s of that log`, `${figure(await archiver.restore())} s`],
    ];
  });

output.print(table(["", "result"], [...(await withCluster({}, cost)), ...(await withCluster({}, replay))]));
output.finish();
