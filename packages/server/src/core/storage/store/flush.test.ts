import { describe, expect, test } from "vitest";
import {
  FLUSH_AGE_MS,
  FLUSH_APPLIED_MS,
  FLUSH_EXPIRED_AGE_MS,
  FLUSH_EXPIRY_EVENTS_AGE_MS,
  index,
  latin1,
  latin1Bytes,
} from "../../base/index.ts";
import type { Expiry } from "./index.ts";
import { MEMTABLE_BYTES_MAX } from "./limits.ts";
import { flush, keyspaceOf, makeKeyspace, Owner, peek, put, read } from "./testing/steps.ts";
import { row, slotOf, World } from "./testing/world.ts";
import { FLUSH_ROWS_PER_ITERATION } from "./write-queue.ts";

describe("flushing", () => {
  test("changes are durable after FLUSH_AGE_MS, and not before", () => {
    const world = new World();
    const owner = new Owner();
    const keyspace = makeKeyspace(world);
    keyspace.setOwner(owner);
    put(keyspace, 1, { a: "1" });
    world.elapse(FLUSH_AGE_MS - 50);
    expect(owner.durable).toEqual([]);
    world.elapse(100);
    expect(owner.durable).toEqual([1]);
    world.elapse(10 * FLUSH_AGE_MS);
    expect(owner.durable).toEqual([1]);
    const after = world.crash();
    expect(keyspaceOf(after).appliedIndex).toBe(1);
  });

  test("expired keys are flushed for active expiry after FLUSH_ENDED_AGE_MS", () => {
    const world = new World();
    const owner = new Owner();
    const keyspace = makeKeyspace(world);
    keyspace.setOwner(owner);
    const expiresAtMs = world.nowMs + 2 * FLUSH_EXPIRED_AGE_MS;
    keyspace.put(slotOf("a"), latin1Bytes("a"), row("1", 1, expiresAtMs));
    keyspace.setAppliedIndex(index(1));
    world.elapse(2 * FLUSH_EXPIRED_AGE_MS - 100);
    expect(owner.durable).toEqual([]);
    world.elapse(200);
    expect(owner.durable).toEqual([1]);
    const ended = world.get<readonly Expiry[]>((done) =>
      world.store?.findExpired(keyspace, "keys", 0, world.nowMs, 9, done),
    );
    expect(ended).toMatchObject([{ key: "a", expiresAtMs }]);
    // The expired key stays until it is removed, and does not trigger another flush.
    put(keyspace, 2, { b: "2" });
    world.elapse(2 * FLUSH_EXPIRED_AGE_MS);
    expect(owner.durable).toEqual([1]);
  });

  test("expired keys of which clients wait to hear are flushed after FLUSH_EXPIRY_EVENTS_AGE_MS", () => {
    const world = new World();
    const owner = new Owner();
    const keyspace = makeKeyspace(world);
    keyspace.setOwner(owner);
    keyspace.put(slotOf("a"), latin1Bytes("a"), row("1", 1, world.nowMs + 1));
    keyspace.setAppliedIndex(index(1));
    for (const durable of [[], [1]]) {
      world.elapse(0.6 * FLUSH_EXPIRY_EVENTS_AGE_MS);
      world.store?.flushExpiredSoon();
      world.store?.tick();
      world.runUntilIdle();
      expect(owner.durable).toEqual(durable);
    }
  });

  test("on a nearly full disk, changes are flushed after FLUSH_EXPIRED_AGE_MS", () => {
    const world = new World();
    const owner = new Owner();
    const keyspace = makeKeyspace(world);
    keyspace.setOwner(owner);
    put(keyspace, 1, { a: "1" });
    for (const durable of [[], [1]]) {
      world.elapse(0.6 * FLUSH_EXPIRED_AGE_MS);
      world.store?.tick(true);
      world.runUntilIdle();
      expect(owner.durable).toEqual(durable);
    }
  });

  test("changes that took FLUSH_APPLIED_MS to apply do not wait for their age", () => {
    const world = new World();
    const owner = new Owner();
    const keyspace = makeKeyspace(world);
    keyspace.setOwner(owner);
    put(keyspace, 1, { a: "1" });
    world.store?.addApplyTime(FLUSH_APPLIED_MS - 1);
    world.elapse(100);
    expect(owner.durable).toEqual([]);
    world.store?.addApplyTime(1);
    world.elapse(100);
    expect(owner.durable).toEqual([1]);
    put(keyspace, 2, { a: "2" });
    world.elapse(100);
    expect(owner.durable).toEqual([1]);
  });

  test("a crash keeps what was flushed and nothing else, rows and system rows of the same moment", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const owner = new Owner();
    owner.freeze = () => keyspace.putSystem("applied", latin1Bytes(`at ${keyspace.appliedIndex}`));
    keyspace.setOwner(owner);
    put(keyspace, 1, { a: "1" });
    put(keyspace, 2, { b: "2" });
    flush(world);
    put(keyspace, 3, { a: "3", b: null });
    const after = world.crash();
    const again = keyspaceOf(after);
    expect(again.appliedIndex).toBe(2);
    expect(latin1(again.system("applied") as Uint8Array)).toBe("at 2");
    expect(read(after, again, "a", "b")).toEqual(["1", "2"]);
  });

  test("what changes while a flush runs belongs to the next one", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const owner = new Owner();
    keyspace.setOwner(owner);
    put(keyspace, 1, { a: "1", b: "1" });
    world.store?.flush(() => put(keyspace, 3, { c: "3" }));
    world.step();
    put(keyspace, 2, { a: "2", b: null });
    world.runUntilIdle();
    expect(owner.durable).toEqual([1]);
    expect([peek(keyspace, "a"), peek(keyspace, "b")]).toEqual(["2", null]);
    const image = world.crash();
    expect(read(image, keyspaceOf(image), "a", "b", "c")).toEqual(["1", "1", null]);
  });

  test("a flush is durable only when everything applied before the call is", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const owner = new Owner();
    keyspace.setOwner(owner);
    put(keyspace, 1, { a: "1" });
    world.store?.flush(() => undefined);
    world.step();
    put(keyspace, 2, { a: "2" });
    world.done((done) => world.store?.flush(done));
    expect(owner.durable).toEqual([1, 2]);
  });

  test("a large flush is filled over several iterations, holds the state of its start, and is one batch", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const changes: Record<string, string> = {};
    const last = `k${4 * FLUSH_ROWS_PER_ITERATION}`;
    for (let i = 0; i <= 4 * FLUSH_ROWS_PER_ITERATION; i += 1) changes[`k${i}`] = "old";
    put(keyspace, 1, changes);
    let puts = 0;
    let perPass = 0;
    const makeBatch = world.engine.batch.bind(world.engine);
    world.engine.batch = () => {
      const batch = makeBatch();
      const put = batch.put.bind(batch);
      batch.put = (key, value) => {
        puts += 1;
        put(key, value);
      };
      return batch;
    };
    world.store?.flush(() => undefined);
    while (puts === 0) world.step();
    put(keyspace, 2, { [last]: "new", k0: null });
    const begun = puts;
    for (let before = puts; world.step(); before = puts) perPass = Math.max(perPass, puts - before);
    expect(begun).toBe(FLUSH_ROWS_PER_ITERATION);
    // The marker is added beyond the budget of the last iteration.
    expect(perPass).toBeLessThanOrEqual(FLUSH_ROWS_PER_ITERATION + 1);
    const after = world.crash();
    const again = keyspaceOf(after);
    expect(again.appliedIndex).toBe(1);
    expect(read(after, again, last, "k0")).toEqual(["old", "old"]);
  });

  test("the memtable reports that it is full until a flush completes", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const payload = "z".repeat(1 << 20);
    let at = 0;
    while (!world.store?.full) put(keyspace, (at += 1), { [`${at}`]: payload });
    expect(at).toBeLessThanOrEqual(MEMTABLE_BYTES_MAX / payload.length);
    flush(world);
    expect(world.store.full).toBe(false);
  });

  test("a flush in the middle of a command violates an invariant", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    keyspace.put(slotOf("a"), latin1Bytes("a"), row("1"));
    expect(() => flush(world)).toThrow("between commands");
  });

  test("a flush without changes completes without a batch", () => {
    const world = new World();
    makeKeyspace(world);
    const before = world.store?.stats.flushes;
    flush(world);
    expect(world.store?.stats.flushes).toBe(before);
  });

  test("close flushes", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    put(keyspace, 1, { a: "1" });
    world.done((done) => world.store?.close(done));
    const after = world.crash();
    expect(read(after, keyspaceOf(after), "a")).toEqual(["1"]);
  });
});

describe("a fetch that races a flush", () => {
  test("the engine's older answer never replaces what was put meanwhile, not even after that was flushed", () => {
    const world = new World();
    world.open(0);
    const keyspace = makeKeyspace(world);
    put(keyspace, 1, { k: "old" });
    flush(world);
    expect(peek(keyspace, "k")).toBe(undefined);

    // The engine reads "old" now, and its answer is held back.
    const getMany = world.engine.getMany.bind(world.engine);
    let deliver: (() => void) | undefined;
    world.engine.getMany = (keys, done) =>
      getMany(keys, (values) => {
        deliver = () => done(values);
      });
    let seen: string | null | undefined;
    keyspace.fetch([{ slot: slotOf("k"), key: "k" }], (pins) => {
      seen = peek(keyspace, "k");
      pins.release();
    });
    world.runUntilIdle();
    expect(deliver).toBeDefined();

    // Meanwhile an entry changes the row, and a flush writes it to the engine. The cache has no capacity at all.
    put(keyspace, 2, { k: "new" });
    flush(world);
    flush(world);
    expect(peek(keyspace, "k")).toBe("new");

    deliver?.();
    world.runUntilIdle();
    expect(seen).toBe("new");
    world.engine.getMany = getMany;
    expect(read(world, keyspace, "k")).toEqual(["new"]);
  });
});
