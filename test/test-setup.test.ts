import fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { setup as requireRedis } from "../scripts/require-redis.ts";

afterEach(() => void vi.unstubAllEnvs());

test("a property test without a seed of its own gets the same inputs in every run", () => {
  const inputs = (): number[] => {
    const seen: number[] = [];
    fc.assert(fc.property(fc.integer(), (value) => void seen.push(value)));
    return seen;
  };
  expect(inputs()).toEqual(inputs());
  expect(fc.sample(fc.string(), 20)).toEqual(fc.sample(fc.string(), 20));
});

test("a run that requires Redis fails where the comparisons would be skipped", () => {
  vi.stubEnv("PATH", "");
  vi.stubEnv("SHERD_REQUIRE_REDIS", "1");
  expect(requireRedis).toThrow("lacks redis-server 7, valkey-server 9, redis-cli, redis-benchmark");
  vi.stubEnv("SHERD_REQUIRE_REDIS", undefined);
  expect(requireRedis).not.toThrow();
});
