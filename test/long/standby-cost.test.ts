/** A small change to a large value costs a standby little. */
import { expect, test } from "vitest";
import { scaled } from "../../packages/server/src/core/base/testing/scale.ts";
import { TrackedRows } from "../../packages/server/src/transfer/standby/changes/testing/tracked-rows.ts";
import { LATER_MS, times } from "../../packages/server/src/transfer/standby/changes/testing/workloads.ts";

/** `SHERD_TEST_SCALE=10` checks the same bounds with a million elements. */
const COUNT = Math.min(scaled(100_000), 1_000_000);
const STEP = 10_000;
const MIDDLE = COUNT / 2;

const bulk = (command: string, words: (n: number) => string) => (from: number) => [
  `${command} k ${times(STEP, (at) => words(from + at)).join(" ")}`,
];

/** Each edit is followed by the names of the commands that it must cause. */
test.each<[string, (from: number) => string[], Record<string, string>]>([
  [
    "hash",
    bulk("hset", (n) => `f${n} a`),
    {
      "hset k f7 b": "hset",
      "hset k new b": "hset",
      "hdel k f8": "hdel",
      [`hpexpireat k ${LATER_MS} fields 1 f9`]: "hset hpexpireat",
      [`pexpireat k ${LATER_MS}`]: "pexpireat",
    },
  ],
  ["set", bulk("sadd", (n) => `m${n}`), { "sadd k new": "sadd", "srem k m7": "srem" }],
  ["sorted set", bulk("zadd", (n) => `${n} m${n}`), { [`zincrby k ${MIDDLE} m7`]: "zadd", "zpopmin k": "zrem" }],
  [
    "list",
    bulk("rpush", (n) => `element-${n}`),
    {
      "rpush k new": "rpush",
      "lpush k new": "lpush",
      "lpop k": "ltrim",
      "rpoplpush k k": "ltrim lpush",
      [`lset k ${MIDDLE} x`]: "lset",
      "linsert k before x y": "lset linsert lset",
      "lrem k 1 x": "lset lrem",
      [`ltrim k ${MIDDLE} -1`]: "ltrim",
    },
  ],
  [
    "stream",
    (from) => [
      ...times(STEP, (at) => `xadd k ${from + at + 1} f v`),
      ...(from === 0 ? ["xgroup create k g 0", "xreadgroup group g c streams k >"] : []),
    ],
    {
      "xadd k * f v": "xadd xsetid",
      "xreadgroup group g c count 1 streams k >": "xclaim xsetid xgroup",
      "xclaim k g c 0 5000": "xclaim xsetid",
      "xack k g 5000": "xack xsetid",
      [`xdel k ${MIDDLE}`]: "xdel xsetid",
      [`xtrim k maxlen ${MIDDLE}`]: "xtrim xsetid",
    },
  ],
  ["string", () => [`append k ${"s".repeat(10 * STEP)}`], { "setbit k 80000 1": "setrange", "append k x": "setrange" }],
])("one change in a large %s reads few pages and sends few bytes", async (_type, fill, edits) => {
  const source = new TrackedRows("k");
  for (let from = 0; from < COUNT; from += STEP) for (const line of fill(from)) source.ask(line);
  expect(source.pages.pages.size).toBeGreaterThan(200);
  source.skipChanges();
  for (const [line, names] of Object.entries(edits)) {
    const pagesBefore = source.pages.pages.size;
    source.ask(line);
    const commands = await source.changes();
    const bytes = commands.flat().reduce((sum, { length }) => sum + length, 0);
    expect(commands.map(([name]) => name).join(" "), line).toBe(names);
    expect(bytes, line).toBeLessThan(200);
    expect(source.reads.pages, line).toBeLessThanOrEqual(24);
    // The written pages include those that the garbage collector has deleted, and each may be looked up.
    expect(source.reads.misses, line).toBeLessThanOrEqual(Math.abs(pagesBefore - source.pages.pages.size));
  }
});
