/** The workload's indexes and searches, and the naive matcher that says what a search must find. */

import type { Argv } from "../checkers/model/index.ts";
import type { Random } from "../world/index.ts";
import type { Value } from "./values.ts";

/** Every index has the tags `t`, the numbers `n`, and the number `v` of the write that has made the document. */
export const INDEXES = { h: "hash", j: "json", twin: "hash" } as const;
export type IndexName = keyof typeof INDEXES;
export const TAGS = ["a", "b", "c", "d", "A"] as const;
export const NUMBER_END = 12;

export function createCommand(index: IndexName, prefixes: readonly string[]): Argv {
  const type = INDEXES[index];
  const field = (name: string, ...how: string[]): string[] => [
    type === "hash" ? name : `$.${name}`,
    "as",
    name,
    ...how,
  ];
  const schema = [field("t", "tag"), field("n", "numeric", "sortable"), field("v", "numeric")].flat();
  return ["ft.create", index, "on", type, "prefix", String(prefixes.length), ...prefixes, "schema", ...schema];
}

interface Fields {
  readonly t: readonly string[];
  readonly n: readonly number[];
  readonly v: readonly number[];
}

interface Condition {
  readonly text: string;
  readonly holds: (fields: Fields) => boolean;
}

export interface Search {
  readonly index: IndexName;
  readonly condition: Condition;
  readonly sortBy?: "t" | "n" | undefined;
  readonly isDescending?: boolean;
  readonly offset: number;
  readonly count: number;
  readonly returns: "keys" | "v" | "all";
}

const ALL: Condition = { text: "*", holds: () => true };

export const searchForAll = (index: IndexName, returns: Search["returns"], count = 10_000): Search => ({
  index,
  condition: ALL,
  offset: 0,
  count,
  returns,
});

function drawCondition(random: Random, depth: number): Condition {
  const kind = random.pick(depth === 0 ? ["tags", "range", "prefix"] : ["tags", "range", "and", "or", "not"]);
  if (kind === "prefix") return { text: "@t:{uu*}", holds: ({ t }) => t.some((tag) => tag.startsWith("uu")) };
  if (kind === "tags") {
    const tags = Array.from({ length: 1 + random.below(2) }, () => random.pick(TAGS));
    const holds = ({ t }: Fields): boolean => tags.some((tag) => t.includes(tag.toLowerCase()));
    return { text: `@t:{${tags.join("|")}}`, holds };
  }
  if (kind === "range") {
    const min = random.below(NUMBER_END) - 2;
    const end = min + 1 + random.below(NUMBER_END / 2);
    return { text: `@n:[${min} (${end}]`, holds: ({ n }) => n.some((number) => number >= min && number < end) };
  }
  const [one, other] = [drawCondition(random, depth - 1), drawCondition(random, depth - 1)];
  if (kind === "not") return { text: `-(${one.text})`, holds: (fields) => !one.holds(fields) };
  return kind === "and"
    ? { text: `(${one.text}) (${other.text})`, holds: (fields) => one.holds(fields) && other.holds(fields) }
    : { text: `(${one.text}) | (${other.text})`, holds: (fields) => one.holds(fields) || other.holds(fields) };
}

export function drawSearch(random: Random): Search {
  const index = random.pick(["h", "h", "h", "j", "j", "j", "twin"] as const);
  const sortBy = random.pick([undefined, undefined, "n", "t"] as const);
  const isWhole = random.chance(0.5);
  return {
    index,
    condition: random.chance(0.3) ? ALL : drawCondition(random, 2),
    sortBy,
    isDescending: sortBy !== undefined && random.chance(0.5),
    offset: isWhole ? 0 : random.pick([0, 0, 3, 35]),
    count: isWhole ? 10_000 : random.pick([0, 1, 5]),
    returns: random.pick(isWhole ? (["keys", "v", "v", "all"] as const) : (["v", "all"] as const)),
  };
}

/** The arguments of FT.SEARCH. The unused parameter `id` makes them unique. */
export function argumentsOf(search: Search, id: number): Argv {
  const { index, condition, sortBy, isDescending, offset, count, returns } = search;
  return [
    index,
    condition.text,
    ...{ keys: ["nocontent"], v: ["return", "1", "v"], all: [] }[returns],
    ...(sortBy === undefined ? [] : ["sortby", sortBy, isDescending === true ? "desc" : "asc"]),
    ...["limit", offset, count, "params", 2, "id", id, "dialect", 2].map(String),
  ];
}

const listOf = (member: unknown): unknown[] => (member === undefined ? [] : [member].flat());

/** Returns undefined if a value is invalid, so that the document is left out. */
function fieldsOf({ type, members }: Value): Fields | undefined {
  const numbersOf = (name: string): unknown[] =>
    listOf(members[name]).map((one) => (type === "hash" ? Number(one) : one));
  const [n, v] = [numbersOf("n"), numbersOf("v")];
  const t = listOf(members["t"]).flatMap((one) => (type === "hash" ? (one as string).split(",") : one));
  if (!t.every((tag) => typeof tag === "string") || !n.every((number) => Number.isFinite(number))) return undefined;
  return { t: t.map((tag) => tag.toLowerCase()), n: n as number[], v: v as number[] };
}

export function matches(search: Search, prefixes: readonly string[], key: string, value: Value | undefined): boolean {
  if (value?.type !== INDEXES[search.index] || !prefixes.some((prefix) => key.startsWith(prefix))) return false;
  const fields = fieldsOf(value);
  return fields !== undefined && search.condition.holds(fields);
}

/** Puts a document's fields and values into a form that does not depend on their order. */
export function showContent(pairs: readonly (readonly [string, string])[]): string {
  const texts = pairs.map(([name, value]) => `${name}=${value}`.replaceAll(/_{5,}/g, ({ length }) => `<${length}>`));
  return texts.sort().join(" ");
}

export function contentOf({ returns, sortBy }: Search, { type, members }: Value): string {
  if (returns === "keys") return "";
  const names = returns === "v" ? ["v"] : type === "hash" ? Object.keys(members) : listOf(sortBy);
  const pairs = (names as string[]).flatMap((name): [string, string][] => {
    const member = members[name];
    return member === undefined ? [] : [[name, typeof member === "string" ? member : JSON.stringify(member)]];
  });
  return showContent(returns === "all" && type === "json" ? [...pairs, ["$", JSON.stringify(members)]] : pairs);
}

export interface Match {
  readonly key: string;
  readonly version: number;
  readonly value: Value;
}

/** Documents without the field come last, and ties are in the order of their row versions. */
export function sorted({ sortBy, isDescending }: Search, all: readonly Match[]): Match[] {
  const valueOf = ({ value }: Match): string | number | undefined => {
    const [first] = sortBy === undefined ? [] : (listOf(value.members[sortBy]) as (string | number)[]);
    return first !== undefined && sortBy === "n" ? Number(first) : first;
  };
  const compare = <Item>(one: Item, other: Item): number => Number(one > other) - Number(one < other);
  return all.toSorted((one, other) => {
    const [first, second] = [valueOf(one), valueOf(other)];
    const order = compare(first, second) || one.version - other.version || compare(one.key, other.key);
    return Number(first === undefined) - Number(second === undefined) || (isDescending === true ? -order : order);
  });
}
