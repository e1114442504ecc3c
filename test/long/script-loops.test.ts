/** Loops that a wrong guess, a stale row or a placeholder would keep alive. Their cost is counted in charged work. */
import { describe, expect, test } from "vitest";
import { WorkMeter } from "../../packages/server/src/core/execution/admission/index.ts";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import {
  type Job,
  parse,
  TestCluster,
} from "../../packages/server/src/core/replication/coordinator/testing/cluster.ts";

const MIB = 1024 * 1024;
/** All runs of a request may do this many times the work of a run that has all its rows, plus the slack. */
const FACTOR_MAX = 16;
const SLACK_BYTES = 32 * MIB;

/** Returns the work that `run` is charged for. It throws as soon as that exceeds `bytesMax`. */
function workOf(bytesMax: number, run: () => void): number {
  const original = Object.getOwnPropertyDescriptor(WorkMeter.prototype, "add")!;
  let bytes = 0;
  WorkMeter.prototype.add = (more) => {
    bytes += more;
    if (bytes > bytesMax) throw new Error(`the work exceeds ${bytesMax} bytes`);
  };
  try {
    run();
    return bytes;
  } finally {
    Object.defineProperty(WorkMeter.prototype, "add", original);
  }
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);
const until = (condition: string): string[] => [
  "eval",
  `local i = 0 repeat i = i + 1 until ${condition} return i`,
  "0",
];
const DRAIN = until("redis.call('lmove', 'inbox', 'done', 'left', 'right') == 'end'");

/** After the commands of `fill(n)`, the loop ends in its nth iteration. */
const LOOPS: Record<string, { readonly job: readonly string[]; readonly fill: (n: number) => string[] }> = {
  presence: { job: until("redis.call('exists', 'k' .. i) == 1"), fill: (n) => [`set k${n} x`] },
  absence: {
    job: until("redis.call('strlen', 'k' .. i) == 0"),
    fill: (n) => [...upTo(n).map((at) => `set k${at} x`), `del k${n}`],
  },
  "a value": {
    job: until("redis.call('get', 'k' .. i) == 'end'"),
    fill: (n) => [...upTo(n).map((at) => `set k${at} x`), `set k${n} end`],
  },
  "an end marker": { job: DRAIN, fill: (n) => [`rpush inbox ${upTo(n - 1).join(" ")} end`] },
  "a value that it has read before": {
    job: ["eval", "local n, i = tonumber(redis.call('get', 'k1')), 0 repeat i = i + 1 until i == n return i", "0"],
    fill: (n) => [`set k1 ${n}`],
  },
};

function filled(shards: number, lines: readonly string[]): TestCluster {
  const cluster = new TestCluster(shards);
  for (const line of lines) cluster.direct(line);
  return cluster;
}

function runOnShard({ shards: [shard] }: TestCluster, job: Job): string {
  const { spec, slot, args } = parse(job)!;
  return shown(shard!.apply(spec.opcode, slot, args));
}

describe.each(Object.entries(LOOPS))("a loop that ends on %s", (_, { job, fill }) => {
  test.each([3, 700])("after %i iterations costs a bounded multiple of its own work", (n) => {
    const warm = filled(1, fill(n));
    const bytesMax = SLACK_BYTES + FACTOR_MAX * workOf(1024 * MIB, () => expect(warm.direct(job)).toBe(`${n}`));

    const cold = filled(1, fill(n));
    cold.shards[0]!.restart();
    workOf(bytesMax, () => expect(cold.direct(job)).toBe(`${n}`));

    const five = filled(5, fill(n));
    workOf(bytesMax, () => expect(five.run(job)).toBe(`${n}`));
    // The coordinator's cache is now warm, and partly stale.
    for (const line of fill(n - 1)) five.direct(line);
    workOf(bytesMax, () => expect(five.run(job)).toBe(`${n - 1}`));
  });
});

test("the budget grows, so that a long loop needs few rounds", () => {
  const cluster = filled(5, ["set k12000 x"]);
  expect(cluster.run(LOOPS["presence"]!.job)).toBe("12000");
  expect(cluster.coordinator.counts.rounds).toBeLessThanOrEqual(3);
});

test("the limit on misses grows too, so that the runs of a long loop do not add up to quadratic work", () => {
  const chain = upTo(4).map((at) => `set ${at} ${at + 1}`);
  const cluster = filled(2, chain);
  // The chain uses up the request's wrong guesses, so each further key is a miss.
  const text = `local key = 1 for _ = 1, 4 do key = redis.call('get', key) end
    for i = 1, key and #ARGV or 0 do redis.call('exists', ARGV[i]) end return key`;
  expect(cluster.run(["eval", text, "0", ...upTo(170_000).map(String)])).toBe('"5"');
  expect(cluster.coordinator.counts.rounds).toBeLessThanOrEqual(8);
});

test("an endless loop over absent keys fills the memory only once, although its batch has other requests", () => {
  const cluster = new TestCluster(5, undefined, 8 * MIB);
  // Long names fill the memory with few calls.
  const text = "local i, name = 0, ('k'):rep(4000) repeat i = i + 1 until redis.call('exists', i .. name) == 1";
  const replies: string[] = [];
  for (const job of [["eval", text, "0"], "mset a 1 b 2".split(" ")])
    cluster.submit(parse(job)!, (reply) => replies.push(shown(reply)));
  workOf(330 * MIB, () => cluster.runUntilIdle());
  expect(replies).toEqual([expect.stringContaining(`may read ${8 * MIB} bytes`), expect.stringContaining("OK")]);
  expect(cluster.coordinator.counts.retries).toBe(1);
});

test("after a placeholder, the budget also covers the work of the commands that a loop calls", () => {
  const cluster = filled(1, ["set n 3"]);
  cluster.shards[0]!.restart();
  cluster.direct(["set", "bits", "x".repeat(200_000)]);
  const text = `local n, i = tonumber(redis.call('get', 'n')), 0
    repeat i = i + 1 redis.call('bitcount', 'bits') until i == n return i`;
  workOf(SLACK_BYTES, () => expect(cluster.direct(["eval", text, "0"])).toBe("3"));
});

const FEED = ["lmove", "source", "inbox", "left", "right"];

test("a script is speculative if an earlier command of its transaction has had a cache miss", () => {
  const cluster = filled(1, ["rpush source end"]);
  cluster.shards[0]!.restart();
  for (const key of ["inbox", "done"]) cluster.direct(`rpush ${key} 1`);
  workOf(SLACK_BYTES, () => expect(runOnShard(cluster, { exec: [FEED, DRAIN] })).toBe('["end" 2]'));
});

test("a script on confirmed rows is speculative if an earlier request of its batch has guessed", () => {
  const cluster = filled(5, ["set name source", "rpush source end"]);
  const feed = ["eval", "return redis.call('lmove', redis.call('get', 'name'), 'inbox', 'left', 'right')", "0"];
  const replies: string[] = [];
  for (const job of [feed, DRAIN]) cluster.submit(parse(job)!, (reply) => replies.push(shown(reply)));
  workOf(SLACK_BYTES, () => cluster.runUntilIdle());
  expect(replies).toEqual(['"end"', "1"]);
});
