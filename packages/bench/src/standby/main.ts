/**
 * Measures a standby that follows an archive in a directory: the lag at --rate writes a second, the pause of a planned
 * switch under that load, and how fast a backlog of SETs of distinct keys is applied. It runs only on Linux.
 *
 *   npm run bench -- standby [--nodes 1] [--shards 5] [--rate 5000] [--seconds 30] [--publish standby]
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { RespConnection } from "@sherd/client";
import { afterSeconds, cpuSecondsOf, type ProcessCluster, summarizeLatencies } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { pipeline } from "../pipeline.ts";
import { figure } from "../published/figures.ts";
import { table } from "../published/tables.ts";
import { withCluster } from "../with-cluster.ts";
import { get, type Standby, trySet, withStandby } from "./standby.ts";

const KEYS = 100_000;
const BACKLOG_KEYS = 300_000;
const VALUE = "x".repeat(90);
const STEP_MS = 10;
const STEP_WRITES_MAX = 5_000;

const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "1" },
    shards: { type: "string", default: "5" },
    rate: { type: "string", default: "5000" },
    seconds: { type: "string", default: "30" },
    publish: { type: "string" },
  },
});
const output = new Output("standby", values.publish);
const shape = { nodes: wholeNumber("nodes", values.nodes, 1), shards: wholeNumber("shards", values.shards, 1) };
const rate = wholeNumber("rate", values.rate, 1);
const seconds = wholeNumber("seconds", values.seconds, 1);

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

const lag = (cluster: ProcessCluster): Promise<string[][]> =>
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
    return [
      [
        `lag at ${figure(perSecond)} SETs a second, median / longest`,
        `${figure(p50Ms / 1_000)} / ${figure(maxMs / 1_000)} s`,
      ],
      ["CPU usage of `restore --follow` meanwhile", `${figure(cpuShare * 100)} % of a core`],
      ["pause of writes in a planned switch", `${figure(pauseMs / 1_000)} s`],
    ];
  });

const backlog = (cluster: ProcessCluster): Promise<string[][]> =>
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
    return [["highest rate, from a backlog of distinct keys", `${figure(perSecond)}/s`]];
  });

output.print(table(["", "result"], [...(await withCluster(shape, lag)), ...(await withCluster(shape, backlog))]));
output.finish();
