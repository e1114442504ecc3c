/**
 * Every command in its small form. `#` is a new number in each use, so a command may destroy its key. A key that is named
 * after one of `VALUES` has that value. Keys have no hash tags, so those of one command are usually in different shards.
 */

/** The commands that create each kind of value. */
export const VALUES: Readonly<Record<string, readonly string[]>> = {
  string: ["SET $key 1 EX 3600"],
  hash: ["HSET $key a 1 b 2"],
  list: ["RPUSH $key 1 2 3"],
  set: ["SADD $key a b"],
  zset: ["ZADD $key 1 a 2 b"],
  geo: ["GEOADD $key 1 1 a 1.01 1 b"],
  hll: ["PFADD $key a"],
  bloom: ["BF.ADD $key a"],
  json: ['JSON.SET $key $ {"n":1,"s":"a","b":true,"a":[1,2]}'],
  stream: ["XADD $key 1-1 a 1", "XADD $key 2-1 a 2"],
  group: [
    "XADD $key 1-1 a 1",
    "XADD $key 2-1 a 2",
    "XGROUP CREATE $key g 0",
    "XREADGROUP GROUP g c COUNT 1 STREAMS $key >",
  ],
};

/** Returns the name in `VALUES` that a word of a case would have as a key, once its `#` is replaced. */
export const valueKindOf = (word: string): string => /^(\w+):\d/.exec(word)?.[1] ?? "";

export const SCRIPTS = {
  $write: "return redis.call('incr', KEYS[1])",
  $read: "return redis.call('get', KEYS[1])",
} as const;

const LIBRARY = `#!lua name=mixes
  redis.register_function('write', function(KEYS) ${SCRIPTS.$write} end)
  redis.register_function{function_name = 'read', callback = function(KEYS) ${SCRIPTS.$read} end, flags = {'no-writes'}}`;

/** The commands that create the functions and the index that the cases name, and the filter of `$chunk`. */
export const SETUP: readonly (readonly string[])[] = [
  ["FUNCTION", "LOAD", LIBRARY],
  ...["FT.CREATE index PREFIX 1 document: SCHEMA tag TAG", "HSET document:1 tag a", "BF.ADD filter a"].map((line) =>
    line.split(" "),
  ),
];

/** Commands that are separated by `|` are sent together, and are the case of each of them. */
const TEXT = `
  APPEND string:# a; DECR string:#; DECRBY string:# 2; DELEX string:# IFEQ 1; DELIFEQ string:# 1; DIGEST string:#
  GET string:#; GETDEL string:#; GETEX string:# EX 3600; GETRANGE string:# 0 9; GETSET string:# 2; INCR string:#
  INCRBY string:# 2; INCRBYFLOAT string:# 0.5; LCS string:# string:#b; MGET string:# string:#b; MSET new:# 1 new:#b 2
  MSETEX 2 new:# 1 new:#b 2 EX 3600; MSETNX new:# 1 new:#b 2; PSETEX new:# 3600000 1; SET new:# 1; SETEX new:# 3600 1
  SETNX new:# 1; SETRANGE string:# 1 a; STRLEN string:#; SUBSTR string:# 0 9

  BITCOUNT string:#; BITFIELD string:# INCRBY u8 0 1; BITFIELD_RO string:# GET u8 0; BITOP OR new:# string:# string:#b
  BITPOS string:# 1; GETBIT string:# 1; SETBIT string:# 1 1; PFADD hll:# b; PFCOUNT hll:#; PFMERGE new:# hll:#

  COPY hash:# new:#; DEL hash:#; DUMP hash:#; EXISTS string:#; EXPIRE string:# 3600; EXPIREAT string:# 9999999999
  EXPIRETIME string:#; MOVE hash:# 1; OBJECT ENCODING hash:#; OBJECT FREQ string:#; OBJECT IDLETIME string:#
  OBJECT REFCOUNT string:#; MEMORY USAGE hash:#; PERSIST string:#; PEXPIRE string:# 3600000
  PEXPIREAT string:# 9999999999000; PEXPIRETIME string:#; PTTL string:#
  RENAME hash:# new:#; RENAMENX hash:# new:#; RESTORE new:# 0 $dump
  RESTORE-ASKING new:# 0 $dump; SHERD.DUMP hash:# ANY; SHERD.MDUMP hash:#; SHERD.MRESTORE NX new:# $mdump
  TOUCH string:#; TTL string:#; TYPE string:#; UNLINK hash:#; SORT list:#; SORT_RO list:#

  HDEL hash:# a; HEXISTS hash:# a; HEXPIRE hash:# 3600 FIELDS 1 a; HEXPIREAT hash:# 9999999999 FIELDS 1 a
  HEXPIRETIME hash:# FIELDS 1 a; HGET hash:# a; HGETALL hash:#; HGETDEL hash:# FIELDS 1 a
  HGETEX hash:# EX 3600 FIELDS 1 a; HINCRBY hash:# a 1; HINCRBYFLOAT hash:# a 0.5; HKEYS hash:#; HLEN hash:#
  HMGET hash:# a b; HMSET hash:# a 2; HPERSIST hash:# FIELDS 1 a; HPEXPIRE hash:# 3600000 FIELDS 1 a
  HPEXPIREAT hash:# 9999999999000 FIELDS 1 a; HPEXPIRETIME hash:# FIELDS 1 a; HPTTL hash:# FIELDS 1 a
  HRANDFIELD hash:#; HSCAN hash:# 0; HSET hash:# a 2; HSETEX hash:# EX 3600 FIELDS 1 a 2; HSETNX hash:# c 3
  HSTRLEN hash:# a; HTTL hash:# FIELDS 1 a; HVALS hash:#

  BLMOVE list:# new:# LEFT RIGHT 1; BLMPOP 1 1 list:# LEFT; BLPOP list:# 1; BRPOP list:# 1; BRPOPLPUSH list:# new:# 1
  LINDEX list:# 0; LINSERT list:# BEFORE 2 4; LLEN list:#; LMOVE list:# new:# LEFT RIGHT; LMPOP 1 list:# LEFT
  LPOP list:#; LPOS list:# 2; LPUSH list:# 4; LPUSHX list:# 4; LRANGE list:# 0 -1; LREM list:# 1 2; LSET list:# 0 4
  LTRIM list:# 0 1; RPOP list:#; RPOPLPUSH list:# new:#; RPUSH list:# 4; RPUSHX list:# 4

  SADD set:# c; SCARD set:#; SDIFF set:# set:#b; SDIFFSTORE new:# set:# set:#b; SINTER set:# set:#b
  SINTERCARD 2 set:# set:#b; SINTERSTORE new:# set:# set:#b; SISMEMBER set:# a; SMEMBERS set:#; SMISMEMBER set:# a c
  SMOVE set:# new:# a; SPOP set:#; SRANDMEMBER set:#; SREM set:# a; SSCAN set:# 0; SUNION set:# set:#b
  SUNIONSTORE new:# set:# set:#b

  BZMPOP 1 1 zset:# MIN; BZPOPMAX zset:# 1; BZPOPMIN zset:# 1; ZADD zset:# 3 c; ZCARD zset:#; ZCOUNT zset:# 0 9
  ZDIFF 2 zset:# zset:#b; ZDIFFSTORE new:# 2 zset:# zset:#b; ZINCRBY zset:# 1 a; ZINTER 2 zset:# zset:#b
  ZINTERCARD 2 zset:# zset:#b; ZINTERSTORE new:# 2 zset:# zset:#b; ZLEXCOUNT zset:# - +; ZMPOP 1 zset:# MIN
  ZMSCORE zset:# a b; ZPOPMAX zset:#; ZPOPMIN zset:#; ZRANDMEMBER zset:#; ZRANGE zset:# 0 9; ZRANGEBYLEX zset:# - +
  ZRANGEBYSCORE zset:# 0 9; ZRANGESTORE new:# zset:# 0 9; ZRANK zset:# a; ZREM zset:# a; ZREMRANGEBYLEX zset:# - [a
  ZREMRANGEBYRANK zset:# 0 0; ZREMRANGEBYSCORE zset:# 0 1; ZREVRANGE zset:# 0 9; ZREVRANGEBYLEX zset:# + -
  ZREVRANGEBYSCORE zset:# 9 0; ZREVRANK zset:# a; ZSCAN zset:# 0; ZSCORE zset:# a; ZUNION 2 zset:# zset:#b
  ZUNIONSTORE new:# 2 zset:# zset:#b

  GEOADD geo:# 2 2 c; GEODIST geo:# a b; GEOHASH geo:# a; GEOPOS geo:# a; GEORADIUS geo:# 1 1 5 km
  GEORADIUS_RO geo:# 1 1 5 km; GEORADIUSBYMEMBER geo:# a 5 km; GEORADIUSBYMEMBER_RO geo:# a 5 km
  GEOSEARCH geo:# FROMMEMBER a BYRADIUS 5 km; GEOSEARCHSTORE new:# geo:# FROMMEMBER a BYRADIUS 5 km

  XACK group:# g 1-1; XACKDEL group:# g IDS 1 1-1; XADD stream:# MAXLEN 5 * a 1; XAUTOCLAIM group:# g d 0 0
  XCLAIM group:# g d 0 1-1; XDEL stream:# 1-1; XDELEX stream:# IDS 1 1-1; XGROUP CREATE stream:# g 0
  XGROUP CREATECONSUMER group:# g d; XGROUP DELCONSUMER group:# g c; XGROUP DESTROY group:# g; XGROUP SETID group:# g 0
  XINFO CONSUMERS group:# g; XINFO GROUPS group:#; XINFO STREAM stream:#; XLEN stream:#; XPENDING group:# g
  XRANGE stream:# - +; XREAD COUNT 1 STREAMS stream:# 0; XREADGROUP GROUP g c COUNT 1 STREAMS group:# >
  XREVRANGE stream:# + -; XSETID stream:# 3-1; XTRIM stream:# MAXLEN 1

  JSON.ARRAPPEND json:# $.a 3; JSON.ARRINDEX json:# $.a 2; JSON.ARRINSERT json:# $.a 0 3; JSON.ARRLEN json:# $.a
  JSON.ARRPOP json:# $.a; JSON.ARRTRIM json:# $.a 0 0; JSON.CLEAR json:# $.a; JSON.DEBUG MEMORY json:#
  JSON.DEL json:# $.n; JSON.FORGET json:# $.n; JSON.GET json:# $.n; JSON.MERGE json:# $ {"n":2}
  JSON.MGET json:# json:#b $.n; JSON.MSET json:# $.n 2 json:#b $.n 2; JSON.NUMINCRBY json:# $.n 1
  JSON.NUMMULTBY json:# $.n 2; JSON.OBJKEYS json:#; JSON.OBJLEN json:#; JSON.RESP json:#; JSON.SET json:# $.n 2
  JSON.STRAPPEND json:# $.s "b"; JSON.STRLEN json:# $.s; JSON.TOGGLE json:# $.b; JSON.TYPE json:#

  BF.ADD bloom:# b; BF.CARD bloom:#; BF.DEBUG bloom:#; BF.EXISTS bloom:# a; BF.INFO bloom:#; BF.INSERT bloom:# ITEMS b
  BF.LOADCHUNK new:# 1 $chunk; BF.MADD bloom:# b c; BF.MEXISTS bloom:# a b; BF.RESERVE new:# 0.01 100
  BF.SCANDUMP bloom:# 0

  EVAL $write 1 string:#; EVALSHA $writeSha 1 string:#; FCALL write 1 string:#
  EVAL_RO $read 1 string:#; EVALSHA_RO $readSha 1 string:#; FCALL_RO read 1 string:#
  PUBLISH news 1 | EVAL $write 1 string:#; PUBLISH news 1 | EVALSHA $writeSha 1 string:#
  PUBLISH news 1 | FCALL write 1 string:#; PUBLISH news 1 | EVAL_RO $read 1 string:#
  PUBLISH news 1 | EVALSHA_RO $readSha 1 string:#; PUBLISH news 1 | FCALL_RO read 1 string:#
  MULTI | INCR string:# | EXPIRE string:# 3600 | EXEC
  MULTI | HGETALL hash:# | EXPIRE hash:# 3600 | EXEC
  MULTI | INCR string:# | PUBLISH news 1 | EXEC
  MULTI | GET string:# | TTL string:# | EXEC
  MULTI | INCR string:# | DISCARD
  WATCH string:# | UNWATCH

  PING; ECHO a; TIME; PUBLISH news 1; SPUBLISH news 1; WAIT 1 0; WAITAOF 1 1 0
  PUBSUB CHANNELS; PUBSUB NUMPAT; PUBSUB NUMSUB news; PUBSUB SHARDCHANNELS; PUBSUB SHARDNUMSUB news
  SCRIPT EXISTS $readSha; SCRIPT LOAD $read; SCRIPT SHOW $readSha; SHERD.SCRIPTS; FUNCTION LIST; FUNCTION DUMP
  FUNCTION STATS; INFO server; LASTSAVE; LOLWUT; ROLE; CLIENT GETNAME; CLIENT GETREDIR; CLIENT ID; CLIENT INFO
  CLIENT TRACKINGINFO

  SCAN 0; DBSIZE; KEYS none; RANDOMKEY
  FT.SEARCH index *; FT.AGGREGATE index *; FT.TAGVALS index tag; FT.INFO index; FT._LIST
`;

export interface Case {
  readonly text: string;
  readonly commands: readonly (readonly string[])[];
}

export const CASES: readonly Case[] = TEXT.trim()
  .split(/\s*[;\n]\s*/)
  .map((text) => ({ text, commands: text.split(" | ").map((command) => command.split(" ")) }));
