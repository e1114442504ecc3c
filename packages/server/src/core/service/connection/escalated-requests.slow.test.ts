import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../base/index.ts";
import { CONFLICT, INDETERMINATE, NEEDS_COORDINATOR, slotOfKey } from "../../execution/commands/index.ts";
import { SHARD_KEYS } from "../../execution/state-machine/index.ts";
import type { Request } from "../../node/index.ts";
import { COORDINATOR_RUNS_MAX, SHARD_RUNS_MIN } from "../dispatch/scripts/script-routes.ts";
import type { FakeNode } from "./testing/fake-node.ts";
import { world } from "./testing/world.ts";

const cluster = { manual: true, shards: 3 } as const;
/** With three shards, each of these keys is in another one. */
const KEYS = ["a", "b", "c"] as const;
const APPEND_TO = "return redis.call('APPEND', ARGV[1], ARGV[2])";
const READ_FROM = "return redis.call('GET', ARGV[1])";

/** Answers the waiting request at `position` with an escalation. */
function refuse(node: FakeNode, position = 0, reply = NEEDS_COORDINATOR): void {
  node.waiting.splice(position, 1)[0]?.complete(reply);
  node.iterate();
}

function answerAll(node: FakeNode): void {
  do {
    node.answerAll();
    node.iterate();
  } while (node.waiting.length > 0);
}

const shown = (node: FakeNode): string[] =>
  node.waiting.map((request) => `${node.coordinated.has(request) ? "*" : ""}${request.spec.name}`);

test("escalated writes go to the coordinator in order once nothing is in flight, and later writes take a new pipeline id", () => {
  const { node, client } = world(cluster);
  client.pipeline(["APPEND", "a", "1"], ["SET", "b", "x"], ["APPEND", "a", "2"]);
  const [pipelineId, ...others] = node.waiting.map((request) => request.pipelineId);
  expect(pipelineId).toBeGreaterThan(0);
  expect(others).toEqual([pipelineId, pipelineId]);
  refuse(node, 2);
  client.send("APPEND", "a", "3");
  refuse(node, 0);
  expect(shown(node)).toEqual(["set"]);
  node.answer();
  node.iterate();
  expect(shown(node)).toEqual(["*append", "*append"]);
  node.answerAll();
  node.iterate();
  expect(shown(node)).toEqual(["append"]);
  expect([0, pipelineId]).not.toContain(node.waiting[0]?.pipelineId);
  client.send("GET", "a");
  answerAll(node);
  expect(client.take()).toEqual([1, "OK", 2, 3, "123"]);
});

test.each([
  ["has run", (node: FakeNode) => node.answer()],
  ["has an unknown outcome", (node: FakeNode) => node.waiting.shift()?.complete(INDETERMINATE)],
])("a refused write fails without effect if a later write to its shard %s", (_, complete) => {
  const { node, client } = world(cluster);
  client.pipeline(["SET", "a", "first"], ["SET", "a", "second"], ["SET", "{a}c", "third"]);
  refuse(node);
  complete(node);
  refuse(node);
  answerAll(node);
  expect(client.take()).toEqual([expect.stringMatching(/^-TRYAGAIN /), expect.anything(), "OK"]);
  expect(latin1(node.rows.get("a")?.payload ?? new Uint8Array())).not.toBe("first");
});

test("a script holds back the commands for other shards, unless there is only one", () => {
  const sent = (options: object): string[] => {
    const { node, client } = world({ ...cluster, ...options });
    client.pipeline(["EVAL", APPEND_TO, "1", "a", "b", "1"], ["SET", "a", "x"], ["SET", "b", "2"]);
    return shown(node);
  };
  expect(sent({})).toEqual(["eval", "set"]);
  expect(sent({ shards: 1 })).toEqual(["eval", "set", "set"]);
});

test("a script that has long stayed in its shard holds back nothing, until it is escalated or pipelines are ordered", () => {
  const { node, client } = world(cluster);
  const runs = (count: number): void => {
    client.pipeline(...Array.from({ length: count }, () => ["EVAL", APPEND_TO, "1", "a", "a", "x"]));
    answerAll(node);
  };
  const startedAtOnce = (isRefused = false): number => {
    client.pipeline(["EVAL", APPEND_TO, "1", "a", "a", "x"], ["SET", "b", "2"]);
    const started = node.waiting.length;
    if (isRefused) refuse(node);
    answerAll(node);
    expect(client.take().slice(-2)).toEqual([expect.any(Number), "OK"]);
    return started;
  };
  runs(SHARD_RUNS_MIN - 1);
  expect([startedAtOnce(), startedAtOnce(), startedAtOnce(true), startedAtOnce()]).toEqual([1, 2, 2, 1]);
  runs(SHARD_RUNS_MIN);
  expect(startedAtOnce()).toBe(2);
  client.send("SHERD.OPTION", "ordered-pipelines", "yes");
  expect(startedAtOnce()).toBe(1);
});

test("the reads after an escalated read-only script are repeated, so that none sees an older state than the script", () => {
  const { node, client, another } = world(cluster);
  const writer = another();
  client.pipeline(["EVAL_RO", READ_FROM, "1", "a", "a"], ["GET", "a"]);
  node.answer(1);
  writer.send("SET", "a", "new");
  node.answer(1);
  refuse(node);
  answerAll(node);
  expect(client.take()).toEqual(["new", "new"]);
});

test("the escalated writes of a client that has disconnected still execute", () => {
  const { node, connections, client } = world(cluster);
  client.pipeline(["APPEND", "a", "1"], ["APPEND", "a", "2"]);
  refuse(node);
  client.close();
  refuse(node);
  answerAll(node);
  expect(latin1(node.rows.get("a")?.payload as Uint8Array)).toBe("12");
  expect(connections.requestsInFlight).toBe(0);
});

test("a script that keeps being escalated skips its shard, and returns there when it stays in it", () => {
  const { node, client } = world(cluster);
  const triesShard = (isRefused: boolean): boolean => {
    client.send("EVAL", APPEND_TO, "1", "a", "b", "x");
    const isOnShard = shown(node)[0] === "eval";
    if (isOnShard && isRefused) refuse(node);
    answerAll(node);
    return isOnShard;
  };
  const tries = (runs: number, isRefused: boolean): number =>
    Array.from({ length: runs }, () => triesShard(isRefused)).filter(Boolean).length;
  expect(tries(1, true) + tries(3, false)).toBe(4);
  expect(tries(400, true)).toBeLessThan(8);
  tries(COORDINATOR_RUNS_MAX, false);
  expect(tries(10, false)).toBe(10);
});

test("a script that keeps meeting locks holds back other shards again, but still tries its own", () => {
  const { node, client } = world(cluster);
  const script = ["EVAL", APPEND_TO, "1", "a", "a", "x"];
  client.pipeline(...Array.from({ length: SHARD_RUNS_MIN }, () => script));
  answerAll(node);
  for (let run = 0; run < 5; run += 1) {
    client.pipeline(script, ["SET", "b", "2"]);
    expect(shown(node)).toEqual(run === 0 ? ["eval", "set"] : ["eval"]);
    // A reply from another node is a copy.
    node.waiting.shift()?.complete({ ...CONFLICT });
    answerAll(node);
  }
});

test("an escalated take of a blocking command and an escalated part of a multi-key command go to the coordinator", () => {
  const { node, client } = world({ shards: 3 });
  client.ask("RPUSH", "a", "job");
  node.reply = (request) => (node.coordinated.has(request) ? undefined : NEEDS_COORDINATOR);
  expect(client.ask("BLPOP", "a", "0")).toEqual(["a", "job"]);
  expect(client.ask("MSET", "a", "1", "b", "2")).toBe("OK");
  expect([...node.rows.keys()].sort()).toEqual(["a", "b"]);
});

test("FLUSHALL on the cluster port is repeated while a shard has locks, but not for ever", () => {
  const { node, another, after } = world();
  const client = another(true);
  client.ask("SET", "a", "1");
  node.reply = () => NEEDS_COORDINATOR;
  client.send("FLUSHALL");
  after(1_000);
  expect(client.take()).toEqual([]);
  after(3_000);
  expect(client.take()).toEqual([expect.stringMatching(/^-TRYAGAIN /)]);
  client.send("FLUSHALL");
  node.reply = undefined;
  after(100);
  expect([client.take(), node.rows.size]).toEqual([["OK"], 0]);
});

describe("whatever is escalated, retried or postponed", () => {
  const key = fc.constantFrom(...KEYS);
  const command = fc.oneof(
    fc.tuple(key, fc.nat(9)).map(([name, digit]) => ["APPEND", name, String(digit)]),
    key.map((name) => ["GET", name]),
    fc.tuple(key, key).map(([own, other]) => ["EVAL", APPEND_TO, "1", own, other, "s"]),
    fc.tuple(key, key).map(([own, other]) => ["EVAL_RO", READ_FROM, "1", own, other]),
  );

  /** Completes one waiting request in a way that a real cluster could. `choice` selects the request and its fate. */
  function step(node: FakeNode, broken: Set<string>, choice: number): void {
    const laneOf = (request: Request): string =>
      `${node.coordinated.has(request) ? "coordinator" : node.shardOf(request.slot)} ${request.spec.flags.includes("write")}`;
    const lane = laneOf(node.waiting[choice % node.waiting.length] as Request);
    const position = node.waiting.findIndex((request) => laneOf(request) === lane);
    const request = node.waiting[position] as Request;
    if (request.spec === SHARD_KEYS) return node.answer(position);
    const isWrite = request.spec.flags.includes("write");
    const fate = Math.floor(choice / 64) % 8;
    if (!isWrite && (request.unwanted === true || fate === 0)) return node.postpone(position, 100);
    if (!isWrite && fate === 1) {
      node.waiting.push(...node.waiting.splice(position, 1));
      return request.retried?.();
    }
    const touched = request.spec.hasUndeclaredKeys === true ? request.args[3] : request.args[0];
    const isForeign = node.shardOf(slotOfKey(touched as Uint8Array)) !== node.shardOf(request.slot);
    const pipelineId = `${lane} ${request.pipelineId}`;
    const isRefused = isForeign || (isWrite && (fate < 2 || broken.has(pipelineId)));
    if (node.coordinated.has(request) || !isRefused) return node.answer(position);
    const hasConflict = isWrite && (fate === 1 || broken.has(pipelineId));
    if (isWrite) broken.add(pipelineId);
    refuse(node, position, hasConflict ? CONFLICT : NEEDS_COORDINATOR);
  }

  test("a pipeline gets the replies that it would get from a single server", () => {
    const { node: shards } = world(cluster);
    expect(new Set(KEYS.map((name) => shards.shardOf(slotOfKey(latin1Bytes(name))))).size).toBe(3);
    const { node: reference, client: single } = world();
    const pipelines = fc.array(command, { minLength: 2, maxLength: 16, size: "max" });
    fc.assert(
      fc.property(pipelines, fc.array(fc.nat(), { maxLength: 80, size: "max" }), (commands, choices) => {
        reference.rows.clear();
        const { node, connections, client } = world(cluster);
        const broken = new Set<string>();
        client.pipeline(...commands);
        for (let at = 0; node.waiting.length > 0; at += 1) {
          step(node, broken, choices[at] ?? 7 * 64);
          node.iterate();
          node.iterate();
        }
        expect(client.take()).toEqual(commands.map((args) => single.ask(...args)));
        expect(connections.requestsInFlight).toBe(0);
      }),
      { numRuns: 150 },
    );
  });
});
