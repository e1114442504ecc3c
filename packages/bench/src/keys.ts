/**
 * Measures throughput and memory of three nodes as the number of keys grows. Each rate is also given relative to the
 * first size. The tests run without pauses, so that they include the cost of flushes and compactions.
 *
 *   npm run bench -- keys [--keys 100000,1000000] [--seconds 20] [--cache-mib N] [--kills 0]
 *
 * `--kills N` then kills all nodes N times under load, and reports how long it takes until every shard serves a read
 * and a write again.
 */

import { performance } from "node:perf_hooks";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { textSlot } from "@sherd/client/protocol";
import { memoryMib, type ProcessCluster } from "@sherd/testkit";
import { machineLine } from "./machine.ts";
import { wholeNumber } from "./options.ts";
import { LoadGenerator, slotsOf, textOf, withLoad } from "./redis/load.ts";
import { STRING_FILLING, STRING_TESTS, type Test } from "./redis/tests.ts";
import { firstReplyMs } from "./restart/pipeline.ts";
import { withCluster } from "./with-cluster.ts";

const CONNECTIONS = 64;
/** Warm-up time for JIT compilation. */
const WARM_UP_SECONDS = 3;
/** Time for restarted nodes to balance their leaders. */
const REBALANCE_MS = 15_000;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "100000,1000000" },
    seconds: { type: "string", default: "20" },
    "cache-mib": { type: "string" },
    kills: { type: "string", default: "0" },
  },
});
const sizes = values.keys.split(",").map((size) => wholeNumber("keys", size, 100));
const seconds = wholeNumber("seconds", values.seconds, 1);
const kills = wholeNumber("kills", values.kills, 0);
const print = (line: string): boolean => process.stdout.write(`${line}\n`);
const formatted = (number: number): string => Math.round(number).toLocaleString("en");

const args = values["cache-mib"] === undefined ? [] : ["--cache-mib", values["cache-mib"]];
await withCluster({ args }, async (cluster) => {
  print(`| keys | ${STRING_TESTS.map(({ name }) => name).join(" | ")} | a node's memory once they were written |`);
  print(`|${"---|".repeat(STRING_TESTS.length + 2)}`);
  const first = new Map<Test, number>();
  for (const keys of sizes) {
    const rate = async (test: Test, forSeconds: number): Promise<number> =>
      (await withLoad(cluster.firstNode.clusterPort, keys, 1, (load) => load.measure(test, CONNECTIONS, forSeconds)))
        .perSecond;
    await withLoad(cluster.firstNode.clusterPort, keys, 1, (load) => load.fill(STRING_FILLING, 1));
    const mebibytes = memoryMib(cluster.process("node-1").pid, "VmRSS");
    if (first.size === 0) for (const test of STRING_TESTS) await rate(test, WARM_UP_SECONDS);
    const cells: string[] = [];
    for (const test of STRING_TESTS) {
      const now = await rate(test, seconds);
      const before = first.get(test);
      if (before === undefined) first.set(test, now);
      cells.push(`${formatted(now)}/s${before === undefined ? "" : ` (${(now / before).toFixed(2)})`}`);
    }
    print(`| ${formatted(keys)} | ${cells.join(" | ")} | ${formatted(mebibytes)} MiB |`);
  }
  for (let kill = 0; kill < kills; kill += 1) {
    if (kill > 0) await delay(REBALANCE_MS);
    print(
      `all nodes killed: each shard has answered after ${formatted(await killAll(cluster, sizes.at(-1) as number))} ms`,
    );
  }
});
print(`\n${machineLine()}`);

async function killAll(cluster: ProcessCluster, keys: number): Promise<number> {
  const probes = (await slotsOf(cluster.firstNode.clusterPort)).map(([from, to]) => keyIn(from, to));
  const load = await LoadGenerator.on(cluster.firstNode.clusterPort, keys, 1);
  const writes = STRING_TESTS.findLast(({ name }) => name.startsWith("SET")) as Test;
  // The load fails when the nodes are killed. Only a failure before that is an error.
  const writing = load.measure(writes, CONNECTIONS, Number.POSITIVE_INFINITY);
  await Promise.race([writing, delay(seconds * 1_000)]);
  const killedMs = performance.now();
  await Promise.all([Promise.allSettled([writing]), ...cluster.names.map((name) => cluster.restart(name))]);
  const commands = probes.flatMap((key) => [
    ["GET", key],
    ["SET", key, "again"],
  ]);
  return Math.max(
    ...(await Promise.all(commands.map((command) => firstReplyMs(cluster.firstNode.respPort, command, killedMs)))),
  );
}

/** Returns the first of the load's keys that is in this slot range. */
function keyIn(from: number, to: number): string {
  for (let number = 0; ; number += 1) {
    const key = `key:{${textOf(number)}}`;
    if (textSlot(key) >= from && textSlot(key) <= to) return key;
  }
}
