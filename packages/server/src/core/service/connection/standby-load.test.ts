import { expect, test } from "vitest";
import { world } from "./testing/world.ts";

test.each([
  ["GET a", "LOADING"],
  ["MGET a b", "LOADING"],
  ["DBSIZE", "LOADING"],
  ["INCR a", "INDETERMINATE"],
])("%s gets %s if a whole load passes while it is in flight", (command, error) => {
  const { node, client, another } = world({ manual: true, shards: 3 });
  client.send(...command.split(" "));
  node.iterate();
  node.loadGuard.learn(10);
  node.loadGuard.onMap({ ...node.map, version: 12 });
  another().send(...command.split(" "));
  for (node.iterate(); node.waiting.length > 0; node.iterate()) node.answerAll();
  expect(another().ask("INFO", "errorstats")).toContain(`errorstat_${error}:count=1`);
});
