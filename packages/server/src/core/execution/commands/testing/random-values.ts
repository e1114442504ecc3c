import fc from "fast-check";
import type { Command } from "./random-commands.ts";
import { call, KEYS, many, words } from "./random-commands.ts";

/** Generators of commands on collections, both small ones and ones that span several pages. */

const key = fc.constantFrom(...KEYS);
const few = fc.nat(9).map((n) => `m${n}`);
const lots = fc.nat(600).map((n) => `member-${n}`);
const long = fc.nat(5).map((n) => `${"long".repeat(100)}${n}`);
export const member = fc.oneof({ weight: 4, arbitrary: few }, { weight: 4, arbitrary: lots }, long);
const whole = fc.oneof(fc.integer({ min: -9, max: 9 }).map(String), fc.constantFrom(..."1.0|x||01".split("|")));
/** For a field that HINCRBYFLOAT never touches. Near 2^63, Redis rounds a fraction away while sherd's sum is exact. */
const extreme = words("9223372036854775807 -9223372036854775808 9223372036854775808 1 -1");
const value = fc.oneof(
  { weight: 3, arbitrary: fc.nat(99).map((n) => `${"v".repeat(n)}${n}`) },
  { weight: 3, arbitrary: fc.integer({ min: -9, max: 9 }).map(String) },
  long,
);
/** Quarters are exact in both binary and decimal notation. */
const quarter = fc.integer({ min: -40, max: 40 }).map((n) => String(n / 4));
const scan = (name: string): fc.Arbitrary<Command> =>
  call(name, key, fc.constant(["0", "count", "100000"]), many(fc.tuple(words("match"), words("* m? *1* *[2-4] x")), 1));

/** Generates a command with enough elements to fill pages. */
const bulk = (name: string, one: fc.Arbitrary<readonly string[]>): fc.Arbitrary<Command> =>
  fc.tuple(key, fc.array(one, { minLength: 30, maxLength: 80 })).map(([at, given]) => [name, at, ...given.flat()]);

export const others: fc.Arbitrary<Command> = fc.oneof(
  call("set", key, value),
  call("get", key),
  call("type", key),
  call("exists", key),
  call("del", key),
  call("rename", key, key),
  call("copy", key, key, words("replace")),
  call("persist", key),
  call("expireat", key, words("5000000000 1")),
);

const score = fc.oneof({ weight: 8, arbitrary: quarter }, words("inf -inf +inf 1e2 x nan"));
const finite = fc.oneof({ weight: 8, arbitrary: quarter }, words("inf -inf"));
const bound = fc.oneof(
  fc.tuple(fc.constantFrom("", "("), quarter).map((parts) => parts.join("")),
  words("-inf +inf (inf x"),
);
const memberBound = fc.oneof(
  fc.tuple(fc.constantFrom("[", "("), member).map((parts) => parts.join("")),
  words("- + x [ ("),
);
const index = fc.integer({ min: -12, max: 12 }).map(String);
const limit = many(fc.tuple(words("limit"), fc.integer({ min: -1, max: 5 }).map(String), index), 1);
const withScores = many(words("withscores"), 1);
const keyCount = (one: string, from = 1): fc.Arbitrary<Command> =>
  fc
    .array(key, { minLength: 1, maxLength: 3 })
    .map((keys) => [one, ...(from > 1 ? ["{k}d"] : []), String(keys.length), ...keys]);
const plus = (
  command: fc.Arbitrary<Command>,
  ...more: readonly fc.Arbitrary<string | readonly string[]>[]
): fc.Arbitrary<Command> => fc.tuple(command, ...more).map(([first, ...rest]) => [...first, ...rest.flat()]);

export const lists: fc.Arbitrary<Command> = fc.oneof(
  { weight: 3, arbitrary: call("rpush", key, member, many(member)) },
  { weight: 3, arbitrary: call("lpush", key, member, many(member)) },
  { weight: 4, arbitrary: bulk("rpush", fc.tuple(value)) },
  { weight: 2, arbitrary: bulk("lpush", fc.tuple(value)) },
  call("lpushx", key, member),
  call("rpushx", key, member),
  call("lpop", key, many(words("0 3 50 -1"), 1)),
  call("rpop", key, many(words("0 3 50 x"), 1)),
  plus(keyCount("lmpop"), words("left RIGHT x"), many(fc.tuple(words("count"), words("1 3 60 0")), 1)),
  call("lmove", key, key, words("left right"), words("LEFT RIGHT")),
  call("rpoplpush", key, key),
  call("llen", key),
  call("blpop", key, key, words("0.01 x -1")),
  call("brpop", key, words("0.01")),
  call("blmove", key, key, words("left right"), words("left right"), words("0.01")),
  call("brpoplpush", key, key, words("0.01")),
  call("blmpop", words("0.01"), words("1"), key, words("left"), many(fc.tuple(words("count"), words("3")), 1)),
  call("lindex", key, index),
  call("lrange", key, index, index),
  call("lrange", key, words("0"), words("-1")),
  { weight: 2, arbitrary: call("ltrim", key, index, index) },
  call("lrem", key, fc.integer({ min: -3, max: 3 }).map(String), fc.oneof(few, value)),
  call("lset", key, index, value),
  call("linsert", key, words("before AFTER"), fc.oneof(few, value), value),
  call(
    "lpos",
    key,
    fc.oneof(few, value),
    many(
      fc.oneof(
        fc.tuple(words("rank"), words("1 -1 2 0")),
        fc.tuple(words("count"), words("0 2 -1")),
        fc.tuple(words("maxlen"), words("0 3 -1")),
      ),
      2,
    ),
  ),
  others,
);

export const sets: fc.Arbitrary<Command> = fc.oneof(
  { weight: 4, arbitrary: call("sadd", key, member, many(member)) },
  { weight: 4, arbitrary: bulk("sadd", fc.tuple(lots)) },
  { weight: 2, arbitrary: bulk("srem", fc.tuple(lots)) },
  call("srem", key, member, many(member)),
  call("scard", key),
  call("sismember", key, member),
  call("smismember", key, member, many(member)),
  call("smembers", key),
  call("smove", key, key, member),
  call("spop", key, words("0 100000 -1 x")),
  call("srandmember", key, words("100000 0 x")),
  scan("sscan"),
  call("sunion", key, many(key)),
  call("sinter", key, many(key)),
  call("sdiff", key, many(key)),
  call("sunionstore", fc.oneof(key, words("{k}d")), key, many(key)),
  call("sinterstore", words("{k}d"), key, many(key)),
  call("sdiffstore", fc.oneof(key, words("{k}d")), key, many(key)),
  plus(keyCount("sintercard"), many(fc.tuple(words("limit"), words("0 2 -1")), 1)),
  call("smembers", words("{k}d")),
  plus(keyCount("zunionstore", 2)),
  others,
);

const lexRanges: fc.Arbitrary<Command> = fc.oneof(
  call("zrangebylex", key, memberBound, memberBound, limit),
  call("zrevrangebylex", key, memberBound, memberBound, limit),
  call("zrange", key, memberBound, memberBound, words("bylex"), many(words("rev"), 1), limit),
  call("zrangestore", key, key, memberBound, memberBound, words("bylex"), many(words("rev"), 1), limit),
  call("zlexcount", key, memberBound, memberBound),
  call("zremrangebylex", key, memberBound, memberBound),
);

export const sortedSets: fc.Arbitrary<Command> = fc.oneof(
  {
    weight: 4,
    arbitrary: call("zadd", key, many(words("nx xx gt lt ch"), 2), finite, member, many(fc.tuple(finite, member))),
  },
  { weight: 4, arbitrary: bulk("zadd", fc.tuple(quarter, lots)) },
  { weight: 2, arbitrary: bulk("zrem", fc.tuple(lots)) },
  call("zadd", key, score, member),
  call("zadd", key, many(words("nx xx gt lt"), 1), words("incr"), finite, member),
  call("zincrby", key, score, member),
  call("zrem", key, member, many(member)),
  call("zcard", key),
  call("bzpopmin", key, key, words("0.01 x")),
  call("bzpopmax", key, words("0.01")),
  call("bzmpop", words("0.01"), words("1"), key, words("max"), many(fc.tuple(words("count"), words("3")), 1)),
  call("zscore", key, member),
  call("zmscore", key, member, many(member)),
  call("zrank", key, member),
  call("zrevrank", key, member),
  call("zpopmin", key, many(words("0 3 50 -1 x"), 1)),
  call("zpopmax", key, many(words("1 2 40"), 1)),
  plus(keyCount("zmpop"), words("min MAX"), many(fc.tuple(words("count"), words("1 3 60")), 1)),
  call("zrandmember", key, words("100000"), withScores),
  scan("zscan"),
  call("zrange", key, index, index, withScores),
  call("zrange", key, index, index, many(words("rev withscores"), 2)),
  call("zrange", key, bound, bound, words("byscore"), many(words("rev"), 1), limit, withScores),
  call("zrevrange", key, index, index, withScores),
  call("zrangebyscore", key, bound, bound, withScores, limit),
  call("zrevrangebyscore", key, bound, bound, limit),
  call("zrangestore", key, key, index, index, many(words("rev"), 1)),
  call("zrangestore", key, key, bound, bound, words("byscore"), limit),
  call("zcount", key, bound, bound),
  call("zrangebylex", key, words("-"), words("+"), limit),
  call("zremrangebyrank", key, index, index),
  call("zremrangebyscore", key, bound, bound),
  plus(keyCount("zunion"), withScores),
  plus(keyCount("zinter"), withScores),
  plus(keyCount("zdiff"), withScores),
  plus(keyCount("zunionstore", 2), many(fc.tuple(words("aggregate"), words("sum min MAX")), 1)),
  plus(keyCount("zinterstore", 2), many(fc.tuple(words("aggregate"), words("sum min max")), 1)),
  keyCount("zdiffstore", 2),
  // With both a wrong type and a wrong option, Redis and sherd report different errors.
  plus(keyCount("zintercard"), many(fc.tuple(words("limit"), words("0 2")), 1)),
  call("zunionstore", words("{k}d"), words("1"), key, words("weights"), finite),
  call("zinterstore", words("{k}d"), words("2"), key, key, words("weights"), finite, finite),
  call(
    "zunion",
    words("2"),
    key,
    key,
    words("weights"),
    finite,
    finite,
    many(fc.tuple(words("aggregate"), words("sum min max")), 1),
    withScores,
  ),
  call("zrange", words("{k}d"), words("0"), words("-1"), words("withscores")),
  others,
);

/** Lexicographical ranges in sets whose members have the scores that `scoreOf` gives them. */
function withLexRanges(scoreOf: (member: string) => number): fc.Arbitrary<Command> {
  const scored = (name: string): string[] => [String(scoreOf(name)), name];
  return fc.oneof(
    call("zadd", key, member.map(scored), many(few.map(scored))),
    bulk("zadd", lots.map(scored)),
    { weight: 6, arbitrary: lexRanges },
    call("zrem", key, few),
    call("zscore", key, member),
    call("zrange", key, words("0"), words("-1"), words("withscores")),
  );
}

export const sortedNames: fc.Arbitrary<Command> = withLexRanges(() => 0);

/**
 * Scores differ, but never contradict the members' order. Otherwise Redis' result depends on its encoding and on
 * chance.
 */
export const sortedNamesWithScores: fc.Arbitrary<Command> = withLexRanges(
  (name) => ["m0", "m5", "member-2", "member-30", "member-31", "member-5"].filter((step) => name >= step).length,
);

/** What Redis 7.0 lacks or does differently: WITHSCORE, and the shortest representation of a score. */
export const sortedSetsSince72: fc.Arbitrary<Command> = fc.oneof(
  call("zrank", key, member, words("withscore x")),
  call("zrevrank", key, member, words("WITHSCORE")),
  call("zadd", key, words("0.1 -0.3 1.1 3.14159 1e-3 9007199254740991 1700000000000.123"), member),
  call("zincrby", key, words("0.1 0.7 -1.1"), few),
  plus(keyCount("zunion"), words("withscores")),
  // With a negative offset Redis returns nothing. Valkey 9 returns a member if the set is a skip list.
  { weight: 6, arbitrary: sortedSets.filter((command) => !command.join(" ").includes("limit -1")) },
);

/** These times are long past, or so far ahead that no test reaches them. */
const dates = ["1", "0", "5000000000", "5000000001", "-1", "x", "9223372036854775807"] as const;
const date = fc.oneof({ weight: 3, arbitrary: fc.constantFrom(dates[2], dates[3]) }, fc.constantFrom(...dates));
const dateMs = date.map((text) => (text.startsWith("5") ? `${text}000` : text.slice(0, 2)));
const named = (one: fc.Arbitrary<readonly string[]>): fc.Arbitrary<string[]> =>
  fc.oneof(
    { weight: 20, arbitrary: fc.array(one, { minLength: 1, maxLength: 6 }).map((all) => counted(all, all.length)) },
    fc.tuple(one, words("0 2 x -1")).map(([all, count]) => counted([all], count)),
  );
const counted = (all: readonly (readonly string[])[], count: number | string): string[] => [
  "FIELDS",
  String(count),
  ...all.flat(),
];
const someFields = named(fc.tuple(member));
const conditions = many(words("nx xx gt lt GT y"), 2);
const end = (...more: string[]): fc.Arbitrary<readonly string[]> =>
  fc.oneof(
    { weight: 2, arbitrary: fc.constant([]) },
    { weight: 4, arbitrary: fc.tuple(words("exat EXAT"), date) },
    { weight: 2, arbitrary: fc.tuple(words("pxat"), dateMs) },
    { weight: 2, arbitrary: fc.constantFrom(...more).map((one) => [one]) },
    fc.constantFrom(["ex", "0"], ["px", "0"], ["ex"], ["ex", "-1"], ["exat", "5000000000", "persist"], ["y"]),
    fc.constantFrom(["exat", "1", "pxat", "1"], ["exat", "1", "exat", "5000000000"], ["keepttl", "exat", "1"]),
  );

/** Commands on field TTLs, which are compared with Valkey 9. */
export const hashesWithEnds: fc.Arbitrary<Command> = fc.oneof(
  { weight: 3, arbitrary: call("hexpireat", key, date, conditions, someFields) },
  { weight: 3, arbitrary: call("hpexpireat", key, dateMs, conditions, someFields) },
  {
    weight: 2,
    arbitrary: fc
      .tuple(key, dateMs, fc.array(lots, { minLength: 60, maxLength: 99 }))
      .map(([at, time, all]) => ["hpexpireat", at, time, ...counted([all], all.length)]),
  },
  call("hexpire", key, words("0 x -1"), conditions, someFields),
  call("hexpiretime", key, someFields),
  { weight: 4, arbitrary: call("hpexpiretime", key, someFields) },
  call("hpersist", key, someFields),
  { weight: 2, arbitrary: call("hgetex", key, end("persist"), someFields) },
  {
    weight: 4,
    arbitrary: call("hsetex", key, many(words("nx xx fnx fxx"), 2), end("keepttl"), named(fc.tuple(member, value))),
  },
  call("hgetdel", key, someFields),
  { weight: 20, arbitrary: fc.constant("").chain(() => hashes) },
);

export const hashes: fc.Arbitrary<Command> = fc.oneof(
  { weight: 4, arbitrary: call("hset", key, member, value, many(fc.tuple(member, value))) },
  { weight: 3, arbitrary: bulk("hset", fc.tuple(lots, value)) },
  { weight: 2, arbitrary: bulk("hdel", fc.tuple(lots)) },
  call("hset", key, member),
  call("hmset", key, member, value),
  call("hsetnx", key, member, value),
  call("hget", key, member),
  call("hmget", key, member, many(member)),
  call("hgetall", key),
  call("hkeys", key),
  call("hvals", key),
  call("hlen", key),
  call("hexists", key, member),
  call("hstrlen", key, member),
  call("hdel", key, member, many(member)),
  call("hincrby", key, member, whole),
  call("hincrby", key, words("extreme"), extreme),
  call("hincrbyfloat", key, member, fc.oneof(quarter, words("x nan inf"))),
  call("hrandfield", key, words("100000 -0"), many(words("withvalues WITHVALUES x"), 1)),
  scan("hscan"),
  call("hscan", key, words("x")),
  others,
);
