/**
 * data: the work of `sherd export`, `import` and `copy`, which move all keys of a store to a file or to another store.
 *
 * `scan` finds the keys, `read` reads each of them whole or in pages, and `write` stores them. `write-file` and
 * `read-file` are the two ends of an export file. A value of any size passes between them as a `ChunkedValue`.
 *
 * Invariants
 * - A key that exists from the start to the end of a transfer is delivered or named as left out, wherever its shard's
 *   leader moves.
 * - The value and the expiry time of a record are from one moment. Different records are not.
 * - A sink receives only complete values, and a target's key never holds a part of one (`staging.ts`).
 * - The data in flight is bounded in bytes, whatever the number and the size of the values (`limits.ts`).
 * - A file gets its name when it is finished, and an incomplete export never replaces a complete one. A file is
 *   validated to its end before any of it is stored.
 *
 * It does not delete keys, follow writes that happen after it has read a key, or parse options.
 */
export { databasesOf, totalKeys } from "./databases.ts";
export { STANDARD } from "./file-errors.ts";
export { describeFunctions, readFunctions, type StoredFunctions, storeFunctions } from "./functions.ts";
export { readExport } from "./read-file.ts";
export { readDatabase, readStore } from "./read-store.ts";
export type { Sink } from "./record.ts";
export { countOfKeys, describeLeftOut, describeScripts, describeWritten, isComplete, pace } from "./report.ts";
export type { RetryOptions } from "./retrier.ts";
export { readScripts, type StoredScripts, storeScripts } from "./scripts.ts";
export { Store } from "./store.ts";
export { type Existing, Writer } from "./write.ts";
export { writeExport } from "./write-file.ts";
