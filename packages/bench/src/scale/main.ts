/**
 * Estimates the capacity of clusters of several shapes, stores the results, and generates from them a table
 * of docs/run/performance.md. docs/inside/benchmarks.md describes the method and the options.
 *
 *   npm run bench -- scale [--only 3x1,12x4,check-1] [--seconds 1] [--rounds 3]
 *   npm run bench -- scale --out DIRECTORY [--loads sessions,mixed] ...
 *   npm run bench -- scale --render
 */
import { inspect, parseArgs } from "node:util";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { ROOT, store } from "../pages/files.ts";
import { render } from "../pages/render.ts";
import { figure } from "../published/figures.ts";
import { requireBundle, sherdVersion, versionOf } from "../published/programs.ts";
import { LOAD_NAMES, type LoadName } from "./loads.ts";
import { capacityOf, type LoadResult, rateOf, totalOf } from "./results.ts";
import { measureShape, type Plan, parseShape } from "./shapes.ts";

const SHAPES = "3x1,3x5,6x2,12x4,check-1,check-2";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: SHAPES },
    loads: { type: "string" },
    seconds: { type: "string", default: "1" },
    rounds: { type: "string", default: "3" },
    out: { type: "string" },
    render: { type: "boolean", default: false },
  },
});
const plan: Plan = {
  seconds: Number(values.seconds),
  rounds: wholeNumber("rounds", values.rounds, 1),
  loads: values.loads?.split(",").map(parseLoad) ?? LOAD_NAMES,
};
if (!(plan.seconds > 0)) throw new RangeError("--seconds must be a positive number");
if (values.loads !== undefined && values.out === undefined) {
  throw new RangeError("--loads needs --out, because the published page shows all loads");
}
const out = values.out ?? ROOT;

function parseLoad(given: string): LoadName {
  const name = LOAD_NAMES.find((known) => known === given);
  if (name === undefined) throw new RangeError(`--loads takes ${LOAD_NAMES.join(", ")}, not "${given}"`);
  return name;
}

function report(name: LoadName, { samples, errors }: LoadResult): void {
  const total = totalOf(samples);
  const figures = [
    `estimate ${figure(capacityOf(total))}/s (${samples.map((sample) => figure(capacityOf(sample))).join(" ")})`,
    `real ${figure(rateOf(total))}/s`,
    `p99 ${figure(total.p99Ms)} ms`,
    `CPU of all nodes ${figure((1_000 * total.allMs) / total.operations)} µs (${figure((100 * total.mainMs) / total.allMs)} % on main threads)`,
    ...Object.entries(errors).map(([kind, count]) => `${count} ${kind}`),
  ];
  process.stdout.write(`  ${name.padEnd(13)} ${figures.join(", ")}\n`);
}

/** Stores each shape as soon as it is measured. */
async function measure(): Promise<void> {
  const version = `sherd ${sherdVersion()}`;
  // A wrong name or a missing program is reported before anything is measured.
  const shapes = values.only.split(",").map((name) => {
    const shape = parseShape(name);
    if (shape.kind === "check") versionOf("taskset");
    return { name, shape };
  });
  requireBundle();
  for (const { name, shape } of shapes) {
    process.stdout.write(`${name}\n`);
    const startedMs = performance.now();
    try {
      const loads = await measureShape(shape, plan, report);
      store(out, "scale", { [name]: { ...shape, version, machine: machine(), loads } });
      process.stdout.write(`  took ${Math.round((performance.now() - startedMs) / 1_000)} s\n`);
    } catch (error) {
      process.stderr.write(`${inspect(error)}\n${name} has failed. To repeat it, add --only ${name}\n`);
      process.exitCode = 1;
    }
  }
}

if (!values.render) await measure();
render(out);
