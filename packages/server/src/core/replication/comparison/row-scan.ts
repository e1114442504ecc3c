import { DATABASES, latin1Bytes } from "../../base/index.ts";
import { type ComparedRange, fieldExpiryOf } from "../../execution/state-machine/index.ts";
import {
  classOfRaw,
  decodeRawRow,
  listedHashOf,
  type RawRow,
  type RawRows,
  RowClass,
  successor,
} from "../../storage/store/index.ts";
import type { RangeDigest } from "../messages/index.ts";
import { costOf, END_POSITION, extendHash, hashOf, positionOf } from "./row-hash.ts";
import type { Task } from "./types.ts";

/** Reads like `PinnedRows.raw`. */
export type ReadRows = (database: number, from: Uint8Array, to: Uint8Array | undefined) => Task<RawRows>;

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
      if (classOfRaw(row) === RowClass.fieldExpiry && (yield* isStale(read, database, row))) continue;
      const rowHash = hashOf(database, row);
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

/** Whether a row of the field expiry index is known to be stale. Equal replicas may have different stale rows. */
function* isStale(read: ReadRows, database: number, indexRow: RawRow): Task<boolean> {
  const listed = listedHashOf(indexRow);
  if (listed === undefined || !indexRow.isValid) return false;
  const { rows, corruption } = yield* read(database, listed.key, successor(listed.key));
  const [hash] = rows;
  if (corruption !== undefined || hash?.isValid === false) return false;
  return hash === undefined || fieldExpiryOf(decodeRawRow(hash).row ?? null) !== listed.expiresAtMs;
}
