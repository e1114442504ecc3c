import { kernel } from "../../machinery/kernel/kernel.ts";

const SEED = 0xc6a4_a793_5bd1_e995n;
const TWO_16 = 0x1_0000;
const TWO_32 = 0x1_0000_0000;

/** This is exact for integers below 2^48, and faster than the operator is on doubles. */
const remainder = (dividend: number, divisor: number): number => dividend - Math.floor(dividend / divisor) * divisor;

/**
 * The bits of an item, by Redis' double hashing: bit i is (a + i × b) modulo 2^64, modulo the size of the bitmap. The
 * hashes a and b are kept as 32-bit halves, so that finding a bit needs no bigint.
 */
export class ItemHash {
  readonly #halves = new DataView(new ArrayBuffer(16));

  set(item: Uint8Array): void {
    const a = kernel().murmurHash64(item, SEED).getBigUint64(0, true);
    this.#halves.setBigUint64(0, a);
    this.#halves.setBigUint64(8, kernel().murmurHash64(item, a).getBigUint64(0, true));
  }

  /** `bits` must be at most 2^32. */
  bitAt(index: number, bits: number): number {
    const halves = this.#halves;
    const low = halves.getUint32(4) + index * halves.getUint32(12);
    const high = (halves.getUint32(0) + index * halves.getUint32(8) + Math.floor(low / TWO_32)) >>> 0;
    return remainder(remainder(high * TWO_16 + (low >>> 16), bits) * TWO_16 + (low & 0xffff), bits);
  }
}
