import { expect, test } from "vitest";
import { compareReplicas } from "./replica-states.ts";
import { ask } from "./testing/ask.ts";
import { Scenario } from "./testing/scenario.ts";

const OOM = /^\(error\) OOM command not allowed/;
const ADD = "redis.call('get', KEYS[1]) return redis.call('set', KEYS[2], 'longer')";
const LIBRARY = `#!lua name=adding
  redis.register_function('add', function(KEYS) ${ADD} end)
  redis.register_function{function_name='force', callback=function(KEYS) ${ADD} end, flags={'allow-oom'}}`;

const start = (shards: number): Scenario => new Scenario(108n, { shards });
const sizesOf = ({ cluster }: Scenario) => cluster.hosts.map(({ node }) => node!.components.dataSize);

function restart(scenario: Scenario): void {
  for (const { process } of scenario.cluster.hosts) process?.crash("process");
  scenario.runFor(100);
  for (const host of scenario.cluster.hosts) host.start();
  scenario.runFor(4_000);
}

// With three shards, the hash tags a, b and c are in different ones.
test.each([1, 3])("above the ceiling, %i shards refuse growth, but serve reads, deletes and workers", (shards) => {
  const scenario = start(shards);
  ask(scenario, 0, ["function", "load", LIBRARY], "mset {a}k old {b}k old", "rpush {a}jobs 1 2 3 4 5 6");
  expect(ask(scenario, 0, "config set max-data-size 10kb", "config get max-data-size")).toContain("10240");
  expect(ask(scenario, 0, `set {c}big ${"x".repeat(11_000)}`)).toBe("OK");
  scenario.runFor(5);
  for (const node of [0, 1, 2]) {
    const keys = ["2", "{a}k", "{b}k"];
    const others = ["2", "{a}k", `{b}${node}`];
    for (const command of [
      "set {a}k new",
      "mset {a}k new {b}k new",
      ["eval", ADD, ...keys],
      ["fcall", "add", ...keys],
      ["eval", "#!lua\nreturn 1", ...keys],
    ])
      expect(ask(scenario, node, command)).toMatch(OOM);
    expect(ask(scenario, node, "multi", "del {a}k", "set {b}k new", "exec")).toMatch(OOM);
    expect(ask(scenario, node, "multi", ["eval", ADD, ...keys], "exec")).toContain("OOM");
    expect(ask(scenario, node, ["eval", "return redis.call('set', KEYS[1], 'old', 'ex', 999)", ...keys])).toBe("OK");
    const take = `redis.call('rpoplpush', '{a}jobs', '{a}active') ${ADD}`;
    for (const command of [
      ["fcall", "force"],
      ["eval", `#!lua flags=allow-oom\n${ADD}`],
      ["eval", take],
      ["eval", `redis.call('set', KEYS[1], 'old') ${ADD}`],
    ]) {
      expect(ask(scenario, node, [...command, ...others])).toBe("OK");
      expect(ask(scenario, node, `del {a}none {b}${node}`)).toBe("1");
    }
    expect(ask(scenario, node, "blmove {a}jobs {a}active left left 1")).toBe(`"${node + 1}"`);
  }
  restart(scenario);
  expect(ask(scenario, 1, "mget {a}k {b}k")).toBe('["old" "old"]');
  expect(ask(scenario, 1, "set {a}k new")).toMatch(OOM);
  expect(scenario.cluster.hosts[1]!.node!.inspect()).toMatchObject({ ready: true, problems: [{ kind: "data-full" }] });
  ask(scenario, 1, "del {c}big");
  scenario.runFor(5);
  expect(ask(scenario, 1, "set {a}k new")).toBe("OK");
  compareReplicas(scenario.cluster.hosts, (what, isRead) => scenario.waitUntil(what, isRead));
});

test("the pages of a deleted value never count as live, even after a restart", () => {
  const scenario = start(1);
  ask(scenario, 0, "set small x", ["rpush", "list", ...Array.from({ length: 200 }, () => "x".repeat(500))]);
  for (const { process, store } of scenario.cluster.hosts) process!.run(() => store!.flushToTables(() => undefined));
  scenario.runFor(1_000);
  restart(scenario);
  const { stateMachine } = scenario.leader().node!.replicaOf(scenario.group)!;
  expect(stateMachine.dataSize!().certainBytes).toBeGreaterThan(100_000);
  ask(scenario, 0, "del list");
  expect(stateMachine.dataSize!().bytes).toBeGreaterThan(100_000);
  scenario.waitUntil("all nodes know the new size", () => {
    expect(stateMachine.dataSize!().certainBytes).toBe(38);
    return sizesOf(scenario).every(({ status }) => status.bytes === 38);
  });
  expect(ask(scenario, 2, "info memory")).toContain("data_size:38");
});

test("slots that move count once, and move even above the ceiling", () => {
  const scenario = start(1);
  for (let key = 100; key < 200; key += 1) ask(scenario, 0, `set ${key} ${"x".repeat(965)}`);
  expect(ask(scenario, 0, "config set max-data-size 99999")).toBe("OK");
  scenario.runFor(1_000);
  expect(ask(scenario, 0, "cluster reshard 3")).not.toContain("error");
  const seen = new Set<number>();
  const hasMoved = (): boolean => {
    for (const { status } of sizesOf(scenario)) seen.add(status.bytes);
    const { shards, reshard } = scenario.cluster.hosts[0]!.node!.map;
    return shards.length === 3 && reshard === undefined;
  };
  scenario.waitUntil("the slots have moved", hasMoved, { msMax: 60_000 });
  expect([...seen]).toEqual([100_000]);
});

test.each(["noeviction", "allkeys-lru"])("a standby ignores the ceiling under %s until it is opened", (policy) => {
  const scenario = start(3);
  const asFollower = (...commands: string[]): string => ask(scenario, 0, "sherd.standby writer", ...commands);
  expect(ask(scenario, 0, `config set max-data-size 10kb maxmemory-policy ${policy}`)).toBe("OK");
  expect(asFollower("sherd.standby begin", "sherd.standby report 1")).toBe("OK");
  scenario.runFor(1_000);
  for (const tag of ["a", "b", "c"]) {
    expect(asFollower("multi", `set {${tag}}big ${"x".repeat(11_000)}`, "incr {a}count", "exec")).toContain("OK");
    scenario.runFor(4_000);
  }
  expect(asFollower("dbsize")).toBe("4");
  for (const { node } of scenario.cluster.hosts)
    expect(node!.inspect()).toMatchObject({ problems: [], dataSize: { maxBytes: 0, isFull: false, delayedWrites: 0 } });
  expect(ask(scenario, 1, "config get max-data-size")).toContain("10240");

  expect(ask(scenario, 0, "config set read-only no")).toBe("OK");
  scenario.runFor(1_000);
  if (policy === "noeviction") expect(ask(scenario, 1, "set {a}k new")).toMatch(OOM);
  else scenario.waitUntil("the data fits", () => sizesOf(scenario).every(({ status }) => status.bytes <= 10_240));
});

test("the settings are validated, and `maxmemory` stays fixed", () => {
  const scenario = start(1);
  for (const pair of [
    "max-data-size -1",
    "max-data-size 1x",
    "max-data-size 999999999999gb",
    "maxmemory-policy lru",
    "maxmemory 1mb",
  ])
    expect(ask(scenario, 0, `config set ${pair}`)).toContain("CONFIG SET failed");
  expect(ask(scenario, 0, "set key value", "config set maxmemory 0 maxmemory-policy ALLKEYS-lru")).toBe("OK");
  scenario.runFor(1_000);
  expect(ask(scenario, 1, "info memory")).toContain("maxmemory_policy:allkeys-lru");
  expect(sizesOf(scenario).map(({ excessBytes }) => excessBytes)).toEqual([0, 0, 0]);
});
