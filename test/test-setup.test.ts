import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { keySlot } from "../packages/client/src/index.ts";
import { keySlot as slotInServer } from "../packages/server/src/client.ts";
import { repeat } from "../packages/server/src/core/base/index.ts";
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

test("a run that requires Redis fails where the comparisons would be skipped", async () => {
  vi.stubEnv("PATH", "");
  vi.stubEnv("SHERD_REQUIRE_REDIS", "1");
  await expect(requireRedis()).rejects.toThrow("lacks redis-server 7, valkey-server 9, redis-cli, redis-benchmark");
  vi.stubEnv("SHERD_REQUIRE_REDIS", "0");
  await requireRedis();
});

test("a stack trace names the line in the source", () => {
  const path = fileURLToPath(new URL("../packages/server/src/core/base/steps.ts", import.meta.url));
  const line =
    readFileSync(path, "utf8")
      .split("\n")
      .findIndex((text) => text.includes("work()")) + 1;
  let stack: string | undefined;
  repeat(1, () => {
    stack = new Error().stack;
    return false;
  }).next();
  expect(stack).toContain(`${path}:${line}:`);
});

test("a source that imports another package gets its source, and not its build", () => {
  expect(slotInServer).toBe(keySlot);
});
