/**
 * Measures throughput and memory as a cluster gets more small keys. Each rate is also given relative to the first size.
 * The tests run without pauses, so that they include the cost of flushes and compactions.
 */
import { performance } from "node:perf_hooks";
import { setTimeout as delay } from "node:timers/promises";
import { textSlot } from "@sherd/client/protocol";
import { memoryMib, type ProcessCluster } from "@sherd/testkit";
import type { Output } from "../pages/output.ts";
import { LoadGenerator, slotsOf, textOf, withLoad } from "../redis/load.ts";
import { STRING_FILLING, STRING_TESTS, type Test } from "../redis/tests.ts";
import { firstReplyMs } from "./first-reply.ts";

const CONNECTIONS = 64;
/** Warm-up time for JIT compilation. */
const WARM_UP_SECONDS = 3;
/** Time for restarted nodes to balance their leaders. */
const REBALANCE_MS = 15_000;

interface Plan {
  readonly sizes: readonly number[];
  readonly seconds: number;
  /** At the end, all nodes are killed this many times under load. */
  readonly kills: number;
}

const formatted = (number: number): string => Math.round(number).toLocaleString("en");

function memoryOf(cluster: ProcessCluster): string {
  const of = (field: "RssAnon" | "RssFile" | "VmHWM"): string =>
    formatted(memoryMib(cluster.process("node-1").pid, field));
  return `${of("RssAnon")} MiB anonymous, ${of("RssFile")} MiB of files, peak ${of("VmHWM")} MiB`;
}

export async function measureManyKeys(
  cluster: ProcessCluster,
  { sizes, seconds, kills }: Plan,
  output: Output,
): Promise<void> {
  output.print(
    `| keys | ${STRING_TESTS.map(({ name }) => name).join(" | ")} | a node's memory once they were written |`,
  );
  output.print(`|${"---|".repeat(STRING_TESTS.length + 2)}`);
  const first = new Map<Test, number>();
  for (const keys of sizes) {
    const rate = async (test: Test, forSeconds: number): Promise<number> =>
      (await withLoad(cluster.firstNode.clusterPort, keys, 1, (load) => load.measure(test, CONNECTIONS, forSeconds)))
        .perSecond;
    await withLoad(cluster.firstNode.clusterPort, keys, 1, (load) => load.fill(STRING_FILLING, 1));
    const memory = memoryOf(cluster);
    if (first.size === 0) for (const test of STRING_TESTS) await rate(test, Math.min(seconds, WARM_UP_SECONDS));
    const cells: string[] = [];
    for (const test of STRING_TESTS) {
      const now = await rate(test, seconds);
      const before = first.get(test);
      if (before === undefined) first.set(test, now);
      cells.push(`${formatted(now)}/s${before === undefined ? "" : ` (${(now / before).toFixed(2)})`}`);
    }
    output.print(`| ${formatted(keys)} | ${cells.join(" | ")} | ${memory} |`);
  }
  for (let kill = 0; kill < kills; kill += 1) {
    if (kill > 0) await delay(REBALANCE_MS);
    const tookMs = await killAll(cluster, sizes.at(-1) as number, seconds);
    output.print(
      `\nAll nodes were killed. Each shard answered after ${formatted(tookMs)} ms, with ${memoryOf(cluster)}.`,
    );
  }
}

/** Returns the time until every shard has served a read and a write again. */
async function killAll(cluster: ProcessCluster, keys: number, seconds: number): Promise<number> {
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
