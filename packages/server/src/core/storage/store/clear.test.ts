import { expect, test } from "vitest";
import { FLUSH_EXPIRED_AGE_MS, index, latin1, latin1Bytes, SCAN_STEP_KEYS_MAX, slot } from "../../base/index.ts";
import type { IncomingSnapshot, KeyCursor, KeyRange, Keyspace, ScannedKeys, SnapshotReader } from "./index.ts";
import { KEY_SCANS_IN_FLIGHT_MAX } from "./limits.ts";
import { GC_BATCH_LONG_MS, GC_BATCH_SHORT_MS, GC_ROWS_PER_BATCH_MAX, GC_ROWS_PER_BATCH_MIN } from "./prefix-gc.ts";
import { EVICT_ROWS_PER_ITERATION } from "./store.ts";
import {
  chunksOf,
  databaseZero,
  flush,
  GROUP,
  keyspaceOf,
  makeKeyspace,
  Owner,
  peek,
  put,
  read,
  restOf,
} from "./testing/steps.ts";
import { row, slotOf, World } from "./testing/world.ts";
import { FLUSH_ROWS_PER_ITERATION } from "./write-queue.ts";

/** Returns the key prefixes under which the engine holds primary rows. */
function numbersWithRows(world: World): number[] {
  const numbers = new Set<number>();
  for (const key of world.engine.crash().rows.keys()) {
    if (key.charCodeAt(6) === 0x01) numbers.add(key.charCodeAt(3));
  }
  return [...numbers];
}

function filled(keys = 3): { world: World; keyspace: Keyspace } {
  const world = new World();
  const keyspace = makeKeyspace(world);
  keyspace.putSystem("sessions", latin1Bytes("kept"));
  put(keyspace, 1, Object.fromEntries(Array.from({ length: keys }, (_, n) => [`k${n}`, `v${n}`])));
  flush(world);
  return { world, keyspace };
}

function pageOf(world: World, keyspace: Keyspace, range: KeyRange): ScannedKeys {
  const page = world.get<ScannedKeys | undefined>((done) => world.store?.scanKeys(databaseZero(keyspace), range, done));
  if (page === undefined) throw new Error("the space went");
  return page;
}

/** Clears the keyspace as the entry of a FLUSHALL does. */
function clear(keyspace: Keyspace, at: number, then: Record<string, string | null> = {}): void {
  keyspace.clear();
  put(keyspace, at, then);
}

test("cleared keys are gone at once, within the same entry, and later writes stay", () => {
  const { world, keyspace } = filled();
  keyspace.clear();
  expect([peek(keyspace, "k0"), peek(keyspace, "never")]).toEqual([null, null]);
  put(keyspace, 2, { k1: "new" });
  expect(read(world, keyspace, "k0", "k1")).toEqual([null, "new"]);
  expect(latin1(keyspace.system("sessions") as Uint8Array)).toBe("kept");
  flush(world);
  expect(read(world, keyspace, "k0", "k1")).toEqual([null, "new"]);
});

test("cleared rows leave the engine within seconds, without waiting for a flush that is due by age", () => {
  const { world, keyspace } = filled();
  clear(keyspace, 2);
  world.elapse(2 * FLUSH_EXPIRED_AGE_MS);
  expect(numbersWithRows(world)).toEqual([]);
});

test("a crash before the flush finds all rows; a crash after it finds none, and the old rows are garbage-collected", () => {
  const { world, keyspace } = filled();
  clear(keyspace, 2, { k1: "new" });
  const before = new World(undefined, world.engine.crash());
  expect(read(before, keyspaceOf(before), "k0", "k1")).toEqual(["v0", "v1"]);

  const { world: other, keyspace: cleared } = filled();
  clear(cleared, 2, { k1: "new" });
  flush(other);
  const again = other.crash();
  const found = keyspaceOf(again);
  expect(found.appliedIndex).toBe(2);
  expect(again.store?.keyspaces).toHaveLength(1);
  expect(read(again, found, "k0", "k1")).toEqual([null, "new"]);
  expect(latin1(found.system("sessions") as Uint8Array)).toBe("kept");
  again.elapse(200);
  expect(numbersWithRows(again)).toEqual([found.prefix]);
});

test("rows that are cleared during their flush are written under the old id, where a restart finds them", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  const keys = FLUSH_ROWS_PER_ITERATION + 1;
  put(keyspace, 1, Object.fromEntries(Array.from({ length: keys }, (_, n) => [`k${n}`, "old"])));
  const number = keyspace.prefix;
  let flushed = false;
  world.store?.flush(() => {
    flushed = true;
  });
  // Fill the batch for one iteration.
  world.step();
  expect(flushed).toBe(false);
  clear(keyspace, 2, { [`k${keys - 1}`]: "new" });
  while (!flushed) world.step();
  const between = new World(undefined, world.engine.crash());
  const found = keyspaceOf(between);
  expect([found.prefix, found.appliedIndex]).toEqual([number, 1]);
  expect(read(between, found, "k0", `k${keys - 1}`)).toEqual(["old", "old"]);
});

test("several clears between two flushes use one new id, and leave none of the rows in between", () => {
  const { world, keyspace } = filled();
  const first = keyspace.prefix;
  clear(keyspace, 2, { between: "x" });
  const second = keyspace.prefix;
  clear(keyspace, 3);
  expect([first === second, keyspace.prefix]).toEqual([false, second]);
  flush(world);
  clear(keyspace, 4, { last: "y" });
  expect(keyspace.prefix).not.toBe(second);
  flush(world);
  const again = world.crash();
  const found = keyspaceOf(again);
  expect(read(again, found, "between", "k0", "last")).toEqual([null, null, "y"]);
  again.elapse(200);
  expect(numbersWithRows(again)).toEqual([found.prefix]);
});

test("a row that was requested before a clear does not come back", () => {
  const { world } = filled();
  const again = world.crash();
  const keyspace = keyspaceOf(again);
  let arrived = false;
  keyspace.fetch([{ slot: slotOf("k0"), key: "k0" }], (pins) => {
    arrived = true;
    pins.release();
  });
  again.step();
  clear(keyspace, 2);
  again.runUntilIdle();
  expect([arrived, read(again, keyspace, "k0")]).toEqual([true, [null]]);
  // The result for the old key prefix is not counted either.
  expect(again.store?.stats.cacheBytes).toBe(0);
});

test("the memory of cleared rows is freed incrementally, whether they were changed, being flushed or cached", () => {
  for (const state of ["changed", "frozen", "clean"]) {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const keys = Array.from({ length: 3 * EVICT_ROWS_PER_ITERATION }, (_, n) => `k${n}`);
    put(keyspace, 1, Object.fromEntries(keys.map((key) => [key, "v"])));
    if (state === "frozen") {
      world.store?.flush(() => undefined);
      world.step();
    }
    if (state === "clean") flush(world);
    clear(keyspace, 2);
    world.runUntilIdle();
    flush(world);
    expect(world.store?.stats, state).toMatchObject({ memtableBytes: 0, cacheBytes: 0 });
  }
});

test("a keyspace that is dropped after a clear leaves no rows, with or without a flush in between", () => {
  for (const flushed of [false, true]) {
    const { world, keyspace } = filled();
    clear(keyspace, 2, { k1: "new" });
    if (flushed) flush(world);
    world.done((done) => world.store?.dropKeyspace(keyspace, done));
    world.elapse(300);
    expect(numbersWithRows(world)).toEqual([]);
  }
});

/** Returns the number of rows that garbage collection deletes in these ticks, given the duration of each batch. */
function clearedPerTick(keys: number, ticks: number, batchMs: number, writesPerTick = 0): number[] {
  const { world, keyspace } = filled(keys);
  clear(keyspace, 2);
  flush(world);
  const { engine } = world;
  const begin = engine.batch.bind(engine);
  let deleted = 0;
  engine.batch = () => {
    const batch = begin();
    const remove = batch.delete.bind(batch);
    const write = batch.write.bind(batch);
    batch.delete = (key) => {
      if (key[6] === 0x01) deleted += 1;
      remove(key);
    };
    batch.write = (done) =>
      write((log) => {
        world.nowMs += batchMs;
        done(log);
      });
    return batch;
  };
  const each = Array.from({ length: ticks }, (_, tick) => {
    if (writesPerTick > 0) {
      put(keyspace, 3 + tick, Object.fromEntries(Array.from({ length: writesPerTick }, (_, at) => [`n${at}`, "v"])));
      flush(world);
    }
    const before = deleted;
    world.store?.tick();
    world.runUntilIdle();
    return deleted - before;
  });
  expect(numbersWithRows(world).length).toBe(Number(deleted < keys) + Number(writesPerTick > 0));
  return each;
}

test("garbage collection grows its batches while they are quick, up to a limit", () => {
  const min = GC_ROWS_PER_BATCH_MIN;
  const max = GC_ROWS_PER_BATCH_MAX;
  const keys = 2 * max + min;
  const quick = clearedPerTick(keys, 7, GC_BATCH_SHORT_MS - 1);
  expect(quick).toEqual([min, 2 * min, 4 * min, 8 * min, max, keys - max - 15 * min, 0]);
  expect(clearedPerTick(keys, 3, GC_BATCH_SHORT_MS)).toEqual([min, min, min]);
  expect(clearedPerTick(keys, 3, GC_BATCH_LONG_MS + 1)).toEqual([min, min, min]);
});

test("garbage collection on a busy host deletes rows faster than clients write them", () => {
  expect(clearedPerTick(6_000, 3, GC_BATCH_LONG_MS + 1, 1_000)).toEqual([GC_ROWS_PER_BATCH_MIN, 2_000, 2_000]);
});

test("a snapshot keeps its rows if the keyspace is cleared while it is opened or read", () => {
  const { world, keyspace } = filled();
  put(keyspace, 2, { late: "yes" });
  let reader: SnapshotReader | undefined;
  world.store?.openSnapshot(keyspace, (opened) => {
    reader = opened;
  });
  // The flush has started, so it does not include what is applied from here on.
  world.step();
  clear(keyspace, 3, { after: "no" });
  world.runUntilIdle();
  expect(reader?.applied).toBe(2);
  world.elapse(500);
  const chunks = restOf(world, reader as SnapshotReader);

  const other = new World();
  const old = makeKeyspace(other);
  const incoming = other.get<IncomingSnapshot>((done) => other.store?.receiveSnapshot(old, "snapshot", done));
  for (const chunk of chunks) expect(other.get<boolean>((done) => incoming.add(chunk, done))).toBe(true);
  other.done((done) => incoming.commit(done));
  expect(read(other, incoming.keyspace, "k0", "late", "after")).toEqual(["v0", "yes", null]);
});

test("a snapshot replaces a keyspace that was cleared meanwhile, and no other key prefix remains", () => {
  for (const flushed of [false, true]) {
    const { world: sender, keyspace: source } = filled();
    const chunks = chunksOf(sender, source);
    const { world, keyspace } = filled(1);
    const incoming = world.get<IncomingSnapshot>((done) => world.store?.receiveSnapshot(keyspace, "snapshot", done));
    for (const chunk of chunks) expect(world.get<boolean>((done) => incoming.add(chunk, done))).toBe(true);
    clear(keyspace, 2, { only: "here" });
    if (flushed) flush(world);
    world.done((done) => incoming.commit(done));
    const again = world.crash();
    const found = keyspaceOf(again);
    expect(again.store?.keyspaces).toHaveLength(1);
    expect(read(again, found, "k2", "only")).toEqual(["v2", null]);
    again.elapse(300);
    expect(numbersWithRows(again)).toEqual([found.prefix]);
  }
});

const FIRST_SLOT: KeyCursor = { slot: slot(0), key: undefined };

test("key scans follow slot order and include expiries; a full scan sees each key once", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  for (let n = 0; n < 40; n += 1)
    keyspace.put(slotOf(`${n}`), latin1Bytes(`${n}`), row("v", 1, n % 2 === 0 ? 0 : 1_000 + n));
  keyspace.setAppliedIndex(index(1));
  flush(world);
  put(keyspace, 2, { "7": null, extra: "x" });
  const seen: string[] = [];
  for (let after = FIRST_SLOT, complete = false; !complete; ) {
    const page = pageOf(world, keyspace, { after, toSlot: slot(3), keysMax: 6, withExpiries: true });
    seen.push(...page.keys.map(({ slot: at, key, expiresAtMs }) => `${at}:${key}:${expiresAtMs}`));
    ({ complete, upTo: after } = page);
  }
  const expected = ["extra", ...Array.from({ length: 40 }, (_, n) => `${n}`)].filter((key) => key !== "7");
  const ends = (key: string): number => (key === "extra" || Number(key) % 2 === 0 ? 0 : 1_000 + Number(key));
  expect(seen.toSorted()).toEqual(expected.map((key) => `${slotOf(key)}:${key}:${ends(key)}`).toSorted());
  expect(seen.map((text) => text[0])).toEqual(seen.map((text) => text[0]).toSorted());
});

test("the size of a key scan does not grow with the number of keys in memory", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  const keys = Array.from({ length: 5_000 }, (_, n) => `a${String(n).padStart(5, "0")}`);
  put(keyspace, 1, Object.fromEntries(keys.map((key) => [key, "v"])));
  const range = { after: FIRST_SLOT, toSlot: slot(3), keysMax: SCAN_STEP_KEYS_MAX, withExpiries: true };
  const page = pageOf(world, keyspace, range);
  expect(page.keys.map(({ key }) => key)).toEqual(keys.slice(0, SCAN_STEP_KEYS_MAX));
  expect(page).toMatchObject({ complete: false, upTo: { slot: slotOf("a"), key: keys[SCAN_STEP_KEYS_MAX - 1] } });
});

test("concurrent key scans are read a few at a time, each as of its start, and not after the keyspace is dropped", () => {
  for (const goes of [false, true]) {
    const { world, keyspace } = filled();
    const range = { after: FIRST_SLOT, toSlot: slot(3), keysMax: 10, withExpiries: false };
    const pages: (ScannedKeys | undefined)[] = [];
    let open = 0;
    const { engine } = world;
    const snapshot = engine.snapshot.bind(engine);
    engine.snapshot = () => {
      open += 1;
      expect(open).toBeLessThanOrEqual(KEY_SCANS_IN_FLIGHT_MAX);
      const taken = snapshot();
      const close = taken.close.bind(taken);
      taken.close = () => {
        open -= 1;
        close();
      };
      return taken;
    };
    for (let n = 0; n < 5 * KEY_SCANS_IN_FLIGHT_MAX; n += 1) {
      world.store?.scanKeys(databaseZero(keyspace), range, (page) => pages.push(page));
    }
    if (goes) world.store?.dropKeyspace(keyspace, () => undefined);
    else put(keyspace, 2, { k1: null, late: "v" });
    world.runUntilIdle();
    const shown = pages.map((page) => page?.keys.map(({ key }) => key).toSorted());
    const first = Array.from({ length: KEY_SCANS_IN_FLIGHT_MAX }, () => ["k0", "k1", "k2"]);
    const later = Array.from({ length: 4 * KEY_SCANS_IN_FLIGHT_MAX }, () => ["k0", "k2", "late"]);
    // The queued reads that will never start complete before the last reads in flight.
    if (goes) expect(shown.filter((keys) => keys !== undefined)).toEqual(first);
    else expect(shown).toEqual([...first, ...later]);
    expect(shown).toHaveLength(first.length + later.length);
    expect(open).toBe(0);
  }
});

test("a corrupt row in a key scan stops the replica instead of hiding a key", () => {
  const { world } = filled();
  const { rows } = world.engine.crash();
  const damaged = new Map(rows);
  const key = [...damaged.keys()].find((name) => name.endsWith("k1")) as string;
  const value = (damaged.get(key) as Uint8Array).slice();
  value[3] = (value[3] as number) ^ 1;
  damaged.set(key, value);
  const again = new World(undefined, { rows: damaged });
  const keyspace = keyspaceOf(again, GROUP);
  const owner = new Owner();
  keyspace.setOwner(owner);
  again.store?.scanKeys(
    databaseZero(keyspace),
    { after: FIRST_SLOT, toSlot: slot(3), keysMax: 10, withExpiries: true },
    () => {
      throw new Error("a page with a hole was given");
    },
  );
  again.runUntilIdle();
  expect(owner.damaged.map(({ code }) => code)).toEqual(["SHERD_ROW_DAMAGED"]);
});
