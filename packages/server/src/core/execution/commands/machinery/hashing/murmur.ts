const MULTIPLIER = 0xc6a4_a793_5bd1_e995n;
const SHIFT = 47n;

/** Austin Appleby's MurmurHash64A, with words in little-endian order. */
export function murmurHash64(bytes: Uint8Array, seed: bigint): bigint {
  const { length } = bytes;
  const whole = length - (length % 8);
  const view = new DataView(bytes.buffer, bytes.byteOffset, length);
  let hash = seed ^ BigInt.asUintN(64, BigInt(length) * MULTIPLIER);
  for (let at = 0; at < whole; at += 8) {
    const word = BigInt.asUintN(64, view.getBigUint64(at, true) * MULTIPLIER);
    hash = BigInt.asUintN(64, (hash ^ ((word ^ (word >> SHIFT)) * MULTIPLIER)) * MULTIPLIER);
  }
  if (whole < length) {
    let rest = 0n;
    for (let at = length - 1; at >= whole; at -= 1) rest = BigInt.asUintN(64, (rest << 8n) | BigInt(view.getUint8(at)));
    hash = BigInt.asUintN(64, (hash ^ rest) * MULTIPLIER);
  }
  hash = BigInt.asUintN(64, (hash ^ (hash >> SHIFT)) * MULTIPLIER);
  return hash ^ (hash >> SHIFT);
}
