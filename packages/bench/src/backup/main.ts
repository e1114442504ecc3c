/**
 * Measures the time and the peak memory of `sherd export`, `backup` and `import`, beside `redis-cli --rdb` and Redis'
 * own loading of the same data. It needs Linux, redis-server and redis-cli, and about ten times the size in TMPDIR.
 *
 *   npm run bench -- backup [--mib 1024] [--nodes 3] [--profile DIRECTORY]
 */
import { mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { cpuSecondsOf, memoryMib, resetPeakMemory, SHERD_CLI } from "@sherd/testkit";
import { machineLine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { withCluster } from "../with-cluster.ts";
import { writeDataSet } from "./data-set.ts";
import { type Cost, measureProgram, withRedis } from "./programs.ts";

const { values } = parseArgs({
  options: {
    mib: { type: "string", default: "1024" },
    nodes: { type: "string", default: "3" },
    profile: { type: "string" },
  },
});
const mib = wholeNumber("mib", values.mib, 1);
const nodes = wholeNumber("nodes", values.nodes, 1);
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
  process.stderr.write(`${name}\n`);
  for (const server of servers) resetPeakMemory(server);
  const cpuBefore = cpuSecondsOf(servers);
  const cost = await run();
  const peakMib = Math.max(...servers.map((server) => memoryMib(server, "VmHWM")));
  const ofServers = `${(cpuSecondsOf(servers) - cpuBefore).toFixed(1)} s | ${peakMib.toFixed(0)} MiB`;
  addRow(name, cost, ofServers, file);
}

function addRow(name: string, { seconds, cpuSeconds, peakMib }: Cost, ofServers: string, file?: string): void {
  const size = file === undefined ? "" : `${(statSync(file).size / 2 ** 20).toFixed(0)} MiB`;
  rows.push(
    `| ${name} | ${seconds.toFixed(1)} s | ${cpuSeconds.toFixed(1)} s | ${peakMib.toFixed(0)} MiB | ${ofServers} | ${size} |\n`,
  );
}

try {
  const [input, output] = [join(directory, "input.jsonl"), join(directory, "output.jsonl")];
  const keys = writeDataSet(input, mib);
  await withCluster({ nodes }, async ({ pids, firstNode }) => {
    const at = ["--port", String(firstNode.respPort)];
    await measure("`sherd import`", pids, () => sherd("import", input, ...at), input);
    await measure("`sherd export`", pids, () => sherd("export", output, "--require-snapshot", ...at), output);
    await measure("`sherd backup`, with gzip and verification", pids, () =>
      sherd("backup", join(directory, "backups"), ...at),
    );
  });
  const saved = join(directory, "redis");
  const rdb = join(saved, "dump.rdb");
  mkdirSync(saved);
  await withRedis(saved, async ({ pid, port }) => {
    await measure("`sherd import` into Redis", [pid], () => sherd("import", output, "--port", String(port)));
    const save = (): Promise<Cost> => measureProgram("redis-cli", ["-p", String(port), "--rdb", rdb]);
    await measure("`redis-cli --rdb`", [pid], save, rdb);
  });
  await withRedis(saved, async ({ start }) => addRow("Redis loads that file", start, " | "));
  process.stdout.write(
    "| | time | CPU | peak memory | servers' CPU | largest server | file |\n|---|---|---|---|---|---|---|\n",
  );
  process.stdout.write(`${rows.join("")}\n${keys.toLocaleString("en-US")} keys; ${nodes} sherd nodes. `);
  process.stdout.write(`The servers' figures leave out the child that Redis forks.\n${machineLine()}`);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
