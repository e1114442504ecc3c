/**
 * Measures sherd beside Valkey, Kvrocks and etcd, stores the results, and generates from them the tables and the chart
 * of docs/run/performance.md and the tables of the README. docs/run/bench.md describes the parts and the options.
 *
 *   npm run bench -- published [--only PART,...] [--seconds 2] [--rounds 3] [--kills 5]
 *   npm run bench -- published --out DIRECTORY [--keys 100000] [--elements 120000] ...
 *   npm run bench -- published --render
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { loadavg } from "node:os";
import { dirname, join } from "node:path";
import { inspect, parseArgs } from "node:util";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { measureApplications } from "./applications.ts";
import { measureCurve } from "./curve.ts";
import { measureFailovers } from "./failover.ts";
import { pagesOf, RESULTS_FILE, ROOT } from "./pages.ts";
import { requireBundle, versionOf } from "./programs.ts";
import { type Measurements, type Results, rounded } from "./results.ts";
import type { Plan } from "./rounds.ts";
import { measureStalls } from "./stalls.ts";
import { reportOf } from "./tables.ts";
import { measureClusterClient, measureLargeValues, measurePlainClient } from "./uniform.ts";

/** Above this load average, the machine is too busy for figures that are to be published. */
const LOAD_AVERAGE_MAX = 1;
/** The text of the performance page states this number, and the key counts that follow from it. */
const KEYS = "100000";
const PROGRAMS = { Valkey: "valkey-server", Kvrocks: "kvrocks", etcd: "etcd" } as const;

interface PartPlan {
  readonly peers: readonly (keyof typeof PROGRAMS)[];
  readonly measure: (plan: Plan) => Promise<Measurements>;
  /** The part runs only on request, and its results are printed but not stored. */
  readonly isUnpublished?: true;
}

const PARTS: Readonly<Record<string, PartPlan>> = {
  applications: { peers: ["Valkey", "Kvrocks"], measure: measureApplications },
  curve: { peers: ["Valkey"], measure: measureCurve },
  commands: { peers: ["Valkey", "Kvrocks"], measure: measureStalls },
  cluster: { peers: ["Valkey"], measure: measureClusterClient },
  plain: { peers: ["Valkey", "Kvrocks", "etcd"], measure: measurePlainClient },
  failover: { peers: ["etcd"], measure: measureFailovers },
  values: { peers: ["Valkey"], measure: measureLargeValues, isUnpublished: true },
};

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    seconds: { type: "string", default: "2" },
    rounds: { type: "string", default: "3" },
    keys: { type: "string" },
    elements: { type: "string", default: "120000" },
    kills: { type: "string", default: "5" },
    out: { type: "string" },
    render: { type: "boolean", default: false },
  },
});
const plan: Plan = {
  seconds: Number(values.seconds),
  rounds: wholeNumber("rounds", values.rounds, 1),
  keys: wholeNumber("keys", values.keys ?? KEYS, 1_000),
  elements: wholeNumber("elements", values.elements, 1_000),
  kills: wholeNumber("kills", values.kills, 1),
};
if (!(plan.seconds > 0)) throw new RangeError("--seconds must be a positive number");
if (values.keys !== undefined && values.out === undefined) {
  throw new RangeError(`--keys needs --out, because the published pages describe ${KEYS} keys`);
}
const out = values.out ?? ROOT;

function chosenParts(): [string, PartPlan][] {
  if (values.only === undefined) return Object.entries(PARTS).filter(([, part]) => !part.isUnpublished);
  return values.only.split(",").map((name) => {
    const part = Object.entries(PARTS).find(([known]) => known === name);
    if (part === undefined) throw new RangeError(`--only takes ${Object.keys(PARTS).join(", ")}, not ${name}`);
    return part;
  });
}

function versionsFor({ peers }: PartPlan): Record<string, string> {
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string };
  return { sherd: version, ...Object.fromEntries(peers.map((peer) => [peer, versionOf(PROGRAMS[peer])])) };
}

function write(path: string, content: string): void {
  const file = join(out, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
}

function stored(): Results {
  const file = join(out, RESULTS_FILE);
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Results) : {};
}

function render(): void {
  for (const [path, content] of pagesOf(stored())) write(path, content);
  process.stdout.write(`generated the pages below ${out}\n`);
}

/** Kvrocks lacks some of Redis' features, so its failures are results. Those of other systems fail the run. */
const hasFailed = ({ loads = [], commands = [] }: Measurements): boolean =>
  [...loads, ...commands].some(({ failures = {} }) => Object.keys(failures).some((system) => system !== "kvrocks"));

/** Stores each part as soon as it is measured, and returns the names of those that have failed. */
async function measure(): Promise<string[]> {
  requireBundle();
  const loadAverage = rounded(loadavg()[0] as number);
  if (values.out === undefined && loadAverage > LOAD_AVERAGE_MAX) {
    throw new Error(`the load average is ${loadAverage}: wait until it is below ${LOAD_AVERAGE_MAX}, or use --out`);
  }
  // A missing program is reported before anything is measured.
  const parts = chosenParts().map(([name, part]) => ({ ...part, name, versions: versionsFor(part) }));
  versionOf("redis-cli");
  const failed: string[] = [];
  for (const { name, versions, measure: measurePart, isUnpublished } of parts) {
    const startedMs = performance.now();
    try {
      const measurements = await measurePart(plan);
      const seconds = Math.round((performance.now() - startedMs) / 1_000);
      process.stdout.write(`\n${name} took ${seconds} s\n\n${reportOf(measurements)}\n\n`);
      if (hasFailed(measurements)) failed.push(name);
      if (isUnpublished) continue;
      const part = { versions, machine: machine(), loadAverage, seconds: plan.seconds, ...measurements };
      write(RESULTS_FILE, `${JSON.stringify({ ...stored(), [name]: part }, undefined, 2)}\n`);
      render();
    } catch (error) {
      process.stderr.write(`${name} has failed: ${inspect(error)}\n`);
      failed.push(name);
    }
  }
  return failed;
}

if (values.render) render();
else {
  const failed = await measure();
  if (failed.length > 0) {
    process.stderr.write(`Some measurements have failed. To repeat them, add --only ${failed.join(",")}\n`);
    process.exitCode = 1;
  }
}
