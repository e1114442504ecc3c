import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { filterOfSuite, propertyTestFiles, ROOT } from "./checkout.ts";
import type { Result, Task } from "./round.ts";

const VITEST = join(ROOT, "node_modules", "vitest", "vitest.mjs");
/** Each test has a timeout of its own. This limit ends a run that is stuck outside its tests. */
const RUN_MS_MAX = 90 * 60_000;

/** Runs a long suite, or the property tests with one seed, and writes the output to the file `log`. */
export async function runVitest({ kind, name, propertySeed }: Task, log: string): Promise<Result> {
  const args =
    kind === "suite" ? ["--project=long*", filterOfSuite(name)] : ["--project=*unit", ...propertyTestFiles()];
  const output = openSync(log, "w");
  const child = spawn(process.execPath, [VITEST, "run", ...args], {
    cwd: ROOT,
    env: {
      ...process.env,
      CI: undefined,
      NO_COLOR: "1",
      SHERD_PROPERTY_SEED: kind === "suite" ? `${propertySeed}` : name,
    },
    stdio: ["ignore", output, output],
    timeout: RUN_MS_MAX,
  });
  closeSync(output);
  await once(child, "exit");
  return resultOf(child.exitCode, readFileSync(log, "utf8"));
}

/** Reads the result from the lines that the reporters in `scripts/` print. */
export function resultOf(exitCode: number | null, output: string): Result {
  const closingLine = /^\d+ passed, (\d+) failed$/m.exec(output);
  if (exitCode !== 0 || closingLine?.[1] !== "0") {
    const reason = /^FAILED (?:test\/long\/\S+ > )?(.*)$/m.exec(output)?.[1] ?? "the run failed outside its tests";
    return { status: "failed", reason };
  }
  const skipped = /^skipped: .*? > (.*)$/m.exec(output)?.[1];
  return skipped === undefined
    ? { status: "passed", reason: "" }
    : { status: "incomplete", reason: `skipped ${skipped}` };
}
