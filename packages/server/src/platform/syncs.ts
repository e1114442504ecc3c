/**
 * Decides whether this thread syncs its files. Only the threads of a temporary node do not. The state belongs to one
 * thread, so it cannot affect another node in the same program, and no setting, flag or variable leads to it.
 */
import { isMainThread } from "node:worker_threads";
import { assert } from "../core/base/index.ts";

let isSkipping = false;

/** Turns syncs off for the rest of this thread's life. The thread can then open no real data directory. */
export function skipSyncsInThisThread(): void {
  assert(!isMainThread, "only a temporary node's own threads skip syncs");
  isSkipping = true;
}

export const skipsSyncs = (): boolean => isSkipping;
