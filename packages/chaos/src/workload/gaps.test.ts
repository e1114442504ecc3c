import { expect, test } from "vitest";
import { Gaps } from "./gaps.ts";

test("the longest time without an acknowledged write is tracked until the end of the run", () => {
  const gaps = new Gaps(2, 100);
  gaps.acknowledged(0, 100, 150);
  gaps.acknowledged(0, 100, 400);
  gaps.acknowledged(0, 400, 410);
  gaps.acknowledged(1, 100, 110);
  gaps.end(500);
  gaps.acknowledged(0, 500, 5_000);
  expect(gaps.longest).toEqual([
    { fromMs: 150, ms: 250 },
    { fromMs: 110, ms: 390 },
  ]);
});

test("every gap of more than 5 s is kept, also the last one", () => {
  const gaps = new Gaps(1, 0);
  for (const endedMs of [5_000, 12_000, 12_100]) gaps.acknowledged(0, 0, endedMs);
  gaps.end(18_000);
  expect(gaps.overlong).toEqual([
    { shard: 0, fromMs: 5_000, ms: 7_000 },
    { shard: 0, fromMs: 12_100, ms: 5_900 },
  ]);
});

test("writeSince resolves only for a write that began at or after the given time", async () => {
  const gaps = new Gaps(1, 0);
  let resolved = 0;
  const waiting = gaps.writeSince(0, 50).then(() => (resolved += 1));
  gaps.acknowledged(0, 40, 60);
  await Promise.resolve();
  expect(resolved).toBe(0);
  gaps.acknowledged(0, 50, 70);
  await waiting;
});
