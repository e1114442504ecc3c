import { execFileSync } from "node:child_process";
import { closeSync, fdatasyncSync, openSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** The bytes of a process's read system calls, whether or not the page cache served them. */
export const readBytesOf = (pid: number): number => ioCounter(pid, "rchar");
/** The bytes that a process has written to files. */
export const writtenBytesOf = (pid: number): number => ioCounter(pid, "write_bytes");

function ioCounter(pid: number, name: string): number {
  return Number(new RegExp(`^${name}: (\\d+)`, "m").exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

/** The allocated size of all files below the directory. */
export function diskBytesIn(directory: string): number {
  return filesIn(directory).reduce((sum, path) => sum + statSync(path).blocks * 512, 0);
}

/** Drops only these files from the page cache, which needs no privileges. */
export function dropFromPageCache(directory: string): void {
  for (const path of filesIn(directory)) {
    const file = openSync(path, "r");
    // Dirty pages would stay.
    fdatasyncSync(file);
    closeSync(file);
    execFileSync("dd", [`if=${path}`, "iflag=nocache", "count=0", "status=none"]);
  }
}

/** The server must not create or delete files meanwhile. */
function filesIn(directory: string): string[] {
  const paths = readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => join(directory, name));
  return paths.filter((path) => statSync(path).isFile());
}
