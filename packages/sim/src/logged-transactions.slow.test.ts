/** Read-only transactions that take the path of a direct connection's earlier writes. */

import { observeCoverage } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { type Line, ProxiedSite } from "./testing/proxy-scenario.ts";

const SIZES = { store: { cacheBytesMax: 64 * 1024 * 1024 } };
const LOGGED = "connection: read logged";
const OVER_LIMITS = "pipeline: read exceeds the limits of the log";
const times = <Item>(length: number, make: (at: number) => Item): Item[] => Array.from({ length }, (_, at) => make(at));

/** `reads` follow a GET of the counter in the transaction. The keys `{k}…` are in the counter's slot. */
const CASES: readonly { name: string; reads: Line[]; probes: string[] }[] = [
  { name: "is small", reads: ["TTL {k}text", "LLEN {k}list"], probes: [LOGGED] },
  { name: "has a command of the wrong type", reads: ["LLEN {k}text"], probes: [LOGGED] },
  { name: "has one long reply", reads: ["LRANGE {k}list 0 -1"], probes: [LOGGED, OVER_LIMITS] },
  { name: "has many replies", reads: times(40, () => "GET {k}text"), probes: [LOGGED, OVER_LIMITS] },
  { name: "needs much work", reads: ["LCS {k}text {k}text LEN"], probes: [LOGGED, OVER_LIMITS] },
  { name: "has a failing command", reads: ["XINFO GROUPS {k}none"], probes: [LOGGED, OVER_LIMITS] },
  { name: "has many commands", reads: times(64, () => "LLEN {k}list"), probes: [] },
  { name: "has long arguments", reads: [["HGET", "{k}none", "f".repeat(20_000)]], probes: [] },
  { name: "has a script", reads: [["EVAL_RO", "return 1", "1", "{k}text"]], probes: [] },
  { name: "describes a replica", reads: ["OBJECT ENCODING {k}text"], probes: [] },
];

const PATHS = [
  { path: "on its shard", before: [], more: [] },
  { path: "behind a cross-shard write", before: ["MSET a 1 b 1 c 1 d 1 {k} 1"], more: [] },
  { path: "over several shards", before: ["MSET a 1 b 1 c 1 d 1 {k} 1"], more: ["GET a", "GET b", "GET c", "GET d"] },
];

test.each(PATHS)("a read-only transaction $path has the ordinary reply, in its place", ({ before, more }) => {
  const site = new ProxiedSite(5, {}, undefined, SIZES);
  site.scenario.runFor(3_000);
  const seen = new Set<string>();
  observeCoverage((name) => seen.add(name));
  onTestFinished(() => observeCoverage(undefined));
  const list = times(100, () => "e".repeat(1_000));
  site.direct(site.hosts[0]).ask(...before, ["SET", "{k}text", "t".repeat(2_000)], ["RPUSH", "{k}list", ...list]);
  for (const host of site.hosts) {
    for (const { name, reads, probes } of CASES) {
      const transaction = ["MULTI", "GET {k}n", ...reads, ...more, "EXEC"];
      const other = site.direct(host);
      other.ask("SET {k}n 1");
      seen.clear();
      const ordinary = other.ask(...transaction).at(-1);
      expect(seen, name).not.toContain(LOGGED);
      const client = site.direct(host);
      client.ask(...times(20, () => "GET none"));
      seen.clear();
      const replies = client.ask(...before, "SET {k}n 0", "INCR {k}n", ...transaction, "INCR {k}n");
      expect(replies.slice(-2), name).toEqual([ordinary, "2"]);
      expect(
        [LOGGED, OVER_LIMITS].filter((probe) => seen.has(probe)),
        name,
      ).toEqual(probes);
    }
  }
  site.scenario.checkReplicas();
});
