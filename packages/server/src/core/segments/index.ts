/**
 * segments: the data structure of a search index (docs/formats/indexes.md). An index is a list of immutable segments,
 * each with a set of dead documents. A segment consists of blocks, which form *sections*: dictionaries from terms to
 * documents, and columns with a value for each document.
 *
 * `SegmentBuilder` makes a segment from documents, `merge` makes one from others, and `search` evaluates a query.
 * All three are coroutines (`Work`), which yield to let their caller pause them or read blocks.
 *
 * Invariants
 * - A search's result depends only on the live documents, and not on how they are divided into segments.
 * - Only a segment's header has to stay in memory. Directories and filters are blocks like any other.
 *
 * This folder does not store or cache blocks, decide when to merge, or know where documents come from.
 */
export { type DocumentRow, SegmentBuilder } from "./builder.ts";
export { BytesTable, hashOf } from "./bytes-table.ts";
export { DeadSet } from "./dead-set.ts";
export { DictionaryWriter } from "./dictionary-writer.ts";
export { hitsOf, withExpiredFields, withoutKeys, withoutSlots } from "./documents.ts";
export { IntegerList } from "./lists.ts";
export type { SearchMemory } from "./matching/matcher.ts";
export { type Merged, merge } from "./merge.ts";
export { matchingAmong, type SegmentSearch, search, searchAll } from "./search.ts";
export {
  CorruptSegment,
  liveCountOf,
  MemoryBlocks,
  readHeader,
  Segment,
  type SegmentHeader,
  type SegmentOptions,
  type SegmentState,
  writeHeader,
} from "./segment.ts";
export { tagsIn } from "./tags.ts";
export { Scores } from "./text/scores.ts";
export { newVectorKernel, PlainKernel, SimdKernel, type VectorKernel } from "./vectors/kernel.ts";
export type { Wait, Work } from "./work.ts";
