import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1Bytes, utf8, utf8Bytes } from "./bytes.ts";
import { indentedIfJson } from "./json-text.ts";
import { addForm, childrenOf, positionOf, removalOf, rootOf } from "./json-tree.ts";

const KEY = utf8Bytes("key");
const formatted = (text: string): string => utf8(indentedIfJson(utf8Bytes(text))!);

test("formatting keeps numbers, the order of names and duplicates, and makes hidden characters visible", () => {
  expect(formatted(' {"2" : 1.0,\r\n"1":18446744073709551615,"1":[\t],"s":"\u202e\u{e0001}\u2028 "}')).toBe(
    '{\n  "2": 1.0,\n  "1": 18446744073709551615,\n  "1": [],\n  "s": "\\u202e\\udb40\\udc01\\u2028 "\n}',
  );
});

test("only valid objects and arrays of a bounded size are formatted", () => {
  for (const text of ["12", '"a"', "[1,]", "{} x", '["\xff"]', "[".repeat(50_000) + "]".repeat(50_000)])
    expect(indentedIfJson(latin1Bytes(text))).toBeUndefined();
  expect(formatted(`["${"\\n".repeat(500_000)}"]`)).toHaveLength(1_000_008);
});

test("indentation and children agree with the built-in functions", () => {
  fc.assert(
    fc.property(fc.dictionary(fc.string(), fc.jsonValue()), (value) => {
      const root = rootOf(utf8Bytes(JSON.stringify(value)));
      expect(formatted(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2));
      expect(childrenOf(root, 0).nodes.map(({ path, text }) => [path, utf8(text)])).toEqual(
        Object.entries(value).map(([name, member]) => [`$[${JSON.stringify(name)}]`, JSON.stringify(member)]),
      );
      for (const [at, name] of Object.keys(value).entries()) expect(positionOf(root, name)).toBe(at);
    }),
  );
});

test("a change within an array is guarded by the whole element", () => {
  const root = rootOf(utf8Bytes('[0,{"id":7,"done":false}]'));
  const [element] = childrenOf(root, 1).nodes;
  expect(removalOf(KEY, root, childrenOf(element!, 1).nodes[0]!)).toMatchObject({
    checks: [{ read: ["JSON.GET", KEY, "$[1]"], reply: utf8Bytes('[{"id":7,"done":false}]') }],
    writes: [["JSON.DEL", KEY, '$[1]["done"]']],
  });
  expect(() => addForm(KEY, element!).change(["id", "8"].map(utf8Bytes))).toThrow("exists already");
});
