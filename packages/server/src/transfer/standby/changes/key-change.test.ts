import { expect, test } from "vitest";
import { textOf } from "../../data/index.ts";
import { releasedTime, TtlHolder } from "../../replay/held-ttls.ts";
import { CAPABLE_TARGET, TrackedRows } from "./testing/tracked-rows.ts";
import { times } from "./testing/workloads.ts";

const LARGE_HASH = `hset k ${times(300, (n) => `f${n} v`).join(" ")}`;
const LARGE_STREAM = times(9, (n) => `xadd k ${n + 1} f ${"v".repeat(900)}`);

/** Returns the commands for what `lines` change after `setup`. */
async function sentFor(setup: string[], lines: string[], target = CAPABLE_TARGET): Promise<string[]> {
  const source = new TrackedRows("k");
  for (const line of setup) source.ask(line);
  source.skipChanges();
  for (const line of lines) expect(source.ask(line)).not.toMatch(/^\(error/);
  return (await source.changes(target)).map((command) => command.map(textOf).join(" "));
}

test.each([
  [["set k v"], ["del k"], ["del k"]],
  [["set k v"], ["set k v"], []],
  [["set k v pxat 5"], ["persist k"], ["persist k"]],
  [["sadd k m"], ["set k v pxat 5"], ["set k v pxat 5"]],
  [["set k v"], ["del k", "sadd k m"], ["del k", "sadd k m"]],
  [["bf.reserve k 0.01 100000", "bf.add k a"], ["pexpireat k 5"], ["pexpireat k 5"]],
])("after %j, %j sends %j", async (setup, lines, sent) => {
  expect(await sentFor(setup, lines)).toEqual(sent);
});

test.each([
  ["a whole hash", "hset k f1 v"],
  ["a small hash", "hset k f1 v f2 v"],
  ["a difference", LARGE_HASH],
])("the TTLs in %s are held, and those of fields need a target that has them", async (_what, setup) => {
  const lines = ["hpexpireat k 5 fields 1 f1", "pexpireat k 6"];
  const ttls = new TtlHolder();
  const sent = await sentFor([setup], lines, { ...CAPABLE_TARGET, ttls });
  const held = sent.slice(-2).map((line) => Number(line.split(" ")[2]));
  expect(Math.min(...held)).toBeGreaterThan(2 ** 44);
  expect(held.map(releasedTime)).toEqual([5, 6]);
  expect(ttls.held).toEqual({ key: true, field: true });
  const server = { ...CAPABLE_TARGET.server, hasFieldExpiry: false };
  await expect(sentFor([setup], lines, { server, ttls })).rejects.toThrow(/key "?k"?: .* fields with a TTL/);
});

test.each(["json.set k $ 1", "bf.add k a"])("%s is refused for a target without the module", async (line) => {
  const server = { hasFieldExpiry: true, whyUnavailable: () => Promise.resolve("no module") };
  await expect(sentFor([], [line], { ...CAPABLE_TARGET, server })).rejects.toThrow(/key "?k"?: no module/);
});

test("a missing page is an error that names the key", async () => {
  const source = new TrackedRows("k");
  source.ask(LARGE_HASH);
  source.skipChanges();
  source.ask("hset k f1 w");
  source.pages.pages.clear();
  await expect(source.changes()).rejects.toThrow(/key "?k"?: its stored pages are missing/);
});

test("a hash whose fields were renumbered keeps its order", async () => {
  const churn = times(8_000, () => ["hdel k f0", "hset k f0 v", "hdel k f1", "hset k f1 v"]).flat();
  const sent = await sentFor([LARGE_HASH, ...churn], churn.slice(0, 400));
  expect(sent).toEqual(["del k", `hset k ${times(300, (n) => `f${(n + 2) % 300} v`).join(" ")}`]);
});

test.each([
  [["xsetid k 20"]],
  [["xsetid k 20", "xadd k 21 f v", "xadd k 60 f v"]],
  [["xsetid k 20", "xadd k 21 f v", "xreadgroup group g c streams k >", "xtrim k maxlen 0", "xsetid k 50"]],
])("a stream whose last id went back in %j is sent whole", async (lines) => {
  expect(await sentFor([...LARGE_STREAM, "xgroup create k g 0", "xsetid k 50"], lines)).toContain("del k");
});

test("a short queue of large elements sends only the new one", async () => {
  const job = (n: number): string => String(n).repeat(5_000);
  const sent = await sentFor([`rpush k ${times(9, job).join(" ")}`], ["lpop k", `rpush k ${job(9)}`]);
  expect(sent).toEqual(["ltrim k 1 -1", `rpush k ${job(9)}`]);
});

test("a large difference is split into commands of a bounded size", async () => {
  const push = (count: number, bytes: number): string => `rpush k ${times(count, () => "e".repeat(bytes)).join(" ")}`;
  const sent = await sentFor([push(9, 900)], [push(2_000, 1), push(5, 600_000)]);
  expect(sent.map((line) => line.split(" ").length - 2)).toEqual([1_000, 1_000, 2, 2, 1]);
});

test("the overflow pages of many new entries are read together", async () => {
  const source = new TrackedRows("k");
  for (const line of LARGE_STREAM) source.ask(line);
  source.skipChanges();
  times(500, () => source.ask(`xadd k * f ${"v".repeat(2_000)}`));
  expect(await source.changes()).toHaveLength(501);
  expect(source.reads.requests).toBeLessThan(20);
});

test.each([
  ["zadd k 1 a 2 b 3 c", ["zincrby k 5 a"], ["zadd k 6 a"]],
  ["zadd k 1 a 2 b 3 c 4 d", ["zpopmin k", "zadd k inf e"], ["zrem k a", "zadd k inf e"]],
  ["sadd k a b c d", ["srem k a", "sadd k e"], ["srem k a", "sadd k e"]],
  ["sadd k a b", ["del k", "sadd k c"], ["del k", "sadd k c"]],
  ["hset k a 1 b 2 c 3", ["hincrby k b 1"], ["hset k b 3"]],
  ["hset k a 1 b 2 c 3", ["hdel k a", "hset k a 1"], ["hdel k a", "hset k a 1"]],
  ["hset k a 1 b 2 c 3", ["hpexpireat k 5 fields 1 b"], ["hset k b 2", "hpexpireat k 5 fields 1 b"]],
  ["hset k a 1 b 2 c 3", ["del k", "hset k b 2 a 1 c 3"], ["del k", "hset k b 2 a 1 c 3"]],
  ["rpush k a b c", ["lpop k", "rpush k d"], ["ltrim k 1 2", "rpush k d"]],
  ["rpush k a b c d", ["lpush k x y", "ltrim k 0 4"], ["ltrim k 0 2", "lpush k x y"]],
  ["rpush k a b c", ["lset k 1 x"], ["del k", "rpush k a x c"]],
])("in the small collection of %j, %j sends %j", async (setup, lines, sent) => {
  expect(await sentFor([setup], lines)).toEqual(sent);
});
