import { expect, test } from "vitest";
import {
  array,
  bulk,
  CONFLICT,
  errorReply,
  INDETERMINATE,
  integer,
  isLoggedRead,
  NEEDS_COORDINATOR,
  READ_OVER_LIMITS,
} from "../../execution/commands/index.ts";
import { SHARD_RUNS_MIN } from "../dispatch/scripts/script-routes.ts";
import { ORDINARY_READS } from "./requests/read-costs.ts";
import { FakeClient } from "./testing/fake-client.ts";
import type { FakeNode } from "./testing/fake-node.ts";
import { infoOf, type World, world } from "./testing/world.ts";

/** Each of the keys a, b and c is in another shard. */
function cluster(): World {
  const it = world({ manual: true, shards: 3 });
  return it;
}

const paths = (node: FakeNode): string[] =>
  node.waiting.map(
    (it) => `${isLoggedRead(it.spec) ? "logged " : ""}${it.spec.name}${node.coordinated.has(it) ? " coordinated" : ""}`,
  );

function step(node: FakeNode): void {
  node.answerAll();
  node.iterate();
}

test("a read behind a write to its shard is logged, and counts as a read", () => {
  const { node, client } = cluster();
  client.ask("CONFIG", "RESETSTAT");
  client.pipeline(["SET", "a", "1"], ["GET", "a"], ["GET", "b"], ["SET", "a", "2"]);
  expect(paths(node)).toEqual(["set", "logged get", "get", "set"]);
  expect(node.waiting[1]?.pipelineId).toBe(node.waiting[0]?.pipelineId);
  step(node);
  expect(client.take()).toEqual(["OK", "1", null, "OK"]);
  expect(infoOf(client.ask("INFO", "commandstats"))["cmdstat_get"]).toMatch(/^calls=2,/);
});

test("a read waits for logged reads once the writes have completed, and is not logged itself", () => {
  const { node, client } = cluster();
  client.pipeline(["SET", "a", "1"], ["GET", "a"]);
  node.answer();
  client.send("GET", "a");
  expect(paths(node)).toEqual(["logged get"]);
  step(node);
  expect(paths(node)).toEqual(["get"]);
});

test.each([
  [
    "describes a replica",
    [
      ["SET", "a", "1"],
      ["OBJECT", "IDLETIME", "a"],
    ],
  ],
  ["follows READONLY", [["READONLY"], ["SET", "a", "1"], ["GET", "a"]]],
  [
    "follows a write in the client's session",
    [
      ["SHERD.ONCE", "1", "1", "1", "SET", "a", "1"],
      ["GET", "a"],
    ],
  ],
])("a read that %s waits for the write", (_, commands) => {
  const { node, client } = cluster();
  client.pipeline(...commands);
  expect(paths(node)).toEqual(["set"]);
});

test("a write in the client's session waits for logged reads", () => {
  const { node, client } = cluster();
  client.pipeline(["SET", "a", "1"], ["GET", "a"], ["SHERD.ONCE", "1", "1", "1", "INCR", "a"]);
  expect(paths(node)).toEqual(["set", "logged get"]);
});

test("no request changes its path after a large reply", () => {
  const { node, client } = cluster();
  client.pipeline(["SET", "a", "x".repeat(200_000)]);
  step(node);
  client.pipeline(["GET", "a"]);
  step(node);
  client.pipeline(["SET", "c", "1"], ["GET", "c"]);
  expect(paths(node)).toEqual(["set"]);
});

test("a logged read is never INDETERMINATE", () => {
  const { node, client } = cluster();
  client.pipeline(["SET", "a", "1"], ["GET", "a"]);
  for (const request of node.waiting.splice(0)) request.complete(INDETERMINATE);
  node.iterate();
  expect(client.take()).toEqual([expect.stringMatching(/^-INDETERMINATE/), expect.stringMatching(/^-CLUSTERDOWN/)]);
});

test("CLIENT PAUSE WRITE does not hold a logged read", () => {
  const { node, client, another } = cluster();
  const admin = another();
  client.send("SET", "a", "1");
  admin.ask("CLIENT", "PAUSE", "1000", "WRITE");
  client.send("GET", "a");
  expect(paths(node)).toEqual(["set", "logged get"]);
});

test("an escalated logged read runs as an ordinary read, before the writes behind it", () => {
  const { node, client } = cluster();
  client.pipeline(["SET", "a", "1"], ["GET", "a"], ["SET", "a", "2"]);
  node.answer();
  for (const request of node.waiting.splice(0)) request.complete(NEEDS_COORDINATOR);
  node.iterate();
  expect(paths(node)).toEqual(["get coordinated"]);
  step(node);
  step(node);
  expect(client.take()).toEqual(["OK", "1", "OK"]);
});

test("requests join a cross-shard request, and later ones return to the shards after all of them", () => {
  const { node, client } = cluster();
  client.pipeline(["MSETNX", "a", "1", "b", "1"], ["SET", "c", "1"], ["GET", "a"]);
  expect(paths(node)).toEqual(["msetnx coordinated", "set coordinated", "logged get coordinated"]);
  node.answer();
  client.send("SET", "c", "2");
  expect(paths(node)).toEqual(["set coordinated", "logged get coordinated"]);
  step(node);
  expect(paths(node)).toEqual(["set"]);
});

test("with ordered-pipelines, a deep pipeline goes to the coordinator, and short ones return to the shards", () => {
  const { node, client } = cluster();
  client.ask("SHERD.OPTION", "ordered-pipelines", "yes");
  const sets = (count: number): string[][] =>
    Array.from({ length: count }, (_, at) => ["SET", "abc"[at % 3] ?? "", "1"]);
  const run = (count: number): string[] => {
    const rounds: string[] = [];
    for (client.pipeline(...sets(count)); node.waiting.length > 0; step(node))
      rounds.push(`${node.waiting.length} ${paths(node)[0]}`);
    return rounds;
  };
  expect(run(3)).toEqual(["1 set", "1 set", "1 set"]);
  expect(run(30)).toEqual(["1 set", "1 set", "1 set", "1 set", "26 set coordinated"]);
  expect(run(30)).toEqual(["30 set coordinated"]);
  for (let left = 3; left > 0; left -= 1) run(2);
  expect(run(2)).toEqual(["1 set", "1 set"]);
});

test("with ordered-pipelines, a new connection that keeps waiting in one shard does not use the coordinator", () => {
  const { node, connections } = cluster();
  const client = new FakeClient(connections, false);
  client.ask("SHERD.OPTION", "ordered-pipelines", "yes");
  const commands = Array.from({ length: 20 }, (_, at) => (at % 2 === 0 ? ["SET", "a", "1"] : ["BF.DEBUG", "a"]));
  const taken: string[] = [];
  for (client.pipeline(...commands); node.waiting.length > 0; step(node)) taken.push(...paths(node));
  expect(taken).toEqual(commands.map(([name]) => name?.toLowerCase()));
});

test("MGETs over several shards are in flight together, and take effect in order even if one is retried", () => {
  const { node, client } = cluster();
  client.ask("SHERD.OPTION", "atomic-multi-key-commands", "yes");
  /** Answers both parts of a round, starting at `position`. The keys were last changed at the LSN `lastChange`. */
  const observe = (position: number, lastChange = 0): void => {
    const reply = array([integer(10), integer(lastChange), integer(0), array([])]);
    for (const request of node.waiting.splice(position, 2)) request.complete(reply);
    node.iterate();
  };
  const rounds = (): string[] => paths(node).filter((_, at) => at % 2 === 0);
  client.pipeline(["GET", "a"], ["MGET", "a", "b"], ["MGET", "b", "c"]);
  expect(paths(node)).toEqual(["get"]);
  step(node);
  observe(2);
  expect(rounds(), "the later one waits with its second round").toEqual(["observe.values"]);
  observe(0);
  expect(rounds()).toEqual(["observe.confirm", "observe.confirm"]);
  observe(2);
  observe(0, 10);
  observe(0);
  observe(0);
  expect([client.take().length, rounds()], "the later one is repeated").toEqual([2, ["observe.values"]]);
});

test("pipelined MGETs of large values are repeated, instead of filling the node's memory and failing", () => {
  const { node, client } = cluster();
  const MIB = 1024 * 1024;
  client.ask("SHERD.OPTION", "atomic-multi-key-commands", "yes");
  const observed = (bytes: number) =>
    array([integer(10), integer(0), integer(1), array([bulk(new Uint8Array(bytes))])]);
  const [large, small] = [observed(5 * MIB), observed(1)];
  client.pipeline(...Array.from({ length: 40 }, () => ["MGET", "a", "b"]));
  expect(node.waiting).toHaveLength(80);
  // The oldest read gets its values last.
  for (const request of node.waiting.splice(2).reverse()) request.complete(large);
  expect(node.admission.replies.bytes).toBeLessThanOrEqual(16 * MIB);
  for (; node.waiting.length > 0; node.iterate()) for (const request of node.waiting.splice(0)) request.complete(small);
  expect(client.take()).toEqual(Array(40).fill(["\0", "\0"]));
  expect(node.admission.replies.bytes).toBe(0);
});

test("a new script may exceed the coordinator's limits, so it waits and runs on its shard", () => {
  const { node, client } = cluster();
  client.pipeline(["MSETNX", "a", "1", "b", "1"], ["EVAL", "return 1", "1", "c"]);
  expect(paths(node)).toEqual(["msetnx coordinated"]);
  step(node);
  expect(paths(node)).toEqual(["eval"]);
});

test("a joined write beyond the limits returns to its shard, even if it meets a lock there, before the next write", () => {
  const { node, client } = cluster();
  const pipeline = [
    ["MSETNX", "a", "1", "b", "1"],
    ["LREM", "c", "0", "x"],
    ["SET", "c", "1"],
  ];
  client.pipeline(...pipeline);
  expect(paths(node)).toEqual(["msetnx coordinated", "lrem coordinated", "set coordinated"]);
  for (const [at, reply] of [integer(1), READ_OVER_LIMITS, CONFLICT].entries()) node.waiting[at]?.complete(reply);
  node.waiting.length = 0;
  node.coordinated.clear();
  node.iterate();
  expect(paths(node)).toEqual(["lrem"]);
  node.waiting.shift()?.complete(CONFLICT);
  node.iterate();
  // This step answers the question whether the shard holds locks.
  step(node);
  expect(paths(node)).toEqual(["lrem"]);
  step(node);
  expect(paths(node)).toEqual(["set coordinated"]);
  step(node);
  client.pipeline(...pipeline);
  expect(paths(node), "the command does not join for a while").toEqual(["msetnx coordinated"]);
});

test.each(["$", ".", "$.a[0]"])("JSON.SET at %s joins a cross-shard request", (path) => {
  const { node, client } = cluster();
  client.pipeline(["MSETNX", "a", "1", "b", "1"], ["JSON.SET", "c", path, "{}"]);
  expect(paths(node)).toEqual(["msetnx coordinated", "json.set coordinated"]);
});

test("a frequent script joins a cross-shard request", () => {
  const { node, client } = cluster();
  const script = ["EVAL", "return 1", "1", "c"];
  client.pipeline(...Array.from({ length: SHARD_RUNS_MIN }, () => script));
  for (; node.waiting.length > 0; node.iterate())
    for (const request of node.waiting.splice(0)) request.complete(integer(1));
  client.pipeline(["MSETNX", "a", "1", "b", "1"], script);
  expect(paths(node)).toEqual(["msetnx coordinated", "eval coordinated"]);
});

test("an escalated logged read runs although a full disk has rejected the write behind it", () => {
  const { node, client } = cluster();
  client.pipeline(["SET", "a", "1"], ["GET", "a"], ["SET", "a", "2"]);
  node.answer();
  const [read, write] = node.waiting.splice(0);
  read?.complete(NEEDS_COORDINATOR);
  write?.complete(errorReply("MISCONF", "full"));
  node.iterate();
  step(node);
  step(node);
  expect(client.take()).toEqual(["OK", "1", "-MISCONF full"]);
});

test("a read beyond the limits is repeated on its shard, and its command stays out of the log for a while", () => {
  const { node, client } = cluster();
  const [set, read] = [
    ["SET", "a", "1"],
    ["GETRANGE", "a", "0", "-1"],
  ] as [string[], string[]];
  client.pipeline(set, read, ["SET", "a", "2"]);
  node.answer();
  for (const [at, request] of node.waiting.splice(0).entries())
    request.complete(at === 0 ? READ_OVER_LIMITS : CONFLICT);
  node.iterate();
  // The first step answers the question whether the shard holds locks.
  step(node);
  expect(paths(node)).toEqual(["getrange"]);
  while (node.waiting.length > 0) step(node);
  expect(client.take()).toEqual(["OK", "1", "OK"]);
  const isLogged = (command: string[]): boolean => {
    client.pipeline(set, command);
    const { length } = node.waiting;
    while (node.waiting.length > 0) step(node);
    return length === 2;
  };
  expect(isLogged(["BITCOUNT", "a"])).toBe(true);
  expect(Array.from({ length: ORDINARY_READS }, () => isLogged(read)).indexOf(true)).toBe(ORDINARY_READS - 1);
});

test("a read that the coordinator escalates fails if a later write has run, as after a change of coordinator", () => {
  const { node, client } = cluster();
  client.pipeline(["MSETNX", "a", "1", "b", "1"], ["GETRANGE", "a", "0", "-1"], ["SET", "a", "2"]);
  node.answer();
  node.waiting.shift()?.complete(READ_OVER_LIMITS);
  step(node);
  step(node);
  expect(client.take()).toEqual([1, expect.stringMatching(/^-TRYAGAIN/), "OK"]);
});

const READ_TRANSACTION = [["MULTI"], ["GET", "a"], ["TTL", "a"], ["EXEC"]];

test("a logged transaction is a read to CLIENT PAUSE WRITE and in its errors", () => {
  const { node, client, another } = cluster();
  const admin = another();
  client.send("SET", "a", "1");
  admin.ask("CLIENT", "PAUSE", "1000", "WRITE");
  client.pipeline(...READ_TRANSACTION);
  expect(paths(node)).toEqual(["set", "logged exec"]);
  for (const request of node.waiting.splice(0)) request.complete(INDETERMINATE);
  node.iterate();
  expect(client.take().at(-1)).toMatch(/^-CLUSTERDOWN/);
});

test("a read-only transaction is not logged among reads", () => {
  const { node, client } = cluster();
  client.pipeline(["GET", "a"], ...READ_TRANSACTION);
  expect(paths(node)).toEqual(["get", "exec"]);
});
