/**
 * Measures the time and the peak memory of `sherd export`, `backup` and `import`, beside `redis-cli --rdb` and Redis'
 * own loading of the same data. It needs Linux, redis-server and redis-cli, and about ten times the size in TMPDIR.
 *
 *   npm run bench -- backup [--mib 1024] [--value-bytes N] [--nodes 3] [--only import,export,backup,redis] [--profile DIRECTORY]
 */
import { mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { cpuSecondsOf, memoryMib, resetPeakMemory, SHERD_CLI } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { versionOf } from "../published/programs.ts";
import { withCluster } from "../with-cluster.ts";
import { writeDataSet } from "./data-set.ts";
import { type Cost, cpuSecondsOfChildren, measureProgram, withRedis } from "./programs.ts";

/** Redis notices within 100 ms that its child has exited. */
const REAPING_MS = 300;

const { values } = parseArgs({
  options: {
    mib: { type: "string", default: "1024" },
    nodes: { type: "string", default: "3" },
    "value-bytes": { type: "string" },
    only: { type: "string", default: "import,export,backup,redis" },
    profile: { type: "string" },
    publish: { type: "string" },
  },
});
const output = new Output("backup", values.publish);
const mib = wholeNumber("mib", values.mib, 1);
const nodes = wholeNumber("nodes", values.nodes, 1);
const valueBytes =
  values["value-bytes"] === undefined ? undefined : wholeNumber("value-bytes", values["value-bytes"], 1);
const steps = new Set(values.only.split(","));
const directory = mkdtempSync(join(tmpdir(), "sherd-bench-backup-"));
const rows: string[] = [];

function sherd(...args: readonly string[]): Promise<Cost> {
  const profile = values.profile === undefined ? [] : ["--cpu-prof", `--cpu-prof-dir=${values.profile}`];
  return measureProgram(process.execPath, [...profile, SHERD_CLI, ...args]);
}

/** Adds a row with the cost of a program, and of the servers meanwhile. */
async function measure(
  name: string,
  servers: readonly number[],
  run: () => Promise<Cost>,
  file?: string,
): Promise<void> {
  for (const server of servers) resetPeakMemory(server);
  const cpuBefore = cpuSecondsOf(servers) + cpuSecondsOfChildren(servers);
  const cost = await run();
  await sleep(REAPING_MS);
  const cpuSeconds = cpuSecondsOf(servers) + cpuSecondsOfChildren(servers) - cpuBefore;
  const peakMib = Math.max(...servers.map((server) => memoryMib(server, "VmHWM")));
  const ofServers = `${cpuSeconds.toFixed(1)} s | ${peakMib.toFixed(0)} MiB`;
  addRow(name, cost, ofServers, file);
}

function addRow(name: string, { seconds, cpuSeconds, peakMib }: Cost, ofServers: string, file?: string): void {
  const size = file === undefined ? "" : `${(statSync(file).size / 2 ** 20).toFixed(0)} MiB`;
  const row = `| ${name} | ${seconds.toFixed(1)} s | ${cpuSeconds.toFixed(1)} s | ${peakMib.toFixed(0)} MiB | ${ofServers} | ${size} |\n`;
  process.stderr.write(row);
  rows.push(row);
}

function measureSherd(input: string): Promise<void> {
  return withCluster({ nodes }, async ({ pids, firstNode }) => {
    const at = ["--port", String(firstNode.respPort)];
    const [exported, backups] = [join(directory, "output.jsonl"), join(directory, "backups")];
    await measure("`sherd import`", pids, () => sherd("import", input, ...at), input);
    if (steps.has("export"))
      await measure("`sherd export`", pids, () => sherd("export", exported, "--require-snapshot", ...at), exported);
    rmSync(exported, { force: true });
    if (steps.has("backup")) await measure("`sherd backup`", pids, () => sherd("backup", backups, ...at));
    rmSync(backups, { recursive: true, force: true });
  });
}

async function measureRedis(input: string): Promise<void> {
  const saved = join(directory, "redis");
  const rdb = join(saved, "dump.rdb");
  mkdirSync(saved);
  await withRedis(saved, async ({ pid, port }) => {
    await measure("`sherd import` into Redis", [pid], () => sherd("import", input, "--port", String(port)));
    const save = (): Promise<Cost> => measureProgram("redis-cli", ["-p", String(port), "--rdb", rdb]);
    await measure("`redis-cli --rdb`", [pid], save, rdb);
  });
  await withRedis(saved, async ({ start }) => addRow("Redis loads that file", start, " | "));
}

try {
  const input = join(directory, "input.jsonl");
  const keys = writeDataSet(input, mib, valueBytes);
  if (steps.has("import") || steps.has("export") || steps.has("backup")) await measureSherd(input);
  if (steps.has("redis")) await measureRedis(input);
  output.print(
    `**${mib} MiB in ${keys.toLocaleString("en-US")} keys, on ${nodes === 1 ? "one node" : `${nodes} nodes`}:**\n`,
  );
  output.print("| | elapsed | command's CPU | command's peak memory | servers' CPU | server's peak memory | file |");
  output.print(`|---|---|---|---|---|---|---|\n${rows.join("")}`);
  output.print("The child that Redis forks counts towards its CPU time, but not its memory.");
  output.finish(steps.has("redis") ? [`Redis ${versionOf("redis-server")}`] : []);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
