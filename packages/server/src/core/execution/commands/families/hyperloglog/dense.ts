/** The dense encoding of a HyperLogLog. Its registers have 6 bits each, starting at the lowest bit of the first byte. */

import { DENSE_BYTES } from "../../machinery/kernel/kernel.ts";

const REGISTER_BITS = 6;
const REGISTER_MASK = 0x3f;

export function denseRegister(dense: Uint8Array, index: number): number {
  const bit = index * REGISTER_BITS;
  const at = bit >> 3;
  const next = at + 1 < DENSE_BYTES ? (dense[at + 1] as number) : 0;
  return (((dense[at] as number) | (next << 8)) >> (bit & 7)) & REGISTER_MASK;
}

/** Raises a register to `value`, unless it is higher. */
export function raiseDense(dense: Uint8Array, index: number, value: number): void {
  const old = denseRegister(dense, index);
  if (old >= value) return;
  const bit = index * REGISTER_BITS;
  const at = bit >> 3;
  const difference = (old ^ value) << (bit & 7);
  dense[at] = (dense[at] as number) ^ difference;
  if (difference > 0xff) dense[at + 1] = (dense[at + 1] as number) ^ (difference >> 8);
}
