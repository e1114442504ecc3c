import { expect, test } from "vitest";
import { TICK_MS } from "../../base/index.ts";
import { makeKeyspace, put } from "./testing/steps.ts";
import { World } from "./testing/world.ts";

const FLUSH_BYTES = 256 * 1024;
const VALUE = "v".repeat(500);

/** Writes all that the store allows at each tick, while the engine takes these times for consecutive flushes. */
function writeDuringFlushes(durationsMs: readonly number[]): { longestPauseMs: number; flushes: number } {
  const world = new World();
  const options = { flushBytes: FLUSH_BYTES, memtableBytesMax: 3 * FLUSH_BYTES, throttlesWrites: true };
  const store = world.open(undefined, undefined, options);
  const keyspace = makeKeyspace(world);
  let [applied, lastWriteMs, longestPauseMs] = [0, 0, 0];
  for (const durationMs of durationsMs) {
    for (const endMs = world.nowMs + durationMs; world.nowMs < endMs; world.nowMs += TICK_MS) {
      longestPauseMs = Math.max(longestPauseMs, world.nowMs - lastWriteMs);
      for (; store.writeAllowanceBytes > 0; lastWriteMs = world.nowMs) {
        put(keyspace, (applied += 1), { [applied]: VALUE });
        expect(store.full).toBe(false);
        store.runIteration();
      }
    }
    const { flushes } = store.stats;
    while (store.stats.flushes === flushes && world.step());
  }
  return { longestPauseMs, flushes: store.stats.flushes };
}

test("writes continue at almost every tick while each flush takes seconds", () => {
  const { longestPauseMs, flushes } = writeDuringFlushes([1_000, 3_000, 5_000, 5_000, 5_000]);
  expect(flushes).toBe(5);
  expect(longestPauseMs).toBeLessThanOrEqual(2 * TICK_MS);
});

test("a flush that takes far longer than the last one does not fill the memtable", () => {
  expect(writeDuringFlushes([500, 500, 10_000]).longestPauseMs).toBeLessThan(1_000);
});

test("a quick flush between slow ones does not cause a pause", () => {
  expect(writeDuringFlushes([1_000, 3_000, 8_000, 100, 8_000]).longestPauseMs).toBeLessThanOrEqual(2 * TICK_MS);
});

test("the memtable keeps room for committed entries while a flush hangs", () => {
  expect(writeDuringFlushes([500, 600_000]).flushes).toBe(2);
});

test.each([
  ["writes go on while the row cache holds a flush that is larger than the memtable", 64, false],
  ["writes wait for such a flush if the row cache is too small", 4, true],
])("%s", (_, cacheFlushes, isFull) => {
  const world = new World();
  const options = { flushBytes: FLUSH_BYTES, memtableBytesMax: 3 * FLUSH_BYTES, throttlesWrites: true };
  const store = world.open(cacheFlushes * FLUSH_BYTES, undefined, options);
  const keyspace = makeKeyspace(world);
  put(keyspace, 1, Object.fromEntries(Array.from({ length: 4_000 }, (_, key) => [key, VALUE])));
  const { memtableBytes, cacheBytes } = store;
  expect(store.full).toBe(true);
  store.runIteration();
  expect([store.stats.flushes, store.full, store.writeAllowanceBytes <= 0]).toEqual([0, isFull, isFull]);
  expect(store.memtableBytes + store.cacheBytes).toBe(memtableBytes + cacheBytes);
});
