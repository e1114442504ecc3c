/**
 * scratch: temporary stores in which the command line replays logs, and the reading of their keys, scripts and functions.
 * `stopped/` and `restore/` use them.
 *
 * It does not decide what is replayed.
 */

export { describeExtras, extrasOf } from "./extras.ts";
export { type Cleanups, openScratchStore, runCleanups, runTask, type ScratchStore } from "./scratch-store.ts";
export { leaveOutUnknown, readStoredKeys } from "./stored-keys.ts";
