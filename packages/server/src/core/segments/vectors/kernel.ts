import type { VectorSpec } from "../../search/index.ts";
import { quantizedBytesOf } from "./quantization.ts";

/** These are as in `packages/vectors/src/bounds.c`. */
const INPUT_BYTES = 65_536;
const VECTORS_MAX = 2_048;
const STEP_BYTES = 64;
/** The doubles of a selected vector: its offset from the first vector, and the bounds of its distance. */
export const Selected = { offset: 0, lower: 1, upper: 2, length: 3 } as const;

/** The vectors that the kernel takes at once have at most this size. */
export const runBytesOf = (spec: VectorSpec): number =>
  quantizedBytesOf(spec) * Math.min(VECTORS_MAX, Math.floor(INPUT_BYTES / quantizedBytesOf(spec)));

interface Exports {
  readonly memory: WebAssembly.Memory;
  query(): number;
  input(): number;
  output(): number;
  select(count: number, dimensions: number, isL2: number, limit: number): number;
}

/** Computes bounds of the distances of quantized vectors. Searches take turns, so it keeps nothing that they rely on. */
export interface VectorKernel {
  /** The result of the last call of `select`. */
  readonly selected: Float64Array;
  /** Compares vectors with a `quantizedQuery`. Returns the number of those whose lower bounds are at most the limit. */
  select(spec: VectorSpec, query: Uint8Array, vectors: Uint8Array, limit: number): number;
}

/** A module with one function, which has a local variable of the type v128. */
const SIMD_MODULE = Uint8Array.of(
  0,
  97,
  115,
  109,
  1,
  0,
  0,
  0,
  1,
  4,
  1,
  96,
  0,
  0,
  3,
  2,
  1,
  0,
  10,
  6,
  1,
  4,
  1,
  1,
  123,
  11,
);

/** Some virtual machines lack the instructions that V8 needs for WebAssembly's SIMD. */
export const newVectorKernel = (readModule: (file: string) => Uint8Array): VectorKernel =>
  WebAssembly.validate(SIMD_MODULE) ? new SimdKernel(readModule) : new PlainKernel();

/** Its bounds exclude no vector, so a search computes every distance at full precision. */
export class PlainKernel implements VectorKernel {
  readonly selected: Float64Array = new Float64Array(Selected.length * VECTORS_MAX);

  select(spec: VectorSpec, _query: Uint8Array, vectors: Uint8Array): number {
    const bytes = quantizedBytesOf(spec);
    const count = Math.floor(vectors.length / bytes);
    for (let at = 0; at < count; at += 1) {
      this.selected[at * Selected.length + Selected.offset] = at * bytes;
      this.selected[at * Selected.length + Selected.lower] = Number.NEGATIVE_INFINITY;
      this.selected[at * Selected.length + Selected.upper] = Number.POSITIVE_INFINITY;
    }
    return count;
  }
}

export class SimdKernel implements VectorKernel {
  readonly selected: Float64Array;
  readonly #exports: Exports;
  readonly #memory: Uint8Array;
  readonly #inputAt: number;
  #query: Uint8Array | undefined;

  constructor(readModule: (file: string) => Uint8Array) {
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(readModule("vectors.wasm")), {});
    this.#exports = exports as unknown as Exports;
    const { buffer } = this.#exports.memory;
    this.#memory = new Uint8Array(buffer);
    this.#inputAt = this.#exports.input();
    this.selected = new Float64Array(buffer, this.#exports.output(), Selected.length * VECTORS_MAX);
  }

  select(spec: VectorSpec, query: Uint8Array, vectors: Uint8Array, limit: number): number {
    if (query !== this.#query) this.#setQuery(query);
    this.#memory.set(vectors, this.#inputAt);
    const count = Math.floor(vectors.length / quantizedBytesOf(spec));
    return this.#exports.select(count, spec.dimensions, Number(spec.metric === "L2"), limit);
  }

  #setQuery(query: Uint8Array): void {
    const at = this.#exports.query();
    this.#memory.set(query, at);
    this.#memory.fill(0, at + query.length, at + query.length + STEP_BYTES);
    this.#query = query;
  }
}
