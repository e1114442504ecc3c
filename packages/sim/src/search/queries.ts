/** The workload's searches. */

import type { Argv } from "../checkers/model/index.ts";
import type { Random } from "../world/index.ts";
import { ALL, allOf, anyOf, type Condition, not } from "./condition.ts";
import type { Features } from "./features.ts";
import { ALIAS, type IndexName, NUMBER_END, TAGS } from "./indexes.ts";
import { drawCircle } from "./places.ts";
import { drawTextCondition } from "./text.ts";
import { blobOf, drawVector, drawVectorRange, type Target } from "./vectors.ts";

/** What is computed from the matches: the tags of FT.TAGVALS, or the result of a pipeline of FT.AGGREGATE. */
export type Summary = "tags" | "rows" | "remainders" | "numbers";

export interface Search {
  readonly index: IndexName | typeof ALIAS;
  readonly condition: Condition;
  /** The vector in the parameter `q`. */
  readonly target?: Target | undefined;
  /** The K of KNN, for which `condition` is the filter. */
  readonly nearest?: number | undefined;
  /** The query gives the distance from the target the name `d`. */
  readonly hasDistance?: boolean;
  readonly withScores?: boolean;
  readonly sortBy?: "t" | "n" | "d" | undefined;
  readonly isDescending?: boolean;
  readonly offset: number;
  readonly count: number;
  readonly returns: "keys" | "v" | "all";
  readonly summary?: Summary;
  /** An aggregation is read with a cursor, this many rows at a time. */
  readonly cursorRows?: number | undefined;
}

export const searchForAll = (index: Search["index"], returns: Search["returns"], count = 10_000): Search => ({
  index,
  condition: ALL,
  offset: 0,
  count,
  returns,
});

function drawRange(random: Random, name: "n" | "m"): Condition {
  const min = random.below(NUMBER_END) - 2;
  const end = min + 1 + random.below(NUMBER_END / 2);
  return { text: `@${name}:[${min} (${end}]`, holds: (fields) => fields[name].some((one) => one >= min && one < end) };
}

/** Each of `further` draws a condition on one of the run's further fields. */
function drawCondition(random: Random, depth: number, further: readonly (() => Condition)[]): Condition {
  const kind = random.pick(depth === 0 ? ["tags", "range", "prefix"] : ["tags", "range", "and", "or", "not"]);
  const isLeaf = kind === "tags" || kind === "range" || kind === "prefix";
  if (isLeaf && further.length > 0 && random.chance(0.6)) return random.pick(further)();
  if (kind === "prefix") return { text: "@t:{uu*}", holds: ({ t }) => t.some((tag) => tag.startsWith("uu")) };
  if (kind === "range") return drawRange(random, "n");
  if (kind === "tags") {
    const tags = Array.from({ length: 1 + random.below(2) }, () => random.pick(TAGS));
    return { text: `@t:{${tags.join("|")}}`, holds: ({ t }) => tags.some((tag) => t.includes(tag.toLowerCase())) };
  }
  const [one, other] = [drawCondition(random, depth - 1, further), drawCondition(random, depth - 1, further)];
  return kind === "not" ? not(one) : (kind === "and" ? allOf : anyOf)(one, other);
}

function furtherConditions(random: Random, features: Features, target: Target | undefined): (() => Condition)[] {
  const text = (): Condition => drawTextCondition(random);
  return [
    features.text ? [text, text, text] : [],
    features.geo ? () => drawCircle(random) : [],
    features.alterations ? () => drawRange(random, random.pick(["m", "n", "n"] as const)) : [],
    target === undefined ? [] : () => drawVectorRange(random, target),
  ].flat();
}

/** Adds KNN, or a VECTOR_RANGE that names its distance. */
function withDistance(random: Random, search: Search, target: Target): Search {
  const sortBy = random.pick([undefined, "d", "d", "n", "t"] as const);
  const isDescending = sortBy !== undefined && random.chance(0.3);
  // The digits of a cosine depend on its rounding.
  const returns = target.metric === "cosine" && search.returns === "all" ? "v" : search.returns;
  const common = { ...search, target, hasDistance: true, sortBy, isDescending, returns };
  if (random.chance(0.8)) return { ...common, nearest: random.pick([1, 2, 3, 5, 10, 40]) };
  const range = drawVectorRange(random, target);
  const named = { ...range, text: `${range.text}=>{$yield_distance_as: d}` };
  return { ...common, condition: search.condition === ALL ? named : allOf(named, search.condition) };
}

export function drawSearch(random: Random, features: Features): Search {
  const index = random.pick(["h", "h", "h", "j", "j", "j", "twin"] as const);
  const sortBy = random.pick([undefined, undefined, "n", "t"] as const);
  const isWhole = random.chance(0.5);
  const target = features.vectors && { metric: features.vectors, elements: drawVector(random) };
  const hasDistance = target !== undefined && random.chance(0.4);
  const further = furtherConditions(random, features, hasDistance ? undefined : target);
  const search: Search = {
    condition: random.chance(0.3) ? ALL : drawCondition(random, 2, further),
    index: features.aliases && random.chance(0.3) ? ALIAS : index,
    target,
    withScores: features.text && random.chance(0.5),
    sortBy,
    isDescending: sortBy !== undefined && random.chance(0.5),
    offset: isWhole ? 0 : random.pick([0, 0, 3, 35]),
    count: isWhole ? 10_000 : random.pick([0, 1, 5]),
    returns: random.pick(isWhole ? (["keys", "v", "v", "all"] as const) : (["v", "all"] as const)),
  };
  return hasDistance ? withDistance(random, search, target) : search;
}

function queryOf({ condition, nearest }: Search): string {
  if (nearest === undefined) return condition.text;
  return `${condition === ALL ? "*" : `(${condition.text})`}=>[KNN ${nearest} @e $q AS d]`;
}

/** The unused parameter `id` identifies the search on the shards. */
export function parametersOf({ target }: Search, id: number): Argv {
  const pairs = ["id", String(id), ...(target === undefined ? [] : ["q", blobOf(target.elements)])];
  return ["params", String(pairs.length), ...pairs, "dialect", "2"];
}

export const returnsDistance = ({ hasDistance, target }: Search): boolean =>
  hasDistance === true && target?.metric !== "cosine";

export function searchCommand(search: Search, id: number): Argv {
  const { index, withScores, sortBy, isDescending, offset, count, returns } = search;
  const named = returnsDistance(search) ? ["return", "2", "v", "d"] : ["return", "1", "v"];
  return [
    "ft.search",
    index,
    queryOf(search),
    ...{ keys: ["nocontent"], v: named, all: [] }[returns],
    ...(withScores === true ? ["withscores"] : []),
    ...(sortBy === undefined ? [] : ["sortby", sortBy, isDescending === true ? "desc" : "asc"]),
    ...["limit", offset, count].map(String),
    ...parametersOf(search, id),
  ];
}
