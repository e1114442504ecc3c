import { rulesAt, type Slot } from "../../../../base/index.ts";
import { abortCommand, CommandAborted, nextExpiryOf } from "../../../../storage/btree/index.ts";
import { RowKind, type RowMetadata } from "../../../../storage/store/index.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import type { Transaction } from "../../machinery/arguments/transaction-format.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { type CommandContext, type Reply } from "../../types.ts";
import { Hash } from "../hashes/hash-slow-path.ts";

/**
 * Returns the version that WATCH records for a key, or 0 if the key does not exist. One script can write a key in two
 * databases with the same row version, so SWAPDB counts as a write of every key in both.
 */
export function versionOf(
  context: Pick<CommandContext, "lastSwapOf" | "versionOffsetOf" | "noteVersionRead">,
  slot: Slot,
  row: RowMetadata | null,
): number {
  if (row === null) return 0;
  context.noteVersionRead?.(row);
  return Math.max(row.version, context.lastSwapOf(slot)) + (context.versionOffsetOf?.(slot) ?? 0);
}

/**
 * Returns the time at which the next field of a hash expires, or 0 if none will. A field expires without a write, so
 * the version does not show it. Returns undefined if rows are not in memory.
 */
function nextFieldExpiry(context: CommandContext, slot: Slot, key: Uint8Array): number | undefined {
  const row = context.get(slot, key);
  if (!row) return undefined;
  const firstMs = nextExpiryOf(row.payload);
  if (context.isUnexpired(firstMs, slot)) return firstMs;
  try {
    return new Hash(context, slot, key, row).nextLiveExpiryMs;
  } catch (error) {
    if (error instanceof CommandAborted) return undefined;
    throw error;
  }
}

/**
 * Runs WATCH on the shard. The reply has the version of each key. From format level 3 on, up to three more integers
 * follow, and trailing ones are omitted if they are not needed:
 * 1. the earliest time at which a field of a watched hash expires, or 0;
 * 2. a version since which the missing keys have not existed, or 0 if that is unknown;
 * 3. how often the slots of the missing keys have moved to another shard, in total.
 */
export function watch(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): Reply {
  const items: Reply[] = [];
  let isComplete = true;
  let untilMs = Number.POSITIVE_INFINITY;
  let absentSince: number | undefined;
  let moves = 0;
  // The coordinator has no history, so it reports that it does not know.
  const reportsAbsence = context.history !== undefined || context.databases !== undefined;
  for (const key of keys) {
    const row = context.metadata(slot, key);
    if (row === undefined) isComplete = false;
    else items.push(integer(versionOf(context, slotFor(slot, key), row)));
    if (!rulesAt(context.level).watchesIndirectChanges) continue;
    if (row === null && reportsAbsence) {
      absentSince = Math.max(absentSince ?? 0, context.history?.absentSince(slotFor(slot, key), key) ?? 0);
      moves += context.history?.movesOf(slotFor(slot, key)) ?? 0;
    }
    if (row?.kind !== RowKind.hash) continue;
    const expiryMs = nextFieldExpiry(context, slot, key);
    if (expiryMs === undefined) isComplete = false;
    else if (expiryMs > 0) untilMs = Math.min(untilMs, expiryMs);
  }
  if (absentSince !== undefined) items.push(integer(Number.isFinite(untilMs) ? untilMs : 0), integer(absentSince));
  else if (Number.isFinite(untilMs)) items.push(integer(untilMs));
  if (moves > 0) items.push(integer(moves));
  return isComplete ? { type: "array", items } : abortCommand();
}

/** Returns true if no watched key has changed, or undefined if that depends on rows that are not in memory. */
export function isUnchanged(
  context: CommandContext,
  slot: Slot,
  { watched, watchedUntilMs }: Transaction,
): boolean | undefined {
  // The time does not tell which key it belongs to, so it counts unless expiry is suspended for all of them.
  for (const { database } of watched)
    if (!context.isUnexpired(watchedUntilMs, database === undefined ? slot : context.slotIn(database, slot)))
      return false;
  let isKnown = true;
  for (const { key, version, database } of watched) {
    const at = database === undefined ? slot : context.slotIn(database, slot);
    const row = context.metadata(at, key);
    if (row === undefined) isKnown = false;
    else if (versionOf(context, slotFor(at, key), row) !== version) return false;
  }
  return isKnown ? true : undefined;
}
