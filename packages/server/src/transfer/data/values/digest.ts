import { createHash, hash } from "node:crypto";
import type { ChunkedValue, Item } from "./value.ts";

const LANES = 8;
/** Facts of up to this total length are sorted and hashed together, which is much faster than hashing each. */
const SORTED_LENGTH_MAX = 64 * 1024;

export function digestOfPieces(value: ChunkedValue): string {
  const running = createHash("sha256");
  for (const [piece] of value.items()) running.update(piece as Uint8Array);
  return running.digest("hex");
}

/** `factsOf` tells what an item says about the value. The result is independent of the order of the facts. */
export function digestOfFacts(
  value: ChunkedValue,
  factsOf: (item: Item, index: number) => (readonly string[])[],
): string {
  const sum = new Uint32Array(LANES);
  const held: string[] = [];
  let [index, length] = [0, 0];
  for (const item of value.items()) {
    for (const fact of factsOf(item, index)) {
      let text = ";";
      for (const part of fact) text += `${part.length}:${part}`;
      held.push(text);
      length += text.length;
    }
    index += 1;
    while (length > SORTED_LENGTH_MAX && held.length > 0) {
      const bytes = hash("sha256", held.pop() as string, "buffer");
      for (let lane = 0; lane < LANES; lane += 1) sum[lane] = (sum[lane] as number) + bytes.readUInt32LE(4 * lane);
    }
  }
  return `${value.type} ${length > SORTED_LENGTH_MAX ? sum.join() : hash("sha256", held.sort().join(""))}`;
}
