import fc from "fast-check";
import { expect, test } from "vitest";
import { firstLevelOf, groupId, hashTagOfSlot, LEVEL_NEWEST, MIB } from "../../../base/index.ts";
import { LARGE_REPLY_LIMITS } from "../../admission/index.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";
import type { ShardLimits } from "../types.ts";
import { REPLY_ROOM_LIMITS } from "./reply-room.ts";

const JOB_BYTES = 2_000;
const FULL = expect.stringMatching(/^\(error\) SESSIONFULL /);
const job = (number: number): string => `${number}:`.padEnd(JOB_BYTES, "j");
const isJob = (number: number) => expect.stringContaining(job(number));

/** Two jobs fill the room. They are stored in their sessions, or else kept outside as large replies. */
const replyRoom = { ...REPLY_ROOM_LIMITS, clientBytes: 2 * JOB_BYTES, nodeBytes: 2 * JOB_BYTES };
const IN_SESSIONS: ShardLimits = { replyRoom };
const KEPT: ShardLimits = { replyRoom, replies: { ...LARGE_REPLY_LIMITS, largeBytes: 1_500, keptBytesMax: 2_500 } };

/** Applies each entry to a replica with all rows in memory, and to one that loses its memory at every pause. */
class Shard {
  readonly log: Entries;
  readonly #replicas: Replica[];

  constructor(limits: ShardLimits, level: number = LEVEL_NEWEST) {
    const dependencies = { lua: testLua, shardOf: () => groupId(1), onEffect: () => undefined };
    this.log = new Entries().raise(level);
    this.#replicas = [1 << 30, 0].map((cacheBytes) => new Replica(cacheBytes, limits, undefined, dependencies));
  }

  #apply(): string {
    const [warm, cold] = this.#replicas as [Replica, Replica];
    let hasCrashed = false;
    warm.apply(this.log);
    cold.apply(this.log, () => {
      if (hasCrashed) return false;
      cold.flush();
      cold.crash();
      return (hasCrashed = true);
    });
    const [reply, other] = this.#replicas.map(({ replies }) => [...replies.values()].at(-1) as string);
    expect(other).toBe(reply);
    return reply as string;
  }

  run(line: string): string {
    this.log.add(line);
    return this.#apply();
  }

  /** Returns a function that sends a write with a number from 1, and acknowledges those below `ackedBelow`. */
  open(sender: "client" | "node" = "client") {
    const isFromClient = sender === "client";
    const base = isFromClient ? 2 ** 32 * this.log.all.length : 0;
    const session = Number(this.run(isFromClient ? `open ${base}` : "open"));
    return (number: number, line: string, ackedBelow = number): string => {
      this.log.addNumbered({ session, sequence: base + number, ackedBelow: base + ackedBelow, isFromClient }, line);
      return this.#apply();
    };
  }

  /** Two sessions pop a job each, and do not acknowledge it. Jobs 3 to 6 are left. */
  fillRoom(sender?: "client" | "node") {
    this.run(`rpush jobs ${[1, 2, 3, 4, 5, 6].map(job).join(" ")}`);
    const holders = [this.open(sender), this.open(sender)] as const;
    expect(holders.map((send) => send(1, "lpop jobs"))).toEqual([isJob(1), isJob(2)]);
    return holders;
  }
}

const eachStore = test.each([
  ["in sessions", IN_SESSIONS],
  ["kept", KEPT],
]);

/** A command that stores the job, and one that removes it and replies with it. */
const TAKES: readonly (readonly [string, string])[] = [
  [`rpush k ${job(9)}`, "lpop k"],
  [`rpush k ${job(9)}`, "lmove k other left left"],
  [`sadd k ${job(9)}`, "spop k"],
  [`zadd k 1 ${job(9)}`, "zpopmin k"],
  [`hset k f ${job(9)}`, "hgetdel k fields 1 f"],
  [`set k ${job(9)}`, "getdel k"],
  [`set k ${job(9)}`, "eval return(redis.call('getdel',KEYS[1])) 1 k"],
  [`set k ${job(9)}`, "exec get k ; del k"],
  [`rpush k ${job(9)}`, "exec bounded lrange k 0 0 ; del k"],
];

test.each(TAKES.map(([store, take]) => [take, store]))("%s waits for room, and then runs once", (...lines) => {
  // A script finds a key in the key's own slot.
  const [take, store, exists] = [...lines, "exists k"].map((line) =>
    line.replaceAll(/ k\b/g, ` ${hashTagOfSlot(SLOT)}`),
  );
  for (const limits of [IN_SESSIONS, KEPT]) {
    const shard = new Shard(limits);
    const [first] = shard.fillRoom();
    const send = shard.open();
    shard.run(store!);
    expect([send(1, take!), shard.run(exists!)]).toEqual([FULL, "1"]);
    expect(first(2, "incr n")).toBe("1");
    expect([send(1, take!), shard.run(exists!), send(1, take!)]).toEqual([isJob(9), "0", isJob(9)]);
  }
});

eachStore("with replies %s, a full room loses none, and admits small ones", (_, limits) => {
  const shard = new Shard(limits);
  const holders = shard.fillRoom();
  const send = shard.open();
  const small = ["incr n", "set s 1 get", "exec incr n ; get s", "lpop none"];
  expect(small.map((line, at) => send(at + 1, line))).toEqual(["1", "(nil)", '[2 "1"]', "(nil)"]);
  expect(holders.map((again) => again(1, "lpop jobs"))).toEqual([isJob(1), isJob(2)]);
});

eachStore("with replies %s, a caller that frees room lets a waiting one go first", (_, limits) => {
  const shard = new Shard(limits);
  const [first] = shard.fillRoom();
  const waiting = shard.open();
  expect([waiting(1, "lpop jobs"), first(2, "lpop jobs"), waiting(1, "lpop jobs")]).toEqual([FULL, FULL, isJob(3)]);
});

eachStore("with replies %s, a write need not wait for room that its own later writes hold", (_, limits) => {
  const shard = new Shard(limits);
  shard.run(`rpush jobs ${[1, 2, 3, 4].map(job).join(" ")}`);
  const send = shard.open();
  const replies = [3, 4, 2, 1].map((number) => send(number, "lpop jobs", 1));
  expect(replies).toEqual([isJob(1), isJob(2), FULL, isJob(3)]);
});

eachStore("with replies %s, those of a silent caller give way after two minutes", (_, limits) => {
  const shard = new Shard(limits);
  const [first] = shard.fillRoom();
  const send = shard.open();
  for (const reply of [FULL, FULL, isJob(3)]) {
    shard.log.logTimeMs += 50_000;
    expect(send(1, "lpop jobs")).toEqual(reply);
  }
  expect(first(1, "lpop jobs")).toMatch(/SESSIONACKED the command took effect/);
  expect(shard.run("llen jobs")).toBe("3");
});

test("a node's forwarded write waits until the kept replies are released, and keeps its place", () => {
  const shard = new Shard(KEPT);
  const holders = shard.fillRoom("node");
  const send = shard.open("node");
  expect([send(1, "lpop jobs"), send(2, "incr n", 1)]).toEqual([FULL, expect.stringContaining("SESSIONGAP")]);
  expect(holders.map((again) => again(1, "lpop jobs"))).toEqual([isJob(1), isJob(2)]);
  shard.log.logTimeMs += 121_000;
  expect([send(1, "lpop jobs"), send(2, "incr n", 1)]).toEqual([isJob(3), "1"]);
});

test("the entries of level 9 drop the oldest kept reply instead", () => {
  const shard = new Shard(KEPT, firstLevelOf("refusesRepliesWithoutRoom") - 1);
  const [first] = shard.fillRoom();
  expect([shard.open()(1, "lpop jobs"), first(1, "lpop jobs")]).toEqual([
    isJob(3),
    expect.stringMatching(/SESSIONACKED/),
  ]);
});

eachStore("with replies %s, workers that lose replies at random get every job once", (_, limits) => {
  const steps = fc.array(fc.tuple(fc.nat(3), fc.boolean()), { minLength: 25, maxLength: 25 });
  const check = (attempts: (readonly [number, boolean])[]): void => {
    const shard = new Shard(limits);
    const all = Array.from({ length: 30 }, (_job, at) => at);
    shard.run(`rpush jobs ${all.map(job).join(" ")}`);
    const workers = Array.from({ length: 4 }, () => ({ send: shard.open(), number: 1 }));
    const taken: number[] = [];
    for (const [at, isLost] of [...attempts, ...workers.map((_worker, last) => [last, false] as const)]) {
      const worker = workers[at]!;
      const reply = worker.send(worker.number, "lpop jobs");
      if (isLost || reply.includes("SESSIONFULL")) continue;
      taken.push(Number.parseInt(reply.slice(1), 10));
      worker.number += 1;
    }
    expect(taken.toSorted((a, b) => a - b)).toEqual(all.slice(0, all.length - Number(shard.run("llen jobs"))));
  };
  fc.assert(fc.property(steps, check), { numRuns: 5 });
});

test.each([
  [LEVEL_NEWEST, /^\(error\) ERR the replies of a transaction that writes exceed/, "0"],
  [firstLevelOf("limitsTransactionReplies") - 1, /^\[1 /, "1"],
])("at level %i, a transaction that writes and reads 70 MiB gets %s", (level, reply, written) => {
  const log = new Entries().raise(level);
  const replica = new Replica(1 << 30);
  log.add(`setrange page ${MIB} x`, `exec incr n ; ${Array(70).fill("get page").join(" ; ")}`, "exists n");
  replica.apply(log);
  const [exec, exists] = [...replica.replies.values()].slice(-2) as [string, string];
  expect([exec.slice(0, 80), exists]).toEqual([expect.stringMatching(reply), written]);
});

test("a write whose trial run is costly waits for room, whatever its reply", () => {
  const shard = new Shard(IN_SESSIONS);
  for (let part = 0; part < 20; part += 1) shard.run(`append page ${"p".repeat(50_000)}`);
  const [holder] = shard.fillRoom();
  const send = shard.open();
  const line = "exec bitcount page ; incr n";
  expect(send(1, line)).toEqual(FULL);
  expect(send(1, "exec strlen page ; incr n")).toBe("[1000000 1]");
  holder(2, "incr other");
  holder(2, "incr other");
  expect(send(2, line)).toBe("[3000000 2]");
});
