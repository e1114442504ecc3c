import type { VectorSpec } from "../../search/index.ts";
import { quantizedBytesOf } from "./quantization.ts";

/** These are as in `packages/vectors/src/bounds.c`. */
const INPUT_BYTES = 65_536;
const VECTORS_MAX = 2_048;
const STEP_BYTES = 64;

interface Exports {
  readonly memory: WebAssembly.Memory;
  query(): number;
  input(): number;
  output(): number;
  bound(count: number, dimensions: number, isL2: number): void;
}

/** Computes bounds of the distances of quantized vectors. Searches take turns, so it keeps nothing that they rely on. */
export class VectorKernel {
  /** The lower and the upper bound of each vector of the last call of `bound`. */
  readonly bounds: Float64Array;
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
    this.bounds = new Float64Array(buffer, this.#exports.output(), 2 * VECTORS_MAX);
  }

  /** Compares a `quantizedQuery` with the vectors in [from, to), or with as many as fit. Returns where those end. */
  bound(spec: VectorSpec, query: Uint8Array, block: Uint8Array, from: number, to: number): number {
    if (query !== this.#query) this.#setQuery(query);
    const size = quantizedBytesOf(spec);
    const count = Math.min(VECTORS_MAX, Math.floor(Math.min(to - from, INPUT_BYTES) / size));
    this.#memory.set(block.subarray(from, from + count * size), this.#inputAt);
    this.#exports.bound(count, spec.dimensions, Number(spec.metric === "L2"));
    return from + count * size;
  }

  #setQuery(query: Uint8Array): void {
    const at = this.#exports.query();
    this.#memory.set(query, at);
    this.#memory.fill(0, at + query.length, at + query.length + STEP_BYTES);
    this.#query = query;
  }
}
