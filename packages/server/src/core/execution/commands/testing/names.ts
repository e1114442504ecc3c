import { databaseOf, latin1, latin1Bytes, type Slot } from "../../../base/index.ts";
import type { Row, ScannedKey } from "../../../storage/store/index.ts";
import { slotOfKey } from "../index.ts";

/** Returns the name of a row in a test's map. Outside database 0, a character above 0xff is prepended to the key. */
export const nameIn = (database: number, key: string): string =>
  database === 0 ? key : String.fromCharCode(0x100 + database) + key;

export const nameOf = (slot: Slot, key: Uint8Array): string => nameIn(databaseOf(slot), latin1(key));

export const databaseIn = (name: string): number => (name.charCodeAt(0) > 0xff ? name.charCodeAt(0) - 0x100 : 0);

export const keyIn = (name: string): string => (databaseIn(name) === 0 ? name : name.slice(1));

/** Implements `CommandContext.keysOf` for rows that are stored in a map. */
export function keysInMap(rows: ReadonlyMap<string, Row>, slot: Slot): ScannedKey[] {
  const keys: ScannedKey[] = [];
  for (const [name, { expiresAtMs }] of rows) {
    if (databaseIn(name) !== databaseOf(slot)) continue;
    const key = keyIn(name);
    keys.push({ slot: slotOfKey(latin1Bytes(key)), key, expiresAtMs });
  }
  return keys.sort((one, other) => (one.key < other.key ? -1 : 1));
}
