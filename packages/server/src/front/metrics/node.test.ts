import { expect, test } from "vitest";
import { NODE } from "./node.ts";
import type { Scrape } from "./sources.ts";

test("dropped messages are reported for each peer", () => {
  const peers = [
    { name: "slow", droppedMessages: 7 },
    { name: "fast", droppedMessages: 0 },
  ];
  const metric = NODE.find(({ name }) => name === "sherd_peer_messages_dropped_total");
  expect(metric?.collect({ node: { peers } } as unknown as Scrape)).toMatchObject([
    { labels: { peer: "slow" }, value: 7 },
    { labels: { peer: "fast" }, value: 0 },
  ]);
});

test("the cluster's id stays the same when a membership change replaces the map's", () => {
  const info = NODE.find(({ name }) => name === "sherd_info");
  for (const map of [{ clusterId: "first" }, { clusterId: "second", membership: { firstId: "first" } }]) {
    expect(info?.collect({ node: { map } } as unknown as Scrape)).toMatchObject([{ labels: { cluster_id: "first" } }]);
  }
});
