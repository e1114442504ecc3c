import { abortCommand, idOf, type Tree } from "../../../storage/btree/index.ts";
import { chargeOrAbort } from "../families/collections/budget.ts";
import { Collection } from "../families/collections/collection.ts";
import { allPages } from "../families/collections/copy.ts";
import { pagesBytes } from "../families/collections/memory.ts";
import type { CollectionType } from "../families/collections/types.ts";
import { slotFor } from "../machinery/arguments/slots.ts";
import { ELEMENT_WORK_BYTES } from "../machinery/limits/restore-limits.ts";
import { DUMP_WORK_PER_BYTE, ROW_OVERHEAD_BYTES, type StoredType, type StoredValue } from "./stored-type.ts";

/* What the types that are stored in B+trees have in common. */

export const treesBytes = ({ context, slot, key, row }: StoredValue, samples: number): number =>
  pagesBytes(context, slot, key, row, samples, ROW_OVERHEAD_BYTES);

export const openAs = (type: CollectionType, { context, slot, key, row }: StoredValue): Collection =>
  new Collection(context, slot, key, type, row);

/** The missing pages at each height of the tree are fetched together. */
const pagesOf = ({ context, slot, key, row }: StoredValue): ReadonlyMap<number, Uint8Array> =>
  allPages(row.payload, (page) => context.pages.page(slotFor(slot, key), idOf(row.payload), page)) ?? abortCommand();

/** Opens a collection, and charges for serializing it. */
export function openForDump<Opened extends Collection>(
  value: StoredValue,
  open: (value: StoredValue) => Opened,
): Opened {
  for (const page of pagesOf(value).values()) chargeOrAbort(value.context, page.length * DUMP_WORK_PER_BYTE);
  const collection = open(value);
  chargeOrAbort(value.context, collection.tree.count * ELEMENT_WORK_BYTES);
  return collection;
}

/** Returns the `copy` of a type whose members are ordered by hash codes. */
export const rehashing =
  (type: CollectionType, fill: (source: Collection, target: Collection) => void): StoredType["copy"] =>
  (value, to) => {
    pagesOf(value);
    const source = openAs(type, value);
    const target = new Collection(value.context, to.slot, to.key, type, null);
    fill(source, target);
    target.save(value.row.expiresAtMs);
  };

/** Calls `read` with the cursor at each element in turn. */
export function* each<T>(tree: Tree, read: () => T): Generator<T> {
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) yield read();
}

/** Redis' default thresholds, in elements and in bytes per element, up to which it uses a compact encoding. */
export const LISTPACK_ENTRIES = 128;
const MEMBER_BYTES = 64;

/** The header of a hash field's value does not count. */
export const isShort = (tree: Tree, entries: number, headerBytes = (): number => 0): boolean =>
  tree.count <= entries &&
  every(tree, () => tree.name.length <= MEMBER_BYTES && tree.valueLength - headerBytes() <= MEMBER_BYTES);

export function every(tree: Tree, holds: () => boolean): boolean {
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) if (!holds()) return false;
  return true;
}
