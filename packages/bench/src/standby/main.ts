/**
 * Measures a standby that follows an archive in a directory. It needs Linux, and about five times the size in TMPDIR.
 *
 *   npm run bench -- standby [--only lag,backlog,element,memory] [--nodes 1] [--shards 5] [--rate 5000] [--seconds 30]
 *                            [--elements 1000000] [--mib 2048]
 *
 *   lag      the lag at --rate writes a second, and then the pause of a planned switch under that load
 *   backlog  the highest rate: how fast the follower applies a backlog of SETs of distinct keys
 *   element  the cost of one changed field in a hash of --elements fields, beside that of a small key
 *   memory   peak memory of the follower, with a base of --mib and a tenth as much log
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { RespConnection } from "@sherd/client";
import { afterSeconds, cpuSecondsOf, memoryMib, type ProcessCluster, summarizeLatencies } from "@sherd/testkit";
import { sortedKeys } from "../archive/sorted-keys.ts";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { pipeline } from "../pipeline.ts";
import { figure } from "../published/figures.ts";
import { withCluster } from "../with-cluster.ts";
import { get, type Standby, trySet, withStandby } from "./standby.ts";

const KEYS = 100_000;
const BACKLOG_KEYS = 300_000;
const VALUE = "x".repeat(90);
const STEP_MS = 10;
const STEP_WRITES_MAX = 5_000;
const FIELDS_PER_COMMAND = 1_000;
const LARGE_VALUE_BYTES = 16 * 1024;
const LARGE_COMMANDS_IN_FLIGHT = 32;

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "lag,backlog,element,memory" },
    nodes: { type: "string", default: "1" },
    shards: { type: "string", default: "5" },
    rate: { type: "string", default: "5000" },
    seconds: { type: "string", default: "30" },
    elements: { type: "string", default: "1000000" },
    mib: { type: "string", default: "2048" },
    publish: { type: "string" },
  },
});
const output = new Output("standby", values.publish);
const shape = { nodes: wholeNumber("nodes", values.nodes, 1), shards: wholeNumber("shards", values.shards, 1) };
const rate = wholeNumber("rate", values.rate, 1);
const seconds = wholeNumber("seconds", values.seconds, 1);
const elements = wholeNumber("elements", values.elements, 1);
const mib = wholeNumber("mib", values.mib, 1);
const print = (line: string): void => output.print(`- ${line}`);

/** Writes at the rate until the source refuses. The key `clock` has the time of the last step that was accepted. */
async function writeUntilRefused(source: RespConnection): Promise<{ perSecond: number; lastMs: number }> {
  const startMs = Date.now();
  for (let [sent, lastMs] = [0, startMs]; ; await sleep(STEP_MS)) {
    const nowMs = Date.now();
    const due = Math.min(sent + STEP_WRITES_MAX, ((nowMs - startMs) * rate) / 1_000);
    const writes = [trySet(source, "clock", String(nowMs))];
    for (; sent < due; sent += 1) writes.push(trySet(source, `key:${sent % KEYS}`, VALUE + sent));
    const [isAccepted] = await Promise.all(writes);
    if (isAccepted !== true) return { perSecond: (sent * 1_000) / (nowMs - startMs), lastMs };
    lastMs = nowMs;
  }
}

async function sampleAndPromote(standby: Standby): Promise<{ lagsMs: number[]; cpuShare: number }> {
  const [startMs, cpuBefore] = [Date.now(), cpuSecondsOf([standby.followerPid])];
  const lagsMs: number[] = [];
  for (const isOver = afterSeconds(seconds); !isOver(); await standby.pause()) {
    const timeMs = Number(await get(standby.target, "clock")) || startMs;
    lagsMs.push(Date.now() - timeMs);
  }
  const cpuShare = (cpuSecondsOf([standby.followerPid]) - cpuBefore) / seconds;
  await standby.promote();
  return { lagsMs, cpuShare };
}

const lag = (cluster: ProcessCluster): Promise<void> =>
  withStandby(cluster, async (standby) => {
    const { source, target } = standby;
    const [{ perSecond, lastMs }, { lagsMs, cpuShare }] = await Promise.all([
      writeUntilRefused(source),
      sampleAndPromote(standby),
    ]);
    if (!(await trySet(target, "mark", "promoted"))) throw new Error("the promoted target refuses writes");
    const pauseMs = Date.now() - lastMs;
    if (Number(await get(target, "clock")) !== lastMs) throw new Error("the target lacks the last acknowledged write");
    const { p50Ms, maxMs } = summarizeLatencies(lagsMs);
    const lags = `median lag ${figure(p50Ms / 1_000)} s, longest ${figure(maxMs / 1_000)} s`;
    print(
      `SET for ${seconds} s at ${figure(perSecond)}/s: ${lags}; the follower uses ${figure(cpuShare * 100)} % of a core`,
    );
    print(`planned switch under that load: no writes for ${figure(pauseMs / 1_000)} s`);
  });

const backlog = (cluster: ProcessCluster): Promise<void> =>
  withStandby(cluster, async (standby) => {
    process.kill(standby.followerPid, "SIGSTOP");
    try {
      await pipeline(
        cluster.firstNode.respPort,
        BACKLOG_KEYS,
        (at) => ["SET", `key:${at}`, VALUE],
        (reply) => reply === "OK",
      );
    } finally {
      process.kill(standby.followerPid, "SIGCONT");
    }
    const startMs = performance.now();
    await standby.caughtUp();
    const perSecond = (BACKLOG_KEYS * 1_000) / (performance.now() - startMs);
    print(`highest rate, from a backlog of ${figure(BACKLOG_KEYS)} SETs of distinct keys: ${figure(perSecond)}/s`);
  });

async function element(cluster: ProcessCluster): Promise<void> {
  const port = cluster.firstNode.respPort;
  const fieldAt = (at: number): string => `field:${String(at % elements).padStart(10, "0")}`;
  const fill = (step: number): string[] => [
    "HSET",
    "large",
    ...Array.from({ length: FIELDS_PER_COMMAND }, (_, at) => [fieldAt(step * FIELDS_PER_COMMAND + at), "x"]).flat(),
  ];
  await pipeline(port, Math.ceil(elements / FIELDS_PER_COMMAND), fill, Number.isInteger, LARGE_COMMANDS_IN_FLIGHT);
  await withStandby(cluster, async (standby) => {
    const pids = [standby.followerPid, ...standby.targetPids];
    const cpuMsOf = async (command: string[]): Promise<number> => {
      const before = cpuSecondsOf(pids);
      await pipeline(port, 1, () => command, Number.isInteger);
      await standby.caughtUp();
      return (cpuSecondsOf(pids) - before) * 1_000;
    };
    const [small, large]: [number[], number[]] = [[], []];
    for (const isOver = afterSeconds(seconds); !isOver(); ) {
      small.push(await cpuMsOf(["HSET", "small", "field", String(small.length)]));
      large.push(await cpuMsOf(["HSET", "large", fieldAt(large.length * 104_729), String(large.length)]));
    }
    const [smallMs, largeMs] = [small, large].map((costs) => figure(summarizeLatencies(costs).p50Ms));
    const costs = `${largeMs} ms in a hash of ${elements} fields, ${smallMs} ms in a hash of one`;
    print(`CPU time of the follower and the target until one changed field has arrived, with idle work: ${costs}`);
  });
}

async function memory(cluster: ProcessCluster): Promise<void> {
  const store = (prefix: string, sizeMib: number): Promise<number> => {
    const keys = Math.ceil((sizeMib * 2 ** 20) / LARGE_VALUE_BYTES);
    const keyAt = sortedKeys(keys);
    const commandAt = (at: number) => ["SET", prefix + keyAt(at), randomBytes(LARGE_VALUE_BYTES / 2).toString("hex")];
    return pipeline(cluster.firstNode.respPort, keys, commandAt, (reply) => reply === "OK", LARGE_COMMANDS_IN_FLIGHT);
  };
  await store("base:", mib);
  await withStandby(cluster, async (standby) => {
    const peak = (): string => `the follower's peak is ${figure(memoryMib(standby.followerPid, "VmHWM"))} MiB`;
    print(`load of ${mib} MiB: ${figure(standby.loadSeconds)} s, ${peak()}`);
    await store("log:", mib / 10);
    await standby.caughtUp();
    print(`after ${mib / 10} MiB of further writes, ${peak()}`);
    await standby.promote();
    const keys = await Promise.all(
      [standby.source, standby.target].map(async (side) => Number(await side.call(["DBSIZE"]))),
    );
    if (keys[0] !== keys[1]) throw new Error(`the target has ${keys[1]} keys instead of ${keys[0]}`);
  });
}

const PARTS = new Map(Object.entries({ lag, backlog, element, memory }));
for (const name of values.only.split(",")) {
  const part = PARTS.get(name);
  if (part === undefined) throw new RangeError(`--only takes ${[...PARTS.keys()].join(", ")}`);
  await withCluster(shape, part);
}
output.finish();
