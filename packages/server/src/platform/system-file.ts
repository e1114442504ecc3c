import { readFileSync } from "node:fs";

/**
 * Returns the text of a file in /proc or /sys, or an empty string if it cannot be read. Other systems lack these files,
 * a sandbox may deny them, and a program with a file capability may not read all of its own. They serve only for
 * tuning, so the caller must have a safe default.
 */
export function systemFileText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
