import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { SherdError } from "../core/base/index.ts";

/**
 * Resolves a path that a user gave. `~/` means the home directory even where no shell has expanded it: in a file, in an
 * environment variable, or after `--data=`. A relative path is resolved against `directory`, by default the working
 * directory.
 *
 * An existing file with the literal name takes precedence, so that data created there by an earlier start is found
 * again.
 */
export function userPath(text: string, directory?: string): string {
  const from = (path: string): string => (directory === undefined ? path : resolve(directory, path));
  if (existsSync(from(text))) return from(text);
  // Copied paths, and environment files with Windows line endings, often carry stray whitespace.
  const path = text.trim();
  if (path !== "~" && !path.startsWith("~/")) return from(path);
  return join(homeDirectory(path), path.slice(1));
}

function homeDirectory(path: string): string {
  let cause: unknown;
  try {
    const home = homedir();
    if (home !== "") return home;
  } catch (error) {
    cause = error;
  }
  const why = "the user of this process has no home directory, so give the full path";
  throw new SherdError("SHERD_CONFIG_INVALID", `${path}: ${why}.`, { cause });
}
