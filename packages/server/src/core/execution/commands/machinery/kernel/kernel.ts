/**
 * The host of the WebAssembly kernel in `packages/bits`. Commands run one at a time, so they share one instance, which
 * is created at its first use. No result depends on earlier commands.
 */

import { copyPart } from "../../../../base/index.ts";
import { MODULE_HEX } from "./module.ts";

/** These are as in `packages/bits/src/bits.c`. */
const INPUT_BYTES = 32_768;
const REGISTERS = 16_384;
const RANKS = 64;
export const DENSE_BYTES = 12_288;

export type BitOperation = "and" | "or" | "xor" | "not" | "andNot";

interface Exports extends Record<BitOperation, (length: number) => void> {
  readonly memory: WebAssembly.Memory;
  inputAt(): number;
  targetAt(): number;
  registersAt(): number;
  hashAt(): number;
  countOnes(length: number): number;
  beginHash(length: number): void;
  hashWords(length: number): void;
  endHash(length: number): void;
  mergeRegisters(): void;
  countRegisters(hint: number): number;
}

/** Returns the part that starts at `from` and fits into the kernel's input. */
const partOf = (bytes: Uint8Array, from: number): Uint8Array =>
  bytes.length <= INPUT_BYTES ? bytes : bytes.subarray(from, from + INPUT_BYTES);

class Kernel {
  /** The dense registers of a HyperLogLog, on which `mergeRegisters` and `countRegisters` work. */
  readonly registers: Uint8Array;
  readonly #exports: Exports;
  readonly #input: Uint8Array;
  readonly #target: Uint8Array;
  readonly #hash: DataView;
  readonly #memory: DataView;
  readonly #histogram: Int32Array = new Int32Array(RANKS);

  constructor() {
    const bytes = Uint8Array.from(MODULE_HEX.match(/\w\w/g) ?? [], (digits) => Number.parseInt(digits, 16));
    const exports = new WebAssembly.Instance(new WebAssembly.Module(bytes), {}).exports as unknown as Exports;
    const { buffer } = exports.memory;
    this.#exports = exports;
    this.#input = new Uint8Array(buffer, exports.inputAt(), INPUT_BYTES);
    this.#target = new Uint8Array(buffer, exports.targetAt(), INPUT_BYTES);
    this.#hash = new DataView(buffer, exports.hashAt(), 8);
    this.#memory = new DataView(buffer);
    this.registers = new Uint8Array(buffer, exports.registersAt(), DENSE_BYTES);
  }

  /** Returns the number of set bits. */
  countOnes(bytes: Uint8Array): number {
    let ones = 0;
    for (let from = 0; from < bytes.length; from += INPUT_BYTES) {
      const part = partOf(bytes, from);
      this.#input.set(part);
      ones += this.#exports.countOnes(part.length);
    }
    return ones;
  }

  /** Combines `source` into the bytes of `into` from `offset` on. The operation "not" ignores their old values. */
  combine(operation: BitOperation, into: Uint8Array, offset: number, source: Uint8Array): void {
    const run = this.#exports[operation];
    for (let from = 0; from < source.length; from += INPUT_BYTES) {
      const part = partOf(source, from);
      this.#input.set(part);
      copyPart(this.#target, 0, into, offset + from, offset + from + part.length);
      run(part.length);
      copyPart(into, offset + from, this.#target, 0, part.length);
    }
  }

  /** Computes Austin Appleby's MurmurHash64A. The result is little-endian, and valid until the next call. */
  murmurHash64(bytes: Uint8Array, seed: bigint): DataView {
    const exports = this.#exports;
    this.#hash.setBigUint64(0, seed, true);
    exports.beginHash(bytes.length);
    let from = 0;
    for (; bytes.length - from > INPUT_BYTES; from += INPUT_BYTES) {
      this.#input.set(partOf(bytes, from));
      exports.hashWords(INPUT_BYTES);
    }
    this.#input.set(partOf(bytes, from));
    exports.endHash(bytes.length - from);
    return this.#hash;
  }

  /** Raises each of `registers` to its value in other dense registers. */
  mergeRegisters(dense: Uint8Array): void {
    this.#input.set(dense);
    this.#exports.mergeRegisters();
  }

  /**
   * Returns how many of `registers` have each value. The result is valid until the next call. `hint` affects only the
   * speed: the kernel has a copy of the last registers with this hint, and counts just those that differ from it.
   */
  countRegisters(hint: number): Int32Array {
    const at = this.#exports.countRegisters(hint);
    const histogram = this.#histogram;
    for (let rank = 0; rank < RANKS; rank += 1) histogram[rank] = this.#memory.getInt32(at + 4 * rank, true);
    histogram[0] = (histogram[0] as number) + REGISTERS;
    return histogram;
  }
}

let instance: Kernel | undefined;

export function kernel(): Kernel {
  instance ??= new Kernel();
  return instance;
}
