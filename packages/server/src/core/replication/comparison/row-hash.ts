/**
 * Which rows are compared, how they are hashed, and where a range ends (docs/formats/store.md). Nodes of different
 * releases must agree on all of this, so it belongs to the format level, and a change needs a rule.
 */

import { DATABASES, latin1, u32At } from "../../base/index.ts";
import type { RowPosition } from "../../execution/state-machine/index.ts";
import {
  checksumOfRaw,
  classOfRaw,
  contentOfRaw,
  nameOfRaw,
  type RawRow,
  RowClass,
} from "../../storage/store/index.ts";

export const FIRST_POSITION: RowPosition = "\0";
export const END_POSITION: RowPosition = String.fromCharCode(DATABASES);

/** Positions are logged, so they have only the start of a long key. */
const POSITION_KEY_BYTES_MAX = 256;
/** The fixed work for a row takes about as long as reading this many bytes. */
const ROW_COST_BYTES_MIN = 1024;

export const positionOf = (database: number, { key }: RawRow): RowPosition =>
  String.fromCharCode(database) + latin1(key.subarray(0, POSITION_KEY_BYTES_MAX));

/** The sizes of system rows may differ between equal replicas, so they do not count. */
export const costOf = (row: RawRow): number =>
  classOfRaw(row) === RowClass.system
    ? ROW_COST_BYTES_MIN
    : Math.max(ROW_COST_BYTES_MIN, row.key.length + row.value.length);

/** The system rows of which only the first bytes are compared, by their names up to the first colon. */
const COMPARED_BYTES: ReadonlyMap<string, number> = new Map([
  // These are not written by entries.
  ["arriving", 0],
  ["damage", 0],
  ["kept", 0],
  ["forced", 0],
  ["size", 0],
  ["terms", 0],
  // The Raft membership follows, whose lists have no defined order.
  ["applied", 25],
  // Stored replies are left out. Their encoding is not unique, and two releases may have worded an error differently.
  ["session", 37],
  ["client-session", 37],
  ["kept-reply", 25],
  ["kept-piece", 0],
]);

/** A counter of zero means the same as a missing row. */
const COUNTERS = /^(count:|expiring|with-ends)/;

/** Returns a hash of 53 bits, or undefined for a row that may differ between equal replicas. */
export function hashOf(database: number, row: RawRow): number | undefined {
  const rowClass = classOfRaw(row);
  // The store's copy of the applied index adds nothing to the system row `applied`.
  if (rowClass === RowClass.applied) return undefined;
  const seed = hashBytes(row.key, database);
  if (rowClass !== RowClass.system) return join(checksumOfRaw(row), hashBytes(row.value, seed));
  const name = latin1(nameOfRaw(row));
  const length = COMPARED_BYTES.get(name.split(":", 1)[0] as string);
  const content = contentOfRaw(row).subarray(0, length);
  if (length === 0 || (COUNTERS.test(name) && content.every((byte) => byte === 0))) return undefined;
  return join(hashBytes(content, ~seed), hashBytes(content, seed));
}

/** Returns the hash of a range after one more row. An empty range has the hash 0. */
export const extendHash = (range: number, row: number): number =>
  join(mix(Math.floor(range / 2 ** 32) ^ range, Math.floor(row / 2 ** 32)), mix(range, row));

const join = (high: number, low: number): number => (high >>> 11) * 2 ** 32 + (low >>> 0);

/** A bijection in either argument, so a single changed word always changes the result. */
function mix(state: number, word: number): number {
  const first = Math.imul(state ^ word, 0x85eb_ca6b);
  const second = Math.imul(first ^ (first >>> 15), 0xc2b2_ae35);
  return second ^ (second >>> 16);
}

/** The row's CRC alone would not do: it is the same for all values of one length that end with their own CRC. */
function hashBytes(bytes: Uint8Array, seed: number): number {
  let hash = mix(mix(seed, 1), bytes.length);
  let at = 0;
  for (; at + 4 <= bytes.length; at += 4) hash = mix(hash, u32At(bytes, at));
  for (; at < bytes.length; at += 1) hash = mix(hash, bytes[at] as number);
  return hash;
}
