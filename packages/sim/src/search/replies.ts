/** Checks that a client's reply is the merge of the shards' results. */

import { SLOT_COUNT, type SlotRange } from "sherd/core/base";
import type { Argv, Seen } from "../checkers/model/index.ts";
import { Violation } from "../world/index.ts";
import type { Definition } from "./indexes.ts";
import { contentOf, type Match, resultsOfAll } from "./matches.ts";
import type { Search } from "./queries.ts";
import { contentIn, linesInSummary, linesOfSummary } from "./summaries.ts";

/** What a shard has answered, with all its results. */
export interface Part {
  readonly round: string;
  readonly owned: readonly SlotRange[];
  readonly definition: Definition;
  readonly matches: readonly Match[];
}

export interface Asked {
  readonly search: Search;
  readonly id: number;
  readonly command: Argv;
  readonly parts: Part[];
}

/** A client's reply. `rows` has the content of each key. */
export interface Page {
  readonly rows: ReadonlyMap<string, string>;
  /** Every match is among the rows. */
  readonly isWhole: boolean;
  /** The index that has been searched. It is old if that of any shard was. */
  readonly definition: Definition;
}

export const showCommand = ({ command }: Asked): string => command.join(" ").replaceAll(/[^ -~]/g, "?");

export function differenceOf(actual: readonly string[], expected: readonly string[]): string | undefined {
  if (actual.join("\n") === expected.join("\n")) return undefined;
  const only = (own: readonly string[], other: readonly string[]): string =>
    own.filter((line) => !other.includes(line)).join("; ");
  const [extra, lacking] = [only(actual, expected), only(expected, actual)];
  if (extra === "" && lacking === "") return `it has [${actual.join("; ")}] instead of [${expected.join("; ")}]`;
  return `it has [${extra}], and lacks [${lacking}]`;
}

interface Row {
  readonly key: string;
  readonly score: number | undefined;
  readonly content: string;
}

function rowsIn({ withScores, returns }: Search, items: readonly Seen[]): Row[] {
  const [hasScore, hasContent] = [withScores === true, returns !== "keys"];
  const width = 1 + Number(hasScore) + Number(hasContent);
  return Array.from({ length: Math.ceil(items.length / width) }, (_, row) => ({
    key: items[row * width] as string,
    score: hasScore ? Number(items[row * width + 1]) : undefined,
    content: hasContent ? contentIn(items[(row + 1) * width - 1]) : "",
  }));
}

function rowsOf(search: Search, all: readonly Match[]): Row[] {
  return all.slice(search.offset, search.offset + search.count).map(({ key, score, value }) => ({
    key,
    score: search.withScores === true ? score : undefined,
    content: contentOf(search, value),
  }));
}

const linesOf = (total: Seen | undefined, rows: readonly Row[]): string[] => [
  `total ${total as number}`,
  ...rows.map(({ key, score, content }) => `${key} ${score ?? ""} ${content}`),
];

/** Throws unless the reply is the merge of one round's results. */
export function pageOf(asked: Asked, reply: readonly Seen[]): Page {
  const { search } = asked;
  const { summary, nearest } = search;
  const rows = summary === undefined ? rowsIn(search, reply.slice(1)) : [];
  const actual = summary === undefined ? linesOf(reply[0], rows) : linesInSummary(summary, reply);
  let detail: string | undefined = "no round has covered each slot once";
  for (const cover of coversOf(asked.parts, [])) {
    const all = resultsOfAll(
      search,
      cover.flatMap(({ matches }) => matches),
    );
    const expected = summary === undefined ? linesOf(all.length, rowsOf(search, all)) : linesOfSummary(summary, all);
    detail = differenceOf(actual, expected);
    if (detail !== undefined) continue;
    const isWhole = rows.length === all.length && all.length !== nearest;
    const definition = { ...(cover[0] as Part).definition, isOld: cover.some((part) => part.definition.isOld) };
    return { rows: new Map(rows.map(({ key, content }) => [key, content])), isWhole, definition };
  }
  throw new Violation("a search merges the results of all slots", `${showCommand(asked)}: ${detail}`);
}

/** Each shard changes to the index with an added field when it has built that. */
const schemaOf = (definition: Definition): string => JSON.stringify({ ...definition, isOld: undefined });

/** Yields the ways to extend `chosen` to the results of one round and one definition that have each slot once. */
function* coversOf(parts: readonly Part[], chosen: readonly Part[]): Generator<readonly Part[]> {
  const ranges = chosen.flatMap(({ owned }) => owned);
  if (ranges.reduce((sum, { from, to }) => sum + to - from + 1, 0) === SLOT_COUNT) yield chosen;
  for (const [at, part] of parts.entries()) {
    const fits = chosen.every(
      ({ round, definition }) => round === part.round && schemaOf(definition) === schemaOf(part.definition),
    );
    const overlaps = part.owned.some((own) => ranges.some(({ from, to }) => from <= own.to && own.from <= to));
    if (fits && !overlaps) yield* coversOf(parts.slice(at + 1), [...chosen, part]);
  }
}
