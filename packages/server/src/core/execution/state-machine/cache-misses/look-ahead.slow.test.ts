import { expect, onTestFinished, test, vi } from "vitest";
import { groupId, latin1Bytes } from "../../../base/index.ts";
import type { Entry } from "../../../raft/index.ts";
import type { Pins, RowToFetch } from "../../../storage/store/index.ts";
import { type CommandSpec, commandByName, err, type Reply } from "../../commands/index.ts";
import { shown } from "../../commands/testing/rows.ts";
import type { ScriptDependencies } from "../../scripting/index.ts";
import { RedisCalls } from "../../scripting/redis-calls.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, Replica } from "../testing/replica.ts";

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const member = (at: number): string => String(at).padEnd(200, "x");
const script = (source: string): string => `eval ${source.replaceAll(" ", "\t")} 1 {ccg}`;

/** A replica that keeps only pinned rows in memory, and applies entries as `Applier` does. */
class Shard {
  readonly log = new Entries().raise();
  readonly replica: Replica;
  readonly effects: unknown[] = [];
  readonly contained: string[] = [];
  replies: string[] = [];
  waits = 0;

  constructor(fill: readonly string[], extra: Partial<ScriptDependencies> = {}) {
    const contain = (_: unknown, stage: string, command: string) => {
      this.contained.push(`${stage} ${command}`);
      return err("contained");
    };
    this.replica = new Replica(0, { blockingReadsFromWorkBytes: Number.POSITIVE_INFINITY }, 16_384, {
      lua: testLua,
      shardOf: () => groupId(1),
      onEffect: (effect) => void this.effects.push(effect),
      onMessage: (_group, number) => void this.effects.push(number),
      exceptions: { contain },
      ...extra,
    });
    for (let at = 0; at < fill.length; at += 1_000) this.log.add(...fill.slice(at, at + 1_000));
    this.replica.apply(this.log);
    this.replica.flush();
  }

  apply(entries: readonly Entry[], how: "look ahead" | "abort" | "block"): this {
    const { machine, keyspace, world } = this.replica;
    const sink = { reply: (_: number, reply: Reply) => void this.replies.push(shown(reply)) };
    const pins: Pins[] = [];
    for (const [at, entry] of entries.entries()) {
      for (;;) {
        const result = machine.apply(entry, sink, undefined, undefined, how === "block");
        keyspace.setAppliedIndex(machine.applied.index);
        if (!("rows" in result)) break;
        const rows: RowToFetch[] = [...result.rows];
        if (how === "look ahead") rows.push(...machine.lookAhead(entries.slice(at)));
        this.waits += 1;
        pins.push(world.get<Pins>((arrived) => keyspace.fetch(rows, arrived)));
      }
    }
    for (const each of pins) each.release();
    return this;
  }

  /** Applies the entry up to its first cache miss. */
  miss(entry: Entry): void {
    expect(this.replica.machine.apply(entry, undefined).kind).toBe("cacheMiss");
  }
}

const BOARD = upTo(40).map(
  (part) =>
    `zadd {ccg}board ${upTo(100)
      .map((at) => `${part * 100 + at} ${member(part * 100 + at)}`)
      .join(" ")}`,
);
const UPDATES = upTo(100).map((at) => `zadd {ccg}board ${(at * 2_713) % 4_000} ${member((at * 1_931) % 4_000)}`);
const QUEUE = [...upTo(100).map((id) => `hset {ccg}job${id} data ${id}`), `rpush {ccg}wait ${upTo(100).join(" ")}`];
const TAKE = script(
  "local id = redis.call('LPOP', '{ccg}wait') return redis.call('HINCRBY', '{ccg}job' .. id, 'data', 1)",
);
const runJob = (id: number): string => script(`return redis.call('HINCRBY', '{ccg}job${id}', 'data', 1)`);

function run(fill: readonly string[], lines: readonly string[], how: Parameters<Shard["apply"]>[1]): Shard {
  const shard = new Shard(fill);
  // The commands are in several entries, as those of a slow shard are.
  const entries = upTo(Math.ceil(lines.length / 10)).map((at) => shard.log.add(...lines.slice(10 * at, 10 * at + 10)));
  return shard.apply(entries, how);
}

test.each([
  ["a pipeline of ZADDs", BOARD, UPDATES, 12],
  ["a series of scripts that name their keys themselves", QUEUE, upTo(100).map(runJob), 4],
  ["a series of SPOPs", [`sadd {ccg}set ${upTo(1_000).map(member).join(" ")}`], upTo(40).map(() => "spop {ccg}set"), 8],
])("%s waits for the engine only a few times", (_, fill, lines, waitsMax) => {
  const [plain, ahead] = [run(fill, lines, "abort"), run(fill, lines, "look ahead")];
  expect(ahead.replies).toEqual(plain.replies);
  expect(ahead.waits).toBeLessThanOrEqual(waitsMax);
  expect(plain.waits).toBeGreaterThan(4 * ahead.waits);
});

test("with blocking reads, scripts and the last commands of an entry do not wait", () => {
  expect(run(QUEUE, [TAKE, TAKE, TAKE, TAKE, TAKE, TAKE], "block")).toMatchObject({
    waits: 0,
    replies: upTo(6).map((at) => `${at + 1}`),
  });
  expect(run(BOARD, UPDATES.slice(0, 1), "block").waits).toBe(0);
  expect(run(BOARD, UPDATES.slice(0, 10), "block").waits).toBeGreaterThan(0);
});

test("a transaction of scripts does not wait, although its own work takes longer than its blocking reads may", () => {
  const shard = new Shard(QUEUE);
  const { world } = shard.replica;
  const passTime = (): void => void (world.nowMs += 100);
  const transaction = `exec ${upTo(6)
    .map(() => TAKE)
    .join(" ; ")}`;
  const spy = vi.spyOn(RedisCalls.prototype, "end").mockImplementation(passTime);
  onTestFinished(() => spy.mockRestore());
  expect(shard.apply([shard.log.add(transaction, ...upTo(4).map(() => TAKE))], "block").waits).toBe(0);
});

test("on a slow disk, only a transaction that is costly to repeat uses blocking reads", () => {
  const waitsAfter = (loops: number): number =>
    run(QUEUE, [`exec ${script(`for i = 1, ${loops} do end`)} ; ${TAKE}`], "abort").waits;
  expect(waitsAfter(1)).toBeGreaterThan(0);
  expect(waitsAfter(1_000_000)).toBe(0);
});

test("after a blocking read, the keys that the next scripts name are fetched together", () => {
  const lines = upTo(10).map((id) => `eval return\tredis.call('HGET',KEYS[1],'data') 1 {ccg}job${id}`);
  expect(run(QUEUE, lines, "block").waits).toBe(1);
});

test("a look-ahead changes no row, id, counter or script, and tells nobody of its commands", () => {
  const events: unknown[] = [];
  const sink = { classes: "AKEm", recordsMisses: true, send: (list: unknown) => void events.push(list) };
  const outcomeOf = (lookAheads: number) => {
    events.length = 0;
    const shard = new Shard([...QUEUE, "set {ccg}hot 1"], { events: sink });
    const { machine, keyspace, world } = shard.replica;
    const changed: unknown[] = [];
    machine.observeChanges({ changed: (_, key) => void changed.push(key), allChanged: () => void changed.push("all") });
    const entry = shard.log.add(
      "hincrby {ccg}job1 data 1",
      "incr {ccg}hot",
      `sadd {ccg}new ${upTo(300).map(member).join(" ")}`,
      "spop {ccg}new",
      script("redis.call('PUBLISH', 'c', 'm') redis.log(redis.LOG_WARNING, 'x') return math.random(1e6)"),
      TAKE,
      "del {ccg}wait",
    );
    shard.miss(entry);
    const pinned = world.get<Pins>((arrived) => keyspace.fetch([{ slot: 3 as never, key: "{ccg}hot" }], arrived));
    for (let left = lookAheads; left > 0; left -= 1) expect(machine.lookAhead([entry])).not.toEqual([]);
    const accesses = keyspace.accessCountOf(latin1Bytes("{ccg}hot"));
    shard.apply([entry], "abort");
    pinned.release();
    machine.saveSystemRows();
    const system = keyspace.systemNames("").map((name) => [name, keyspace.system(name)]);
    return { accesses, system, changed, events: [...events], effects: shard.effects, replies: shard.replies };
  };
  expect(outcomeOf(3)).toEqual(outcomeOf(0));
});

test("a look-ahead that finds too little for its work is not repeated at every miss", () => {
  const shard = new Shard(QUEUE);
  const idle = script("for i = 1, 100000 do end");
  const entry = shard.log.add("hincrby {ccg}job1 data 1", ...upTo(50).map(() => idle), "hincrby {ccg}job2 data 1");
  shard.miss(entry);
  const found = upTo(12).map(() => shard.replica.machine.lookAhead([entry]).length);
  expect(Math.max(...found)).toBe(1);
  expect(found.filter((rows) => rows > 0).length).toBeGreaterThan(1);
  expect(found.filter((rows) => rows > 0).length).toBeLessThan(5);
});

test("a look-ahead ends at an endless script, at an unreadable entry and at an exception", () => {
  const spec = commandByName(latin1Bytes("append")) as CommandSpec;
  const { run: append } = spec;
  const endings: ((log: Entries) => Entry)[] = [
    (log) => log.add(script("while true do end")),
    (log) => ({ ...log.add("set {ccg}a 1"), data: Uint8Array.of(9) }),
    (log) => log.add("append {ccg}a 1"),
  ];
  Object.assign(spec, { run: () => JSON.parse("a bug") });
  try {
    const outcomes = endings.map((ending) => {
      const shard = new Shard(QUEUE);
      const entries = [
        shard.log.add("hincrby {ccg}job1 data 1"),
        ending(shard.log),
        shard.log.add("hincrby {ccg}job2 data 1"),
      ];
      shard.miss(entries[0] as Entry);
      return [shard.replica.machine.lookAhead(entries).map(({ key }) => key), shard.contained];
    });
    expect(outcomes).toEqual([
      [["{ccg}job1"], []],
      [["{ccg}job1"], []],
      [["{ccg}job1"], ["lookAhead append"]],
    ]);
  } finally {
    Object.assign(spec, { run: append });
  }
});
