import { expect, test } from "vitest";
import { TokenBucket } from "./token-bucket.ts";

test("a bucket starts full, holds no more than its capacity, and gives only whole tokens", () => {
  const bucket = new TokenBucket(2);
  bucket.add(5);
  expect([bucket.tryTake(), bucket.tryTake(), bucket.tryTake()]).toEqual([true, true, false]);
  bucket.add(0.5);
  expect(bucket.tryTake()).toBe(false);
  bucket.add(0.5);
  expect(bucket.tryTake()).toBe(true);
});

test("time pays a debt from the first refill on, at the rate of each refill", () => {
  const bucket = new TokenBucket(10);
  bucket.take(110);
  const after = (nowMs: number, tokensPerMs: number): number => {
    bucket.refill(nowMs, tokensPerMs);
    return bucket.tokens;
  };
  expect([after(1_000, 1), after(1_020, 1), after(1_040, 4), after(9_000, 4)]).toEqual([-100, -80, 0, 10]);
  bucket.capacity = 3;
  expect(after(9_000, 4)).toBe(3);
});
