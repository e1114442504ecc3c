/**
 * driver: `transfer(source, selection, sink)`, which moves the keys for export, import, copy, backup and restore.
 *
 * Invariants
 * - A source of slots proves that it has read all of them before the sink finishes.
 * - The report lists every problem, whether or not the command treats it as a failure.
 *
 * It does not print, handle signals or choose exit codes. Commands that are replayed (`../replay`) do not pass through it.
 */
export { copySource } from "./copy-source.ts";
export { findDifferences } from "./differences.ts";
export { fileSink, mayHaveKeys } from "./file-sink.ts";
export { describeFirstKeys, KeyList } from "./key-list.ts";
export { type KeySet, readKeySet } from "./key-set.ts";
export { isPartial, KeyFilter, namesKeys, type Selection } from "./selection.ts";
export { fileSource, openedSource, withSource } from "./sources.ts";
export { storeSink } from "./store-sink.ts";
export { transfer } from "./transfer.ts";
export type { Monitor, Problem, TransferReport, TransferSink, TransferSource } from "./types.ts";
