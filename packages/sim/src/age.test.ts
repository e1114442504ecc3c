import { ByteWriter } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { checkNarrowFields } from "./checkers/index.ts";
import { World } from "./world/index.ts";

const ages = Array.from({ length: 30 }, (_, seed) => new World(BigInt(seed), undefined, true).age);

test.for([
  [2 ** 20, [20]],
  [2 ** 32, [31, 32]],
  [undefined, [31, 32, 46]],
] as const)("a counter with the limit %s starts just below each of its boundaries", ([limit, bits]) => {
  expect(new Set(ages.map((age) => Math.log2(age.startOf("a", 1, limit) + 1)))).toEqual(new Set(bits));
});

test("all nodes get the same start, and a new cluster starts at 0", () => {
  for (const age of ages) expect(age.startOf("a", 1_000)).toBe(age.startOf("a", 1_000));
  const { age } = new World(1n);
  expect([age.startOf("a", 10), age.wallStartMs, age.uptimeMs]).toEqual([0, 0, 0]);
});

test("a counter that outgrows its field is a violation", () => {
  onTestFinished(checkNarrowFields());
  const out = new ByteWriter(8);
  out.u32(2 ** 32 - 1);
  expect(() => out.u32(2 ** 32)).toThrow("4294967296 was written as a u32");
});
