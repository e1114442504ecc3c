import { expect, test } from "vitest";
import { latin1Bytes, SeededRandom, utf8, utf8Bytes } from "../base/index.ts";
import { canonicalJson, encodeNumber, JSON_BYTES_MAX, JsonError, splice } from "./index.ts";
import { randomText } from "./testing/random-text.ts";

const free = (): void => undefined;
const canonical = (text: string): string => utf8(canonicalJson(utf8Bytes(text), free));

/**
 * Once the JSON.parse of Node 26 has seen a key of one backslash, it can take an escaped key such as "\u0061" for that
 * key. Strings are therefore decoded one by one, and the parser gets them without escapes.
 */
function parseJson(text: string): unknown {
  const plain = text.replace(/"(?:[^"\\]|\\.)*"/g, (literal) => `"${encodeURIComponent(JSON.parse(literal))}"`);
  return JSON.parse(plain, (_, value: unknown) => {
    if (typeof value === "string") return decodeURIComponent(value);
    if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).map(([key, member]) => [decodeURIComponent(key), member]));
  });
}

test.each([
  ["[1,1.0,1.00,1e0,-0,0e5,1e-400]", "[1,1.0,1.0,1.0,-0.0,0.0,0.0]"],
  ["[18446744073709551615,18446744073709551616]", "[18446744073709551615,1.8446744073709552e19]"],
  ["[-9223372036854775808,-9223372036854775809]", "[-9223372036854775808,-9.223372036854776e18]"],
  ["[1e15,1E+16,0.00001,0.0000015]", "[1000000000000000.0,1e16,0.00001,1.5e-6]"],
  ['{"2":1,"1":2,"\\u0032":3}', '{"2":3,"1":2}'],
  ['{"":{"":0,"":1},"":{"":{"":2,"":3},"a":4}}', '{"":{"":{"":3},"a":4}}'],
])("%s is stored as %s", (text, expected) => expect(canonical(text)).toBe(expected));

test.each([
  ["", "expected value, but the text ends at line 1 column 1"],
  ['{\n  "a": 1,\n  b: 2}', "expected a key in double quotes at line 3 column 3"],
  ["[1,]", "expected value at line 1 column 4"],
  ["1 2", "unexpected text after the value at line 1 column 3"],
  ["[1e309]", "number out of range at line 1 column 2"],
  ['"a\\ud83d"', "unpaired surrogate at line 1 column 3"],
  ['"\\ude00\\ude00"', "unpaired surrogate at line 1 column 2"],
  ['"\xed\xa0\x80"', "invalid UTF-8 at line 1 column 2"],
])("%j is refused", (text, message) => expect(() => canonicalJson(latin1Bytes(text), free)).toThrow(message));

test("the limits of depth and size are exact", { timeout: 30_000 }, () => {
  const deepest = "[".repeat(128) + "]".repeat(128);
  expect(canonical(deepest)).toBe(deepest);
  expect(() => canonical("[".repeat(100_000))).toThrow("more than 128 levels deep at line 1 column 129");
  const tooLong = new Uint8Array(JSON_BYTES_MAX + 1).fill(0x61);
  const longest = tooLong.subarray(1);
  longest.set(utf8Bytes('[100,"'));
  longest.set(utf8Bytes('"]'), JSON_BYTES_MAX - 2);
  expect(canonicalJson(longest, free) === longest).toBe(true);
  expect(() => canonicalJson(tooLong, free)).toThrow("exceeds 67108864 bytes at line 1 column 67108865");
  expect(() => splice(longest, [{ start: 1, end: 1, bytes: utf8Bytes("1") }])).toThrow(JsonError);
  longest.set(utf8Bytes("1e2"), 1);
  expect(() => canonicalJson(longest, free)).toThrow("exceeds 67108864 bytes");
});

test("many keys, repeated at every depth, cost work in proportion to the text", () => {
  const members = Array.from({ length: 50_000 }, (_, at) => `"key${at % 30_000}":${at}`);
  const text = `${'{"a":0,"b":1,"a":'.repeat(127)}{${members.join()}}${"}".repeat(127)}`;
  let work = 0;
  const result = canonicalJson(utf8Bytes(text), (more) => {
    work += more;
  });
  expect(utf8(result) === JSON.stringify(JSON.parse(text))).toBe(true);
  expect(work).toBeGreaterThan(text.length);
  expect(work).toBeLessThan(16 * text.length);
});

test("random texts become what JavaScript prints, and that is not copied again", () => {
  for (let seed = 0; seed < 3_000; seed += 1) {
    const text = randomText(new SeededRandom(seed));
    const result = canonicalJson(utf8Bytes(text), free);
    expect(utf8(result), `seed ${seed}`).toBe(JSON.stringify(parseJson(text)));
    expect(canonicalJson(result, free) === result, `seed ${seed}`).toBe(true);
  }
});

test("a double has one text, however it was written", () => {
  const random = new SeededRandom(1);
  const digits = (): string =>
    Array.from({ length: 1 + random.below(12) }, () => random.below(2) * random.below(10)).join("");
  for (let i = 0; i < 10_000; i += 1) {
    const text = `${i % 2 ? "-" : ""}${Number(digits())}.${digits()}${i % 5 ? "" : `e${random.below(620) - 330}`}`;
    expect(Number(canonical(text)), text).toBe(Number(text));
    expect(canonical(text), text).toBe(utf8(encodeNumber(Number(text))));
  }
});

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns undefined for invalid JSON, and also for the infinities and unpaired surrogates that JavaScript accepts. */
function parsedByJavaScript(bytes: Uint8Array): unknown {
  try {
    const text = strictDecoder.decode(bytes);
    const tokens = (text.match(/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g) ?? []).map((one): unknown => JSON.parse(one));
    const isRefused = tokens.some((one) => (typeof one === "string" ? /\p{Cs}/u.test(one) : !Number.isFinite(one)));
    return isRefused ? undefined : parseJson(text);
  } catch {
    return undefined;
  }
}

function expectAgreement(bytes: Uint8Array, name: string): void {
  const expected = parsedByJavaScript(bytes);
  if (expected === undefined) expect(() => canonicalJson(bytes, free), name).toThrow(/ at line \d+ column \d+$/);
  else expect(parseJson(utf8(canonicalJson(bytes, free))), name).toEqual(expected);
}

test("corrupted texts are accepted exactly if JSON.parse accepts them", () => {
  const syntax = latin1Bytes('{}[]",:\\u019de.+- ');
  for (let seed = 0; seed < 6_000; seed += 1) {
    const random = new SeededRandom(seed);
    const bytes = [...utf8Bytes(randomText(random, 2))];
    const added = Array.from({ length: random.below(3) }, () => syntax[random.below(24)] ?? random.below(256));
    bytes.splice(random.below(bytes.length), random.below(10) ? random.below(2) : bytes.length, ...added);
    expectAgreement(Uint8Array.from(bytes), `seed ${seed}`);
  }
});

test("the boundaries of UTF-8 are those of TextDecoder", () => {
  for (const first of [0x80, 0xc1, 0xc2, 0xdf, 0xe0, 0xe1, 0xed, 0xef, 0xf0, 0xf1, 0xf4, 0xf5])
    for (const second of [0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0])
      for (const rest of [[], [0x80], [0xc0], [0xbf, 0x80], [0x80, 0x7f]])
        expectAgreement(Uint8Array.of(0x22, first, second, ...rest, 0x22), [first, second, ...rest].join());
});
