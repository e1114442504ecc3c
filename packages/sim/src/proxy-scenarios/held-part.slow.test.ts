import { expect, test } from "vitest";
import { LaneScenario, sharedSite } from "../testing/lane-scenario.ts";

const threeShards = sharedSite(3);

const COUNT = "if ARGV[1] then redis.call('publish', 'c', ARGV[1]) end return redis.call('incr', KEYS[1])";
const counting = (...message: string[]): string[] => ["EVAL", COUNT, "1", "{a}n", ...message];

test("a cross-shard write stays behind a held part", () => {
  const run = new LaneScenario(threeShards(), { orderedPipelines: "slot" });
  const client = run.routed();
  for (let count = 0; count < 300; count += 1) client.ask(counting());
  client.ask("DEL {a}n");
  const replies = client.ask("INCR {a}n", "PUBLISH c 1", counting("2"), "MSET {a}n 10 {b}n 20");
  expect([...replies, ...client.ask("GET {a}n")]).toEqual(["1", "0", "2", "OK", "10"]);
});
