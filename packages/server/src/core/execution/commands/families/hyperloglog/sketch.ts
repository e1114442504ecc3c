/**
 * A HyperLogLog in Redis' format, which is a string:
 *
 *   "HYLL" | u8 encoding (0: dense, 1: sparse) | 3 unused bytes | u64 cached cardinality | registers
 *
 * The cached cardinality is little-endian, and its highest bit marks it as outdated. `dense.ts` and `sparse.ts`
 * describe the encodings of the registers.
 */

import { concatBytes, copyPart, latin1Bytes, smallBytes, u32At } from "../../../../base/index.ts";
import { DENSE_BYTES, kernel } from "../../machinery/kernel/kernel.ts";
import { denseRegister, raiseDense } from "./dense.ts";
import { estimate, INDEX_BITS, RANK_BITS, REGISTERS } from "./estimate.ts";
import { EMPTY_RUNS, mergeRuns, SparseRegisters } from "./sparse.ts";

const MAGIC = "HYLL";
const ENCODING_AT = 4;
const DENSE = 0;
const SPARSE = 1;
const CACHE_AT = 8;
const OUTDATED = 0x80;
export const HEADER_BYTES = 16;

/** A sketch becomes dense when it would exceed this size. It is the default of Redis' `hll-sparse-max-bytes`. */
const SPARSE_BYTES_MAX = 3_000;
/** No valid sketch is longer: a sparse one has at most two bytes per register. */
export const SKETCH_BYTES_MAX: number = HEADER_BYTES + 2 * REGISTERS;

const SEED = 0xadc8_3b19n;

export const EMPTY_SKETCH: Uint8Array = concatBytes([
  latin1Bytes(`${MAGIC}\x01`.padEnd(HEADER_BYTES, "\0")),
  EMPTY_RUNS,
]);

export const isDense = (sketch: Uint8Array): boolean => sketch[ENCODING_AT] === DENSE;

/** Returns true if a string of this length that starts with these bytes claims to be a HyperLogLog. */
export function hasSketchHeader(start: Uint8Array, length: number): boolean {
  if (length < HEADER_BYTES || u32At(start, 0) !== u32At(EMPTY_SKETCH, 0)) return false;
  return isDense(start) ? length === HEADER_BYTES + DENSE_BYTES : start[ENCODING_AT] === SPARSE;
}

/** Returns the cardinality that Redis has cached in the header, unless it is outdated. */
export function cachedCardinalityOf(sketch: Uint8Array): bigint | undefined {
  if ((sketch[HEADER_BYTES - 1] as number) >= OUTDATED) return undefined;
  return new DataView(sketch.buffer, sketch.byteOffset).getBigUint64(CACHE_AT, true);
}

/** The union of valid sketches. It is in the kernel's memory, so only the newest union can be used. */
export class Union {
  hasDense = false;
  #isEmpty = true;

  add(sketch: Uint8Array): void {
    const body = sketch.subarray(HEADER_BYTES);
    const { registers } = kernel();
    if (!isDense(sketch)) mergeRuns(body, this.#isEmpty ? registers.fill(0) : registers);
    else if (this.#isEmpty) registers.set(body);
    else kernel().mergeRegisters(body);
    this.hasDense ||= isDense(sketch);
    this.#isEmpty = false;
  }

  /** The dense registers. A sketch must have been added. */
  get registers(): Uint8Array {
    return kernel().registers;
  }

  /** It is fastest if the last union with the same name and number of keys had nearly the same registers. */
  estimate(name: Uint8Array, keyCount: number): number | bigint {
    const hint = kernel().murmurHash64(name, SEED).getInt32(0, true) + keyCount;
    return estimate(kernel().countRegisters(hint));
  }
}

function markOutdated(sketch: Uint8Array): void {
  sketch[HEADER_BYTES - 1] = (sketch[HEADER_BYTES - 1] as number) | OUTDATED;
}

/** Returns the string to store for these registers, with the header of `old`. Its cached cardinality is outdated. */
export function encodeSketch(old: Uint8Array, registers: Uint8Array | SparseRegisters): Uint8Array {
  const isSparse = registers instanceof SparseRegisters;
  const bytes = smallBytes(HEADER_BYTES + registers.length);
  copyPart(bytes, 0, old, 0, HEADER_BYTES);
  bytes.set(isSparse ? registers.runs : registers, HEADER_BYTES);
  bytes[ENCODING_AT] = isSparse ? SPARSE : DENSE;
  markOutdated(bytes);
  return bytes;
}

const trailingZeros = (word: number): number => 31 - Math.clz32(word & -word);

/** The position of the lowest set bit among the RANK_BITS highest bits of a hash, counted from 1. */
function rankOf(low: number, high: number): number {
  if (low >>> INDEX_BITS !== 0) return trailingZeros(low >>> INDEX_BITS) + 1;
  return high === 0 ? RANK_BITS + 1 : trailingZeros(high) + 33 - INDEX_BITS;
}

/** Collects the changes to a valid sketch, without touching its bytes. */
export class Sketch {
  readonly #stored: Uint8Array;
  #registers: SparseRegisters | Uint8Array;
  /** Dense registers stay as they are. This lists the index and the new value of each one that is to be raised. */
  readonly #raised: number[] = [];

  constructor(bytes: Uint8Array) {
    this.#stored = bytes;
    const body = bytes.subarray(HEADER_BYTES);
    this.#registers = isDense(bytes) ? body : new SparseRegisters(body, SPARSE_BYTES_MAX - HEADER_BYTES);
  }

  /** How many bytes a change of one register may have to scan. */
  get scannedBytes(): number {
    return this.#registers instanceof SparseRegisters ? this.#registers.length : 0;
  }

  /** Adds an element. The result is that of `raise`. */
  add(element: Uint8Array): boolean {
    const hash = kernel().murmurHash64(element, SEED);
    const low = hash.getInt32(0, true);
    return this.raise(low & (REGISTERS - 1), rankOf(low, hash.getInt32(4, true)));
  }

  /** Raises a register to `value`. The sketch has changed if this has returned true at least once. */
  raise(index: number, value: number): boolean {
    if (this.#registers instanceof SparseRegisters) {
      const isChanged = this.#registers.raise(index, value);
      if (isChanged !== undefined) return isChanged;
      const dense = new Uint8Array(DENSE_BYTES);
      mergeRuns(this.#registers.runs, dense);
      this.#registers = dense;
    }
    if (denseRegister(this.#registers, index) >= value) return false;
    this.#raised.push(index, value);
    return true;
  }

  /** Makes the changes in bytes that hold the stored sketch, which must be dense. */
  applyInPlace(sketch: Uint8Array): void {
    const raised = this.#raised;
    const dense = sketch.subarray(HEADER_BYTES);
    for (let at = 0; at < raised.length; at += 2) raiseDense(dense, raised[at] as number, raised[at + 1] as number);
    markOutdated(sketch);
  }

  encode(): Uint8Array {
    const bytes = encodeSketch(this.#stored, this.#registers);
    if (this.#raised.length > 0) this.applyInPlace(bytes);
    return bytes;
  }
}
