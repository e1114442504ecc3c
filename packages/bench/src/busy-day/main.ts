/**
 * Runs large backlogs, large collections and many connections beside a quiet client, on sherd, Kvrocks and Valkey.
 * docs/run/performance.md describes the method, and docs/inside/benchmarks.md the options. It runs only on Linux.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { memoryMib } from "@sherd/testkit";
import { SlowDisk } from "../large/slow-disk.ts";
import { machine, machineLine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { ROOT, store } from "../pages/files.ts";
import { render } from "../pages/render.ts";
import { otherBuild } from "../published/programs.ts";
import { BullMqLoad } from "./bullmq.ts";
import { hashLoad, leaderboardLoad, streamLoad } from "./collections.ts";
import { ConnectionsLoad } from "./connections.ts";
import type { Load } from "./load.ts";
import { measureFill, measureRun } from "./measure.ts";
import { busyDayBlockOf, type Figures, LOAD_NAMES, type LoadName, type Result, waitsOf } from "./results.ts";
import { searchLoad } from "./search.ts";
import { kvrocks, type Server, type System, sherd, valkey } from "./servers.ts";
import { SidekiqLoad } from "./sidekiq.ts";

const { values } = parseArgs({
  options: {
    loads: { type: "string" },
    only: { type: "string" },
    scale: { type: "string", default: "1" },
    seconds: { type: "string", default: "15" },
    "memory-mib": { type: "string", default: "384" },
    "read-latency-us": { type: "string" },
    restart: { type: "boolean" },
    beside: { type: "string" },
    publish: { type: "boolean" },
  },
});

const LOADS: Readonly<Record<LoadName, (scale: number) => Load>> = {
  bullmq: (scale) => new BullMqLoad(scale),
  sidekiq: (scale) => new SidekiqLoad(scale),
  leaderboard: leaderboardLoad,
  hash: hashLoad,
  stream: streamLoad,
  search: searchLoad,
  connections: (scale) => new ConnectionsLoad(scale),
};
const NODES = { sherd: 3, "one-node": 1 } as const;
const PEERS = { kvrocks, valkey };
/** The warm-up takes this share of `--seconds`. */
const WARM_UP_SHARE = 1 / 3;

function chosen<Name extends string>(option: "loads" | "only", known: readonly Name[]): readonly Name[] {
  const names = values[option]?.split(",") ?? known;
  const unknown = names.find((name) => !known.includes(name as Name));
  if (unknown !== undefined) throw new RangeError(`--${option} takes ${known.join(", ")}, not "${unknown}"`);
  return names as readonly Name[];
}

const scale = Number(values.scale);
if (!(scale >= 0.001 && scale <= 100)) throw new RangeError("--scale must be a number from 0.001 to 100");
const seconds = wholeNumber("seconds", values.seconds, 1);
const budgetMib = wholeNumber("memory-mib", values["memory-mib"], 1);
const givenLatency = values["read-latency-us"];
const latencyUs = givenLatency === undefined ? 0 : wholeNumber("read-latency-us", givenLatency, 1);
const loadNames = chosen("loads", LOAD_NAMES);
const beside = otherBuild(values.beside);
if (beside !== undefined && values.publish) throw new RangeError("--publish cannot be used with --beside");
const own = ["sherd", "one-node"] as const;
const systems = chosen("only", beside ? own : [...own, "kvrocks", "valkey"]).flatMap((name) => {
  if (name === "kvrocks" || name === "valkey") return PEERS[name](budgetMib);
  return [sherd(budgetMib, NODES[name]), ...(beside ? [sherd(budgetMib, NODES[name], beside)] : [])];
});

const slowDisk = latencyUs === 0 ? undefined : new SlowDisk();
if (slowDisk !== undefined) {
  process.env["LD_PRELOAD"] = slowDisk.library;
  process.once("exit", () => slowDisk.remove());
}

const results: Record<string, Result> = {};
for (const name of loadNames) {
  // Valkey searches only with a module.
  for (const system of systems.filter((one) => name !== "search" || one.name !== "Valkey")) {
    const result = await measure(name, system);
    const key = `${name} on ${system.name}`;
    results[key] = result;
    // That Kvrocks cannot run a load is a result.
    if (result.failure !== undefined && system.name !== "Kvrocks") process.exitCode = 1;
    else if (values.publish) {
      store(ROOT, "busy-day", { [key]: result });
      render(ROOT);
    }
  }
}
process.stdout.write(`${busyDayBlockOf(results)}\n\n${machineLine()}`);

async function measure(name: LoadName, system: System): Promise<Result> {
  const load = LOADS[name](scale);
  const phases: Record<string, Figures> = {};
  const faults = new Set<string>();
  const directory = mkdtempSync(join(tmpdir(), "sherd-busy-day-"));
  const note = (text: string): void => void process.stderr.write(`${system.name}, ${load.title}: ${text}\n`);
  const fail = (fault: string): void => {
    if (!faults.has(fault)) note(`FAILED: ${fault}`);
    faults.add(fault);
  };

  const runPhases = async (server: Server): Promise<void> => {
    const peaks = (): string =>
      server
        .processIds()
        .map((id) => Math.ceil(memoryMib(id, "VmHWM")))
        .join(", ");
    const runPhase = async (phase: string, warmUpSeconds: number): Promise<void> => {
      const figures = await measureRun(load, server, warmUpSeconds, seconds);
      phases[phase] = figures;
      const rate = `${figures.perSecond} ${load.unit}/s at ${figures.cpuMicros} µs of CPU time`;
      note(`${rate}${phase && ` ${phase}`}; quiet client ${waitsOf(figures)}; peak RSS ${peaks()} MiB`);
      (await server.faults()).forEach(fail);
    };
    const fill = await measureFill(load, server);
    note(`filled in ${fill.seconds.toFixed(1)} s; quiet client ${waitsOf(fill)}; peak RSS ${peaks()} MiB`);
    (await server.faults()).forEach(fail);
    await runPhase("", seconds * WARM_UP_SHARE);
    if (slowDisk !== undefined) {
      slowDisk.setLatencyUs(latencyUs);
      await runPhase(`with a read latency of ${latencyUs / 1_000} ms`, 0);
      slowDisk.setLatencyUs(0);
    }
    if (values.restart) {
      await server.restart();
      await runPhase("after a restart", 0);
    }
  };

  try {
    slowDisk?.setLatencyUs(0);
    await system.run(directory, (server) =>
      runPhases(server).catch(async (error: Error) => {
        fail(error.message.trim());
        (await server.faults()).forEach(fail);
      }),
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
  const { processors, model, node } = machine();
  const budget = system.name === "Valkey" ? "" : ` with ${budgetMib} MiB`;
  const host = `Node ${node}, on ${processors} cores (${model})`;
  const conditions = `${system.name.split(",")[0]} ${system.version}${budget} was measured for ${seconds} s, with ${host}.`;
  const failure = faults.size === 0 ? {} : { failure: [...faults].join("; ") };
  return { load: name, title: load.title, unit: load.unit, system: system.name, conditions, phases, ...failure };
}
