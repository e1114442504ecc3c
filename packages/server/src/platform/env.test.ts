import { expect, test } from "vitest";
import { IterationScheduler } from "./env.ts";

/**
 * Counts the turns of Node's event loop until an iteration runs, if `busyLooks` of the turns bring another request and
 * each takes `roundMs`.
 */
async function roundsUntilPass(busyLooks: number, roundMs = 0): Promise<number> {
  let nowMs = 0;
  const scheduler = new IterationScheduler(() => nowMs);
  let passes = 0;
  scheduler.start(() => {
    passes += 1;
  });
  scheduler.request();
  let rounds = 0;
  while (passes === 0) {
    rounds += 1;
    nowMs += roundMs;
    await new Promise((resolve) => setImmediate(resolve));
    if (rounds <= busyLooks) scheduler.request();
  }
  expect(passes).toBe(1);
  return rounds;
}

test("an iteration runs once another poll of the sockets brings nothing", async () => {
  expect(await roundsUntilPass(0)).toBe(2);
  expect(await roundsUntilPass(3)).toBe(5);
});

test("an iteration runs even if input keeps arriving", async () => {
  expect(await roundsUntilPass(1_000)).toBe(9);
});

test("a request does not wait long for clients that send a lot", async () => {
  expect(await roundsUntilPass(1_000, 0.5)).toBe(4);
  expect(await roundsUntilPass(1_000, 5)).toBe(1);
});

test("a request made before start runs once afterwards", async () => {
  const scheduler = new IterationScheduler();
  scheduler.request();
  scheduler.request();
  let passes = 0;
  scheduler.start(() => {
    passes += 1;
  });
  for (let round = 0; round < 20; round += 1) await new Promise((resolve) => setImmediate(resolve));
  expect(passes).toBe(1);
});
