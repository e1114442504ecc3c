import { expect, test } from "vitest";
import { hasMultiSlotFlag } from "../../base/index.ts";
import { errorReply, type Reply } from "../../execution/commands/index.ts";
import type { FakeClient, Shown } from "./testing/fake-client.ts";
import type { FakeNode } from "./testing/fake-node.ts";
import { world } from "./testing/world.ts";

const NO_LEADER = errorReply("CLUSTERDOWN", "The shard has no leader");
const LOST = errorReply("INDETERMINATE", "the outcome is not known");

/** `bar` is in the first shard, `foo` and `a` in the second. */
const two = (): { client: FakeClient; node: FakeNode } => world({ shards: 2 });

test("a command may use any slots of one shard, atomically", () => {
  const { client, node } = world();
  expect(client.ask("MSET", "foo", "1", "bar", "2")).toBe("OK");
  expect(client.ask("MGET", "foo", "none", "bar")).toEqual(["1", null, "2"]);
  expect(client.ask("MSETNX", "new", "1", "bar", "2")).toBe(0);
  expect(client.ask("RENAME", "foo", "other")).toBe("OK");
  expect(client.ask("DEL", "foo", "bar", "other")).toBe(2);
  expect(node.executed).toEqual(["mset", "mget", "msetnx", "rename", "del"]);
});

test("a transaction and its watched keys may use any slots of one shard", () => {
  const { client, another } = world();
  const run = (meanwhile: () => void): Shown => {
    client.ask("WATCH", "foo");
    client.ask("WATCH", "bar", "baz");
    meanwhile();
    client.ask("MULTI");
    client.ask("SET", "a", "1");
    client.ask("MSET", "b", "2", "c", "3");
    return client.ask("EXEC");
  };
  expect(run(() => another().ask("SET", "baz", "x"))).toBeNull();
  expect(client.ask("EXISTS", "a", "b", "c")).toBe(0);
  expect(run(() => undefined)).toEqual(["OK", "OK"]);
  expect(client.ask("EXISTS", "a", "b", "c")).toBe(3);
});

test("the keys of several WATCHes are each looked up in their own slot", () => {
  const { client, node } = world();
  const said: boolean[] = [];
  node.reply = ({ spec, slot }) => {
    if (spec.name === "exec") said.push(hasMultiSlotFlag(slot));
    return undefined;
  };
  for (const keys of [["foo"], ["foo", "bar"]]) {
    for (const key of keys) client.ask("WATCH", key);
    client.ask("MULTI");
    client.ask("GET", "foo");
    expect(client.ask("EXEC")).toEqual([null]);
  }
  expect(said).toEqual([false, true]);
});

test("a multi-shard command is split, and its replies are combined", () => {
  const { client, node } = two();
  expect(client.ask("MSET", "foo", "1", "bar", "2", "a", "3")).toBe("OK");
  expect(client.ask("MGET", "bar", "foo", "none", "a", "bar")).toEqual(["2", "1", null, "3", "2"]);
  expect(client.ask("EXISTS", "foo", "bar", "foo")).toBe(3);
  expect(client.ask("TOUCH", "foo", "bar", "none")).toBe(2);
  expect(client.ask("UNLINK", "foo", "bar")).toBe(2);
  expect(client.ask("DEL", "foo", "bar", "a")).toBe(1);
  expect(node.executed).toHaveLength(6 * 2);
});

test("each shard is told when its part of a command has keys in several slots", () => {
  const { client, node } = two();
  const said: boolean[] = [];
  node.reply = ({ slot }) => {
    said.push(hasMultiSlotFlag(slot));
    return undefined;
  };
  client.ask("MSET", "foo", "1", "bar", "2", "a", "3");
  expect(said).toEqual([true, false]);
});

test("commands pipelined around a multi-shard command keep their order", () => {
  const { client } = two();
  client.pipeline(
    ["SET", "foo", "1"],
    ["MGET", "foo", "bar"],
    ["SET", "foo", "2"],
    ["MGET", "foo", "bar"],
    ["GET", "foo"],
  );
  expect(client.take()).toEqual(["OK", ["1", null], "OK", ["2", null], "2"]);
});

test.each<[string, Reply | undefined, Reply | undefined, RegExp]>([
  ["neither", NO_LEADER, NO_LEADER, /^-CLUSTERDOWN The shard has no leader$/],
  ["one", undefined, NO_LEADER, /^-INDETERMINATE some shards have done their part, but shard 2 answered: CLUSTERDOWN/],
  ["perhaps one", NO_LEADER, LOST, /^-INDETERMINATE the outcome is not known$/],
])(
  "a multi-shard write is retryable only if it had no effect (%s of the shards executed it)",
  (_, first, second, error) => {
    const { client, node } = two();
    node.reply = ({ slot }) => (slot < 8192 ? first : second);
    expect(client.ask("MSET", "foo", "1", "bar", "2")).toMatch(error);
    expect(client.ask("DEL", "foo", "bar")).toMatch(error);
  },
);

test("a multi-shard read fails with the error of the shard that failed", () => {
  const { client, node } = two();
  node.reply = ({ slot }) => (slot < 8192 ? undefined : NO_LEADER);
  expect(client.ask("MGET", "foo", "bar")).toBe("-CLUSTERDOWN The shard has no leader");
});

test("WAIT covers each shard that a multi-shard command wrote to", () => {
  const { client, node } = two();
  const asked: number[] = [];
  node.holding = (group) => {
    asked.push(group);
    return { applied: 1, own: 1, matched: [1, 1] };
  };
  client.ask("MSET", "foo", "1", "bar", "2");
  expect(client.ask("WAIT", "1", "0")).toBe(2);
  expect(new Set(asked)).toEqual(new Set([1, 2]));
});
