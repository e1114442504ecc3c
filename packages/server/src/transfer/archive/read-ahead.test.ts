import { expect, test } from "vitest";
import { readAhead } from "./read-ahead.ts";

test("many small segments are read ahead, but few large ones", async () => {
  let requested = 0;
  const read = async (number: number) => (requested = number);
  const ahead: number[] = [];
  for await (const number of readAhead(0, 299, read, (at) => (at < 100 ? 500 : 8_000_000))) {
    expect(number).toBe(ahead.length);
    ahead.push(requested - number + 1);
  }
  expect([ahead[0], ahead[99], ahead[199], ahead.length]).toEqual([6, 32, 6, 300]);
});
