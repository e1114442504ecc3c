import { expect, test, vi } from "vitest";
import { NEARLY_FULL_BYTES } from "./faults/disk-faults.ts";
import { ask } from "./testing/ask.ts";
import { Scenario } from "./testing/scenario.ts";

const REFUSED = /^\(error\) MISCONF/;
const RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', unpack(KEYS)) end return 0";
const REPLACE = "redis.call('del', KEYS[1]) return redis.pcall('set', KEYS[2], 'new')";
const LIBRARY = `#!lua name=locks
  redis.register_function('release', function(KEYS, ARGV) ${RELEASE} end)
  redis.register_function('replace', function(KEYS) ${REPLACE} end)`;

const start = (shards: number): Scenario => new Scenario(8n, { shards });

function setFreeBytes(scenario: Scenario, bytes: number): void {
  for (const { disk } of scenario.cluster.hosts) disk.capacityBytes = disk.usedBytes() + bytes;
  scenario.runFor(3_000);
}

// With three shards, the hash tags a and b are in different ones.
test.each([1, 3])("on nearly full disks, scripts over %i shards may delete, but not add data", (shards) => {
  const scenario = start(shards);
  const pair = (n: number): string[] => ["2", `{a}${n}`, `{b}${n}`];
  for (let n = 0; n <= 12; n += 1) ask(scenario, 0, `mset {a}${n} old {b}${n} old`);
  expect(ask(scenario, 0, ["function", "load", LIBRARY])).toBe('"locks"');
  setFreeBytes(scenario, NEARLY_FULL_BYTES);
  const replace = ["eval", REPLACE, ...pair(12)];
  for (const node of [0, 1, 2]) {
    const n = 4 * node;
    expect(ask(scenario, node, replace)).toMatch(REFUSED);
    expect(ask(scenario, node, ["fcall", "replace", ...pair(12)])).toMatch(REFUSED);
    expect(ask(scenario, node, "multi", "del {b}12", replace, "exec")).toMatch(REFUSED);
    const release = ["eval", RELEASE, ...pair(n), "old"];
    expect(ask(scenario, node, "multi", release, "set {a}12 new", "exec")).toMatch(REFUSED);
    expect(ask(scenario, node, release)).toBe("2");
    expect(ask(scenario, node, ["fcall", "release", ...pair(n + 1), "old"])).toBe("2");
    const inTransaction = ["eval", RELEASE, ...pair(n + 2), "old"];
    expect(ask(scenario, node, "multi", inTransaction, `del {a}${n + 3} {b}${n + 3}`, "exec")).toBe("[2 2]");
  }

  // The nodes replay these entries on disks that have space again, and must reach the same results.
  for (const { process } of scenario.cluster.hosts) process?.crash("process");
  setFreeBytes(scenario, Number.POSITIVE_INFINITY);
  for (const host of scenario.cluster.hosts) host.start();
  scenario.runFor(3_000);
  expect([ask(scenario, 0, "dbsize"), ask(scenario, 0, "mget {a}12 {b}12")]).toEqual(["2", '["old" "old"]']);
  expect(ask(scenario, 0, replace)).toBe("OK");
});

test("scripts that outpace the flushes of a nearly full disk do not make the WAL grow", () => {
  const scenario = start(1);
  const { hosts } = scenario.cluster;
  const leader = hosts.indexOf(scenario.leader());
  const segmentFiles = (): number[] =>
    hosts.map(({ disk }) => disk.list("log").filter((name) => name.endsWith(".segment")).length);
  setFreeBytes(scenario, NEARLY_FULL_BYTES);
  const flushes = hosts.map(({ store }) => vi.spyOn(store!, "flushToTables").mockReturnValue());
  const add = ["eval", REPLACE, "2", "a", "b", "x".repeat(20_000)];
  for (let round = 0; round < 20; round += 1) expect(ask(scenario, leader, add, add, add, add)).toMatch(REFUSED);
  expect(segmentFiles()).toEqual([2, 2, 2]);

  for (const flush of flushes) flush.mockRestore();
  scenario.runFor(10_000);
  expect(ask(scenario, leader, ["eval", RELEASE, "1", "a", "old"])).toBe("0");
});
