/**
 * Measures clusters of several sizes on one host, with each node's main thread limited to a part of a core.
 * docs/inside/benchmarks.md describes the options.
 *
 *   npm run bench -- scale [--nodes 3,6,12] [--rows NAME,...] [--share 0.08] [--seconds 6] [--warm-up 9]
 *                          [--publish scale | --out DIRECTORY]
 */
import { inspect, parseArgs } from "node:util";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { ROOT, store, storedIn } from "../pages/files.ts";
import { render } from "../pages/render.ts";
import { requireBundle, sherdVersion } from "../published/programs.ts";
import { SHARE_MIN } from "./cgroups.ts";
import { measureCluster, type Plan } from "./cluster.ts";
import { capacityBlockOf } from "./pages.ts";
import { bottleneckOf, type Cell, type Measurement, NODES_PER_SHARD, percent } from "./results.ts";
import { chooseRows, ROWS, type Row } from "./rows.ts";

/** The weight of a cgroup in v2 allows no more. */
const NODES_MAX = 99;

const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "3,6,12" },
    rows: { type: "string" },
    share: { type: "string", default: "0.08" },
    seconds: { type: "string", default: "6" },
    "warm-up": { type: "string", default: "9" },
    publish: { type: "string" },
    out: { type: "string" },
  },
});
const interruption = new AbortController();
const plan: Plan = {
  rows: values.rows === undefined ? ROWS : chooseRows(values.rows),
  share: Number(values.share),
  seconds: wholeNumber("seconds", values.seconds, 1),
  warmUpSecondsMax: Number(values["warm-up"]),
  signal: interruption.signal,
};
const { share, seconds } = plan;
const sizes = values.nodes.split(",").map((given) => wholeNumber("nodes", given, NODES_PER_SHARD));
if (sizes.some((nodes) => nodes % NODES_PER_SHARD !== 0 || nodes > NODES_MAX))
  throw new RangeError(`--nodes takes multiples of ${NODES_PER_SHARD} up to ${NODES_MAX}`);
if (!(share >= SHARE_MIN && share <= 1)) throw new RangeError(`--share must be a number from ${SHARE_MIN} to 1`);
if (!(plan.warmUpSecondsMax > 0)) throw new RangeError("--warm-up must be a positive number");
if ((values.publish ?? "scale") !== "scale") throw new RangeError(`--publish takes scale, not "${values.publish}"`);
const out = values.out ?? (values.publish === undefined ? undefined : ROOT);
if (out !== undefined && Object.values(storedIn(out).scale).some((cell) => cell.share !== share))
  throw new RangeError(
    `the stored rates have another --share: first delete packages/bench/results/scale.json in ${out}`,
  );
requireBundle();

const results: Record<string, Cell> = {};

function describe(cell: Cell): string {
  const nodesBusy = cell.nodesBusy.map((busy) => Math.round(100 * busy)).sort((a, b) => b - a);
  return [
    `${Math.round(cell.perSecond)}/s${cell.isLevel ? "" : " (still rising)"}`,
    `coordinator ${percent(cell.coordinatorShare)}`,
    `bottleneck: ${bottleneckOf(cell)}`,
    `host ${percent(cell.hostBusy)}`,
    `busiest client or proxy ${percent(cell.clientBusy)}`,
    `nodes ${nodesBusy.join(" ")} % of their limit`,
  ].join(", ");
}

function reportFailure(text: string): void {
  process.stderr.write(`${text}\n`);
  process.exitCode = 1;
}

/** Stores each result at once, and goes on after a failed row, so that only that row has to be repeated. */
async function record(nodes: number, { name }: Row, measuring: Promise<Measurement>): Promise<void> {
  const startedMs = performance.now();
  try {
    const cell = {
      row: name,
      nodes,
      share,
      seconds,
      ...(await measuring),
      version: sherdVersion(),
      machine: machine(),
    };
    results[`${name} ${nodes}`] = cell;
    if (out !== undefined) store(out, "scale", results);
    const took = Math.round((performance.now() - startedMs) / 1_000);
    process.stdout.write(`${nodes} nodes, ${name} (${took} s): ${describe(cell)}\n`);
  } catch (error) {
    plan.signal.throwIfAborted();
    reportFailure(`${inspect(error)}\nThis row has failed. To repeat it, add --nodes ${nodes} --rows ${name}`);
  }
}

// A cgroup outlives its processes, so an interrupted run must unwind in order to remove its own.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
  process.on(signal, () => interruption.abort(new Error(`the benchmark was stopped by ${signal}`)));
process.on("uncaughtException", (error) => {
  if (!plan.signal.aborted) reportFailure(inspect(error));
  interruption.abort(error);
});
try {
  for (const nodes of sizes) await measureCluster(nodes, plan, (row, measuring) => record(nodes, row, measuring));
} catch (error) {
  reportFailure(String(error));
}
if (Object.keys(results).length > 0) {
  process.stdout.write(`\n${capacityBlockOf(results)}\n`);
  if (out !== undefined) render(out);
}
// After a failure, BullMQ may keep trying to reconnect.
if (process.exitCode === 1) process.exit();
