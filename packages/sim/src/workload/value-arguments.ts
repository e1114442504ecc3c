import type { CommandGenerator } from "./command-generator.ts";

type Arguments = (draw: CommandGenerator) => readonly string[];

/** Enough distinct members for values to grow to several pages and shrink again. */
const MEMBERS = 600;
const AT_ONCE_MAX = 120;

const member = (draw: CommandGenerator): string => `member-${draw.below(MEMBERS)}`;

/** Returns one or two items, or enough to fill a page. */
function several(draw: CommandGenerator, make: (draw: CommandGenerator) => readonly string[]): string[] {
  const count = 1 + draw.below(draw.one("few", "many") === "few" ? 2 : AT_ONCE_MAX);
  return Array.from({ length: count }, () => make(draw)).flat();
}

const members: Arguments = (draw) => [draw.key(), ...several(draw, (each) => [member(each)])];
const keyAndMember: Arguments = (draw) => [draw.key(), member(draw)];
const fields: Arguments = (draw) => [draw.key(), ...several(draw, (each) => [member(each), each.value()])];
/** Returns a FIELDS clause: the keyword, the count and the fields. */
const named = (draw: CommandGenerator, make: (draw: CommandGenerator) => readonly string[]): string[] => {
  const given = several(draw, make);
  return ["fields", String(given.length / make(draw).length), ...given];
};
const namedFields = (draw: CommandGenerator): string[] => named(draw, (each) => [member(each)]);
const justFields: Arguments = (draw) => [draw.key(), ...namedFields(draw)];
const conditions = [["nx"], ["xx"], ["gt"], ["lt"]] as const;
const endsIn =
  (time: (draw: CommandGenerator) => string): Arguments =>
  (draw) => [draw.key(), time(draw), ...draw.maybe(...conditions), ...namedFields(draw)];
const scan: Arguments = (draw) => [draw.key(), draw.one("0", String(draw.below(2 ** 30) * 2 ** 18)), "count", "20"];
const random: Arguments = (draw) => [draw.key(), ...draw.maybe(["5"], ["-7"])];

const element: Arguments = (draw) => [draw.key(), draw.value()];
const elements: Arguments = (draw) => [draw.key(), ...several(draw, (each) => [each.value()])];
const between: Arguments = (draw) => [draw.key(), draw.index(), draw.index()];
const some: Arguments = (draw) => [draw.key(), ...draw.maybe(["3"], ["60"])];
const side = (draw: CommandGenerator): string => draw.one("left", "right");
const move: Arguments = (draw) => [draw.key(), draw.key(), side(draw), side(draw)];
const counted = (draw: CommandGenerator): string[] => {
  const keys = draw.keys();
  return [String(keys.length), ...keys];
};
const score = (draw: CommandGenerator): string => String(draw.below(40) / 4 - 5);
const scored: Arguments = (draw) => [draw.key(), ...several(draw, (each) => [score(each), member(each)])];
const scores: Arguments = (draw) => [draw.key(), score(draw), score(draw)];
const names: Arguments = (draw) => [draw.key(), draw.one("-", "[member-1"), draw.one("+", "(member-2")];
const weights = [
  ["aggregate", "min"],
  ["aggregate", "max"],
  ["aggregate", "count"],
] as const;

/** Returns the timeout of a blocking command, in seconds. */
const soon = (draw: CommandGenerator): string => draw.one("0.05", "0.4");

/** The argument generators of the commands on hashes, lists, sets and sorted sets. */
export const VALUE_ARGUMENTS: Readonly<Record<string, Arguments>> = {
  blmove: (draw) => [...move(draw), soon(draw)],
  blmpop: (draw) => [soon(draw), ...counted(draw), side(draw)],
  blpop: (draw) => [...draw.keys(), soon(draw)],
  brpop: (draw) => [...draw.keys(), soon(draw)],
  brpoplpush: (draw) => [draw.key(), draw.key(), soon(draw)],
  bzmpop: (draw) => [soon(draw), ...counted(draw), draw.one("min", "max")],
  bzpopmax: (draw) => [...draw.keys(), soon(draw)],
  bzpopmin: (draw) => [...draw.keys(), soon(draw)],
  lindex: (draw) => [draw.key(), draw.index()],
  linsert: (draw) => [draw.key(), draw.one("before", "after"), draw.number(), draw.value()],
  lmove: move,
  lmpop: (draw) => [...counted(draw), side(draw), ...draw.maybe(["count", "30"])],
  lpop: some,
  lpos: element,
  lpush: elements,
  lpushx: elements,
  lrange: between,
  lrem: (draw) => [draw.key(), draw.one("-1", "0", "2"), draw.number()],
  lset: (draw) => [draw.key(), draw.index(), draw.value()],
  ltrim: (draw) => [draw.key(), draw.one("0", "3"), draw.one("-1", "-20")],
  rpop: some,
  rpoplpush: (draw) => [draw.key(), draw.key()],
  rpush: elements,
  // These elements make the patterns of SORT name existing keys.
  rpushx: (draw) => [draw.key(), ...several(draw, (each) => [each.one("a", "b", "c", String(each.below(8)))])],
  sadd: members,
  sdiffstore: (draw) => [draw.key(), ...draw.keys()],
  sintercard: (draw) => [...counted(draw), ...draw.maybe(["limit", "3"])],
  sinterstore: (draw) => [draw.key(), ...draw.keys()],
  sismember: keyAndMember,
  smismember: members,
  smove: (draw) => [draw.key(), ...keyAndMember(draw)],
  spop: some,
  srandmember: random,
  srem: members,
  sscan: scan,
  sunionstore: (draw) => [draw.key(), ...draw.keys()],
  zadd: scored,
  zcount: scores,
  zdiff: counted,
  zdiffstore: (draw) => [draw.key(), ...counted(draw)],
  zincrby: (draw) => [draw.key(), score(draw), member(draw)],
  zinter: (draw) => [...counted(draw), ...draw.maybe(...weights)],
  zintercard: (draw) => [...counted(draw), ...draw.maybe(["limit", "3"])],
  zinterstore: (draw) => [draw.key(), ...counted(draw), ...draw.maybe(...weights)],
  zlexcount: names,
  zmpop: (draw) => [...counted(draw), draw.one("min", "max"), ...draw.maybe(["count", "30"])],
  zmscore: members,
  zpopmax: some,
  zpopmin: some,
  zrandmember: random,
  zrange: between,
  zrangebylex: names,
  zrangebyscore: scores,
  zrangestore: (draw) => [draw.key(), ...between(draw)],
  zrank: keyAndMember,
  zrem: members,
  zremrangebylex: names,
  zremrangebyrank: (draw) => [draw.key(), draw.one("0", "-9"), draw.index()],
  zremrangebyscore: scores,
  zrevrange: between,
  zrevrangebylex: (draw) => [draw.key(), "+", "-"],
  zrevrangebyscore: (draw) => [draw.key(), "inf", score(draw)],
  zrevrank: keyAndMember,
  zscan: (draw) => [...scan(draw), ...draw.maybe(["noscores"])],
  zscore: keyAndMember,
  zunion: (draw) => [...counted(draw), ...draw.maybe(...weights)],
  zunionstore: (draw) => [draw.key(), ...counted(draw), ...draw.maybe(...weights)],
  hdel: members,
  hexists: keyAndMember,
  hexpire: endsIn((draw) => draw.seconds()),
  hexpireat: endsIn((draw) => draw.date()),
  hexpiretime: justFields,
  hget: keyAndMember,
  hgetdel: justFields,
  hgetex: (draw) => [draw.key(), ...draw.maybe(["persist"], ["px", draw.ms()]), ...namedFields(draw)],
  hincrby: (draw) => [...keyAndMember(draw), draw.number()],
  hincrbyfloat: (draw) => [...keyAndMember(draw), draw.one("0.5", "-3.25", "1e2")],
  hmget: members,
  hmset: fields,
  hpersist: justFields,
  hpexpire: endsIn((draw) => draw.ms()),
  hpexpireat: endsIn((draw) => `${draw.date()}000`),
  hpexpiretime: justFields,
  hpttl: justFields,
  hrandfield: random,
  hscan: (draw) => [...scan(draw), ...draw.maybe(["novalues"])],
  hset: fields,
  hsetex: (draw) => [
    draw.key(),
    ...draw.maybe(["nx"], ["xx"], ["fnx"], ["fxx"]),
    ...draw.maybe(["keepttl"], ["px", draw.ms()], ["px", draw.ms()]),
    ...named(draw, (each) => [member(each), each.number()]),
  ],
  hsetnx: (draw) => [...keyAndMember(draw), draw.value()],
  hstrlen: keyAndMember,
  httl: justFields,
};
