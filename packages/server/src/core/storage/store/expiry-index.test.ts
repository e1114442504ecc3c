import fc from "fast-check";
import { expect, test } from "vitest";
import { index, latin1Bytes } from "../../base/index.ts";
import { expiryName, NO_SLOT, RowClass, readExpiry, rowKey } from "./engine-format.ts";
import type { Expiry, IncomingSnapshot, Keyspace } from "./index.ts";
import { chunksOf, flush, GROUP, keyspaceOf, makeKeyspace, Owner, read } from "./testing/steps.ts";
import { row, slotOf, World } from "./testing/world.ts";

const ended = (
  world: World,
  keyspace: Keyspace,
  untilMs: number,
  from: number | Expiry = 0,
  keysMax = 100,
): readonly Expiry[] =>
  world.get<readonly Expiry[]>((done) => world.store?.findExpired(keyspace, "keys", from, untilMs, keysMax, done));

const shown = (expiries: readonly Expiry[]): string[] =>
  expiries.map(({ key, expiresAtMs }) => `${key}@${expiresAtMs}`);

function put(keyspace: Keyspace, at: number, ends: Record<string, number | null>): void {
  for (const [key, expiresAtMs] of Object.entries(ends)) {
    if (expiresAtMs === null) keyspace.delete(slotOf(key), latin1Bytes(key));
    else keyspace.put(slotOf(key), latin1Bytes(key), row("v", at, expiresAtMs));
  }
  keyspace.setAppliedIndex(index(at));
}

test("exactly the expired keys are found, in time order, page by page", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  put(keyspace, 1, { c: 300, a: 100, b: 2 ** 33, never: 0 });
  flush(world);
  expect(shown(ended(world, keyspace, 99))).toEqual([]);
  expect(shown(ended(world, keyspace, 300))).toEqual(["a@100", "c@300"]);
  const [first] = ended(world, keyspace, 2 ** 40, 0, 1);
  expect(shown(ended(world, keyspace, 2 ** 40, first))).toEqual(["c@300", `b@${2 ** 33}`]);
  expect(shown(ended(world, keyspace, 2 ** 40, 300))).toEqual(["c@300", `b@${2 ** 33}`]);
});

test("changing or removing a TTL, or deleting the key, leaves no stale index row, also after a restart", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  put(keyspace, 1, { moved: 100, stays: 100, deleted: 100 });
  flush(world);
  const again = world.crash();
  const found = keyspaceOf(again);
  read(again, found, "moved", "stays", "deleted");
  put(found, 2, { moved: 200, stays: 0, deleted: null });
  // Change the expiry again before the flush. The index row to delete is the engine's, not the intermediate one.
  put(found, 3, { moved: 300 });
  flush(again);
  expect(shown(ended(again, found, 1_000))).toEqual(["moved@300"]);
});

test("hashes are found by their earliest field expiry, also before the flush", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  const change = (at: number, key: string, beforeMs: number, afterMs: number): void => {
    keyspace.put(slotOf(key), latin1Bytes(key), row("v", at, 0));
    keyspace.setFieldExpiry(slotOf(key), latin1Bytes(key), beforeMs, afterMs);
    keyspace.setAppliedIndex(index(at));
  };
  const found = (from: number | Expiry = 0, keysMax = 9): readonly Expiry[] =>
    world.get<readonly Expiry[]>((done) => world.store?.findExpired(keyspace, "fields", from, 500, keysMax, done));
  change(1, "a", 0, 100);
  change(2, "b", 0, 300);
  change(3, "late", 0, 900);
  expect(shown(found())).toEqual(["a@100", "b@300"]);
  flush(world);
  expect(shown(found())).toEqual(["a@100", "b@300"]);
  change(4, "a", 100, 400);
  change(5, "c", 0, 200);
  expect(shown(found())).toEqual(["a@100", "c@200", "b@300", "a@400"]);
  const [, second] = found(0, 2);
  expect(shown(found(second, 1))).toEqual(["b@300"]);
  change(6, "b", 300, 0);
  flush(world);
  expect(shown(found())).toEqual(["c@200", "a@400"]);
  expect(shown(ended(world, keyspace, 500))).toEqual([]);
});

test("a flush in flight does not write a field expiry that was set after it began", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  const change = (at: number, beforeMs: number, afterMs: number): void => {
    keyspace.setFieldExpiry(slotOf("a"), latin1Bytes("a"), beforeMs, afterMs);
    put(keyspace, at, { a: 0 });
  };
  // The flush of this many keys takes several iterations.
  put(keyspace, 1, Object.fromEntries(Array.from({ length: 20_000 }, (_, n) => [`k${n}`, 0])));
  world.store?.flush(() => {});
  world.store?.runIteration();
  change(2, 0, 100);
  world.runUntilIdle();
  change(3, 100, 200);
  flush(world);
  expect(shown(world.get((done) => world.store?.findExpired(keyspace, "fields", 0, 500, 9, done)))).toEqual(["a@200"]);
});

test("a row of the field expiry index is not deleted as stale if its hash returns to that time", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  const [slot, key] = [slotOf("a"), latin1Bytes("a")];
  keyspace.setFieldExpiry(slot, key, 0, 100);
  put(keyspace, 1, { a: 0 });
  flush(world);
  keyspace.setFieldExpiry(slot, key, 100, 0);
  keyspace.repairFieldExpiry({ slot, key: "a", expiresAtMs: 100 }, 0);
  keyspace.setFieldExpiry(slot, key, 0, 100);
  put(keyspace, 2, { a: 0 });
  flush(world);
  expect(shown(world.get((done) => world.store?.findExpired(keyspace, "fields", 0, 500, 9, done)))).toEqual(["a@100"]);
});

test.each([
  ["an idle hash", 200],
  ["a hash with an unflushed field expiry", 300],
])("a stale row that alone lists %s is replaced", (_, actualMs) => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  const [slot, key] = [slotOf("a"), latin1Bytes("a")];
  keyspace.setFieldExpiry(slot, key, 0, 100);
  put(keyspace, 1, { a: 0 });
  flush(world);
  if (actualMs !== 200) keyspace.setFieldExpiry(slot, key, 200, actualMs);
  keyspace.repairFieldExpiry({ slot, key: "a", expiresAtMs: 100 }, actualMs);
  flush(world);
  expect(shown(world.get((done) => world.store?.findExpired(keyspace, "fields", 0, 500, 9, done)))).toEqual([
    `a@${actualMs}`,
  ]);
});

test("each of many hashes with unflushed expired fields is found once, page by page, in time order", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  // The keys are written in neither ascending nor descending order, and several share an expiry.
  const ends = new Map(Array.from({ length: 1_000 }, (_, n) => [`k${n}`, 1 + (((n * 617) % 1_000) >> 2)]));
  for (const [key, expiresAtMs] of ends) keyspace.setFieldExpiry(slotOf(key), latin1Bytes(key), 0, expiresAtMs);
  keyspace.setAppliedIndex(index(1));
  const found: Expiry[] = [];
  for (let page: readonly Expiry[] = [], from: number | Expiry = 0; found.length === 0 || page.length === 30; ) {
    page = world.get<readonly Expiry[]>((done) => world.store?.findExpired(keyspace, "fields", from, 500, 30, done));
    found.push(...page);
    from = found.at(-1) as Expiry;
  }
  expect(new Map(found.map(({ key, expiresAtMs }) => [key, expiresAtMs]))).toEqual(ends);
  expect(found.map(({ expiresAtMs }) => expiresAtMs)).toEqual([...ends.values()].sort((left, right) => left - right));
});

test("the average expiry is estimated from the keys that have a TTL", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  expect(world.store?.averageExpiryMs).toBeUndefined();
  const ends = Array.from({ length: 5_000 }, (_, n) => [`k${n}`, n % 2 === 0 ? 0 : 1_000 + n]);
  put(keyspace, 1, Object.fromEntries(ends) as Record<string, number>);
  expect(world.store?.averageExpiryMs).toBeGreaterThan(3_300);
  expect(world.store?.averageExpiryMs).toBeLessThan(3_700);
  put(keyspace, 2, Object.fromEntries(ends.map(([key]) => [key, null])) as Record<string, null>);
  expect(world.store?.averageExpiryMs).toBeUndefined();
});

test("a snapshot includes the expiry index", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  put(keyspace, 1, { a: 100 });
  flush(world);
  const chunks = chunksOf(world, keyspace);
  const other = new World();
  const old = makeKeyspace(other);
  const incoming = other.get<IncomingSnapshot>((done) => other.store?.receiveSnapshot(old, "snapshot", done));
  for (const chunk of chunks) expect(other.get<boolean>((done) => incoming.add(chunk, done))).toBe(true);
  other.done((done) => incoming.commit(done));
  expect(shown(ended(other, incoming.keyspace, 100))).toEqual(["a@100"]);
});

test("a corrupt index row stops its replica", () => {
  const world = new World();
  const keyspace = makeKeyspace(world);
  put(keyspace, 1, { a: 100 });
  flush(world);
  const image = world.engine.crash();
  const name = expiryName(100, slotOf("a"), "a");
  const key = String.fromCharCode(...rowKey(keyspace.prefix, NO_SLOT, RowClass.expiry, name));
  const value = image.rows.get(key) as Uint8Array;
  value[0] = (value[0] as number) ^ 1;
  const after = new World(undefined, image);
  const damaged = keyspaceOf(after, GROUP);
  const owner = new Owner();
  damaged.setOwner(owner);
  after.store?.findExpired(damaged, "keys", 0, 100, 10, () => expect.unreachable());
  after.runUntilIdle();
  expect(owner.damaged.map(({ code }) => code)).toEqual(["SHERD_ROW_DAMAGED"]);
});

const KEYS = ["a", "b", "c"];
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant("change" as const),
      key: fc.constantFrom(...KEYS),
      ends: fc.constantFrom(null, 0, 1, 5, 70_000),
    }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constantFrom("flush" as const, "event" as const, "restart" as const) }) },
);

test("after each flush the index matches the rows exactly", () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      let world = new World();
      world.open(0);
      let keyspace = makeKeyspace(world);
      let at = 0;
      const ends = new Map<string, number | null>();
      for (const what of steps) {
        if (what.do === "change") {
          read(world, keyspace, what.key);
          at += 1;
          put(keyspace, at, { [what.key]: what.ends });
          ends.set(what.key, what.ends);
        } else if (what.do === "event") {
          world.store?.runIteration();
        } else {
          flush(world);
          const expected = [...ends].flatMap(([key, expiresAtMs]) => (expiresAtMs ? [`${key}@${expiresAtMs}`] : []));
          expect(shown(ended(world, keyspace, 100_000)).sort()).toEqual(expected.sort());
          if (what.do !== "restart") continue;
          world = world.crash();
          keyspace = keyspaceOf(world);
        }
      }
    }),
  );
});

test("an index row decodes to what was encoded", () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
      fc.integer({ min: 0, max: 16_383 }),
      fc.uint8Array({ maxLength: 30 }),
      (expiresAtMs, at, bytes) => {
        const key = String.fromCharCode(...bytes);
        const made = rowKey(
          makeKeyspace(new World()).prefix,
          NO_SLOT,
          RowClass.expiry,
          expiryName(expiresAtMs, at, key),
        );
        expect(readExpiry(made)).toEqual({ expiresAtMs, slot: at, key });
      },
    ),
  );
});
