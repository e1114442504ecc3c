/** These tests are in the slow tier because CI runs it on Node 26, whose `JSON.parse` confuses escaped keys. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { jsonCodec } from "./codec.ts";
import { parseExactly, stringifyExactly } from "./exact-json.ts";

const decode = (text: string): unknown => jsonCodec().decode(Buffer.from(text));

test.each([parseExactly, decode])("an escaped key is not taken for an earlier key with a backslash (%#)", (parse) => {
  const keys = ["\\\\", "\\n", "\\u0061", '\\"'];
  const parsed = keys.map((key) => parse(`{"first":1,"${key}" :2}`) as object);
  expect(parsed.map((one) => Object.keys(one)[1])).toEqual(["\\", "\n", "a", '"']);
});

test("the last of equal keys wins, however they are spelled", () => {
  expect(decode(String.raw`{"a":1,"\u0061":2,"a":3,"\n":1,"\u000a":2,"\n":3}`)).toEqual({ a: 3, "\n": 3 });
});

test("keys keep their text and their order", () => {
  const text = fc.string({
    unit: fc.constantFrom("\\", '"', "\n", ":", "n", "%", "\ud800", "__proto__"),
    maxLength: 3,
  });
  const documents = fc.object({ key: text, values: [text, fc.constant(2n ** 60n)] }).map(stringifyExactly);
  fc.assert(fc.property(documents, (json) => stringifyExactly(parseExactly(json)) === json));
});
