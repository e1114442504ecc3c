import fc from "fast-check";
import { expect, test } from "vitest";
import { CONNECTION_OUTPUT_BYTES_MAX } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import {
  CONFLICT,
  err,
  errorReply,
  isWrite,
  NEEDS_COORDINATOR,
  OK,
  READ_OVER_LIMITS,
} from "../../execution/commands/index.ts";
import { encodeKeyOffer, KEY_WAIT, NO_PIPELINE } from "../../execution/state-machine/index.ts";
import type { Request } from "../../node/index.ts";
import type { InFlightRequest } from "./requests/index.ts";
import type { FakeClient } from "./testing/fake-client.ts";
import type { FakeNode } from "./testing/fake-node.ts";
import { type World, world } from "./testing/world.ts";

/** Each of the keys a, b and c is in another shard. */
const cluster = { manual: true, shards: 3 } as const;
const NO_LEADER = errorReply("CLUSTERDOWN", "The shard has no leader");
const READ = "return redis.call('GET', KEYS[1])";

function settle(node: FakeNode): void {
  do {
    node.answerAll();
    node.iterate();
    node.iterate();
  } while (node.waiting.length > 0);
}

const escalate = (node: FakeNode): void => node.waiting.shift()?.complete(NEEDS_COORDINATOR);

function runNow(node: FakeNode, client: FakeClient, ...args: string[]): void {
  client.send(...args);
  node.answer(node.waiting.length - 1);
}

function asAlice(keys = "~*"): World & { readonly admin: FakeClient } {
  const it = world(cluster);
  const admin = it.another();
  admin.ask("ACL", "SETUSER", "alice", "on", "nopass", keys, "&*", "+@all");
  it.client.ask("AUTH", "alice", "x");
  return { ...it, admin };
}

const READS = [[["GET", "a"]], [["WATCH", "a"]], [["EVAL_RO", READ, "1", "a"]], [["MULTI"], ["GET", "a"], ["EXEC"]]];
const OTHERS = ["SUNION a c", "MSETNX a 1 c 1", "BITCOUNT a", "UNWATCH", "READONLY", "PING", "PUBLISH c m"].map(
  (line) => [line.split(" ")],
);
const WRITES = [[["SET", "a", "1"]], [["EVAL", READ, "1", "a"]], [["MULTI"], ["SET", "a", "1"], ["EXEC"]]];

test.each([
  ...[...READS, ...WRITES, [["SHERD.OPEN", "a", "1"]]].map((commands) => ["held", commands] as const),
  ...[...READS, ...WRITES].map((commands) => ["escalated", commands] as const),
  ...READS.map((commands) => ["postponed", commands] as const),
])("a request that is %s is not sent after its user has lost the key: %j", (detour, commands) => {
  // With ~a the user is restricted, so scripts are rewritten.
  for (const keys of ["~*", "~a"]) {
    const { node, connections, client, admin } = asAlice(keys);
    if (detour === "held") admin.ask("CLIENT", "PAUSE", "1000");
    client.pipeline(...commands);
    if (detour === "escalated") escalate(node);
    if (detour === "postponed") node.postpone(0, 100);
    admin.ask("CLIENT", "UNPAUSE");
    admin.ask("ACL", "SETUSER", "alice", "resetkeys");
    node.iterate();
    expect(client.take().at(-1)).toEqual(expect.stringContaining("NOPERM"));
    expect([node.waiting.length, connections.requestsInFlight, connections.input.reservedBytes]).toEqual([0, 0, 0]);
  }
});

test("after READONLY, reads go to leaders if a WATCH is escalated only when it is repeated", () => {
  const { node, client } = world(cluster);
  client.pipeline(["READONLY"], ["GET", "a"], ["WATCH", "a"]);
  node.answer(1);
  node.waiting[0]?.retried?.();
  node.answer();
  node.iterate();
  escalate(node);
  settle(node);
  client.send("GET", "a");
  expect(node.waiting.map(({ allowStale }) => allowStale)).toEqual([false]);
});

test("a WATCH that fails while the client's output buffer is full does not reply OK", () => {
  const { node, client } = world(cluster);
  client.send("WATCH", "a");
  client.pendingBytes = CONNECTION_OUTPUT_BYTES_MAX;
  client.connection.onIterationEnd();
  node.waiting.shift()?.complete(NO_LEADER);
  client.catchUp();
  settle(node);
  expect([client.take(), client.connection.usage.watched]).toEqual([[expect.stringMatching(/^-CLUSTERDOWN/)], 0]);
});

test.each([true, false])("WRONGTYPE is not older than an earlier read (it arrives before the retry: %s)", (isEarly) => {
  const { node, client, another } = world(cluster);
  const other = another();
  runNow(node, other, "RPUSH", "a", "x");
  client.pipeline(["GET", "a"], ["GET", "a"]);
  if (isEarly) node.answer(1);
  node.waiting[0]?.retried?.();
  if (!isEarly) node.answer(1);
  runNow(node, other, "SET", "a", "new");
  settle(node);
  expect(client.take()).toEqual(["new", "new"]);
});

test("a write to another shard waits for a read-only script as long as the script may be repeated", () => {
  const { node, client, another } = world(cluster);
  const other = another();
  const script = "return redis.call('GET', redis.call('GET', KEYS[1]) or KEYS[1])";
  client.pipeline(["GET", "a"], ["EVAL_RO", script, "1", "a"], ["SET", "b", "later"]);
  node.answer(1);
  node.iterate();
  node.waiting[0]?.retried?.();
  runNow(node, other, "SET", "a", "b");
  settle(node);
  expect(client.take()).toEqual(["b", null, "OK"]);
});

test("an escalated write that waits for a dropped read runs when its client disconnects", () => {
  const { node, connections, client } = world(cluster);
  client.pipeline(["GET", "a"], ["SET", "b", "1"]);
  client.pendingBytes = CONNECTION_OUTPUT_BYTES_MAX;
  node.postpone(0, 100);
  escalate(node);
  settle(node);
  client.close();
  settle(node);
  expect([node.rows.has("b"), connections.requestsInFlight]).toEqual([true, 0]);
});

test.each([
  ["repeated", (node: FakeNode) => node.postpone(0, 100)],
  ["escalated", escalate],
])("a read that is %s and then postponed at once is not overtaken by the next one", (_, divert) => {
  const { node, client } = world(cluster);
  client.pipeline(["GET", "a"], ["STRLEN", "a"]);
  divert(node);
  divert(node);
  const execute = node.execute.bind(node);
  node.execute = (request) => {
    node.execute = execute;
    request.postpone?.(100);
  };
  node.executed.length = 0;
  settle(node);
  expect(node.executed).toEqual(["get", "strlen"]);
});

test("a held request that was rewritten is refused under its own name after SUBSCRIBE", () => {
  const { node, client } = world(cluster);
  client.pipeline(["MULTI"], ["GET", "a"], ["SUBSCRIBE", "c"], ["EXEC"], ["SHERD.OPEN", "a", "1"]);
  settle(node);
  expect(client.take().at(-1)).toMatch(/^-ERR Can't execute 'sherd.open'/);
});

test("a transition that could apply a write twice fails an assertion", () => {
  const { node, client } = world(cluster);
  client.send("INCR", "a");
  const request = node.waiting[0] as InFlightRequest;
  expect(() => request.postpone(1)).toThrow("a write that is running cannot become dropped");
  expect(() => request.markRunning()).toThrow("a write that is running cannot become running");
  escalate(node);
  expect(() => request.complete(OK)).toThrow("completed once");
});

test("in any order of detours, failures and changes, every command gets one reply and nothing stays reserved", () => {
  const commandsOn = (key: string): string[][][] =>
    [...READS, ...WRITES, ...OTHERS].map((commands) =>
      commands.map((args) => args.map((arg) => (arg === "a" ? key : arg))),
    );
  const pipelines = fc.array(fc.constantFrom(...commandsOn("a"), ...commandsOn("b")), { maxLength: 14, size: "max" });
  const steps = fc.array(fc.noBias(fc.tuple(fc.nat(29), fc.nat(), fc.boolean())), { maxLength: 50, size: "max" });
  const property = fc.property(pipelines, steps, (pipeline, choices) => {
    const { node, connections, client, admin } = asAlice();
    const changes = [
      () => client.close(),
      () => admin.ask("ACL", "SETUSER", "alice", "resetkeys", "~a"),
      () => (node.ownerChanges += 1),
      () => (client.pendingBytes = CONNECTION_OUTPUT_BYTES_MAX),
      () => client.catchUp(),
    ];
    client.pipeline(...pipeline.flat());
    for (const [fate, position, iterates] of choices) {
      if (iterates) node.iterate();
      changes[fate]?.();
      if (node.waiting.length === 0) continue;
      const at = position % node.waiting.length;
      const request = node.waiting[at] as Request;
      if (fate < 10 && !node.coordinated.has(request)) node.waiting.splice(at, 1)[0]?.complete(NEEDS_COORDINATOR);
      else if (fate < 10 && (request.pipelineId ?? NO_PIPELINE) !== NO_PIPELINE)
        node.waiting.splice(at, 1)[0]?.complete(fate < 7 ? CONFLICT : READ_OVER_LIMITS);
      else if (fate < 14 && !isWrite(request.spec) && request.postpone !== undefined) node.postpone(at, 100);
      else if (fate < 18) request.retried?.();
      else if (fate < 21) node.waiting.splice(at, 1)[0]?.complete(fate < 20 ? NO_LEADER : err("failed"));
      else node.answer(at);
    }
    client.catchUp();
    for (const _ of pipeline) settle(node);
    if (!client.closed)
      expect([client.take().length, client.connection.order.isIdle]).toEqual([pipeline.flat().length, true]);
    client.close();
    expect([connections.requestsInFlight, connections.input.reservedBytes]).toEqual([0, 0]);
  });
  fc.assert(property, { numRuns: scaled(150) });
});

test.each([
  ["loses the key", ["ACL", "SETUSER", "alice", "resetkeys"], [expect.stringContaining("NOPERM")]],
  ["is deleted", ["ACL", "DELUSER", "alice"], [expect.stringContaining("NOAUTH")]],
  ["is disconnected", ["CLIENT", "KILL", "USER", "alice"], []],
])("an escalated BLPOP pops nothing and releases its offer after its user %s", (_, change, replies) => {
  const { node, client, admin } = asAlice();
  client.send("BLPOP", "a", "0");
  node.answer();
  node.waiting.shift()?.complete(encodeKeyOffer({ at: 0, countMax: 1 }));
  admin.ask(...change);
  escalate(node);
  node.iterate();
  expect([node.waiting.map(({ spec }) => spec.name), client.take()]).toEqual([[KEY_WAIT.name], replies]);
});

test("XREAD with $ reads no entries if its user loses the key while the last ID is looked up", () => {
  const { node, client, admin } = asAlice();
  client.send("XREAD", "BLOCK", "0", "STREAMS", "a", "$");
  admin.ask("ACL", "SETUSER", "alice", "resetkeys");
  node.answer();
  node.iterate();
  expect([node.waiting.length, client.take()]).toEqual([0, [expect.stringContaining("NOPERM")]]);
});

test.each(WRITES)("an escalated write still runs after another user has changed: %j", (...commands) => {
  const { node, client, admin } = asAlice("~a");
  client.pipeline(...commands);
  escalate(node);
  admin.ask("ACL", "SETUSER", "bob", "on");
  node.iterate();
  expect(node.waiting.map((request) => node.coordinated.has(request))).toEqual([true]);
});
