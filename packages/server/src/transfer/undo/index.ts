/**
 * undo: gives the keys that were written in a window, or flushed, their earlier state back in the live cluster
 * (docs/inside/archive.md#undo).
 *
 * Invariants
 * - A key that a client has written after the window is not changed, whatever it holds now.
 * - Each key changes atomically, in a transaction that watches it. The log is read after the WATCH, and no transaction
 *   is sent twice.
 * - The logs are the only record of progress, so an undo may be killed at any time, and two may run at once.
 * - Memory grows only by a fingerprint for each selected key that was written. Names and values stay on disk.
 *
 * It does not undo changes of functions, scripts, users or settings, and does not print or handle signals.
 */
export { KeyWindows } from "./key-windows.ts";
export type { UndoReport } from "./report.ts";
export { undo } from "./undo.ts";
export type { UndoTarget } from "./window.ts";
