import { accessSync, constants, existsSync, readdirSync, rmSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { type ClusterId, SherdError } from "../core/base/index.ts";
import { DirectoryLevels, type NodeAddresses } from "../core/replication/cluster/index.ts";
import { PEERS_FILE } from "../core/transport/index.ts";
import type { ClusterFile } from "../planning/cluster-file.ts";
import { belongsToVolume, lockDirectory } from "../platform/disk/index.ts";
import { explainPermissionError } from "../platform/owner.ts";
import { skipsSyncs } from "../platform/syncs.ts";
import { ensureDirectory, syncDirectory, TEMP_SUFFIX, writeFileDurably } from "./durable-file.ts";
import {
  asMember,
  atNextStart,
  checkForeign,
  dataPaths,
  type Identity,
  isBootstrapped,
  isMember,
  LOCK_DIRECTORY,
  openIdentity,
  writeIdentity,
} from "./identity.ts";
import type { StartProgress } from "./start-progress.ts";
import { checkKindOfDirectory } from "./temporary-directory.ts";

/** The directory holds all values and password hashes, so other users of the host must not read it. */
const PRIVATE = 0o700;

/** The contents of `run.json`. */
export interface RunFile {
  readonly pid: number;
  readonly startedAtMs: number;
  /** Undefined until the node is ready. */
  readonly readyAtMs?: number | undefined;
  /** What an operator must do before the node can become ready. */
  readonly waitsFor?: string | undefined;
  readonly progress?: StartProgress | undefined;
  readonly addresses: NodeAddresses;
}

/** A data directory that is locked for this process. */
export interface DataDirectory {
  readonly path: string;
  readonly identity: Identity;
  /** The current format levels. `identity.levels` keeps their values from the start. */
  readonly levels: DirectoryLevels;
  /** True if the directory has never been part of a cluster. */
  readonly isNew: boolean;
  /** Durably records that an existing cluster has admitted the node, and returns the new identity. */
  recordAdmission(cluster: ClusterId): Identity;
  /** Durably replaces the bootstrap plan of a new directory. */
  recordPlan(plan: Identity["plan"]): void;
  /** Durably increments the boot counter for another start within this process, and returns the new identity. */
  incrementBootCounter(): Identity;
  /** Durably drops the ids of all starts. Those of an outdated identity would make the peers refuse the node as a copy. */
  forgetStarts(): void;
  /** Updates `run.json`, which tells operators and scripts which process serves this directory, and on which ports. */
  writeRunFile(changes: Partial<RunFile>): void;
  /** Adds the progress to the run file. A copy keeps the disk busy, so this does not block. */
  writeProgress(progress: StartProgress): Promise<void>;
  release(): Promise<void>;
}

/**
 * Locks the directory, creates or validates it, and increments its boot counter. Throws coded errors (see
 * `identity.ts`).
 */
export async function openDataDirectory(
  directory: string,
  file: ClusterFile | undefined,
  name: string,
): Promise<DataDirectory> {
  const path = resolve(directory);
  return usingDirectory(path, async () => {
    checkAccess(path);
    checkKindOfDirectory(path);
    checkForeign(path);
    ensureDirectory(dirname(path));
    ensureDirectory(path, { mode: PRIVATE });
    const lock = await lockDirectory(path);
    try {
      const opened = openIdentity(path, file, name);
      let identity = opened;
      let run: Partial<RunFile> = { pid: process.pid };
      const write = (changed: Identity): Identity => {
        try {
          writeIdentity(path, changed);
        } catch (error) {
          throw directoryError(path, error);
        }
        identity = changed;
        return changed;
      };
      return {
        path,
        identity: opened,
        isNew: !isMember(opened) && !isBootstrapped(path),
        levels: new DirectoryLevels(opened.levels, (levels) => void write({ ...identity, levels })),
        recordAdmission: (cluster) => {
          discardBootstrapAttempt(path);
          return write(asMember(identity, cluster));
        },
        recordPlan: (plan) => {
          discardBootstrapAttempt(path);
          write({ ...identity, plan });
        },
        incrementBootCounter: () => write(atNextStart(identity)),
        forgetStarts: () => void write({ ...identity, starts: [] }),
        writeRunFile: (changes) => {
          run = { ...run, ...changes };
          writeFileDurably(dataPaths(path).runFile, `${JSON.stringify(run, undefined, 2)}\n`);
        },
        writeProgress: async (progress) => {
          const { runFile } = dataPaths(path);
          await writeFile(runFile + TEMP_SUFFIX, `${JSON.stringify({ ...run, progress }, undefined, 2)}\n`, {
            flush: !skipsSyncs(),
          });
          await rename(runFile + TEMP_SUFFIX, runFile);
        },
        release: () => lock.release(),
      };
    } catch (error) {
      await lock.release();
      throw error;
    }
  });
}

/**
 * Deletes what a failed bootstrap has left in the directory, so that the node can join as a new member.
 *
 * A node with a new directory tries to bootstrap if it reaches no member of the cluster, and is refused once it does
 * reach one. At that point it has neither voted nor acknowledged anything. But its replicas and its saved peers have
 * the ids from the cluster file, which a new member must not use.
 */
function discardBootstrapAttempt(path: string): void {
  const { log, store } = dataPaths(path);
  for (const directory of [log, store]) {
    for (const name of readdirSync(directory))
      if (!belongsToVolume(name)) rmSync(join(directory, name), { recursive: true });
    syncDirectory(directory);
  }
  rmSync(join(path, PEERS_FILE), { force: true });
}

/**
 * Throws the file system's error for the first file or directory that this process may not use. Permissions are checked
 * up front, because the write-ahead log and the engine would report them as disk failures. A file that is only read, or
 * replaced by a rename, needs only read permission.
 */
function checkAccess(path: string, folder = ""): void {
  const directory = join(path, folder);
  if (!existsSync(directory)) return;
  accessSync(directory, constants.R_OK | constants.W_OK | constants.X_OK);
  // Stale lock sockets are deleted regardless of their owner.
  if (folder === LOCK_DIRECTORY) return;
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (belongsToVolume(entry.name)) continue;
    const written = folder === "log" || folder === "logs" || entry.name === "LOCK";
    if (entry.isDirectory()) checkAccess(path, join(folder, entry.name));
    else accessSync(join(directory, entry.name), constants.R_OK | (written ? constants.W_OK : 0));
  }
}

/** Runs `action` and converts file system errors (EACCES, ENOSPC, ENOTDIR) to coded errors that name the directory. */
export async function usingDirectory<T>(path: string, action: () => T | Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    throw directoryError(path, error);
  }
}

function directoryError(path: string, error: unknown): unknown {
  const { code, message } = error as NodeJS.ErrnoException;
  if (error instanceof SherdError || code === undefined) return error;
  if (code === "ENOSPC" || code === "EDQUOT") {
    return new SherdError("SHERD_DISK_FULL", `${path}: ${message}.`, { cause: error });
  }
  const owners = explainPermissionError(error, path);
  if (owners !== undefined) {
    const missing = existsSync(path) ? "" : `${path} cannot be created: `;
    return new SherdError("SHERD_DATA_OWNER", `${missing}${owners}.`, { cause: error });
  }
  return new SherdError("SHERD_CONFIG_INVALID", `The data directory ${path} cannot be used: ${message}.`, {
    cause: error,
  });
}
