import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1Bytes } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import { array, bulk, integer } from "../../machinery/replies/replies.ts";
import { Rows } from "../../testing/rows.ts";
import * as small from "./small-value.ts";

function encoded(type: small.CollectionName, parts: readonly string[], expiresAtMs = 0): Uint8Array {
  const writer = new small.Writer();
  writer.begin(type, expiresAtMs);
  for (const part of parts) writer.add(latin1Bytes(part));
  return writer.end();
}

const integers = (...values: number[]) => array(values.map((value) => integer(value)));
const ADDS = { hash: "hset", list: "rpush", set: "sadd", zset: "zadd" } as const;
const READS = { hash: "hgetall k", list: "lrange k 0 -1", set: "smembers k", zset: "zrange k 0 -1 withscores" };
const text = fc.oneof(
  { weight: 30, arbitrary: fc.string({ maxLength: 8 }) },
  fc.oneof(fc.integer({ min: 62, max: 66 }), fc.integer({ min: 240, max: 252 })).map((length) => "x".repeat(length)),
);
const element = fc.record({ name: text, value: text, score: fc.constantFrom("0", "-0", "7", "-2.5", "1e300", "-inf") });
const elements = fc.uniqueArray(element, { minLength: 1, maxLength: 60, size: "max", selector: ({ name }) => name });

test.each(["hash", "list", "set", "zset"] as const)("a %s gets the row that the usual command gives it", (type) => {
  const property = fc.property(elements, (all) => {
    const items = all.map(({ name, value, score }) =>
      type === "hash" ? [name, value] : type === "zset" ? [name, score] : [name],
    );
    const [usual, restored, value] = [new Rows(), new Rows(), encoded(type, items.flat(), 5_000)];
    fc.pre(value.length <= small.BYTES_MAX);
    for (const item of items) usual.run(ADDS[type], "k", ...(type === "zset" ? item.toReversed() : item));
    usual.ask("pexpireat k 5000");
    const reply = restored.run("sherd.mrestore", "nx", "k", value);
    if (usual.ask("sherd.mdump k") === "[-1]") {
      const sizes = items.map((item) => item.join("").length);
      expect(small.isSmall(type, items.length, items.flat().join("").length, Math.max(...sizes))).toBe(false);
      expect([reply, restored.rows.size]).toEqual([integers(-1), 0]);
      return;
    }
    expect(restored.rows).toEqual(usual.rows);
    const copy = new Rows();
    copy.run("sherd.mrestore", "nx", "k", usual.ask("sherd.mdump k").slice(2, -2));
    for (const read of [READS[type], "pexpiretime k"]) expect(copy.ask(read)).toBe(usual.ask(read));
  });
  fc.assert(property, { numRuns: scaled(100) });
});

test("an invalid value is declined, keeps its key's old value, and does not affect the others", () => {
  const rows = new Rows();
  const good = encoded("list", ["a", "a"]);
  rows.ask("set k old");
  for (const bad of [
    ...[0, 8, 9, 10, 11].map((length) => good.subarray(0, length)),
    good.with(0, 5),
    encoded("set", ["a", "b", "a"]),
    encoded("hash", ["a", "1", "a", "2"]),
    encoded("hash", ["a"]),
    encoded("zset", ["a", "1", "b", "2", "a", "3"]),
    encoded("zset", ["a", "nan"]),
  ])
    expect(rows.run("sherd.mrestore", "replace", "k", bad, "{k}l", good)).toEqual(integers(-1, 1));
  expect([rows.ask("get k"), rows.ask("lrange {k}l 0 -1")]).toEqual(['"old"', '["a" "a"]']);
});

test("NX keeps a key, and an expired value deletes the key that it replaces", () => {
  const rows = new Rows();
  rows.nowMs = 10;
  rows.ask("set k old");
  expect(rows.run("sherd.mrestore", "nx", "k", encoded("set", ["a"]))).toEqual(integers(0));
  expect(rows.run("sherd.mdump", "k")).toEqual(array([bulk(small.ofString(latin1Bytes("old"), 0))]));
  rows.run("sherd.mrestore", "replace", "k", encoded("set", ["a"], 10));
  expect(rows.rows.size).toBe(0);
});

test("what the form cannot hold is declined, and the limits are checked", () => {
  const rows = new Rows();
  const long = "x".repeat(small.BYTES_MAX + 1);
  for (const line of ["hsetex {k}h px 9 fields 1 f v", "xadd {k}x * f v", "json.set {k}j $ 1", `set {k}s ${long}`])
    rows.ask(line);
  expect(rows.ask("sherd.mdump {k}h {k}x {k}j {k}s k")).toBe("[-1 -1 -1 -1 (nil)]");
  expect(rows.ask(`sherd.mdump${" k".repeat(129)}`)).toContain("at most 128 keys");
  expect(rows.ask(`sherd.mrestore nx${" k v".repeat(129)}`)).toContain("at most 128 keys");
  expect(rows.ask(`sherd.mrestore nx k ${long}`)).toContain("longer than 4096 bytes");
  expect(rows.ask("sherd.mrestore xx k v")).toContain("syntax error");
});
