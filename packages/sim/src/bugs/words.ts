/**
 * The commands that the fuzzing clients send in runs with deliberate bugs. The lists are fixed instead of derived from
 * the command table, so adding a command does not change which seed finds which bug. A bug in other commands has its
 * own list.
 */

const KEYS = "copy del exists expire getex persist pexpire rename type unlink";

type Words = readonly string[];
const list = (words: string): Words => words.split(" ");

export const HASHES: Words = list("hset hsetnx hget hgetall hdel hincrby hscan copy del expire rename");
export const FIELD_EXPIRY: Words = list("hset hsetnx hsetex hpexpire hgetex hpersist hdel hincrby hgetall copy rename");
export const LISTS: Words = list("rpush lpush lpop rpop ltrim lrange linsert lrem lset rpoplpush copy del rename");
export const SETS: Words = list("sadd srem spop smove smembers sunionstore sinterstore copy del rename");
export const SORTED_SETS: Words = list("zadd zincrby zrem zpopmin zrange zremrangebyrank zunionstore copy del rename");
export const STREAMS: Words = list("xadd xrange xread xreadgroup xack xgroup|create xtrim copy del rename");
/** A few commands of each data type. */
export const USUAL: Words = list(
  `${KEYS} set setex getset append incr mget mset msetnx setrange bitop hset hdel hgetall rpush lpop ltrim sadd srem zadd zrem`,
);
