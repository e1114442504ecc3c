import { expect, test } from "vitest";
import { groupId, LEVEL_2, LEVEL_3, latin1 } from "../../../base/index.ts";
import { WorkMeter } from "../../admission/index.ts";
import { LuaRuntimes } from "../../scripting/index.ts";
import { readModule } from "../../scripting/testing/lua.ts";
import { Entries, Replica } from "../testing/replica.ts";
import type { ShardLimits } from "../types.ts";
import { COMMAND_LIMITS } from "./command-limits.ts";

const KIB = 1024;
/** These runtimes have the production limits. */
const lua = new LuaRuntimes(readModule, latin1);
/** A line is split at spaces, and Lua takes tabs for spaces. The key belongs to the test replica's slot. */
const script = (source: string): string => `eval ${source.replaceAll(" ", "\t")} 1 {ccg}k`;
const exec = (count: number, command: (at: number) => string): string =>
  `exec ${Array.from({ length: count }, (_, at) => command(at)).join(" ; ")}`;

/** Returns the reply to the last line. */
function replyAt(level: number, lines: readonly string[], limits: ShardLimits = {}, meter = new WorkMeter()): string {
  const log = new Entries().raise(level);
  const { index } = log.add(...lines);
  const dependencies = { lua, shardOf: () => groupId(1), onEffect: () => undefined, meter };
  const replica = new Replica(1 << 30, { clockCheckBytes: 1 << 20, ...limits }, 65_536, dependencies);
  replica.apply(log);
  return replica.replies.get(`${index} ${lines.length - 1}`) as string;
}

test.each([
  ["instructions", script("for i = 1, 31e6 do end return 1"), /ended after 30000000 instructions/, "1"],
  ["Lua's memory", script("local s = 'x' for i = 1, 25 do s = s .. s end return #s"), /too much memory/, "33554432"],
  ["lookups", `exists ${"k ".repeat(170_000)}k`, /more than 150994944 bytes/, "0"],
])("level 3 raises the limit on %s, and level 2 keeps its error", (_, line, refusal, reply) => {
  expect(replyAt(LEVEL_2, [line])).toMatch(refusal);
  expect(replyAt(LEVEL_3, [line])).toBe(reply);
});

test("a script that calls no command still reports its progress", () => {
  let steps = 0;
  const meter = new WorkMeter(() => {
    steps += 1;
  }, Number.POSITIVE_INFINITY);
  expect(replyAt(LEVEL_3, [script("for i = 1, 10e6 do end return 1")], {}, meter)).toBe("1");
  expect(steps).toBeGreaterThanOrEqual(9);
});

const small = { command: { ...COMMAND_LIMITS, valuesBytesMax: 256 * KIB } };
const value = "v".repeat(2 * KIB);
const hash = `hset {ccg}k ${Array.from({ length: 200 }, (_, at) => `f${at} ${"v".repeat(100)}`).join(" ")}`;

test.each([
  ["the same row", [`set a ${value}`, exec(500, () => "getrange a 0 0")]],
  ["the same pages", [hash, exec(500, (at) => `hstrlen {ccg}k f${at % 200}`)]],
  ["the same write", [exec(500, () => `set a ${value}`)]],
  [
    "the same page in each of its scripts",
    [hash, exec(200, (at) => script(`return redis.call('hset', KEYS[1], 'f1', ${at})`))],
  ],
])("a transaction that uses %s again and again holds it in memory once", (_, lines) => {
  expect(replyAt(LEVEL_3, lines, small)).not.toMatch(/error/);
});

test.each([
  ["rows", exec(500, (at) => `set a${at} ${value}`)],
  ["pages", script("for i = 1, 5000 do redis.call('rpush', KEYS[1], string.rep('x', 100)) end")],
  ["messages", script("for i = 1, 500 do redis.call('publish', 'c', string.rep('x', 1000)) end")],
])("buffered %s count toward the memory limit", (_, line) => {
  expect(replyAt(LEVEL_3, [line], small)).toMatch(/SHERD_VALUES_TOO_LARGE.*reads and writes/);
});

test("comparing a long member again and again counts as work", () => {
  const limits = { command: { ...COMMAND_LIMITS, workBytesMax: 1_000 * KIB } };
  const lines = [`sadd k ${"m".repeat(100 * KIB)}`, `sinterstore to${" k".repeat(50)}`];
  expect(replyAt(LEVEL_3, lines, limits)).toMatch(/SHERD_TRANSACTION_TOO_COSTLY/);
  expect(replyAt(LEVEL_2, lines)).toBe("1");
});
