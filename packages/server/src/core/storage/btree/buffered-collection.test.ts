import { expect, test } from "vitest";
import { canRetainWithoutCopy, slot } from "../../base/index.ts";
import { BufferedCollection, NO_STORE } from "./index.ts";

test("a saved payload spans an entire buffer only if it owns that buffer", () => {
  const saved = (length: number, byte: number): Uint8Array => {
    const value = new BufferedCollection([{ keyBytes: 0, leafBytes: 256 }], undefined, NO_STORE, slot(0));
    value.typeData = new Uint8Array(length).fill(byte);
    return value.encodeChanges().payload;
  };
  for (let length = 3_900; length < 9_000; length += 1) {
    const payload = saved(length, 1);
    if (!canRetainWithoutCopy(payload)) continue;
    saved(length, 2);
    expect(payload.at(-1), `${payload.length} bytes`).toBe(1);
  }
});
