/** The naive matcher: which documents a search must find, in which order, and with which fields. */

import type { Fields } from "./condition.ts";
import { covers, type Definition, fieldsOf, isValid, listOf } from "./indexes.ts";
import { returnsDistance, type Search } from "./queries.ts";
import type { Value } from "./values.ts";
import { distanceOf } from "./vectors.ts";

/** How far a shard's numbers may be from the naive ones. All other distances are exact. */
const SCORE_TOLERANCE = 1e-9;
const COSINE_TOLERANCE = 1e-6;

/** The numbers of a hit. Each is undefined unless it is returned or decides the order. */
export interface Measures {
  readonly score: number | undefined;
  readonly distance: number | undefined;
}

export interface Document {
  readonly key: string;
  readonly version: number;
  readonly value: Value;
}

export type Match = Document & Measures;

export function matches({ condition, nearest }: Search, definition: Definition, key: string, value: Value): boolean {
  if (!covers(definition, key, value) || !isValid(definition, value)) return false;
  const fields = fieldsOf(value);
  return condition.holds(fields) && (nearest === undefined || fields.e !== undefined);
}

export const isOrderedByScore = ({ condition, nearest, sortBy, summary }: Search): boolean =>
  condition.score !== undefined && (nearest ?? sortBy ?? summary) === undefined;

export const isOrderedByDistance = ({ nearest, sortBy }: Search): boolean => nearest !== undefined || sortBy === "d";

const needsScores = (search: Search): boolean => search.withScores === true || isOrderedByScore(search);

/** Rounding decides between nearly equal numbers, so the shard's own are used. What it has not reported comes later. */
function reconciled(naive: number, reported: number | undefined, tolerance: number, later: 1 | -1): number {
  if (reported === undefined) return naive + later * tolerance;
  return Math.abs(reported - naive) <= tolerance ? reported : naive;
}

function scoreOf({ condition }: Search, fields: Fields, all: readonly Fields[] | undefined, reported?: number): number {
  if (condition.score === undefined) return 1;
  if (all !== undefined) return reconciled(condition.score(fields, all), reported, SCORE_TOLERANCE, -1);
  return reported !== undefined && reported >= 0 ? reported : -1;
}

/** `all` has the documents that the shard's statistics count. If those are uncertain, any reported score is accepted. */
export function measured(
  search: Search,
  document: Document,
  all: readonly Fields[] | undefined,
  reported: Measures | undefined,
): Match {
  const { target, nearest, isDescending } = search;
  const fields = fieldsOf(document.value);
  const score = needsScores(search) ? scoreOf(search, fields, all, reported?.score) : undefined;
  if (target === undefined || !isOrderedByDistance(search)) return { ...document, score, distance: undefined };
  const tolerance = target.metric === "cosine" ? COSINE_TOLERANCE : 0;
  const later = nearest === undefined && isDescending === true ? -1 : 1;
  const distance = reconciled(distanceOf(target, fields) as number, reported?.distance, tolerance, later);
  return { ...document, score, distance };
}

type SortValue = string | number | undefined;

/** Documents without a value come last, and ties are in the order of their row versions. */
function sortedBy(all: readonly Match[], valueOf: (match: Match) => SortValue, isDescending = false): Match[] {
  const compare = <Item>(one: Item, other: Item): number => Number(one > other) - Number(one < other);
  return all.toSorted((one, other) => {
    const [first, second] = [valueOf(one), valueOf(other)];
    const order = compare(first, second) || one.version - other.version || compare(one.key, other.key);
    return Number(first === undefined) - Number(second === undefined) || (isDescending ? -order : order);
  });
}

function sortValueOf(search: Search, { value, score, distance }: Match): SortValue {
  const { sortBy } = search;
  if (sortBy === undefined) return isOrderedByScore(search) ? -(score as number) : undefined;
  if (sortBy === "t") return listOf(value.members["t"])[0] as string | undefined;
  return sortBy === "d" ? distance : fieldsOf(value).n[0];
}

/** Returns the results of one shard. KNN keeps the nearest, and leaves SORTBY to the merge. */
export const resultsOfShard = (search: Search, all: readonly Match[]): Match[] =>
  search.nearest === undefined
    ? sortedBy(all, (match) => sortValueOf(search, match), search.isDescending)
    : sortedBy(all, ({ distance }) => distance).slice(0, search.nearest);

export function resultsOfAll(search: Search, all: readonly Match[]): Match[] {
  const results = resultsOfShard(search, all);
  if (search.nearest === undefined || search.sortBy === undefined) return results;
  return sortedBy(results, (match) => sortValueOf(search, match), search.isDescending);
}

/** Puts a document's fields and values into a form that does not depend on their order. */
export function showContent(pairs: readonly (readonly [string, string])[]): string {
  const texts = pairs.map(([name, value]) => `${name}=${value}`.replaceAll(/_{5,}/g, ({ length }) => `<${length}>`));
  return texts.sort().join(" ");
}

export function contentOf(search: Search, value: Value): string {
  const [{ returns, sortBy, target }, { type, members }] = [search, value];
  if (returns === "keys") return "";
  const names = returns === "v" ? ["v"] : type === "hash" ? Object.keys(members) : listOf(sortBy);
  const pairs = (names as string[]).flatMap((name): [string, string][] => {
    const member = members[name];
    return member === undefined ? [] : [[name, typeof member === "string" ? member : JSON.stringify(member)]];
  });
  if (returns === "all" && type === "json") pairs.push(["$", JSON.stringify(members)]);
  if (target !== undefined && returnsDistance(search)) pairs.push(["d", String(distanceOf(target, fieldsOf(value)))]);
  return showContent(pairs);
}
