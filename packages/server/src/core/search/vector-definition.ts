/** The arguments of FT.CREATE that follow the type VECTOR. */

import { Arguments, badArguments, wordOf } from "./arguments.ts";
import { checkLimit, shown, unsupported } from "./errors.ts";
import { DIMENSIONS_MAX } from "./limits.ts";
import { type Field, SearchError, type VectorAlgorithm, type VectorSpec } from "./model.ts";
import { parseNumber } from "./numbers.ts";
import { ELEMENT_TYPES } from "./vector-elements.ts";

const METRICS = ["L2", "IP", "COSINE"];

/** The tuning attributes of each algorithm in their canonical order, with Redis' defaults. */
export const TUNING_DEFAULTS: Readonly<Record<VectorAlgorithm["name"], ReadonlyMap<string, number | undefined>>> = {
  FLAT: new Map([
    ["INITIAL_CAP", undefined],
    ["BLOCK_SIZE", 1_024],
  ]),
  HNSW: new Map([
    ["M", 16],
    ["EF_CONSTRUCTION", 200],
    ["EF_RUNTIME", 10],
    ["EPSILON", 0.01],
    ["INITIAL_CAP", undefined],
    ["BLOCK_SIZE", 1_024],
  ]),
};

export function readVectorOptions(input: Arguments): Pick<Field, "vector" | "algorithm"> {
  const name = input.keyword("vector similarity algorithm");
  if (name === "SVS-VAMANA") throw unsupported("the vector algorithm SVS-VAMANA");
  if (name !== "FLAT" && name !== "HNSW") throw badArguments("vector similarity algorithm", "Expected FLAT or HNSW");
  const defaults = TUNING_DEFAULTS[name];
  const given = new Map<string, number>();
  let [elementType, metric, dimensions]: [string?, string?, number?] = [];
  for (const list = new Arguments(input.list("vector similarity number of parameters", Infinity)); !list.isDone; ) {
    const attribute = list.keyword("VECTOR");
    const option = `vector similarity ${name} index ${shown(attribute)}`;
    if (attribute === "TYPE") elementType = readChoice(list, option, Object.keys(ELEMENT_TYPES));
    else if (attribute === "DISTANCE_METRIC") metric = readChoice(list, option, METRICS);
    else if (attribute === "DIM") dimensions = readDimensions(list, option);
    else if (defaults.has(attribute)) given.set(attribute, readTuning(list, option, attribute === "EPSILON"));
    else throw new SearchError(`Bad arguments for algorithm ${name}: ${shown(attribute)}`);
  }
  for (const [attribute, value] of Object.entries({ TYPE: elementType, DIM: dimensions, DISTANCE_METRIC: metric })) {
    if (value !== undefined) continue;
    throw new SearchError(
      `Missing mandatory parameter: cannot create ${name} index without specifying ${attribute} argument`,
    );
  }
  const tuning = [...defaults].flatMap(([attribute, usual]): [string, number][] => {
    const value = given.get(attribute);
    return value === undefined || value === usual ? [] : [[attribute, value]];
  });
  return { vector: { elementType, dimensions, metric } as VectorSpec, algorithm: { name, tuning } };
}

function readChoice(list: Arguments, option: string, choices: readonly string[]): string {
  const choice = list.keyword(option);
  if (!choices.includes(choice)) throw badArguments(option, `Expected one of ${choices.join(", ")}`);
  return choice;
}

function readDimensions(list: Arguments, option: string): number {
  const dimensions = list.count(option);
  if (dimensions === 0) throw badArguments(option, "Value is outside acceptable bounds");
  checkLimit(dimensions, DIMENSIONS_MAX, "dimensions in a vector");
  return dimensions;
}

function readTuning(list: Arguments, option: string, mayHaveFraction: boolean): number {
  const value = parseNumber(wordOf(list.next(option)));
  if (value >= 0 && (mayHaveFraction ? Number.isFinite(value) : Number.isSafeInteger(value))) return value;
  throw badArguments(option, "Could not convert argument to expected type");
}

export function wordsOfVector({ vector, algorithm }: Field): string[] {
  if (vector === undefined || algorithm === undefined) return [];
  const { elementType, dimensions, metric } = vector;
  const attributes = ["TYPE", elementType, "DIM", dimensions, "DISTANCE_METRIC", metric, ...algorithm.tuning.flat()];
  return [algorithm.name, attributes.length, ...attributes].map(String);
}
