import { describe, expect, test } from "vitest";
import { databaseOf, groupId, hashSlotOf, latin1Bytes } from "../../base/index.ts";
import { errorReply, slotOfKey, transactions } from "../../execution/commands/index.ts";
import type { Request } from "../../node/index.ts";
import type { FakeClient, Shown } from "./testing/fake-client.ts";
import type { FakeNode } from "./testing/fake-node.ts";
import { world } from "./testing/world.ts";

/** With three shards, the keys a, b and c are in three different ones. */
const cluster = { shards: 3 } as const;
const coordinated = (node: FakeNode): string[] => [...node.coordinated].map(({ spec }) => spec.name);
const lastCoordinated = (node: FakeNode): Request => [...node.coordinated].at(-1) as Request;

/** Runs a transaction whose commands are given as lines, and returns the reply to EXEC. */
function exec(client: FakeClient, ...lines: string[]): Shown {
  client.pipeline(["MULTI"], ...lines.map((line) => line.split(" ")), ["EXEC"]);
  return client.take().at(-1) as Shown;
}

test("a command goes to the coordinator only if its keys are in several shards", () => {
  const { node, client } = world(cluster);
  client.ask("SELECT", "2");
  client.ask("SET", "a", "1");
  expect(client.ask("RENAME", "a", "{a}x")).toBe("OK");
  expect(coordinated(node)).toEqual([]);
  expect(client.ask("RENAME", "{a}x", "b")).toBe("OK");
  expect(client.ask("EVAL", "return redis.call('GET', KEYS[2])", "2", "a", "b")).toBe("1");
  expect(coordinated(node)).toEqual(["rename", "eval"]);
  const { slot } = lastCoordinated(node);
  expect([databaseOf(slot), hashSlotOf(slot)]).toEqual([2, slotOfKey(latin1Bytes("a"))]);
});

test("the cluster port takes any keys only after SHERD.FORWARD", () => {
  const client = world(cluster).another(true);
  expect(client.ask("MSETNX", "a", "1", "b", "2")).toMatch(/^-CROSSSLOT/);
  expect(exec(client, "SET a 1", "SET b 2")).toMatch(/^-CROSSSLOT/);
  client.ask("SHERD.FORWARD");
  expect(client.ask("MSETNX", "a", "1", "b", "2")).toBe(1);
  expect(exec(client, "INCR a", "INCR b")).toEqual([2, 3]);
  client.ask("RESET");
  expect(client.ask("WATCH", "a", "b")).toMatch(/^-CROSSSLOT/);
});

test("a repeated SHERD.FORWARD does not wait for earlier writes, so they can share an entry", () => {
  const { node, another } = world({ ...cluster, manual: true });
  const client = another(true);
  client.pipeline(["SHERD.FORWARD"], ["INCR", "a"], ["SHERD.FORWARD"], ["INCR", "a"]);
  expect(node.waiting).toHaveLength(2);
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual(["OK", 1, "OK", 2]);
});

test("a connection switches between shards and coordinator only when it has nothing in flight", () => {
  const { node, client } = world({ ...cluster, manual: true });
  // After READONLY a read does not join others at the coordinator.
  client.ask("READONLY");
  client.pipeline(["SET", "c", "1"], ["COPY", "c", "a"], ["COPY", "a", "b"], ["GET", "b"], ["GET", "c"]);
  const rounds: string[][] = [];
  while (node.waiting.length > 0) {
    rounds.push(node.waiting.map(({ spec }) => spec.name));
    node.answerAll();
    node.iterate();
  }
  expect(rounds).toEqual([["set"], ["copy", "copy"], ["get", "get"]]);
  expect(client.take()).toEqual(["OK", 1, 1, "1", "1"]);
});

test("WAIT covers the coordinator and the shards that a coordinated write may have changed", () => {
  const { node, client } = world(cluster);
  const asked = (): number[] => {
    const groups: number[] = [];
    node.holding = (group) => {
      groups.push(group);
      return { applied: 1, own: 1, matched: [1, 1] };
    };
    expect(client.ask("WAIT", "2", "100")).toBe(2);
    return groups;
  };
  client.ask("MSETNX", "a", "1", "b", "2");
  expect(asked()).toEqual([1, 3, 4]);
  client.ask("EVAL", "return 1", "2", "a", "b");
  expect(asked()).toEqual([1, 2, 3, 4]);
});

describe("transactions", () => {
  test("WATCH reads each shard's versions there, and EXEC checks all of them", () => {
    const { node, client, another } = world(cluster);
    client.ask("MSET", "a", "1", "b", "2");
    for (const [changed, reply] of [
      ["b", null],
      ["a", null],
      ["other", ["OK"]],
    ] as const) {
      expect(client.ask("WATCH", "a", "b", "{a}x")).toBe("OK");
      another().ask("SET", changed, "x");
      expect(exec(client, "SET c 3")).toEqual(reply);
    }
    expect(coordinated(node)).toEqual(["exec", "exec", "exec"]);
  });

  test("separate WATCHes and commands in one shard stay off the coordinator, and in two shards do not", () => {
    const { node, client } = world(cluster);
    client.ask("WATCH", "a");
    expect(exec(client, "SET {a}x 1")).toEqual(["OK"]);
    expect(coordinated(node)).toEqual([]);
    expect([client.ask("WATCH", "a"), client.ask("WATCH", "b")]).toEqual(["OK", "OK"]);
    expect(exec(client)).toEqual([]);
    expect(exec(client, "MSET a 1 b 2")).toEqual(["OK"]);
    expect(coordinated(node)).toEqual(["exec", "exec"]);
  });

  test("a WATCH across shards waits for earlier writes, and watches nothing if one shard fails", () => {
    const { node, connections, client } = world({ ...cluster, manual: true });
    client.pipeline(["SET", "b", "1"], ["WATCH", "a", "b"]);
    expect(node.executed).toEqual(["set"]);
    node.answer();
    node.iterate();
    node.reply = ({ slot }) => (node.shardOf(slot) === groupId(1) ? errorReply("CLUSTERDOWN", "down") : undefined);
    node.answerAll();
    node.iterate();
    expect(client.take()).toEqual(["OK", "-CLUSTERDOWN down"]);
    expect([client.connection.usage.watched, connections.input.reservedBytes]).toEqual([0, 0]);
  });

  test("EXEC has the slot of the first key even if that key's command is invalid, because the session is there", () => {
    const { node, client } = world(cluster);
    const replies = exec(client, "INCRBY a 1.5", "SELECT 1", "SET b 2");
    expect(replies).toEqual([expect.stringMatching(/^-ERR value is not an integer/), "OK", "OK"]);
    expect(hashSlotOf(lastCoordinated(node).slot)).toBe(slotOfKey(latin1Bytes("a")));
    expect(client.ask("GET", "b")).toBe("2");
    expect(exec(client, "INCRBY a 1.5")).toHaveLength(1);
    expect(node.executed.filter((name) => name === transactions.write.name)).toHaveLength(1);
  });
});

describe("commands on all shards", () => {
  const SHA_OF_RETURN_1 = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";

  test("make their transaction go to the coordinator, also with one shard", () => {
    const { node, client } = world();
    expect(exec(client, "SET a 1", "SELECT 1", "DBSIZE", "SELECT 0", "KEYS *")).toEqual(["OK", "OK", 0, "OK", ["a"]]);
    client.pipeline(["MULTI"], ["SCRIPT", "LOAD", "return 1"], ["SCRIPT", "EXISTS", SHA_OF_RETURN_1], ["EXEC"]);
    expect(client.take().at(-1)).toEqual([SHA_OF_RETURN_1, [1]]);
    expect(coordinated(node)).toEqual(["exec", "exec"]);
  });

  test("SCRIPT LOAD and SCRIPT FLUSH also run on the coordinator if slots move meanwhile", () => {
    const { node, client } = world({ ...cluster, manual: true });
    const finish = (): Shown[] => {
      node.answerAll();
      node.iterate();
      return client.take();
    };
    client.pipeline(["SCRIPT", "LOAD", "return 1"]);
    expect([finish(), coordinated(node)]).toEqual([[SHA_OF_RETURN_1], []]);
    client.pipeline(["SCRIPT", "FLUSH"]);
    node.map = { ...node.map, reshard: { target: [], bytesPerSecond: 1 } };
    expect([finish(), coordinated(node)]).toEqual([["OK"], ["script|flush"]]);
    node.reply = (request) => (node.coordinated.has(request) ? errorReply("CLUSTERDOWN", "no leader") : undefined);
    client.pipeline(["SCRIPT", "LOAD", "return 1"]);
    expect(finish()).toEqual([expect.stringMatching(/^-INDETERMINATE some shards have the script/)]);
  });

  test("with invalid arguments fail at EXEC, and do not involve the coordinator", () => {
    const { node, client } = world(cluster);
    expect(exec(client, "FLUSHDB later", "SCRIPT FLUSH later", "SWAPDB x 1", "SET a 1")).toEqual([
      "-ERR syntax error",
      "-ERR SCRIPT FLUSH only support SYNC|ASYNC option",
      "-ERR invalid first DB index",
      "OK",
    ]);
    expect(coordinated(node)).toEqual([]);
  });

  test("cannot be queued on the cluster port, where FLUSHDB stays with the node's shards", () => {
    const { node, client, another } = world(cluster);
    const redirected = another(true);
    expect(exec(redirected, "DBSIZE")).toMatch(/^-EXECABORT/);
    expect(redirected.ask("FLUSHDB")).toBe("OK");
    expect(coordinated(node)).toEqual([]);
    client.ask("SELECT", "3");
    client.ask("FLUSHDB");
    expect([coordinated(node), databaseOf(lastCoordinated(node).slot)]).toEqual([["flushdb"], 3]);
  });
});

describe("SHERD.OPTION", () => {
  test("atomic-multi-key-commands overrides the cluster's setting until RESET", () => {
    const { node, client } = world(cluster);
    const isAtomic = (): boolean => {
      const before = node.coordinated.size;
      expect([client.ask("MSET", "a", "1", "b", "2"), client.ask("DEL", "a", "b", "c")]).toEqual(["OK", 2]);
      const shown = client.ask("SHERD.OPTION", "atomic-multi-key-commands");
      expect(node.coordinated.size - before).toBe(shown === "yes" ? 2 : 0);
      return shown === "yes";
    };
    expect(isAtomic()).toBe(false);
    client.ask("SHERD.OPTION", "ATOMIC-MULTI-KEY-COMMANDS", "YES");
    expect(isAtomic()).toBe(true);
    client.ask("SHERD.OPTION", "atomic-multi-key-commands", "default");
    expect(isAtomic()).toBe(false);
    client.ask("CONFIG", "SET", "atomic-multi-key-commands", "yes");
    expect(isAtomic()).toBe(true);
    client.ask("SHERD.OPTION", "atomic-multi-key-commands", "no");
    expect(isAtomic()).toBe(false);
    client.ask("RESET");
    expect(isAtomic()).toBe(true);
  });

  test("ordered-pipelines makes a command wait for those in flight to other shards", () => {
    const { node, client } = world({ ...cluster, manual: true });
    const startedAtOnce = (): number => {
      client.pipeline(["SET", "a", "1"], ["SET", "{a}x", "1"], ["SET", "b", "1"], ["GET", "c"]);
      const started = node.waiting.length;
      for (; node.waiting.length > 0; node.iterate()) node.answerAll();
      expect(client.take()).toHaveLength(4);
      return started;
    };
    expect(startedAtOnce()).toBe(4);
    client.ask("CONFIG", "SET", "ordered-pipelines", "yes");
    expect(startedAtOnce()).toBe(2);
    client.ask("SHERD.OPTION", "ordered-pipelines", "no");
    expect(startedAtOnce()).toBe(4);
  });

  test("rejects unknown names and values", () => {
    const { client } = world({ shards: 3 });
    expect(client.ask("SHERD.OPTION", "nothing", "yes")).toMatch(/^-ERR unknown option/);
    expect(client.ask("SHERD.OPTION", "ordered-pipelines", "1")).toMatch(/^-ERR the value must be/);
  });
});
