import { expect, onTestFinished, test, vi } from "vitest";
import { groupId, latin1Bytes } from "../../../base/index.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";
import { patternOf } from "./key-patterns.ts";
import { QueueReadAhead } from "./queue-read-ahead.ts";

const JOBS = 600;
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const script = (source: string): string => `eval ${source.replaceAll(" ", "\t")} 1 {ccg}`;
const dataOf = (id: number, bytes = 600): string => `${id}`.padEnd(bytes, "x");
const jobs = (keyOf: (id: number) => string, bytes?: number): string[] =>
  upTo(JOBS).map((id) => `hset ${keyOf(id)} data ${dataOf(id, bytes)} runs 0`);
const JOB_HASHES = jobs((id) => `{ccg}job:${id}`);
const LIST = `rpush {ccg}wait ${upTo(JOBS).join(" ")}`;
const SORTED_SET = `zadd {ccg}wait ${upTo(JOBS)
  .flatMap((id) => [id, id])
  .join(" ")}`;
const takeWith = (pop: string, key = "'{ccg}job:' .. id"): string =>
  script(`local id = ${pop} redis.call('HINCRBY', ${key}, 'runs', 1) return redis.call('HGET', ${key}, 'data')`);

/** A replica after a restart, which never uses blocking reads. Each command gets an entry of its own. */
class Shard {
  readonly log = new Entries().raise();
  readonly replica = new Replica(1 << 30, { blockingReadsFromWorkBytes: Number.POSITIVE_INFINITY }, 16_384, {
    lua: testLua,
    shardOf: () => groupId(1),
    onEffect: () => undefined,
  });

  constructor(fill: readonly string[], isCold = true) {
    this.log.add(...fill);
    this.replica.apply(this.log);
    this.replica.flush();
    if (isCold) this.replica.crash();
    this.replica.waits = 0;
  }

  write(line: string): string {
    const { index } = this.log.add(line);
    this.replica.apply(this.log);
    this.replica.world.runUntilIdle();
    return this.replica.replies.get(`${index} 0`) as string;
  }
}

function withoutReadAhead<Result>(run: () => Result): Result {
  const spy = vi.spyOn(QueueReadAhead.prototype, "run").mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  const result = run();
  spy.mockRestore();
  return result;
}

const inScript = (line: string) => (shard: Shard) => shard.write(line);
const LPOP = "redis.call('LPOP', '{ccg}wait')";

test.each<[string, string[], (shard: Shard) => string]>([
  ["a script that pops from the left", [...JOB_HASHES, LIST], inScript(takeWith(LPOP))],
  [
    "a script that moves from the right",
    [...JOB_HASHES, LIST],
    inScript(takeWith("redis.call('RPOPLPUSH', '{ccg}wait', '{ccg}active')")),
  ],
  ...["ZPOPMIN", "ZPOPMAX"].map((name): [string, string[], (shard: Shard) => string] => [
    `a script with ${name}`,
    [...JOB_HASHES, SORTED_SET],
    inScript(takeWith(`redis.call('${name}', '{ccg}wait')[1]`)),
  ]),
  [
    "a key with a suffix and several levels of pages",
    [...upTo(JOBS).map((id) => `hset {ccg}t:${id}:body data ${dataOf(id)} ${upTo(300).join(" ")}`), LIST],
    inScript(takeWith(LPOP, "'{ccg}t:' .. id .. ':body'")),
  ],
  [
    "a queue in another database than its jobs",
    [...JOB_HASHES, "swap 0 2", LIST, "swap 0 1"],
    inScript(takeWith(`redis.call('SELECT', 1) and ${LPOP} redis.call('SELECT', 2)`)),
  ],
  [
    "a read after the pop",
    [...JOB_HASHES, LIST],
    (shard) => shard.replica.read(`hget {ccg}job:${JSON.parse(shard.write("lpop {ccg}wait"))} data`),
  ],
  [
    "a list of whole jobs",
    [
      `rpush {ccg}wait ${upTo(JOBS)
        .map((id) => dataOf(id, 3_000))
        .join(" ")}`,
    ],
    (shard) => shard.write("rpop {ccg}wait"),
  ],
])("a backlog rarely waits for the engine: %s", (_, fill, take) => {
  const drain = () => {
    const shard = new Shard(fill);
    const replies = upTo(JOBS).map(() => take(shard));
    return { replies, waits: shard.replica.waits };
  };
  const [ahead, plain] = [drain(), withoutReadAhead(drain)];
  expect(new Set(ahead.replies).size, ahead.replies[0]).toBe(JOBS);
  expect(ahead.replies).toEqual(plain.replies);
  expect(plain.waits).toBeGreaterThanOrEqual(JOBS);
  expect(ahead.waits).toBeLessThan(JOBS / 15);
});

test("jobs with many keys, which end 100 pops later and add a job with the next id, rarely wait for the engine", () => {
  const shard = new Shard([...JOB_HASHES, LIST]);
  const others = ["lock", "dependencies", "unsuccessful", "logs", "processed", "failed"];
  for (const id of upTo(JOBS)) {
    if (id === JOBS / 2) shard.replica.waits = 0;
    shard.write(takeWith(LPOP));
    if (id < 100) continue;
    shard.write(`del ${others.map((name) => `{ccg}job:${id - 100}:${name}`).join(" ")}`);
    shard.write(`hset {ccg}job:${JOBS + id} runs 0`);
  }
  // The jobs that had been popped before their keys were known have ended by then.
  expect(shard.replica.waits).toBeLessThan(JOBS / 30);
});

test("jobs that are fetched ahead count no access, and large ones are fetched only up to a few MiB", () => {
  const shard = new Shard([...jobs((id) => `{ccg}job:${id}`, 100_000), LIST]);
  for (const _ of upTo(60)) shard.write(takeWith(LPOP));
  const { keyspace, world } = shard.replica;
  expect(keyspace.cachedRow(3 as never, latin1Bytes("{ccg}job:61"))).toBeDefined();
  expect(keyspace.accessCountOf(latin1Bytes("{ccg}job:61"))).toBe(0);
  expect(world.store?.cacheBytes).toBeLessThan(60 * 100_000 + 10 * 2 ** 20);
});

test("no row stays pinned after it has been fetched ahead", () => {
  const shard = new Shard([...JOB_HASHES, LIST]);
  for (const _ of upTo(60)) shard.write(takeWith(LPOP));
  const { keyspace, world } = shard.replica;
  expect(keyspace.cachedRow(SLOT, latin1Bytes("{ccg}job:61"))).toBeDefined();
  expect(world.store?.stats.pinnedBytes).toBe(0);
});

test("reading a queue's next ids counts neither an access nor a cache hit", () => {
  const shard = new Shard([...JOB_HASHES, LIST]);
  const { keyspace, world } = shard.replica;
  const counts = () => [keyspace.accessCountOf(latin1Bytes("{ccg}wait")), world.store?.stats.cacheHits];
  const run: (this: QueueReadAhead) => void = Reflect.get(QueueReadAhead.prototype, "run");
  const [before, after]: [unknown[], unknown[]] = [[], []];
  const spy = vi.spyOn(QueueReadAhead.prototype, "run").mockImplementation(function (this: QueueReadAhead) {
    before.push(counts());
    run.call(this);
    after.push(counts());
  });
  onTestFinished(() => spy.mockRestore());
  for (const _ of upTo(60)) shard.write(takeWith(LPOP));
  expect(keyspace.cachedRow(SLOT, latin1Bytes("{ccg}job:61"))).toBeDefined();
  expect(after).toEqual(before);
});

test("a warm shard watches no pop, and a cold one stops when its misses end", () => {
  const pops = vi.spyOn(QueueReadAhead.prototype, "onPop");
  onTestFinished(() => pops.mockRestore());
  const rotate = script("for i = 1, 3000 do redis.call('RPOPLPUSH', '{ccg}wait', '{ccg}wait') end");
  const warm = new Shard([LIST], false);
  pops.mockClear();
  warm.write(rotate);
  expect(pops).not.toHaveBeenCalled();
  const cold = new Shard([LIST]);
  for (const _ of upTo(3)) cold.write(rotate);
  expect(pops).toHaveBeenCalled();
  pops.mockClear();
  cold.write(rotate);
  expect(pops).not.toHaveBeenCalled();
});

test("a queue or job that changes during a round does no harm", () => {
  for (const change of ["set {ccg}wait text", "del {ccg}wait", "flushall", "swap 0 1", "set {ccg}job:40 text"]) {
    for (const pops of upTo(8)) {
      const shard = new Shard([...JOB_HASHES, LIST]);
      shard.log.add(...upTo(pops).map(() => takeWith(LPOP)), change);
      for (const _ of upTo(8)) expect(shard.write("incr {ccg}other")).toMatch(/^\d$/);
    }
  }
});

test.each([
  ["job:17", "17", "job:|"],
  ["job17", "17", "job|"],
  ["q7:7:logs", "7", "q7:|:logs"],
  ["job:17", "7", undefined],
  ["job:170", "17", undefined],
  ["job:17", "abc", undefined],
])("the key %s and the id %s give the pattern %s", (key, id, expected) => {
  const pattern = patternOf(0, key, id);
  expect(pattern && `${pattern.prefix}|${pattern.suffix}`).toBe(expected);
});
