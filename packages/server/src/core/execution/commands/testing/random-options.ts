import fc from "fast-check";
import { type Command, call, KEYS, many, words } from "./random-commands.ts";

/** Generators of the commands and options that Redis 7.0 lacks. */

const key = fc.constantFrom(...KEYS);
const value = words("1 2 longer-value");
const expiry = fc.oneof(fc.tuple(words("exat"), words("5000000000 6000000000 1 0 x")), words("keepttl"));
const common: fc.Arbitrary<Command> = fc.oneof(
  call("set", key, value),
  call("get", key),
  call("expiretime", key),
  call("del", key),
  call("rpush", key, value),
);

const pairs = fc.array(fc.tuple(key, value), { minLength: 1, maxLength: 3 });
/** Valkey looks at the options only if the key exists, so these scans use keys that always do. */
const scan = (name: string, at: string): fc.Arbitrary<Command> =>
  call(name, words(at), words("0"), many(fc.oneof(words("novalues NOSCORES x"), fc.constant(["match", "m"]))));
export const BEFORE_SCANS: readonly Command[] = [
  ["hset", "{k}hash", "m", "1"],
  ["zadd", "{k}sorted", "1.5", "m"],
  ["sadd", "{k}set", "m"],
];

export const optionsOfValkey: fc.Arbitrary<Command> = fc.oneof(
  {
    weight: 4,
    arbitrary: call(
      "set",
      key,
      value,
      words("ifeq IFEQ"),
      value,
      many(fc.oneof(expiry, words("get get nx xx ifeq")), 1),
    ),
  },
  { weight: 2, arbitrary: call("delifeq", key, value) },
  {
    weight: 4,
    arbitrary: call(
      "msetex",
      pairs.map((all) => [`${all.length}`, ...all.flat()]),
      many(fc.oneof(expiry, words("nx xx xx get")), 2),
    ),
  },
  call("msetex", words("0 2 -1 x"), key, value),
  call("bitcount", key, words("0 1 -3 99")),
  fc.oneof(scan("hscan", "{k}hash"), scan("zscan", "{k}sorted"), scan("sscan", "{k}set")),
  { weight: 5, arbitrary: common },
);

/** The first two are the digest of the value 1. */
const digest = words("65cd25028f98f158 65CD25028F98F158 0000000000000000 short");
const condition = fc.oneof(fc.tuple(words("ifeq ifne"), value), fc.tuple(words("ifdeq IFDNE"), digest));
/** XXH3 has a different formula for each of several ranges of lengths. */
const hashed = fc
  .oneof(fc.nat(18), fc.nat(260), fc.integer({ min: 1_020, max: 1_030 }), fc.nat(5_000))
  .map((length) => Array.from({ length }, (_, at) => String.fromCharCode((at * 167 + length) % 256)).join(""));

export const optionsOfRedis8: fc.Arbitrary<Command> = fc.oneof(
  { weight: 3, arbitrary: call("set", key, value, condition, many(expiry, 1)) },
  call("set", key, value, words("get"), words("ifeq ifne"), value),
  { weight: 3, arbitrary: call("delex", key, many(fc.oneof(condition, condition, words("ifeq x")), 2)) },
  { weight: 2, arbitrary: call("set", key, hashed) },
  { weight: 4, arbitrary: call("digest", key) },
  { weight: 4, arbitrary: common },
);

const member = words("a b c");
const weight = words("1 2 -3 0 0.5 inf -inf");
const counted = [
  words("2"),
  key,
  key,
  many(fc.tuple(words("weights"), weight, weight), 1),
  words("aggregate"),
  words("count COUNT"),
];

export const aggregatingCounts: fc.Arbitrary<Command> = fc.oneof(
  { weight: 3, arbitrary: call("zadd", key, weight, member, weight, member) },
  call("sadd", key, member),
  ...["zunion", "zinter"].map((name) => call(name, ...counted, words("withscores"))),
  ...["zunionstore", "zinterstore"].map((name) => call(name, key, ...counted)),
  call("zrange", key, fc.constant(["0", "-1", "withscores"])),
);
