import { existsSync } from "node:fs";
import { SherdError } from "../../core/base/index.ts";
import type { Engine, Env } from "../../core/env/index.ts";
import { StoredRows } from "../../core/store/index.ts";
import { dataPaths } from "../../daemon/identity.ts";
import { lockDirectory } from "../../platform/disk/index.ts";
import { platformEnv } from "../../platform/env.ts";
import { openLevelEngine } from "../../platform/leveldb/index.ts";
import { describeBytes } from "../target/types.ts";
import { checkValueIds } from "./shared-ids.ts";
import { StoredValues, type ValueProblem } from "./stored-values.ts";

/** Further problems are counted but not printed. */
const PRINTED_MAX = 100;

/** An error that would stop a node also stops the check. */
const env: Env = platformEnv({
  fatal(error) {
    process.stderr.write(`${error.message}\n`);
    process.exit(2);
  },
  log: (_level, message) => process.stderr.write(`${message}\n`),
  requestPass: () => undefined,
});

/**
 * Verifies the values in a node's data directory, as of its last flush, and prints the problems. Returns true if there
 * are none.
 */
export async function checkData(directory: string): Promise<boolean> {
  const { store } = dataPaths(directory);
  if (!existsSync(store))
    throw new SherdError("SHERD_CONFIG_INVALID", `${directory} is not the data directory of a node.`);
  const lock = await lockDirectory(directory);
  try {
    // A check must not compact or rewrite the tables that it examines.
    const engine: Engine = await openLevelEngine(env, { path: store, startPauseMs: Number.POSITIVE_INFINITY });
    try {
      return await checkRows(new StoredRows(env, engine));
    } finally {
      await new Promise<void>((resolve) => engine.close(resolve));
    }
  } finally {
    await lock.release();
  }
}

async function checkRows(rows: StoredRows): Promise<boolean> {
  let problems = 0;
  let notes = 0;
  const report = (problem: ValueProblem): void => {
    const isNote = problem.isHarmless === true;
    if (isNote) notes += 1;
    else problems += 1;
    if ((isNote ? notes : problems) <= PRINTED_MAX)
      process.stdout.write(`${isNote ? "note: " : ""}${describeProblem(problem)}\n`);
  };
  const values = new StoredValues(rows, report);
  await values.run();
  await checkValueIds(rows, report);
  const { keys, values: large, pages } = values.checked;
  const looked = `${keys.toLocaleString("en")} keys, ${large.toLocaleString("en")} of them with ${pages.toLocaleString("en")} pages`;
  process.stdout.write(
    problems === 0 ? `ok: ${looked}\n` : `${problems.toLocaleString("en")} problems; checked ${looked}\n`,
  );
  return problems === 0;
}

function describeProblem({ space: { group, database }, slot, key, what }: ValueProblem): string {
  const where = `shard ${group}, database ${database}, slot ${slot}`;
  return key === undefined ? `${where}: ${what}` : `key ${describeBytes(key)} (${where}): ${what}`;
}
