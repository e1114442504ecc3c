import { EMPTY_BYTES } from "../../../core/base/index.ts";
import { dataPageOffset, pagedStringLength } from "../../../core/storage/btree/index.ts";
import { LEAVES_AT_ONCE_MAX } from "../../data/limits.ts";
import type { Difference, ValueChange } from "./types.ts";

/** Sends one range for each changed page. A string that keeps its value id never loses a page or gets shorter. */
export async function* stringDifference({ before, after, written }: ValueChange): Difference {
  const numbers = [...written].filter((page) => dataPageOffset(after.head, page) >= 0).sort((a, b) => a - b);
  let length = pagedStringLength(before.head);
  while (numbers.length > 0) {
    const some = numbers.splice(0, LEAVES_AT_ONCE_MAX);
    const [oldPages, newPages] = await Promise.all([before.find(some), after.find(some)]);
    for (const [at, number] of some.entries()) {
      const [old, page] = [oldPages[at] ?? EMPTY_BYTES, newPages[at] ?? EMPTY_BYTES];
      let [from, to] = [0, page.length];
      while (from < to && page[from] === (old[from] ?? 0)) from += 1;
      while (from < to && page[to - 1] === (old[to - 1] ?? 0)) to -= 1;
      if (from === to) continue;
      const offset = dataPageOffset(after.head, number);
      yield ["setrange", String(offset + from), page.subarray(from, to)];
      length = Math.max(length, offset + to);
    }
  }
  const newLength = pagedStringLength(after.head);
  if (length < newLength) yield ["setrange", String(newLength - 1), Uint8Array.of(0)];
  return "done";
}
