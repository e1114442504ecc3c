/** Writes that may be long, in a direct connection's pipeline that has gone to the coordinator. */

import { observeCoverage } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { type Line, ProxiedSite, type TestClient } from "./testing/proxy-scenario.ts";

const SIZES = { store: { cacheBytesMax: 64 * 1024 * 1024 } };
const ELEMENTS = 1_300;
const times = <Item>(length: number, make: (at: number) => Item): Item[] => Array.from({ length }, (_, at) => make(at));
const element = (at: number): string => `${at}`.padStart(1_000, "0");

/** Each write needs the whole list, which exceeds the limits of a logged read. `removed` is its effect on the length. */
const WRITES: readonly { name: string; lines: (list: string) => Line[]; reply: string; removed: number }[] = [
  { name: "a command", lines: (list) => [["LREM", list, "0", element(ELEMENTS - 1)]], reply: "1", removed: 1 },
  {
    name: "a transaction that has written before",
    lines: (list) => ["MULTI", `LPOP ${list}`, `LPUSH ${list} a`, ["LREM", list, "0", element(ELEMENTS - 1)], "EXEC"],
    reply: `[${element(0)} ${ELEMENTS + 1} 1]`,
    removed: 1,
  },
  {
    name: "a command that needs the coordinator for its derived keys",
    lines: (list) => [`SORT ${list} BY weight:* STORE ${list}`],
    reply: `${ELEMENTS + 1}`,
    removed: 0,
  },
];

function open(site: ProxiedSite, node: number, order: string, list: string): TestClient {
  const client = site.direct(site.hosts[node]);
  client.ask(`SHERD.OPTION ordered-pipelines ${order}`, ...times(20, () => "GET none"));
  for (let from = 0; from < ELEMENTS; from += 100)
    client.ask(["RPUSH", list, ...times(100, (at) => element(from + at))]);
  return client;
}

/** A write of several shards, which shares a slot with the list, so that the next commands join it in every order. */
const crossShard = (list: string): Line => `MSET a 1 b 1 c 1 d 1 {${list}} 1`;

test.each(["yes", "slot", "no"].flatMap((order) => WRITES.map((write) => ({ order, ...write }))))(
  "$name beyond the limits runs once and in its place, with ordered-pipelines $order",
  ({ order, lines, reply, removed }) => {
    const site = new ProxiedSite(5, {}, undefined, SIZES);
    site.scenario.runFor(3_000);
    const probes = new Set<string>();
    observeCoverage((name) => probes.add(name));
    onTestFinished(() => observeCoverage(undefined));
    for (const node of site.hosts.keys()) {
      probes.clear();
      const list = `list${node}`;
      const client = open(site, node, order, list);
      const replies = client.ask(
        crossShard(list),
        `RPUSH ${list} b`,
        ...lines(list),
        `RPUSH ${list} c`,
        `LLEN ${list}`,
      );
      const length = `${ELEMENTS + 2 - removed}`;
      expect([replies[1], ...replies.slice(-3)]).toEqual([`${ELEMENTS + 1}`, reply, length, length]);
      expect(probes).toContain("pipeline: joined write exceeds its limits");
    }
    site.scenario.checkReplicas();
  },
);
