/** What RENAME, COPY and MOVE share. */

import type { Steps } from "../../../../base/index.ts";
import { newRow, type Row } from "../../../../storage/store/index.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { alwaysInSteps, beforeCommit, type StepFields } from "../../machinery/runtime/steps.ts";
import { pagedIfLarge } from "../../machinery/runtime/string-pages.ts";
import type { CommandContext } from "../../types.ts";
import type { Location, StoredValue } from "../../value-types/stored-type.ts";
import { prepareCopy, writeCopy } from "../collections/copy.ts";

/**
 * Copies the pages of a value for the key `to`, and returns the row for that key. The caller must already have looked up
 * both keys, and must write them without another pause.
 */
export function* copyValue({ context, slot, key, row }: StoredValue, to: Location): Steps<Row> {
  const copy = yield* prepareCopy(context, slotFor(slot, key), row, slotFor(to.slot, to.key));
  beforeCommit(context, slot, key);
  beforeCommit(context, to.slot, to.key);
  return rowFor(context, to, writeCopy(context, copy));
}

/** Returns the row with which this command stores a value under another key. */
export const rowFor = (context: CommandContext, { slot, key }: Location, { kind, expiresAtMs, payload }: Row): Row =>
  pagedIfLarge(context, slot, key, newRow(kind, expiresAtMs, context.version, payload));

/** Returns the fields for the declaration of a command that calls `copyValue`. */
export const copying = (
  inSteps: Parameters<typeof alwaysInSteps>[0],
): StepFields & { readonly pausesInTransaction: true } => ({ ...alwaysInSteps(inSteps), pausesInTransaction: true });
