import { expect, test } from "vitest";
import { groupId, latin1Bytes, SLOT_COUNT, slot } from "../../base/index.ts";
import { CONFLICT, suspensionSteps, wholeKeyspace } from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { FINISH, Opcode } from "../../execution/state-machine/index.ts";
import { type Parsed, parse, TestCluster } from "./testing/cluster.ts";

// With two shards, the key `b` is in the first and `a` in the second.

function step(line: string): Parsed {
  const [name, ...args] = line.split(" ");
  const specs = { ...suspensionSteps, ...wholeKeyspace };
  return { spec: specs[name as keyof typeof specs], slot: slot(0), args: args.map(latin1Bytes) };
}

/** Submits the requests together, and returns their replies. */
function coordinate(cluster: TestCluster, ...requests: (Parsed | string)[]): string[] {
  const replies: string[] = [];
  for (const one of requests)
    cluster.submit(typeof one === "string" ? step(one) : one, (reply) => replies.push(shown(reply)));
  cluster.runUntilIdle();
  return replies;
}

function suspended(): TestCluster {
  const cluster = new TestCluster(2);
  expect(coordinate(cluster, "suspend 0")).toEqual(["OK"]);
  for (const key of ["a", "b"]) cluster.direct(`set ${key} 1 pxat 5`);
  return cluster;
}

test.each(["direct", "run"] as const)("past times are stored, and take effect when expiry resumes (%s)", (path) => {
  const cluster = suspended();
  const run = (line: string): string => cluster[path](line);
  for (const line of ["incr a", "getex a pxat 6", "pexpireat a 7 gt", "hset h kept 1 f 1"]) run(line);
  for (const line of ["hpexpireat h 8 fields 1 f", "hsetex h pxat 9 fields 1 g 1", "hincrby h f 1"]) run(line);
  const { slot: at, args } = parse(["get", "a"]) as Parsed;
  cluster.shardOf(at).apply(Opcode.expireKey, at, args);
  for (const shard of cluster.shards) shard.restart();
  cluster.failOver();
  expect(["incr a", "pexpiretime a", "pttl a", "hlen h", "hexists h f"].map(run)).toEqual(["3", "7", "0", "3", "1"]);
  expect(["hpexpiretime h fields 2 f g", "hpttl h fields 1 f"].map(run)).toEqual(["[8 9]", "[0]"]);
  expect(coordinate(cluster, "status", "resume", "status")).toEqual(["[0]", "OK", "[]"]);
  expect(["exists a", "exists b", "hexists h f", "hexists h kept"].map(run)).toEqual(["0", "0", "0", "1"]);
});

test("other databases keep expiring, and one with an expired key cannot be suspended", () => {
  const cluster = new TestCluster(2);
  cluster.direct("set a 1 px 10");
  expect(coordinate(cluster, "suspend 1", "suspend 16")).toEqual(["OK", expect.stringMatching(/from 0 to 15/)]);
  cluster.clock.nowMs += 20;
  expect(coordinate(cluster, "suspend", "status")).toEqual([expect.stringMatching(/database 0 has keys/), "[1]"]);
  expect([cluster.direct("exists a"), cluster.run("exists a b")]).toEqual(["0", "0"]);
});

test("the suspension follows the keys in SWAPDB, and outlasts FLUSHALL", () => {
  const cluster = suspended();
  expect(coordinate(cluster, "suspend 0", "swapdb 0 3", "flushall", "status")).toEqual(["OK", "OK", "OK", "[3]"]);
});

test("a shard that has not applied an acknowledged RESUME serves no key, and does not mislead the coordinator", () => {
  const cluster = suspended();
  cluster.failures.set(groupId(2), (spec) => (spec === FINISH ? "CLUSTERDOWN" : undefined));
  expect(coordinate(cluster, "resume", parse(["exists", "b"]) as Parsed)).toEqual(["OK", "0"]);
  expect([cluster.direct("incr a"), cluster.direct("get a")]).toEqual([shown(CONFLICT), "waits"]);
});

test("a shard that had no slots adopts the state of the source", () => {
  const cluster = new TestCluster(2);
  const moveAllTo = (group: number): void => {
    cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(group) }]);
    cluster.finishMoves();
  };
  moveAllTo(1);
  coordinate(cluster, "suspend");
  cluster.direct("set a 1 pxat 5");
  moveAllTo(2);
  expect(cluster.direct("exists a")).toBe("1");
  coordinate(cluster, "resume");
  moveAllTo(1);
  expect(cluster.direct("exists a")).toBe("0");
});

test("a coordinator that reaches no shard does not report that expiry has resumed", () => {
  const cluster = suspended();
  for (const group of [1, 2]) cluster.failures.set(groupId(group), () => "CLUSTERDOWN");
  cluster.failOver();
  expect(coordinate(cluster, "status")).toEqual([expect.stringMatching(/CLUSTERDOWN/)]);
});
