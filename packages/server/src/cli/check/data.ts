import { existsSync } from "node:fs";
import { SherdError } from "../../core/base/index.ts";
import type { Engine, Env } from "../../core/env/index.ts";
import { StoredRows } from "../../core/storage/store/index.ts";
import { usingDirectory } from "../../daemon/data-directory.ts";
import { dataPaths, notDataDirectory } from "../../daemon/identity.ts";
import { lockDirectory } from "../../platform/disk/index.ts";
import { platformEnv } from "../../platform/env.ts";
import { openLevelEngine } from "../../platform/leveldb/index.ts";
import { writeText } from "../../terminal/output.ts";
import { type DataReport, Findings } from "./findings.ts";
import { checkValueIds } from "./shared-ids.ts";
import { StoredValues, type ValuesChecked } from "./stored-values.ts";

/** An error that would stop a node also stops the check. */
const env: Env = platformEnv({
  fatal(error) {
    process.stderr.write(`${error.message}\n`);
    process.exit(2);
  },
  log: (_level, message) => process.stderr.write(`${message}\n`),
  requestIteration: () => undefined,
});

/**
 * Verifies the values in a node's data directory, as of its last flush, and then its log with `checkLogs`. Prints the
 * problems as it finds them.
 */
export async function checkData(
  directory: string,
  checkLogs: (directory: string) => Promise<string[]>,
): Promise<DataReport> {
  const findings = new Findings(writeText);
  const checked = await checkStore(directory, findings);
  for (const problem of await checkLogs(directory)) findings.addLogProblem(problem);
  writeText(findings.summary(checked));
  return findings.report(checked);
}

async function checkStore(directory: string, findings: Findings): Promise<ValuesChecked> {
  const { store } = dataPaths(directory);
  if (!existsSync(store)) throw await usingDirectory(directory, () => notDataDirectory(directory));
  const lock = await lockDirectory(directory).catch((cause: unknown) => {
    if (!(cause instanceof SherdError && cause.code === "SHERD_DATA_IN_USE")) throw cause;
    const advice = "Stop the node first: --data checks only the directory of a stopped node.";
    throw new SherdError(cause.code, cause.detail, { cause, advice });
  });
  try {
    // A check must not compact or rewrite the tables that it examines.
    const engine: Engine = await openLevelEngine(env, { path: store, startPauseMs: Number.POSITIVE_INFINITY });
    try {
      return await checkRows(new StoredRows(env, engine), findings);
    } finally {
      await new Promise<void>((resolve) => engine.close(resolve));
    }
  } finally {
    await lock.release();
  }
}

async function checkRows(rows: StoredRows, findings: Findings): Promise<ValuesChecked> {
  const values = new StoredValues(rows, (problem) => findings.add(problem));
  await values.run();
  await checkValueIds(rows, (problem) => findings.add(problem));
  return values.checked;
}
