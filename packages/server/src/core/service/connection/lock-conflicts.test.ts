import { expect, test } from "vitest";
import { CONFLICT, err, integer, NEEDS_COORDINATOR, type Reply } from "../../execution/commands/index.ts";
import { FALLBACK_IDLE_MS, FALLBACK_PERIOD_BATCHES, LOCK_RETRIES_MAX } from "../../node/index.ts";
import { executeOrCoordinate } from "../keyspace/index.ts";
import { world } from "./testing/world.ts";

const WAIT = "keys.shard";
const LATE_BATCH = integer(FALLBACK_PERIOD_BATCHES - 1);

function cluster() {
  const { node, ...rest } = world({ manual: true, shards: 3 });
  /** Gives the oldest requests these replies, or else runs all. Returns what is in flight afterwards. */
  const step = (...replies: Reply[]): string[] => {
    if (replies.length === 0) node.answerAll();
    for (const reply of replies) node.waiting.shift()?.complete(reply);
    node.iterate();
    return node.waiting.map((request) => `${node.coordinated.has(request) ? "*" : ""}${request.spec.name}`);
  };
  return { node, step, ...rest };
}

test("writes that meet a lock share one wait, and return to their shard in order with a new pipeline id", () => {
  const { node, client, another, step } = cluster();
  client.pipeline(["APPEND", "a", "1"], ["GET", "a"], ["APPEND", "a", "2"]);
  another().send("SET", "{a}b", "x");
  const oldId = node.waiting[0]?.pipelineId;
  expect(step(CONFLICT, CONFLICT, CONFLICT, CONFLICT)).toEqual([WAIT]);
  client.send("APPEND", "a", "3");
  expect(step()).toEqual(["append", "get", "append", "append", "set"]);
  const ids = new Set(node.waiting.slice(0, 4).map(({ pipelineId }) => pipelineId));
  expect([ids.size, ids.has(oldId), ids.has(0)]).toEqual([1, false, false]);
  step();
  expect(client.take()).toEqual([1, "1", 2, 3]);
});

test("an escalated logged read may be repeated on its shard before the writes behind it", () => {
  const { node, client, step } = cluster();
  client.pipeline(["APPEND", "a", "1"], ["GET", "a"], ["APPEND", "a", "2"]);
  node.answer();
  step(NEEDS_COORDINATOR, CONFLICT);
  expect(step()).toEqual(["get"]);
  node.postpone(0, 100);
  expect([step(), step(), step()]).toEqual([["get"], ["append"], []]);
  expect(client.take()).toEqual([1, "1", 2]);
});

test.each(["period", "pause"])("after the last retry, conflicts go to the coordinator until the next %s", (end) => {
  const { client, step, after } = cluster();
  client.send("INCR", "a");
  for (let retry = 0; retry < LOCK_RETRIES_MAX; retry += 1)
    expect([step(CONFLICT), step(LATE_BATCH)]).toEqual([[WAIT], ["incr"]]);
  expect(step(CONFLICT)).toEqual([WAIT, "*incr"]);
  step(LATE_BATCH, integer(1));
  client.send("INCR", "a");
  expect(step(CONFLICT)).toEqual([WAIT, "*incr"]);
  step(integer(FALLBACK_PERIOD_BATCHES - (end === "period" ? 0 : 1)), integer(2));
  if (end === "pause") after(FALLBACK_IDLE_MS);
  client.send("INCR", "a");
  expect(step(CONFLICT)).toEqual([WAIT]);
});

test("a write does not use up its retries behind slow batches", () => {
  const { client, step, after } = cluster();
  client.send("INCR", "a");
  const retryAfter = (ms: number): string[] => {
    step(CONFLICT);
    after(ms);
    return step(integer(0));
  };
  expect([retryAfter(600), retryAfter(600)]).toEqual([["incr"], ["incr"]]);
  expect(step(CONFLICT)).toContain("*incr");
});

test("a write goes to the coordinator if the leader runs a release that cannot report its batches", () => {
  const { client, step } = cluster();
  client.send("INCR", "a");
  step(CONFLICT);
  expect(step(err("unknown command"))).toContain("*incr");
});

test("a write goes to the coordinator if slots have moved while it waited", () => {
  const { node, client, step } = cluster();
  client.send("INCR", "a");
  step(CONFLICT);
  node.ownerChanges += 1;
  expect(step()).toEqual(["*incr"]);
});

test("the skipped read of a client that has disconnected does not fail the write before it", () => {
  const { node, connections, client, step } = cluster();
  client.pipeline(["INCR", "a"], ["GET", "a"]);
  step(CONFLICT, CONFLICT);
  client.close();
  expect([step(), step(CONFLICT), step(), step()]).toEqual([["incr"], [WAIT], ["incr"], []]);
  expect([node.rows.size, connections.requestsInFlight]).toEqual([1, 0]);
});

test("a request without a connection has the same retries", () => {
  const { node, client, step } = cluster();
  client.send("INCR", "a");
  const { spec, args, slot } = node.waiting.shift()!;
  executeOrCoordinate(node, { spec, args, slot, redirect: false, allowStale: false, complete: () => {} });
  for (let retry = 0; retry < LOCK_RETRIES_MAX; retry += 1)
    expect([step(CONFLICT), step(LATE_BATCH)]).toEqual([[WAIT], ["incr"]]);
  expect(step(CONFLICT)).toContain("*incr");
});

test("the first batches of a period allow more retries, but not any number", () => {
  const { client, step } = cluster();
  client.send("INCR", "a");
  let retries = 0;
  for (; retries < FALLBACK_PERIOD_BATCHES && !step(CONFLICT).includes("*incr"); retries += 1) step(integer(1));
  expect(retries).toBeGreaterThan(LOCK_RETRIES_MAX);
  expect(retries).toBeLessThan(FALLBACK_PERIOD_BATCHES);
});
