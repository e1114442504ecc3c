import { keySlot, SLOT_COUNT } from "@sherd/client";

/** Returns a function that names `count` keys in the order in which the store sorts their rows. */
export function sortedKeys(count: number): (at: number) => string {
  const tagsBySlot = new Map<number, string>();
  for (let candidate = 0; tagsBySlot.size < SLOT_COUNT; candidate += 1) {
    const tag = candidate.toString(36);
    const slot = keySlot(Buffer.from(tag));
    if (!tagsBySlot.has(slot)) tagsBySlot.set(slot, tag);
  }
  return (at) => `record:{${tagsBySlot.get(Math.floor((at * SLOT_COUNT) / count))}}:${String(at).padStart(12, "0")}`;
}
