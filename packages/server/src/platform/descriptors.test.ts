import { expect, test } from "vitest";
import { AMPLE_OPEN_FILES, divideDescriptors } from "./descriptors.ts";

test.each([256, 1_024, 4_096, 20_000, 1_048_576])("every user gets some of %i descriptors", (limit) => {
  const shares: number[] = Object.values(divideDescriptors(limit));
  expect(Math.min(...shares)).toBeGreaterThanOrEqual(8);
  expect(shares.reduce((sum, share) => sum + share)).toBe(limit);
});

test("the manual's figures hold", () => {
  expect(divideDescriptors(1_024)).toMatchObject({ tables: 256, clients: 314 });
  expect(divideDescriptors(25_000)).toMatchObject({ clients: 15_000, http: 1_024 });
  expect(divideDescriptors(AMPLE_OPEN_FILES).tables).toBeGreaterThan(46_000);
});
