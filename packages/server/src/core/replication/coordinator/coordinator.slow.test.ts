import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { latin1Bytes, slot } from "../../base/index.ts";
import { CONFLICT, err, LOG_TIME_AHEAD, NEEDS_COORDINATOR, slotOfKey } from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import {
  DECIDE,
  encodeSessionNumber,
  FINISH,
  KEY_VIEW,
  Opcode,
  PREPARE,
  SNAPSHOT_OPEN,
  VIEW_REQUEST_CODEC,
} from "../../execution/state-machine/index.ts";
import { type Job, type Parsed, parse, TestCluster } from "./testing/cluster.ts";

// With five shards, the keys a, b and c lie in three different ones.
const LOCKED = shown(CONFLICT);
const REFUSED = shown(NEEDS_COORDINATOR);
const shardOf = (cluster: TestCluster, key: string) => cluster.shardOf(slotOfKey(latin1Bytes(key)));

function start(cluster: TestCluster, job: Job | string): { reply?: string } {
  const result: { reply?: string } = {};
  cluster.submit(
    parse(typeof job === "string" ? job.split(" ") : job) as Parsed,
    (reply) => (result.reply = shown(reply)),
  );
  return result;
}

test("between the reply and the finish, writes to the batch's keys are refused and reads of changed keys wait", () => {
  const cluster = new TestCluster(5);
  cluster.direct("set a 1");
  const copy = start(cluster, "copy a b");
  cluster.runUntilIdle(FINISH);
  expect(copy.reply).toBe("1");
  for (const shard of cluster.shards) shard.restart();
  expect([cluster.direct("set a 2"), cluster.direct("del b")]).toEqual([LOCKED, LOCKED]);
  expect([cluster.direct("get a"), cluster.direct("get b")]).toEqual(['"1"', "waits"]);
  expect(cluster.direct("incr {b}other")).toBe("1");
  cluster.runUntilIdle();
  expect(cluster.direct("get b")).toBe('"1"');
});

test("a write between fetch and prepare costs one retry, which locks its keys first", () => {
  const cluster = new TestCluster(5);
  cluster.direct("set a 1");
  const result = start(cluster, {
    exec: [
      ["incr", "a"],
      ["incr", "b"],
    ],
  });
  cluster.runUntilIdle(PREPARE);
  cluster.direct("set a 10");
  cluster.deliver();
  cluster.runUntilIdle(FINISH);
  cluster.runUntilIdle(PREPARE);
  expect(cluster.direct("set a 20")).toBe(LOCKED);
  cluster.runUntilIdle();
  expect(result.reply).toBe("[11 1]");
  expect(cluster.coordinator.counts.retries).toBe(1);
});

test("of two transactions in one batch that watch the same version, only the first commits", () => {
  const cluster = new TestCluster(5);
  const job = {
    watched: { a: 0 },
    exec: [
      ["incr", "a"],
      ["incr", "b"],
    ],
  };
  const results = [start(cluster, job), start(cluster, job)];
  cluster.runUntilIdle();
  expect(results.map(({ reply }) => reply)).toEqual(["[1 1]", shown({ type: "nilArray" })]);
  expect(cluster.coordinator.counts.batches).toBe(1);
});

test("a batch does not revive a key that a client has seen expire while the batch was running", () => {
  const cluster = new TestCluster(5);
  cluster.direct("set a 1 px 100");
  const result = start(cluster, {
    exec: [
      ["persist", "a"],
      ["incr", "b"],
    ],
  });
  cluster.runUntilIdle(PREPARE);
  cluster.clock.nowMs += 200;
  cluster.runUntilIdle();
  expect(result.reply).toBe("[0 1]");
});

test("a new coordinator commits a decided batch, and runs an undecided one again", () => {
  const cluster = new TestCluster(5);
  for (const [before, expected] of [
    [FINISH, "1"],
    [DECIDE, "2"],
  ] as const) {
    const result = start(cluster, {
      exec: [
        ["incr", "a"],
        ["incr", "b"],
      ],
    });
    cluster.runUntilIdle(before);
    if (before === FINISH) cluster.messages.length = 0;
    cluster.failOver();
    cluster.runUntilIdle();
    expect(result.reply).toBe(`[${expected} ${expected}]`);
    expect([cluster.direct("get a"), cluster.direct("get b")]).toEqual([`"${expected}"`, `"${expected}"`]);
  }
});

test("a delayed prepare of a former coordinator locks nothing", () => {
  const cluster = new TestCluster(5);
  start(cluster, "mset a 1 b 1");
  cluster.runUntilIdle(PREPARE);
  const delayed = cluster.messages.splice(0);
  cluster.failOver();
  cluster.runUntilIdle();
  cluster.messages.push(...delayed);
  cluster.runUntilIdle();
  expect(cluster.direct("incr a")).toBe("2");
});

test("requests that need a shard that is down fail, and the others go on", () => {
  const cluster = new TestCluster(5);
  cluster.failures.set(shardOf(cluster, "c").group, () => "CLUSTERDOWN");
  const results = [start(cluster, "mset a 1 c 1"), start(cluster, "mset a 2 b 2")];
  cluster.runUntilIdle();
  expect(results.map(({ reply }) => reply)).toEqual([expect.stringContaining("CLUSTERDOWN"), "OK"]);
  cluster.failures.clear();
  cluster.coordinator.tick();
  cluster.runUntilIdle();
  expect(cluster.run("mget a b c")).toBe('["2" "2" (nil)]');
});

const ALL_KEYS = { action: "open", database: 0, slots: { from: 0, to: 16_383 }, pattern: latin1Bytes("*") } as const;

test.each([
  ["a write", parse("mset a 1 c 1".split(" ")) as Parsed],
  ["a snapshot", { spec: SNAPSHOT_OPEN, slot: slot(0), args: [latin1Bytes("token")] }],
  ["KEYS", { spec: KEY_VIEW, slot: slot(0), args: [VIEW_REQUEST_CODEC.encode(ALL_KEYS)] }],
])("%s names the clocks if a shard refuses the coordinator while its time is set back", (_, request) => {
  const cluster = new TestCluster(5);
  const { group } = shardOf(cluster, "c");
  const result: { reply?: string } = {};
  cluster.submit(request, (reply) => (result.reply = shown(reply)));
  while (result.reply === undefined) {
    cluster.work();
    const message = cluster.messages[0];
    if (message?.group === group && message.request.spec !== FINISH)
      cluster.messages.shift()?.request.complete(LOG_TIME_AHEAD);
    else if (message !== undefined) cluster.deliver();
  }
  expect(result.reply).toMatch(/CLUSTERDOWN .*the clocks were ahead/);
});

test("a full disk rejects the requests that add data there, but not deletions", () => {
  const cluster = new TestCluster(5);
  cluster.run("mset a 1 b 1");
  cluster.failures.set(shardOf(cluster, "b").group, ({ flags }) => (flags.includes("denyoom") ? "MISCONF" : undefined));
  const results = [start(cluster, "mset a 2 b 2"), start(cluster, "mset a 3 c 3"), start(cluster, "del b c")];
  cluster.runUntilIdle();
  expect(results.map(({ reply }) => reply)).toEqual([expect.stringContaining("MISCONF"), "OK", "2"]);
});

test("a write with a client's sequence number runs once, on whichever path it is retried", () => {
  const cluster = new TestCluster(5);
  const session = Number(shown(shardOf(cluster, "a").apply(Opcode.sessionOpen, slot(0), [encodeSessionNumber(100)])));
  const sessionHeader = { session, sequence: 101, ackedBelow: 101, isFromClient: true };
  const script = ["eval", "redis.call('incr', 'b') return redis.call('incr', KEYS[1])", "1", "a"];
  expect(cluster.direct(script, sessionHeader)).toBe(REFUSED);
  expect([
    cluster.run(script, sessionHeader),
    cluster.run(script, sessionHeader),
    cluster.direct(script, sessionHeader),
  ]).toEqual(["1", "1", "1"]);
  expect(cluster.direct("get b")).toBe('"1"');
});

test("a write gets no final error while the shard of its client's session is down, because a copy may still run", () => {
  const cluster = new TestCluster(5);
  const home = shardOf(cluster, "a");
  const session = Number(shown(home.apply(Opcode.sessionOpen, slot(0), [encodeSessionNumber(100)])));
  const sessionHeader = { session, sequence: 101, ackedBelow: 101, isFromClient: true };
  let reply = "no reply";
  cluster.submit(parse(["mset", "a", "1", "b", "1"]) as Parsed, (given) => (reply = shown(given)), sessionHeader);
  // The commit record is rejected once, so the next batch is to deliver an error. By then the shard is down.
  cluster.runUntilIdle(DECIDE);
  cluster.failures.set(home.group, () => "CLUSTERDOWN");
  cluster.messages.shift()?.request.complete(err("injected"));
  cluster.runUntilIdle();
  cluster.failures.clear();
  cluster.coordinator.tick();
  cluster.runUntilIdle();
  expect([reply, cluster.run("mset a 1 b 1", sessionHeader)]).toEqual([expect.stringContaining("CLUSTERDOWN"), "OK"]);
});

test("EVALSHA finds a script that EVAL has stored in another shard, and copies it", () => {
  const cluster = new TestCluster(5);
  const text = "return redis.call('incr', KEYS[1])";
  const call = ["evalsha", createHash("sha1").update(text).digest("hex"), "1", "b"];
  expect(cluster.run(call)).toContain("NOSCRIPT");
  cluster.direct(["eval", text, "1", "a"]);
  expect([cluster.direct(call), cluster.run(call), cluster.direct(call)]).toEqual([REFUSED, "1", "2"]);
});

test("KEYS and DBSIZE in a script see all shards and the script's own writes", () => {
  const cluster = new TestCluster(5);
  cluster.run("mset a 1 b 1 c 1");
  const text = `redis.call('del', 'b') redis.call('set', 'd', 1)
    local keys = redis.call('keys', '*') table.sort(keys) return {redis.call('dbsize'), keys}`;
  expect(cluster.direct(["eval", text, "1", "a"])).toBe(REFUSED);
  expect(cluster.run(["eval", text, "1", "a"])).toBe('[3 ["a" "c" "d"]]');
});

test("a script that would fail on nil needs few rounds for thousands of keys", () => {
  const cluster = new TestCluster(5);
  const ids = Array.from({ length: 2_000 }, (_, at) => `job:${at}`);
  cluster.direct(["rpush", "a", ...ids]);
  for (const id of ids) cluster.direct(["hset", id, "n", "2"]);
  const text = `local sum = 0
    for _, id in ipairs(redis.call('lrange', KEYS[1], 0, -1)) do sum = sum + redis.call('hget', id, 'n') end return sum`;
  expect(cluster.run(["eval", text, "1", "a"])).toBe("4000");
  expect(cluster.coordinator.counts.rounds).toBeLessThan(20);
});

test("changing many members of a large sorted set needs few rounds", () => {
  const cluster = new TestCluster(5);
  const pairs = (count: number, step: number, score: (at: number) => number): string[] =>
    Array.from({ length: count }, (_, at) => [String(score(at)), `member:${at * step}`]).flat();
  cluster.direct(["zadd", "a", ...pairs(30_000, 1, (at) => at)]);
  expect(
    cluster.run({
      exec: [
        ["zadd", "a", ...pairs(500, 60, (at) => (at * 7_919) % 30_000)],
        ["incr", "b"],
      ],
    }),
  ).toBe("[0 1]");
  expect(cluster.coordinator.counts.rounds).toBeLessThan(15);
});

test("a request that reads more than a batch may hold fails alone", () => {
  const cluster = new TestCluster(5, undefined, 0);
  const names = Array.from({ length: 48 }, (_, at) => `large:${at}`);
  for (const name of names) cluster.direct(["set", name, "x".repeat(900_000)]);
  const results = [start(cluster, ["mget", ...names]), start(cluster, ["exists", ...names])];
  cluster.runUntilIdle();
  expect(results.map(({ reply }) => reply?.slice(0, 200))).toEqual([expect.stringContaining("may read 0 bytes"), "48"]);
});

test("a key whose cached row is outdated does not take over the pages of the value that it used to have", () => {
  const cluster = new TestCluster(5);
  const elements = (name: string): string[] => Array.from({ length: 40 }, (_, at) => `${name}${at}`.padEnd(500, "."));
  cluster.direct(["rpush", "{a}1", ...elements("old")]);
  cluster.run("llen {a}1");
  cluster.direct("rename {a}1 {a}2");
  cluster.direct(["rpush", "{a}1", ...elements("new")]);
  cluster.run("llen {a}2");
  // The cache now says that both keys have the old value.
  start(cluster, "llen {a}2");
  const result = start(cluster, {
    exec: [
      ["llen", "{a}1"],
      ["lindex", "{a}2", "20"],
    ],
  });
  cluster.runUntilIdle();
  expect(result.reply).toContain("old20");
});
