/** FT.AGGREGATE and FT.TAGVALS, whose replies are computed from the matches of a search. */

import type { Argv, Seen } from "../checkers/model/index.ts";
import type { Random } from "../world/index.ts";
import { ALL, allOf, type Condition } from "./condition.ts";
import type { Features } from "./features.ts";
import { fieldsOf } from "./indexes.ts";
import { type Document, showContent } from "./matches.ts";
import { drawSearch, parametersOf, type Search, type Summary, searchCommand, searchForAll } from "./queries.ts";

const REMAINDERS = 3;
/** A cursor whose client has left is gone after this time. */
const CURSOR_IDLE_MS = 10_000;
const COUNT_AND_SUM = "reduce count 0 as count reduce sum 1";
const PIPELINES = {
  rows: "load 2 @__key @v",
  remainders: `load 1 @v apply @v%${REMAINDERS} as k groupby 1 @k ${COUNT_AND_SUM} @v as sum`,
  // A sortable field needs no read of the rows.
  numbers: `groupby 1 @n ${COUNT_AND_SUM} @n as sum`,
} as const;

const has = (name: "n" | "v"): Condition => ({
  text: `@${name}:[-inf +inf]`,
  holds: (fields) => fields[name].length > 0,
});

/** Returns a search, or one of the summaries that the run has. `mayListTags` is false for all but one client. */
export function drawRequest(random: Random, features: Features, mayListTags: boolean): Search {
  const search = drawSearch(random, features);
  const whole = searchForAll(search.index, "keys");
  if (features.tagValues && mayListTags && random.chance(0.3)) return { ...whole, summary: "tags" };
  if (!features.aggregations || search.hasDistance === true || !random.chance(0.3)) return search;
  const summary = random.pick(["rows", "remainders", "numbers"] as const);
  const needed = has(summary === "numbers" ? "n" : "v");
  const condition = search.condition === ALL ? needed : allOf(needed, search.condition);
  const cursorRows = random.chance(summary === "rows" ? 0.8 : 0.2) ? random.pick([2, 7, 100]) : undefined;
  return { ...whole, condition, target: search.target, summary, cursorRows };
}

export function commandOf(search: Search, id: number): Argv {
  const { index, condition, summary, cursorRows } = search;
  if (summary === undefined) return searchCommand(search, id);
  if (summary === "tags") return ["ft.tagvals", index, "t"];
  const cursor = cursorRows === undefined ? [] : ["withcursor", "count", cursorRows, "maxidle", CURSOR_IDLE_MS];
  const steps = [...PIPELINES[summary].split(" "), ...cursor.map(String)];
  return ["ft.aggregate", index, condition.text, ...steps, ...parametersOf(search, id)];
}

export function contentIn(seen: Seen | undefined): string {
  const items = (seen ?? []) as readonly string[];
  return showContent(items.flatMap((name, at) => (at % 2 === 0 ? [[name, items[at + 1] as string] as const] : [])));
}

/** Returns the tags or rows of a reply, whose order is not defined. The total of an aggregation is not either. */
export const linesInSummary = (summary: Summary, reply: readonly Seen[]): string[] =>
  (summary === "tags" ? reply.map(String) : reply.slice(1).map(contentIn)).sort();

export function linesOfSummary(summary: Summary, documents: readonly Document[]): string[] {
  const all = documents.map(({ key, value }) => ({ key, ...fieldsOf(value) }));
  if (summary === "tags") return [...new Set(all.flatMap(({ t }) => t))].sort();
  if (summary === "rows") return all.map(({ key, v }) => `__key=${key} v=${v.join()}`).sort();
  const numbers = all.map(({ n, v }) => (summary === "numbers" ? n : v)[0] as number);
  const groupOf = (number: number): string => (summary === "numbers" ? `n=${number}` : `k=${number % REMAINDERS}`);
  const lineOf = (group: string): string => {
    const members = numbers.filter((number) => groupOf(number) === group);
    return `count=${members.length} ${group} sum=${members.reduce((sum, number) => sum + number, 0)}`;
  };
  return [...new Set(numbers.map(groupOf))].map(lineOf).sort();
}
