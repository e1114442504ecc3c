import { createCipheriv } from "node:crypto";
import { keySlot, SLOT_COUNT } from "@sherd/client";

export const VALUE_BYTES = 2_000;
const NOISE_BYTES = 1024 * 1024;

/**
 * A deterministic data set with incompressible values. Consecutive key numbers are in the order in which the store
 * sorts their rows.
 */
export class SortedDataSet {
  readonly keys: number;
  /** A hash tag for each slot. */
  readonly #tags: string[] = new Array<string>(SLOT_COUNT);
  readonly #noise: Uint8Array;

  constructor(keys: number) {
    this.keys = keys;
    const cipher = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16));
    this.#noise = cipher.update(Buffer.alloc(NOISE_BYTES + VALUE_BYTES));
    for (let found = 0, candidate = 0; found < SLOT_COUNT; candidate += 1) {
      const tag = candidate.toString(36);
      const slot = keySlot(Buffer.from(tag));
      if (this.#tags[slot] !== undefined) continue;
      this.#tags[slot] = tag;
      found += 1;
    }
  }

  key(at: number): string {
    return `record:{${this.#tags[this.slot(at)]}}:${String(at).padStart(12, "0")}`;
  }

  slot(at: number): number {
    return Math.floor((at * SLOT_COUNT) / this.keys);
  }

  value(at: number): Uint8Array {
    const from = (at * 7_919) % NOISE_BYTES;
    return this.#noise.subarray(from, from + VALUE_BYTES);
  }
}
