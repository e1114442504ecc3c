/**
 * Decides whether the pages of a replaced value can be freed. They cannot if another row has taken over the value,
 * which is recognized by its value id.
 *
 * Format level 2 could give the same id to several values. From level 3 on, an id from that time is a legacy id, and is
 * not trusted to identify a value (see `btree/value-id.ts`).
 */

import { type Level, rulesAt, type Slot } from "../../../base/index.ts";
import { hasLegacyId, idOf, unsharedIdOf } from "../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../storage/store/index.ts";
import { type RowChange, slotFor } from "../../commands/index.ts";
import type { ShardPages } from "./shard-pages.ts";

/** Returns the value id in a head row, or 0 if there is none. From level 3 on, a legacy id counts as none. */
const trustedIdOf = (level: Level, payload: Uint8Array): number =>
  rulesAt(level).hasUnsharedValueIds ? unsharedIdOf(payload) : idOf(payload);

/** Returns a name that identifies a value. At level 2 only the id counts, even for values in different slots. */
const nameOf = (level: Level, slot: Slot, id: number): string =>
  `${rulesAt(level).scopesValueIdsBySlot ? slot : 0} ${id}`;

/** The values to which the new rows of several changes refer. They are listed only if one is asked for. */
export class RetainedValues {
  readonly #changes: readonly RowChange[];
  #names: Set<string> | undefined = undefined;

  constructor(changes: readonly RowChange[]) {
    this.#changes = changes;
  }

  has(level: Level, slot: Slot, id: number): boolean {
    this.#names ??= valuesIn(level, this.#changes);
    return this.#names.has(nameOf(level, slot, id));
  }
}

/** Returns the names of the values in the new rows that have a value id. */
function valuesIn(level: Level, changes: readonly RowChange[]): Set<string> {
  const names = new Set<string>();
  for (const { slot, key, row } of changes) {
    const id = row === null || row.kind === RowKind.string ? 0 : trustedIdOf(level, row.payload);
    if (id !== 0) names.add(nameOf(level, slotFor(slot, key), id));
  }
  return names;
}

/**
 * Whether the pages of the replaced head row `payload` are still in use: by the key's new row, or by one of the
 * `retained` values.
 */
export function isStillReferenced(
  { level, pages }: { readonly level: Level; readonly pages: ShardPages },
  slot: Slot,
  key: Uint8Array,
  payload: Uint8Array,
  nextRow: Row | undefined,
  retained: RetainedValues | undefined,
): boolean {
  const id = idOf(payload);
  const nextHasId = nextRow !== undefined && nextRow.kind !== RowKind.string && idOf(nextRow.payload) !== 0;
  const next = nextHasId ? nextRow.payload : undefined;
  if (rulesAt(level).hasUnsharedValueIds && hasLegacyId(payload)) {
    // Keys may share a legacy id, but it never moves between keys. If this key keeps the id, it keeps the value.
    if (next !== undefined && hasLegacyId(next)) return idOf(next) === id;
    // Otherwise the pages stay in use only if this command has claimed the id, making it exclusive to this value.
    if (!pages.isClaimedBy(slot, id, key)) return false;
  }
  if (next !== undefined && trustedIdOf(level, next) === id) return true;
  return retained?.has(level, slot, id) === true;
}
