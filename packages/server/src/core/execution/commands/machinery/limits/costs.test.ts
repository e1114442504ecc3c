import { expect, test } from "vitest";
import {
  LCS_CELL_WORK_BYTES,
  LEVEL_2_VALUE_BYTES_MAX,
  latin1,
  latin1Bytes,
  PAGING,
  slot,
} from "../../../../base/index.ts";
import { ADMISSION_LIMITS } from "../../../admission/index.ts";
import {
  type CommandSpec,
  commandByName,
  costsIn,
  estimatedCostOf,
  growthOf,
  type QueuedCommand,
  valueKeysOf,
  workAtMost,
} from "../../index.ts";

function parse(line: string): QueuedCommand {
  const [name, ...args] = line.split(" ").map(latin1Bytes);
  return { spec: commandByName(name as Uint8Array) as CommandSpec, args };
}

test.each([
  ["set k v", []],
  ["set k v ex 1 GET", ["k"]],
  ["del a b", []],
  ["rename a b", ["a"]],
  ["bitop and to a b", ["a", "b"]],
  ["mget a b", ["a", "b"]],
])("%s reads the values of %j", (line, keys) => {
  const { spec, args } = parse(line);
  expect(valueKeysOf(spec, args).map(latin1)).toEqual(keys);
});

test.each([
  ["setrange k 5000 x", 5_000],
  ["setbit k 8000 1", 1_000],
  ["bitfield k set u8 8000 1", 1_001],
  ["append k x", 0],
])("%s can add %i bytes beyond its arguments", (line, bytes) => {
  const { spec, args } = parse(line);
  expect(growthOf(spec, args)).toBe(bytes);
});

test.each(["bf.madd k", "bf.insert k items"])("%s with many items is expensive, also in a transaction", (start) => {
  const command = parse(start + " x".repeat(300));
  const lengths = { maxLengthOf: () => 0 };
  const { expensiveWriteBytes } = ADMISSION_LIMITS;
  expect(estimatedCostOf(command.spec, slot(0), command.args, lengths)).toBeGreaterThan(expensiveWriteBytes);
  expect(costsIn([command]).work).toBeGreaterThan(expensiveWriteBytes);
});

test("a write at a large offset adds one page", () => {
  const command = parse("setbit k 8000000 1");
  expect(growthOf(command.spec, command.args)).toBe(PAGING.stringPageBytes);
  expect(costsIn([command, command]).work).toBeLessThan(30_000);
});

test("the estimate of a transaction counts the values that its commands scan, but not those that they only return", () => {
  const work = (length: number, ...lines: string[]): number => {
    const costs = costsIn(lines.map(parse));
    return workAtMost(costs, new Array<number>(costs.values.length).fill(length));
  };
  const views = ["get k", "getrange k 0 5", "mget a b"];
  expect(work(LEVEL_2_VALUE_BYTES_MAX, ...views)).toBe(work(0, ...views));
  expect(work(LEVEL_2_VALUE_BYTES_MAX, "bitcount k", "bitcount k")).toBeGreaterThan(2 * LEVEL_2_VALUE_BYTES_MAX);
  expect(work(1_000, "lcs a b")).toBeGreaterThan(1_000 * 1_000 * LCS_CELL_WORK_BYTES);
});
