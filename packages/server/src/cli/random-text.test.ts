import { expect, test } from "vitest";
import { SeededRandom } from "../core/base/index.ts";
import { randomText } from "./random-text.ts";

test("the text of a seed never changes, so printed seeds work in later versions", () => {
  expect(randomText(new SeededRandom(1), 20).toString()).toMatchInlineSnapshot(`"5AMV2PS2GXMUHQU2IA7C"`);
});

test("random strings have the requested length and rarely repeat", () => {
  const random = new SeededRandom(3);
  const texts = Array.from({ length: 10_000 }, () => randomText(random, 8).toString());
  expect(texts.every((text) => /^[A-Z0-9]{8}$/.test(text))).toBe(true);
  expect(new Set(texts).size).toBeGreaterThan(9_990);
  expect(randomText(random, 0)).toHaveLength(0);
});
