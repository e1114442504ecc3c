import { describe, expect, test } from "vitest";
import { groupId, index, latin1, latin1Bytes } from "../../base/index.ts";
import type { Keyspace, Pins, Store } from "./index.ts";
import { flush, GROUP, keyspaceOf, makeKeyspace, NO_SYSTEM, peek, put, REPLICA, read } from "./testing/steps.ts";
import { row, slotOf, World } from "./testing/world.ts";

/** Creates a keyspace whose key index is incomplete. A newly created keyspace would be known to be empty. */
function restarted(cacheBytesMax?: number): { world: World; store: Store; keyspace: Keyspace } {
  const before = new World();
  makeKeyspace(before);
  const world = before.crash();
  const store = world.open(cacheBytesMax);
  return { world, store, keyspace: store.keyspaces[0] as Keyspace };
}

describe("rows", () => {
  test("a written row is readable at once, a deleted row is known to be absent, and others must be fetched", () => {
    const { world, keyspace } = restarted();
    put(keyspace, 1, { a: "1", b: "1", c: null });
    put(keyspace, 2, { a: "2", b: null });
    expect([peek(keyspace, "a"), peek(keyspace, "b"), peek(keyspace, "c"), peek(keyspace, "d")]).toEqual([
      "2",
      null,
      null,
      undefined,
    ]);
    expect(read(world, keyspace, "a", "d")).toEqual(["2", null]);
    expect(peek(keyspace, "d")).toBe(null);
  });

  test("kind, version, expiry and every byte of key and payload come back from the engine", () => {
    const everyByte = latin1(Uint8Array.from({ length: 256 }, (_, i) => i));
    const world = new World();
    const keyspace = makeKeyspace(world);
    const expiring = { ...row(everyByte, 2 ** 40, 1_900_000_000_000), payload: latin1Bytes(everyByte.repeat(3)) };
    keyspace.put(slotOf(everyByte), latin1Bytes(everyByte), expiring);
    keyspace.put(slotOf(""), latin1Bytes(""), row("", 5));
    keyspace.setAppliedIndex(index(1));
    flush(world);
    const after = world.crash();
    const again = keyspaceOf(after);
    expect(read(after, again, everyByte, "")).toHaveLength(2);
    expect(again.get(slotOf(everyByte), latin1Bytes(everyByte))).toEqual(expiring);
    expect(again.get(slotOf(""), latin1Bytes(""))).toEqual(row("", 5));
  });

  test("a page can be edited in place until a flush freezes it", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const [slot, name, large] = [slotOf("a"), latin1Bytes("page"), latin1Bytes("large")];
    keyspace.putPage(slot, name, latin1Bytes("1234"));
    keyspace.putPage(slot, large, new Uint8Array(100_000));
    const before = keyspace.page(slot, name, false) as Uint8Array;
    (keyspace.editPageInPlace(slot, name, 3, 0) as Uint8Array)[0] = 0x78;
    expect([latin1(before), latin1(keyspace.page(slot, name, true) as Uint8Array)]).toEqual(["x234", "x23"]);
    expect(keyspace.editPageInPlace(slot, large, 100_000, 0), "its buffer may be another row's, too").toBe(undefined);
    const shown = keyspace.page(slot, name, false) as Uint8Array;
    (keyspace.editPageInPlace(slot, name, 3, 0) as Uint8Array)[0] = 0x79;
    expect(latin1(shown), "a reply may point there").toBe("x23");
    (keyspace.editPageInPlace(slot, name, 5, 0) as Uint8Array).set(latin1Bytes("45"), 3);
    expect(latin1(keyspace.page(slot, name, false) as Uint8Array)).toBe("y2345");
    keyspace.setAppliedIndex(index(1));
    let isFlushed = false;
    world.store?.flush(() => {
      isFlushed = true;
    });
    world.step();
    const carried = keyspace.page(slot, name, false) as Uint8Array;
    (keyspace.editPageInPlace(slot, name, 1, 0) as Uint8Array)[0] = 0x7a;
    keyspace.setAppliedIndex(index(2));
    expect([latin1(carried), isFlushed]).toEqual(["y2345", false]);
    world.runUntilIdle();
    expect(isFlushed).toBe(true);
    const after = world.crash();
    const again = keyspaceOf(after);
    after.get<Pins>((done) => again.fetch([{ slot, key: "page", isPage: true }], done));
    const clean = again.page(slot, name, false) as Uint8Array;
    expect(latin1(clean)).toBe("y2345");
    (again.editPageInPlace(slot, name, 5, 0) as Uint8Array)[0] = 0x7a;
    expect([latin1(clean), latin1(again.page(slot, name, false) as Uint8Array)]).toEqual(["y2345", "z2345"]);
  });

  test("an edit by address works even if the page has moved since", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const [slot, name] = [slotOf("a"), latin1Bytes("page")];
    keyspace.putPage(slot, name, latin1Bytes("1234"));
    keyspace.page(slot, name, false);
    const { lastAddress: place } = keyspace;
    const change = (length: number, byte: number): string => {
      (keyspace.editPageInPlace(slot, name, length, place) as Uint8Array)[0] = byte;
      return latin1(keyspace.page(slot, name, false) as Uint8Array);
    };
    expect(change(4, 0x78)).toBe("x234");
    expect(keyspace.lastAddress).toBe(place);
    expect(change(40, 0x79)).toMatch(/^y234/);
    expect(keyspace.lastAddress).not.toBe(place);
    expect(change(2, 0x7a)).toBe("z2");
  });

  test.each([4, 5_000, 100_000])(
    "a row owns its bytes: a buffer whose view was put may change (%i bytes)",
    (length) => {
      const world = new World();
      world.open(0);
      const keyspace = makeKeyspace(world);
      const buffer = new Uint8Array(length + 2).fill(7);
      keyspace.put(slotOf("a"), latin1Bytes("a"), { ...row(""), payload: buffer.subarray(1, -1) });
      keyspace.setAppliedIndex(index(1));
      buffer.fill(0);
      expect(keyspace.get(slotOf("a"), latin1Bytes("a"))?.payload).toEqual(new Uint8Array(length).fill(7));
      flush(world);
      expect(read(world, keyspace, "a")).toEqual(["\x07".repeat(length)]);
    },
  );

  test("rows in one block keep their content while the cache moves and evicts the others", () => {
    const world = new World();
    world.open(100_000);
    const keyspace = makeKeyspace(world);
    const values = new Map<string, string>();
    for (let at = 1; at <= 2_000; at += 1) {
      const key = `${(at * 7_919) % 1_000}`;
      values.set(key, `${key}:${"p".repeat(at % 300)}:${at}`);
      put(keyspace, at, { [key]: values.get(key) as string });
      if (at % 50 === 0) flush(world);
      peek(keyspace, "7");
    }
    flush(world);
    for (const [key, value] of values) expect(read(world, keyspace, key)).toEqual([value]);
  });

  test("a fetch completes in a later event even if all rows are in memory", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    put(keyspace, 1, { a: "1" });
    let answered = false;
    keyspace.fetch([{ slot: slotOf("a"), key: "a" }], () => {
      answered = true;
    });
    expect(answered).toBe(false);
    world.runUntilIdle();
    expect(answered).toBe(true);
  });

  test("the fetches of one iteration share one engine read, which requests each key once", () => {
    const { world, keyspace } = restarted();
    const reads: number[] = [];
    const getMany = world.engine.getMany.bind(world.engine);
    world.engine.getMany = (keys, done) => {
      reads.push(keys.length);
      getMany(keys, done);
    };
    const order: string[] = [];
    const want = (name: string, ...keys: string[]): void =>
      keyspace.fetch(
        keys.map((key) => ({ slot: slotOf(key), key })),
        () => order.push(name),
      );
    want("first", "a", "b");
    want("second", "b", "c");
    want("third", "a");
    world.runUntilIdle();
    expect(reads).toEqual([3]);
    expect(order).toEqual(["first", "second", "third"]);
  });
});

describe("the cache", () => {
  const LIMIT = 10_000;
  const value = "x".repeat(800);

  test("stays within its limit, and evicted rows are fetched again", () => {
    const world = new World();
    const store = world.open(LIMIT);
    const keyspace = makeKeyspace(world);
    for (let i = 0; i < 50; i += 1) put(keyspace, i + 1, { [`${i}`]: `${value}${i}` });
    expect(store.stats.cacheBytes).toBe(0);
    flush(world);
    expect(store.stats.memtableBytes).toBe(0);
    expect(store.stats.cacheBytes).toBeLessThanOrEqual(LIMIT);
    expect(store.stats.cacheBytes).toBeGreaterThan(LIMIT / 2);
    for (let i = 0; i < 50; i += 1) expect(read(world, keyspace, `${i}`)).toEqual([`${value}${i}`]);
    expect(store.stats.cacheBytes).toBeLessThanOrEqual(LIMIT + value.length + 600);
  });

  test("knows that a key does not exist without spending memory on it, also after a restart", () => {
    const { world, store, keyspace } = restarted(LIMIT);
    world.elapse(50);
    const { cacheMisses } = store.stats;
    for (let i = 0; i < 1000; i += 1) expect(peek(keyspace, `missing${i}`)).toBeNull();
    expect(store.stats).toMatchObject({ cacheMisses, cacheBytes: 0 });
    put(keyspace, 9, { a: null, b: "new" });
    flush(world);
    expect([peek(keyspace, "a"), read(world, keyspace, "b")]).toEqual([null, ["new"]]);
  });

  test("keeps pinned rows, and keeps used rows longer than unused ones", () => {
    const world = new World();
    world.open(LIMIT);
    const keyspace = makeKeyspace(world);
    const text = (i: number): string => `${value}${i}`;
    for (let i = 0; i < 40; i += 1) put(keyspace, i + 1, { [`${i}`]: text(i) });
    const pins = world.get<Pins>((done) => keyspace.fetch([{ slot: slotOf("0"), key: "0" }], done));
    flush(world);
    for (let i = 1; i < 40; i += 1) {
      peek(keyspace, "20");
      read(world, keyspace, `${i}`);
    }
    expect([peek(keyspace, "0"), peek(keyspace, "20"), peek(keyspace, "10")]).toEqual([text(0), text(20), undefined]);
    pins.release();
    for (let i = 1; i < 40; i += 1) read(world, keyspace, `${i}`);
    expect(peek(keyspace, "0")).toBe(undefined);
  });

  test("bytes are accounted for exactly: after everything is deleted, flushed and evicted nothing is left", () => {
    const world = new World();
    const store = world.open(0);
    const keyspace = makeKeyspace(world);
    for (let round = 1; round <= 6; round += 1) {
      for (let i = 0; i < 30; i += 1)
        put(keyspace, round * 100 + i, { [`${i}`]: round % 3 === 0 ? null : "y".repeat(i * round) });
      // The next round's changes meet rows that are frozen, flushed, or dropped.
      store.flush(() => undefined);
      for (let steps = 0; steps < round * 3; steps += 1) world.step();
    }
    flush(world);
    expect(store.stats).toMatchObject({ memtableBytes: 0, cacheBytes: 0 });
  });
});

describe("system rows", () => {
  test("are in memory from the start, sorted by name, and deleted for good", () => {
    const world = new World();
    const store = world.open();
    const system = new Map([["conf", latin1Bytes("c")]]);
    const keyspace = world.get<Keyspace>((done) => store.createKeyspace(GROUP, REPLICA, system, done));
    for (let i = 0; i < 2_500; i += 1) keyspace.putSystem(`session.${i}`, latin1Bytes(`${i}`));
    keyspace.setAppliedIndex(index(1));
    flush(world);
    keyspace.deleteSystem("session.1");
    keyspace.setAppliedIndex(index(2));
    flush(world);
    const again = keyspaceOf(world.crash());
    expect(again.systemNames("session.")).toHaveLength(2_499);
    expect(again.systemNames("session.2").slice(0, 3)).toEqual(["session.2", "session.20", "session.200"]);
    expect(again.system("session.1")).toBe(undefined);
    expect(latin1(again.system("conf") as Uint8Array)).toBe("c");
  });
});

describe("keyspaces", () => {
  test("ids are never reused, and a dropped keyspace is garbage-collected across restarts", () => {
    let world = new World();
    const first = makeKeyspace(world);
    const other = makeKeyspace(world, groupId(8));
    const changes: Record<string, string> = {};
    for (let i = 0; i < 3_000; i += 1) changes[`k${i}`] = "v";
    put(first, 1, changes);
    put(other, 1, { k0: "kept" });
    flush(world);
    world.done((done) => world.store?.dropKeyspace(first, done));
    world.elapse(100);
    const rowsLeft = (): number =>
      [...world.engine.crash().rows.keys()].filter((key) => key.charCodeAt(3) === first.prefix).length;
    expect(rowsLeft()).toBeGreaterThan(0);

    world = world.crash();
    expect(world.open().keyspaces.map(({ group }) => group)).toEqual([8]);
    world.elapse(1_000);
    const kept = world.store?.keyspaces[0] as Keyspace;
    expect(read(world, kept, "k0")).toEqual(["kept"]);
    const next = makeKeyspace(world);
    expect(next.prefix).toBeGreaterThan(Math.max(first.prefix, other.prefix));
    expect(read(world, next, "k0", "k1")).toEqual([null, null]);
    expect(rowsLeft()).toBe(0);
  });

  test("a keyspace that is dropped during its flush leaves nothing behind", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const changes: Record<string, string> = {};
    for (let i = 0; i < 2_000; i += 1) changes[`k${i}`] = "v";
    put(keyspace, 1, changes);
    world.store?.flush(() => undefined);
    world.step();
    world.done((done) => world.store?.dropKeyspace(keyspace, done));
    world.elapse(2_000);
    const left = [...world.engine.crash().rows.keys()].filter((key) => key.charCodeAt(3) === keyspace.prefix);
    expect(left).toEqual([]);
    expect(world.store?.stats).toMatchObject({ memtableBytes: 0, cacheBytes: 0 });
  });

  test("a keyspace does not exist after a crash before its creation was durable", () => {
    const world = new World();
    world.open();
    world.store?.createKeyspace(GROUP, REPLICA, NO_SYSTEM, () => undefined);
    world.step();
    expect(world.crash().open().keyspaces).toEqual([]);
  });
});
