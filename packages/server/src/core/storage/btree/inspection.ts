import { compareBytes } from "../../base/index.ts";
import { inlineName, nameLengthAt, overflowCountAt, overflowPageAt, valuePrefix } from "./entry-body.ts";
import { bodyAt, childAt, entryCountOf, entryHeaderAt, heightOf, subtreeCountAt } from "./page.ts";

/** An entry's key and the inline part of its name. */
export interface EntrySortKey {
  readonly key: Uint8Array;
  readonly name: Uint8Array;
  /** True if the name continues in an overflow page. */
  readonly isTruncated: boolean;
}

/** The decoded structure of a page, for integrity checks. */
export interface PageContent {
  /** The height above the leaves; 0 for a leaf. */
  readonly height: number;
  readonly entries: number;
  /** For an inner page: its children and the element count that it records for each. */
  readonly children: readonly { readonly page: number; readonly elementCount: number }[];
  /** The overflow pages of its entries. */
  readonly overflowPages: readonly number[];
  /** The sort keys of the entries. In an inner page, the first one is meaningless. */
  readonly sortKeys: readonly EntrySortKey[];
}

export function inspectPage(page: Uint8Array): PageContent {
  const height = heightOf(page);
  const entries = entryCountOf(page);
  const keyBytes = page[1] as number;
  const numbers = Array.from({ length: entries }, (_, entry) => entry);
  return {
    height,
    entries,
    children:
      height === 0 ? [] : numbers.map((at) => ({ page: childAt(page, at), elementCount: subtreeCountAt(page, at) })),
    overflowPages: numbers.flatMap((at) =>
      Array.from({ length: overflowCountAt(page, at) }, (_, n) => overflowPageAt(page, at) + n),
    ),
    sortKeys: numbers.map((at) => {
      const body = bodyAt(page, at);
      const name = inlineName(page, body);
      const header = entryHeaderAt(page, at);
      return {
        key: page.subarray(header, header + keyBytes),
        name,
        isTruncated: name.length < nameLengthAt(page, body),
      };
    }),
  };
}

/** Returns the part of each element's value that is in the leaf. */
export const valuePrefixesOf = (leaf: Uint8Array): Uint8Array[] =>
  Array.from({ length: entryCountOf(leaf) }, (_, entry) => valuePrefix(leaf, entry));

/**
 * True if `one` may follow `before` in a page. List entries have no key or name. Long names are compared by their
 * inline prefix.
 */
export function mayFollow(one: EntrySortKey, before: EntrySortKey): boolean {
  const byKey = compareBytes(one.key, before.key);
  if (byKey !== 0) return byKey > 0;
  const byName = compareBytes(one.name, before.name);
  return byName !== 0
    ? byName > 0
    : one.isTruncated || before.isTruncated || (one.key.length === 0 && one.name.length === 0);
}
