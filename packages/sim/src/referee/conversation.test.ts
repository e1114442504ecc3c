import { createHash } from "node:crypto";
import { RespError, type RespValue } from "@sherd/client/protocol";
import { latin1Bytes } from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import { expect, test } from "vitest";
import { Harness } from "../harness.ts";
import { encode } from "../workload/index.ts";
import { World } from "../world/index.ts";
import { Conversation } from "./conversation.ts";
import { Referee } from "./referee.ts";

/** A healthy cluster whose start has long been over, and a connection whose replies the test makes up. */
function setUp() {
  const harness = new Harness(new World(1n), { shards: 2 });
  const referee = new Referee(harness.cluster);
  harness.cluster.start();
  harness.runFor(8_000);
  const conversation = new Conversation(referee, { host: "n1" });
  const send = (...commands: string[]): void => {
    for (const command of commands) conversation.onRequests(encode(command.split(" ")));
  };
  const fail = (error: string) => conversation.onReply(new RespError(error))!;
  return { harness, referee, conversation, send, fail };
}

const array = (kind: string, last: number): RespValue => [latin1Bytes(kind), latin1Bytes("channel"), last];

test("an error needs its evidence in the shard of its key, unless its pipeline needs more", () => {
  const { harness, referee, send, fail } = setUp();
  const [own, other] = harness.cluster.plan.shards.map(({ group }) => group);
  referee.note("group's messages lost", { group: other! });
  send("get b");
  const alone = fail("CLUSTERDOWN no leader");
  expect(alone.groups).toEqual([own]);
  expect(() => referee.require(alone)).toThrow("an error has a cause");
  send("get b", "dbsize");
  expect(() => referee.require(fail("CLUSTERDOWN no leader"))).not.toThrow();
});

test("an error has its evidence while all nodes are down", () => {
  const { harness, referee, send, fail } = setUp();
  send("dbsize");
  for (const { process } of harness.hosts) process?.crash("power");
  expect(referee.verdictOn(fail("CLUSTERDOWN no node serves")).isAllowed).toBe(true);
});

test("a session's stored error counts from the first attempt, and a retryable one from the last", () => {
  const { harness, send, fail } = setUp();
  const once = "sherd.once 1 5 5 set b 1";
  const firstMs = harness.world.nowMs;
  send(once);
  fail("INDETERMINATE unknown");
  harness.runFor(100);
  send(once, once);
  expect([fail("CLUSTERDOWN no leader").fromMs, fail("MISCONF full").fromMs]).toEqual([firstMs + 100, firstMs]);
});

test("INDETERMINATE in a session is allowed as soon as an election has begun", () => {
  const { harness, referee, send, fail } = setUp();
  const { group } = harness.cluster.plan.shards[0]!;
  const isAllowed = (): boolean => referee.verdictOn({ ...fail("INDETERMINATE unknown"), groups: [group] }).isAllowed;
  send("sherd.once 1 5 5 set b 1", "sherd.once 1 6 5 set b 1");
  expect(isAllowed()).toBe(false);
  const leader = harness.leaderOf(group);
  const successor = harness.others(leader)[0]!.node!.replicaOf(group)!;
  const { term } = successor;
  leader.process!.run(() => {
    leader.node!.raft.transferLeader(group, successor.id);
    leader.node!.env.requestIteration();
  });
  harness.world.run(harness.world.nowMs + 1_000, () => successor.term > term);
  expect([successor.term, successor.leads]).toEqual([term + 1, false]);
  expect(isAllowed()).toBe(true);
});

test("SESSIONUNKNOWN after a move is allowed only for a small base or for another slot than the session's", () => {
  const { harness, referee, conversation, send, fail } = setUp();
  const { handovers, plan } = harness.cluster;
  let opened = 0;
  const open = (key: string, base: number): string => {
    opened += 1;
    send(`sherd.open ${key} ${base}`);
    conversation.onReply(opened);
    harness.runFor(1);
    return `sherd.once ${opened} ${base + 1} ${base + 1}`;
  };
  const openAll = () => ({ smallB: open("b", 1), smallC: open("c", 1), b: open("b", 2 ** 32), c: open("c", 2 ** 32) });
  // The keys b and c are in the same shard, until b moves.
  const before = openAll();
  const slot = slotOfKey(latin1Bytes("b"));
  const [source, destination] = [plan.shards[0]!.group, plan.shards[1]!.group];
  handovers.all.push({ range: { from: slot, to: slot }, source, destination, moment: harness.world.moment() });
  harness.runFor(1);
  const after = openAll();
  const isAllowed = (): boolean => referee.verdictOn(fail("SESSIONUNKNOWN the session is not open here")).isAllowed;
  for (const [once, key, expected] of [
    [before.smallB, "b", true],
    [before.smallC, "c", false],
    [after.smallB, "b", false],
    [before.b, "b", false],
    [before.b, "c", false],
    [after.b, "c", true],
    [after.c, "b", true],
    [after.c, "c", false],
  ] as const) {
    send(`${once} incr ${key}`, "multi", "ping", `incr ${key}`, "incr a", `${once} exec`);
    const alone = isAllowed();
    for (const reply of ["OK", "QUEUED", "QUEUED", "QUEUED"]) conversation.onReply(reply);
    expect([alone, isAllowed()], `${once} on ${key}`).toEqual([expected, expected]);
  }
});

test("NOSCRIPT is allowed only until a node has acknowledged the script", () => {
  const { harness, referee, conversation, send, fail } = setUp();
  const call = `evalsha ${createHash("sha1").update("return(1)").digest("hex")} 0`;
  send(call);
  expect(referee.verdictOn(fail("NOSCRIPT no script")).isAllowed).toBe(true);
  send("eval return(1) 0");
  conversation.onReply(1);
  harness.runFor(1);
  send(call);
  expect(referee.verdictOn(fail("NOSCRIPT no script")).isAllowed).toBe(false);
});

test("a client is a subscriber from its SUBSCRIBE until its last subscription has ended", () => {
  const { conversation, send } = setUp();
  send("subscribe channel");
  expect(conversation.onClosed().isSubscribed).toBe(true);
  conversation.onReply(array("subscribe", 1));
  expect(conversation.isPush(array("message", 0))).toBe(true);
  send("unsubscribe channel");
  expect(conversation.onClosed().isSubscribed).toBe(true);
  conversation.onReply(array("unsubscribe", 0));
  expect(conversation.onClosed().isSubscribed).toBe(false);
});

test("FLUSHALL can explain a lost write until its reply, and for good if its outcome is unknown", () => {
  const { harness, referee, conversation, send, fail } = setUp();
  const mayLoseWrite = (): boolean => {
    harness.runFor(1);
    return referee.verdictOn({ anomaly: "lost write", fromMs: harness.world.nowMs, untilMs: Infinity }).isAllowed;
  };
  send("flushall");
  expect(mayLoseWrite()).toBe(true);
  conversation.onReply("OK");
  expect(mayLoseWrite()).toBe(false);
  send("flushall");
  fail("INDETERMINATE unknown");
  expect(mayLoseWrite()).toBe(true);
});
