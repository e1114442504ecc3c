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
export { COMPRESSIONS, type Compression, compressionOfName } from "./compression.ts";
export { databasesOf, totalKeys } from "./databases.ts";
export { type ExportSource, openSource, type SourceOptions } from "./export-source.ts";
export { type Extras, NO_EXTRAS } from "./extras.ts";
export { namingFile, STANDARD } from "./file-errors.ts";
export { describeFunctions, readFunctions, type StoredFunctions, storeFunctions } from "./functions.ts";
export { SNAPSHOT_ATTEMPTS_MAX } from "./limits.ts";
export { PageLoader, type PageRef } from "./page-loader.ts";
export { readExport } from "./read-file.ts";
export { readRows, type StoredKey } from "./read-rows.ts";
export { readDatabase, readStore } from "./read-store.ts";
export type { Sink } from "./record.ts";
export {
  countOfKeys,
  describeLeftOut,
  describeScripts,
  describeUsers,
  describeWritten,
  isComplete,
  pace,
} from "./report.ts";
export type { RetryOptions } from "./retrier.ts";
export { readScripts, type StoredScripts, storeScripts } from "./scripts.ts";
export { Store } from "./store.ts";
export { storeUsers } from "./users.ts";
export { type Existing, Writer } from "./write.ts";
export {
  type ExportFileOptions,
  type ExportFormat,
  INCOMPLETE,
  isReplaceable,
  type WrittenExport,
  writeExport,
} from "./write-file.ts";
