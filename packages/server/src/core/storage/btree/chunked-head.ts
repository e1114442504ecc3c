/**
 * The head row of a JSON document in chunks (docs/formats/values.md). Its only root is a page map of the chunks, which
 * is all that the code that copies, moves and frees pages needs. Like that of a large string, it ends with the length
 * and a page size, which is 0 here.
 */

import { assert, ByteWriter, u32At } from "../../base/index.ts";
import { CHUNKS_MAX, type Chunk } from "../../json/index.ts";
import { isInlineBlob } from "./blob-head.ts";
import { type EncodedChanges, FIRST_PAGE, HAS_UNSHARED_ID, HAS_VALUE_ID, ID_AND_NEXT_PAGE_BYTES } from "./head-row.ts";
import { allocatePage, copyOf } from "./page-allocator.ts";
import { byteWithBit, emptyPageMap, hasBit, offsetOfBit } from "./page-map.ts";

const EMPTY_MAP = emptyPageMap(0, FIRST_PAGE);
const MAP_BYTES = offsetOfBit(CHUNKS_MAX);
/** The map follows the flags, the value id, the next page number, the number of trees and the map's length. */
const MAP_AT: number = 1 + ID_AND_NEXT_PAGE_BYTES + 1 + 2;
const SUMMARY_BYTES = 12;
const out = new ByteWriter(1_024);

export interface StoredChunk extends Chunk {
  readonly page: number;
}

export const isChunkedBlob = (head: Uint8Array): boolean => !isInlineBlob(head) && head[head.length - 1] === 0;

/** Returns the chunks in the order of the text, without their bytes. */
export function chunksOf(head: Uint8Array): StoredChunk[] {
  const chunks: StoredChunk[] = [];
  for (let at = MAP_AT + MAP_BYTES; at + SUMMARY_BYTES < head.length; at += SUMMARY_BYTES) {
    const summary = {
      length: u32At(head, at + 1),
      state: head[at + 5] as number,
      depth: head[at + 6] as number,
      lowestDepth: head[at + 7] as number,
      commas: u32At(head, at + 8),
    };
    chunks.push({ summary, page: FIRST_PAGE + (head[at] as number), bytes: undefined });
  }
  return chunks;
}

/** Returns the changes that replace the chunks `before` of a value. New chunks get the lowest free page numbers. */
export function encodeChunks(id: number, before: readonly StoredChunk[], after: readonly Chunk[]): EncodedChanges {
  assert(after.length <= CHUNKS_MAX, "small chunks are merged");
  const map = allocatePage(MAP_BYTES);
  map.set(EMPTY_MAP);
  const use = (bit: number): void => {
    map[offsetOfBit(bit)] = byteWithBit(map, bit);
  };
  for (const { page } of after) if (page !== undefined) use(page - FIRST_PAGE);
  const pages = new Map<number, Uint8Array | null>();
  for (const { page } of before) if (!hasBit(map, page - FIRST_PAGE)) pages.set(page, null);
  out.reset();
  out.u8(HAS_VALUE_ID | HAS_UNSHARED_ID);
  out.u64(id);
  out.u32(0);
  out.u8(1);
  out.u16(MAP_BYTES);
  out.bytes(map);
  let [free, length] = [0, 0];
  for (const { summary, page, bytes } of after) {
    if (page === undefined) {
      while (hasBit(map, free)) free += 1;
      use(free);
      pages.set(FIRST_PAGE + free, bytes as Uint8Array);
    }
    out.u8(page === undefined ? free : page - FIRST_PAGE);
    out.u32(summary.length);
    out.u8(summary.state);
    out.u8(summary.depth);
    out.u8(summary.lowestDepth);
    out.u32(summary.commas);
    length += summary.length;
  }
  out.u32(length);
  out.u8(0);
  const payload = copyOf(out.view());
  payload.set(map, MAP_AT);
  return { payload, id, pages, edits: [], unlinked: [] };
}
