import { expect, test } from "vitest";
import { groupId, prefixId, setCounterSource, TICK_MS } from "../../base/index.ts";
import type { RangeResult } from "../../env/index.ts";
import { PrefixAllocator } from "./prefix-allocator.ts";
import { flush, keyspaceOf, makeKeyspace, put, read } from "./testing/steps.ts";
import { World } from "./testing/world.ts";

const SPAN = 2 ** 16;

test.each([
  ["is about to leave the last span", 2 ** 32 - SPAN / 2 - 3],
  ["has used up all prefixes", 0xffff_fffe],
])("a store that %s can still be cleared", (_, next) => {
  setCounterSource((name) => (name === "key prefix" ? next + SPAN / 2 : 0));
  let world = new World();
  let keyspace = makeKeyspace(world);
  setCounterSource(undefined);
  for (let round = 1; round <= 8; round += 1) {
    keyspace.clear();
    put(keyspace, round, { [`k${round}`]: "v" });
    flush(world);
    world = world.crash();
    keyspace = keyspaceOf(world);
    expect(read(world, keyspace, `k${round - 1}`, `k${round}`)).toEqual([null, "v"]);
  }
  expect(keyspace.prefix).toBeLessThan(2 * SPAN);
});

test("a span is skipped if it has a prefix in use, a row without a record, or unreadable rows", () => {
  const found: Record<number, Partial<RangeResult>> = {
    2: { rows: [[Uint8Array.of(0, 2, 0, 7), new Uint8Array(0)]] },
    3: { corruption: "000007.ldb" },
  };
  const allocator = new PrefixAllocator(
    { range: ({ from }, done) => done({ rows: [], complete: true, ...found[from[1] as number] } as RangeResult) },
    prefixId(2 ** 32 - SPAN / 2 - 1),
    [SPAN + 9, 4 * SPAN].map(prefixId),
  );
  allocator.release(prefixId(4 * SPAN));
  allocator.allocate();
  expect(allocator.allocate()).toBe(4 * SPAN);
});

test("garbage collection keeps up with more cleared databases than ticks", () => {
  const world = new World();
  const keyspaces = Array.from({ length: 20 }, (_, at) => makeKeyspace(world, groupId(at + 1)));
  for (let round = 1; round <= 3; round += 1) {
    for (const keyspace of keyspaces) {
      keyspace.clear();
      put(keyspace, round, { key: "v" });
    }
    flush(world);
    world.elapse(5 * TICK_MS);
  }
  expect([...world.engine.crash().rows.keys()].filter((key) => key.endsWith("key"))).toHaveLength(20);
});
