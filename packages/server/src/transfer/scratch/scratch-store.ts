import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { StoreTask } from "../../core/archive/index.ts";
import { MEMORY_BUDGET_BYTES_MIN, memoryBudget } from "../../core/base/index.ts";
import type { Env } from "../../core/env/index.ts";
import { openStore, type Store, StoredRows } from "../../core/storage/store/index.ts";
import { engineLimits, storeLimits } from "../../daemon/budget-wiring.ts";
import { usingDirectory } from "../../daemon/data-directory.ts";
import { IterationScheduler, platformEnv } from "../../platform/env.ts";
import { openLevelEngine } from "../../platform/leveldb/index.ts";
import { availableMemory } from "../../platform/memory.ts";
import { EXIT } from "../../terminal/exit-codes.ts";

const BUDGET = memoryBudget(MEMORY_BUDGET_BYTES_MIN);

export type Cleanups = (() => Promise<void> | void)[];

export interface ScratchStore {
  readonly path: string;
  readonly env: Env;
  readonly store: Store;
  readonly rows: StoredRows;
}

/**
 * Opens a store in a new temporary directory. Adds what must be undone afterwards to `cleanups`, also if it fails.
 * `fill` may put an existing store's files there first. Compactions are then put off, because they would copy them.
 */
export async function openScratchStore(
  purpose: string,
  cleanups: Cleanups,
  fill?: (path: string) => Promise<void>,
): Promise<ScratchStore> {
  const scheduler = new IterationScheduler();
  const env = platformEnv({ fatal, log: warn, requestIteration: scheduler.request });
  const path = await usingDirectory(tmpdir(), () => mkdtempSync(join(tmpdir(), `sherd-${purpose}-`)));
  const remove = (): void => rmSync(path, { recursive: true, force: true });
  process.once("exit", remove);
  cleanups.push(() => {
    process.off("exit", remove);
    remove();
  });
  await fill?.(path);
  const startPauseMs = fill === undefined ? 0 : Number.POSITIVE_INFINITY;
  // The table cache grows only with the data. If it is too small, each lookup of a replay loads an SSTable's index.
  const { tableCacheBytes } = memoryBudget(Math.max(MEMORY_BUDGET_BYTES_MIN, availableMemory().bytes / 2));
  const engine = await openLevelEngine(env, { path, ...engineLimits(BUDGET), tableCacheBytes, startPauseMs });
  // No other release opens this directory.
  engine.setCompression(true);
  cleanups.push(() => {
    scheduler.stop();
    return new Promise<void>((done) => engine.close(done));
  });
  const store = await new Promise<Store>((done) => openStore(env, engine, storeLimits(BUDGET), done));
  scheduler.start(() => store.runIteration());
  return { path, env, store, rows: new StoredRows(env, engine) };
}

export async function runCleanups(cleanups: Cleanups): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}

/** Drives a task. `afterWait` may throw to abandon it. */
export async function runTask<Result>(task: StoreTask<Result>, afterWait?: () => void): Promise<Result> {
  for (;;) {
    const step = task.next();
    if (step.done === true) return step.value;
    await new Promise<void>(step.value);
    afterWait?.();
  }
}

/** An error that would stop a node also stops the command. */
function fatal(error: Error): never {
  process.stderr.write(`${error.message}\n`);
  process.exit(EXIT.error);
}

const warn: Env["log"] = (level, message) => {
  if (level === "warn" || level === "error") process.stderr.write(`${message}\n`);
};
