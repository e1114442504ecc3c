import { expect, test } from "vitest";
import { ORDERED_KEYS_MAX } from "../../base/index.ts";
import { NEEDS_COORDINATOR } from "../../execution/commands/index.ts";
import { world } from "./testing/world.ts";

/** The keys a, b and c are in three shards. d is in the shard of a, and f in that of b, but in other slots. */
function cluster(mode = "slot") {
  const { node, client, another } = world({ manual: true, shards: 3 });
  const admin = another();
  admin.ask("CONFIG", "SET", "ordered-pipelines", mode, "atomic-multi-key-commands", "yes");
  return {
    node,
    client,
    admin,
    send: (commands: string): void => client.pipeline(...commands.split("; ").map((it) => it.split(" "))),
    /** The requests that the node has. A star marks those at the coordinator. */
    running(): string {
      node.iterate();
      return node.waiting.map((it) => `${it.spec.name}${node.coordinated.has(it) ? "*" : ""}`).join(" ");
    },
    escalate: (): void => node.waiting.shift()?.complete(NEEDS_COORDINATOR),
    settle(): void {
      for (node.iterate(); node.waiting.length > 0; node.iterate()) node.answerAll();
    },
  };
}

test.each([
  ["INCR d; MSET a 1 b 1; INCR d; GET c", "incr mset* incr get"],
  ["INCR d; MULTI; INCR a; INCR b; EXEC; INCR f", "incr exec* incr"],
  ["INCR d; MGET a b; INCR f; INCR b", "incr observe.values observe.values incr"],
  ["INCR {b}1; MSET a 1 b 1", "incr"],
  ["MSET d 1 a 1; MSET b 1 a 1", "mset"],
  ["MULTI; INCR d; INCR a; EXEC; MSET b 1 a 1", "exec"],
  ["INCR b; SUNIONSTORE a c b", "incr"],
  ["INCR b; ZUNIONSTORE a 2 c b", "incr"],
  ["MSET a 1 b 1; INCR b; GET a; INCR c", "mset* incr* get* incr"],
  ["MSET a 1 b 1; WATCH c; WATCH d a", "mset* watch"],
  // A request that joins stays in order with its shard, and brings its further slots.
  ["MSET a 1 b 1; INCR d; INCR a", "mset* incr"],
  ["MSET a 1 b 1; INCR a; INCR d", "mset* incr*"],
  ["MSET a 1 b 1; MSET a 2 d 2; MGET c d", "mset* mset*"],
  // These may use any key.
  ["MSET a 1 b 1; EVAL return 1 c", "mset*"],
  ["EVAL return 1 c; MSET a 1 b 1", "eval"],
  ["EVAL return 2 a b; INCR c", "eval* incr*"],
  ["INCR c; SORT a BY w* STORE b", "incr"],
  ["INCR c; MULTI; INCR a; DBSIZE; EXEC", "incr"],
  ["INCR c; MULTI; INCR a; FLUSHALL; EXEC", "incr"],
  ["INCR c; MULTI; INCR a; EVAL return 1 b; EXEC", "incr"],
])("of `%s`, these start at once: %s", (commands, started) => {
  const { send, running } = cluster();
  send(commands);
  expect(running()).toBe(started);
});

test("a request with very many keys waits for all others", () => {
  const { send, running, node } = cluster();
  send(`INCR c; DEL a${" b".repeat(ORDERED_KEYS_MAX)}`);
  expect([running(), node.pathCounts.stalls.slot]).toEqual(["incr", 1]);
});

test("a transaction runs after an escalated write to its slot, and the write's shard waits too", () => {
  const { send, running, escalate } = cluster();
  send("INCR a; MSET a 1 b 1; INCR c; INCR d");
  escalate();
  expect(running()).toBe("incr* mset* incr");
});

test("EXEC waits for a write to a watched key", () => {
  const { send, running, settle } = cluster();
  send("SET c 1; WATCH c");
  settle();
  send("INCR c; MULTI; INCR a; INCR b; EXEC");
  expect(running()).toBe("incr");
});

test("a write waits for an answered read that may be repeated", () => {
  const { node, client, send, running, settle } = cluster();
  send("GET d; GET a; MSET a 1 b 1");
  node.answer(1);
  expect(running()).toBe("get");
  node.waiting[0]?.retried?.();
  settle();
  expect(client.take()).toEqual([null, null, "OK"]);
});

test("an escalated read can be repeated after a later transaction on other slots", () => {
  const { node, client, send, running, settle, escalate } = cluster();
  send("GET c; MSET a 1 b 1");
  escalate();
  node.answer();
  expect(running()).toBe("get*");
  node.postpone(0, 100);
  settle();
  expect(client.take()).toEqual([null, "OK"]);
});

test("after slots have moved, a request waits for all earlier ones", () => {
  const { node, send, running } = cluster();
  send("MSET a 1 b 1");
  node.ownerChanges += 1;
  send("INCR c");
  expect(running()).toBe("mset*");
});

test.each([
  ["no", "slot", "INCR a", "MSET a 5 b 5", "incr"],
  ["slot", "no", "MSET a 5 b 5", "HGETALL a", "mset*"],
])("a change from %s to %s waits for the requests in flight", (from, to, first, second, started) => {
  const { admin, client, send, running, settle } = cluster(from);
  send(first);
  admin.ask("CONFIG", "SET", "ordered-pipelines", to);
  send(second);
  expect(running()).toBe(started);
  settle();
  expect(client.take()).toHaveLength(2);
});

test("one connection can choose the mode, and only this option has the value", () => {
  const { client, admin, send, running } = cluster("no");
  client.ask("SHERD.OPTION", "ordered-pipelines", "SLOT");
  expect([client, admin].map((it) => it.ask("SHERD.OPTION", "ordered-pipelines"))).toEqual(["slot", "no"]);
  expect(client.ask("SHERD.OPTION", "atomic-multi-key-commands", "slot")).toMatch(/^-ERR the value must be/);
  send("MSET a 1 b 1; INCR c");
  expect(running()).toBe("mset* incr");
});

test("while the coordinator is saturated, only a connection with frequent transactions joins them", () => {
  const { node, send, running, settle } = cluster("no");
  node.isCoordinatorSaturated = true;
  const pair = "MSET a 1 b 1; INCR c";
  send(pair);
  expect([running(), node.pathCounts.stalls.saturated]).toEqual(["mset*", 1]);
  send(Array(30).fill(pair).join("; "));
  settle();
  send(pair);
  expect(running()).toBe("mset* incr*");
});
