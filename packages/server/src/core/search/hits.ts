import { type ByteReader, type ByteWriter, compareBytes } from "../base/index.ts";

/** A document's value of a `Measure`. It is undefined if the field is missing. */
export type SortValue = number | Uint8Array | undefined;

/** A document that matches a query. */
export interface Hit {
  readonly key: Uint8Array;
  /** The version of the key's row. */
  readonly version: number;
  /** The distance for KNN, or else the value of SORTBY, or else the negated score if the query has words. */
  readonly sortValue: SortValue;
  /** The further values that the search has asked for. */
  readonly values?: readonly SortValue[] | undefined;
}

/** Hits in order. An array is such a list. */
export interface HitList {
  readonly length: number;
  at(position: number): Hit | undefined;
}

const SortKind = { missing: 0, number: 1, text: 2 } as const;

export function writeSortValue(out: ByteWriter, sortValue: SortValue): void {
  if (sortValue === undefined) return out.u8(SortKind.missing);
  out.u8(typeof sortValue === "number" ? SortKind.number : SortKind.text);
  if (typeof sortValue === "number") out.f64(sortValue);
  else out.block(sortValue);
}

export function readSortValue(input: ByteReader): SortValue {
  const kind = input.u8();
  if (kind === SortKind.missing) return undefined;
  return kind === SortKind.number ? input.f64() : input.block();
}

/** Missing values come last in both directions. The other two values must have the same type. */
export function compareSortValues(one: SortValue, other: SortValue, isDescending: boolean): number {
  if (one === undefined || other === undefined) return Number(one === undefined) - Number(other === undefined);
  const order =
    typeof one === "number"
      ? Number(one > (other as number)) - Number(one < (other as number))
      : compareBytes(one, other as Uint8Array);
  return isDescending ? -order : order;
}

/** The order of results. Ties are in the order of their last writes, which a descending sort reverses too. */
export function compareHits(one: Hit, other: Hit, isDescending: boolean): number {
  const order = compareSortValues(one.sortValue, other.sortValue, isDescending);
  if (order !== 0) return order;
  const tie = one.version - other.version || compareBytes(one.key, other.key);
  return isDescending ? -tie : tie;
}
