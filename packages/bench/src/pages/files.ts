import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Results as BusyDay } from "../busy-day/results.ts";
import type { Results as LostWrites } from "../lost-writes/tables.ts";
import type { Results as Parts } from "../published/results.ts";
import type { Results as Scale } from "../scale/results.ts";
import type { Reports } from "./reports.ts";

/** Paths are relative to the repository's root, or to the directory that `--out` names. */
export const ROOT: string = fileURLToPath(new URL("../../../../", import.meta.url));

/** The contents of the result files, by the files' names. */
export interface Stored {
  readonly published: Parts;
  readonly scale: Scale;
  readonly reports: Reports;
  readonly "busy-day": BusyDay;
  readonly "lost-writes": LostWrites;
  /** The table that a test of the simulator records. */
  readonly waits: string;
  /** The table that the simulator writes with `--publish`, an empty line, and how it was measured. */
  readonly pauses: string;
}

type JsonFile = Exclude<keyof Stored, "waits" | "pauses">;

const pathOf = (file: JsonFile): string => `packages/bench/results/${file}.json`;

export function write(out: string, path: string, content: string): void {
  mkdirSync(dirname(join(out, path)), { recursive: true });
  writeFileSync(join(out, path), content);
}

export function storedIn(out: string): Stored {
  const read = (file: JsonFile): unknown => {
    const path = join(out, pathOf(file));
    return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : {};
  };
  const waits = readFileSync(`${ROOT}packages/sim/src/request-waits.txt`, "utf8");
  return {
    published: read("published"),
    scale: read("scale"),
    reports: read("reports"),
    "busy-day": read("busy-day"),
    "lost-writes": read("lost-writes"),
    waits,
    pauses: readFileSync(`${ROOT}packages/bench/results/pauses.txt`, "utf8"),
  } as Stored;
}

/** Replaces these results, and keeps the others in their file. */
export function store<File extends JsonFile>(out: string, file: File, results: Stored[File]): void {
  write(out, pathOf(file), `${JSON.stringify({ ...storedIn(out)[file], ...results }, undefined, 2)}\n`);
}
