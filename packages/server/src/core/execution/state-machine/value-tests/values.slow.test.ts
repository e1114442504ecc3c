import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { prefixStart, RowClass } from "../../../storage/store/engine-format.ts";
import { commandByName } from "../../commands/index.ts";
import { KEYS } from "../../commands/testing/random-commands.ts";
import { anyOnStreams } from "../../commands/testing/random-streams.ts";
import { hashes, hashesWithEnds, lists, sets, sortedSets } from "../../commands/testing/random-values.ts";
import { Entries, isAdmitted, Replica } from "../testing/replica.ts";

/** What a key holds, of whatever type. */
const LOOKS = [
  "type KEY",
  "hgetall KEY",
  "lrange KEY 0 -1",
  "smembers KEY",
  "zrange KEY 0 -1 withscores",
  "zscan KEY 0",
  "xrange KEY - +",
  "xinfo stream KEY full count 0",
].map((line) => (key: string) => line.replace("KEY", key));

/** The log time from the fourth entry on, by which some TTLs have expired. */
const LATE_MS = 5_000_000_000_500;

const ends = fc.tuple(fc.constantFrom(...KEYS), fc.constantFrom("1", "1000")).map((args) => ["end-members", ...args]);
/** These move a key into the other database. */
const moves = fc.constantFrom(...KEYS).map((key) => ["move", key, "1"]);

/** What happens between two commands. */
const EVENTS = ["nothing", "flush", "crash", "flush and crash", "move"] as const;

test.each([
  ["hashes", hashes],
  ["hashes with fields that end", hashesWithEnds],
  ["lists", lists],
  ["sets", sets],
  ["sorted sets", sortedSets],
  ["streams", anyOnStreams],
] as const)("%s do not depend on the cache or on what happens between two commands", (_family, command) => {
  const line = fc.oneof(
    {
      weight: 15,
      arbitrary: fc.oneof({ weight: 15, arbitrary: command }, { weight: 1, arbitrary: moves }).filter(isAdmitted),
    },
    { weight: 1, arbitrary: ends },
  );
  const entries = fc.array(fc.array(line, { minLength: 1, maxLength: 12 }), { minLength: 1, maxLength: 6 });
  const events = fc.array(fc.constantFrom(...EVENTS), { minLength: 1, maxLength: 12 });
  fc.assert(
    fc.property(entries, events, fc.boolean(), (written, happens, isExec) => {
      const log = new Entries().raise();
      for (const [at, commands] of written.entries()) {
        const lines = commands.map((argv) => argv.join(" "));
        const removals = lines.filter((one) => one.startsWith("end-members"));
        const others = lines.filter((one) => !removals.includes(one));
        if (isExec) log.add(...(others.length > 0 ? [`exec ${others.join(" ; ")}`] : []), ...removals, "clear");
        else log.add(...lines, "clear");
        if (at % 3 === 2) log.add("swap 0 1");
        if (at === 2) log.logTimeMs = LATE_MS;
      }
      const warm = new Replica(1 << 30);
      warm.apply(log);
      const cold = new Replica(0);
      let places = 0;
      cold.apply(log, () => {
        const event = happens[places % happens.length];
        places += 1;
        if (event === "flush" || event === "flush and crash") cold.flush();
        if (event === "nothing" || event === "flush" || places > 60) return false;
        if (event === "move") cold.move();
        else cold.crash();
        return true;
      });
      expect(cold.replies).toEqual(warm.replies);
      for (const replica of [cold, warm]) replica.expectRepliesToStay();
      for (const key of KEYS) for (const look of LOOKS) expect(cold.read(look(key))).toBe(warm.read(look(key)));
      expect(cold.machine.keyspace.keys).toBe(warm.machine.keyspace.keys);
      expect(cold.machine.keyspace.hashesWithTtls).toBe(warm.machine.keyspace.hashesWithTtls);
      for (const replica of [cold, warm]) {
        replica.flush();
        expect(replica.rowsOf(RowClass.fieldExpiry)).toBe(replica.machine.keyspace.hashesWithTtls);
      }
      // Nothing is left of values that are gone.
      for (const replica of [cold, warm]) {
        const del = `del ${KEYS.join(" ")} {k}d`;
        log.add(del, "swap 0 1", del);
        for (replica.apply(log); replica.machine.hasUnlinkedPages; replica.apply(log)) log.add("clear");
        replica.flush();
        expect(replica.rowsOf(RowClass.page)).toBe(0);
        expect(replica.rowsOf(RowClass.fieldExpiry)).toBe(0);
      }
    }),
    { numRuns: scaled(6) },
  );
});

/**
 * Commands that return bytes of a value, and commands that change it. `F`, `V` and `N` are a field, a value and a
 * number.
 */
const SHOWING = {
  hash: [
    "hset K F V",
    "hset K F V F V",
    "hget K F",
    "hmget K F F",
    "hdel K F",
    "hincrbyfloat K F N",
    "hrandfield K 3 withvalues",
  ],
  list: [
    "lpush K V",
    "rpush K V",
    "lpop K",
    "rpop K 3",
    "lindex K N",
    "lrange K N N",
    "lset K N V",
    "linsert K before V V",
    "lmove K K left right",
  ],
  set: ["sadd K F", "srem K F", "spop K", "srandmember K 3", "smembers K"],
  sorted: ["zadd K N F", "zincrby K 1 F", "zrem K F", "zrange K N N", "zpopmin K", "zpopmax K 2", "zrandmember K 3"],
  stream: [
    "xadd K * F V",
    "xdel K N-0",
    "xrange K N + count 2",
    "xreadgroup group g c count 2 streams K >",
    "xtrim K maxlen 900",
    "xautoclaim K g c 0 0 count 2",
  ],
} as const;

test.each(
  Object.entries(SHOWING).flatMap(([family, lines]) => [500, 8].map((members) => [family, members, lines] as const)),
)("replies stay intact while pages and rows are edited in place: %s of %i", (family, members, lines) => {
  const below = (end: number): fc.Arbitrary<string> => fc.integer({ min: 0, max: end - 1 }).map(String);
  const numbers = fc.array(
    fc.tuple(fc.constantFrom(...lines), fc.array(below(members), { minLength: 4, maxLength: 4 })),
    { minLength: 30, maxLength: 60 },
  );
  const filled = (at: number): string =>
    ({
      hash: `hset {k}a ${at} value-${at}`,
      list: `rpush {k}a value-${at}`,
      set: `sadd {k}a ${at}`,
      sorted: `zadd {k}a ${at} ${at}`,
      stream: `xadd {k}a ${at + 1}-0 ${at} value-${at}`,
    })[family] as string;
  fc.assert(
    fc.property(numbers, (commands) => {
      const log = new Entries().raise();
      log.add(...Array.from({ length: members }, (_, at) => filled(at)));
      if (family === "stream") log.add("xgroup create {k}a g 0");
      const replica = new Replica(1 << 30, {}, 65_536);
      replica.apply(log);
      for (const [line, drawn] of commands) {
        const left = [...drawn];
        const argv = line.split(" ").map((word) => {
          if (word === "K") return "{k}a";
          if (word === "V") return `changed-${left[0]}`;
          return /^[FN]/.test(word) ? word.replace(/^[FN]/, left.shift() as string) : word;
        });
        const isWrite = commandByName(latin1Bytes(argv[0] as string))?.flags.includes("write");
        if (isWrite !== true) replica.read(argv.join(" "));
        else {
          log.add(argv.join(" "));
          replica.apply(log);
        }
      }
      replica.expectRepliesToStay();
    }),
    { numRuns: scaled(4) },
  );
});

test("corruption in a shard without keys counts as corrupt rows while pages await garbage collection", () => {
  const log = new Entries().raise();
  const members = Array.from({ length: 500 }, (_, at) => `member-${at}`);
  log.add(`sadd {k}a ${members.join(" ")}`, "del {k}a");
  const replica = new Replica(0);
  replica.apply(log);
  replica.flush();
  expect(replica.machine.keyspace.keys).toBe(0);
  const { world, keyspace } = replica;
  const [from, to] = [0, 1].map((more) => latin1(prefixStart(keyspace.prefix + more))) as [string, string];
  world.engine.corruptRange(from, to);
  log.add("clear");
  expect(() => {
    world.elapse(100);
    replica.apply(log);
  }).toThrow("cannot be read");
});

test("a shard of level 1 has the system rows of level 1 alone, also when it was emptied", () => {
  const log = new Entries();
  log.add("set {k}a 1 ex 100", "set {k}b 2", "flushall", "set {k}c 3");
  const replica = new Replica(0);
  replica.apply(log);
  replica.flush();
  expect([...replica.keyspace.systemNames("")].sort()).toEqual(["applied", "count:0", "expiring"]);
});

test.each([100, 900])(
  "a sorted set of many pages finds its members when %i of 1000 were removed together",
  (removed) => {
    const log = new Entries().raise();
    const members = Array.from({ length: 1_000 }, (_, at) => `${at} member-${at}`);
    log.add(`zadd {k}a ${members.join(" ")}`, `zremrangebyrank {k}a 50 ${49 + removed}`, "zincrby {k}a 5000 member-0");
    const replica = new Replica(1 << 30);
    replica.apply(log);
    const scores = members.map((_, at) => replica.read(`zscore {k}a member-${at}`));
    const left = members.map((_, at) => (at >= 50 && at < 50 + removed ? "(nil)" : `"${at === 0 ? 5_000 : at}"`));
    expect(scores).toEqual(left);
    expect(replica.read("zrevrank {k}a member-0")).toBe("0");
  },
);

/** What a sorted set or a set holds, as `read` shows it. */
const scoresIn = (replica: Replica, key: string): Map<string, number> => {
  const items = replica.read(`zrange ${key} 0 -1 withscores`).match(/"[^"]*"/g) ?? [];
  const names = items.map((item) => item.slice(1, -1));
  return new Map(names.flatMap((name, at) => (at % 2 === 0 ? [[name, Number(names[at + 1])] as const] : [])));
};

test.each([
  ["in memory", 1 << 30],
  ["not in memory", 0],
])("union, intersection and difference are complete for sets of many pages that are %s", (_where, cacheBytes) => {
  const log = new Entries().raise();
  const numbers = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
  const scoreOf = (number: number): number => (number * 7_919) % 500;
  const [sets, others] = [numbers(0, 900), numbers(600, 2_000)];
  log.add(`sadd {k}s ${sets.map((number) => `m${number}`).join(" ")}`);
  log.add(`zadd {k}z ${others.map((number) => `${scoreOf(number)} m${number}`).join(" ")}`);
  log.add("zadd {k}few 3 m1 4 m700 5 nobody", "zunionstore {k}zu 3 {k}s {k}z {k}few weights 2 1 10");
  log.add("zinterstore {k}zi 2 {k}s {k}z aggregate max", "zdiffstore {k}zd 2 {k}z {k}s");
  log.add("sadd {k}t m5 m899 m1000 x", "sunionstore {k}su {k}s {k}t", "sinterstore {k}si {k}s {k}t");
  log.add("sdiffstore {k}sd {k}s {k}t", "zrangestore {k}zr {k}z 100 1099 rev", "zremrangebyscore {k}z 100 199");
  log.add("spop {k}s 400");
  const replica = new Replica(cacheBytes);
  replica.apply(log, () => {
    if (cacheBytes === 0) replica.flush();
    return false;
  });
  const union = new Map<string, number>();
  for (const number of sets) union.set(`m${number}`, 2);
  for (const number of others) union.set(`m${number}`, (union.get(`m${number}`) ?? 0) + scoreOf(number));
  for (const [name, score] of [
    ["m1", 3],
    ["m700", 4],
    ["nobody", 5],
  ] as const)
    union.set(name, (union.get(name) ?? 0) + 10 * score);
  expect(scoresIn(replica, "{k}zu")).toEqual(union);
  const both = numbers(600, 900).map((number) => [`m${number}`, Math.max(1, scoreOf(number))] as const);
  expect(scoresIn(replica, "{k}zi")).toEqual(new Map(both));
  const rest = numbers(900, 2_000).map((number) => [`m${number}`, scoreOf(number)] as const);
  expect(scoresIn(replica, "{k}zd")).toEqual(new Map(rest));
  const named = (key: string): string[] =>
    replica
      .read(`smembers ${key}`)
      .match(/[mx]\d*/g)
      ?.sort() ?? [];
  const names = sets.map((number) => `m${number}`);
  expect(named("{k}su")).toEqual([...names, "m1000", "x"].sort());
  expect(named("{k}si")).toEqual(["m5", "m899"]);
  expect(named("{k}sd")).toEqual(names.filter((name) => name !== "m5" && name !== "m899").sort());
  const falling = others
    .map((number) => [`m${number}`, scoreOf(number)] as const)
    .sort(([one, score], [other, otherScore]) => otherScore - score || (one < other ? 1 : -1));
  expect(scoresIn(replica, "{k}zr")).toEqual(new Map(falling.slice(100, 1_100)));
  expect(scoresIn(replica, "{k}z")).toEqual(new Map(falling.filter(([, score]) => score < 100 || score > 199)));
  for (const [name, score] of falling) {
    const left = score < 100 || score > 199 ? `"${score}"` : "(nil)";
    expect(replica.read(`zscore {k}z ${name}`)).toBe(left);
  }
  const stay = named("{k}s");
  expect(stay.length).toBe(500);
  expect(stay.every((name) => replica.read(`sismember {k}s ${name}`) === replica.read(`sismember {k}su ${name}`))).toBe(
    true,
  );
});

test("the pages of many small deleted collections are collected in one step", () => {
  const log = new Entries().raise();
  const members = Array.from({ length: 200 }, (_, at) => `member-${at}`).join(" ");
  const keys = Array.from({ length: 100 }, (_, at) => `{k}${at}`);
  log.add(...keys.map((key) => `sadd ${key} ${members}`), `del ${keys.join(" ")}`, "clear");
  const replica = new Replica(0);
  replica.apply(log);
  replica.flush();
  expect(replica.machine.hasUnlinkedPages).toBe(false);
  expect(replica.rowsOf(RowClass.page)).toBe(0);
});
