import fc from "fast-check";
import { expect, test } from "vitest";
import { firstLevelOf, LEVEL_NEWEST, latin1Bytes } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { encodeValue, type ValueSource } from "../../../rdb/index.ts";
import { RdbOutput } from "../../../rdb/output.ts";
import { bytesFrom, listpack, mutated, rdbString, withTrailer } from "../../../rdb/testing/payloads.ts";
import { BULK_MEMBERS_MAX } from "../../commands/value-types/member-loader.ts";
import { Entries, Replica } from "../testing/replica.ts";

const LARGE_CACHE = 64 * 1024 * 1024;
const names = (count: number): Uint8Array[] => Array.from({ length: count }, (_, at) => latin1Bytes(`m${at}`));
const G = latin1Bytes("g");

function valueOf(type: "list" | "set" | "zset" | "hash" | "stream", members: readonly Uint8Array[]): ValueSource {
  const count = members.length;
  if (type === "list" || type === "set") return { type, count, members };
  if (type === "zset") return { type, count, members: members.map((member, at) => ({ member, score: at % 7 })) };
  // The log time is 1,000, so a third of the fields has expired.
  const fields = members.map((name, at) => ({ name, value: name, expiresAtMs: (at % 3) * 900 }));
  if (type === "hash") return { type, count, earliestExpiryMs: 900, fields };
  const entries = members.map((name, at) => ({ id: BigInt(at + 1), fields: [G, name] }));
  const pending = entries.map(({ id }) => ({ id, consumer: 0, deliveredMs: 1, deliveries: 1 }));
  const lastId = BigInt(count);
  const groups = [{ name: G, lastId, entriesRead: count, consumers: [{ name: G, seenMs: 2, activeMs: 1 }], pending }];
  return { type, entries: () => entries, state: { lastId, maxDeletedId: 0n, entriesAdded: count, groups } };
}

const lastReplyOf = ({ replies }: Replica): string | undefined => [...replies.values()].at(-1);

test.each([
  ["list", 8_000, "llen k", "8000"],
  ["set", BULK_MEMBERS_MAX + 3_000, `smismember k m0 m${BULK_MEMBERS_MAX + 5} x`, "[1 1 0]"],
  ["zset", BULK_MEMBERS_MAX + 3_000, "zcount k 0 0", "1143"],
  ["hash", 3_000, "hlen k", "2000"],
  ["stream", 3_000, "xlen k", "3000"],
] as const)(
  "RESTORE builds a large %s in time slices, and reads see the old value meanwhile",
  (type, count, read, reply) => {
    const [entries, replica] = [new Entries().raise(), new Replica(LARGE_CACHE)];
    entries.add("set k old");
    replica.apply(entries);
    const { index } = entries.addWords(
      "restore",
      "k",
      "0",
      encodeValue(valueOf(type, names(count)), "redis"),
      "replace",
    );
    let pauses = 0;
    replica.apply(entries, () => {
      if (replica.machine.applied.index === index) return false;
      pauses += 1;
      expect(replica.read("get k")).toBe('"old"');
      return false;
    });
    expect(pauses).toBeGreaterThan(4);
    expect([lastReplyOf(replica), replica.read(read)]).toEqual(["OK", reply]);
  },
);

test("RESTORE begins again if the row that it replaces is evicted between two time slices", () => {
  const [entries, replica] = [new Entries().raise(), new Replica(0)];
  entries.add(`rpush k ${"x".repeat(9_000)}`);
  replica.apply(entries);
  entries.addWords("restore", "k", "0", encodeValue(valueOf("list", names(3)), "redis"), "replace");
  replica.apply(entries, () => {
    replica.flush();
    return false;
  });
  expect([lastReplyOf(replica), replica.read("llen k")]).toEqual(["OK", "3"]);
  expect(replica.machine.hasUnlinkedPages).toBe(true);
});

const LEVELS = [firstLevelOf("bulkLoadsWholeRestores") - 1, LEVEL_NEWEST];
const SETS = (["set", "zset"] as const).flatMap((type) => LEVELS.map((level) => [type, level] as const));

test.each(SETS)("a member that a %s has twice is also found after the first members, at level %i", (type, level) => {
  const [entries, replica] = [new Entries().raise(level), new Replica(LARGE_CACHE)];
  const members = [...names(BULK_MEMBERS_MAX), ...names(1)];
  entries.addWords("restore", "k", "0", encodeValue(valueOf(type, members), "redis"));
  replica.apply(entries);
  expect([lastReplyOf(replica), replica.read("exists k")]).toEqual([expect.stringMatching(/member twice/), "0"]);
});

test.each(["set", "zset"] as const)("a %s that is bulk-loaded whole has the same members in fewer pages", (type) => {
  const payload = encodeValue(valueOf(type, names(2 * BULK_MEMBERS_MAX)), "redis");
  const [inserted, loaded] = LEVELS.map((level) => {
    const [entries, replica] = [new Entries().raise(level), new Replica(LARGE_CACHE)];
    entries.addWords("restore", "k", "0", payload);
    replica.apply(entries);
    const members = replica.read(type === "set" ? "smembers k" : "zrange k 0 -1 withscores");
    return {
      members,
      found: replica.read(`${type === "set" ? "smismember" : "zmscore"} k m9999 x`),
      bytes: Number(replica.read("memory usage k samples 0")),
    };
  });
  expect({ ...loaded, bytes: 0 }).toEqual({ ...inserted, bytes: 0 });
  expect(loaded?.bytes).toBeLessThan(inserted?.bytes as number);
});

test("a group's name that is longer than any string of JavaScript is rejected, and the replica goes on", () => {
  // One literal, and matches of 264 bytes each, add up to just under 512 MiB.
  const matches = Math.floor((2 ** 29 - 1) / 264);
  const packed = new Uint8Array(2 + 3 * matches + 3);
  for (let at = 2; at < packed.length; at += 3) [packed[at], packed[at + 1]] = [0xe0, 0xff];
  packed[packed.length - 2] = 2 ** 29 - 1 - 264 * matches - 9;
  const name = new RdbOutput();
  name.u8(0xc3);
  name.count(packed.length);
  name.count(2 ** 29);
  const [entries, replica] = [new Entries().raise(), new Replica(LARGE_CACHE)];
  entries.addWords("restore", "k", "0", withTrailer(bytesFrom(15, 0, 0, 0, 0, 1, name.view(), packed, 0, 0, 0, 0)));
  entries.add("incr k");
  replica.apply(entries);
  expect([...replica.replies.values()].slice(-2)).toEqual([
    expect.stringMatching(/an element has 536870912 bytes/),
    "1",
  ]);
});

const BODIES = [
  ...(["list", "set", "zset", "hash", "stream", "stream"] as const).map((type) =>
    encodeValue(valueOf(type, names(3)), "redis").subarray(0, -10),
  ),
  bytesFrom(0, rdbString("ab".repeat(100))),
  bytesFrom(18, 2, 2, listpack("a", 7), 1, rdbString("x".repeat(5_000))),
  bytesFrom(20, listpack("a", -70_000)),
  bytesFrom(17, listpack("a", 1, "b", "2.5")),
  bytesFrom(23, listpack("f", "v", 1_500, "g", 1, 0)),
  bytesFrom(29, 0, listpack("f"), listpack(9, "x")),
];
const USES = [
  "dump k",
  "xautoclaim k g z 0 0",
  "xreadgroup group g z streams k >",
  "xinfo stream k full",
  "xgroup delconsumer k g g",
  "xadd k * f v",
  "hpersist k fields 1 m2",
  "hgetall k",
  "zpopmin k 2",
  "spop k 2",
  "lpop k 2",
];

test("no payload stops a replica, and a cold one that pauses agrees with a warm one that does not", () => {
  const entries = new Entries().raise();
  for (const body of fc.sample(mutated(BODIES), scaled(60))) {
    entries.addWords("restore", "k", "0", withTrailer(body), "replace");
    entries.add(...USES);
  }
  const [cold, warm] = [new Replica(0), new Replica(LARGE_CACHE, { clockCheckBytes: Number.POSITIVE_INFINITY })];
  let pauses = 0;
  cold.apply(entries, () => {
    pauses += 1;
    if (pauses % 23 === 0) cold.flush();
    return false;
  });
  warm.apply(entries);
  expect(cold.replies).toEqual(warm.replies);
  expect([...warm.replies.values()].filter((reply) => reply === "OK").length).toBeGreaterThan(3);
});
