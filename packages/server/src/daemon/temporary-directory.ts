/** Creates and removes the directories of temporary nodes, and keeps them apart from real data directories. */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { lstat, mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { SherdError } from "../core/base/index.ts";
import { lockDirectory, lockHolder } from "../platform/disk/index.ts";
import { skipsSyncs } from "../platform/syncs.ts";

const PREFIX = "sherd-temporary-";
/** This file is written once the directory is locked. It names the host, because a lock is not visible from others. */
const MARKER = "sherd-temporary-node";
const EVERYTHING = { recursive: true, force: true, maxRetries: 3 } as const;

/** The name of every temporary node, and so of its data directory within the temporary directory. */
export const TEMPORARY_NODE_NAME = "node-1";

export const temporaryDataError = (path: string): SherdError =>
  new SherdError("SHERD_DATA_FORMAT", `${path} belongs to a temporary node, which does not sync its writes.`, {
    advice: "Use another directory. To keep the keys of a temporary node, export them while it runs.",
  });

/** Throws unless a real node opens a real directory, or a temporary node a new one in its temporary directory. */
export function checkKindOfDirectory(path: string): void {
  const isTemporary = existsSync(join(dirname(path), MARKER));
  if (!skipsSyncs()) {
    if (isTemporary) throw temporaryDataError(dirname(path));
  } else if (!isTemporary || existsSync(path)) {
    throw new SherdError("SHERD_CONFIG_INVALID", `A temporary node cannot open ${path}.`);
  }
}

export interface TemporaryDirectory {
  readonly path: string;
  /** If the program exits before `release`, calls `stopWriting` and removes the directory. */
  removeAtExit(stopWriting: () => void): void;
  /** Removes the directory. */
  release(): Promise<void>;
}

/** All nodes share one listener, because Node warns about more than ten. */
const exitActions = new Set<() => void>();

function runExitActions(): void {
  for (const action of exitActions) action();
}

/** Creates a private, locked directory. Meanwhile it removes those that killed programs have left behind. */
export async function createTemporaryDirectory(): Promise<TemporaryDirectory> {
  const parent = resolve(tmpdir());
  const path = await mkdtemp(join(parent, PREFIX));
  const lock = await lockDirectory(path).catch(async (error: unknown) => {
    await rm(path, EVERYTHING);
    throw error;
  });
  let atExit = (): void => {};
  const remove = async (): Promise<void> => {
    try {
      await lock.release();
      await removeDirectory(path);
    } finally {
      exitActions.delete(atExit);
      if (exitActions.size === 0) process.off("exit", runExitActions);
    }
  };
  try {
    writeFileSync(join(path, MARKER), hostname());
  } catch (error) {
    await remove();
    throw error;
  }
  const sweep = removeAbandoned(parent).catch(leaveForLater);
  return {
    path,
    removeAtExit: (stopWriting) => {
      atExit = () => {
        stopWriting();
        try {
          rmSync(join(path, TEMPORARY_NODE_NAME), EVERYTHING);
          rmSync(path, EVERYTHING);
        } catch (error) {
          leaveForLater(error);
        }
      };
      if (exitActions.size === 0) process.on("exit", runExitActions);
      exitActions.add(atExit);
    },
    release: async () => void (await Promise.all([remove().catch(leaveForLater), sweep])),
  };
}

/** The marker outlives the data, so that the next start finishes an interrupted removal. */
async function removeDirectory(path: string): Promise<void> {
  await rm(join(path, TEMPORARY_NODE_NAME), EVERYTHING);
  await rm(path, EVERYTHING);
}

async function removeAbandoned(parent: string): Promise<void> {
  for (const name of await readdir(parent)) {
    if (name.startsWith(PREFIX)) await removeIfAbandoned(join(parent, name)).catch(leaveForLater);
  }
}

async function removeIfAbandoned(path: string): Promise<void> {
  const found = await lstat(path);
  if (!found.isDirectory() || found.uid !== (process.getuid?.() ?? found.uid)) return;
  if ((await readFile(join(path, MARKER), "utf8")) !== hostname()) return;
  if ((await lockHolder(path)) === undefined) await removeDirectory(path);
}

/**
 * Ignores an error of the file system. Other programs create and remove these directories at the same time, and what
 * remains is tried again at the next start. It is no reason to fail a test suite.
 */
function leaveForLater(error: unknown): void {
  if ((error as NodeJS.ErrnoException).code === undefined) throw error;
}
