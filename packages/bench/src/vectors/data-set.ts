/**
 * Made-up embeddings of the length 1. Each is the sum of its topic's centre, a mixture of a few directions of that topic,
 * and noise. Independent random elements would be a far harder case for a graph than real embeddings are.
 */

import { closeSync, openSync, readSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { summarizeLatencies } from "@sherd/testkit";
import { SeededRandom } from "sherd/core/base";

const USERS = 1_000;
export const BEST = 10;
const QUERIES = 200;
const TOPICS = 1_000;
const DIRECTIONS = 7;
const CHUNK_VECTORS = 1_000;
/** All directions are parts of one array of this many random numbers. */
const POOL_ELEMENTS: number = 2 ** 20;

/** What one system has answered, by the numbers of the queries and the vectors. */
export interface Answers {
  readonly latenciesMs: readonly number[];
  readonly found: readonly (readonly number[])[];
}

export function medianOf({ latenciesMs }: Answers): string {
  const { p50Ms } = summarizeLatencies(latenciesMs);
  return `${p50Ms.toFixed(p50Ms < 10 ? 2 : 0)} ms`;
}

/** Returns the share of the exact results that were found, among the queries that both have answered. */
export function recallOf({ found }: Answers, exact: Answers): number {
  const pairs = exact.found.slice(0, found.length).flatMap((ids, query) => ids.map((id) => found[query]?.includes(id)));
  return pairs.filter((isFound) => isFound === true).length / pairs.length;
}

export const userOf = (number: number): number => number % USERS;

/** The vectors and the queries, each as a file of floats. */
export class DataSet {
  readonly count: number;
  readonly dimensions: number;
  readonly vectorsFile: string;
  readonly queriesFile: string;
  readonly queries: readonly Float32Array[];
  readonly #random: SeededRandom = new SeededRandom(1);
  readonly #pool: Float32Array;
  readonly #offsets: Uint32Array;

  constructor(count: number, dimensions: number, directory: string) {
    this.count = count;
    this.dimensions = dimensions;
    this.vectorsFile = join(directory, "vectors");
    this.queriesFile = join(directory, "queries");
    this.#pool = Float32Array.from({ length: POOL_ELEMENTS + dimensions }, () => this.#normal());
    this.#offsets = Uint32Array.from({ length: TOPICS * (1 + DIRECTIONS) }, () => this.#random.below(POOL_ELEMENTS));
    const file = openSync(this.vectorsFile, "w");
    for (let from = 0; from < count; from += CHUNK_VECTORS)
      writeFileSync(file, this.#vectors(Math.min(CHUNK_VECTORS, count - from)));
    closeSync(file);
    const queries = this.#vectors(QUERIES);
    writeFileSync(this.queriesFile, queries);
    this.queries = Array.from({ length: QUERIES }, (_, at) => queries.subarray(at * dimensions, (at + 1) * dimensions));
  }

  #normal(): number {
    return Math.sqrt(-2 * Math.log(1 - this.#random.unit())) * Math.cos(2 * Math.PI * this.#random.unit());
  }

  #vectors(count: number): Float32Array {
    const { dimensions } = this;
    const all = new Float32Array(count * dimensions);
    for (let from = 0; from < all.length; from += dimensions) {
      const vector = all.subarray(from, from + dimensions);
      const first = this.#random.below(TOPICS) * (1 + DIRECTIONS);
      this.#add(vector, this.#random.below(POOL_ELEMENTS), 1);
      for (let at = 0; at <= DIRECTIONS; at += 1)
        this.#add(vector, this.#offsets[first + at] as number, at === 0 ? 1 : this.#normal() / 2);
      normalize(vector);
    }
    return all;
  }

  #add(vector: Float32Array, offset: number, weight: number): void {
    const pool = this.#pool;
    for (let at = 0; at < vector.length; at += 1)
      vector[at] = (vector[at] as number) + weight * (pool[offset + at] as number);
  }

  /** Yields the bytes of each vector. */
  *read(): Generator<Buffer, void> {
    const [file, bytes] = [openSync(this.vectorsFile, "r"), 4 * this.dimensions];
    try {
      for (let from = 0; from < this.count; from += CHUNK_VECTORS) {
        const chunk = Buffer.allocUnsafe(bytes * Math.min(CHUNK_VECTORS, this.count - from));
        if (readSync(file, chunk) !== chunk.length) throw new Error("the file of the vectors is too short");
        for (let at = 0; at < chunk.length; at += bytes) yield chunk.subarray(at, at + bytes);
      }
    } finally {
      closeSync(file);
    }
  }
}

function normalize(vector: Float32Array): void {
  let squares = 0;
  for (let at = 0; at < vector.length; at += 1) squares += (vector[at] as number) ** 2;
  const factor = 1 / Math.sqrt(squares);
  for (let at = 0; at < vector.length; at += 1) vector[at] = (vector[at] as number) * factor;
}
