/**
 * The sparse encoding of a HyperLogLog, which is a sequence of runs of equal registers:
 *
 *   00llllll            l + 1 registers of 0
 *   01llllll llllllll   l + 1 registers of 0
 *   1vvvvvll            l + 1 registers of v + 1
 *
 * Runs are split and joined at the same places as in Redis, so the same commands produce the same bytes.
 */

import { smallBytes } from "../../../../base/index.ts";
import { raiseDense } from "./dense.ts";
import { REGISTERS } from "./estimate.ts";

const LONG_ZEROS = 0x40;
const VALUE = 0x80;
const SHORT_ZEROS_MAX = 64;
const VALUE_RUN_MAX = 4;
const VALUE_MAX = 32;
/** After a change, this many runs are considered for joining, starting with the one before the change. */
const JOIN_STEPS = 5;
/** A change replaces one run with at most three, of which two may have two bytes. */
const GROWTH_BYTES_MAX = 3;
/** A copy has room to grow by this much. */
const SPARE_BYTES = 128;

const bytesOfRun = (first: number): number => ((first & (VALUE | LONG_ZEROS)) === LONG_ZEROS ? 2 : 1);
const valueOfRun = (first: number): number => (first < VALUE ? 0 : ((first >> 2) & 0x1f) + 1);
const valueRun = (value: number, length: number): number => VALUE | ((value - 1) << 2) | (length - 1);

/** The length of each run of one byte, or 0 for a run of two. A branch on the kind of run would often be mispredicted. */
const SHORT_LENGTHS = new Uint8Array(256).map((_, first) => {
  if (first >= VALUE) return (first & 3) + 1;
  return first < LONG_ZEROS ? first + 1 : 0;
});

function lengthOfRun(runs: Uint8Array, at: number): number {
  const first = runs[at] as number;
  return (SHORT_LENGTHS[first] as number) || (((first & 0x3f) << 8) | (runs[at + 1] as number)) + 1;
}

function encodeRun(value: number, length: number): number[] {
  if (length === 0) return [];
  if (value > 0) return [valueRun(value, length)];
  return length > SHORT_ZEROS_MAX ? [LONG_ZEROS | ((length - 1) >> 8), (length - 1) & 0xff] : [length - 1];
}

export const EMPTY_RUNS: Uint8Array = Uint8Array.from(encodeRun(0, REGISTERS));

/** Returns true if the runs cover exactly all registers. The other functions require this. */
export function areValidRuns(runs: Uint8Array): boolean {
  let at = 0;
  let covered = 0;
  for (; at < runs.length; at += bytesOfRun(runs[at] as number)) covered += lengthOfRun(runs, at);
  return at === runs.length && covered === REGISTERS;
}

/** Raises each of the dense `registers` to the value that the runs give it. */
export function mergeRuns(runs: Uint8Array, registers: Uint8Array): void {
  for (let at = 0, index = 0; at < runs.length; at += bytesOfRun(runs[at] as number)) {
    const value = valueOfRun(runs[at] as number);
    const end = index + lengthOfRun(runs, at);
    if (value > 0) for (; index < end; index += 1) raiseDense(registers, index, value);
    index = end;
  }
}

/** Valid runs, which are copied at their first change. */
export class SparseRegisters {
  #buffer: Uint8Array;
  #isCopy = false;
  readonly #bytesMax: number;
  #length: number;

  /** The runs do not grow beyond `bytesMax`. */
  constructor(runs: Uint8Array, bytesMax: number) {
    this.#buffer = runs;
    this.#bytesMax = bytesMax;
    this.#length = runs.length;
  }

  get length(): number {
    return this.#length;
  }

  get runs(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /**
   * Raises a register to `value`, and returns whether that has changed it. Returns undefined without a change if the
   * dense encoding is needed.
   */
  raise(index: number, value: number): boolean | undefined {
    if (value > VALUE_MAX) return undefined;
    const buffer = this.#buffer;
    let previous = 0;
    let at = 0;
    let first = 0;
    let length = lengthOfRun(buffer, 0);
    while (first + length <= index) {
      first += length;
      previous = at;
      at += bytesOfRun(buffer[at] as number);
      length = lengthOfRun(buffer, at);
    }
    const old = valueOfRun(buffer[at] as number);
    if (old >= value) return false;
    const parts = [...encodeRun(old, index - first), valueRun(value, 1), ...encodeRun(old, first + length - index - 1)];
    const oldBytes = bytesOfRun(buffer[at] as number);
    const growth = parts.length - oldBytes;
    if (growth > 0 && this.#length + growth > this.#bytesMax) return undefined;
    this.#replace(at, oldBytes, parts);
    this.#joinFrom(previous);
    return true;
  }

  #replace(at: number, bytes: number, parts: readonly number[]): void {
    if (!this.#isCopy || this.#length + GROWTH_BYTES_MAX > this.#buffer.length) {
      const { runs } = this;
      this.#buffer = smallBytes(runs.length + SPARE_BYTES);
      this.#buffer.set(runs);
      this.#isCopy = true;
    }
    this.#buffer.copyWithin(at + parts.length, at + bytes, this.#length);
    this.#buffer.set(parts, at);
    this.#length += parts.length - bytes;
  }

  #joinFrom(from: number): void {
    for (let at = from, step = 0; step < JOIN_STEPS && at + 1 < this.#length; step += 1) {
      const buffer = this.#buffer;
      const value = valueOfRun(buffer[at] as number);
      const isEqual = value > 0 && valueOfRun(buffer[at + 1] as number) === value;
      const length = isEqual ? lengthOfRun(buffer, at) + lengthOfRun(buffer, at + 1) : 0;
      if (isEqual && length <= VALUE_RUN_MAX) this.#replace(at, 2, [valueRun(value, length)]);
      else at += bytesOfRun(buffer[at] as number);
    }
  }
}
