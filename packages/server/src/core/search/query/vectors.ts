/** Parses KNN and VECTOR_RANGE, and keeps the names that a query gives to distances. */

import { checkLimit, shown } from "../errors.ts";
import { QUERY_VECTORS_MAX } from "../limits.ts";
import { type Field, type Nearest, type Query, type Schema, SearchError, type VectorTarget } from "../model.ts";
import { parseNumber } from "../numbers.ts";
import { blobBytesOf, readBlob } from "../vector-elements.ts";
import { type Attributes, addAttribute, invalidValue, readAttributes, readValue } from "./attributes.ts";
import { readNumber } from "./ranges.ts";
import { BLANK, type Scanner } from "./scanner.ts";

/** The shards send the count as a u32. A greater one would select the same documents. */
const NEAREST_COUNT_MAX: number = 2 ** 32 - 1;
const DISTANCE_NAME = "yield_distance_as";
/** These tune an approximate search, so they have no effect. */
const NUMERIC_TUNING = ["ef_runtime", "epsilon", "batch_size", "shard_k_ratio"];

const vectorError = (problem: string): SearchError =>
  new SearchError(`Error parsing vector similarity query: ${problem}`);

export class VectorReader {
  readonly distances: Map<string, VectorTarget> = new Map();
  readonly #scanner: Scanner;
  readonly #fields: readonly Field[];
  #targets = 0;

  constructor(scanner: Scanner, schema: Schema) {
    this.#scanner = scanner;
    this.#fields = schema.fields;
  }

  /** Reads what follows VECTOR_RANGE, up to and including `]`. */
  readRange(field: number): Query {
    const radius = readNumber(this.#scanner);
    if (radius < 0) throw vectorError(`negative radius (${radius}) given in a range query`);
    const target = this.#readTarget(field);
    this.#scanner.expect("]");
    return { kind: "within", target, radius };
  }

  /** Reads what follows `=>[`, and its attributes. `readField` reads the name of a vector field. */
  readNearest(readField: () => number): Nearest {
    const scanner = this.#scanner;
    scanner.skip(BLANK);
    if (!scanner.takeKeyword("KNN")) throw scanner.syntaxError();
    const count = readValue(scanner);
    if (!/^\d{1,18}$/.test(count)) throw invalidValue("KNN", count);
    const target = this.#readTarget(readField());
    const attributes: Attributes = new Map();
    for (scanner.skip(BLANK); !scanner.take("]"); scanner.skip(BLANK)) {
      const name = scanner.word().toLowerCase();
      addAttribute(attributes, name === "as" ? DISTANCE_NAME : name, readValue(scanner));
    }
    readAttributes(scanner, attributes);
    if (!attributes.has(DISTANCE_NAME))
      attributes.set(DISTANCE_NAME, `__${(this.#fields[target.field] as Field).name}_score`);
    this.takeAttributes(target, attributes);
    attributes.delete("weight");
    for (const name of attributes.keys()) throw vectorError(`Invalid option ${shown(name)}`);
    return { target, count: Math.min(Number(count), NEAREST_COUNT_MAX) };
  }

  /** Applies and removes the attributes that concern vectors. */
  takeAttributes(target: VectorTarget, attributes: Attributes): void {
    for (const [name, value] of attributes) {
      if (name === DISTANCE_NAME) this.#nameDistance(value, target);
      else if (name === "hybrid_policy") {
        if (!/^(?:batches|adhoc_bf)$/i.test(value)) throw invalidValue(name, value);
      } else if (!NUMERIC_TUNING.includes(name)) continue;
      else if (!(parseNumber(value) >= 0)) throw invalidValue(name, value);
      attributes.delete(name);
    }
  }

  #nameDistance(name: string, target: VectorTarget): void {
    if (this.distances.has(name)) throw new SearchError(`Property \`${shown(name)}\` specified more than once`);
    if (this.#fields.some((field) => field.name === name))
      throw new SearchError(`Property \`${shown(name)}\` already exists in schema`);
    checkLimit(this.distances.set(name, target).size, QUERY_VECTORS_MAX, "distances in a query");
  }

  #readTarget(field: number): VectorTarget {
    checkLimit((this.#targets += 1), QUERY_VECTORS_MAX, "vectors in a query");
    const spec = (this.#fields[field] as Field).vector as VectorTarget["spec"];
    const blob = this.#scanner.parameter();
    const expected = blobBytesOf(spec);
    if (blob.length !== expected)
      throw vectorError(`query vector blob size (${blob.length}) does not match index's expected size (${expected}).`);
    const elements = new Float64Array(spec.dimensions);
    if (readBlob(spec, blob, elements) !== undefined) throw vectorError("an element of the query vector is not finite");
    return { field, spec, elements };
  }
}
