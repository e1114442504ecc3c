/**
 * Loads keys that all expire in the same second. Measures other clients' latency before and after the expiry, and how
 * long it takes to delete the expired keys.
 *
 *   npm run bench -- expiry [--keys 10000000] [--nodes 3] [--load-minutes N] [--record FILE] [--data DIR]
 *
 * `--load-minutes` is the time allowed for loading; the keys expire shortly after it. By default it is estimated.
 */

import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { RespConnection } from "@sherd/client";
import { Bystanders, type ProcessCluster } from "@sherd/testkit";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { pipeline } from "../pipeline.ts";
import { syncLatency } from "../sync-latency.ts";
import { withCluster } from "../with-cluster.ts";
import { NodeDelays } from "./node-delays.ts";
import { type Phase, Phases } from "./phases.ts";

const QUIET_MS = 10_000;
/** This many keys are loaded first to estimate the load time, because all keys must be loaded before they expire. */
const SAMPLE = 200_000;
/** A safety factor for the estimate, because loading slows down as the number of keys grows. */
const SAFETY = 1.6;
/** The load runs in this many parts. After each part, the benchmark checks whether it will finish in time. */
const PARTS = 20;
/** The checks start after this many parts, because a node is slow just after it has started. */
const PARTS_BEFORE_CHECK = 5;
/** The bystander has this many keys without a TTL, so that it uses every shard. */
const BYSTANDER_KEYS = 64;
const HOST = "127.0.0.1";
const POLL_MS = 1_000;
const HOUR_MS = 3_600_000;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "10000000" },
    nodes: { type: "string", default: "3" },
    "load-minutes": { type: "string" },
    record: { type: "string" },
    data: { type: "string" },
    publish: { type: "string" },
  },
});
const output = new Output("expiry", values.publish);
const keys = wholeNumber("keys", values.keys, 1);
const nodes = wholeNumber("nodes", values.nodes, 1);
const report = await withCluster({ directory: values.data, nodes }, measure);
if (values.record !== undefined) writeFileSync(values.record, `${JSON.stringify(report, undefined, 2)}\n`);
output.finish();

async function measure(cluster: ProcessCluster): Promise<Record<string, unknown>> {
  const port = cluster.firstNode.respPort;
  const minutes = values["load-minutes"];
  const loadMs = minutes === undefined ? await estimatedMs(port) : Number(minutes) * 60_000;
  const expiresAtMs = Date.now() + QUIET_MS + loadMs;
  const perSecond = await loadBefore(port, expiresAtMs);
  print("load", `${keys} keys, ${perSecond}/s`);
  await until(expiresAtMs - QUIET_MS);
  const bystander = new Bystanders([cluster.firstNode], 1, BYSTANDER_KEYS);
  const phases = new Phases(bystander, new NodeDelays(cluster));
  await phases.take();
  await until(expiresAtMs);
  const before = printPhase("the ten seconds before", await phases.take());
  const looking = untilGone(port, expiresAtMs, phases);
  await until(expiresAtMs + QUIET_MS);
  const after = printPhase("the ten seconds after", await phases.take());
  const goneAfterSeconds = await looking;
  const meanwhile = printPhase("until all were removed", await phases.take());
  const undisturbed = phases.undisturbed();
  const removedPerSecond = Math.round(keys / Math.max(1, goneAfterSeconds));
  print("undisturbed", `${undisturbed.seconds} seconds of these, max ${undisturbed.maxMs} ms`);
  print("space reclaimed", `${goneAfterSeconds} s after the expiry: ${removedPerSecond} keys/s`);
  await bystander.stopAndCheck();
  return {
    when: new Date().toISOString(),
    machine: machine(),
    fdatasyncMs: await syncLatency(cluster.directory),
    nodes,
    keys,
    load: { perSecond },
    waits: { before, after, meanwhile, undisturbed },
    goneAfterSeconds,
    removedPerSecond,
    seconds: phases.seconds,
  };
}

/** Estimates the time to load all keys from a sample. */
async function estimatedMs(port: number): Promise<number> {
  const perSecond = await load(port, Math.min(SAMPLE, keys), Date.now() + HOUR_MS);
  return Math.round((keys / perSecond) * SAFETY * 1_000);
}

/** Loads all keys, in parts, and returns the rate per second. */
async function loadBefore(port: number, expiresAtMs: number): Promise<number> {
  const beganMs = Date.now();
  for (let part = 1, loaded = 0; part <= PARTS; part += 1) {
    const upTo = Math.round((keys * part) / PARTS);
    await load(port, upTo - loaded, expiresAtMs, loaded);
    loaded = upTo;
    const doneMs = beganMs + ((Date.now() - beganMs) * PARTS) / part;
    if (part >= PARTS_BEFORE_CHECK && doneMs > expiresAtMs - QUIET_MS) {
      throw new Error(`loading is too slow: after ${loaded} keys, it would not finish before they expire`);
    }
  }
  return Math.round(keys / ((Date.now() - beganMs) / 1_000));
}

function load(port: number, count: number, expiresAtMs: number, from = 0): Promise<number> {
  const expiry = String(expiresAtMs);
  return pipeline(
    port,
    count,
    (at) => ["SET", `ends:${from + at}`, `value ${from + at}`, "PXAT", expiry],
    (reply) => reply === "OK",
  );
}

/** Waits until the expired keys are deleted, and returns the seconds since `sinceMs`. DBSIZE counts them until then. */
async function untilGone(port: number, sinceMs: number, phases: Phases): Promise<number> {
  const connection = await RespConnection.open({ host: HOST, port });
  phases.restartSeconds();
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    const left = await connection.call(["DBSIZE"]);
    if (typeof left !== "number") throw new Error("DBSIZE was not answered with a number");
    phases.second(sinceMs, Math.max(0, left - BYSTANDER_KEYS));
    if (left <= BYSTANDER_KEYS) break;
  }
  connection.close();
  return Math.round((Date.now() - sinceMs) / 1_000);
}

async function until(wallMs: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, Math.max(0, wallMs - Date.now())));
}

function print(what: string, text: string): void {
  output.print(`- ${what}: ${text}`);
}

function printPhase(what: string, phase: Phase): Phase {
  const { count, p50Ms, p99Ms, maxMs, stolenPercent, pauseMs } = phase;
  print(
    what,
    `${count} writes and reads, p50 ${p50Ms} ms, p99 ${p99Ms} ms, max ${maxMs} ms; CPU steal ${stolenPercent} %, longest event-loop lag ${pauseMs} ms`,
  );
  return phase;
}
