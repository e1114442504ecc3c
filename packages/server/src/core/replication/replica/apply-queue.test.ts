import { expect, test } from "vitest";
import { index, latin1Bytes, PREFETCH_ENTRIES, SherdError, slot, term } from "../../base/index.ts";
import type { StateMachine } from "../../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import type { Keyspace, RowKey, ScannedKey, ScannedKeys, Store } from "../../storage/store/index.ts";
import { flush, makeKeyspace } from "../../storage/store/testing/steps.ts";
import { row, World as StoreWorld, slotOf } from "../../storage/store/testing/world.ts";
import { ApplyQueue, PREFETCHED_ROWS_MAX } from "./apply-queue.ts";
import { CommittedEntries } from "./committed-entries.ts";

const entriesOfLeader = (): CommittedEntries => new CommittedEntries({} as never, { leads: true } as never);

const key = (name: string): RowKey => ({ slot: slot(0), key: name });
const entry = (at: number): Entry => ({
  index: index(at),
  term: term(1),
  kind: EntryKind.normal,
  data: new Uint8Array([1]),
});

const found = (name: string): ScannedKey => ({ slot: slot(0), key: name, expiresAtMs: 0 });

/** Counts the pins of each row. Fetches complete when the test says so, oldest first. */
class World {
  readonly pinned: Map<string, number> = new Map();
  readonly answers: (() => void)[] = [];
  /** The callbacks of the scan steps that were requested. */
  readonly pages: ((page: ScannedKeys) => void)[] = [];
  keys = "";
  ready = 0;
  /** The rows that the state machine names for prefetching. */
  wanted: readonly RowKey[] = [];
  /** How often the state machine was asked for those rows. */
  looked = 0;
  readonly entries = entriesOfLeader();
  readonly queue: ApplyQueue;

  constructor() {
    const keyspace = {
      database: () => keyspace,
      fetch: (keys: readonly RowKey[], done: (pins: { release(): void }) => void) => {
        this.answers.push(() => {
          for (const { key: name } of keys) this.#count(name, 1);
          done({ release: () => keys.forEach(({ key: name }) => this.#count(name, -1)) });
        });
      },
    };
    const store = {
      scanKeys: (_: unknown, __: unknown, done: (page: ScannedKeys) => void) => this.pages.push(done),
    };
    const machine = {
      keyspace: { expiringKeys: 0 },
      provideKeyList: ({ keys }: { keys: readonly ScannedKey[] }) =>
        void (this.keys = keys.map((one) => one.key).join(" ")),
      rowsToPrefetch: () => {
        this.looked += 1;
        return this.wanted;
      },
    };
    this.queue = new ApplyQueue(
      this.entries,
      store,
      keyspace as unknown as Keyspace,
      machine as unknown as StateMachine,
      () => {
        this.ready += 1;
      },
    );
  }

  #count(name: string, by: 1 | -1): void {
    const count = (this.pinned.get(name) ?? 0) + by;
    if (count === 0) this.pinned.delete(name);
    else this.pinned.set(name, count);
  }

  get held(): string {
    return [...this.pinned.keys()].join(" ");
  }
}

test("an entry that waits for rows blocks later entries until the rows arrive", () => {
  const world = new World();
  world.entries.push([entry(1), entry(2)]);
  expect(world.queue.next()?.index).toBe(1);
  world.queue.wait([key("a")]);
  expect(world.queue.next()).toBeUndefined();
  world.answers.shift()?.();
  expect(world.ready).toBe(1);
  expect(world.queue.next()?.index).toBe(1);
  world.queue.applied(index(1));
  expect(world.queue.next()?.index).toBe(2);
});

test("the rows that a command misses stay pinned until it completes, so they cannot evict each other", () => {
  const world = new World();
  world.entries.push([entry(1)]);
  world.queue.wait([key("a")]);
  world.answers.shift()?.();
  world.queue.wait([key("b")]);
  world.answers.shift()?.();
  expect(world.held).toBe("a b");
  world.queue.onCommandApplied();
  expect(world.held).toBe("");
  world.queue.wait([key("c")]);
  world.answers.shift()?.();
  expect(world.held).toBe("c");
  world.queue.applied(index(1));
  expect(world.held).toBe("");
});

test("appended entries are prefetched only while rows are being missed, and their rows stay pinned until applied", () => {
  const world = new World();
  world.queue.prefetch(entry(1));
  expect(world.looked).toBe(0);
  world.entries.push([entry(1)]);
  world.queue.wait([key("a")]);
  world.wanted = [key("b")];
  world.queue.prefetch(entry(2));
  world.answers.splice(0).forEach((answer) => answer());
  world.queue.applied(index(1));
  expect(world.held).toBe("b");
  world.entries.push([entry(2)]);
  world.queue.applied(index(2));
  expect(world.held).toBe("");

  world.wanted = [];
  world.looked = 0;
  for (let at = 3; at < 3 + 2 * PREFETCH_ENTRIES; at += 1) world.queue.prefetch(entry(at));
  expect(world.looked).toBe(PREFETCH_ENTRIES);
});

test("a replica that falls behind prefetches only a limited number of rows, and more once it has applied them", () => {
  const world = new World();
  const append = (at: number): void => {
    world.wanted = Array.from({ length: 5_000 }, (_, number) => key(`${at}:${number}`));
    world.queue.prefetch(entry(at));
    world.entries.push([entry(at)]);
    world.answers.splice(0).forEach((answer) => answer());
  };
  world.queue.wait([]);
  for (let at = 1; at <= 2 * PREFETCH_ENTRIES; at += 1) append(at);
  expect(world.pinned.size).toBe(PREFETCHED_ROWS_MAX);
  expect(world.queue.hasRecentMisses).toBe(true);

  world.queue.applied(index(1));
  expect(world.pinned.size).toBe(PREFETCHED_ROWS_MAX - 5_000);
  append(2 * PREFETCH_ENTRIES + 1);
  expect(world.pinned.size).toBe(PREFETCHED_ROWS_MAX);
});

test("the prefetch of an entry that needs none of its many rows keeps no pins, and does not stop expiry's fetches", () => {
  const rows = Array.from({ length: 5_000 }, (_, at) => ({ slot: slotOf(`k${at}`), key: `k${at}` }));
  const before = new StoreWorld();
  before.open(0);
  const written = makeKeyspace(before);
  for (const one of rows) written.put(one.slot, latin1Bytes(one.key), row("v".repeat(4_000)));
  written.setAppliedIndex(index(1));
  flush(before);
  const world = before.crash();
  world.open(0, world.engine, { cacheBytesMax: 0, fetchedBytesMax: 16 * 1024 * 1024 });
  const store = world.store as Store;
  const keyspace = store.keyspaces[0] as Keyspace;
  const entries = entriesOfLeader();
  const queue = new ApplyQueue(
    entries,
    store,
    keyspace,
    { rowsToPrefetch: () => rows } as unknown as StateMachine,
    () => undefined,
  );

  queue.wait(rows.slice(0, 1));
  queue.prefetch(entry(2));
  world.runUntilIdle();
  entries.push([entry(2)]);
  queue.applied(index(2));
  world.runUntilIdle();
  expect(store.stats.pinnedBytes).toBe(0);
  world.get((done) => keyspace.fetch(rows.slice(-1), done, "background"));
});

test("a closed queue keeps nothing pinned, even if rows arrive later", () => {
  const world = new World();
  world.entries.push([entry(1), entry(2)]);
  world.queue.wait([key("a")]);
  world.wanted = [key("b")];
  world.queue.prefetch(entry(2));
  world.answers.shift()?.();
  expect(world.held).toBe("a");
  world.queue.close();
  world.answers.shift()?.();
  expect(world.held).toBe("");
});

test("an undecodable entry causes no error before it is applied, because it may never be committed", () => {
  const world = new World();
  world.queue.wait([key("a")]);
  Object.defineProperty(world, "wanted", {
    get: () => {
      throw new SherdError("SHERD_ENTRY_UNREADABLE", "shard 1, index 2: version 9.");
    },
  });
  world.queue.prefetch(entry(2));
  expect(world.looked).toBe(1);
});

test("a command that needs all keys waits for the whole scan, and blocks later commands", () => {
  const world = new World();
  world.entries.push([entry(1)]);
  world.queue.waitForKeys(0);
  expect(world.queue.next()).toBeUndefined();
  const upTo = { slot: slot(0), key: "b" };
  world.pages.shift()?.({ keys: [found("a"), found("b")], complete: false, upTo });
  expect(world.queue.next()).toBeUndefined();
  world.pages.shift()?.({ keys: [found("c")], complete: true, upTo });
  expect([world.keys, world.ready, world.queue.next()?.index]).toEqual(["a b c", 1, 1]);
});
