/**
 * The placeholder expiry time, NEVER_MS. It makes SET and DEL read a row that they would otherwise replace unread.
 *
 * SET and DEL are normally blind writes. The in-memory key index tells them whether the key exists and whether it has
 * an expiry time. They read the old row only if the key has one, to see whether that time has passed.
 *
 * Two kinds of values cannot be replaced blindly, even if their key has no TTL:
 * - A value with pages. Only its head row tells which pages to free.
 * - A hash with field TTLs. Only its row tells which record to remove from the field expiry index.
 *
 * Such a row is stored with the expiry time NEVER_MS, which no clock reaches. The key index then needs no second flag.
 * Command handlers never see the placeholder: `RowContext.put` adds it, and the lookups remove it.
 */

import { NEVER_MS, newRow, type Row, type RowMetadata } from "../../../storage/store/index.ts";

/** Returns the row with the placeholder, unless it has a TTL. A TTL already makes writers read the row. */
export const withPlaceholderExpiry = (row: Row): Row =>
  row.expiresAtMs === 0 ? newRow(row.kind, NEVER_MS, row.version, row.payload) : row;

/** Returns a stored row as command handlers see it, with the expiry time 0 if the key has no TTL. */
export const withoutPlaceholderExpiry = <Payload extends RowMetadata["payload"]>(
  row: RowMetadata & { readonly payload: Payload },
): RowMetadata & { readonly payload: Payload } =>
  row.expiresAtMs === NEVER_MS ? newRow<Payload>(row.kind, 0, row.version, row.payload) : row;

/** Whether a result of `Keyspace.expiryOf` is a real TTL, as opposed to 0, NO_ROW or the placeholder. */
export const isTtl = (expiresAtMs: number): boolean => expiresAtMs > 0 && expiresAtMs !== NEVER_MS;
