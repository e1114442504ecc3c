/** The background deletion of a hash's expired fields. */

import type { Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { type CommandContext, ONE, type Reply, ZERO } from "../../types.ts";
import { forEachWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { HASH } from "../collections/types.ts";
import { Hash } from "./hash-slow-path.ts";

/** Returns the hash at a key if it may have expired fields. Throws if the key's row is not in memory. */
function hashWithExpiredFields(context: CommandContext, slot: Slot, key: Uint8Array): Hash | undefined {
  const row = context.get(slot, key);
  if (row === undefined) abortCommand();
  const hash = row?.kind === HASH.kind ? new Hash(context, slot, key, row) : undefined;
  return hash?.mayHaveExpiredFields === true ? hash : undefined;
}

/**
 * Deletes up to `fieldsMax` expired fields, the earliest first, and replies 1 if more remain. Deleting the last field
 * deletes the key.
 */
export function deleteExpiredFields(context: CommandContext, slot: Slot, key: Uint8Array, fieldsMax: number): Reply {
  const hash = hashWithExpiredFields(context, slot, key);
  if (hash === undefined) return ZERO;
  // The hash's pages are garbage-collected later, so this command need not read them.
  if (hash.isFullyExpired) {
    context.delete(slot, key);
    return ZERO;
  }
  hash.removeExpired(hash.expiredFields(fieldsMax));
  hash.save();
  return hash.mayHaveExpiredFields ? ONE : ZERO;
}

/** Fetches the rows that `deleteExpiredFields` will need, without changing anything. */
export function prefetchExpiredFields(context: CommandContext, slot: Slot, key: Uint8Array, fieldsMax: number): Reply {
  const hash = hashWithExpiredFields(context, slot, key);
  if (hash !== undefined && !hash.isFullyExpired)
    forEachWithPrefetch(hash, hash.expiredFields(fieldsMax), (field) => hash.seek(field));
  return ZERO;
}
