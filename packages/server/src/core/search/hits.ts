import { compareBytes } from "../base/index.ts";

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
