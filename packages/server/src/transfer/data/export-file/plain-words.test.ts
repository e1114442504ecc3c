import { expect, test } from "vitest";
import { skipPlainWords } from "./plain-words.ts";

test("a word is skipped exactly if all its bytes are plain, whatever their neighbors", () => {
  const isPlain = (byte: number): boolean => byte >= 0x20 && byte <= 0x7e && byte !== 0x22 && byte !== 0x5c;
  const bytes = new Uint8Array(11);
  const view = new DataView(bytes.buffer);
  const wrong: string[] = [];
  for (const at of [4, 5, 6]) {
    bytes.fill(0x61);
    for (let pair = 0; pair < 2 ** 16; pair += 1) {
      view.setUint16(at, pair);
      if (skipPlainWords(view, 0, bytes.length) !== (bytes.every(isPlain) ? 8 : 4)) wrong.push(bytes.join());
    }
  }
  expect(wrong).toEqual([]);
});
