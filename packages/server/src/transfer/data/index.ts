/**
 * data: the readers and writers of `sherd export`, `import` and `copy`, which transfer all keys of a store to a file or to
 * another store. A store (`store.ts`) is a sherd cluster, a Redis or a Redis Cluster, as a client sees it.
 *
 * A source delivers each key as a `DataRecord` to a `Sink` (`record.ts`). A value of any size fits in a record, because
 * a `ChunkedValue` spills to a temporary file. The sources are:
 * - A cluster snapshot of sherd: `cluster-snapshot.ts` fetches the stored rows, and `read-rows.ts` decodes them.
 * - Any other store: `scan.ts` lists the keys, and `read.ts` reads each of them, in one transaction or incrementally.
 * - An export file: `read-file.ts`.
 *
 * The sinks are a store (`write.ts`) and an export file (`write-file.ts`). `backups.ts` manages a directory of export
 * files. Wherever they take a path, it may be an `s3://` URL (`files/`).
 *
 * `types/` has one declaration for each type of value, which says how to read, check, write and compare it.
 *
 * Invariants
 * - A key that exists throughout a transfer is either delivered or reported as left out, even if its shard's leader
 *   changes.
 * - A source returns the databases and slots that it has completed, and a transfer fails if any are missing
 *   (`coverage.ts`). A file proves the same with its footers.
 * - A refusal, a missing field or a reply of another form never counts as "empty" or "equal" (`info.ts`, `replies.ts`).
 * - The value and the expiry time of a record are read atomically. Different records are from the same moment only if
 *   they come from a cluster snapshot.
 * - A search index is created with its whole definition, or is reported by name (`index-definition.ts`).
 * - A sink receives only complete values, and a key of the target never holds a partial value (`staging.ts`).
 * - The data in flight is bounded in bytes, whatever the number and the size of the values (`limits.ts`).
 * - A file gets its final name only when it is finished, and an incomplete export never replaces a complete one. A file
 *   is validated to its end before any of it is stored, with the parsers of a node (`line-checks.ts`).
 *
 * This module does not delete keys, follow writes that happen after it has read a key, or parse options.
 */
export * as backups from "./backups.ts";
export { ClusterSnapshot } from "./cluster-snapshot.ts";
export { EXPIRY_TOLERANCE_MS } from "./compare.ts";
export type { Compression } from "./compression.ts";
export { type Coverage, covering, EVERY_DATABASE, EVERY_SLOT, mustCover } from "./coverage.ts";
export { databasesOf, databasesToRead, totalKeys } from "./databases.ts";
export { DeliveredKeys } from "./delivered-keys.ts";
export {
  describeNoSnapshot,
  describeSnapshot,
  type ExportSource,
  noSnapshot,
  openSource,
  readExtras,
  type SourceOptions,
  type UnreadExtras,
} from "./export-source.ts";
export { describeSuspension, type Extras, NO_EXTRAS, type Origin } from "./extras.ts";
export { fileError, namingFile, STANDARD } from "./file-errors.ts";
export { filesAt, openReadStream } from "./files/index.ts";
export { describeFunctions, readFunctions, type StoredFunctions, storeFunctions } from "./functions.ts";
export { deleteAlias, indexBehind, updateAlias } from "./index-aliases.ts";
export { type IndexArgs, type IndexEntry, isSameDefinition, nameOfIndex, whyIndexRefused } from "./index-definition.ts";
export {
  countOfIndexes,
  describeIndexes,
  INDEXES_BUILDING,
  namesOfIndexes,
  warningsOfIndexes,
} from "./index-report.ts";
export { Info } from "./info.ts";
export { type Input, openInput } from "./input.ts";
export { encodeBytes } from "./json-bytes.ts";
export { SCRIPT_COMMAND_WORDS_MAX, SNAPSHOT_ATTEMPTS_MAX } from "./limits.ts";
export { type LineChecks, lineChecksFor } from "./line-checks.ts";
export { CodeCheck, newLua } from "./lua.ts";
export { PageLoader, type PageRef } from "./page-loader.ts";
export { Reader } from "./read.ts";
export { type ExportHandlers, type ExportSummary, originOf, readInput } from "./read-file.ts";
export {
  type Ask,
  type FoundIndexes,
  isUnknownIndex,
  type LeftOutIndex,
  listIndexes,
  NO_INDEXES,
  ONLY_DATABASE_0,
  readIndex,
  readIndexes,
  serversOf,
  type UnreadIndexes,
} from "./read-indexes.ts";
export { readRows, type StoredKey } from "./read-rows.ts";
export { readDatabase, readStore } from "./read-store.ts";
export { type DataRecord, type KeyName, type KeyTally, LeftOut, type LeftOutKey, type Sink } from "./record.ts";
export {
  bulksOf,
  type Command,
  fieldsOf,
  firstError,
  isUnknownCommand,
  listOf,
  requireInteger,
  requireList,
  SHERD_HELLO,
  textOf,
  unexpectedReply,
  type Word,
} from "./replies.ts";
export {
  countOfKeys,
  describeLeftOut,
  describeScripts,
  describeUsers,
  describeWritten,
  pace,
} from "./report.ts";
export { OutageTimeout, outageOf, type RetryOptions } from "./retrier.ts";
export { compareIdentities, describeUnknownIdentity } from "./same-store.ts";
export { scanAllKeys } from "./scan.ts";
export { type StoredScripts, storeScripts } from "./scripts.ts";
export { WeightedSemaphore } from "./semaphore.ts";
export { keyInSlot } from "./slot-keys.ts";
export { Source } from "./source.ts";
export { Store } from "./store.ts";
export { addStream, type Entry, idText, type Pending } from "./stream-steps.ts";
export { whyItemTooLarge } from "./types/sizes.ts";
export { digestOf, sourceOf, transferTypeOf } from "./types/table.ts";
export type { LeafCheck, ValueCheck } from "./types/transfer-type.ts";
export { ownUserOf, rulesFor, storeUsers } from "./users.ts";
export {
  ChunkedValue,
  disposeValue,
  fieldExpiryOf,
  filled,
  type Item,
  scoreText,
  type Value,
  withFieldExpiry,
} from "./value.ts";
export { readStringRange } from "./value-walk.ts";
export { type Existing, nothingWritten, Writer, type Written } from "./write.ts";
export {
  type ExportFileOptions,
  type ExportFormat,
  INCOMPLETE,
  isReplaceable,
  writeExport,
} from "./write-file.ts";
export {
  createIndex,
  describeIndexRefusal,
  dropIndex,
  hasField,
  IndexWriter,
  NO_STORED_INDEXES,
  type StoredIndexes,
} from "./write-indexes.ts";
