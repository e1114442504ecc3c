import { expect, test } from "vitest";
import { escaped, plainText, spelledOut, unescaped, utf8, utf8Bytes } from "./bytes.ts";
import { commandsIn } from "./command-line.ts";
import { jsonPreview } from "./json-text.ts";

test.each([
  ["a Japanese name", "山田\u3000太郎"],
  ["a French price", "1\u202f299,00\u00a0€"],
  ["joined emoji", "👨\u200d👩\u200d👧👩🏽\u200d💻🏳\ufe0f\u200d🌈"],
  ["variation selectors", "❤\ufe0f1\ufe0f\u20e3葛\u{e0100}"],
  ["a flag", "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}"],
  ["Persian", "می\u200cخواهم"],
  ["Sinhala", "ශ්\u200dරී"],
  ["Thai", "ภาษา\u200bไทย"],
  ["Hebrew", "שלום!\u200f"],
])("ordinary text is shown and edited as text, and can be spelled out: %s", (_, text) => {
  const bytes = utf8Bytes(text);
  expect([escaped(bytes), plainText(bytes), jsonPreview(bytes)]).toEqual([text, text, text]);
  expect(spelledOut(text)).not.toMatch(/[\p{C}\p{Z}\p{DI}]/u);
  expect(unescaped(spelledOut(text))).toEqual(bytes);
  expect(commandsIn(`get ${text}\u3000 `)[0]!.args.map(utf8)).toEqual(["get", `${text}\u3000`]);
});

test("an invisible character that the text does not need is escaped", () => {
  const codes = [
    0x7f, 0x85, 0xad, 0x34f, 0x200b, 0x200c, 0x200d, 0x200f, 0x2028, 0x202e, 0x2067, 0x3164, 0xfe0f, 0xe0067,
  ];
  for (const code of codes) {
    const bytes = utf8Bytes(`user1${String.fromCodePoint(code)}a`);
    expect(escaped(bytes) + jsonPreview(bytes)).toMatch(/^[ -~]+$/);
    expect([plainText(bytes), unescaped(escaped(bytes))]).toEqual([undefined, bytes]);
  }
  const overused = [
    "می\u200c\u200cخ",
    "שלום\u202e",
    "❤\ufe0f\ufe0f",
    "👩\u200d",
    `🏴${"\u{e0067}".repeat(9)}\u{e007f}`,
  ];
  for (const text of overused) expect(escaped(utf8Bytes(text))).toContain("\\x");
});
