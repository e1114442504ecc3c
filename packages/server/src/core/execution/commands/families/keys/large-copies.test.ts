import { expect, test } from "vitest";
import { PAGING, withMultiSlotFlag } from "../../../../base/index.ts";
import { Entries, Replica, SLOT } from "../../../state-machine/testing/replica.ts";
import { shown } from "../../testing/rows.ts";

const paging = { ...PAGING, rowBytesMax: 1_024, stringPageBytes: 256, stepElements: 4 };
const ANY_SLOT = withMultiSlotFlag(SLOT);
const LARGE_CACHE = 1 << 30;
/** Blocks are small, so that a value fills several, and its long elements get buffers of their own. */
const BLOCK_WORDS = 2_048;
const elements = Array.from({ length: 300 }, (_, at) => `${at}`.padEnd(at % 50 === 0 ? 3_000 : 200, "x"));

const COPIES = [
  "rename a b",
  "copy b c",
  "copy b c replace",
  "renamenx c a",
  "move a 1",
  "rename text c",
  "exec set small 1 ; rename b a ; lpop a ; copy a b ; del c",
  "exec copy a c ; rename c text ; ltrim b 5 -5 ; 1 del a ; move a 1",
];
const READS = ["a", "b", "c", "text", "small"].map((key) => `dump ${key}`);
const stateOf = (replica: Replica): string[] => READS.map((line) => replica.read(line, ANY_SLOT));

function withValues(): Entries {
  const entries = new Entries().raise();
  entries.slot = ANY_SLOT;
  entries.add(`rpush a ${elements.join(" ")}`, `set text ${elements.join("")}`);
  return entries;
}

test("a copy pauses many times, and neither a read nor a flush sees a part of it", () => {
  const entries = withValues();
  const replica = new Replica(LARGE_CACHE, { paging, clockCheckBytes: Number.POSITIVE_INFINITY }, BLOCK_WORDS);
  replica.apply(entries);
  for (const line of COPIES) {
    replica.flush();
    const before = stateOf(replica);
    const { index } = entries.add(line);
    let pauses = 0;
    replica.apply(entries, () => {
      if (replica.machine.applied.index === index) return false;
      pauses += 1;
      expect(replica.world.store?.memtableBytes).toBe(0);
      if (pauses % 10 === 0) expect(stateOf(replica)).toEqual(before);
      return false;
    });
    expect(pauses, line).toBeGreaterThanOrEqual(20);
  }
  const unpaused = new Replica(LARGE_CACHE, { paging });
  for (const entry of entries.all) unpaused.machine.apply(entry, undefined);
  expect(replica.machine.dataSize()).toEqual(unpaused.machine.dataSize());
});

test("a replica that pauses, loses its cache and crashes agrees with one that never pauses", () => {
  const entries = withValues();
  for (const line of COPIES) entries.add(line);
  const [cold, warm] = [new Replica(0, { paging }, BLOCK_WORDS), new Replica(LARGE_CACHE, { paging })];
  let pauses = 0;
  cold.apply(entries, () => {
    pauses += 1;
    if (pauses % 7 === 0) cold.flush();
    if (pauses !== 150 && pauses !== 400) return false;
    cold.crash();
    return true;
  });
  expect(pauses).toBeGreaterThan(400);
  for (const entry of entries.all)
    warm.machine.apply(entry, {
      reply: (at, given) => expect(shown(given)).toBe(cold.replies.get(`${entry.index} ${at}`)),
    });
  warm.keyspace.setAppliedIndex(warm.machine.applied.index);
  expect(stateOf(cold)).toEqual(stateOf(warm));
  cold.flush();
  warm.flush();
  for (const rowClass of [0, 1, 2]) expect(cold.rowsOf(rowClass)).toBe(warm.rowsOf(rowClass));
});

test("a transaction reaches its limit on work at the same point, whether or not its copy pauses", () => {
  const entries = withValues();
  const { index } = entries.add("exec rename a b ; copy b c ; lrange c 0 -1");
  const succeeds = (workBytesMax: number, shouldYield: boolean): boolean => {
    const command = { rowsMax: 1_000_000, valuesBytesMax: LARGE_CACHE, workBytesMax };
    const { machine } = new Replica(LARGE_CACHE, { paging, command });
    let type = "";
    for (const entry of entries.all)
      while (machine.applied.index < entry.index)
        machine.apply(entry, { reply: (_, reply) => (type = reply.type) }, () => shouldYield && entry.index === index);
    return type === "array";
  };
  let [low, high] = [150_000, 600_000];
  while (high - low > 256) {
    const middle = (low + high) >> 1;
    if (succeeds(middle, false)) high = middle;
    else low = middle;
  }
  expect([succeeds(low, true), succeeds(high, true)]).toEqual([false, true]);
});

test("a transaction that stages the pages of a value also deletes those that it has freed", () => {
  const entries = withValues();
  entries.add(`exec rpush a ${elements.join(" ")}${" ; lpop a".repeat(60)}`);
  const [staging, unpaused] = [new Replica(LARGE_CACHE, { paging }), new Replica(LARGE_CACHE, { paging })];
  staging.apply(entries);
  for (const entry of entries.all) unpaused.machine.apply(entry, undefined);
  expect(staging.machine.dataSize()).toEqual(unpaused.machine.dataSize());
});

test.each(["copy a b replace", "rename a b"])("%s starts again if its target is evicted during a pause", (line) => {
  const entries = withValues();
  entries.add("rpush b old", "pexpire b 100000");
  const replica = new Replica(LARGE_CACHE, { paging }, BLOCK_WORDS);
  replica.apply(entries);
  replica.flush();
  const { index } = entries.add(line);
  let pauses = 0;
  replica.apply(entries, () => {
    pauses += 1;
    // By now, the command has read all pages of the source.
    if (pauses !== 30) return false;
    expect(replica.machine.applied.index).toBeLessThan(index);
    for (const bytes of [0, LARGE_CACHE]) {
      replica.world.store?.limitCache(bytes);
      replica.flush();
    }
    replica.read("llen a", ANY_SLOT);
    return false;
  });
  expect([replica.read("llen b", ANY_SLOT), replica.waits > 1]).toEqual(["300", true]);
});
