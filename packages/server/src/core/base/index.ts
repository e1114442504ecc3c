/**
 * base: the utilities that all other folders use.
 *
 * - Shared definitions: id types (`ids.ts`), hash slots (`slots.ts`), format levels (`level.ts`) and error codes
 *   (`errors.ts`).
 * - Limits: `limits.ts` has those that several folders share. Next to it are the limits on the size of requests
 *   (`request-limits.ts`, `large-requests.ts`), on values (`string-limits.ts`), on CPU time (`work-limits.ts`) and on
 *   memory (`memory-budget.ts`).
 * - Helpers: assertions, byte readers and writers, CRC-32, Redis glob patterns, latency histograms, seeded random
 *   numbers, a token bucket and a rate-limited log.
 *
 * Invariants
 * - This folder imports nothing from other folders.
 * - Every limit is a named constant. It is defined next to the code that it limits, or here if several folders share
 *   it.
 * - Every `SherdError` has a code and advice in `errors.ts`. Ordinary error replies, such as WRONGTYPE, are not listed
 *   there.
 *
 * This folder does no I/O, reads no clock, and knows nothing about shards.
 */

export { appended } from "./append-buffer.ts";
export { assert, InvariantViolation, isMarkedFatal, markFatal, unreachable } from "./assert.ts";
export { BatchSize } from "./batch-size.ts";
export {
  ByteReader,
  ByteWriter,
  bytesEqual,
  compareBytes,
  concatBytes,
  copyPart,
  EMPTY_BYTES,
  putU32BigEndian,
  ShortInput,
  u16At,
  u32At,
  u64At,
} from "./bytes.ts";
export { cachedChecksum } from "./checksum-cache.ts";
export { counterStart, setCounterSource } from "./counter-start.ts";
export { COVERAGE_PROBES, type CoverageProbe, coverageProbe, observeCoverage } from "./coverage-probes.ts";
export { crc32 } from "./crc32.ts";
export * from "./database-set.ts";
export { digitsOf, putDigits } from "./digits.ts";
export { DurationHistogram } from "./duration-histogram.ts";
export { type ErrorCode, errorCatalogue, SherdError } from "./errors.ts";
export { Glob } from "./glob.ts";
export { hashTagOfSlot } from "./hash-tags.ts";
export * from "./ids.ts";
export { canRetainWithoutCopy, markImmutable } from "./immutable-buffers.ts";
export { failsJsonChecksum, withJsonChecksum } from "./json-checksum.ts";
export * from "./large-requests.ts";
export {
  isFrozenLevel,
  isOlderLevel,
  isServedLevel,
  LEVEL_1,
  LEVEL_2,
  LEVEL_3,
  LEVEL_4,
  LEVEL_5,
  LEVEL_6,
  LEVEL_7,
  LEVEL_8,
  LEVEL_NEWEST,
  LEVEL_SERVED_MIN,
  LEVELS,
  type Level,
} from "./level.ts";
export * from "./limits.ts";
export * from "./lsn.ts";
export { median } from "./median.ts";
export * from "./memory-budget.ts";
export { RateLimitedLog } from "./rate-limited-log.ts";
export * from "./request-limits.ts";
export { firstLevelOf, NEWEST_RULES, type Rule, type Rules, rulesAt } from "./rules.ts";
export { SeededRandom } from "./seeded-random.ts";
export { ALL_SLOTS, SlotSet } from "./slot-set.ts";
export {
  DATABASES,
  databaseOf,
  hashSlotOf,
  hasMultiSlotFlag,
  isInRange,
  type SlotRange,
  withDatabaseNumber,
  withMultiSlotFlag,
} from "./slots.ts";
export { BumpAllocator, smallBytes, smallCopy } from "./small-buffers.ts";
export { inRanges, repeat, runToEnd, type Steps, sortedInSteps } from "./steps.ts";
export * from "./string-limits.ts";
export { keyOfMapKey, latin1, latin1Bytes, latin1Part, mapKeyOf, utf8, utf8Bytes } from "./text.ts";
export { TokenBucket } from "./token-bucket.ts";
export { GIB, KIB, MIB } from "./units.ts";
export * from "./work-limits.ts";
export { REFERENCED_BYTES_MIN, ZeroCopyWriter } from "./zero-copy-writer.ts";
