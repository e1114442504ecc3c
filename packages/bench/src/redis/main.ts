/**
 * Compares this build with Redis Cluster on the same host, alternating between them. sherd has three nodes with 5
 * shards x 3 replicas. Redis has three masters with one replica each and `appendfsync always`. Keys are drawn from all
 * slots, and values are 80 bytes long.
 *
 *   npm run bench -- redis [--keys 100000] [--connections 64] [--rounds 5] [--seconds 2] [--bystander]
 *   npm run bench -- redis --types [--keys 100] [--members 1000] [--pipeline 16] [--only HSET,HGET] ...
 *
 * - `--types` adds hashes, lists, sets, sorted sets and streams to SET and GET.
 * - `--only` selects the tests whose names start with one of the given prefixes.
 * - `--bystander` reports the p99 of a second client, which sends one command at a time during the load.
 *
 * Requires redis-server and redis-cli (Debian: redis-server). Prints a table of the medians
 * over all rounds, with each ratio computed within its round.
 */

import { once } from "node:events";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import { cpuSecondsOf } from "@sherd/testkit";
import { median } from "sherd/core/base";
import { machineLine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { withCluster } from "../with-cluster.ts";
import type { BystanderTask } from "./bystander.ts";
import { type Measured, withLoad } from "./load.ts";
import { RedisServers } from "./servers.ts";
import { MEMBERS_AT_ONCE_MAX, STRING_FILLING, STRING_TESTS, type Test, typeFilling, typeTests } from "./tests.ts";

const { values } = parseArgs({
  options: {
    types: { type: "boolean", default: false },
    bystander: { type: "boolean", default: false },
    pipeline: { type: "string", default: "16" },
    keys: { type: "string" },
    members: { type: "string", default: "1000" },
    only: { type: "string", default: "" },
    connections: { type: "string", default: "64" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "2" },
  },
});
const { types } = values;
const keys = values.keys === undefined ? (types ? 100 : 100_000) : count("keys", 100);
const [members, connections, rounds, seconds] = [
  count("members", 1),
  count("connections", 3),
  count("rounds", 1),
  count("seconds", 1),
];

const only = values.only.toUpperCase().split(",");
const TESTS = (types ? typeTests(count("pipeline", 1)) : STRING_TESTS).filter(({ name }) =>
  only.some((start) => name.startsWith(start)),
);
if (TESTS.length === 0) throw new RangeError("--only must be a comma-separated list of command names");

interface Target {
  readonly port: number;
  readonly processIds: readonly number[];
}

interface Result extends Measured {
  readonly cpuMicros: number;
}

type Round = readonly [sherd: Result, redis: Result];

const bystander = values.bystander ? new Worker(new URL("bystander.js", import.meta.url)) : undefined;
await withCluster({}, async (sherd) => {
  const redis = await RedisServers.cluster("redis", join(sherd.directory, "redis"));
  const targets: Target[] = [
    { port: sherd.firstNode.clusterPort, processIds: sherd.pids },
    { port: redis.port, processIds: redis.processIds() },
  ];
  try {
    await compare(targets);
  } finally {
    await redis.stop();
  }
});
await bystander?.terminate();

async function compare(targets: readonly Target[]): Promise<void> {
  const atOnce = Math.min(members, MEMBERS_AT_ONCE_MAX);
  for (const { port } of targets) {
    await withLoad(port, keys, members, (load) => load.fill(STRING_FILLING, members));
    if (types) await withLoad(port, keys, members, (load) => load.fill(typeFilling(atOnce), atOnce));
  }
  // The first round includes JIT compilation and is not counted.
  await measureRound(targets, 0);
  const measured: (readonly Round[])[] = [];
  for (let round = 1; round <= rounds; round += 1) measured.push(await measureRound(targets, round));
  process.stdout.write(table(measured));
}

/** Runs each test against both systems. The order alternates between rounds. */
async function measureRound(targets: readonly Target[], round: number): Promise<Round[]> {
  const found: Round[] = [];
  for (const test of TESTS) {
    const pair: Result[] = [];
    for (let turn = 0; turn < targets.length; turn += 1) {
      const at = (round + turn) % targets.length;
      pair[at] = await measure(targets[at] as Target, test);
    }
    found.push(pair as unknown as Round);
  }
  return found;
}

function measure({ port, processIds }: Target, test: Test): Promise<Result> {
  return withLoad(port, keys, members, async (load) => {
    const before = cpuSecondsOf(processIds);
    bystander?.postMessage({ port, members, test, seconds } satisfies BystanderTask);
    const bystanderResult = bystander && (once(bystander, "message") as Promise<[p99Ms: number]>);
    const measuring = load.measure(test, connections, seconds);
    // Wait for the bystander even if the load fails. Otherwise the next test would receive this test's result.
    await Promise.allSettled([measuring, bystanderResult]);
    const measured = await measuring;
    const cpuMicros = ((cpuSecondsOf(processIds) - before) * 1e6) / measured.operations;
    return { ...measured, cpuMicros, p99Ms: (await bystanderResult)?.[0] ?? measured.p99Ms };
  });
}

function table(measured: readonly (readonly Round[])[]): string {
  const each = types ? ` with ${members.toLocaleString("en")} members each` : "";
  const lines = [
    `${keys.toLocaleString("en")} random keys${each}, ${connections} connections, medians of ${rounds} rounds of ${seconds} s`,
    "",
    "| | sherd | Redis Cluster | sherd / Redis | processor time of all nodes for a command | sherd / Redis | p99 |",
    "|---|---|---|---|---|---|---|",
  ];
  TESTS.forEach(({ name }, at) => {
    const pairs = measured.map((round) => round[at] as Round);
    const of = (value: (pair: Round) => number): number => median(pairs.map(value));
    const rate = (which: 0 | 1): string => `${Math.round(of((pair) => pair[which].perSecond)).toLocaleString("en")}/s`;
    const ratio = of(([sherd, redis]) => sherd.perSecond / redis.perSecond).toFixed(2);
    const both = (value: (result: Result) => number): string =>
      `${of(([sherd]) => value(sherd)).toFixed(1)} / ${of(([, redis]) => value(redis)).toFixed(1)}`;
    const cpu = `${both(({ cpuMicros }) => cpuMicros)} µs`;
    const cpuRatio = of(([sherd, redis]) => sherd.cpuMicros / redis.cpuMicros).toFixed(1);
    lines.push(
      `| ${name} | ${rate(0)} | ${rate(1)} | ${ratio} | ${cpu} | ${cpuRatio} | ${both(({ p99Ms }) => p99Ms)} ms |`,
    );
  });
  return `${lines.join("\n")}\n\n${machineLine()}`;
}

function count(name: "keys" | "members" | "connections" | "rounds" | "seconds" | "pipeline", least: number): number {
  return wholeNumber(name, values[name], least);
}
