import type { MemoryRows } from "./rows/memory-rows.ts";
import { expiryAt } from "./rows/row-layout.ts";
import { NEVER_MS } from "./types.ts";

/** The approximate number of rows that are sampled. */
const EXPIRY_SAMPLES_MAX = 1_000;

/** The average expiry of a sample of the rows in memory, or undefined if none of them has a TTL. */
export function averageExpiryOf(rows: MemoryRows): number | undefined {
  let count = 0;
  let sumMs = 0;
  rows.sample(EXPIRY_SAMPLES_MAX, (_keyIndex, block, at) => {
    const expiresAtMs = expiryAt(block.words, at);
    if (expiresAtMs === 0 || expiresAtMs === NEVER_MS) return;
    count += 1;
    sumMs += expiresAtMs;
  });
  return count === 0 ? undefined : sumMs / count;
}
