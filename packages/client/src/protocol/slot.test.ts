import fc from "fast-check";
import { expect, test } from "vitest";
import { keySlot, textSlot } from "./index.ts";

const slotOf = (key: string): number => keySlot(new TextEncoder().encode(key));

test("slots are those of Redis Cluster", () => {
  expect(slotOf("")).toBe(0);
  // The Redis Cluster specification gives 0x31c3 as the checksum of these nine digits.
  expect(slotOf("123456789")).toBe(0x31c3 % 16_384);
  expect(slotOf("foo")).toBe(12_182);
  expect(slotOf("bar")).toBe(5_061);
});

test("only a non-empty hash tag between the first { and the next } is hashed", () => {
  for (const key of ["{bar}", "foo{bar}", "{bar}foo", "foo{bar}{zap}", "}{bar}", "foo{bar}}"]) {
    expect(slotOf(key)).toBe(5_061);
  }
  expect(slotOf("foo{{bar}}zap")).toBe(slotOf("{bar"));
  const whole = ["foo{}{bar}", "{bar", "bar}", "}bar{", "bar{"].map(slotOf);
  expect(whole).not.toContain(5_061);
  expect(new Set(whole).size).toBe(whole.length);
});

test("a string key has the same slot as its UTF-8 bytes", () => {
  const part = fc.oneof(fc.constantFrom("{", "}", "ä"), fc.string({ maxLength: 3 }));
  fc.assert(
    fc.property(fc.array(part, { maxLength: 8 }), (parts) => {
      expect(textSlot(parts.join(""))).toBe(slotOf(parts.join("")));
    }),
  );
});
