import { expect, test } from "vitest";
import { groupId } from "../../base/index.ts";
import { array, integer, NEEDS_COORDINATOR, NIL, observing } from "../../execution/commands/index.ts";
import { encodeKeyOffer, KEY_WAIT } from "../../execution/state-machine/index.ts";
import { editMap } from "../../replication/cluster/index.ts";
import { withMovedSlots } from "../../replication/cluster/layout.ts";
import type { FakeNode } from "./testing/fake-node.ts";
import { world } from "./testing/world.ts";

/** The first shard has the keys b (slot 3300) and c (slot 7365), and the second has a (slot 15495). */
const cluster = { manual: true, shards: 2 } as const;

function moveC(node: FakeNode): void {
  node.map = withMovedSlots(node.map, [{ from: 7_000, to: 7_999, group: groupId(2), epoch: 2 }]);
  node.map = { ...node.map, version: node.map.version + 1 };
  node.ownerChanges += 1;
}

function answerAll(node: FakeNode): void {
  do {
    node.answerAll();
    node.iterate();
  } while (node.waiting.length > 0);
}

const waiting = (node: FakeNode): string[] =>
  node.waiting.map((request) => `${node.coordinated.has(request) ? "*" : ""}${request.spec.name}`);

test("a write for a slot's new owner waits for the write that the former owner refuses", () => {
  const { node, client } = world(cluster);
  client.send("APPEND", "c", "1");
  moveC(node);
  client.send("APPEND", "c", "2");
  expect(waiting(node)).toEqual(["append"]);
  node.waiting.shift()?.complete(NEEDS_COORDINATOR);
  node.iterate();
  expect(waiting(node)).toEqual(["*append"]);
  client.send("GET", "c");
  answerAll(node);
  expect(client.take()).toEqual([1, 2, "12"]);
});

test("DBSIZE counts each key once if slots move while it runs", () => {
  const { node, client } = world(cluster);
  client.pipeline(["SET", "a", "1"], ["SET", "b", "1"], ["SET", "c", "1"]);
  answerAll(node);
  node.map = { ...node.map, reshard: { target: [], bytesPerSecond: 1, slots: 0 } };
  client.send("DBSIZE");
  node.answer();
  moveC(node);
  client.send("DBSIZE");
  answerAll(node);
  expect(client.take()).toEqual(["OK", "OK", "OK", 3, 3]);
});

test("an atomic MGET goes to the coordinator if a shard refuses its part, or if slots move between its rounds", () => {
  for (const disturb of [moveC, (node: FakeNode) => node.waiting.shift()?.complete(NEEDS_COORDINATOR)]) {
    const { node, client } = world(cluster);
    node.map = { ...node.map, settings: { atomicMultiKeyCommands: true } };
    client.send("MGET", "a", "c");
    expect(node.waiting.map(({ spec }) => spec)).toEqual([observing.values, observing.values]);
    disturb(node);
    for (const part of node.waiting.splice(0)) part.complete(array([integer(2), integer(1), integer(0), array([NIL])]));
    expect(waiting(node)).toEqual(["*mget"]);
    answerAll(node);
    expect(client.take()).toEqual([[null, null]]);
  }
});

test("a blocked client whose keys are now in two shards waits at both", () => {
  const { node, client } = world(cluster);
  const pollsOf = (): unknown[] =>
    node.waiting.filter(({ spec }) => spec === KEY_WAIT).map(({ slot }) => node.shardOf(slot));
  client.send("BLPOP", "b", "c", "0");
  node.answer();
  expect(pollsOf()).toEqual([1]);
  moveC(node);
  node.waiting.shift()?.complete(encodeKeyOffer({ at: 1, countMax: 1 }));
  node.answer();
  expect(pollsOf()).toEqual([1, 2]);
});

test("FLUSHALL is refused on the cluster port while slots move", () => {
  const { node, client, another } = world({ ...cluster, manual: false });
  client.ask("SET", "a", "1");
  node.map = { ...node.map, reshard: { target: [], bytesPerSecond: 1, slots: 0 } };
  expect(another(true).ask("FLUSHALL")).toMatch(/^-TRYAGAIN Slots are moving/);
  expect(client.ask("GET", "a")).toBe("1");
});

test("a cluster client that opens a session after a move is redirected once, so that it reads the map", () => {
  const { node, another } = world({ ...cluster, manual: false });
  node.reply = () => integer(7);
  const early = another(true);
  moveC(node);
  const open = (client: typeof early) => client.ask("SHERD.OPEN", "c", "5");
  expect([early, early, another(true)].map(open)).toEqual([expect.stringMatching(/^-MOVED 7365 .*:7379$/), 7, 7]);
});

test("WAIT does not wait for a shard that has been removed since the connection wrote to it", () => {
  const { node, client } = world({ ...cluster, manual: false });
  client.ask("SET", "a", "1");
  const merged = withMovedSlots(node.map, [{ from: 0, to: 16_383, group: groupId(1), epoch: 2 }]);
  node.map = editMap(merged, { expected: merged.version, removeShard: groupId(2) }, merged.version + 1);
  expect(client.ask("WAIT", "0", "0")).toEqual(expect.any(Number));
});

test("SCAN with SHARDS ALL covers the shards that other nodes lead, also on the cluster port", () => {
  const { node, client, another } = world({ ...cluster, manual: false });
  client.ask("SET", "a", "1");
  node.leaderOf = () => ({ node: "other" }) as unknown as ReturnType<FakeNode["leaderOf"]>;
  node.isUp = () => true;
  expect(another(true).ask("SCAN", "0")).toEqual(["0", []]);
  expect(another(true).ask("SCAN", "0", "SHARDS", "ALL")).toEqual(["0", ["a"]]);
});

test("a WATCH that the former owner of its slot escalates still guards the transaction", () => {
  const { node, client, another } = world(cluster);
  const other = another();
  client.send("WATCH", "c");
  moveC(node);
  node.waiting.shift()?.complete(NEEDS_COORDINATOR);
  answerAll(node);
  other.send("SET", "c", "theirs");
  answerAll(node);
  client.pipeline(["MULTI"], ["SET", "c", "mine"], ["EXEC"], ["GET", "c"]);
  answerAll(node);
  expect(client.take()).toEqual(["OK", "OK", "QUEUED", null, "theirs"]);
});

test.each([[["c"]], [["c", "a"]]])("after READONLY, reads go to leaders once WATCH %j has been escalated", (keys) => {
  const { node, client } = world(cluster);
  client.pipeline(["READONLY"], ["WATCH", ...keys]);
  node.waiting.shift()?.complete(NEEDS_COORDINATOR);
  answerAll(node);
  client.send("GET", "c");
  expect(node.waiting.map(({ allowStale }) => allowStale)).toEqual([false]);
  answerAll(node);
  client.pipeline(["UNWATCH"], ["GET", "c"]);
  expect(node.waiting.map(({ allowStale }) => allowStale)).toEqual([true]);
});

test("after READONLY, a read that was pipelined behind an escalated WATCH is repeated on the leader", () => {
  const { node, client } = world(cluster);
  client.pipeline(["READONLY"], ["WATCH", "b", "c"], ["GET", "b"]);
  expect(node.waiting.map(({ allowStale }) => allowStale)).toEqual([true, true]);
  node.waiting.shift()?.complete(NEEDS_COORDINATOR);
  node.answer();
  node.iterate();
  node.answer();
  node.iterate();
  expect(waiting(node)).toEqual(["get"]);
  expect(node.waiting[0]?.allowStale).toBe(false);
});
