import { expect, test } from "vitest";
import { NEEDS_COORDINATOR } from "../../execution/commands/index.ts";
import { DEFERRED_BYTES_MAX } from "./deferred-commands.ts";
import type { FakeNode } from "./testing/fake-node.ts";
import { world } from "./testing/world.ts";

/** Each of the keys a, b and c is in another shard. */
const cluster = { manual: true, shards: 3 };
const commands = (text: string): string[][] => text.split("; ").map((line) => line.split(" "));
const waiting = (node: FakeNode): string[] => node.waiting.map(({ spec }) => spec.name);
const published = (node: FakeNode): string[] => node.published.map(({ message }) => message);

function settle(node: FakeNode): void {
  do {
    node.answerAll();
    node.iterate();
  } while (node.waiting.length > 0);
}

test.each([
  ["PING", "PONG"],
  ["ECHO x", "x"],
  ["TIME", [expect.any(String), expect.any(String)]],
  ["PUBLISH news x", 0],
  ["SPUBLISH news x", 0],
  ["ECHO", expect.stringMatching(/^-ERR wrong number/)],
])("%s does not hold the writes behind it, and replies in its place", (line, reply) => {
  const { node, client } = world(cluster);
  client.pipeline(...commands(`INCR a; ${line}; INCR a`));
  expect([waiting(node), client.take()]).toEqual([["incr", "incr"], []]);
  settle(node);
  expect(client.take()).toEqual([1, reply, 2]);
});

test("messages go out in their order, and only after all earlier writes, also escalated ones", () => {
  const { node, client } = world(cluster);
  client.pipeline(...commands("SET a 1; PUBLISH news 1; SET b 1; PUBLISH news 2; SET c 1; PUBLISH news 3"));
  node.answer(1);
  node.waiting.shift()?.complete(NEEDS_COORDINATOR);
  node.iterate();
  expect(published(node)).toEqual([]);
  node.answer();
  node.iterate();
  expect([waiting(node), published(node)]).toEqual([["set"], []]);
  settle(node);
  expect(published(node)).toEqual(["1", "2", "3"]);
});

test.each(["EVAL return(1) 1 a", "MULTI; EVAL return(1) 1 a; EXEC", "MULTI; INCR a; PUBLISH news 2; EXEC"])(
  "%s waits for an earlier message, which its own could overtake",
  (text) => {
    const { node, client } = world(cluster);
    client.pipeline(...commands(`SET a 1; PUBLISH news 1; ${text}`));
    expect(waiting(node)).toEqual(["set"]);
    node.answer();
    node.iterate();
    expect([waiting(node).length, published(node)]).toEqual([1, ["1"]]);
  },
);

test.each(["PUBLISH news 1; MULTI; INCR a; EXEC", "PING; EVAL return(1) 1 a"])("%s does not wait", (text) => {
  const { node, client } = world(cluster);
  client.pipeline(...commands(`SET a 1; ${text}`));
  expect(waiting(node)).toHaveLength(2);
});

test("a later transaction's SUBSCRIBE does not change the reply to PING", () => {
  const { node, client } = world(cluster);
  client.pipeline(...commands("SET a 1; PING; MULTI; SUBSCRIBE news; EXEC"));
  settle(node);
  expect(client.take().slice(0, 2)).toEqual(["OK", "PONG"]);
});

test("a message between writes is still published after its client has disconnected", () => {
  const { node, client } = world(cluster);
  client.pipeline(...commands("SET a 1; PUBLISH news 1; SET b 1; PUBLISH news 2"));
  client.close();
  node.iterate();
  node.answer();
  node.iterate();
  expect(published(node)).toEqual(["1"]);
  settle(node);
  expect(published(node)).toEqual(["1", "2"]);
});

test("a message is not published after its user has lost the channel", () => {
  const { node, client, another } = world(cluster);
  const admin = another();
  admin.ask("ACL", "SETUSER", "alice", "on", "nopass", "~*", "&*", "+@all");
  client.ask("AUTH", "alice", "x");
  client.pipeline(...commands("SET a 1; PUBLISH news 1"));
  admin.ask("ACL", "SETUSER", "alice", "resetchannels");
  settle(node);
  expect([client.take(), published(node)]).toEqual([["OK", expect.stringContaining("NOPERM")], []]);
});

test("CLIENT PAUSE holds a message that was deferred before it began", () => {
  const { node, client, another } = world(cluster);
  const admin = another();
  client.pipeline(...commands("SET a 1; PUBLISH news 1"));
  admin.ask("CLIENT", "PAUSE", "1000", "WRITE");
  settle(node);
  expect(published(node)).toEqual([]);
  admin.ask("CLIENT", "UNPAUSE");
  node.iterate();
  expect(client.take()).toEqual(["OK", 0]);
});

test("the deferred commands of a connection have a bounded size", () => {
  const { node, client } = world(cluster);
  const pair = [
    ["INCR", "a"],
    ["PUBLISH", "news", "x".repeat(0.4 * DEFERRED_BYTES_MAX)],
  ];
  client.pipeline(...pair, ...pair, ...pair, ...pair);
  expect(waiting(node)).toHaveLength(3);
  settle(node);
  expect(published(node)).toHaveLength(4);
});
