import { keySlot } from "@sherd/client/protocol";
import fc from "fast-check";
import { expect, test } from "vitest";
import { FLUSH_AGE_MS, latin1, SMALL_SLOT_KEYS, slot, utf8Bytes } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import { needsCoordinator, type Reply } from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import {
  decodeKeyScanReply,
  encodeKeyScanRequest,
  encodeLastSlot,
  KEY_SCAN,
  RANDOM_KEY,
  SHARD_KEYS,
  SLOT_KEYS,
} from "../../execution/state-machine/index.ts";
import { MATCH_STEPS_MAX } from "./limits.ts";
import { SCAN_CURSORS_MAX } from "./scan-cursors.ts";
import { ShardLog, ShardReplica } from "./testing/shard.ts";
import type { Request } from "./types.ts";

const numbered = (count: number, name: (n: number) => string): string[] =>
  Array.from({ length: count }, (_, n) => name(n));
const tagged = (n: number): string => `{user}:${String(n).padStart(4, "0")}`;
const TAGGED_SLOT = keySlot(utf8Bytes("user"));

function filled(...keys: string[]): { log: ShardLog; replica: ShardReplica } {
  const log = new ShardLog();
  for (let from = 0; from < keys.length; from += 100) {
    log.add(...keys.slice(from, from + 100).map((key) => `set ${key} v`));
  }
  const replica = new ShardReplica();
  replica.apply(log);
  return { log, replica };
}

test("a nearly empty shard is read at once, whatever number of slots it has", () => {
  const { replica } = filled("a", "b", "c");
  const page = replica.page(0);
  expect(page.texts.toSorted()).toEqual(["a", "b", "c"]);
  expect([page.examined, page.next]).toEqual([3, undefined]);
});

test("a full scan step ends between slots, so the leader keeps no cursor", () => {
  const { replica } = filled(...numbered(1_000, String));
  const pages: number[] = [];
  for (let at = 0; ; ) {
    const page = replica.page(at, { keysMax: 10 });
    pages.push(page.examined);
    if (page.next === undefined) break;
    expect(page.next.cursorId).toBe(0);
    at = page.next.slot;
  }
  expect(pages.reduce((sum, count) => sum + count)).toBe(1_000);
  expect(Math.max(...pages)).toBeLessThan(20);
});

test("a small slot is returned whole, and a large one in steps with a cursor", () => {
  const small = filled(...numbered(SMALL_SLOT_KEYS, tagged)).replica;
  expect(small.page(0, { keysMax: 1 })).toMatchObject({ examined: SMALL_SLOT_KEYS, next: undefined });
  const { replica } = filled(...numbered(SMALL_SLOT_KEYS + 1, tagged));
  const page = replica.page(0, { keysMax: 7 });
  expect(page.texts).toEqual(numbered(7, tagged));
  expect(page.next).toMatchObject({ slot: TAGGED_SLOT });
  expect(replica.page(TAGGED_SLOT, { cursorId: page.next?.cursorId as number, keysMax: 7 }).texts).toEqual(
    numbered(14, tagged).slice(7),
  );
});

test("an unknown continuation number, or one of another slot, restarts the slot; surplus numbers are evicted", () => {
  const { replica } = filled(...numbered(500, tagged), ...numbered(500, (n) => `{b}${n}`));
  const first = replica.page(TAGGED_SLOT, { keysMax: 5 });
  const cursorId = first.next?.cursorId as number;
  const otherReplica = new ShardReplica(2);
  expect(otherReplica.page(TAGGED_SLOT, { cursorId }).texts).toEqual([]);
  expect(replica.page(TAGGED_SLOT, { cursorId: cursorId + 1, keysMax: 5 }).texts).toEqual(first.texts);
  for (let n = 0; n < SCAN_CURSORS_MAX; n += 1) replica.page(TAGGED_SLOT, { keysMax: 1 });
  expect(replica.page(TAGGED_SLOT, { cursorId, keysMax: 5 }).texts).toEqual(first.texts);
});

test("a slow scan completes beside fast ones, because each keeps its current and previous position", () => {
  const { replica } = filled(...numbered(300, tagged));
  const slow: string[] = [];
  let at = 0;
  const step = (cursorId: number): number => {
    const page = replica.page(TAGGED_SLOT, { cursorId, keysMax: 100 });
    slow.push(...page.texts);
    return page.next?.cursorId ?? 0;
  };
  for (let reads = 0; reads < 3; reads += 1) {
    const last = at;
    at = step(at);
    // The reply was lost, so the step is repeated with the same cursor.
    slow.splice(-100);
    at = step(last);
    for (let quick = 0, cursorId = 0; quick < SCAN_CURSORS_MAX; quick += 1) {
      cursorId = replica.page(TAGGED_SLOT, { cursorId, keysMax: 1 }).next?.cursorId ?? 0;
    }
  }
  expect(slow).toEqual(numbered(300, tagged));
});

test("an expensive pattern ends the scan step early, and the next step continues", () => {
  const keys = numbered(400, (n) => `{user}${"a".repeat(900)}${String(n).padStart(4, "0")}`);
  const { replica } = filled(...keys);
  const pattern = utf8Bytes(`*${"a".repeat(400)}b*`);
  const page = replica.page(TAGGED_SLOT, { keysMax: 400, pattern });
  expect(page.examined).toBeLessThan(10);
  expect(page.examined * 900 * 400).toBeGreaterThan(MATCH_STEPS_MAX / 2);
  expect(page.next?.cursorId).toBeGreaterThan(0);
});

test("steps end early among long keys, and miss none", () => {
  const keys = numbered(400, (n) => `${n}${"a".repeat(3_000)}`);
  const { replica } = filled(...keys);
  expect(replica.page(0, { keysMax: 1_000 }).examined).toBeLessThan(200);
  expect(replica.keys().toSorted()).toEqual(keys.toSorted());
});

test("keys that expired by log time are omitted; if only by the clock, the read waits for log time", () => {
  const { log, replica } = filled("stays", "ends");
  log.add("pexpire ends 500");
  replica.apply(log);
  expect(replica.page(0).texts.toSorted()).toEqual(["ends", "stays"]);
  replica.clockMs = 1_500;
  const early = replica.read(
    KEY_SCAN,
    0,
    encodeKeyScanRequest({ cursorId: 0, toSlot: slot(16383), keysMax: 9, pattern: undefined }),
  );
  expect(early.awaitsLogTime).toBe(true);
  log.logTimeMs = 1_500;
  log.add("set stays w");
  replica.apply(log);
  expect(replica.page(0).texts).toEqual(["stays"]);
});

test("a step with a type returns the keys of that type, from memory and from the engine", () => {
  const { log, replica } = filled("a", "b");
  log.add("hset h f v", "rpush l v", "setrange paged 1000000 v", "del b", "sadd b v");
  replica.apply(log);
  const types = ["string", "hash", "set", "zset"] as const;
  const byType = (one: ShardReplica): string[][] => types.map((type) => one.page(0, { type }).texts.toSorted());
  const expected = [["a", "paged"], ["h"], ["b"], []];
  expect(byType(replica)).toEqual(expected);
  replica.world.elapse(2 * FLUSH_AGE_MS);
  expect(byType(replica.crash())).toEqual(expected);
});

test("a step that has waited for its turn reads the database that SWAPDB has put in its place", () => {
  const { log, replica } = filled(...numbered(1_000, String));
  const args = encodeKeyScanRequest({ cursorId: 0, toSlot: slot(16_383), keysMax: 1_000, pattern: undefined });
  const counts: (number | undefined)[] = [];
  for (let left = 30; left > 0; left -= 1)
    replica.reads.read({ spec: KEY_SCAN, slot: slot(0) } as Request, args, 0, (reply) => {
      counts.push(decodeKeyScanReply(reply)?.keys.length);
    });
  log.add("swap 0 1");
  replica.apply(log);
  replica.world.runUntilIdle();
  expect([counts[0], counts[29]]).toEqual([1_000, 0]);
});

test("key counts match the state, and a random key exists", () => {
  const { log, replica } = filled(...numbered(50, tagged), "other");
  expect(replica.read(SHARD_KEYS, 0).reply).toEqual({ type: "integer", value: 51 });
  expect(replica.read(SLOT_KEYS, TAGGED_SLOT).reply).toEqual({ type: "integer", value: 50 });
  const drawn = new Set<string>();
  for (let n = 0; n < 400; n += 1) {
    const { reply } = replica.read(RANDOM_KEY, 0);
    drawn.add(reply.type === "bulk" ? latin1(reply.bytes) : reply.type);
  }
  expect([...drawn].toSorted()).toEqual(["other", ...numbered(50, tagged)].toSorted());
  log.add("flush");
  replica.apply(log);
  expect(replica.read(RANDOM_KEY, 0).reply).toEqual({ type: "nil" });
  expect(replica.read(SHARD_KEYS, 0).reply).toEqual({ type: "integer", value: 0 });
});

test("a random key is found although most slots hold only expired keys", () => {
  const { log, replica } = filled("stays", "a", "b", "c");
  log.add("pexpire a 500", "pexpire b 500", "pexpire c 500");
  replica.apply(log);
  replica.clockMs = 1_500;
  for (let n = 0; n < 20; n += 1) expect(shown(replica.read(RANDOM_KEY, 0).reply)).toBe('"stays"');
  log.add("del stays");
  replica.apply(log);
  expect(replica.read(RANDOM_KEY, 0).reply).toEqual({ type: "nil" });
});

type Step =
  | { readonly do: "write"; readonly key: number; readonly delete: boolean }
  | { readonly do: "page" | "lead" | "crash" | "flush" | "events" };

const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    { weight: 8, arbitrary: fc.record({ do: fc.constant("write" as const), key: fc.nat(400), delete: fc.boolean() }) },
    { weight: 6, arbitrary: fc.constant<Step>({ do: "page" }) },
    { weight: 1, arbitrary: fc.constantFrom<Step>({ do: "lead" }, { do: "crash" }, { do: "flush" }, { do: "events" }) },
  ),
  { maxLength: 60 },
);

test("a scan terminates and returns every key that exists throughout, despite writes and leader changes", () => {
  fc.assert(
    fc.property(steps, fc.integer({ min: 1, max: 40 }), (chosen, keysMax) => {
      const stays = [...numbered(150, (n) => tagged(n * 3)), ...numbered(30, (n) => `s${n}`)];
      const { log, replica } = filled(...stays);
      const replicas = [replica, new ShardReplica(2)];
      let leader = 0;
      const seen = new Set<string>();
      let at: { slot: number; cursorId: number } | undefined = { slot: 0, cursorId: 0 };
      const page = (): void => {
        if (at === undefined) return;
        const found = (replicas[leader] as ShardReplica).page(at.slot, { cursorId: at.cursorId, keysMax });
        for (const key of found.texts) seen.add(key);
        at = found.next;
      };
      for (const step of chosen) {
        const own = replicas[leader] as ShardReplica;
        if (step.do === "write") {
          const key = step.key % 3 === 0 ? `s${step.key}x` : tagged(step.key);
          log.add(step.delete ? `del ${key}` : `set ${key} v`);
        } else if (step.do === "lead") leader = 1 - leader;
        else if (step.do === "crash") replicas[leader] = own.crash();
        else if (step.do === "flush") own.world.store?.flush(() => undefined);
        else if (step.do === "events") own.world.elapse(250);
        (replicas[leader] as ShardReplica).apply(log);
        if (step.do === "page") page();
      }
      // From here on the leader stays.
      for (let left = 1_000; at !== undefined; left -= 1) {
        expect(left).toBeGreaterThan(0);
        page();
      }
      expect(stays.filter((key) => !seen.has(key))).toEqual([]);
    }),
    { numRuns: scaled(25) },
  );
});

test("FLUSHALL is atomic: after a crash at any moment the shard is full or empty, and its counts match", () => {
  for (let crashAt = 0; crashAt < 40; crashAt += 2) {
    const log = new ShardLog();
    log.add(...numbered(700, (n) => `set k${n} v`));
    let replica = new ShardReplica();
    replica.apply(log);
    replica.world.store?.flush(() => undefined);
    log.add("set late v", "flush", "set after v", "incr k1");
    replica.world.step();
    replica.world.step();
    replica.apply(log);
    expect(replica.stateMachine.keyspace.keys).toBe(2);
    replica.world.store?.flush(() => undefined);
    for (let n = 0; n < crashAt; n += 1) replica.world.step();
    replica = replica.crash();
    const found = replica.keys();
    expect(found.length).toBe(replica.stateMachine.keyspace.keys);
    expect([0, 700, 2]).toContain(found.length);
    replica.apply(log);
    expect(replica.keys().toSorted()).toEqual(["after", "k1"]);
    expect(replica.stateMachine.keyspace.keys).toBe(2);
    replica.world.elapse(2 * FLUSH_AGE_MS);
    const again = replica.crash();
    expect(again.keys().toSorted()).toEqual(["after", "k1"]);
  }
});

test("scan steps and counts end before slots that have moved, and a read that starts there is refused", () => {
  // These keys are in the slots 3300, 7365 and 15495.
  const { replica } = filled("b", "c", "a");
  replica.stateMachine.slotSource.ownership.release({ from: 7_000, to: 7_999 });
  expect(replica.page(0)).toMatchObject({ texts: ["b"], next: { slot: 7_000, cursorId: 0 } });
  expect(replica.page(8_000)).toMatchObject({ texts: ["a"], next: undefined });
  const count = (from: number): Reply => replica.read(SLOT_KEYS, from, [encodeLastSlot(16_383)]).reply;
  expect([count(0), count(8_000)].map(shown)).toEqual(["[1 7000]", "[1 16384]"]);
  const page = encodeKeyScanRequest({ cursorId: 0, toSlot: slot(16_383), keysMax: 10, pattern: undefined });
  const refused = [count(7_000), replica.read(SLOT_KEYS, 7_365).reply, replica.read(KEY_SCAN, 7_000, page).reply];
  expect(refused.map(needsCoordinator)).toEqual([true, true, true]);
});

test("a small slot is returned whole, however many tombstones lie between its keys", () => {
  const keys = numbered(100, tagged);
  const { log, replica } = filled(...keys);
  replica.world.elapse(2 * FLUSH_AGE_MS);
  replica.world.engine.tombstonesPerStep = 1;
  log.add(`del ${keys.slice(1, -1).join(" ")}`);
  replica.apply(log);
  replica.world.elapse(2 * FLUSH_AGE_MS);
  expect(replica.page(TAGGED_SLOT).texts).toEqual([keys[0], keys[99]]);
  expect(replica.keys()).toEqual([keys[0], keys[99]]);
});
