import type { Argv, Kind } from "../checkers/model/index.ts";

/** Draws the arguments of a command on one key, so that most of them match the key's contents. */
export interface Parts {
  readonly key: string;
  /** Any key of the client, possibly the same one. */
  other(): string;
  /** A member that the key probably does not have. */
  fresh(): string;
  /** A member that the key probably has. */
  member(): string;
  /** The value of a hash field. */
  value(): string;
  score(): string;
  /** One or several items for a variadic command such as ZADD. */
  several(item: () => string | Argv): Argv;
  /** A positive or negative index, occasionally out of range. */
  index(): string;
  /** A count from 1 to a large part of the key's size. */
  count(): string;
  /** A range of indexes. */
  range(): Argv;
  /** A range of indexes that excludes some members at both ends, or nearly all of them. */
  keptRange(): Argv;
  scoreRange(): Argv;
  /** `numkeys key [key ...]`. */
  numberedKeys(): Argv;
  /** One of the texts, split into arguments. */
  oneOf(...texts: string[]): Argv;
  /** A call of one of the model's scripts. */
  script(
    name: "overflow" | "transfer" | "promote" | "popAndReturn" | "countByScan",
    keys: Argv,
    ...args: string[]
  ): Argv;
}

type Draw = (parts: Parts) => Argv;

/** The commands of one data type, grouped by their effect on the size of the key. */
export interface Repertoire {
  readonly add: readonly Draw[];
  readonly remove: readonly Draw[];
  readonly read: readonly Draw[];
  /** Commands that replace a whole key. */
  readonly store: readonly Draw[];
  readonly scripts: readonly Draw[];
}

const LIST: Repertoire = {
  add: [
    (p) => [...p.oneOf("lpush", "rpush"), p.key, ...p.several(() => p.fresh())],
    (p) => [...p.oneOf("lpush", "rpush", "lpushx", "rpushx"), p.key, ...p.several(() => p.member())],
    (p) => ["linsert", p.key, ...p.oneOf("before", "after"), p.member(), p.fresh()],
    (p) => ["lset", p.key, p.index(), p.fresh()],
  ],
  remove: [
    (p) => [...p.oneOf("lpop", "rpop"), p.key],
    (p) => [...p.oneOf("lpop", "rpop"), p.key, p.count()],
    (p) => ["lmpop", ...p.numberedKeys(), ...p.oneOf("left", "right"), "count", p.count()],
    (p) => ["ltrim", p.key, ...p.keptRange()],
    (p) => ["lrem", p.key, ...p.oneOf("0", "1", "-1", "2", "-2"), p.member()],
    (p) => ["lmove", p.key, p.other(), ...p.oneOf("left", "right"), ...p.oneOf("left", "right")],
    (p) => ["rpoplpush", p.key, p.other()],
  ],
  read: [
    (p) => ["lrange", p.key, ...p.range()],
    (p) => ["lrange", p.key, "0", "-1"],
    (p) => ["lindex", p.key, p.index()],
    (p) => ["lpos", p.key, p.member(), ...p.oneOf("", "rank 2", "rank -1")],
    (p) => ["llen", p.key],
  ],
  store: [(p) => ["ltrim", p.key, ...p.range()]],
  scripts: [(p) => p.script("overflow", [p.key, p.other()], p.count())],
};

const HASH: Repertoire = {
  add: [
    (p) => ["hset", p.key, ...p.several(() => [p.fresh(), p.value()])],
    (p) => ["hset", p.key, ...p.several(() => [p.member(), p.value()])],
    (p) => ["hsetnx", p.key, p.member(), p.value()],
    (p) => ["hincrby", p.key, p.member(), p.index()],
  ],
  remove: [(p) => ["hdel", p.key, ...p.several(() => p.member())]],
  read: [
    (p) => [...p.oneOf("hget", "hexists", "hstrlen"), p.key, p.member()],
    (p) => ["hmget", p.key, ...p.several(() => p.member())],
    (p) => [...p.oneOf("hgetall", "hkeys", "hlen"), p.key],
  ],
  store: [(p) => ["unlink", p.key]],
  scripts: [
    (p) => p.script("transfer", [p.key, p.other()], p.member()),
    (p) => p.script("countByScan", [p.key], ...p.oneOf("3", "10", "50")),
  ],
};

const SET: Repertoire = {
  add: [
    (p) => ["sadd", p.key, ...p.several(() => p.fresh())],
    (p) => ["sadd", p.other(), ...p.several(() => p.member())],
  ],
  remove: [
    (p) => ["srem", p.key, ...p.several(() => p.member())],
    (p) => ["srem", p.key, ...p.several(() => p.member())],
    (p) => ["smove", p.key, p.other(), p.member()],
  ],
  read: [
    (p) => ["sismember", p.key, p.member()],
    (p) => ["smismember", p.key, ...p.several(() => p.member())],
    (p) => [...p.oneOf("smembers", "scard"), p.key],
    (p) => [...p.oneOf("sunion", "sinter", "sdiff"), ...p.numberedKeys().slice(1)],
    (p) => ["sintercard", ...p.numberedKeys()],
  ],
  store: [(p) => [...p.oneOf("sunionstore", "sinterstore", "sdiffstore"), p.other(), ...p.numberedKeys().slice(1)]],
  scripts: [(p) => p.script("popAndReturn", [p.key], p.count())],
};

const zaddOptions = (p: Parts): Argv => p.oneOf("", "ch", "nx", "xx ch", "gt ch", "lt", "xx gt");

const scoreRangeOptions = (p: Parts): Argv => [
  ...p.scoreRange(),
  "byscore",
  "limit",
  ...p.oneOf("0", "1", "7"),
  p.count(),
];

const SORTED_SET: Repertoire = {
  add: [
    (p) => ["zadd", p.key, ...p.several(() => [p.score(), p.fresh()])],
    (p) => ["zadd", p.key, ...zaddOptions(p), ...p.several(() => [p.score(), p.member()])],
    (p) => ["zincrby", p.key, p.score(), p.member()],
  ],
  remove: [
    (p) => ["zrem", p.key, ...p.several(() => p.member())],
    (p) => [...p.oneOf("zpopmin", "zpopmax"), p.key],
    (p) => [...p.oneOf("zpopmin", "zpopmax"), p.key, p.count()],
    (p) => ["zmpop", ...p.numberedKeys(), ...p.oneOf("min", "max"), "count", p.count()],
    (p) => ["zremrangebyrank", p.key, ...p.range()],
    (p) => ["zremrangebyscore", p.key, ...p.scoreRange()],
  ],
  read: [
    (p) => [...p.oneOf("zscore", "zrank", "zrevrank"), p.key, p.member()],
    (p) => ["zmscore", p.key, ...p.several(() => p.member())],
    (p) => ["zrange", p.key, ...p.range(), ...p.oneOf("", "rev", "withscores", "rev withscores")],
    (p) => ["zrange", p.key, ...scoreRangeOptions(p), "withscores"],
    (p) => ["zrange", p.key, ...p.scoreRange().toReversed(), "byscore", "rev"],
    (p) => ["zcount", p.key, ...p.scoreRange()],
    (p) => ["zcard", p.key],
  ],
  store: [
    (p) => [
      ...p.oneOf("zunionstore", "zinterstore"),
      p.other(),
      ...p.numberedKeys(),
      "aggregate",
      ...p.oneOf("min", "max"),
    ],
    (p) => [...p.oneOf("zunionstore", "zinterstore"), p.other(), "2", p.key, p.other(), ...p.oneOf("", "weights 1 2")],
    (p) => ["zdiffstore", p.other(), ...p.numberedKeys()],
    (p) => ["zrangestore", p.other(), p.key, ...p.keptRange(), ...p.oneOf("", "rev")],
    (p) => ["zrangestore", p.other(), p.key, ...scoreRangeOptions(p)],
  ],
  scripts: [(p) => p.script("promote", [p.key, p.other()], p.score(), ...p.oneOf("1", "3", "12"))],
};

export const REPERTOIRES: Readonly<Record<Kind, Repertoire>> = { list: LIST, hash: HASH, set: SET, zset: SORTED_SET };
