import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { RedisOracle, redisVersion } from "../execution/commands/testing/redis.ts";
import { Glob } from "./glob.ts";
import { latin1, latin1Bytes } from "./text.ts";

test.each([
  ["", "", true],
  ["", "a", false],
  ["*", "", true],
  ["**", "", false],
  ["**", "anything", true],
  ["a?c", "abc", true],
  ["a?c", "ac", false],
  ["h*o", "hello", true],
  ["h*o", "ho", true],
  ["h*ho", "ho", false],
  ["*aab", "aaaab", true],
  ["*ab*ab*", "ab", false],
  ["[a-c]x", "bx", true],
  ["[c-a]x", "bx", true],
  ["[^a-c]x", "bx", false],
  ["[^]", "]", true],
  ["[^]", "", false],
  ["[]", "]", false],
  ["[ab", "b", true],
  ["[a\\]]", "]", true],
  ["\\*", "*", true],
  ["\\*", "x", false],
  ["a\\", "a\\", true],
  ["\xff*", "\xffy", true],
  ["[\x80-\xff]", "\x90", true],
])("%j and %j: %s", (pattern, text, expected) => {
  expect(new Glob(pattern).matches(text)).toBe(expected);
});

test("a pathological pattern causes no backtracking: the parts between its stars bound the steps", () => {
  const text = "a".repeat(100_000);
  const glob = new Glob(`${"a*".repeat(50)}b*c`);
  expect(glob.searchBytes).toBe(50);
  let looks = 0;
  const counted = {
    length: text.length,
    charCodeAt(at: number): number {
      looks += 1;
      return text.charCodeAt(at);
    },
  };
  expect(glob.matches(counted as unknown as string)).toBe(false);
  const searching = new Glob(`${"a*".repeat(50)}b*`);
  expect(searching.matches(counted as unknown as string)).toBe(false);
  expect(looks).toBeLessThan(glob.searchBytes * text.length);
  expect(glob.steps + searching.steps).toBe(looks);
});

const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: patterns compared with Redis; no redis-server 7 on this machine");

test.skipIf(version === undefined)("patterns match what they match in Redis", async () => {
  const redis = await RedisOracle.start();
  onTestFinished(() => redis.stop());
  const word = fc.string({ unit: fc.constantFrom("a", "b", "c", "-", "^", "]"), maxLength: 6 });
  const pattern = fc.string({ unit: fc.constantFrom(...Array.from("aaabbc**??[[]^-\\")), maxLength: 8 });
  const texts = [...new Set(["", ...fc.sample(word, 400)])];
  await redis.value(["MSET", ...texts.flatMap((text) => [latin1Bytes(text), "1"])]);
  const check = async (each: string): Promise<void> => {
    const keys = (await redis.value(["KEYS", latin1Bytes(each)])) as Uint8Array[];
    const glob = new Glob(each);
    expect(texts.filter((text) => glob.matches(text)).sort()).toEqual(keys.map(latin1).sort());
  };
  await fc.assert(fc.asyncProperty(pattern, check), { numRuns: 2_000 });
});

test("long parts match long texts as a direct search does, in far fewer steps", () => {
  const tokens = fc.array(fc.constantFrom("a", "a", "a", "a", "?", "[ab]", "[^b]"), {
    minLength: 33,
    maxLength: 70,
    size: "max",
  });
  const runs = fc.array(fc.integer({ min: 20, max: 60 }), { minLength: 50, maxLength: 50 });
  fc.assert(
    fc.property(tokens, tokens, runs, (one, other, lengths) => {
      const pattern = `*${one.join("")}b*${other.join("")}*a`;
      const text = lengths.map((length) => "a".repeat(length)).join("b");
      expect(new Glob(pattern).matches(text)).toBe(new Glob(pattern, true).matches(text));
    }),
  );
  const worst = new Glob(`*${"a".repeat(8_192)}b*`);
  expect(worst.matches("a".repeat(16_384))).toBe(false);
  expect(worst.steps).toBeLessThan(5_000_000);
});

test("the literal prefix ends before the first special character", () => {
  const patterns = ["user:*", "a?b", "a[bc]d", "a\\*b*", "*a", "abc", ""];
  expect(patterns.map((one) => new Glob(one).literalPrefix)).toEqual(["user:", "a", "a", "a*b", "", "abc", ""]);
});
