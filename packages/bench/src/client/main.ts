/**
 * Compares Node client libraries on the same three nodes: @sherd/client, ioredis (with and without automatic
 * pipelining) and node-redis. Each runs in its own process, set up as in its quick start. The benchmark first measures
 * throughput with 1, 64 and 512 concurrent calls. It then runs increments while each node is killed once, and checks
 * the counts.
 *
 *   npm run bench -- client [--seconds 3] [--rounds 3] [--record FILE] [--only speed|kills]
 *
 * Clients and nodes share the host's CPUs, so the client's CPU time is a more stable measure than throughput.
 */

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import type { ProcessCluster } from "@sherd/testkit";
import { median } from "sherd/core/base";
import { machine } from "../machine.ts";
import { withCluster } from "../with-cluster.ts";
import { countUnderKills, type KillsResult } from "./kills.ts";
import { LIBRARIES, type LibraryName } from "./libraries.ts";
import type { Load } from "./load.ts";

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "3" },
    rounds: { type: "string", default: "3" },
    record: { type: "string" },
    only: { type: "string" },
  },
});

interface Speed extends Load {
  readonly library: LibraryName;
  readonly command: "get" | "set";
  readonly calls: number;
}

const LOAD = fileURLToPath(new URL("./load.js", import.meta.url));
const names = Object.keys(LIBRARIES) as LibraryName[];

function measure(cluster: ProcessCluster, library: LibraryName, command: "get" | "set", calls: number): Speed {
  const args = [LOAD, library, String(cluster.firstNode.clusterPort), command, String(calls), values.seconds];
  const load = JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" })) as Load;
  return { library, command, calls, ...load };
}

/** Takes the median of each statistic over the rounds, because other work on the host can disturb a single round. */
function medianSpeed(rounds: readonly Speed[]): Speed {
  const of = (statistic: (speed: Speed) => number): number => median(rounds.map(statistic));
  return {
    ...(rounds[0] as Speed),
    perSecond: of((speed) => speed.perSecond),
    p50Ms: of((speed) => speed.p50Ms),
    p99Ms: of((speed) => speed.p99Ms),
    cpuMicrosPerCall: of((speed) => speed.cpuMicrosPerCall),
    bytesPerCall: of((speed) => speed.bytesPerCall),
    errors: rounds.reduce((sum, { errors }) => sum + errors, 0),
  };
}

function speeds(cluster: ProcessCluster): Speed[] {
  const found: Speed[] = [];
  for (const command of ["get", "set"] as const) {
    for (const calls of [1, 64, 512]) {
      const rounds = new Map<LibraryName, Speed[]>(names.map((name) => [name, []]));
      for (let round = 0; round < Number(values.rounds); round += 1) {
        // Rotate the order, so that drift in the host's speed affects all libraries equally.
        const order = names.map((_, at) => names[(at + round) % names.length] as LibraryName);
        for (const name of order) rounds.get(name)?.push(measure(cluster, name, command, calls));
      }
      for (const one of rounds.values()) {
        const speed = medianSpeed(one);
        found.push(speed);
        process.stdout.write(`${speedRow(speed)}\n`);
      }
    }
  }
  return found;
}

function speedRow(speed: Speed): string {
  const { library, command, calls, perSecond, p99Ms, cpuMicrosPerCall, bytesPerCall, errors } = speed;
  const cells = [
    `${Math.round(perSecond)}/s`,
    `p99 ${p99Ms.toFixed(1)} ms`,
    `${cpuMicrosPerCall.toFixed(1)} µs CPU`,
    `${Math.round(bytesPerCall)} bytes`,
    `${errors} errors`,
  ];
  return `${command} ${String(calls).padStart(3)}  ${library.padEnd(20)} ${cells.map((text) => text.padStart(14)).join("")}`;
}

const killsRow = ({ library, acknowledged, failed, surplus, lost }: KillsResult): string =>
  `kills    ${library.padEnd(20)} ${acknowledged} acknowledged, ${failed} failed, ${surplus} too many in the store, ${lost} lost`;

/** Returns the size of the published npm package, in bytes. */
function packageSize(): { readonly size: number; readonly unpackedSize: number } {
  const folder = fileURLToPath(new URL("../../../client", import.meta.url));
  const [packed] = JSON.parse(
    execFileSync("npm", ["pack", "--dry-run", "--json", "--ignore-scripts"], { cwd: folder, encoding: "utf8" }),
  ) as [{ size: number; unpackedSize: number }];
  return { size: packed.size, unpackedSize: packed.unpackedSize };
}

await withCluster({}, async (cluster) => {
  const speed = values.only === "kills" ? [] : speeds(cluster);
  const kills: KillsResult[] = [];
  for (const name of values.only === "speed" ? [] : names) {
    const result = await countUnderKills(cluster, name);
    kills.push(result);
    process.stdout.write(`${killsRow(result)}\n`);
  }
  const size = packageSize();
  process.stdout.write(`@sherd/client: ${size.size} bytes packed, ${size.unpackedSize} unpacked\n`);
  const report = { when: new Date().toISOString(), machine: machine(), speed, kills, size };
  if (values.record !== undefined) writeFileSync(values.record, `${JSON.stringify(report, undefined, 2)}\n`);
});
