/**
 * The Bloom filter of a dictionary. All bits of a term are in one block, so a lookup reads one block, and the filter
 * need not fit into memory.
 */

import { mixed } from "./bytes-table.ts";
import type { IntegerList } from "./lists.ts";
import type { SegmentWriter } from "./segment.ts";
import { STEP_COST, STEP_ITEMS, type Work } from "./work.ts";

/** About one in 700 lookups of a missing term then reads a block of the dictionary. */
const BITS_PER_TERM = 14;
const PROBES = 7;

export const filterBlockOf = (hash: number, blockCount: number): number => Math.floor((hash / 2 ** 32) * blockCount);

const bitOf = (block: Uint8Array, first: number, probe: number): number =>
  ((first + Math.imul(probe, (first >>> 17) | (first << 15))) >>> 1) % (8 * block.length);

export function mayContain(block: Uint8Array, hash: number): boolean {
  const first = mixed(hash);
  for (let probe = 0; probe < PROBES; probe += 1) {
    const bit = bitOf(block, first, probe);
    if (((block[bit >>> 3] as number) & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

function addTo(blocks: readonly Uint8Array[], hashes: IntegerList, from: number, to: number): void {
  for (let at = from; at < to; at += 1) {
    const block = blocks[filterBlockOf(hashes.at(at), blocks.length)] as Uint8Array;
    const first = mixed(hashes.at(at));
    for (let probe = 0; probe < PROBES; probe += 1) {
      const bit = bitOf(block, first, probe);
      block[bit >>> 3] = (block[bit >>> 3] as number) | (1 << (bit & 7));
    }
  }
}

/** Returns the numbers of the filter's blocks, which are consecutive. */
export function* writeFilter(writer: SegmentWriter, hashes: IntegerList): Work<number[]> {
  const bytes = Math.ceil((hashes.length * BITS_PER_TERM) / 8);
  const count = Math.ceil(bytes / writer.options.blockBytes);
  const blocks = Array.from({ length: count }, () => new Uint8Array(Math.ceil(bytes / count)));
  for (let from = 0; from < hashes.length; from += STEP_ITEMS) {
    addTo(blocks, hashes, from, Math.min(hashes.length, from + STEP_ITEMS));
    yield STEP_COST;
  }
  return blocks.map((block) => writer.append(block));
}
