import { MEMORY_BUDGET_BYTES_MIN } from "../core/base/index.ts";
import { type AvailableMemory, availableMemory } from "../platform/memory.ts";

const MIB = 1024 * 1024;
/** A container's limit also covers the supervisor and the kernel's page cache for the node's files. */
const CONTAINER_LIMIT_FRACTION = 3 / 4;
/** A host also runs other programs. */
const HOST_MEMORY_FRACTION = 1 / 2;

/**
 * Returns the default memory budget for each of `nodes` nodes on this host. If `cacheMib` is set, the budget is at
 * least so large that a row cache of that size fits.
 */
export function defaultMemoryMib(
  nodes: number,
  cacheMib: number | undefined,
  { bytes, isLimit }: AvailableMemory = availableMemory(),
): number {
  const shareMib = (bytes * (isLimit ? CONTAINER_LIMIT_FRACTION : HOST_MEMORY_FRACTION)) / nodes / MIB;
  return Math.floor(Math.max(shareMib, MEMORY_BUDGET_BYTES_MIN / MIB + 1.5 * (cacheMib ?? 0)));
}
