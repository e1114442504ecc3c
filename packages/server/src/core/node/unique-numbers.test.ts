import { expect, test } from "vitest";
import { UniqueNumbers } from "./unique-numbers.ts";

const take = (numbers: UniqueNumbers): number[] => Array.from({ length: 10 }, () => numbers.next());

test.for([0, 7, 2 ** 17 - 1])("start %i uses up its range without taking the ids of the next start", (boot) => {
  const ids = [...take(new UniqueNumbers(boot, 2 ** 36 - 5)), ...take(new UniqueNumbers(boot + 1))];
  expect(new Set(ids).size).toBe(20);
  expect(ids.filter((id) => id === 0 || !Number.isSafeInteger(id))).toEqual([]);
});
