import type { SeededRandom } from "../core/base/index.ts";

const ALPHABET = Buffer.from("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789", "latin1");
/** 36^5 is far below 2^32, so one draw yields five characters. */
const CHARACTERS_PER_DRAW = 5;

/** Returns random capital letters and digits, which are valid in every protocol. */
export function randomText(random: SeededRandom, length: number): Buffer {
  const out = Buffer.allocUnsafe(length);
  let rest = 0;
  for (let i = 0; i < length; i += 1) {
    if (i % CHARACTERS_PER_DRAW === 0) rest = random.u32();
    out[i] = ALPHABET[rest % ALPHABET.length] as number;
    rest = Math.floor(rest / ALPHABET.length);
  }
  return out;
}
