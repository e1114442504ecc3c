import { expect, test } from "vitest";
import { isLoggedRead } from "../../execution/commands/index.ts";
import { LOGGING_REQUESTS, ReadWriteMix } from "./read-write-mix.ts";
import { type World, world } from "./testing/world.ts";

/** Each of the keys a, b and c is in another shard. */
const MIXED = ["a", "b", "c"].flatMap((key) => [
  ["GET", key],
  ["INCR", key],
]);
const GET = ["GET", "a"];

/** Runs a pipeline several times, and describes its last run. */
function run({ node, client }: World, commands: string[][], times: number): { roundTrips: number; logged: number } {
  let [roundTrips, logged] = [0, 0];
  for (let time = 0; time < times; time += 1) {
    client.take();
    client.pipeline(...commands);
    for ([roundTrips, logged] = [0, 0]; node.waiting.length > 0; roundTrips += 1) {
      logged += node.waiting.filter(({ spec }) => isLoggedRead(spec)).length;
      node.answerAll();
      node.iterate();
    }
  }
  return { roundTrips, logged };
}

function afterStalls(): World {
  const it = world({ manual: true, shards: 12 });
  expect(run(it, MIXED, 1)).toEqual({ roundTrips: 4, logged: 0 });
  expect(run(it, MIXED, 100)).toEqual({ roundTrips: 1, logged: 3 });
  return it;
}

test("a pipeline of reads and writes stops stalling once per shard", () => {
  expect(afterStalls().client.take()).toEqual(["100", 101, "100", 101, "100", 101]);
});

test("with few shards, the reads stay off the log", () => {
  const it = world({ manual: true, shards: 3 });
  expect(run(it, MIXED, 100)).toEqual({ roundTrips: 4, logged: 0 });
});

test("reads leave the log when the client stops pipelining", () => {
  expect(run(afterStalls(), [GET], 5).logged).toBe(0);
});

test("reads leave the log when writes become rare, although those still stall", () => {
  const mostlyReads = [...Array.from({ length: 9 }, () => GET), ["INCR", "a"]];
  expect(run(afterStalls(), mostlyReads, 50)).toEqual({ roundTrips: 2, logged: 0 });
});

test("logging ends unless the stalls return, and rare stalls do not start it", () => {
  const mix = new ReadWriteMix();
  const send = (requests: number, perStall: number): boolean => {
    for (let sent = 1; sent <= requests; sent += 1) {
      if (sent % perStall === 0) mix.onStalled();
      mix.onStarted(sent % 2 === 0, false);
    }
    return mix.logsReads;
  };
  expect([send(5_000, 500), send(1_000, 50), send(2 * LOGGING_REQUESTS, 500)]).toEqual([false, true, false]);
});
