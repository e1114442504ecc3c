import { expect, test } from "vitest";
import { firstLevelOf, LEVEL_2, LEVEL_3 } from "../../../base/index.ts";
import { Entries, Replica } from "../testing/replica.ts";
import { COMMAND_LIMITS, type CommandLimits } from "./command-limits.ts";

const KIB = 1024;

/** Returns the reply to `line`. The lowered limits apply only at level 3, and not to the commands of `setup`. */
function replyAt(level: number, setup: readonly string[], line: string, lowered: Partial<CommandLimits>): string {
  const limits = { ...COMMAND_LIMITS };
  const log = new Entries().raise(level);
  const replica = new Replica(1 << 30, { command: limits });
  log.add(...setup);
  replica.apply(log);
  Object.assign(limits, lowered);
  const { index } = log.add(line);
  replica.apply(log);
  return replica.replies.get(`${index} 0`) as string;
}

const list = [`rpush k${" x".repeat(5_000)}`];
const stream = [
  ...Array.from({ length: 1_000 }, () => "xadd k * f v"),
  "xgroup create k g 0",
  "xreadgroup group g c streams k >",
];
const sortedSet = [`zadd k 1 ${"m".repeat(20 * KIB)}`];

test.each([
  ["lrem k 0 x", list, 100, "5000"],
  ["xgroup delconsumer k g c", stream, 120, "1000"],
  [`zunionstore to 10${" k".repeat(10)}`, sortedSet, 150, "1"],
  [`zintercard 10${" k".repeat(10)}`, sortedSet, 150, "1"],
])("the copies that %s makes count toward the memory limit", (line, setup, kib, reply) => {
  expect(replyAt(LEVEL_3, setup, line, { valuesBytesMax: kib * KIB })).toMatch(/SHERD_VALUES_TOO_LARGE/);
  expect(replyAt(LEVEL_3, setup, line, {})).toBe(reply);
  expect(replyAt(LEVEL_2, setup, line, {})).toBe(reply);
});

const members = Array.from({ length: 10 }, (_, at) => String(at).padEnd(10 * KIB, "m"));
const sets = [`sadd s ${members.join(" ")}`, `zadd z 1 ${members.join(" 1 ")}`, "setbit sparse 8000000 1"];

test.each([
  ["sunionstore to s", 150, "10"],
  ["sinterstore to s", 150, "10"],
  ["sdiffstore to s", 150, "10"],
  ["zunionstore to 1 z", 350, "10"],
  ["zinterstore to 1 z", 350, "10"],
  ["zdiffstore to 1 z", 350, "10"],
  ["zrangestore to z 0 -1", 350, "10"],
  ["bitop not to sparse", 1_200, "1000001"],
  ["bitop and to sparse", 1_200, "1000001"],
])("the result of %s counts toward the memory limit only at levels with memory shares", (line, kib, reply) => {
  const level = firstLevelOf("logsMemoryShare");
  expect(replyAt(level - 1, sets, line, { valuesBytesMax: kib * KIB })).toBe(reply);
  expect(replyAt(level, sets, line, { valuesBytesMax: kib * KIB })).toMatch(/SHERD_VALUES_TOO_LARGE/);
  expect(replyAt(level, sets, line, { valuesBytesMax: 2 * kib * KIB })).toBe(reply);
});

test("the copies of a transaction's commands do not add up", () => {
  const line = `exec ${Array.from({ length: 20 }, () => "zintercard 2 k k").join(" ; ")}`;
  expect(replyAt(LEVEL_3, sortedSet, line, { valuesBytesMax: 150 * KIB })).not.toMatch(/error/);
});

const name = "a".repeat(64 * KIB);

test.each([
  ["sscan", `sadd k ${name}`],
  ["hscan", `hset k ${name} v`],
  ["zscan", `zadd k 1 ${name}`],
])("%s does not start to match a name if that could exceed the work limit", (command, write) => {
  const line = `${command} k 0 match *${"a".repeat(1_000)}b*`;
  expect(replyAt(LEVEL_3, [write], line, { workBytesMax: 1_000 * KIB })).toMatch(/SHERD_TRANSACTION_TOO_COSTLY/);
  // A naive search would need 64 million steps.
  expect(replyAt(LEVEL_3, [write], line, { workBytesMax: 4_000 * KIB })).toBe('["0" []]');
});
