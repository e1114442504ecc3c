/**
 * Measures the time of loading and verifying many small keys on three nodes. It needs Linux and redis-server, which
 * writes the RDB file and is the source of `sherd copy`. `--cli` names another build's `bin/sherd.cjs`.
 *
 *   npm run bench -- import [--keys 500000] [--only rdb,verify,export,copy] [--cli PATH]
 */
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { cpuSecondsOf, type ProcessCluster, SHERD_CLI } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { versionOf } from "../published/programs.ts";
import { withCluster } from "../with-cluster.ts";
import { commandsOf } from "./data-set.ts";
import { measureProgram, withRedis } from "./programs.ts";

const PIPELINE_COMMANDS = 1_000;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "500000" },
    only: { type: "string", default: "rdb,verify,export,copy" },
    cli: { type: "string", default: SHERD_CLI },
    publish: { type: "string" },
  },
});
const output = new Output("import", values.publish);
const { cli } = values;
if (values.publish !== undefined && cli !== SHERD_CLI) throw new RangeError("--publish cannot be used with --cli");
const keys = wholeNumber("keys", values.keys, 1);
const steps = new Set(values.only.split(","));
const directory = mkdtempSync(join(tmpdir(), "sherd-bench-import-"));
const [rdb, exported] = [join(directory, "dump.rdb"), join(directory, "export.jsonl")];

async function saveDataSet(port: number): Promise<void> {
  const redis = await RespConnection.open({ host: "127.0.0.1", port });
  const pending: Promise<RespValue>[] = [];
  const settle = async (): Promise<void> => {
    for (const reply of await Promise.all(pending.splice(0)))
      if (reply instanceof RespError) throw new Error(reply.message);
  };
  for (const command of commandsOf(keys)) if (pending.push(redis.call(command)) === PIPELINE_COMMANDS) await settle();
  pending.push(redis.call(["SAVE"]));
  await settle();
  redis.destroy();
}

const printRow = (name: string, ...seconds: readonly (number | undefined)[]): void =>
  output.print(`| ${name} | ${seconds.map((one) => (one === undefined ? "" : `${one.toFixed(1)} s`)).join(" | ")} |`);

async function measure(name: string, { pids, firstNode }: ProcessCluster, ...args: readonly string[]): Promise<void> {
  const target = args[0] === "copy" ? ["--to", `127.0.0.1:${firstNode.respPort}`] : ["--port", `${firstNode.respPort}`];
  const before = cpuSecondsOf(pids);
  const { seconds, cpuSeconds } = await measureProgram(process.execPath, [cli, ...args, ...target]);
  printRow(name, seconds, cpuSeconds, (cpuSecondsOf(pids) - before) / pids.length);
}

try {
  await withRedis(directory, ({ port }) => saveDataSet(port));
  const mib = (statSync(rdb).size / 2 ** 20).toFixed(0);
  output.print(`**${keys.toLocaleString("en-US")} small values in an RDB file of ${mib} MiB, on three nodes:**\n`);
  output.print("| | elapsed | command's CPU | CPU of each server |\n|---|---|---|---|");
  await withRedis(directory, async ({ port, start }) => {
    const copy = ["copy", "--from", `127.0.0.1:${port}`];
    printRow("Redis loads the RDB file", start.seconds, undefined, start.cpuSeconds);
    await withCluster({ cli }, async (cluster) => {
      await measure("`sherd import` of the RDB file", cluster, "import", rdb);
      if (steps.has("verify")) await measure("`sherd copy --verify`", cluster, ...copy, "--verify");
      if (steps.has("export")) await measure("`sherd export`", cluster, "export", exported);
    });
    if (steps.has("export"))
      await withCluster({ cli }, (cluster) => measure("`sherd import` of that export", cluster, "import", exported));
    if (steps.has("copy"))
      await withCluster({ cli }, (cluster) => measure("`sherd copy` from Redis", cluster, ...copy));
  });
  output.finish([`Redis ${versionOf("redis-server")}`]);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
