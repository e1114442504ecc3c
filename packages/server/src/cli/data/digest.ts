import { createHash, hash } from "node:crypto";
import { textOf } from "./replies.ts";
import { factsOfStep } from "./stream-steps.ts";
import { ChunkedValue, type Item, isFieldExpired, type Value, type ValueType } from "./value.ts";

const LANES = 8;

/**
 * Returns a digest that is equal for two values exactly when they hold the same data. It does not depend on the order
 * in which a server returns members, on how it prints scores, or on hash fields that have expired at `nowMs`.
 */
export function digestOf(value: Value, nowMs: number): string {
  if (!(value instanceof ChunkedValue)) return hash("sha256", value);
  if (value.type === "string") {
    const running = createHash("sha256");
    for (const [piece] of value.items()) running.update(piece as Uint8Array);
    return running.digest("hex");
  }
  // The sum of the hashes of all facts is independent of their order.
  const sum = new Uint32Array(LANES);
  let index = 0;
  for (const item of value.items()) {
    for (const fact of factsOf(value.type, item, index, nowMs)) {
      const bytes = hash("sha256", fact.map((text) => `${text.length}:${text}`).join(""), "buffer");
      for (let lane = 0; lane < LANES; lane += 1) sum[lane] = (sum[lane] as number) + bytes.readUInt32LE(4 * lane);
    }
    index += 1;
  }
  return `${value.type} ${sum.join()}`;
}

function factsOf(type: ValueType, item: Item, index: number, nowMs: number): (readonly string[])[] {
  const texts = item.map(textOf);
  if (type === "stream") return factsOfStep(texts);
  if (type === "list") return [[String(index), ...texts]];
  if (type === "zset") return [[texts[0] as string, String(Number(texts[1]?.replace(/inf$/i, "Infinity")))]];
  return isFieldExpired(item, nowMs) ? [] : [texts];
}
