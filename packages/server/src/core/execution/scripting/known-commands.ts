import { type Level, NEWEST_RULES, type Rule, rulesAt } from "../../base/index.ts";
import { allCommands, type CommandSpec, findCommand, proxyCommands, searchCommands } from "../commands/index.ts";

/** The commands of release 0.2.0. This list must never change. */
const NAMES_OF_LEVEL_2: ReadonlySet<string> = new Set(
  `acl append asking auth bitcount bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop
  bzpopmax bzpopmin client cluster command config copy dbsize debug decr decrby del discard echo eval eval_ro
  evalsha evalsha_ro exec exists expire expireat expiretime flushall flushdb function get getbit getdel getex
  getrange getset hdel hello hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby
  hincrbyfloat hkeys hlen hmget hmset hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex
  hsetnx hstrlen httl hvals incr incrby incrbyfloat info keys lastsave latency lcs lindex linsert llen lmove lmpop
  lolwut lpop lpos lpush lpushx lrange lrem lset ltrim memory mget module monitor move mset msetnx multi object
  persist pexpire pexpireat pexpiretime ping psetex psubscribe pttl publish pubsub punsubscribe quit randomkey
  readonly readwrite rename renamenx reset role rpop rpoplpush rpush rpushx sadd scan scard script sdiff
  sdiffstore select set setbit setex setnx setrange sherd.close sherd.forward sherd.once sherd.open sherd.scripts
  sinter sintercard sinterstore sismember slowlog smembers smismember smove spop spublish srandmember srem sscan
  ssubscribe strlen subscribe substr sunion sunionstore sunsubscribe swapdb time touch ttl type unlink unsubscribe
  unwatch wait waitaof watch xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup
  xrevrange xsetid xtrim zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop
  zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex
  zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion
  zunionstore`.split(/\s+/),
);

/** The commands that release 0.3.0 lacks, each with the rule that introduces it. */
const LATER_COMMANDS: ReadonlyMap<string, Rule> = new Map([
  ["sherd.archive", "hasArchive"],
  ["sherd.compact", "compressesTables"],
  ["sherd.expiry", "suspendsExpiry"],
  ["sherd.events", "hasEventLog"],
  ["sherd.mdump", "hasBatchedTransfers"],
  ["sherd.mrestore", "hasBatchedTransfers"],
  ["sherd.standby", "hasReadOnly"],
  ["sherd.verify", "comparesReplicas"],
  ...allCommands
    .filter(({ family }) => family === "json" || family === "bloom")
    .map(({ name }) => [name, "hasJsonAndBloomFilters"] as const),
  ...Object.values(searchCommands).map(({ name }) => [name, "hasSearch"] as const),
  ...Object.values(proxyCommands).map(({ name }) => [name, "scriptsKnowProxyCommands"] as const),
]);

/**
 * Looks up a command that a script calls. A script can observe which commands exist, so an entry of a released format
 * level must find only the commands of that release. The name is `bytes[from .. to)`.
 */
export function commandKnownAt(
  level: Level,
  bytes: Uint8Array,
  from = 0,
  to: number = bytes.length,
): CommandSpec | undefined {
  const spec = findCommand(bytes, from, to);
  // No level has these commands, so a script must get the same error for them as on a replica of 0.8.0.
  if (spec === proxyCommands.cancelSlot || spec === proxyCommands.for) return undefined;
  const rules = rulesAt(level);
  if (spec === undefined || rules === NEWEST_RULES) return spec;
  return NAMES_OF_LEVEL_2.has(spec.name) || rules[LATER_COMMANDS.get(spec.name) ?? "scriptsKnowLaterCommands"]
    ? spec
    : undefined;
}
