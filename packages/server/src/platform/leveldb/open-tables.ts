import { existsSync, readFileSync } from "node:fs";

const LIMITS = "/proc/self/limits";
/**
 * The limit on open files that is assumed where the system does not report it. Node raises the limit when it starts.
 */
const OPEN_FILES_ASSUMED = 8_192;
/** The descriptors that are left for 10,000 RESP clients, and for gRPC clients, peers and the write-ahead log. */
const OTHER_FILES = 12_000;
/** LevelDB allows no more. */
const OPEN_TABLES_MAX = 50_000;

/** Returns the number of SSTables that may be open. They get at least a quarter of the process's descriptors. */
export function openTablesMax(openFilesMax: number = openFilesLimit()): number {
  return Math.min(OPEN_TABLES_MAX, Math.max(Math.floor(openFilesMax / 4), openFilesMax - OTHER_FILES));
}

function openFilesLimit(): number {
  if (!existsSync(LIMITS)) return OPEN_FILES_ASSUMED;
  return Number(/^Max open files\s+(\d+)/m.exec(readFileSync(LIMITS, "utf8"))?.[1] ?? OPEN_FILES_ASSUMED);
}
