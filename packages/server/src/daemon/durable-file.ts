import * as nodeFs from "node:fs";
import { dirname } from "node:path";
import { skipsSyncs } from "../platform/syncs.ts";

/** The subset of `node:fs` in use. Tests replace it to simulate a crash between any two calls. */
export type FileSystem = Pick<
  typeof nodeFs,
  | "closeSync"
  | "existsSync"
  | "fsyncSync"
  | "mkdirSync"
  | "openSync"
  | "readdirSync"
  | "readFileSync"
  | "renameSync"
  | "writeSync"
>;

/** The suffix of the temporary file. An interrupted write can leave such a file behind. */
export const TEMP_SUFFIX = ".new";

/**
 * Atomically replaces a small file. After a crash the file has either its old or its new content, because the temporary
 * file is synced before the rename, and the directory is synced before this function returns.
 */
export function writeFileDurably(
  path: string,
  text: string,
  {
    fs = nodeFs,
    mode = 0o644,
    beside = path + TEMP_SUFFIX,
  }: { readonly fs?: FileSystem; readonly mode?: number; readonly beside?: string } = {},
): void {
  const file = fs.openSync(beside, "w", mode);
  try {
    const bytes = Buffer.from(text);
    for (let at = 0; at < bytes.length; ) at += fs.writeSync(file, bytes, at);
    if (!skipsSyncs()) fs.fsyncSync(file);
  } finally {
    fs.closeSync(file);
  }
  renameDurably(beside, path, fs);
}

/** Like `writeFileDurably`, for a file that only its owner may read. */
export const writePrivateFile = (path: string, text: string): void => writeFileDurably(path, text, { mode: 0o600 });

/** Renames an already synced file within its directory, and syncs the directory. */
export function renameDurably(from: string, to: string, fs: FileSystem = nodeFs): void {
  fs.renameSync(from, to);
  syncDirectory(dirname(to), fs);
}

/**
 * Creates a directory and its parents, and syncs the parent of each. The parent of an existing directory is synced too,
 * because a killed process may have created it without a sync, and a power failure could still undo that. `mode`
 * applies only if the directory itself is created.
 */
export function ensureDirectory(
  path: string,
  { fs = nodeFs, mode = 0o777 }: { readonly fs?: FileSystem; readonly mode?: number } = {},
): void {
  const parent = dirname(path);
  if (fs.existsSync(path)) {
    try {
      syncDirectory(parent, fs);
    } catch (error) {
      // This process may not be allowed to read the parent of a mount point or of a directory that root created.
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "EACCES" && code !== "EPERM") throw error;
    }
    return;
  }
  ensureDirectory(parent, { fs });
  try {
    fs.mkdirSync(path, { mode });
  } catch (error) {
    // Several nodes on one host may create their common parent concurrently.
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
  syncDirectory(parent, fs);
}

export function syncDirectory(path: string, fs: FileSystem = nodeFs): void {
  // Windows cannot open a directory. Its file system journals directory changes instead.
  if (process.platform === "win32" || skipsSyncs()) return;
  const directory = fs.openSync(path, "r");
  try {
    fs.fsyncSync(directory);
  } finally {
    fs.closeSync(directory);
  }
}
