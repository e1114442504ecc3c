import fc from "fast-check";
import { expect, test } from "vitest";
import { EXPIRES_AT_MS_MAX, KEY_BYTES_MAX } from "../../../core/base/index.ts";
import { UNSPLIT_STRING_BYTES_MAX } from "../limits.ts";
import type { DataRecord } from "../record.ts";
import { textOf } from "../store/replies.ts";
import { ChunkedValue, fieldExpiryOf, type Value } from "../values/value.ts";
import { checkBytes, decodeBytes } from "./json-bytes.ts";
import { headerLine, type KeyLine, LINE_BYTES_MAX, parseLine, scriptLine } from "./line.ts";
import { LineBuffer } from "./line-buffer.ts";
import { PlainLineParser } from "./plain-line.ts";

function recordLine(record: DataRecord): string {
  const lines = new LineBuffer();
  lines.addRecord(record);
  return Buffer.from(lines.take()).toString();
}

const lineOf = (key: Uint8Array | string, value: Value, expiresAtMs?: number): string =>
  recordLine({ database: 0, key: Buffer.from(key), value, expiresAtMs });

test("any bytes survive being written and read", () => {
  // fast-check's own units for all of Unicode take a second to build.
  const character = fc.nat(0x10_ffff).map((code) => String.fromCodePoint(code));
  const bytes = fc
    .oneof(fc.uint8Array({ maxLength: 64 }), fc.string({ unit: character }))
    .map((any) => Buffer.from(any));
  const time = fc.integer({ min: 0, max: EXPIRES_AT_MS_MAX });
  fc.assert(
    fc.property(bytes, bytes, fc.option(time, { nil: undefined }), (key, value, expiresAtMs) => {
      const line = lineOf(key, value, expiresAtMs);
      expect(line.indexOf("\n")).toBe(line.length - 1);
      expect(parseLine(line)).toMatchObject({ key, items: [[value]], expiresAtMs });
    }),
  );
});

test("the parser of plain lines agrees with the general one, or declines, whatever byte is changed", () => {
  const texts = (items: readonly (readonly Uint8Array[])[]) => items.map((item) => item.map(textOf));
  for (const text of [
    '{"key":"Zoë","value":"","expiresAtMs":1767225600000}',
    '{"key":"","type":"hash","value":["a","1","b",""]}',
    '{"key":"k","type":"list","value":["a",","],"expiresAtMs":10}',
  ]) {
    const changed = text
      .split("")
      .flatMap((_, at) =>
        ["", '"', "\\", ",", "0", "999", "\t", "]", "}", ',"x"'].map(
          (part) => text.slice(0, at) + part + text.slice(at + 1),
        ),
      );
    for (const line of [text, ...changed]) {
      const [plain, checked] = [true, false].map((assembles) =>
        new PlainLineParser(Buffer.from(`\n${line}\n`), assembles).parse(1),
      );
      expect(checked === undefined).toBe(plain === undefined);
      if (plain === undefined && line !== text) continue;
      const { fields: _, ...general } = parseLine(line) as KeyLine;
      const { value, ...rest } = plain as KeyLine;
      const items = value instanceof ChunkedValue ? [...value.items()] : [[value as Uint8Array]];
      expect({ ...rest, items: texts(items) }).toEqual({
        ...general,
        items: texts(general.items),
      });
    }
  }
});

test("text stays text, and other bytes become base64", () => {
  expect(lineOf("name", Buffer.from("Zoë\n"), 7)).toBe('{"key":"name","value":"Zoë\\n","expiresAtMs":7}\n');
  expect(lineOf("b", Uint8Array.of(0, 255))).toBe('{"key":"b","value":{"base64":"AP8="}}\n');
});

test.each([
  '{"key":"k","type":"hash","value":["field","1",{"base64":"/w=="},""],"expiresAtMs":5}\n',
  '{"key":"k","type":"hash","value":["a","1","b","2"],"fieldsExpireAtMs":[0,77]}\n',
  '{"key":"k","type":"zset","value":["a","1.5","b","inf"]}\n',
  '{"key":"k","type":"list","value":["a","a",""]}\n',
  '{"key":"k","type":"stream","value":[["xadd","1-1","field",{"base64":"/w=="}],["xsetid","5-0"]]}\n',
])("a line of sherd 0.2.0 is read, and written the same way: %s", (text) => {
  const line = parseLine(text);
  if (line.kind !== "key") throw new Error(line.kind);
  expect(lineOf(line.key, new ChunkedValue(line.type, line.items), line.expiresAtMs)).toBe(text);
});

test("the longest key with the longest string fits into a line", () => {
  const key = Buffer.alloc(KEY_BYTES_MAX, "\\");
  const line = lineOf(key, Buffer.alloc(UNSPLIT_STRING_BYTES_MAX, '"'), Number.MAX_SAFE_INTEGER);
  expect(line.length).toBeLessThan(LINE_BYTES_MAX);
  expect(parseLine(line).kind).toBe("key");
  const longer = lineOf(key, Buffer.alloc(UNSPLIT_STRING_BYTES_MAX + 1));
  expect(() => parseLine(longer)).toThrow(
    `"value" has ${UNSPLIT_STRING_BYTES_MAX + 1} bytes; ${UNSPLIT_STRING_BYTES_MAX} are allowed`,
  );
});

test("headers and scripts are read as they were written", () => {
  expect(parseLine(headerLine(1, 0, new Date(0)))).toEqual({ kind: "header", database: 0 });
  expect(parseLine(headerLine(2, 3, new Date(0)))).toEqual({ kind: "header", database: 3 });
  expect(parseLine(scriptLine(Buffer.from("return 1\n")))).toEqual({ kind: "script", text: Buffer.from("return 1\n") });
});

test.each([
  ["hello", "it is not JSON"],
  ["[", "each line must be one whole object"],
  ["\u001b[32m{}", "its character 1 is U+001B"],
  ["\ufeff{}", "its character 1 is U+FEFF"],
  ['{"keys":1,}', "it is not JSON (at position 10)"],
  ['{"format":"sherd-export","version":"2"}', '"version" is "2", but must be a number without quotes'],
  ["[1]", "it is not a JSON object"],
  ['{"name":"x"}', 'it has none of "format", "key"'],
  ['{"format":"rdb","version":1}', 'the format is "rdb", not "sherd-export"'],
  ['{"format":"sherd-export","version":7}', "the format's version is 7; this sherd reads versions 1 to 6"],
  ['{"index":["orders"],"aliases":"a"}', '"aliases" must be an array of names'],
  ['{"index":"orders"}', '"index" must be an array with the arguments of FT.CREATE'],
  ['{"index":["orders",1]}', 'an element of "index" is 1'],
  ['{"format":"sherd-export","version":2,"database":16}', '"database" is 16, but must be 0 to 15'],
  ['{"type":"hash","key":"a","value":["field"]}', "an even number of elements"],
  ['{"type":"hash","key":"a","value":["f","v"],"fieldsExpireAtMs":[-1]}', '"fieldsExpireAtMs" must have one'],
  ['{"type":"hash","key":"a","value":["f","v"],"fieldsExpireAtMs":[0,0]}', '"fieldsExpireAtMs" must have one'],
  ['{"type":"set","key":"a","value":[1]}', 'an element of "value" is 1'],
  ['{"type":"vectorset","key":"a","value":[]}', 'the type "vectorset" is not supported'],
  ['{"type":"stream","key":"a","value":[["flushall","a","b","c"]]}', "is not a step of a stream"],
  ['{"type":"stream","key":"a","value":[["xadd","1-1"]]}', "is not a step of a stream"],
  ['{"type":"list","key":"a","chunks":0}', '"chunks" must be a positive whole number'],
  ['{"key":"a"}', '"value" is missing, but must be a string or {"base64": ...}'],
  ['{"key":{"base64":"A?=="},"value":""}', '"key" is not valid base64'],
  ['{"key":"\\ud800","value":""}', '"key" contains a lone surrogate'],
  ['{"key":"a","value":"","expiresAtMs":"soon"}', '"expiresAtMs" is "soon", but must be a Unix time'],
  ['{"keys":1,"leftOut":3}', '"leftOut" is 3'],
])("%s is refused with a reason", (line, problem) => {
  for (const decode of [decodeBytes, checkBytes]) expect(() => parseLine(line, decode)).toThrow(problem);
});

test.each(["9007199254740991", "9007199254740992", "9223372036854775807"])("the expiry time %s is lowered", (ms) => {
  const text = `{"key":"k","type":"hash","value":["a","1","b","2"],"expiresAtMs":${ms},"fieldsExpireAtMs":[${ms},0]}`;
  const { expiresAtMs, items } = parseLine(text) as KeyLine;
  expect([expiresAtMs, ...items.map(fieldExpiryOf)]).toEqual([EXPIRES_AT_MS_MAX, EXPIRES_AT_MS_MAX, 0]);
});

test("a syntax error does not quote the line", () => {
  expect(() => parseLine('{"user":"a","rules":>s3cret}', checkBytes)).toThrow(/^it is not JSON$/);
});
