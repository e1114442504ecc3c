import { expect, test } from "vitest";
import { seedsFrom } from "../../../server/src/core/base/testing/scale.ts";
import { BAD_CONTENTS } from "../disk/index.ts";
import type { CrashKind } from "../node/process.ts";
import { WorkingStore } from "./testing/working-store.ts";

const sorted = (state: ReadonlyMap<string, string>): string[][] => [...state].sort(([a], [b]) => (a < b ? -1 : 1));

/** Checks that the store opens with exactly this state or a later one, and returns which. */
function expectState(store: WorkingStore, from: number): number {
  const { found } = store;
  expect(store.error).toBeUndefined();
  const applied = found?.applied as number;
  expect(applied).toBeGreaterThanOrEqual(from);
  expect(applied).toBeLessThanOrEqual(store.applied);
  expect(sorted(found?.rows as ReadonlyMap<string, string>)).toEqual(
    sorted(store.states[applied] as ReadonlyMap<string, string>),
  );
  if (applied > 0) expect(found?.at).toBe(`${applied}`);
  return applied;
}

/** Applies entries and flushes until the process crashes, during a request to the device or between two. */
function workUntilCrash(store: WorkingStore, kind: CrashKind): void {
  const { random } = store;
  if (random.chance(0.7)) store.process.crashAtRequest(1 + random.below(60), kind, "engine file");
  for (let flushes = random.below(6); flushes >= 0 && store.process.alive; flushes -= 1) {
    for (let entries = 1 + random.below(12); entries > 0 && store.process.alive; entries -= 1) store.entry();
    const flush = store.flush();
    if (flushes > 0) store.wait(() => flush.done);
  }
  store.world.runFor(random.between(0, 6));
  store.process.crash(kind);
}

const SEEDS = seedsFrom(1n, 1);
const ROUNDS = 40;
/** The sizes from which write batches bypass the log and become tables: none, and about half of them. */
const OWN_TABLES = [Number.POSITIVE_INFINITY, 12_000];
const RUNS = OWN_TABLES.flatMap((bytes) => SEEDS.map((seed) => [seed, bytes] as const));

test.each(RUNS)(
  "after a crash every durable flush is there, whole, and nothing of half a flush (seed %d, %d)",
  (seed, bytes) => {
    const store = new WorkingStore(seed, bytes);
    store.open();
    let [lost, kept] = [0, 0];
    for (let round = 0; round < ROUNDS; round += 1) {
      workUntilCrash(store, store.random.chance(0.8) ? "power" : "process");
      store.open();
      const applied = expectState(store, store.durable);
      if (applied < store.applied) lost += 1;
      if (applied > store.durable) kept += 1;
      store.goOnFrom(applied);
    }
    // Otherwise no crash hit a relevant moment, and the test proves nothing.
    expect(lost).toBeGreaterThan(3);
    expect(kept).toBeGreaterThan(0);
  },
);

test.each(SEEDS)("corruption in the engine's log yields an earlier state, never a mixture (seed %d)", (seed) => {
  const store = new WorkingStore(seed);
  store.open(() => true);
  let earlier = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    workUntilCrash(store, "power");
    store.open(() => true);
    const applied = expectState(store, store.flushedToTables);
    if (applied < store.durable) earlier += 1;
    store.goOnFrom(applied);
  }
  expect(earlier).toBeGreaterThan(3);
});

test.each(RUNS)("a bad block is reported or yields an earlier state, never a mixture (seed %d, %d)", (seed, bytes) => {
  const store = new WorkingStore(seed, bytes);
  store.open();
  let reported = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    workUntilCrash(store, "power");
    for (const contents of BAD_CONTENTS) {
      const restore = store.spoilBlock(contents);
      store.open();
      if (store.found === undefined) {
        expect(store.error).toMatchObject({ code: "SHERD_STORE_DAMAGED" });
        reported += 1;
      } else {
        // The node compares the applied index with its WAL, and so notices a state that is too old.
        expectState(store, 0);
      }
      store.process.crash("process");
      restore();
    }
    store.open();
    store.goOnFrom(expectState(store, 0));
  }
  expect(reported).toBeGreaterThan(ROUNDS / 2);
});

test.each(OWN_TABLES)(
  "a disk that is full, at whatever byte, is an error, and nothing durable is lost (%d)",
  { timeout: 120_000 },
  (bytes) => {
    const store = new WorkingStore(7n, bytes / 4);
    store.open();
    let [whileWorking, whileOpening] = [0, 0];
    for (let round = 0; round < 250; round += 1) {
      store.disk.capacityBytes = store.disk.usedBytes() + store.random.below(50_000);
      for (let flushes = 0; flushes < 8 && store.process.alive; flushes += 1) {
        store.entry();
        const flush = store.flush();
        store.wait(() => flush.done);
      }
      if (store.error !== undefined) whileWorking += 1;
      expectFull(store);
      if (store.random.chance(0.3)) {
        store.open();
        if (store.error !== undefined) whileOpening += 1;
        expectFull(store);
      }
      store.disk.capacityBytes = Number.POSITIVE_INFINITY;
      store.open();
      store.goOnFrom(expectState(store, store.durable));
    }
    expect(whileWorking).toBeGreaterThan(150);
    expect(whileOpening).toBeGreaterThan(5);
  },
);

/** Checks that only a full disk has stopped the process. */
function expectFull(store: WorkingStore): void {
  if (store.error !== undefined) expect(store.error).toMatchObject({ code: "SHERD_DISK_FULL" });
  store.process.crash("process");
}
