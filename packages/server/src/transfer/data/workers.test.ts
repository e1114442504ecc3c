import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { runWorkers } from "./workers.ts";

test("after a failure no item starts, and the running ones are awaited", async () => {
  const ended: number[] = [];
  const run = runWorkers([1, 2, 3], 2, async (item) => {
    if (item === 1) await Promise.resolve().then(() => Promise.reject(new Error("the first")));
    await setImmediate();
    ended.push(item);
  });
  await expect(run).rejects.toThrow("the first");
  expect(ended).toEqual([2]);
});
