import type { Slot } from "../../../base/index.ts";
import type { RowKind, RowMetadata } from "../row.ts";
import type { KeyCursor, ScannedKey } from "../types.ts";

/** Comparing a byte of a key and converting it to text costs about as much as copying this many bytes. */
export const KEY_BYTE_WORK = 16;

/** A class, because an expiry is a large number (docs/inside/speed.md). */
export class FoundKey implements ScannedKey {
  readonly slot: Slot;
  readonly key: string;
  readonly expiresAtMs: number;
  readonly kind: RowKind | undefined;
  readonly row: RowMetadata | undefined;

  constructor(slot: number, key: string, expiresAtMs: number, kind?: RowKind, row?: RowMetadata) {
    this.slot = slot as Slot;
    this.key = key;
    this.expiresAtMs = expiresAtMs;
    this.kind = kind;
    this.row = row;
  }
}

/** In place of an expiry, this marks a tombstone of the memtable, or a row of the engine that is corrupt. */
export const NOT_A_KEY = -1;

/** The start of a slot comes before all of its keys. */
export function comparePositions(one: KeyCursor, other: KeyCursor): number {
  if (one.slot !== other.slot) return one.slot - other.slot;
  if (one.key === other.key) return 0;
  return other.key !== undefined && (one.key === undefined || one.key < other.key) ? -1 : 1;
}

/** Whether `bytes[from, to)` starts with the latin1 text. */
export function startsWith(bytes: Uint8Array, from: number, to: number, text: string): boolean {
  if (to - from < text.length) return false;
  for (let i = 0; i < text.length; i += 1) if (bytes[from + i] !== text.charCodeAt(i)) return false;
  return true;
}
