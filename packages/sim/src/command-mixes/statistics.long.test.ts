/**
 * The nodes' statistics of commands and keys do not depend on the route. Every case of `examples/cases.ts` that has keys is
 * pipelined between plain commands, directly and through the proxy, which sends most of them in transactions.
 */

import { SLOT_COUNT } from "sherd/core/base";
import { beforeAll, expect, test } from "vitest";
import { CASES } from "../examples/cases.ts";
import type { ProxiedSite } from "../testing/proxy-scenario.ts";
import { ZONE_TIMING } from "../testing/zone-scenario.ts";
import { type Route, SharedConnections } from "./testing/shared-connection.ts";

const BEFORE = ["SET session:1 y", "GET session:1", "GET missing"];
/** The first of these fails. */
const AFTER = ["LPUSH session:2 a", "GET session:3", "EXPIRE session:4 3600"];
/** The coordinator has reported its counts after this time. */
const REPORT_MS = 1_200;
/** The statistics of the proxy's own commands have no counterpart. */
const OWN_COMMANDS = /^sherd\.(via|view|round|for|await|openslot|closeslot|once|written)/;

type Statistics = Map<string, number>;

/** Returns the totals of all nodes. */
function statisticsOf(site: ProxiedSite): Statistics {
  site.scenario.runFor(REPORT_MS);
  const totals: Statistics = new Map();
  const add = (name: string, count: number): unknown => count > 0 && totals.set(name, (totals.get(name) ?? 0) + count);
  for (const { node, connections } of site.hosts) {
    const { keyspaceCounts } = node!.components.host;
    add("keyspace_hits", keyspaceCounts.hits);
    add("keyspace_misses", keyspaceCounts.misses);
    for (const [kind, count] of connections!.statistics.errors) add(`errors ${kind}`, count);
    connections!.statistics.forEach(({ name, calls, failed, rejected }) => {
      if (OWN_COMMANDS.test(name)) return;
      for (const [field, count] of Object.entries({ calls, failed, rejected })) add(`${name} ${field}`, count);
    });
  }
  const [slots = ""] = site.direct().ask(`CLUSTER SLOT-STATS SLOTSRANGE 0 ${SLOT_COUNT - 1}`);
  for (const [, slot, metrics = ""] of slots.matchAll(/\[(\d+) \[([^\]]*)/g))
    for (const [, name, count] of metrics.matchAll(/(commands|network-bytes-\w+) (\d+)/g))
      add(`slot ${slot} ${name}`, Number(count));
  return totals;
}

beforeAll(() => {
  const undo = ZONE_TIMING.patch!();
  return () => undo?.();
});

/** The commands that count differently in a transaction, with the reason. */
const EXEMPT: Readonly<Record<string, string>> = {
  MGET: "alone and across shards, each shard really reads its keys twice",
  "RESTORE-ASKING": "a transaction holds it as RESTORE, which is shorter",
};
const KEYED_CASES = CASES.filter(({ text, commands }) => text.includes("#") && !(commands[0]![0]! in EXEMPT));

/** Returns what the cases have added to the statistics. */
function countAll(shards: number, route: Route): Statistics {
  const load = new SharedConnections(shards);
  const senders = KEYED_CASES.map((each) => load.prepareOnce(route, each, BEFORE, AFTER));
  const before = statisticsOf(load.site);
  for (const send of senders) send();
  const after = [...statisticsOf(load.site)].map(([name, count]) => [name, count - (before.get(name) ?? 0)] as const);
  return new Map(after.filter(([, count]) => count !== 0));
}

test.each([1, 5])("with %d shards, the statistics are the same through the proxy as directly", (shards) => {
  const [direct, proxied] = [countAll(shards, "directly"), countAll(shards, "through the proxy")];
  const differences = [...new Set([...direct.keys(), ...proxied.keys()])]
    .filter((name) => direct.get(name) !== proxied.get(name))
    .map((name) => `${name}: ${direct.get(name) ?? 0} directly, and ${proxied.get(name) ?? 0}`);
  expect(direct.get("keyspace_misses")).toBeGreaterThanOrEqual(KEYED_CASES.length);
  expect([...direct.keys()].filter((name) => name.endsWith(" commands")).length).toBeGreaterThan(200);
  expect(differences).toEqual([]);
});

test.each<[number, Route]>([
  [1, "directly"],
  [1, "through the proxy"],
  [5, "directly"],
  [5, "through the proxy"],
])("with %d shards, the hot keys have every command that comes %s", (shards, route) => {
  const load = new SharedConnections(shards);
  const { hosts, world } = load.site;
  const lines = Array.from({ length: 40 }, () => ["INCR a", "GET b", "INCR c", "GET a"]).flat();
  const send = load.prepareOnce(route, { text: "", commands: [] }, lines, ["SELECT 1", "INCR a", "INCR b"]);
  const hotKeys = () => hosts.flatMap(({ node }) => node!.components.host.slotLoad.hotKeys(10, node!.nowMs));
  hotKeys();
  const fromMs = world.nowMs;
  send();
  // The coordinator counts a batch just after its replies.
  world.runFor(50);
  // Within the first second, a rate is the count.
  expect(world.nowMs - fromMs).toBeLessThan(900);
  const counts: Record<string, number> = {};
  for (const { database, key, commandsPerSecond } of hotKeys())
    counts[`${database} ${key}`] = (counts[`${database} ${key}`] ?? 0) + commandsPerSecond;
  expect(counts).toEqual({ "0 a": 80, "0 b": 40, "0 c": 40, "1 a": 1, "1 b": 1 });
});
