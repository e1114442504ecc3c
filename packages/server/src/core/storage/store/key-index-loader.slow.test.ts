import { expect, onTestFinished, test, vi } from "vitest";
import { index, latin1Bytes } from "../../base/index.ts";
import type { IncomingSnapshot, Keyspace, Pins, StoreOptions } from "./index.ts";
import { KEY_INDEX_LOOKUPS_MIN } from "./limits.ts";
import { ColdRecords } from "./rows/cold-records.ts";
import { KeyIndexes } from "./rows/key-indexes.ts";
import { chunksOf, flush, makeKeyspace, peek, put, read } from "./testing/steps.ts";
import { row, slotOf, World } from "./testing/world.ts";

const keysOf = (prefix: string, count: number, value = "v"): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${at}`, value]));

/** Reads keys that do not exist. */
function miss(world: World, keyspace: Keyspace, prefix: string, count: number): void {
  read(world, keyspace, ...Object.keys(keysOf(`${prefix} missing `, count)));
  world.elapse(100);
}

/** Restarts a store whose cache holds nothing. By default, it loads no database at the start. */
function restartWith(keys: Record<string, string>, options: Partial<StoreOptions> = {}) {
  const before = new World();
  put(makeKeyspace(before), 1, keys);
  flush(before);
  const world = before.crash();
  const store = world.open(1, world.engine, { keyIndexStartBytesMax: 0, keyIndexRangeSlots: 1, ...options });
  world.elapse(100);
  return { world, store, keyspace: store.keyspaces[0] as Keyspace };
}

test("a key that was evicted while the key index was full is found, even if the index has capacity before the scan ends", () => {
  const before = new World();
  // Keys that start with d are in slot 0, and keys that start with b in slot 2.
  put(makeKeyspace(before), 1, { ...keysOf("d", 1_500), ...keysOf("b", 10_000) });
  flush(before);
  const world = before.crash();
  const store = world.open(1, world.engine);
  const [keyspace] = store.keyspaces as [Keyspace];
  onTestFinished(() => void vi.restoreAllMocks());
  let pins: Pins | undefined;
  keyspace.fetch([{ slot: slotOf("d7"), key: "d7" }], (arrived) => {
    pins = arrived;
  });
  const isPassed = (): boolean => peek(keyspace, "d") === null;
  while (!isPassed() && world.step());
  expect([isPassed(), peek(keyspace, "d7"), peek(keyspace, "b")]).toEqual([true, "v", undefined]);
  vi.spyOn(ColdRecords.prototype, "hasFree", "get").mockReturnValue(false);
  const isFull = vi.spyOn(KeyIndexes.prototype, "isFull", "get").mockReturnValue(true);
  pins?.release();
  store.runIteration();
  isFull.mockRestore();
  world.runUntilIdle();
  expect([peek(keyspace, "d7"), peek(keyspace, "d")]).toEqual([undefined, null]);
  expect(read(world, keyspace, "d7", "d", "b7", "b")).toEqual(["v", null, "v", null]);
});

test("a snapshot does not grow the key index beyond its limit, and all of its keys are found", () => {
  const source = new World();
  const from = makeKeyspace(source);
  put(from, 1, keysOf("d", 40_000));
  const world = new World();
  const store = world.open(undefined, undefined, { keyIndexBytesMax: 300_000 });
  const incoming = world.get<IncomingSnapshot>((done) => store.receiveSnapshot(makeKeyspace(world), "snapshot", done));
  for (const chunk of chunksOf(source, from))
    expect(world.get<boolean>((done) => incoming.add(chunk, done))).toBe(true);
  world.done((done) => incoming.commit(done));
  expect(store.stats.keyIndexBytes).toBeLessThan(600_000 + store.stats.keyFilterBytes);
  const keys = Object.keys(keysOf("d", 40_000));
  expect([...keys, "d"].filter((key) => peek(incoming.keyspace, key) === null)).toEqual(["d"]);
  expect(read(world, incoming.keyspace, "d0", "d39999", "d")).toEqual(["v", "v", null]);
});

test("a full key index loads its filters after a restart, and again after most of their keys are deleted", () => {
  const keys = Object.keys(keysOf("d", 100));
  const { world, keyspace } = restartWith({ a0: "v", ...keysOf("d", 100) }, { keyIndexBytesMax: 0 });
  const absent = (): string[] => ["d", ...keys].filter((key) => peek(keyspace, key) === null);
  for (const prefix of ["a", "d"]) miss(world, keyspace, prefix, KEY_INDEX_LOOKUPS_MIN);
  expect(absent()).toEqual(["d"]);
  const deleted = keys.slice(10);
  put(keyspace, 2, Object.fromEntries(deleted.map((key) => [key, null])));
  flush(world);
  world.elapse(100);
  expect(absent()).toEqual([]);
  miss(world, keyspace, "d", KEY_INDEX_LOOKUPS_MIN);
  expect(absent()).toEqual(["d", ...deleted]);
});

test("the key index scan does not start before its delay", () => {
  const before = new World();
  put(makeKeyspace(before), 1, keysOf("d", 100));
  flush(before);
  const world = before.crash();
  const [keyspace] = world.open(1, world.engine, { keyIndexLoadAfterMs: 5_000 }).keyspaces as [Keyspace];
  world.elapse(4_000);
  expect(peek(keyspace, "d")).toBe(undefined);
  world.elapse(2_000);
  expect(peek(keyspace, "d")).toBe(null);
});

test("a start loads databases only as long as they fit into its limit together", () => {
  const keys = { ...keysOf("d", 100, "v".repeat(1_000)), ...keysOf("@d", 100, "v".repeat(1_000)) };
  const loadedWith = (keyIndexStartBytesMax: number): string[] => {
    const { keyspace } = restartWith(keys, { keyIndexStartBytesMax });
    return ["d", "@d"].filter((key) => peek(keyspace, key) === null);
  };
  expect([50_000, 150_000, 250_000].map(loadedWith)).toEqual([[], ["d"], ["d", "@d"]]);
});

test("a slot is loaded by itself, after a number of lookups that grows with its size", () => {
  const { world, keyspace } = restartWith({ ...keysOf("a", 100, "v".repeat(8_000)), b0: "v", c0: "v", d0: "v" });
  const loaded = (): string[] => ["a", "b", "c", "d"].filter((key) => peek(keyspace, key) === null);
  miss(world, keyspace, "a", 90);
  miss(world, keyspace, "b", KEY_INDEX_LOOKUPS_MIN - 1);
  expect(loaded()).toEqual([]);
  miss(world, keyspace, "bb", 1);
  expect(loaded()).toEqual(["b"]);
  miss(world, keyspace, "aa", 30);
  expect(loaded()).toEqual(["a", "b"]);
  expect(read(world, keyspace, "a99", "b0", "c0", "d0")).toEqual(["v".repeat(8_000), "v", "v", "v"]);
});

test.each([false, true])("existing keys load their slot only if their values are not needed (%s)", (metadataOnly) => {
  const keys = keysOf("d", 100);
  const { world, keyspace } = restartWith(keys);
  const rows = Object.keys(keys).map((key) => ({ slot: slotOf(key), key, metadataOnly }));
  world.get<Pins>((done) => keyspace.fetch(rows, done)).release();
  world.elapse(100);
  expect(peek(keyspace, "d")).toBe(metadataOnly ? null : undefined);
});

test("a loaded key must be read before a write only if it has an expiry", () => {
  const before = new World();
  const written = makeKeyspace(before);
  put(written, 1, { d0: "v" });
  written.put(slotOf("d1"), latin1Bytes("d1"), row("v", 2, 5_000));
  written.setAppliedIndex(index(2));
  flush(before);
  const world = before.crash();
  const [keyspace] = world.open().keyspaces as [Keyspace];
  world.elapse(100);
  expect(["d0", "d1"].map((key) => keyspace.expiryOf(slotOf(key), latin1Bytes(key)))).toEqual([0, undefined]);
});

test("a key that is deleted and flushed during the scan of its slot stays deleted", () => {
  const { world, keyspace } = restartWith(keysOf("d", 10));
  const snapshot = world.engine.snapshot();
  const paused: (() => void)[] = [];
  vi.spyOn(world.engine, "snapshot").mockReturnValue({
    ...snapshot,
    range: (options, done) => void paused.push(() => snapshot.range(options, done)),
  });
  miss(world, keyspace, "d", KEY_INDEX_LOOKUPS_MIN);
  put(keyspace, 2, { d7: null });
  flush(world);
  world.elapse(100);
  for (const resume of paused) resume();
  world.runUntilIdle();
  expect(["d", "d6", "d7"].map((key) => peek(keyspace, key))).toEqual([null, undefined, null]);
});

test("a slot that does not fit into the filters either is not scanned again, and the loaded slots stay complete", () => {
  const { world, store, keyspace } = restartWith(keysOf("d", 100_000), {
    keyIndexBytesMax: 2_700_000,
    keyFilterBytesMax: 16_384,
  });
  miss(world, keyspace, "a", KEY_INDEX_LOOKUPS_MIN);
  miss(world, keyspace, "d", 500);
  expect(store.stats.keyIndexBytes).toBeGreaterThan(2_500_000);
  const snapshot = vi.spyOn(world.engine, "snapshot");
  miss(world, keyspace, "dd", 500);
  expect([peek(keyspace, "a"), peek(keyspace, "d"), snapshot.mock.calls.length]).toEqual([null, undefined, 0]);
});

test("the slots of a range share their count of lookups, and are loaded together", () => {
  const { world, keyspace } = restartWith({ a0: "v", b0: "v", c0: "v", d0: "v" }, { keyIndexRangeSlots: 2 });
  for (const prefix of ["b", "c"]) miss(world, keyspace, prefix, KEY_INDEX_LOOKUPS_MIN / 2);
  expect(["a", "b", "c", "d"].filter((key) => peek(keyspace, key) === null)).toEqual(["b", "c"]);
  expect(read(world, keyspace, "a0", "b0", "c0", "d0")).toEqual(["v", "v", "v", "v"]);
});
