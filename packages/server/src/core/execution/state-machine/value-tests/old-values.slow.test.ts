/** Collections whose counters have reached their ends. */
import { describe, expect, test } from "vitest";
import { LEVEL_2, LEVEL_6, LEVEL_NEWEST, PAGING } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { hasWrapped } from "../../../storage/btree/index.ts";
import { RowClass } from "../../../storage/store/engine-format.ts";
import { COMMAND_LIMITS } from "../limits/command-limits.ts";
import {
  COUNTER_MAX,
  changeHead,
  type HeadChange,
  nextPage,
  nextStreamNumber,
  withShortLaps,
} from "../testing/old-values.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";
import type { ShardLimits } from "../types.ts";

const FIRST_REUSED = 2 ** 28;
const USED_UP = "the key has used up its 2^32 page numbers";
const times = (count: number, make: (n: number) => string): string[] =>
  Array.from({ length: count }, (_, n) => make(n));
const words = (count: number, make: (n: number) => string): string => times(count, make).join(" ");
/** These differ only in their overflow pages. */
const long = (n: number, bytes = 1_100): string => String(n).padStart(bytes, "v");

class Shard {
  readonly log: Entries;
  readonly replica: Replica;
  /** The calls of `apply`, of which a command needs one more for each cache miss. */
  runs = 0;

  constructor(level: number = LEVEL_NEWEST, limits: ShardLimits = {}) {
    this.log = new Entries().raise(level);
    const timing = { clockCheckBytes: Number.POSITIVE_INFINITY, blockingReadsFromWorkBytes: Number.POSITIVE_INFINITY };
    this.replica = new Replica(1 << 26, { ...timing, ...limits }, 65_536);
  }

  /** Returns the last reply. */
  run(...lines: string[]): string {
    const last = lines.map((line) => this.log.add(line)).at(-1);
    this.replica.apply(this.log, () => {
      this.runs += 1;
      return false;
    });
    return this.replica.replies.get(`${last?.index} 0`) as string;
  }

  age(change: HeadChange): void {
    changeHead(this.replica.keyspace, SLOT, "k", change);
    this.replica.keyspace.setAppliedIndex(this.replica.machine.applied.index);
  }

  restart(): void {
    this.replica.flush();
    this.replica.crash();
  }

  /** Finishes the garbage collection, and counts the pages. */
  collect(): number {
    while (this.replica.machine.hasUnlinkedPages) this.run("clear");
    this.replica.flush();
    return this.replica.rowsOf(RowClass.page);
  }
}

const TYPES: Record<string, { add(n: number): string; remove(n: number): string; readonly read: string }> = {
  hash: {
    add: (n) => `hset k ${words(20, (at) => `${long((n * 7 + at) % 60, 99)} ${long(n)}`)}`,
    remove: (n) => `hdel k ${words(9, (at) => long((n + at) % 60, 99))}`,
    read: "hgetall k",
  },
  set: { add: (n) => `sadd k ${words(20, (at) => long(n * 20 + at))}`, remove: () => "spop k 19", read: "smembers k" },
  "sorted set": {
    add: (n) => `zadd k ${words(20, (at) => `${n} ${long((n * 7 + at) % 60)}`)}`,
    remove: () => "zremrangebyrank k 1 15",
    read: "zrange k 0 -1 withscores",
  },
  list: {
    add: (n) => `rpush k ${words(20, (at) => long(n + at, 900 + 10 * at))}`,
    remove: () => "ltrim k -15 -1",
    read: "lrange k 0 -1",
  },
  stream: {
    add: (n) => `xadd k * f ${long(n)}`,
    remove: () => "xtrim k maxlen 9",
    read: "xrange k - +",
  },
};

describe.each(Object.entries(TYPES))("a %s", (_, { add, remove, read }) => {
  test.each([LEVEL_2, LEVEL_6])("that runs out of page numbers at level %i works again after the upgrade", (level) => {
    const [old, young] = [new Shard(level), new Shard(level)];
    for (const shard of [old, young]) shard.run(add(0));
    old.age(nextPage(COUNTER_MAX));
    old.restart();
    expect(old.run(add(1))).toContain(USED_UP);
    expect(old.run(`exec ${add(1)} ; set other v`)).toContain(USED_UP);
    for (const shard of [old, young]) shard.log.raise();
    for (const line of [add(1), add(2), `exec ${read}`]) expect(old.run(line)).toBe(young.run(line));
    old.run("del k");
    expect(old.collect()).toBe(0);
  });

  test("that wraps around all the time equals a young one, whatever is cached", () => {
    const open = (): Shard => new Shard(LEVEL_NEWEST, { paging: { ...PAGING, rowBytesMax: 512 } });
    const [young, warm, cold] = [open(), open(), open()];
    for (let n = 0; n < scaled(12); n += 1) {
      const both = `exec ${remove(n)} ; ${add(n + 500)} ; ${add(n + 900)} ; ${remove(n)}`;
      const rare = ["clear", "exec copy k c ; rename c k"][n % 5] ?? remove(n);
      cold.restart();
      for (const line of [add(n), both, rare, `exec ${read}`]) {
        const reply = young.run(line);
        for (const old of [warm, cold])
          expect(withShortLaps(70, () => old.run(line)) === reply, line.slice(0, 40)).toBe(true);
      }
      const [one, other] = [warm, cold].map(({ replica }) => replica.keyspace.get(SLOT, Uint8Array.of(0x6b), false));
      expect(one?.payload).toEqual(other?.payload);
      if (n === 11) expect(hasWrapped(one!.payload)).toBe(true);
    }
    expect([warm.collect(), cold.collect()]).toEqual([young.collect(), young.collect()]);
  });
});

test("at level 6, XREADGROUP is refused when it would read back pages that have no number", () => {
  const shard = new Shard(LEVEL_6);
  shard.run(...times(100, (n) => `xadd k * f ${long(n)}`), "xgroup create k g 0");
  shard.age(nextPage(COUNTER_MAX));
  expect(shard.run("xreadgroup group g c streams k >")).toContain(USED_UP);
  expect(shard.run("xtrim k maxlen 50")).toBe("50");
});

test("pages that await garbage collection keep their numbers", () => {
  const shard = new Shard();
  shard.run(`rpush k ${long(0)}`);
  shard.age(nextPage(COUNTER_MAX));
  shard.run(`rpush k ${words(40, (n) => long(n, 900))}`, "ltrim k 0 0");
  expect(shard.replica.machine.hasUnlinkedPages).toBe(true);
  shard.age(nextPage(COUNTER_MAX));
  shard.run(`rpush k ${words(20, (n) => long(n + 1))}`);
  expect(shard.collect()).toBe(21);
  expect(shard.replica.read("lrange k 0 -1")).toBe(`[${words(21, (n) => `"${long(n)}"`)}]`);
});

test("a cache miss in the middle of a split does not let the command search the torn tree", () => {
  const shard = new Shard();
  const fields = times(9, (n) => long(n, 80));
  shard.run(`hset k ${fields.map((field) => `${field} ${long(0)}`).join(" ")}`);
  shard.age(nextPage(FIRST_REUSED, true));
  shard.restart();
  shard.replica.read("hgetall k");
  // Each new value frees an overflow page with a part of its field, and makes the leaf grow.
  expect(shard.run(`hset k ${[...fields, ...fields].map((field) => `${field} ${long(1, 160)}`).join(" ")}`)).toBe("0");
});

test.each([
  ["single commands", times(500, (n) => `rpush k ${long(n)}`)],
  ["one command", [`rpush k ${words(4_000, (n) => long(n))}`]],
  ["one transaction", [`exec ${times(2_000, (n) => `rpush k ${long(n)}`).join(" ; ")}`]],
])("free numbers are fetched in bulk for %s", (_, lines) => {
  const [young = 0, old = 0] = [false, true].map((isOld) => {
    const shard = new Shard(undefined, { paging: { ...PAGING, stepElements: 1e6 } });
    shard.run(`rpush k ${long(0)}`);
    shard.age(nextPage(FIRST_REUSED, isOld));
    shard.restart();
    shard.run(...lines);
    return shard.runs;
  });
  expect(old - young).toBeGreaterThan(0);
  expect(old - young).toBeLessThan(8);
});

test("lookups are charged only from level 7 on, and only after a wrap", () => {
  const replyAt = (level: number, next: number): string => {
    const shard = new Shard(level, { command: { ...COMMAND_LIMITS, workBytesMax: 130_000 } });
    shard.run(`rpush k ${long(0)}`);
    shard.age(nextPage(next));
    return shard.run(`rpush k ${words(100, (n) => long(n))}`);
  };
  expect(replyAt(LEVEL_NEWEST, FIRST_REUSED)).toBe("101");
  expect(replyAt(LEVEL_NEWEST, COUNTER_MAX)).toContain("SHERD_TRANSACTION_TOO_COSTLY");
  expect(replyAt(LEVEL_6, COUNTER_MAX)).toContain(USED_UP);
});

// At level 6 the counter wraps around to 0 unnoticed.
test.each([COUNTER_MAX - 1, COUNTER_MAX, 0, 2, 3])("new groups and consumers get unused numbers after %i", (next) => {
  const [old, young] = [new Shard(LEVEL_6), new Shard(LEVEL_6)];
  const read = (group: string, consumer: string): string => `xreadgroup group ${group} ${consumer} count 1 streams k >`;
  for (const shard of [old, young]) {
    shard.run(...times(9, () => "xadd k * f v"), "xgroup create k g 0", read("g", "c"), "xgroup create k idle 0");
    shard.log.raise();
  }
  for (const lines of [
    times(4, (n) => read("g", `c${n}`)),
    [...times(4, (n) => `xgroup create k g${n} 0`), ...times(4, (n) => read(`g${n}`, "c"))],
    ["xgroup destroy k g0", "xgroup delconsumer k g c0", "xgroup create k h 0", read("h", "d")],
  ]) {
    old.age(nextStreamNumber(next));
    for (const line of lines) expect(old.run(line)).toBe(young.run(line));
    expect(old.replica.read("xinfo stream k full")).toBe(young.replica.read("xinfo stream k full"));
  }
});

test("a deleted group leaves no record behind", () => {
  const shard = new Shard();
  const before = shard.run("xgroup create k g 0 mkstream", "exec memory usage k");
  expect(shard.run("xgroup create k h 0", "xgroup destroy k h", "exec memory usage k")).toBe(before);
});

test("a collection stops growing before its element count overflows", () => {
  const shard = new Shard();
  shard.run(`sadd k ${words(500, (n) => `m${n}`)}`);
  const setCount = (count: number): void => shard.age((head) => head.setUint32(16, count, true));
  setCount(4e9 - 1);
  expect(shard.run("sadd k a b")).toContain("at most 4000000000 elements");
  expect(shard.run("sadd k a")).toBe("1");
  expect(shard.run("sadd k b")).toContain("at most 4000000000 elements");
  setCount(4.1e9);
  expect(shard.run("srem k a")).toBe("1");
});
