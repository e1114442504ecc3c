import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "../soak/checkout.ts";
import { chartOf } from "./chart.ts";
import { readRecords } from "./records.ts";
import { runEndurance } from "./run.ts";
import { judge } from "./verdict.ts";

/** In a shorter run, the warm-up would end before the caches, the store and the archive have filled. */
const MINUTES_MIN = 15;

const USAGE = `Usage: npm run endurance -- [options]

Runs three nodes, an archiver and a proxy under a steady load, and fails if a resource keeps growing or data is lost.

Options:
  --minutes N     The duration of the load (default and minimum: ${MINUTES_MIN}).
  --samples FILE  Run nothing, and judge the samples of an earlier or unfinished run.
  --chart FILE    Also draw the samples as an SVG image.
  --help          Print this text.`;

/** Prints the verdict, and returns whether the run has passed. */
function report(samplesPath: string, chartPath: string | undefined): boolean {
  const records = readRecords(samplesPath);
  const findings = judge(records);
  console.log("Three values are the medians, or the steps, of the three periods after the warm-up.");
  for (const { subject, measured, fault } of findings)
    console.log(`${subject.padEnd(40)} ${measured}${fault === undefined ? "" : `  FAULT: ${fault}`}`);
  if (chartPath !== undefined) writeFileSync(chartPath, chartOf(records));
  const hasPassed = findings.every(({ fault }) => fault === undefined);
  console.log(hasPassed ? "The run has passed." : "The run has failed.");
  return hasPassed;
}

async function main(): Promise<boolean> {
  const { values } = parseArgs({
    options: {
      minutes: { type: "string", default: `${MINUTES_MIN}` },
      samples: { type: "string" },
      chart: { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    console.log(USAGE);
    return true;
  }
  if (values.samples !== undefined) return report(values.samples, values.chart);
  const minutes = Number(values.minutes);
  if (!(Number.isFinite(minutes) && minutes >= MINUTES_MIN))
    throw new RangeError(`--minutes must be a number of at least ${MINUTES_MIN}.`);
  mkdirSync(join(ROOT, "tmp"), { recursive: true });
  const directory = mkdtempSync(join(ROOT, "tmp", "endurance-"));
  const [cluster, samplesPath] = [join(directory, "cluster"), join(directory, "samples.jsonl")];
  console.log(`Writing ${samplesPath} for ${minutes} minutes. A failed run leaves its data and logs in ${cluster}.`);
  await runEndurance(cluster, samplesPath, minutes * 60);
  const hasPassed = report(samplesPath, values.chart);
  if (hasPassed) rmSync(cluster, { recursive: true });
  return hasPassed;
}

// A signal's default action would skip the exit handler that ends the archiver.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
const hasPassed = await main().catch((error: Error) => console.error(error.message));
// The clients would reconnect for ever, so the process must exit explicitly.
process.stdout.write("", () => process.exit(hasPassed === true ? 0 : 1));
