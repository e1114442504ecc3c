import { ROW_CACHE_BYTES_DEFAULT, ROW_CACHE_BYTES_MAX } from "../core/base/index.ts";
import { memoryBytes } from "../platform/memory.ts";

/**
 * The fraction of the host's memory for the row cache. About as much again is needed for unflushed rows and for
 * connections, and the rest is left to the operating system.
 */
const PART = 1 / 4;
const MIB = 1024 * 1024;

/** Returns the default row cache size for each of `nodes` nodes on this host. */
export function cacheMibFor(nodes: number, memory: number = memoryBytes()): number {
  const bytes = Math.min(ROW_CACHE_BYTES_MAX, Math.max(ROW_CACHE_BYTES_DEFAULT, (memory * PART) / nodes));
  return Math.floor(bytes / MIB);
}
