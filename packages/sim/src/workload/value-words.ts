import type { Words } from "./words.ts";

type Arguments = (words: Words) => readonly string[];

/** Enough distinct members for values to grow to several pages and shrink again. */
const MEMBERS = 600;
const AT_ONCE_MAX = 120;

const member = (words: Words): string => `member-${words.below(MEMBERS)}`;

/** Returns one or two items, or enough to fill a page. */
function several(words: Words, make: (words: Words) => readonly string[]): string[] {
  const count = 1 + words.below(words.one("few", "many") === "few" ? 2 : AT_ONCE_MAX);
  return Array.from({ length: count }, () => make(words)).flat();
}

const members: Arguments = (words) => [words.key(), ...several(words, (each) => [member(each)])];
const keyAndMember: Arguments = (words) => [words.key(), member(words)];
const fields: Arguments = (words) => [words.key(), ...several(words, (each) => [member(each), each.value()])];
/** Returns a FIELDS clause: the keyword, the count and the fields. */
const named = (words: Words, make: (words: Words) => readonly string[]): string[] => {
  const given = several(words, make);
  return ["fields", String(given.length / make(words).length), ...given];
};
const namedFields = (words: Words): string[] => named(words, (each) => [member(each)]);
const justFields: Arguments = (words) => [words.key(), ...namedFields(words)];
const conditions = [["nx"], ["xx"], ["gt"], ["lt"]] as const;
const endsIn =
  (time: (words: Words) => string): Arguments =>
  (words) => [words.key(), time(words), ...words.maybe(...conditions), ...namedFields(words)];
const scan: Arguments = (words) => [words.key(), words.one("0", String(words.below(2 ** 30) * 2 ** 18)), "count", "20"];
const random: Arguments = (words) => [words.key(), ...words.maybe(["5"], ["-7"])];

const element: Arguments = (words) => [words.key(), words.value()];
const elements: Arguments = (words) => [words.key(), ...several(words, (each) => [each.value()])];
const between: Arguments = (words) => [words.key(), words.place(), words.place()];
const some: Arguments = (words) => [words.key(), ...words.maybe(["3"], ["60"])];
const side = (words: Words): string => words.one("left", "right");
const move: Arguments = (words) => [words.key(), words.key(), side(words), side(words)];
const counted = (words: Words): string[] => {
  const keys = words.keys();
  return [String(keys.length), ...keys];
};
const score = (words: Words): string => String(words.below(40) / 4 - 5);
const scored: Arguments = (words) => [words.key(), ...several(words, (each) => [score(each), member(each)])];
const scores: Arguments = (words) => [words.key(), score(words), score(words)];
const names: Arguments = (words) => [words.key(), words.one("-", "[member-1"), words.one("+", "(member-2")];
const weights = [
  ["aggregate", "min"],
  ["aggregate", "max"],
] as const;

/** Returns the timeout of a blocking command, in seconds. */
const soon = (words: Words): string => words.one("0.05", "0.4");

/** The argument generators of the commands on hashes, lists, sets and sorted sets. */
export const VALUE_ARGUMENTS: Readonly<Record<string, Arguments>> = {
  blmove: (words) => [...move(words), soon(words)],
  blmpop: (words) => [soon(words), ...counted(words), side(words)],
  blpop: (words) => [...words.keys(), soon(words)],
  brpop: (words) => [...words.keys(), soon(words)],
  brpoplpush: (words) => [words.key(), words.key(), soon(words)],
  bzmpop: (words) => [soon(words), ...counted(words), words.one("min", "max")],
  bzpopmax: (words) => [...words.keys(), soon(words)],
  bzpopmin: (words) => [...words.keys(), soon(words)],
  lindex: (words) => [words.key(), words.place()],
  linsert: (words) => [words.key(), words.one("before", "after"), words.number(), words.value()],
  lmove: move,
  lmpop: (words) => [...counted(words), side(words), ...words.maybe(["count", "30"])],
  lpop: some,
  lpos: element,
  lpush: elements,
  lpushx: elements,
  lrange: between,
  lrem: (words) => [words.key(), words.one("-1", "0", "2"), words.number()],
  lset: (words) => [words.key(), words.place(), words.value()],
  ltrim: (words) => [words.key(), words.one("0", "3"), words.one("-1", "-20")],
  rpop: some,
  rpoplpush: (words) => [words.key(), words.key()],
  rpush: elements,
  rpushx: elements,
  sadd: members,
  sdiffstore: (words) => [words.key(), ...words.keys()],
  sintercard: (words) => [...counted(words), ...words.maybe(["limit", "3"])],
  sinterstore: (words) => [words.key(), ...words.keys()],
  sismember: keyAndMember,
  smismember: members,
  smove: (words) => [words.key(), ...keyAndMember(words)],
  spop: some,
  srandmember: random,
  srem: members,
  sscan: scan,
  sunionstore: (words) => [words.key(), ...words.keys()],
  zadd: scored,
  zcount: scores,
  zdiff: counted,
  zdiffstore: (words) => [words.key(), ...counted(words)],
  zincrby: (words) => [words.key(), score(words), member(words)],
  zinter: (words) => [...counted(words), ...words.maybe(...weights)],
  zintercard: (words) => [...counted(words), ...words.maybe(["limit", "3"])],
  zinterstore: (words) => [words.key(), ...counted(words), ...words.maybe(...weights)],
  zlexcount: names,
  zmpop: (words) => [...counted(words), words.one("min", "max"), ...words.maybe(["count", "30"])],
  zmscore: members,
  zpopmax: some,
  zpopmin: some,
  zrandmember: random,
  zrange: between,
  zrangebylex: names,
  zrangebyscore: scores,
  zrangestore: (words) => [words.key(), ...between(words)],
  zrank: keyAndMember,
  zrem: members,
  zremrangebylex: names,
  zremrangebyrank: (words) => [words.key(), words.one("0", "-9"), words.place()],
  zremrangebyscore: scores,
  zrevrange: between,
  zrevrangebylex: (words) => [words.key(), "+", "-"],
  zrevrangebyscore: (words) => [words.key(), "inf", score(words)],
  zrevrank: keyAndMember,
  zscan: scan,
  zscore: keyAndMember,
  zunion: (words) => [...counted(words), ...words.maybe(...weights)],
  zunionstore: (words) => [words.key(), ...counted(words), ...words.maybe(...weights)],
  hdel: members,
  hexists: keyAndMember,
  hexpire: endsIn((words) => words.seconds()),
  hexpireat: endsIn((words) => words.date()),
  hexpiretime: justFields,
  hget: keyAndMember,
  hgetdel: justFields,
  hgetex: (words) => [words.key(), ...words.maybe(["persist"], ["px", words.ms()]), ...namedFields(words)],
  hincrby: (words) => [...keyAndMember(words), words.number()],
  hincrbyfloat: (words) => [...keyAndMember(words), words.one("0.5", "-3.25", "1e2")],
  hmget: members,
  hmset: fields,
  hpersist: justFields,
  hpexpire: endsIn((words) => words.ms()),
  hpexpireat: endsIn((words) => `${words.date()}000`),
  hpexpiretime: justFields,
  hpttl: justFields,
  hrandfield: random,
  hscan: scan,
  hset: fields,
  hsetex: (words) => [
    words.key(),
    ...words.maybe(["nx"], ["xx"], ["fnx"], ["fxx"]),
    ...words.maybe(["keepttl"], ["px", words.ms()], ["px", words.ms()]),
    ...named(words, (each) => [member(each), each.number()]),
  ],
  hsetnx: (words) => [...keyAndMember(words), words.value()],
  hstrlen: keyAndMember,
  httl: justFields,
};
