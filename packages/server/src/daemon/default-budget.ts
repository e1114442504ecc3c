import { MEMORY_BUDGET_BYTES_MIN } from "../core/base/index.ts";
import { type AvailableMemory, availableMemory } from "../platform/memory.ts";

const MIB = 1024 * 1024;
/** A container's limit also covers the supervisor and the kernel's page cache for the node's files. */
const PART_OF_LIMIT = 3 / 4;
/** A host also runs other programs. */
const PART_OF_HOST = 1 / 2;

/**
 * Returns the default memory budget for each of `nodes` nodes on this host. If `cacheMib` is set, the budget is at
 * least so large that a row cache of that size fits.
 */
export function defaultMemoryMib(
  nodes: number,
  cacheMib: number | undefined,
  { bytes, isLimit }: AvailableMemory = availableMemory(),
): number {
  const shareMib = (bytes * (isLimit ? PART_OF_LIMIT : PART_OF_HOST)) / nodes / MIB;
  return Math.floor(Math.max(shareMib, MEMORY_BUDGET_BYTES_MIN / MIB + 1.5 * (cacheMib ?? 0)));
}
