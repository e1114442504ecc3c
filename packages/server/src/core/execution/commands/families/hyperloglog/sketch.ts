/**
 * A HyperLogLog in Redis' format, which is a string:
 *
 *   "HYLL" | u8 encoding (0: dense, 1: sparse) | 3 unused bytes | u64 cached cardinality | registers
 *
 * The cached cardinality is little-endian, and its highest bit marks it as outdated. Dense registers have 6 bits each,
 * starting at the lowest bit of the first byte. `sparse.ts` describes the other encoding.
 */

import { concatBytes, latin1, latin1Bytes } from "../../../../base/index.ts";
import { murmurHash64 } from "../../machinery/hashing/murmur.ts";
import { INDEX_BITS, RANK_BITS, REGISTERS } from "./estimate.ts";
import { EMPTY_RUNS, mergeRuns, SparseRegisters } from "./sparse.ts";

const MAGIC = "HYLL";
const ENCODING_AT = 4;
const DENSE = 0;
const SPARSE = 1;
const CACHE_AT = 8;
const OUTDATED = 0x80;
export const HEADER_BYTES = 16;

const REGISTER_BITS = 6;
const REGISTER_MASK = 0x3f;
const DENSE_BYTES = (REGISTERS * REGISTER_BITS) / 8;
/** A sketch becomes dense when it would exceed this size. It is the default of Redis' `hll-sparse-max-bytes`. */
const SPARSE_BYTES_MAX = 3_000;
/** No valid sketch is longer: a sparse one has at most two bytes per register. */
export const SKETCH_BYTES_MAX: number = HEADER_BYTES + 2 * REGISTERS;

const SEED = 0xadc8_3b19n;
const INDEX_MASK = BigInt(REGISTERS - 1);
const INDEX_SHIFT = BigInt(INDEX_BITS);

export const EMPTY_SKETCH: Uint8Array = concatBytes([
  latin1Bytes(`${MAGIC}\x01`.padEnd(HEADER_BYTES, "\0")),
  EMPTY_RUNS,
]);

export const isDense = (sketch: Uint8Array): boolean => sketch[ENCODING_AT] === DENSE;

/** Returns true if a string of this length that starts with these bytes claims to be a HyperLogLog. */
export function hasSketchHeader(start: Uint8Array, length: number): boolean {
  if (length < HEADER_BYTES || latin1(start.subarray(0, MAGIC.length)) !== MAGIC) return false;
  return isDense(start) ? length === HEADER_BYTES + DENSE_BYTES : start[ENCODING_AT] === SPARSE;
}

/** Returns the cardinality that Redis has cached in the header, unless it is outdated. */
export function cachedCardinalityOf(sketch: Uint8Array): bigint | undefined {
  if ((sketch[HEADER_BYTES - 1] as number) >= OUTDATED) return undefined;
  return new DataView(sketch.buffer, sketch.byteOffset).getBigUint64(CACHE_AT, true);
}

function denseRegister(dense: Uint8Array, index: number): number {
  const bit = index * REGISTER_BITS;
  const at = bit >> 3;
  const next = at + 1 < DENSE_BYTES ? (dense[at + 1] as number) : 0;
  return (((dense[at] as number) | (next << 8)) >> (bit & 7)) & REGISTER_MASK;
}

function raiseDense(dense: Uint8Array, index: number, value: number): boolean {
  const old = denseRegister(dense, index);
  if (old >= value) return false;
  const bit = index * REGISTER_BITS;
  const at = bit >> 3;
  const difference = (old ^ value) << (bit & 7);
  dense[at] = (dense[at] as number) ^ difference;
  if (difference > 0xff) dense[at + 1] = (dense[at + 1] as number) ^ (difference >> 8);
  return true;
}

/** Raises each of `registers`, which have one byte each, to its value in a valid sketch. */
export function mergeInto(registers: Uint8Array, sketch: Uint8Array): void {
  const body = sketch.subarray(HEADER_BYTES);
  if (!isDense(sketch)) return mergeRuns(body, registers);
  for (let index = 0; index < REGISTERS; index += 1)
    registers[index] = Math.max(registers[index] as number, denseRegister(body, index));
}

const trailingZeros = (word: number): number => 31 - Math.clz32(word & -word);

/** The position of the lowest set bit among RANK_BITS bits, counted from 1. */
function rankOf(bits: bigint): number {
  const low = Number(BigInt.asUintN(32, bits));
  if (low !== 0) return trailingZeros(low) + 1;
  const high = Number(bits >> 32n);
  return high === 0 ? RANK_BITS + 1 : trailingZeros(high) + 33;
}

/** A changeable copy of a valid sketch. */
export class Sketch {
  readonly #header: Uint8Array;
  #registers: SparseRegisters | Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#header = bytes.slice(0, HEADER_BYTES);
    this.#registers = isDense(bytes)
      ? bytes.slice(HEADER_BYTES)
      : new SparseRegisters(bytes.subarray(HEADER_BYTES), SPARSE_BYTES_MAX - HEADER_BYTES);
  }

  /** How many bytes a change of one register may have to scan. */
  get scannedBytes(): number {
    return this.#registers instanceof SparseRegisters ? this.#registers.runs.length : 0;
  }

  /** Returns true if the element has changed a register. */
  add(element: Uint8Array): boolean {
    const hash = murmurHash64(element, SEED);
    return this.raise(Number(hash & INDEX_MASK), rankOf(hash >> INDEX_SHIFT));
  }

  /** Raises a register to `value`, and returns whether that has changed it. */
  raise(index: number, value: number): boolean {
    const isChanged = this.#registers instanceof SparseRegisters ? this.#registers.raise(index, value) : undefined;
    return isChanged ?? raiseDense(this.makeDense(), index, value);
  }

  /** Converts the sketch to the dense encoding if it is sparse, and returns its registers. */
  makeDense(): Uint8Array {
    if (!(this.#registers instanceof SparseRegisters)) return this.#registers;
    const values = new Uint8Array(REGISTERS);
    mergeRuns(this.#registers.runs, values);
    const dense = new Uint8Array(DENSE_BYTES);
    for (let index = 0; index < REGISTERS; index += 1) raiseDense(dense, index, values[index] as number);
    this.#header[ENCODING_AT] = DENSE;
    this.#registers = dense;
    return dense;
  }

  /** Returns the string to store. Its cached cardinality is marked as outdated. */
  encode(): Uint8Array {
    const registers = this.#registers;
    this.#header[HEADER_BYTES - 1] = (this.#header[HEADER_BYTES - 1] as number) | OUTDATED;
    return concatBytes([this.#header, registers instanceof SparseRegisters ? registers.runs : registers]);
  }
}
