import { expect, test } from "vitest";
import { shown } from "../../execution/commands/testing/rows.ts";
import { type Parsed, parse, TestCluster } from "./testing/cluster.ts";

const REQUESTS = 400;

/** Runs a backlog of requests that take 1 ms each, while every message takes `messageMs`. */
function runBacklog(messageMs: number): { largestBatch: number; longestStepMs: number } {
  const cluster = new TestCluster(5);
  const { clock, coordinator, messages } = cluster;
  const parsed = parse(["mset", "a", "1", "b", "1"]) as Parsed;
  const run: Parsed["spec"]["run"] = (...args) => {
    clock.nowMs += 1;
    return (parsed.spec.run as NonNullable<typeof run>)(...args);
  };
  const replies: string[] = [];
  for (let count = 0; count < REQUESTS; count += 1) {
    cluster.submit({ ...parsed, spec: { ...parsed.spec, run } }, (reply) => replies.push(shown(reply)));
  }
  cluster.work();
  let longestStepMs = 0;
  while (replies.length < REQUESTS) {
    if (messages.length > 0) clock.nowMs += messageMs;
    while (messages.length > 0) cluster.deliver();
    const fromMs = clock.nowMs;
    coordinator.runIteration();
    longestStepMs = Math.max(longestStepMs, clock.nowMs - fromMs);
  }
  expect(new Set(replies)).toEqual(new Set(["OK"]));
  return { largestBatch: coordinator.counts.batchRequestsMax, longestStepMs };
}

test("batches grow with the time of their round trips, and still let the node's other work run", () => {
  expect(runBacklog(1)).toEqual({ largestBatch: 20, longestStepMs: 20 });
  expect(runBacklog(50)).toEqual({ largestBatch: 150, longestStepMs: 20 });
});
