import { FaultRecord } from "@sherd/sim/evidence";
import { Role } from "sherd/core/raft";
import { expect, test } from "vitest";
import { Leaders } from "./leaders.ts";
import { Referee, type Sighting } from "./referee.ts";

const HOSTS = ["a", "b", "c"];
const NO_LEADER = { error: "CLUSTERDOWN The shard has no leader" };
const at = (ms: number) => ({ fromMs: ms, untilMs: ms, groups: [1] });

/** Node a leads in term 1. The failed node is down from 20 s to 40 s, and if that is a, b reports its election at 21 s. */
function violationsOf(failed: string, sightings: readonly Sighting[], nextTerm = failed === "a" ? 2 : 1): string[] {
  const record = new FaultRecord();
  const leaders = new Leaders(record);
  const violations: string[] = [];
  const referee = new Referee(record, HOSTS, ({ invariant }) => violations.push(invariant));
  for (const host of HOSTS)
    leaders.onReport(host, { group: 1, term: 1, role: host === "a" ? Role.leader : Role.follower }, at(19_900));
  for (const sighting of sightings) referee.note(sighting);
  // The record learns of the failure only after the incidents.
  referee.settle(21_000);
  record.add("down", { host: failed }, 20_000, 40_000);
  if (nextTerm > 1) leaders.onReport("b", { group: 1, term: nextTerm, role: Role.leader }, at(21_000));
  referee.settle();
  return violations;
}

test.each<[string, failed: string, Sighting, isAllowed: boolean]>([
  ["an error of a failover", "a", { ...NO_LEADER, host: "c", ...at(20_500) }, true],
  ["an error before the failure", "a", { ...NO_LEADER, host: "c", ...at(19_000) }, false],
  ["an error long after the election", "a", { ...NO_LEADER, host: "c", ...at(27_000) }, false],
  ["an error while a follower is down", "c", { ...NO_LEADER, host: "b", ...at(20_500) }, false],
  ["an error of a client that may have used that follower", "c", { ...NO_LEADER, ...at(20_500) }, true],
  ["an error of a failover through the proxy", "a", { ...NO_LEADER, proxy: "proxy", ...at(20_500) }, false],
  ["MISCONF without a full disk", "a", { error: "MISCONF The disk is full", host: "c", ...at(20_500) }, false],
  ["a lost connection to the failed node", "a", { anomaly: "connection failure", host: "a", ...at(30_000) }, true],
  ["a lost connection to another node", "a", { anomaly: "connection failure", host: "b", ...at(20_500) }, false],
  ["a lost connection to the proxy", "a", { anomaly: "connection failure", proxy: "proxy", ...at(20_500) }, false],
  ["a timeout of 3 s without a fault", "a", { anomaly: "timeout", ...at(0), untilMs: 3_000 }, true],
  ["a timeout of 5 s without a fault", "a", { anomaly: "timeout", ...at(0), untilMs: 5_000 }, false],
])("the verdict on %s", (_, failed, sighting, isAllowed) => {
  expect(violationsOf(failed, [sighting])).toEqual(isAllowed ? [] : ["every error has a cause"]);
});

test("a failed node may have led a term whose leader no report has shown", () => {
  const sighting = { ...NO_LEADER, host: "b", ...at(20_500) };
  expect([2, 3].map((term) => violationsOf("c", [sighting], term).length)).toEqual([1, 0]);
});

test("a script may be missing only until a client has loaded it", () => {
  const violations: unknown[] = [];
  const referee = new Referee(new FaultRecord(), HOSTS, (violation) => violations.push(violation));
  const miss = (atMs: number): number => {
    referee.onScriptCalled("sha", atMs);
    referee.note({ error: "NOSCRIPT No matching script.", key: "sha", host: "a", ...at(atMs) });
    referee.settle();
    return violations.length;
  };
  expect(miss(1)).toBe(0);
  referee.onScriptLoaded("sha", 2);
  expect(miss(3)).toBe(1);
});

test("one fault explains a limited number of repeated jobs", () => {
  const repeated: Sighting = { anomaly: "repeated job", host: "b", perCauseMax: 2, ...at(20_500) };
  expect(violationsOf("a", [repeated, repeated])).toEqual([]);
  expect(violationsOf("a", [repeated, repeated, repeated, repeated])).toEqual(["a fault has a bounded effect"]);
});
