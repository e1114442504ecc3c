/**
 * data: the work of `sherd export`, `import` and `copy`, which move all keys of a store to a file or to another store.
 *
 * `snapshot` reads the stored rows of a sherd cluster, and `read-rows` decodes them. From any other source, `scan` finds
 * the keys and `read` reads each of them whole or in pages. `write` stores them. `write-file` and `read-file` are the two
 * ends of an export file, and `backups` keeps a directory of such files.
 * A value of any size passes between them as a `ChunkedValue`.
 *
 * Invariants
 * - A key that exists from the start to the end of a transfer is delivered or named as left out, wherever its shard's
 *   leader moves.
 * - The value and the expiry time of a record are from one moment. Different records are only in a snapshot.
 * - A sink receives only complete values, and a target's key never holds a part of one (`staging.ts`).
 * - The data in flight is bounded in bytes, whatever the number and the size of the values (`limits.ts`).
 * - A file gets its name when it is finished, and an incomplete export never replaces a complete one. A file is
 *   validated to its end before any of it is stored.
 *
 * It does not delete keys, follow writes that happen after it has read a key, or parse options.
 */
export * as backups from "./backups.ts";
export { EXPIRY_TOLERANCE_MS } from "./compare.ts";
export { COMPRESSIONS, type Compression, compressionOfName } from "./compression.ts";
export { databasesOf, databasesToRead, totalKeys } from "./databases.ts";
export { digestOf } from "./digest.ts";
export { type ExportSource, openSource, type SourceOptions } from "./export-source.ts";
export { type Extras, NO_EXTRAS } from "./extras.ts";
export { fileError, namingFile, STANDARD } from "./file-errors.ts";
export { describeFunctions, readFunctions, type StoredFunctions, storeFunctions } from "./functions.ts";
export { type Input, openInput } from "./input.ts";
export { SCRIPT_COMMAND_WORDS_MAX, SNAPSHOT_ATTEMPTS_MAX } from "./limits.ts";
export { PageLoader, type PageRef } from "./page-loader.ts";
export { Reader } from "./read.ts";
export { type ExportHandlers, type ExportSummary, readInput } from "./read-file.ts";
export { readRows, type StoredKey } from "./read-rows.ts";
export { readDatabase, readStore } from "./read-store.ts";
export { type DataRecord, type KeyName, LeftOut, type LeftOutKey, type Sink } from "./record.ts";
export { bulksOf, type Command, type Fields, firstError, listOf, textOf, type Word } from "./replies.ts";
export {
  countOfKeys,
  describeLeftOut,
  describeScripts,
  describeUsers,
  describeWritten,
  isComplete,
  pace,
} from "./report.ts";
export { outageOf, type RetryOptions } from "./retrier.ts";
export { scanAllKeys } from "./scan.ts";
export { readScripts, type StoredScripts, storeScripts } from "./scripts.ts";
export { WeightedSemaphore } from "./semaphore.ts";
export { keyInSlot } from "./slot-keys.ts";
export { Source } from "./source.ts";
export { Store } from "./store.ts";
export { type Entry, type Pending, stepsOf } from "./stream-steps.ts";
export { storeUsers } from "./users.ts";
export {
  bytesOfItem,
  ChunkedValue,
  disposeValue,
  fieldExpiryOf,
  type Item,
  type Value,
  withFieldExpiry,
} from "./value.ts";
export { type Existing, Writer } from "./write.ts";
export {
  type ExportFileOptions,
  type ExportFormat,
  INCOMPLETE,
  isReplaceable,
  type WrittenExport,
  writeExport,
} from "./write-file.ts";
