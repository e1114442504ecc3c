import { expect, test } from "vitest";
import { latin1, utf8Bytes } from "../../base/index.ts";
import { printableName } from "./printable-name.ts";

test.each([
  ['orders:"v1"', 'orders:"v1"'],
  [latin1(utf8Bytes("Bücher")), "Bücher"],
  ["a\x1b[2J\r\n", "a\\x1b[2J\\x0d\\x0a"],
  ["\xff", "\\xff"],
  ["\\xff", "\\x5cxff"],
  [latin1(utf8Bytes("\ufeffa")), "\\xef\\xbb\\xbfa"],
  [latin1(utf8Bytes("a\u202eb")), "a\\xe2\\x80\\xaeb"],
])("the name %j is shown as %j", (name, shown) => {
  expect(printableName(name)).toBe(shown);
});
