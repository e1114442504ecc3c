/**
 * Measures `sherd restore --undo` beside a restore into a file, on one node whose keys are all in the archive's base.
 * It undoes 1,000 overwritten keys, and then a FLUSHALL. It runs only on Linux.
 *
 *   npm run bench -- undo [--keys 1000000] [--publish undo]
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { type ProcessCluster, SHERD_CLI, SherdProcess } from "@sherd/testkit";
import { measureProgram } from "../import/programs.ts";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { factor, figure } from "../published/figures.ts";
import { table } from "../published/tables.ts";
import { withCluster } from "../with-cluster.ts";
import { Archiver } from "./archiver.ts";

const DAMAGED = 1_000;
const KEYS_PER_COMMAND = 1_000;

const { values } = parseArgs({
  options: { keys: { type: "string", default: "1000000" }, publish: { type: "string" } },
});
const output = new Output("undo", values.publish);
const keys = wholeNumber("keys", values.keys, DAMAGED);

/** The keys of one MSET share a shard. */
const keyOf = (at: number): string => `cart:{${Math.floor(at / KEYS_PER_COMMAND)}}:${at}`;
const valueOf = (at: number): string => `${at}`.padEnd(80, ".");
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);

async function measure(
  cluster: ProcessCluster,
  call: (...command: string[]) => Promise<RespValue>,
): Promise<string[][]> {
  for (let from = 0; from < keys; from += KEYS_PER_COMMAND)
    await call(
      "MSET",
      ...range(from, Math.min(keys, from + KEYS_PER_COMMAND)).flatMap((at) => [keyOf(at), valueOf(at)]),
    );
  const damaged = range(0, DAMAGED).map((at) => Math.floor((at * keys) / DAMAGED));
  const mustBeIntact = async (): Promise<void> => {
    const found = (await call("MGET", ...damaged.map(keyOf))) as Uint8Array[];
    const isRestored = damaged.every((at, index) => Buffer.from(found[index] ?? []).toString() === valueOf(at));
    if (!isRestored || (await call("DBSIZE")) !== keys) throw new Error("the undo has not restored the keys");
  };
  return Archiver.during(cluster, async (archiver) => {
    const { destination } = archiver;
    const restore = (...args: string[]) =>
      measureProgram(process.execPath, [SHERD_CLI, "restore", destination, ...args]);
    const undo = (...args: string[]) => restore("--port", String(cluster.firstNode.respPort), "--undo", ...args);
    const fromMs = Date.now();
    await sleep(10);
    const { result: toMs } = await archiver.lagDuring(async () => {
      await call("MSET", ...damaged.flatMap((at) => [keyOf(at), "[]"]));
      await sleep(10);
      return Date.now();
    });
    const file = join(cluster.directory, "restored.jsonl");
    const plain = await restore("--at", String(fromMs), "--output", file);
    rmSync(file);
    const window = await undo("--from", String(fromMs), "--to", String(toMs), "--match", "cart:*");
    await mustBeIntact();
    await archiver.lagDuring(() => call("FLUSHALL"));
    const list = new SherdProcess(["restore", destination, "--list"]);
    await list.exited;
    const flush = await undo(/^(\S+) .* FLUSHALL$/m.exec(list.stdout)?.[1] ?? "");
    await mustBeIntact();
    return Object.entries({
      [`restoring ${figure(keys)} keys into a file`]: plain,
      [`undoing the writes to ${figure(DAMAGED)} of them`]: window,
      "undoing a FLUSHALL of all of them": flush,
    }).map(([name, { seconds, cpuSeconds, peakMib }]) => [
      name,
      `${figure(seconds)} s`,
      factor(seconds / plain.seconds),
      `${figure(cpuSeconds)} s`,
      `${figure(peakMib)} MiB`,
    ]);
  });
}

const rows = await withCluster({ nodes: 1 }, async (cluster) => {
  const connection = await RespConnection.open({ host: cluster.firstNode.host, port: cluster.firstNode.respPort });
  const call = async (...command: string[]): Promise<RespValue> => {
    const reply = await connection.call(command);
    if (reply instanceof RespError) throw new Error(`${command[0]} failed: ${reply.message}`);
    return reply;
  };
  return measure(cluster, call).finally(() => connection.close());
});
output.print(table(["", "time", "relative", "the command's CPU time", "its peak memory"], rows));
output.finish();
