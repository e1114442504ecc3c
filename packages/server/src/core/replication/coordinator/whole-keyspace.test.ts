import { expect, test } from "vitest";
import { latin1Bytes, slot, withMultiSlotFlag } from "../../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  NEEDS_COORDINATOR,
  TransactionEncoder,
  transactions,
  wholeKeyspaceCommandOf,
} from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { TestCluster } from "./testing/cluster.ts";

/** Runs a transaction in database 0, and returns its reply. Each command is a list of words, or a line. */
function exec(cluster: TestCluster, ...commands: (string | string[])[]): string {
  const encoder = new TransactionEncoder();
  for (const command of commands) {
    const [name, ...args] = (typeof command === "string" ? command.split(" ") : command).map(latin1Bytes);
    const spec = commandByName(name as Uint8Array) as CommandSpec;
    encoder.add((wholeKeyspaceCommandOf(spec) ?? spec).opcode, args);
  }
  let reply = "no reply";
  const parsed = { spec: transactions.grow, slot: withMultiSlotFlag(slot(0)), args: [encoder.finish([])] };
  cluster.submit(parsed, (given) => (reply = shown(given)));
  cluster.runUntilIdle();
  return reply;
}

const script = (text: string): string[] => ["eval", text, "0"];

test.each([1, 5])("with %i shards, a transaction lists, counts and clears all keys, its own included", (shards) => {
  const cluster = new TestCluster(shards);
  for (const key of ["a", "b"]) cluster.direct(`set ${key} 1`);
  expect(exec(cluster, "rpush c x", "dbsize", "keys [b]", "scan 0 type list")).toBe('[1 3 ["b"] ["0" ["c"]]]');
  expect(exec(cluster, "set d 1", "flushdb", "set b 2", "dbsize", "randomkey")).toBe('[OK OK OK 1 "b"]');
  expect(["a", "b", "d"].map((key) => cluster.direct(`get ${key}`))).toEqual(["(nil)", '"2"', "(nil)"]);
});

test("after SWAPDB in a transaction or in its script, later commands use the swapped database", () => {
  const cluster = new TestCluster(5);
  cluster.direct("set a first");
  expect(exec(cluster, "swapdb 0 1", "get a", "set a second")).toBe("[OK (nil) OK]");
  const swap = script("redis.call('swapdb', 0, 1) return redis.call('get', 'a')");
  expect(exec(cluster, swap, "get a", "flushdb", "swapdb 1 0", "get a")).toBe('["first" "first" OK OK "second"]');
  expect(cluster.direct("get a")).toBe('"second"');
});

test("a shard escalates a script that calls FLUSHALL, which a read-only script may not call", () => {
  const cluster = new TestCluster(1);
  cluster.direct("set a 1");
  const flush = "redis.call('incr', 'a') pcall(redis.call, 'flushall') return redis.call('dbsize')";
  expect([cluster.direct(script(flush)), cluster.direct("get a")]).toEqual([shown(NEEDS_COORDINATOR), '"1"']);
  expect(cluster.run(["eval_ro", "return redis.call('flushdb')", "0"])).toContain("not allowed from read-only scripts");
  expect(cluster.run(script("return redis.pcall('flushdb', 'later')"))).toContain("syntax error");
  expect(cluster.run(script(flush))).toBe("0");
});
