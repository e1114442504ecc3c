import { expect, test } from "vitest";
import { replicaId } from "../core/base/index.ts";
import type { LinkHealth } from "../core/env/index.ts";
import { findingsOf } from "../daemon/console/findings.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { summarize } from "../status/status-summary.ts";
import { fileWith, statusOf } from "../status/testing/status-replies.ts";
import { formatStatus } from "./status.ts";

/** Nodes are numbered from 1, and the first three have the replicas of all groups. */
interface Network {
  /** The key `1-2` is what node 1 reports about its link to node 2. A number is the relay. */
  readonly links?: Readonly<Record<string, number | "down" | "unstable">>;
  readonly silent?: number;
}

function statusWith(count: number, { links = {}, silent }: Network) {
  const plan = bootstrapPlan(fileWith(Array.from({ length: count }, (_, at) => at + 1)));
  const nodes = new Map([...plan.nodes].map(([id, node], at) => [id, { ...node, name: `node-${at + 1}` }]));
  const ids = [...nodes.keys()];
  const replicas = ids.slice(0, 3).map((node, at) => ({ node, replica: replicaId(at + 1) }));
  const map = { ...plan, nodes, metaReplicas: replicas, shards: plan.shards.map((shard) => ({ ...shard, replicas })) };
  const peersOf = (from: number) =>
    ids.flatMap((node, at) => {
      const fault = links[`${from}-${at + 1}`];
      const relay = typeof fault === "number" ? ids[fault - 1] : undefined;
      const state = fault === "down" ? fault : relay === undefined ? "direct" : "relayed";
      const link: LinkHealth = {
        state,
        relay,
        roundTripMs: from + at + 1,
        breaks: 0,
        isUnstable: fault === "unstable",
      };
      return at + 1 === from ? [] : [{ node, up: state !== "down", link }];
    });
  const reports = ids.map((id, at) => [id, { ...statusOf(map, id), peers: peersOf(at + 1) }] as const);
  return summarize(map, new Map(reports.filter((_, at) => at + 1 !== silent)));
}

test.each<[string, number, Network, string]>([
  ["direct links", 3, {}, "yes"],
  ["a relayed link", 3, { links: { "2-1": 3 } }, "network node-3"],
  ["a broken link", 3, { links: { "2-3": "down" } }, "network node-1"],
  ["a spare relay", 4, { links: { "1-2": 3 } }, "yes"],
  ["a spare node that needs a relay itself", 4, { links: { "1-2": 3, "4-1": 3 } }, "network node-3"],
  ["a relay without replicas", 4, { links: { "1-2": 4, "1-3": 4, "2-3": 4 } }, "network node-4"],
  ["a relay and an outage", 4, { links: { "1-2": 4 }, silent: 3 }, "outage node-1,node-2,node-4"],
  ["a broken link that no group needs", 4, { links: { "1-4": "down" } }, "yes"],
])("the loss of a node, with %s", (_, count, network, expected) => {
  const risk = statusWith(count, network).survival[0]?.groups[0];
  expect(risk === undefined ? "yes" : `${risk.cause} ${risk.dependsOn.join()}`).toBe(expected);
});

test("of the links of 100 nodes, the faulty and then the slowest ones are shown", () => {
  const status = statusWith(100, { links: { "1-2": "unstable", "5-4": 6, "7-8": "down" } });
  const text = formatStatus(status).replaceAll(/ +/g, " ");
  const rows = text.match(/^node-\d+ to .*/gm);
  expect(rows?.slice(0, 4)).toEqual([
    "node-7 to node-8 - 0 broken",
    "node-4 to node-5 9.0 ms 0 relayed through node-6",
    "node-1 to node-2 3.0 ms 0 direct, unstable",
    "node-99 to node-100 199.0 ms 0 direct",
  ]);
  expect([rows?.length, status.network.links.length, status.ok]).toEqual([10, 120, true]);
  expect(text).toContain("4950 links (1 broken, 1 relayed, 1 unstable)");
  expect(text).toContain("WARNING: A link is relayed: node-4 to node-5.");
  expect(findingsOf(status).map((one) => one.text)).toContain("A link is unstable: node-1 to node-2.");
});

test("a recovery is suggested only if the other nodes miss the silent one too", () => {
  const hidden = formatStatus(statusWith(3, { silent: 1 }));
  expect(hidden).toContain("lacks node-1, to which other nodes are connected");
  expect(hidden).not.toContain("--lost");
  const dead = statusWith(3, { silent: 1, links: { "2-1": "down", "3-1": "down" } });
  expect(formatStatus(dead)).toContain("--lost");
  expect(dead.network.counts).toMatchObject({ all: 1, broken: 0 });
});
