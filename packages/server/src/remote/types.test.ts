import { expect, test } from "vitest";
import { describeBytes } from "./types.ts";

test.each([
  ["größe 鍵 🔑", '"größe 鍵 🔑"'],
  ['a\n"\\\u001b\u007f\u009b\u202e', String.raw`"a\n\"\\\u001b\u007f\u009b\u202e"`],
  [Uint8Array.of(0x61, 0xf6, 0x9b, 0x0a), String.raw`"a\xf6\x9b\n"`],
  ["🔑".repeat(300), `"${"🔑".repeat(199)}... (1200 bytes)`],
])("text is shown as text, and control characters and other bytes are escaped (%#)", (bytes, shown) => {
  expect(describeBytes(Buffer.from(bytes))).toBe(shown);
});
