import { beforeEach, expect, test } from "vitest";
import { groupId, latin1, ROW_VALUE_BYTES_MAX, slot, utf8Bytes } from "../base/index.ts";
import { ADMISSION_LIMITS, LARGE_WRITE_COST_FACTOR } from "../execution/admission/index.ts";
import { type CommandSpec, commandByName, TransactionEncoder, transactions } from "../execution/commands/index.ts";
import type { Request } from "../replication/replica/index.ts";
import { WriteCostEstimator } from "./write-cost-estimator.ts";

const MIB = 1024 * 1024;

let lengths: Map<string, number>;
let costs: WriteCostEstimator;

beforeEach(() => {
  lengths = new Map([
    ["small", 10],
    ["two", 2 * MIB],
    ["large", ROW_VALUE_BYTES_MAX],
  ]);
  costs = new WriteCostEstimator({
    admission: { limits: ADMISSION_LIMITS },
    shardOf: () => groupId(1),
    replicaOf: () => ({ stateMachine: { keyspace: { lengthOf: (_slot, key) => lengths.get(latin1(key)) } } }),
  });
});

const request = (spec: CommandSpec, args: readonly Uint8Array[]): Request => ({
  spec,
  args,
  slot: slot(1),
  redirect: false,
  allowStale: false,
  complete: () => {},
});

function parsed(line: string): { readonly spec: CommandSpec; readonly args: readonly Uint8Array[] } {
  const [name, ...args] = line.split(" ") as [string, ...string[]];
  return { spec: commandByName(utf8Bytes(name)) as CommandSpec, args: args.map(utf8Bytes) };
}

function cost(line: string): number {
  const { spec, args } = parsed(line);
  return costs.estimate(request(spec, args));
}

function costOfExec(...lines: string[]): number {
  const encoder = new TransactionEncoder();
  for (const { spec, args } of lines.map(parsed)) encoder.add(spec.opcode, args);
  return costs.estimate(request(transactions.grow, [encoder.finish([])]));
}

test("a write is charged for work beyond its arguments, which is none for most writes", () => {
  expect(cost(`set new ${"v".repeat(2 * MIB)}`)).toBe(0);
  expect(cost("append small x")).toBe(0);
  expect(cost("append unknown x")).toBe(0);
  expect(cost("append two x")).toBe(2 * MIB);
  // Holes are not stored.
  expect(cost(`setrange small ${3 * MIB} x`)).toBe(0);
  // Copying and flushing a large value delays other clients.
  expect(cost("append large x")).toBe(LARGE_WRITE_COST_FACTOR * ROW_VALUE_BYTES_MAX);
});

test("writing a bit costs as much as the row of the bitmap, whatever the offset", () => {
  expect(cost(`setbit two ${8 * MIB} 1`)).toBe(2 * MIB);
  expect(cost(`setbit two ${24 * MIB} 1`)).toBe(2 * MIB);
});

test("a transaction is charged for its commands", () => {
  expect(costOfExec(...Array.from({ length: 400 }, (_, n) => `incr counter:${n}`))).toBe(0);
  expect(costOfExec("append two x", "append two x")).toBeGreaterThan(6 * MIB);
});
