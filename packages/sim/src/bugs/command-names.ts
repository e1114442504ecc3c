/**
 * The commands that the fuzzing clients send in runs with deliberate bugs. The lists are fixed instead of derived from
 * the command table, so adding a command does not change which seed finds which bug. A bug in other commands has its
 * own list.
 */

const KEYS = "copy del exists expire getex persist pexpire rename type unlink";

type CommandNames = readonly string[];
const list = (names: string): CommandNames => names.split(" ");

export const HASHES: CommandNames = list("hset hsetnx hget hgetall hdel hincrby hscan copy del expire rename");
export const FIELD_EXPIRY: CommandNames = list(
  "hset hsetnx hsetex hpexpire hgetex hpersist hdel hincrby hgetall copy rename",
);
export const LISTS: CommandNames = list(
  "rpush lpush lpop rpop ltrim lrange linsert lrem lset rpoplpush copy del rename",
);
export const SETS: CommandNames = list("sadd srem spop smove smembers sunionstore sinterstore copy del rename");
export const SORTED_SETS: CommandNames = list(
  "zadd zincrby zrem zpopmin zrange zremrangebyrank zunionstore copy del rename",
);
export const STREAMS: CommandNames = list("xadd xrange xread xreadgroup xack xgroup|create xtrim copy del rename");
/** A few commands of each data type. */
export const USUAL: CommandNames = list(
  `${KEYS} set setex getset append incr mget mset msetnx setrange bitop hset hdel hgetall rpush lpop ltrim sadd srem zadd zrem`,
);
export const STRINGS: CommandNames = list("set get append setrange setbit getbit bitfield bitop getex copy del rename");
export const RESTORES: CommandNames = list("restore dump hset rpush sadd zadd xadd copy del rename");
