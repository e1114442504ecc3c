/**
 * What the string commands share: testing a row's type, size limits, and writing a string. `string-pages.ts` handles
 * the strings that are too long for one row.
 */

import {
  LEVEL_2_VALUE_BYTES_MAX,
  type Level,
  type Rules,
  rulesAt,
  type Slot,
  STRING_BYTES_MAX,
} from "../../../../base/index.ts";
import { newRow, type Row, RowKind, type RowMetadata } from "../../../../storage/store/index.ts";
import { err } from "../../machinery/replies/errors.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { pagedIfLarge, readString } from "../../machinery/runtime/string-pages.ts";
import { type CommandContext, type CommandSpec, NIL, type Reply } from "../../types.ts";

/** Returns true if a string command can use the row. A missing key counts as an empty string. */
export const isStringOrMissing = (row: RowMetadata | null): boolean =>
  row === null || row.kind === RowKind.string || row.kind === RowKind.pagedString;

/** Returns the reply of GET. The caller must have checked the row with `isStringOrMissing`. */
export function bulkOf(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null): Reply {
  return row === null ? NIL : { type: "bulk", bytes: orAbort(readString(context, slot, key, row)) };
}

export const stringBytesMaxOf = (rules: Rules): number =>
  rules.hasLargeStrings ? STRING_BYTES_MAX : LEVEL_2_VALUE_BYTES_MAX;

/** The maximum length of a string at a format level. */
export const stringBytesMaxAt = (level: Level): number => stringBytesMaxOf(rulesAt(level));

/**
 * Declares the argument checks of a command whose limits follow from the maximum length of a string. That length is
 * lower below format level 3, so `check` receives it as `bytesMax`.
 */
export const checksWithLimit = (
  check: (args: readonly Uint8Array[], bytesMax: number) => Reply | undefined,
): Required<Pick<CommandSpec, "check">> => ({
  check: (args, rules) => check(args, stringBytesMaxOf(rules)),
});

/** Returns an error if an argument is too long to be stored. */
export const valueTooLong = ({ length }: Uint8Array, bytesMax: number): Reply | undefined =>
  length > bytesMax ? err(`value is ${length} bytes long; at most ${bytesMax} are allowed`) : undefined;

/** The checks of a command whose second argument is a value to store. */
export const CHECK_VALUE: ReturnType<typeof checksWithLimit> = checksWithLimit((args, bytesMax) =>
  valueTooLong(args[1] as Uint8Array, bytesMax),
);

/** Returns an error if a string would grow beyond the maximum length. */
export const growsTooLong = (bytes: number, bytesMax: number): Reply | undefined =>
  bytes > bytesMax ? err(`string exceeds maximum allowed size (${bytesMax} bytes)`) : undefined;

/**
 * Returns a copy of the row's payload that the caller may change, padded with zeros to `length`. In a transaction, a
 * payload that an earlier command has created is returned without copying (`mutablePayloads`).
 */
export function writablePayload(context: CommandContext, row: Row | null, length: number): Uint8Array {
  if (row !== null && row.payload.length === length && context.mutablePayloads?.has(row.payload) === true)
    return row.payload;
  const payload = new Uint8Array(length);
  if (row !== null) payload.set(row.payload);
  context.mutablePayloads?.add(payload);
  return payload;
}

/** Stores a payload that `writablePayload` returned for this row. */
export function putWritablePayload(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row | null,
  payload: Uint8Array,
): void {
  if (row === null || payload !== row.payload)
    putString(context, slot, key, payload, row === null ? 0 : row.expiresAtMs);
  // The payload was changed in place. It is charged as if it had been written.
  else context.charge(payload.length);
}

/** Stores a string, or deletes the key if the expiry time has already passed. An expiry time of 0 means no TTL. */
export function putString(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  payload: Uint8Array,
  expiresAtMs: number,
): void {
  if (expiresAtMs !== 0 && expiresAtMs <= context.expiryCutoffMs(slot)) context.delete(slot, key);
  else
    context.put(
      slot,
      key,
      pagedIfLarge(context, slot, key, newRow(RowKind.string, expiresAtMs, context.version, payload)),
    );
}
