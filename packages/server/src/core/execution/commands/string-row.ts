import { type Slot, VALUE_BYTES_MAX } from "../../base/index.ts";
import { newRow, type Row, type RowHead, RowKind } from "../../storage/store/index.ts";
import { err, errorReply } from "./errors.ts";
import { type CommandContext, NIL, type Reply } from "./types.ts";

export const WRONG_TYPE: Reply = errorReply("WRONGTYPE", "Operation against a key holding the wrong kind of value");
const TOO_LONG: Reply = err(`string exceeds maximum allowed size (${VALUE_BYTES_MAX} bytes)`);

/** Returns true if a string command can use the row. A missing key counts as an empty string. */
export const isString = (row: RowHead | null): boolean => row === null || row.kind === RowKind.string;

export const bulkOf = (row: Row | null): Reply => (row === null ? NIL : { type: "bulk", bytes: row.payload });

/** Returns an error if an argument is too long to be stored. */
export function valueTooLong(value: Uint8Array): Reply | undefined {
  const { length } = value;
  return length > VALUE_BYTES_MAX
    ? err(`value is ${length} bytes long; at most ${VALUE_BYTES_MAX} are allowed`)
    : undefined;
}

/** Returns an error if a string would grow beyond the maximum length. */
export const growsTooLong = (bytes: number): Reply | undefined => (bytes > VALUE_BYTES_MAX ? TOO_LONG : undefined);

/**
 * Returns a writable copy of the row's payload, padded with zeros to `length`. A payload that the transaction already
 * owns is returned without copying.
 */
export function toChange(context: CommandContext, row: Row | null, length: number): Uint8Array {
  if (row !== null && row.payload.length === length && context.mutablePayloads?.has(row.payload) === true)
    return row.payload;
  const payload = new Uint8Array(length);
  if (row !== null) payload.set(row.payload);
  context.mutablePayloads?.add(payload);
  return payload;
}

/** Stores a payload that `toChange` returned for this row. */
export function putChanged(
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

/** Stores a string, or deletes the key if the expiry has passed. `expiresAtMs` is in log time, and 0 means no TTL. */
export function putString(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  payload: Uint8Array,
  expiresAtMs: number,
): void {
  if (expiresAtMs !== 0 && expiresAtMs <= context.nowMs) context.delete(slot, key);
  else context.put(slot, key, newRow(RowKind.string, expiresAtMs, context.version, payload));
}
