/**
 * data: the readers and writers of `sherd export`, `import` and `copy`, which transfer all keys of a store to a file or to
 * another store. A store (`store/`) is a sherd cluster, a Redis or a Redis Cluster, as a client sees it.
 *
 * A source delivers each key as a `DataRecord` to a `Sink` (`record.ts`). A value of any size fits in a record, because
 * a `ChunkedValue` spills to a temporary file (`values/`). The sources are:
 * - A cluster snapshot of sherd: `cluster-snapshot/` fetches the stored rows and decodes them.
 * - Any other store: `reading/` lists the keys, and reads each of them, in one transaction or incrementally.
 * - An export file: `export-file/read-file.ts`.
 *
 * The sinks are a store (`writing/`) and an export file (`export-file/write-file.ts`). `backups.ts` manages a directory
 * of export files. Wherever they take a path, it may be an `s3://` URL (`files/`).
 *
 * `types/` has one declaration for each type of value, which says how to read, check, write and compare it. `indexes/`
 * transfers the definitions of search indexes, and `extras/` transfers functions, scripts and users.
 *
 * Invariants
 * - A key that exists throughout a transfer is either delivered or reported as left out, even if its shard's leader
 *   changes.
 * - A source returns the databases and slots that it has completed, and a transfer fails if any are missing
 *   (`coverage.ts`). A file proves the same with its footers.
 * - A Redis counts as read completely only if it was a master throughout (`reading/role-watch.ts`).
 * - A refusal, a missing field or a reply of another form never counts as "empty" or "equal" (`store/replies.ts`).
 * - The value and the expiry time of a record are read atomically. Different records are from the same moment only if
 *   they come from a cluster snapshot.
 * - A search index is created with its whole definition, or is reported by name (`indexes/index-definition.ts`).
 * - A sink receives only complete values, and a key of the target never holds a partial value (`writing/staging.ts`).
 * - The data in flight is bounded in bytes, whatever the number and the size of the values (`limits.ts`).
 * - A file gets its final name only when it is finished, and an incomplete export never replaces a complete one. A file
 *   is validated to its end before any of it is stored, with the parsers of a node (`export-file/line-checks.ts`).
 *
 * This module does not delete keys, follow writes that happen after it has read a key, or parse options.
 */
export * as backups from "./backups.ts";
export { ClusterSnapshot, WITHOUT_SNAPSHOT } from "./cluster-snapshot/cluster-snapshot.ts";
export { PageLoader, type PageRef } from "./cluster-snapshot/page-loader.ts";
export { readRows, type StoredKey } from "./cluster-snapshot/read-rows.ts";
export { readStringRange } from "./cluster-snapshot/value-walk.ts";
export { type Coverage, covering, EVERY_DATABASE, EVERY_SLOT, mustCover } from "./coverage.ts";
export { decodeBytes, encodeBytes, InvalidLine } from "./export-file/json-bytes.ts";
export { type LineChecks, lineChecksFor } from "./export-file/line-checks.ts";
export { linesOf } from "./export-file/lines.ts";
export { type ExportHandlers, type ExportSummary, originOf, readInput } from "./export-file/read-file.ts";
export {
  DOUBTFUL,
  type ExportFileOptions,
  type ExportFormat,
  INCOMPLETE,
  isReplaceable,
  writeExport,
} from "./export-file/write-file.ts";
export {
  describeSnapshot,
  type ExportSource,
  NO_SNAPSHOT_NOTE,
  openSource,
  readExtras,
  type SourceOptions,
  type UnreadExtras,
} from "./export-source.ts";
export { describeSuspension, type Extras, NO_EXTRAS, type Origin } from "./extras/extras.ts";
export { describeFunctions, readFunctions, type StoredFunctions, storeFunctions } from "./extras/functions.ts";
export { CodeCheck, newLua } from "./extras/lua.ts";
export { type StoredScripts, storeScripts } from "./extras/scripts.ts";
export { ownUserOf, restoreUsers, rulesFor, storeUsers } from "./extras/users.ts";
export type { Compression } from "./files/compression.ts";
export { fileError, namingFile, STANDARD } from "./files/file-errors.ts";
export { filesAt, openReadStream } from "./files/index.ts";
export { type Input, openInput } from "./files/input.ts";
export { deleteAlias, indexBehind, updateAlias } from "./indexes/index-aliases.ts";
export {
  type IndexArgs,
  type IndexEntry,
  isSameDefinition,
  nameOfIndex,
  whyIndexRefused,
} from "./indexes/index-definition.ts";
export {
  countOfIndexes,
  describeIndexes,
  INDEXES_BUILDING,
  namesOfIndexes,
  warningsOfIndexes,
} from "./indexes/index-report.ts";
export type { IndexResult } from "./indexes/index-result.ts";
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
} from "./indexes/read-indexes.ts";
export {
  createIndex,
  describeIndexRefusal,
  dropIndex,
  hasField,
  IndexWriter,
  NO_STORED_INDEXES,
  type StoredIndexes,
} from "./indexes/write-indexes.ts";
export { SCRIPT_COMMAND_WORDS_MAX, SNAPSHOT_ATTEMPTS_MAX } from "./limits.ts";
export { Reader } from "./reading/read.ts";
export { readDatabase, readStore } from "./reading/read-store.ts";
export { type RoleOptions, RoleWatch } from "./reading/role-watch.ts";
export { scanAllKeys, showsMovingSlot } from "./reading/scan.ts";
export { Source } from "./reading/source.ts";
export { type DataRecord, type KeyName, KeyTally, LeftOut, type LeftOutKey, type Sink } from "./record.ts";
export {
  countOfKeys,
  describeLeftOut,
  describeNames,
  describeScripts,
  describeUsers,
  describeWritten,
  pace,
  tallyFields,
} from "./report.ts";
export { databasesOf, databasesToRead, totalKeys } from "./store/databases.ts";
export { Info } from "./store/info.ts";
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
} from "./store/replies.ts";
export { OutageTimeout, outageOf, type RetryOptions } from "./store/retrier.ts";
export { compareIdentities, describeUnknownIdentity } from "./store/same-store.ts";
export { keyInSlot } from "./store/slot-keys.ts";
export { Store } from "./store/store.ts";
export { whyItemTooLarge } from "./types/sizes.ts";
export { replicatedDigestOf } from "./types/stream.ts";
export { digestOf, sourceOf, transferTypeOf } from "./types/table.ts";
export type { LeafCheck, ValueCheck } from "./types/transfer-type.ts";
export { Packer } from "./values/packer.ts";
export { addStream, type Entry, idText, type Pending } from "./values/stream-steps.ts";
export {
  asSparse,
  ChunkedValue,
  disposeValue,
  fieldExpiryOf,
  filled,
  type Item,
  scoreText,
  type Value,
  withFieldExpiry,
} from "./values/value.ts";
export { compare, EXPIRY_TOLERANCE_MS } from "./writing/compare.ts";
export { DifferenceFinder } from "./writing/difference-finder.ts";
export { EvictionWatch, evictionLimitOf, mustFitCeiling } from "./writing/eviction.ts";
export { type Existing, nothingWritten, Writer, type Written } from "./writing/write.ts";
