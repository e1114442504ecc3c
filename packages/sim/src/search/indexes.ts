/** The workload's indexes, and what they keep of a value. */

import type { Argv } from "../checkers/model/index.ts";
import type { Random } from "../world/index.ts";
import type { Fields } from "./condition.ts";
import type { Features } from "./features.ts";
import { coordinatesIn, PLACES } from "./places.ts";
import { drawText, WEIGHTS, wordsIn } from "./text.ts";
import type { Value } from "./values.ts";
import { blobOf, DIMENSIONS, drawVector, elementsIn } from "./vectors.ts";

export const INDEXES = { h: "hash", j: "json", twin: "hash" } as const;
export type IndexName = keyof typeof INDEXES;
/** The operator points this alias at one index after another. */
export const ALIAS = "current";
export const TAGS = ["a", "b", "c", "d", "A"] as const;
export const NUMBER_END = 12;

/** All that differs between the indexes of one run. */
export interface Definition {
  readonly type: Value["type"];
  readonly prefixes: readonly string[];
  /** FT.ALTER has added the field `m`. */
  readonly isAltered: boolean;
  /** The index from before FT.ALTER has answered, which has the documents whose only invalid field is `m`. */
  readonly isOld?: boolean;
}

/** The fields that only some runs have. */
export type FurtherField = "x" | "y" | "e" | "g" | "m";

export const furtherFieldsOf = ({ text, vectors, geo, alterations }: Features): FurtherField[] =>
  (["x", "y", "e", "g", "m"] as const).filter(
    (name) => ({ x: text, y: text, e: vectors, g: geo, m: alterations })[name],
  );

const fieldOf = (index: IndexName, name: string, ...how: readonly (string | number)[]): string[] => [
  INDEXES[index] === "hash" ? name : `$.${name}`,
  "as",
  name,
  ...how.map(String),
];

export function createCommand(index: IndexName, prefixes: readonly string[], { text, vectors, geo }: Features): Argv {
  const vector = ["vector", "flat", 6, "type", "float32", "dim", DIMENSIONS, "distance_metric"];
  const schema = [
    fieldOf(index, "t", "tag"),
    fieldOf(index, "n", "numeric", "sortable"),
    fieldOf(index, "v", "numeric"),
    text ? [...fieldOf(index, "x", "text"), ...fieldOf(index, "y", "text", "weight", WEIGHTS.y)] : [],
    vectors === undefined ? [] : fieldOf(index, "e", ...vector, vectors),
    geo ? fieldOf(index, "g", "geo") : [],
  ].flat();
  const keys = ["on", INDEXES[index], "prefix", String(prefixes.length), ...prefixes];
  return ["ft.create", index, ...keys, "schema", ...schema];
}

export const alterCommand = (index: IndexName): Argv => [
  "ft.alter",
  index,
  "schema",
  "add",
  ...fieldOf(index, "m", "numeric"),
];

/** Some vectors, places and numbers are invalid. */
export function drawFurtherMember(random: Random, type: Value["type"], field: FurtherField, serial: number): unknown {
  if (field === "x" || field === "y") return drawText(random, serial);
  const isInvalid = random.chance(0.03);
  if (field === "e") {
    const elements = drawVector(random).slice(Number(isInvalid));
    return type === "hash" ? blobOf(elements) : elements;
  }
  if (isInvalid) return "x";
  if (field === "g") return random.pick(PLACES);
  return type === "hash" ? String(random.below(NUMBER_END)) : random.below(NUMBER_END);
}

export const listOf = (member: unknown): unknown[] => (member === undefined ? [] : [member].flat());

function readFields({ type, members }: Value): Fields {
  const numbersOf = (name: string): number[] => listOf(members[name]).map(Number);
  const { x = "", y = "", e, g } = members as Readonly<Record<string, string | undefined>>;
  const tags = listOf(members["t"]).flatMap((one) => (type === "hash" ? (one as string).split(",") : one));
  return {
    t: tags.map((tag) => (typeof tag === "string" ? tag.toLowerCase() : "")),
    n: numbersOf("n"),
    v: numbersOf("v"),
    m: numbersOf("m"),
    x: wordsIn(x),
    y: wordsIn(y),
    e: e === undefined ? undefined : type === "hash" ? elementsIn(e) : numbersOf("e"),
    g: g === undefined ? undefined : coordinatesIn(g),
  };
}

const read: WeakMap<Value, Fields> = new WeakMap();

/** A tag that is not a string is empty, and an invalid number is NaN. */
export function fieldsOf(value: Value): Fields {
  const fields = read.get(value) ?? readFields(value);
  read.set(value, fields);
  return fields;
}

export const covers = ({ type, prefixes }: Definition, key: string, value: Value): boolean =>
  value.type === type && prefixes.some((prefix) => key.startsWith(prefix));

/** A document with an invalid value is left out. */
export function isValid({ isAltered, isOld = false }: Definition, value: Value): boolean {
  const { t, n, m, e, g = [] } = fieldsOf(value);
  const numbers = [...n, ...g, ...(isAltered && !isOld ? m : [])];
  return !t.includes("") && numbers.every(Number.isFinite) && (e === undefined || e.length === DIMENSIONS);
}
