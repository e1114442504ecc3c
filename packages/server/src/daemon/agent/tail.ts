import { closeSync, fstatSync, openSync, readSync, statSync, writeFileSync } from "node:fs";

/** Returns the last complete lines of a file, up to `bytesMax`. Returns an empty string if the file does not exist. */
export function readTail(path: string, bytesMax: number): string {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "";
    throw error;
  }
  try {
    const { size } = fstatSync(file);
    const from = Math.max(0, size - bytesMax);
    const bytes = Buffer.alloc(size - from);
    const text = bytes.subarray(0, readSync(file, bytes, 0, bytes.length, from)).toString("utf8");
    return from === 0 ? text : text.slice(text.indexOf("\n") + 1);
  } finally {
    closeSync(file);
  }
}

/** Cuts a file of more than `bytesMax` down to its last lines, in place, because another process appends to it. */
export function keepTail(path: string, bytesMax: number, keptBytes: number): void {
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) > bytesMax) writeFileSync(path, readTail(path, keptBytes));
}
