import fc from "fast-check";
import { expect, test } from "vitest";
import { LEVEL_2, PAGING } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { RowClass } from "../../../storage/store/engine-format.ts";
import { Entries, Replica } from "../testing/replica.ts";

const numbered = (count: number, make: (n: number) => string): string =>
  Array.from({ length: count }, (_, n) => make(n)).join(" ");
const elements = (letter: string, count = 100, bytes = 100): string =>
  numbered(count, (n) => `${letter}${n}`.padEnd(bytes, letter));

/** At level 2 this leaves `b` without pages and with an id that the next new value gets, too. */
const COPY_OF_SHRUNKEN = [`rpush a ${elements("a")}`, "ltrim a 0 0", "copy a b"];

class Shard {
  readonly log: Entries;
  readonly replica: Replica;

  constructor(level: number | undefined, lines: readonly string[], cacheBytes = 1 << 24) {
    this.log = new Entries().raise(level);
    this.replica = new Replica(cacheBytes);
    for (const line of lines) this.run(line);
  }

  run(line: string): string | undefined {
    const { index } = this.log.add(line);
    this.replica.apply(this.log);
    return this.replica.replies.get(`${index} 0`);
  }

  /** Finishes the upgrade, and restarts with nothing in memory. */
  upgrade(): this {
    this.replica.apply(this.log.raise());
    this.replica.flush();
    this.replica.crash();
    return this;
  }

  /** Deletes the keys in databases 0 and 1, and counts the pages that are left when garbage collection is done. */
  pagesLeft(keys: string): number {
    this.run(`exec del ${keys} ; 1 del ${keys}`);
    while (this.replica.machine.hasUnlinkedPages) this.run("clear");
    this.replica.flush();
    return this.replica.rowsOf(RowClass.page);
  }
}

test("the copy of a list that has shrunk shares no pages with the next new value", () => {
  const lines = [...COPY_OF_SHRUNKEN, `rpush c ${elements("c")}`, `rpush b ${elements("b")}`];
  expect(new Shard(undefined, lines).replica.read("lindex c 50")).toMatch(/^"c50c/);
  // Replicas of 0.2.0 apply the same entries, so level 2 keeps the fault.
  expect(new Shard(LEVEL_2, lines).replica.read("lindex c 50")).toMatch(/^"b/);
});

const LONG = 2_000;
/** Pairs of values that share an id after these commands at level 2, and are both intact. */
const SHARED: Record<string, readonly string[]> = {
  "one has no pages": [...COPY_OF_SHRUNKEN, `rpush c ${elements("c")}`],
  "neither has pages, and the id is still free": [...COPY_OF_SHRUNKEN, "copy a c"],
  "one has only overflow pages": [
    ...COPY_OF_SHRUNKEN,
    `rpush c ${elements("c", 45)}`,
    `rpush b ${elements("b", 2, LONG)}`,
  ],
  "both have only overflow pages": [
    ...COPY_OF_SHRUNKEN,
    `rpush c ${elements("c", 1, LONG)}`,
    `rpush b ${elements("b", 2, LONG)}`,
  ],
  "each has an overflow page, and no id is shared": [`rpush b ${elements("b", 2, LONG)}`, `rpush c ${elements("c")}`],
  "they are in two databases": [
    ...COPY_OF_SHRUNKEN,
    "move b 1",
    `rpush c ${elements("c")}`,
    `exec 1 rpush b ${elements("b")} ; llen a`,
  ],
};

const key = fc.constantFrom("b", "c", "d");
const command = fc.oneof(
  fc
    .tuple(key, fc.constantFrom("x", "y"), fc.integer({ min: 1, max: 90 }))
    .map(([k, l, n]) => `rpush ${k} ${elements(l, n)}`),
  fc.tuple(key, fc.integer({ min: 1, max: 6 })).map(([k, n]) => `lpush ${k} ${elements("z", n, LONG)}`),
  fc.tuple(key, fc.nat(60)).map(([k, n]) => `ltrim ${k} 0 ${n}`),
  fc.tuple(key, fc.nat(3)).map(([k, n]) => `lset ${k} ${n} set-${n}`),
  fc.tuple(fc.constantFrom("rename", "rpoplpush"), key, key).map((argv) => argv.join(" ")),
  fc.tuple(key, key).map(([from, to]) => `copy ${from} ${to} replace`),
  fc.tuple(fc.constantFrom("del", "rpop", "persist"), key).map((argv) => argv.join(" ")),
  key.map((k) => `pexpire ${k} 100000`),
  key.map((k) => `lrange ${k} 0 -1`),
);
const inDatabase = fc.tuple(fc.constantFrom(0, 0, 1), command).map((argv) => argv.join(" "));
const step = fc.oneof(
  command,
  fc.constant("clear"),
  fc.array(inDatabase, { minLength: 1, maxLength: 5 }).map((lines) => `exec llen a ; ${lines.join(" ; ")}`),
);
const CONTENTS = `exec ${["b", "c", "d"].map((k) => `lrange ${k} 0 -1 ; 1 lrange ${k} 0 -1`).join(" ; ")}`;

test.each(Object.entries(SHARED))("values that share an id do not corrupt each other at level 3: %s", (_, lines) => {
  fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 10 }), (steps) => {
      const [upgraded, sound] = [new Shard(LEVEL_2, lines).upgrade(), new Shard(undefined, lines)];
      for (const line of [CONTENTS, ...steps, CONTENTS])
        expect(upgraded.run(line) === sound.run(line), line).toBe(true);
      expect([upgraded.pagesLeft("a b c d"), sound.pagesLeft("a b c d")]).toEqual([0, 0]);
    }),
    {
      numRuns: scaled(15),
      examples: [[["rpoplpush b c", `lpush b ${elements("y", 3, LONG)}`, `lpush c ${elements("z", 3, LONG)}`]]],
    },
  );
});

test("a hash whose second root belongs to a stream with the same id moves to a new id", () => {
  const groups = Array.from({ length: 60 }, (_, n) => `xgroup create s ${`group-${n}`.padEnd(40, "g")} 0`);
  const fields = numbered(300, (n) => `field-${n}`);
  const shard = new Shard(LEVEL_2, [
    // The copy continues with the page numbers of the original, which are higher than any that the hash needs.
    ...Array.from({ length: 40 }, () => `xadd a * f ${"x".repeat(LONG)}`),
    "xtrim a maxlen 0",
    "copy a s",
    `hset h ${fields.replaceAll(" ", " 1 ")} 1`,
    ...groups,
  ]);
  const before = shard.replica.read("xinfo groups s");
  shard.upgrade().run(`hpexpire h 100000 fields 300 ${fields}`);
  expect(shard.replica.read("xinfo groups s")).toBe(before);
  expect(shard.replica.read("hpttl h fields 1 field-7")).toBe("[100000]");
  expect(shard.pagesLeft("a s h")).toBe(0);
});

test.each(["rpush list last", "rename list other"])(
  "%s does not copy a large value of level 2 whose id is its own",
  (line) => {
    const log = new Entries().raise(LEVEL_2);
    for (let n = 0; n < 20; n += 1) log.add(`rpush list ${elements("e", 1, 20_000)}`);
    const { index } = log.raise().add(line);
    const replica = new Replica(1 << 24, { command: { rowsMax: 10, valuesBytesMax: 50_000, workBytesMax: 50_000 } });
    replica.apply(log);
    expect(replica.replies.get(`${index} 0`)).toMatch(/^(21|OK)$/);
    replica.flush();
    // The overflow pages and the claim page.
    expect(replica.rowsOf(RowClass.page)).toBe(21);
  },
);

test.each([
  [`rpush c ${elements("c", 400)}`, "rpop c 80"],
  [`rpush c ${elements("c", 400)}`, "rpush c x"],
  [`hset c ${elements("c", 200)}`, "hset c z z"],
  [`sadd c ${elements("c", 200)}`, "spop c"],
  [`zadd c 1 ${elements("c", 200).replaceAll(" ", " 1 ")}`, "zadd c 2 z"],
])("a write to a value whose root page was overwritten fails without stopping the replica (%#)", (create, write) => {
  const shard = new Shard(LEVEL_2, [...COPY_OF_SHRUNKEN, create, `rpush b ${elements("b")}`]).upgrade();
  expect(shard.run(write)).toMatch(/has lost data/);
  shard.pagesLeft("a b c");
  expect(shard.replica.machine.keyspace.keys).toBe(0);
});

test("a value that has lost its pages to another one answers with an error, and can be deleted", () => {
  const shard = new Shard(LEVEL_2, [
    ...COPY_OF_SHRUNKEN,
    `rpush c ${elements("c")}`,
    `rpush b ${elements("b")}`,
    "del b",
    "clear",
  ]);
  shard.upgrade();
  expect(shard.replica.read("lrange c 0 -1")).toMatch(/has lost data.*Delete the key/);
  expect(shard.run("exec set other 1 ; rpush c x")).toMatch(/has lost data/);
  expect(shard.replica.read("exists other")).toBe("0");
  shard.pagesLeft("a c");
  expect(shard.replica.machine.keyspace.keys).toBe(0);
});

test("a command that pauses after it has met a lost page still answers with that error", () => {
  const long = "v".repeat(LONG);
  const copy = [`rpush a a ${long}`, "ltrim a 0 0", "copy a b"];
  const shard = new Shard(LEVEL_2, [...copy, `hset c e ${long} f ${long}`, `rpush b ${long}`, "del b", "clear"]);
  const others = 3 * PAGING.stepElements;
  expect(shard.run("hgetex c fields 1 f")).toMatch(/has lost data/);
  expect(shard.run(`hgetex c fields ${1 + others} f ${elements("x", others, 0)}`)).toMatch(/has lost data/);
});

test.each(["a", "b", "c"])(
  "a hash whose page was overwritten with '%s' is read as release 0.3.0 reads it",
  (letter) => {
    const long = "v".repeat(LONG);
    const copy = [`rpush a a ${long}`, "ltrim a 0 0", "copy a b"];
    const shard = new Shard(LEVEL_2, [...copy, `hset c e ${long} f ${long}`, `rpush b ${letter.repeat(LONG + 2)}`]);
    // No byte of the list's page counts as a flag.
    expect(shard.run("hgetex c fields 1 f")).toBe(`["${letter.repeat(LONG)}"]`);
  },
);
