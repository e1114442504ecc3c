import { expect, test } from "vitest";
import { WeightedSemaphore } from "./semaphore.ts";

test("work starts in FIFO order when it fits, and work above the budget runs alone", async () => {
  const budget = new WeightedSemaphore(10);
  const begun: string[] = [];
  const ends = new Map<string, () => void>();
  const work = (name: string, cost: number): Promise<void> =>
    budget.run(cost, () => {
      begun.push(name);
      return new Promise((resolve) => ends.set(name, resolve));
    });
  const end = async (name: string, running: Promise<void>): Promise<void> => {
    ends.get(name)?.();
    await running;
  };
  const a = work("a", 6);
  const huge = work("huge", 1_000);
  const small = work("small", 1);
  await Promise.resolve();
  // `small` would fit: but then `huge` could wait for ever.
  expect(begun).toEqual(["a"]);
  await end("a", a);
  await expect.poll(() => begun).toEqual(["a", "huge"]);
  await end("huge", huge);
  await expect.poll(() => begun).toEqual(["a", "huge", "small"]);
  let idle = false;
  const whenIdle = budget.idle().then(() => {
    idle = true;
  });
  await Promise.resolve();
  expect(idle).toBe(false);
  await end("small", small);
  await whenIdle;
});

test("work that fails releases its cost", async () => {
  const budget = new WeightedSemaphore(1);
  await expect(budget.run(1, () => Promise.reject(new Error("no")))).rejects.toThrow("no");
  await budget.run(1, () => Promise.resolve());
  await budget.idle();
});
