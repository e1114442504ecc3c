/** Writes files that only their owner can read. Each appears whole or not at all, and is synced. */
import { chmodSync, existsSync, linkSync, mkdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { syncDirectory, writeFileDurably } from "../daemon/durable-file.ts";
import { readTextFile } from "../platform/text-file.ts";

const PRIVATE = 0o600;
export const EXECUTABLE = 0o700;

export const readSetupFile = (path: string): string => readTextFile(path, { code: "SHERD_CONFIG_INVALID" });

/** Creates the folder if it is missing, but not its parents. */
export function privateFolder(path: string): void {
  if (!existsSync(path)) mkdirSync(path, { mode: EXECUTABLE });
  chmodSync(path, EXECUTABLE);
  syncDirectory(dirname(path));
}

export function replaceFile(path: string, text: string, mode: number = PRIVATE): void {
  // The usual temporary name, NAME.new, could be that of another client's password file.
  writeFileDurably(path, text, { mode, beside: `${path}~${process.pid}` });
  // The umask may have removed some of the owner's permissions.
  chmodSync(path, mode);
}

/** Returns the file's text, after creating the file if it is missing. Unlike a rename, a link never replaces a file. */
export function keepOrCreate(path: string, initialText: () => string): string {
  if (!existsSync(path)) {
    const draft = `${path}~${process.pid}`;
    try {
      replaceFile(draft, initialText());
      linkSync(draft, path);
    } finally {
      rmSync(draft, { force: true });
    }
    syncDirectory(dirname(path));
  }
  return readSetupFile(path);
}
