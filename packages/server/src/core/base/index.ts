/**
 * base: what every other part stands on.
 *
 * Assertions, coded errors, byte readers and writers, branded ids, a checksum, Redis' patterns, histograms of durations,
 * complaints at a bounded rate, and the limits that several folders share.
 *
 * Invariants
 * - Imports nothing from other folders.
 * - Every limit has its name and its reason beside what it limits, or here if folders share it; code never writes such a
 *   number.
 * - Every error a person can meet has its code and its advice in `errors.ts`.
 *
 * It does not: do I/O, keep time, or know what a shard is.
 */
export { assert, InvariantViolation, unreachable } from "./assert.ts";
export { BatchSize } from "./batch-size.ts";
export {
  ByteReader,
  ByteWriter,
  bytesEqual,
  compareBytes,
  concatBytes,
  copyPart,
  EMPTY_BYTES,
  putWord,
  ShortInput,
  u16At,
  u32At,
  u64At,
} from "./bytes.ts";
export { Complaints } from "./complaints.ts";
export { crc32 } from "./crc32.ts";
export { digitsOf, putDigits } from "./digits.ts";
export { DurationHistogram } from "./duration-histogram.ts";
export { type ErrorCode, errorCatalogue, SherdError } from "./errors.ts";
export { Glob } from "./glob.ts";
export { appended, hasOwnBuffer, neverChanges } from "./growing.ts";
export * from "./ids.ts";
export { LendingWriter } from "./lending-writer.ts";
export { LEVEL_2, LEVEL_3, LEVEL_FIRST, LEVEL_NEWEST, type Level } from "./level.ts";
export * from "./limits.ts";
export { MARKS, type Mark, mark, observeMarks } from "./marks.ts";
export { DATABASES, databaseOf, hashSlotOf, inAnySlots, inDatabase, saysAnySlots } from "./slots.ts";
export { Pieces, smallBytes, smallCopy } from "./small-buffers.ts";
export { latin1, latin1Bytes, utf8, utf8Bytes } from "./text.ts";
export * from "./work-limits.ts";
