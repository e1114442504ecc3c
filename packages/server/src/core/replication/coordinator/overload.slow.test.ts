/** Long queues, slow machines, and batches that cannot be committed. */
import { expect, test, vi } from "vitest";
import { ASSEMBLED_BYTES_MAX, COORDINATED_MS_MAX, slot } from "../../base/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { DECIDE, DECISION_CODEC, FETCH, Opcode, PREPARE_CODEC } from "../../execution/state-machine/index.ts";
import type { Request } from "../replica/index.ts";
import { type Job, type Parsed, parse, TestCluster } from "./testing/cluster.ts";

/** Submits the jobs in order. The result collects their replies. */
function start(cluster: TestCluster, jobs: readonly (Job | string)[], fields: Partial<Request> = {}): string[] {
  const replies: string[] = [];
  for (const job of jobs) {
    const parsed = parse(typeof job === "string" ? job.split(" ") : job) as Parsed;
    cluster.submit({ ...parsed, ...fields }, (reply) => replies.push(shown(reply)), fields.sessionHeader);
  }
  return replies;
}

/** Runs a job on a machine where each round of fetches takes `roundMs`. */
function runSlowly(cluster: TestCluster, job: Job | string, roundMs: number): string | undefined {
  const { counts } = cluster.coordinator;
  const replies = start(cluster, [job]);
  for (cluster.runUntilIdle(FETCH); replies.length === 0 && counts.rounds < 1_000; cluster.runUntilIdle(FETCH)) {
    cluster.clock.nowMs += roundMs;
    while (cluster.messages.length > 0) cluster.deliver();
  }
  return replies[0];
}

/** Each key of the chain names the next one, so the script needs a round for each. */
function chain(length: number, valueBytes: number): [TestCluster, Job] {
  const cluster = new TestCluster(2);
  for (let at = 0; at < length; at += 1) cluster.direct(["set", `k${at}`, `k${at + 1} ${"v".repeat(valueBytes)}`]);
  const text = `local key = KEYS[1]
    while redis.call('exists', key) == 1 do key = string.match(redis.call('get', key), '^%w+') end return key`;
  return [cluster, ["eval", text, "1", "k0"]];
}

const openNodeSession = (cluster: TestCluster): number =>
  Number(shown(cluster.own.apply(Opcode.sessionOpen, slot(0), [])));

test.each([
  [COORDINATED_MS_MAX, "OK"],
  [COORDINATED_MS_MAX + 1, "CLUSTERDOWN"],
])("a request that has waited %i ms behind another batch gets %s", (waitedMs, reply) => {
  const cluster = new TestCluster(2);
  start(cluster, ["mset a 1 b 1"]);
  cluster.runUntilIdle(DECIDE);
  const replies = start(cluster, ["mset a 2 b 2"]);
  cluster.clock.nowMs += waitedMs;
  cluster.runUntilIdle();
  expect(replies).toEqual([expect.stringContaining(reply)]);
});

test("the copies that a node sends of a waiting request run once, and the last one gets the reply", () => {
  const cluster = new TestCluster(2);
  const sessionHeader = { session: openNodeSession(cluster), sequence: 1, ackedBelow: 1 };
  const replies = [1, 2, 3].flatMap(() => [
    start(cluster, ["incr a"], { sessionHeader }),
    start(cluster, ["get a"], { forwardId: "node 7" }),
  ]);
  cluster.runUntilIdle();
  expect(replies).toEqual([[], [], [], [], ["1"], ['"1"']]);
  expect(cluster.coordinator.counts.requests).toBe(2);
  const later = start(cluster, ["incr a"], { sessionHeader });
  cluster.runUntilIdle();
  expect(later).toEqual(["1"]);
});

test("many small rounds fail after 5 s, not counting the time in which a node was busy", () => {
  const [cluster, job] = chain(40, 1);
  expect(runSlowly(cluster, job, 200)).toContain("kept finding further keys");
  const [busy] = chain(40, 1);
  busy.pausedMs = 10_000;
  expect(runSlowly(busy, job, 200)).toBe('"k40"');
});

test.each([
  [400, '"k20"'],
  [2_000, "kept finding further keys"],
])("rounds that fetch much data have more time, but not for ever (%i ms each)", (roundMs, reply) => {
  expect(runSlowly(...chain(20, 300_000), roundMs)).toContain(reply);
});

test("a commit record that is rejected fails only the request at fault, and releases the locks", () => {
  const cluster = new TestCluster(2);
  cluster.direct("set a poison");
  const sessionHeader = { session: openNodeSession(cluster), sequence: 1, ackedBelow: 1 };
  const { encode } = DECISION_CODEC;
  vi.spyOn(DECISION_CODEC, "encode").mockImplementation((decision) =>
    decision.replies.some(({ reply }) => reply.type === "bulk") ? new Uint8Array(1) : encode(decision),
  );
  const replies = [
    start(cluster, ["incr b"]),
    start(cluster, ["getset a new"], { sessionHeader }),
    start(cluster, ["incr b"]),
  ];
  cluster.runUntilIdle();
  vi.restoreAllMocks();
  expect(replies).toEqual([["1"], [expect.stringContaining("could not be committed")], ["2"]]);
  expect(cluster.direct("getset a next")).toBe('"poison"');
});

test("a prepare that is too large for a message fails only the request at fault", () => {
  const cluster = new TestCluster(2);
  const { encode } = PREPARE_CODEC;
  // The bytes are never touched, so they take no memory.
  vi.spyOn(PREPARE_CODEC, "encode").mockImplementation((prepare) =>
    prepare.reads.some(({ key }) => key.length > 1) ? new Uint8Array(ASSEMBLED_BYTES_MAX) : encode(prepare),
  );
  const replies = start(cluster, ["incr a", "mset a 7 b 7 large 7", "incr a"]);
  cluster.runUntilIdle();
  vi.restoreAllMocks();
  expect(replies).toEqual(["1", expect.stringContaining("its changes there, exceed"), "2"]);
  expect(cluster.direct("incr b")).toBe("1");
});

test("DBSIZE follows a script's writes without visiting them", () => {
  const cluster = new TestCluster(2);
  cluster.run("mset a 1 b 1");
  const text = `local sizes = {}
    for line in string.gmatch('set c 1,set c 2,set a 2,del a,del a,set a 3,flushdb,set b 1,del c,del b', '[^,]+') do
      local args = {}
      for word in string.gmatch(line, '%w+') do args[#args + 1] = word end
      redis.call(unpack(args))
      sizes[#sizes + 1] = redis.call('dbsize')
    end
    return sizes`;
  expect(cluster.run(["eval", text, "1", "a"])).toBe("[3 3 3 2 2 3 0 1 1 0]");
});
