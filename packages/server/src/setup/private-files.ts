/** Writes files that only their owner can read. Each appears whole or not at all, and is synced. */
import { randomBytes } from "node:crypto";
import { chmodSync, existsSync, linkSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { syncDirectory } from "../daemon/durable-file.ts";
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

function write(path: string, text: string, mode: number, publish: (from: string, to: string) => void): void {
  const beside = `${path}.${randomBytes(4).toString("hex")}.new`;
  try {
    writeFileSync(beside, text, { flag: "wx", mode, flush: true });
    // The umask may have removed some of the owner's permissions.
    chmodSync(beside, mode);
    publish(beside, path);
  } finally {
    rmSync(beside, { force: true });
  }
  syncDirectory(dirname(path));
}

export function replaceFile(path: string, text: string, mode: number = PRIVATE): void {
  write(path, text, mode, renameSync);
}

/** Returns the file's text, after creating the file if it is missing. Unlike a rename, a link never replaces a file. */
export function keepOrCreate(path: string, initialText: () => string): string {
  if (!existsSync(path)) write(path, initialText(), PRIVATE, linkSync);
  return readSetupFile(path);
}
