/** One client's backlog of writes does not delay the others. */
import { encodeCommand } from "@sherd/client/protocol";
import { REQUEST_MS_MAX } from "sherd/core/base";
import { ADMISSION_LIMITS, WriteBudget } from "sherd/core/execution/admission";
import { ShardStateMachine } from "sherd/core/execution/state-machine";
import { ApplyRate } from "sherd/core/replication/replica";
import { expect, onTestFinished, test } from "vitest";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { patched } from "../../packages/sim/src/bugs/cross-shard-bugs.ts";
import { reliableNetwork } from "../../packages/sim/src/network/index.ts";
import type { Sabotage, SimHost } from "../../packages/sim/src/node/index.ts";
import { NO_CHECKS } from "../../packages/sim/src/node/watcher.ts";
import { ask } from "../../packages/sim/src/testing/ask.ts";
import { Scenario } from "../../packages/sim/src/testing/scenario.ts";
import { ClientConnection } from "../../packages/sim/src/workload/connection.ts";

type Command = [string, ...string[]];

const KIB = 1024;
const FIELDS = 4_000;
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

function install({ patch }: Sabotage): void {
  onTestFinished(patch!());
}

/** Without blocking reads, which take no virtual time, each wait for the engine takes 2 ms. */
const slowDisk = (): void =>
  install(
    patched(ShardStateMachine, ({ apply }) => ({
      apply(entry, replies, shouldYield, gate) {
        return apply.call(this, entry, replies, shouldYield, gate, false);
      },
    })),
  );
const withoutLookAhead = (): void => install(patched(ShardStateMachine, () => ({ lookAhead: () => [] })));
const withoutBudgets = (): void => install(patched(WriteBudget, () => ({ limit() {} })));

/** A shard with a hash that is many times as large as the cache. */
class ColdShard extends Scenario {
  readonly errors: string[] = [];

  constructor(options: ConstructorParameters<typeof Scenario>[1] = {}, shards = 1, seed = 1n) {
    slowDisk();
    const limits = { store: { cacheBytesMax: 0, blockWords: 4 * KIB }, admission: ADMISSION_LIMITS };
    super(seed, {
      log: { segmentBytes: 4_096 * KIB },
      sizes: limits,
      shards,
      watch: () => ({ ...NO_CHECKS }),
      engineMs: [2, 2],
      ...options,
    });
    for (let from = 0; from < FIELDS; from += 200)
      ask(this, 0, ["hset", "{b}", ...upTo(200).flatMap((at) => [`${from + at}`.padEnd(400, "x"), "0"])]);
    this.flush();
  }

  flush(): void {
    for (const { process, node } of this.cluster.hosts) process?.run(() => node?.components.host.store.flush(() => {}));
    this.runFor(300);
  }

  /** Keeps `depth` commands in flight on one connection, and returns the list to which their replies are added. */
  pipeline(host: SimHost, depth: number, next: (at: number) => Command, pauseMs = 0) {
    const { world } = this;
    const replies: { readonly text: string; readonly tookMs: number }[] = [];
    const sentMs: number[] = [];
    const send = (): void => connection.send(encodeCommand(next(sentMs.push(world.nowMs) - 1)));
    const connection = ClientConnection.open(world, world.random.stream("clients"), host, false, {
      onReply: (reply) => {
        if (reply.type === "error") this.errors.push(reply.kind);
        replies.push({ text: shown(reply), tookMs: world.nowMs - sentMs[replies.length]! });
        world.after(pauseMs, send);
      },
      onBroken: () => void this.errors.push("closed"),
    })!;
    for (let left = depth; left > 0; left -= 1) send();
    return replies;
  }
}

/** Reads a random leaf and writes nothing, so the hash stays cold. */
const coldWrite = (at: number): Command => ["hsetnx", "{b}", `${(at * 1_931) % FIELDS}`.padEnd(400, "x"), "1"];
const longestOf = (replies: readonly { readonly tookMs: number }[]): number =>
  Math.max(...replies.map(({ tookMs }) => tookMs));

/** Returns the longest wait of a quiet client beside a backlog, once the shard has measured its rate. */
function quietWaitMs(shard: ColdShard, start: (shard: ColdShard) => void, command: Command): number {
  shard.pipeline(shard.leader(), 1, coldWrite, 100);
  shard.runFor(1_000);
  start(shard);
  const quiet = shard.pipeline(shard.leader(), 1, () => command, 20);
  shard.runFor(3_000);
  const count = quiet.length;
  shard.waitUntil("the reply to the command in flight", () => quiet.length > count, { msMax: 20_000 });
  return longestOf(quiet);
}

const pipelinesOnAllNodes = (shard: ColdShard): void => {
  for (const host of shard.cluster.hosts) shard.pipeline(host, 300, coldWrite);
};
const crowdOnFollower = (shard: ColdShard): void => {
  for (const client of upTo(600))
    shard.pipeline(shard.others(shard.leader())[0]!, 1, (at) => coldWrite(601 * at + 7 * client));
};

test.each([
  ["pipelines on all nodes", pipelinesOnAllNodes],
  ["a crowd on a follower", crowdOnFollower],
])("another client's writes do not wait for the backlog of %s", (_, start) => {
  withoutLookAhead();
  const shard = new ColdShard();
  expect(quietWaitMs(shard, start, ["incr", "quiet"])).toBeLessThan(300);
  expect(shard.errors).toEqual([]);
  withoutBudgets();
  expect(quietWaitMs(new ColdShard(), start, ["incr", "quiet"])).toBeGreaterThan(600);
});

test("a pipeline on a slow disk is many times as fast with a look-ahead", () => {
  const completed = (): number => {
    const shard = new ColdShard();
    const replies = shard.pipeline(shard.leader(), 200, coldWrite);
    shard.runFor(500);
    return replies.length;
  };
  const withLookAhead = completed();
  withoutLookAhead();
  expect(withLookAhead).toBeGreaterThan(5 * completed());
});

test("forwarded writes that wait for the budget keep their order, and stay on their shard", () => {
  withoutLookAhead();
  const shard = new ColdShard({}, 3);
  expect(ask(shard, 0, "config set ordered-pipelines yes")).toContain("OK");
  const host = shard.others(shard.leader())[0]!;
  shard.pipeline(host, 1, coldWrite, 100);
  shard.runFor(1_000);
  const replies = shard.pipeline(host, 500, (at) => (at % 2 === 0 ? ["incr", "{b}counter"] : coldWrite(at)));
  shard.runFor(7_000);
  const counts = replies.filter((_, at) => at % 2 === 0).map(({ text }) => Number(text));
  expect(counts.length).toBeGreaterThan(500);
  expect([counts, shard.errors]).toEqual([counts.map((_, at) => at + 1), []]);
  expect(host.node!.pathCounts.joinedByDefault).toBe(0);
  expect(shard.cluster.hosts.map(({ node }) => node!.replicaOf(node!.map.coordinator!)!.applied < 20)).toEqual([
    true,
    true,
    true,
  ]);
});

// The engine limits the shard. Its reads are compared, because the reads per write depend on which pages share a block.
test("distant nodes keep their shard busy", () => {
  withoutLookAhead();
  const reads = (hasBudgets: boolean, seed: bigint): number => {
    const shard = new ColdShard({ network: reliableNetwork(40, 41) }, 1, seed);
    if (!hasBudgets) {
      install(
        patched(WriteBudget, ({ limit }) => ({
          limit() {
            limit.call(this, Number.POSITIVE_INFINITY);
          },
        })),
      );
    }
    const store = shard.leader().store!;
    const before = store.stats.cacheMisses;
    shard.pipeline(shard.others(shard.leader())[0]!, 500, coldWrite);
    shard.runFor(6_000);
    return store.stats.cacheMisses - before;
  };
  // With budgets or without, a run has between 1,400 and 2,500 reads, so one pair of runs says little.
  const sum = (hasBudgets: boolean): number =>
    [1n, 2n, 3n, 4n, 5n, 6n].reduce((total, seed) => total + reads(hasBudgets, seed), 0);
  expect(sum(true)).toBeGreaterThan(0.85 * sum(false));
});

test("a follower with a slower disk slows no client, and limits them to its own rate once it leads", () => {
  const shard = new ColdShard();
  const [leader, follower] = [shard.leader(), shard.others(shard.leader())[0]!];
  const replies = shard.pipeline(leader, 300, coldWrite, 50);
  shard.runFor(1_000);
  const before = replies.length;
  follower.disk.slowFactor = 4;
  shard.runFor(1_000);
  expect(replies.length - before).toBeGreaterThan(0.85 * before);
  shard.transferLeader(follower);
  shard.runFor(2_000);
  const quiet = shard.pipeline(leader, 1, () => ["get", "quiet"], 20);
  shard.runFor(1_000);
  expect(longestOf(quiet)).toBeLessThan(300);
  expect(shard.errors).toEqual([]);
});

test("the writes that wait for the budget of a stuck leader fail instead of waiting for ever", () => {
  withoutLookAhead();
  const shard = new ColdShard();
  shard.pipeline(shard.leader(), 1, coldWrite, 100);
  shard.runFor(1_000);
  const replies = shard.pipeline(shard.leader(), 500, coldWrite, 60_000);
  for (const { process } of shard.cluster.hosts) process!.delaysEngine = (request) => request === "read";
  shard.runFor(REQUEST_MS_MAX + 4_000);
  expect(replies.length).toBe(500);
});

test("a move that deletes cold keys does not shrink the budget of a pipeline of cheap writes", () => {
  const longestWaitMs = (): number => {
    const store = { cacheBytesMax: 0, keyIndexBytesMax: 0, blockWords: 4 * KIB };
    const shard = new ColdShard({ sizes: { store, admission: ADMISSION_LIMITS }, engineMs: [20, 20] });
    for (const part of upTo(30)) ask(shard, 0, ["mset", ...upTo(2_000).flatMap((at) => [`{a}${part}:${at}`, "v"])]);
    shard.flush();
    // The slot of "{a}" moves to the new shard, and that of "{b}" stays.
    expect(ask(shard, 0, "cluster reshard 2")).not.toContain("error");
    const replies = shard.pipeline(shard.leader(), 200, () => ["incr", "{b}counter"], 200);
    const hasMoved = (): boolean => {
      const { shards, reshard } = shard.leader().node!.map;
      return shards.length === 2 && reshard === undefined;
    };
    shard.waitUntil("the end of the move", hasMoved, { msMax: 120_000 });
    shard.runFor(1_000);
    expect(shard.errors).toEqual([]);
    return longestOf(replies);
  };
  expect(longestWaitMs()).toBeLessThan(800);
  install(
    patched(ApplyRate, ({ onApplied }) => ({
      onApplied(commands, isDone, nowMs) {
        onApplied.call(this, commands, isDone, nowMs, false);
      },
    })),
  );
  expect(longestWaitMs()).toBeGreaterThan(1_400);
});
