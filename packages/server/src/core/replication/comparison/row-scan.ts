import { DATABASES, latin1Bytes } from "../../base/index.ts";
import { type ComparedRange, fieldExpiryOf } from "../../execution/state-machine/index.ts";
import { decodeRawRow, listedHashOf, type RawRow, type RawRows, successor } from "../../storage/store/index.ts";
import type { RangeDigest } from "../messages/index.ts";
import { costOf, END_POSITION, extendHash, hashOf, positionOf } from "./row-hash.ts";
import type { Task } from "./types.ts";

/** Reads like `PinnedRows.raw`. */
export type ReadRows<Wait = void> = (
  database: number,
  from: Uint8Array,
  to: Uint8Array | undefined,
) => Generator<Wait, RawRows, void>;

/**
 * Hashes a range, and passes each compared row to `visit`. Replicas with equal rows stop after the same row. If their
 * hashes differ, so does a row before the lowest `end`.
 */
export function* scanRange(
  read: ReadRows,
  { from, to = END_POSITION, bytesMax }: Omit<ComparedRange, "id">,
  visit?: (database: number, row: RawRow, rowHash: number) => void,
): Task<RangeDigest> {
  let [hash, rows, bytes] = [0, 0, 0];
  let corruption: RangeDigest["corruption"];
  /** The position of the row that has reached `bytesMax`. Long keys can share it, and belong to the same range. */
  let lastPosition: string | undefined;
  let database = from.charCodeAt(0);
  let start: Uint8Array = latin1Bytes(from.slice(1));
  while (database < DATABASES && database <= to.charCodeAt(0)) {
    const found = yield* read(database, start, database === to.charCodeAt(0) ? latin1Bytes(to.slice(1)) : undefined);
    if (found.corruption !== undefined) return { hash, rows, end: to, corruption: "unreadable" };
    for (const row of found.rows) {
      const rowHash = yield* comparedHashOf(read, database, row);
      if (rowHash !== undefined && lastPosition !== undefined && positionOf(database, row) !== lastPosition)
        return { hash, rows, end: positionOf(database, row), corruption };
      if (!row.isValid) corruption = "checksum";
      if (rowHash === undefined) continue;
      visit?.(database, row, rowHash);
      hash = extendHash(hash, rowHash);
      rows += 1;
      bytes += costOf(row);
      if (bytes >= bytesMax) lastPosition = positionOf(database, row);
    }
    if (found.complete) database += 1;
    start = found.complete ? new Uint8Array(0) : successor((found.rows.at(-1) as RawRow).key);
  }
  return { hash, rows, end: to, corruption };
}

/** Like `hashOf`, but also leaves out a row of the field expiry index that is known to be stale. */
export function* comparedHashOf<Wait>(
  read: ReadRows<Wait>,
  database: number,
  row: RawRow,
): Generator<Wait, number | undefined, void> {
  const rowHash = hashOf(database, row);
  const listed = listedHashOf(row);
  if (listed === undefined || !row.isValid) return rowHash;
  const { rows, corruption } = yield* read(database, listed.key, successor(listed.key));
  const [primary] = rows;
  if (corruption !== undefined || primary?.isValid === false) return rowHash;
  const isStale = primary === undefined || fieldExpiryOf(decodeRawRow(primary).row ?? null) !== listed.expiresAtMs;
  return isStale ? undefined : rowHash;
}
