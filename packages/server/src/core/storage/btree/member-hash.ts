import { u32At } from "../../base/index.ts";

const T0 = 0x6c79_6765;
const T1 = 0x7465_6462;

/**
 * Writes the hash code of a field or member to `to`: the first 48 bits of its 64-bit HalfSipHash-1-3. The hash code is
 * the element's key in the tree, and serves as the cursor of HSCAN and SSCAN. The function has secret seeds, because a
 * client could otherwise choose fields that collide, and HSCAN must return all such fields at once.
 */
export function hashMember(member: Uint8Array, to: Uint8Array, seeds: readonly [number, number]): void {
  const seed0 = seeds[0];
  const seed1 = seeds[1];
  let v0 = seed0 | 0;
  let v1 = seed1 ^ 0xee;
  let v2 = T0 ^ seed0;
  let v3 = T1 ^ seed1;
  const { length } = member;
  const full = length >> 2;
  // After the full words come the remaining bytes with the length, and then two finalization steps.
  for (let i = 0; i <= full + 2; i += 1) {
    let word = 0;
    if (i < full) word = u32At(member, i * 4) | 0;
    else if (i === full) word = lastWord(member, full * 4);
    else if (i === full + 1) v2 ^= 0xee;
    else v1 ^= 0xdd;
    v3 ^= word;
    for (let round = i <= full ? 1 : 3; round > 0; round -= 1) {
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
    }
    v0 ^= word;
    if (i === full + 1) putBytes(to, 0, v1 ^ v3, 4);
    if (i === full + 2) putBytes(to, 4, v1 ^ v3, 2);
  }
}

function lastWord(bytes: Uint8Array, from: number): number {
  let word = bytes.length << 24;
  for (let i = from; i < bytes.length; i += 1) word |= (bytes[i] as number) << (8 * (i - from));
  return word;
}

function putBytes(to: Uint8Array, at: number, word: number, bytes: number): void {
  for (let i = 0; i < bytes; i += 1) to[at + i] = word >>> (8 * i);
}
