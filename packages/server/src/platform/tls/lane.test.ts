import { expect, test } from "vitest";
import { Lane, OVERLOAD_MS } from "./lane.ts";

test.each([
  [OVERLOAD_MS - 1, [0, 1, 2, 3, 4, 5, 6, 8]],
  [OVERLOAD_MS, [8, 6, 5, 0, 4, 3, 2, 1]],
])("after %i ms, the items are taken in the order %j", (nowMs, order) => {
  const lane = new Lane<number>();
  for (let item = 0; item < 10; item += 1) lane.add(item, 0);
  lane.delete(7);
  lane.delete(9);
  expect(order.map(() => lane.take(nowMs))).toEqual(order);
  expect(lane.oldest).toBeUndefined();
});
