import fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  firstLevelOf,
  hashSlotOf,
  LEVEL_NEWEST,
  latin1Bytes,
  slot,
  withMultiSlotFlag,
} from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import { commandByName } from "../../index.ts";
import { ours } from "../../testing/as-redis.ts";
import { integerSets, smallHashes } from "../../testing/random-ordered.ts";
import { RedisOracle, valkeyVersion } from "../../testing/redis.ts";
import { Rows } from "../../testing/rows.ts";
import { ORDINAL_MAX } from "../hashes/hash-field.ts";

const numbers = (count: number, from = 0): string[] => Array.from({ length: count }, (_, at) => String(from + at));
const pairs = (fields: readonly string[]): string => fields.map((field) => `${field} v`).join(" ");
const listed = (rows: Rows, line: string): string[] => rows.ask(line).match(/[^"[\] ]+/g) ?? [];

async function compare(commands: readonly (readonly string[])[]): Promise<void> {
  const server = await RedisOracle.start("valkey-server");
  onTestFinished(() => server.stop());
  const rows = new Rows();
  const answers = await Promise.all(commands.map((command) => server.asker.ask(command)));
  for (const [at, command] of commands.entries())
    expect(ours(rows, command), `${at}: ${command.join(" ").slice(0, 200)}`).toBe(answers[at]);
}

describe.skipIf(valkeyVersion() === undefined)("the order is Valkey's", () => {
  test.each([
    ["small hashes", smallHashes],
    ["sets of integers", integerSets],
  ])("%s", (_, family) => compare(fc.sample(family, scaled(800))));

  test("at the thresholds", () => {
    const long = "x".repeat(64);
    const lines = [
      `hset h ${pairs(numbers(511))} ; hset h ${long} ${long} ; hset h 7 ${long} ; hgetall h ; object encoding h`,
      "hdel h 3 ; hset h 3 v ; hscan h 0 count 1",
      `sadd s ${numbers(512, -200).join(" ")} ; smembers s ; sscan s 0 ; sunion s s`,
    ];
    return compare(lines.flatMap((line) => line.split(" ; ")).map((line) => line.split(" ")));
  });
});

// Valkey is no reference here, because it converts a hash to a hash table when a field gets a TTL.
test("a TTL does not move a field, but an expired field is set at the end", () => {
  const rows = new Rows();
  rows.ask("hset h e 1 d 2 c 3 b 4 a 5");
  for (const line of ["hpexpire h 9 fields 3 b d e", "hpersist h fields 1 e", "hsetex h px 99 fields 1 c 6"])
    rows.ask(line);
  expect(listed(rows, "hgetall h").join("")).toBe("e1d2c6b4a5");
  rows.nowMs = 10;
  rows.ask("hset h d 7");
  rows.run("eval", "redis.call('restore', 'h', 0, redis.call('dump', 'h'), 'replace')", "1", "h");
  expect(rows.ask("hlen h")).toBe("4");
  expect(listed(rows, "hgetall h").join("")).toBe("e1c6a5d7");
  expect(rows.ask("hpttl h fields 2 c d")).toBe("[89 -1]");
});

test.each([
  [5, 1],
  [300, 100],
])("a hash of %i fields keeps its order when the ordinals run out", (size, step) => {
  const rows = new Rows();
  rows.ask(`hset h first 1 ${pairs(numbers(size))}`);
  if (step > 1) rows.ask("hpexpire h 50 fields 1 first");
  for (let from = 0; from < ORDINAL_MAX; from += step) {
    rows.run("hdel", "h", ...numbers(step, from));
    rows.ask(`hset h ${pairs(numbers(step, from + size))}`);
    if (from > ORDINAL_MAX - 2 * size)
      expect(listed(rows, "hkeys h")).toEqual(["first", ...numbers(size, from + step)]);
  }
  expect(rows.ask("hpttl h fields 1 first")).toBe(step > 1 ? "[50]" : "[-1]");
});

test.each([
  ["one field too many", "last", "v"],
  ["a long value", "7", "v".repeat(65)],
  ["a value with an overflow page", "7", "v".repeat(3_000)],
])("a hash with %s loses only its order", (_, field, value) => {
  const rows = new Rows();
  rows.ask(`hset h ${pairs(numbers(512))}`);
  rows.run("hset", "h", field, value);
  expect(listed(rows, "hscan h 0")[0]).not.toBe("0");
  expect(rows.ask(`hpexpire h 50 fields 2 8 ${field}`)).toBe("[1 1]");
  expect(listed(rows, `hmget h 8 9 ${field}`)).toEqual(["v", "v", value]);
  expect(listed(rows, "hkeys h").sort()).toEqual([...new Set([...numbers(512), field])].sort());
});

test.each([
  ["sscan k # count 100", (names: string[]) => `sadd k ${names.join(" ")}`],
  ["hscan k # count 100 novalues", (names: string[]) => `hset k ${pairs(names)}`],
])("%s returns each member once while the size crosses the threshold", (scan, add) => {
  for (const sizes of [
    [500, 600],
    [600, 500],
  ]) {
    const rows = new Rows();
    const seen: number[] = [];
    for (let cursor = "0", step = 0; step === 0 || cursor !== "0"; step += 1) {
      rows.ask("del k");
      rows.ask(add(numbers(sizes[step % 2] as number)));
      const [next, ...members] = listed(rows, scan.replace("#", cursor));
      cursor = next as string;
      seen.push(...members.map(Number).filter((member) => member < 500));
    }
    expect(seen.sort((one, other) => one - other).map(String)).toEqual(numbers(500));
  }
});

test("members that only look like integers keep their text", () => {
  for (const odd of ["007", "-0", "+1", "1.0", "9223372036854775808"]) {
    const rows = new Rows();
    rows.ask(`sadd s 2 ${odd}`);
    for (const line of ["smembers s", "sunion s"]) expect(listed(rows, line).sort()).toEqual(["2", odd].sort());
  }
});

test("a copy to a slot with other seeds keeps the order", () => {
  const rows = new Rows();
  rows.pages.seedsOf = (at) => [hashSlotOf(at), 1];
  rows.ask(`hset a ${pairs(numbers(200))}`);
  commandByName(latin1Bytes("copy"))?.run?.(rows, withMultiSlotFlag(slot(0)), ["a", "b"].map(latin1Bytes));
  rows.ask("hset b 5 w 200 v");
  expect(listed(rows, "hkeys b")).toEqual(numbers(201));
});

test("earlier levels use hash order, and their hashes keep it", () => {
  const rows = new Rows();
  rows.level = firstLevelOf("keepsInsertionOrder") - 1;
  rows.ask(`hset h ${pairs(numbers(20))}`);
  rows.ask(`sadd s ${numbers(20).join(" ")}`);
  const inHashOrder = listed(rows, "hkeys h");
  expect(inHashOrder).not.toEqual(numbers(20));
  for (const line of ["smembers s", "sunion s", "srandmember s 20"]) expect(listed(rows, line)).toEqual(inHashOrder);
  rows.level = LEVEL_NEWEST;
  rows.ask("hdel h 3");
  rows.ask("hset h 3 v");
  expect(listed(rows, "hkeys h")).toEqual(inHashOrder);
  expect(listed(rows, "smembers s")).toEqual(numbers(20));
});
