import { expect, test } from "vitest";
import type { NodeApi } from "../../node/index.ts";
import { world } from "./testing/world.ts";

const NONE = { proxiedCommands: 0, directCommands: 0, clusterStalls: 0 };

/** With three shards, each of the keys a, b and c is in another one. */
function countsAfter(
  kind: "proxied" | "direct" | "cluster",
  order: string,
  commands: readonly string[],
  shards = 3,
): NodeApi["pathCounts"] {
  const { node, another } = world({ manual: true, shards });
  const client = another(kind === "cluster");
  if (kind === "proxied") client.ask("SHERD.VIA", "0123456789");
  client.ask("SHERD.OPTION", "ordered-pipelines", order);
  client.pipeline(...commands.map((command) => command.split(" ")));
  for (; node.waiting.length > 0; node.iterate()) node.answerAll();
  return node.pathCounts;
}

const sets = (count: number): string[] => Array.from({ length: count }, (_, at) => `SET ${"abc"[at % 3]} 1`);
const round = (...commands: string[]): string[] => ["SHERD.ROUND", ...commands, "EXEC"];

test.each([
  ["a round on several shards", "yes", round(...sets(5)), { pipeline: 1, keys: 0 }, 5],
  ["such a round without the setting", "no", round(...sets(5)), { pipeline: 1, keys: 0 }, 0],
  ["a round with a cross-shard command", "yes", round(...sets(5), "MSETNX a 1 b 1"), { pipeline: 0, keys: 1 }, 0],
  ["a round on one shard", "yes", round("SET a 1", "SET a 2"), { pipeline: 0, keys: 0 }, 0],
  ["the client's own transaction", "yes", ["MULTI", ...sets(5), "EXEC"], { pipeline: 0, keys: 1 }, 0],
])("the cause of coordination is counted for %s", (_, order, commands, coordinated, proxiedCommands) => {
  expect(countsAfter("proxied", order, commands)).toMatchObject({ coordinated, order: { ...NONE, proxiedCommands } });
});

test.each([
  ["proxied", { proxiedCommands: 29 }],
  ["direct", { directCommands: 29 }],
  ["cluster", { clusterStalls: 30 }],
] as const)("the deep pipeline of a %s client is counted if it is ordered", (kind, counts) => {
  const commands = [...sets(30), "MULTI", "SET a 1", "EXEC"];
  expect(countsAfter(kind, "yes", commands).order).toEqual({ ...NONE, ...counts });
  expect(countsAfter(kind, "no", commands).order).toEqual(NONE);
  expect(countsAfter(kind, "yes", commands, 1).order).toEqual(NONE);
});

test.each([
  [1, "no", round(...sets(3))],
  [0, "yes", round(...sets(3))],
  [0, "no", round("SET a 1", "SET a 2")],
  [0, "no", round("SET a 1", "MSETNX a 1 b 1")],
  [0, "no", ["MULTI", ...sets(3), "EXEC"]],
])("one shard counts %i splittable rounds under the order %s for %j", (count, order, commands) => {
  expect(countsAfter("proxied", order, commands, 1).splittableRounds).toBe(count);
});
