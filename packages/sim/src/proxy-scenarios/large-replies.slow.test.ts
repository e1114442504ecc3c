/** A shard stores the reply of each write of a proxy, and has limited room for them. */
import { KIB, MIB } from "sherd/core/base";
import { REPLY_ROOM_LIMITS } from "sherd/core/execution/state-machine";
import { expect, test } from "vitest";
import { LaneScenario, sharedSite, times } from "../testing/lane-scenario.ts";
import { type Line, ProxiedSite, type TestClient } from "../testing/proxy-scenario.ts";

const JOB_BYTES = 20 * KIB;
const WORKERS = 12;
const numbers = Array.from({ length: WORKERS }, (_, at) => at);
const oneShard = sharedSite(1);

/** Three jobs fill the room of each shard. */
function queueOn(shards: number) {
  const replyRoom = { ...REPLY_ROOM_LIMITS, clientBytes: 3 * JOB_BYTES };
  const run = new LaneScenario(new ProxiedSite(shards, {}, undefined, { replyRoom }));
  run.site.direct().ask(...numbers.map((at) => ["RPUSH", "{a}jobs", `${at}:`.padEnd(JOB_BYTES, "j")]));
  const workers = numbers.map(() => run.connect());
  for (const worker of workers) worker.send("SET {a}worker idle");
  for (const worker of workers) expect(worker.take(1)).toEqual(["OK"]);
  return { run, workers };
}

test.each<[string, number, Line]>([
  ["a pop", 1, "LPOP {a}jobs"],
  ["a blocking pop", 1, "BRPOPLPUSH {a}jobs {a}taken 0"],
  ["a pop through the coordinator", 3, "LMOVE {a}jobs {b}taken LEFT LEFT"],
])("each job reaches one worker if the replies to %s are lost with the leader", (_name, shards, pop) => {
  const { run, workers } = queueOn(shards);
  const leader = run.leaderOf("{a}jobs");
  run.site.onWrite = (wire, text) => {
    wire.isDeaf ||= text.includes("SHERD.ONCE");
  };
  for (const worker of workers) worker.send(pop);
  run.runFor(200);
  expect(run.site.direct().ask("LLEN {a}jobs")).not.toEqual([`${WORKERS}`]);
  if (shards === 1) expect(run.site.direct().ask("LLEN {a}jobs")).toEqual([`${WORKERS - 3}`]);
  run.site.onWrite = undefined;
  leader.process?.crash("process");
  for (const wire of run.site.wires) if (wire.isDeaf) wire.break();
  const jobs = workers.map((worker) => Number.parseInt(worker.take(1)[0] as string, 10));
  expect(jobs.toSorted((a, b) => a - b)).toEqual(numbers);
});

test("an acknowledgement that is lost is repeated, so that waiting workers get their jobs", () => {
  const { run, workers } = queueOn(1);
  const lost = run.site.delayRequest("SHERD.CANCELSLOT", () => {
    for (const worker of workers.slice(0, 3)) worker.send("LPOP {a}jobs");
  });
  for (const worker of workers.slice(3)) worker.send("LPOP {a}jobs");
  lost.break();
  for (const worker of workers) expect(worker.take(1)[0]).toHaveLength(JOB_BYTES);
});

test("an acknowledgement that one shard does not answer keeps no other shard waiting", () => {
  const { run, workers } = queueOn(3);
  const [first] = workers as [TestClient];
  run.site.direct().ask(["RPUSH", "{b}jobs", "j".repeat(JOB_BYTES)]);
  run.site.delayRequest("SHERD.CANCELSLOT", () => first.send("LPOP {b}jobs"));
  first.take(1);
  for (const worker of workers.slice(0, 6)) worker.send("LPOP {a}jobs");
  for (const worker of workers.slice(0, 6)) expect(worker.take(1, 4_000)[0]).toHaveLength(JOB_BYTES);
});

test("a late acknowledgement does not count for the session's next reply", () => {
  const { run, workers } = queueOn(1);
  const [first] = workers as [TestClient];
  const late = run.site.delayRequest("SHERD.CANCELSLOT", () => first.send("LPOP {a}jobs"));
  first.take(1);
  first.ask("LPOP {a}jobs");
  late.deliver();
  run.runFor(3_000);
  expect(run.site.wires.some((wire) => wire !== late && wire.sent.includes("SHERD.CANCELSLOT"))).toBe(true);
});

test("a large reply is acknowledged although the node has refused the session's next write", () => {
  const { run, workers } = queueOn(1);
  const [first] = workers as [TestClient];
  run.site.direct().ask("ACL SETUSER limited on nopass ~other +@all");
  const limited = run.connect();
  expect(limited.ask("AUTH limited any")).toEqual(["OK"]);
  first.ask("LPOP {a}jobs");
  expect(limited.ask("LPOP {a}jobs")).toEqual([expect.stringContaining("NOPERM")]);
  run.runFor(3_000);
  expect(run.site.wires.some(({ sent }) => sent.includes("SHERD.CANCELSLOT"))).toBe(true);
});

const GET_SCRIPT: Line = ["EVAL", "return redis.call('get', KEYS[1])", "1", "page"];

test.each<[string, readonly Line[]]>([
  ["lookups", ["GET page"]],
  ["writes", ["GETEX page"]],
  ["scripts", [GET_SCRIPT]],
  ["transactions", ["MULTI", "INCR m", "GET page", "EXEC"]],
])("a pipeline of %s with large replies is sent in smaller rounds", (_name, unit) => {
  const site = oneShard();
  const run = new LaneScenario(site);
  const direct = site.direct();
  const reset = () => direct.ask("DEL n m", `SETRANGE page ${64 * KIB} x`);
  const lines = ["INCR n", ...times(70, () => unit), "INCR n"];
  const lengthsOf = (replies: string[]) => replies.map((reply) => (reply.length > 20 ? reply.length : reply));
  reset();
  const expected = lengthsOf(direct.ask(...lines));
  expect(expected.filter((length) => Number(length) > 64 * KIB)).toHaveLength(70);
  reset();
  let refusals = 0;
  site.editReply = (text) => {
    refusals += Number(text.includes("-ROUNDLIMIT"));
    return text;
  };
  expect(lengthsOf(run.connect().ask(...lines))).toEqual(expected);
  expect(refusals).toBeGreaterThan(0);
  expect(direct.ask("GET n")).toEqual(["2"]);
});

test("a client's own transaction may have larger replies than a round", () => {
  const site = oneShard();
  const client = new LaneScenario(site).connect();
  client.ask(`SETRANGE page ${MIB / 2} x`);
  const replies = client.ask("MULTI", "INCR n", "LRANGE none 0 -1", ...times(9, () => ["GET page"]), "EXEC");
  expect(replies.at(-1)?.length).toBeGreaterThan(4 * MIB);
  expect(client.ask("GET n")).toEqual(["1"]);
});
