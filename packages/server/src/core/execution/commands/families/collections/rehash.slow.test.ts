import fc from "fast-check";
import { expect, test } from "vitest";
import { hashSlotOf, latin1Bytes, slot, withMultiSlotFlag } from "../../../../base/index.ts";
import { ABORTED, type CommandSpec, commandByName, type Reply, slotOfKey } from "../../index.ts";
import { runHandler } from "../../machinery/runtime/abort.ts";
import { Rows, shown } from "../../testing/rows.ts";
import { type Handler } from "../../types.ts";

const KEYS = ["a", "b", "c", "d"];

/** A context in which every slot has seeds of its own. */
function withSeedsBySlot(): Rows {
  const rows = new Rows();
  rows.pages.seedsOf = (at) => [hashSlotOf(at), 1];
  return rows;
}

/** Runs a command whose keys may be in any slots. Sets and hashes have no order, so their replies are sorted. */
function ask(rows: Rows, line: string): string {
  const [name, ...args] = line.split(" ") as [string, ...string[]];
  const spec = commandByName(latin1Bytes(name)) as CommandSpec;
  const reply = runHandler(spec.run as Handler, rows, withMultiSlotFlag(slot(0)), args.map(latin1Bytes));
  expect(reply, line).not.toBe(ABORTED);
  const text = shown(reply as Reply);
  return /^(s|hkeys)/.test(name)
    ? text
        .split(/[[\] ]/)
        .sort()
        .join(" ")
    : text;
}

const members = (count: number, step: number, each: (n: number) => string): string =>
  Array.from({ length: count }, (_, at) => each(at * step)).join(" ");

const key = fc.constantFrom(...KEYS);
const size = fc.constantFrom(1, 5, 150);
const step = fc.integer({ min: 1, max: 3 });

const creation = (at: string, types: readonly number[]): fc.Arbitrary<string[]> =>
  fc
    .tuple(size, step, fc.constantFrom(...types))
    .map(([count, by, type]) => [
      [
        `sadd ${at} ${members(count, by, (n) => `m${n}`)}`,
        `zadd ${at} ${members(count, by, (n) => `${n % 7}.1 m${n}`)}`,
        `hset ${at} ${members(count, by, (n) => `m${n} ${"v".repeat(n === 6 ? 3_000 : 1 + (n % 9))}`)}`,
      ][type] as string,
      `hpexpire ${at} 500 FIELDS 2 m0 m6`,
      `pexpire ${at} 9000`,
    ]);

const operation = fc
  .tuple(
    fc.constantFrom(
      ...["sunion", "sinter", "sdiff"].flatMap((name) => [`${name} X Y Z`, `${name} X Y`, `${name}store X Y Z`]),
      ...["zunion", "zinter", "zdiff"].flatMap((name) => [`${name} 3 X Y Z WITHSCORES`, `${name}store X 2 Y Z`]),
      "sintercard 2 X Y",
      "zintercard 2 X Y",
      "smove X Y m6",
      "zrangestore X Y 0 -1",
      "rename X Y",
      "renamenx X Y",
      "copy X Y",
      "copy X Y REPLACE",
    ),
    key,
    key,
    key,
  )
  .map(([line, x, y, z]) => [line.replace(" X", ` ${x}`).replace(" Y", ` ${y}`).replace(" Z", ` ${z}`)]);

/** Reads a key by iteration, and by looking members up, which fails if they are ordered by the wrong seeds. */
const inspection = (at: string): string[] => {
  const some = members(12, 3, (n) => `m${n}`);
  return [
    `pttl ${at}`,
    `smembers ${at}`,
    `smismember ${at} ${some}`,
    `zrange ${at} 0 -1 WITHSCORES`,
    `zmscore ${at} ${some}`,
    `hkeys ${at}`,
    `hmget ${at} ${some}`,
    `hpttl ${at} FIELDS 12 ${some}`,
  ];
};

test("commands give the same results if the slots of their keys have different seeds", () => {
  // Keys of mixed types would mostly give WRONGTYPE.
  const steps = fc
    .constantFrom([0], [0], [1], [0, 1], [2])
    .chain((types) =>
      fc.tuple(...KEYS.map((at) => creation(at, types)), ...Array.from({ length: 12 }, () => operation)),
    );
  fc.assert(
    fc.property(steps, (lines) => {
      const [same, different] = [new Rows(), withSeedsBySlot()];
      const compare = (line: string): void => expect(ask(different, line), line.slice(0, 60)).toBe(ask(same, line));
      for (const line of [...lines.flat(), ...KEYS.flatMap(inspection)]) compare(line);
      same.nowMs = different.nowMs = 600;
      for (const at of KEYS) for (const line of [`hlen ${at}`, `del ${at}`]) compare(line);
      expect(different.pages.pages.size, "pages without a value").toBe(0);
    }),
    { numRuns: 40 },
  );
});

test("the intersection of a small set with a large one reads only a few pages of the large one", () => {
  const rows = withSeedsBySlot();
  ask(rows, `sadd a ${members(5_000, 1, (n) => `m${n}`)}`);
  ask(rows, "sadd b m1 m2 other");
  expect(slotOfKey(latin1Bytes("a"))).not.toBe(slotOfKey(latin1Bytes("b")));
  const read = new Set<number>();
  const page = rows.pages.page.bind(rows.pages);
  rows.pages.page = (at, valueId, number) => {
    read.add(number);
    return page(at, valueId, number);
  };
  expect(ask(rows, "sinterstore b a b")).toBe("2");
  expect(read.size).toBeLessThan(8);
  expect(rows.pages.pages.size).toBeGreaterThan(50);
});
