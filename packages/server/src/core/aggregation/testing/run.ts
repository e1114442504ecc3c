import { latin1, latin1Bytes, SeededRandom } from "../../base/index.ts";
import { compareHits, type Hit, parseDefinition, parseSearchOptions } from "../../search/index.ts";
import {
  type Aggregation,
  Budget,
  type OutputField,
  outputOf,
  parseAggregateOptions,
  planAggregation,
  type Rows,
} from "../index.ts";

export type Hash = Readonly<Record<string, string>>;

const bytesOf = (words: readonly string[]): Uint8Array[] => words.map((word) => latin1Bytes(word));
/** Splits at spaces, except between backticks. */
export const wordsOf = (line: string): string[] =>
  Array.from(line.matchAll(/`([^`]*)`|\S+/g), ([word, quoted]) => quoted ?? word);

export function planOf(words: readonly string[], definition = "SCHEMA n NUMERIC m NUMERIC t TAG u TAG"): Aggregation {
  const { schema } = parseDefinition(bytesOf(wordsOf(`i ${definition}`)));
  const options = parseAggregateOptions(bytesOf(["i", "*", ...words]));
  return planAggregation(options, schema, false);
}

/** What the shards would return for the default definition. */
function* search({ args, source }: Aggregation, hashes: readonly Hash[]): Rows {
  const { sortBy, isDescending, offset, count, returned, hasContent } = parseSearchOptions(args);
  const measure = (hash: Hash, name = ""): Hit["sortValue"] => {
    const text = hash[name];
    if (text === undefined) return undefined;
    return name === "n" || name === "m" ? Number(text) : latin1Bytes(text);
  };
  const hits = hashes.map((hash, version) => {
    const values = source.measures.map((name) => measure(hash, name));
    return { key: latin1Bytes(`d:${version}`), version, sortValue: measure(hash, sortBy), values, hash };
  });
  for (const hit of hits.sort((one, other) => compareHits(one, other, isDescending)).slice(offset, offset + count)) {
    const entries = Object.entries(hit.hash).flatMap(
      ([field, value]) =>
        returned?.flatMap(({ source: wanted, name }) => (wanted === field ? [name, value] : [])) ?? [field, value],
    );
    yield source.rowOf(hit, hasContent ? bytesOf(entries) : []);
  }
}

const withArray = ([name, value]: OutputField): [string, unknown] => [
  name,
  value === null || typeof value === "string" ? value : [...value],
];

export interface Outcome {
  readonly rows: Record<string, unknown>[];
  readonly total: number;
  /** The most work between two pauses. */
  readonly stepWorkMax: number;
}

export function aggregate(command: string | readonly string[], hashes: readonly Hash[], bytesMax = 2 ** 28): Outcome {
  const plan = planOf(typeof command === "string" ? wordsOf(command) : command);
  const budget = new Budget({ bytes: 0, bytesMax });
  const run = { budget, random: new SeededRandom(1), matches: hashes.length, total: hashes.length };
  const rows: Record<string, unknown>[] = [];
  let stepWorkMax = 0;
  for (const row of plan.start(search(plan, hashes), run)) {
    if (row === undefined) stepWorkMax = Math.max(stepWorkMax, budget.takeWork());
    else rows.push(Object.fromEntries(outputOf(row, plan.layout).map(withArray)));
  }
  return { rows, total: run.total, stepWorkMax: Math.max(stepWorkMax, budget.takeWork()) };
}

export const searchOf = ({ args, source }: Aggregation): string =>
  `${source.measures.join(",")}|${args
    .slice(2)
    .map((arg) => latin1(arg))
    .join(" ")}`;
