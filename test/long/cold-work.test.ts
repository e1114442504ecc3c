/** Each command with many keys or elements needs bounded work and few waits on cold rows. */
import { describe, expect, test } from "vitest";
import { groupId, latin1Bytes } from "../../packages/server/src/core/base/index.ts";
import { WorkMeter } from "../../packages/server/src/core/execution/admission/index.ts";
import {
  type CommandSpec,
  commandByName,
  commandsByOpcode,
  shardCommandOf,
} from "../../packages/server/src/core/execution/commands/index.ts";
import { testLua } from "../../packages/server/src/core/execution/scripting/testing/lua.ts";
import { Entries, Replica } from "../../packages/server/src/core/execution/state-machine/testing/replica.ts";
import type { ShardLimits } from "../../packages/server/src/core/execution/state-machine/types.ts";

const ELEMENTS = 1_500;
/** A cold command may do this many times the work of a warm one, plus the work that it may waste before it waits. */
const FACTOR_MAX = 6;
const SLACK_BYTES = 1024 * 1024;
/** Without blocking reads, a cold command may wait this often for the engine. It reads hundreds of rows. */
const WAITS_MAX = 40;
const NO_BLOCKING_READS: ShardLimits = { blockingReadsFromWorkBytes: Number.POSITIVE_INFINITY };

const all = Array.from({ length: ELEMENTS }, (_, at) => at);
/** These are spread over all pages, in an order that no read-ahead predicts. */
const some = all.filter((at) => at % 5 === 0).map((at) => (at * 7_919) % ELEMENTS);
const few = all.slice(0, 60);
const text = (at: number): string => String(at).padEnd(300, "x");
const each = (numbers: readonly number[], word: (at: number) => string): string => numbers.map(word).join(" ");
/**
 * A line is split at spaces, and Lua takes tabs for spaces. The hash tag of all keys belongs to the test replica's
 * slot.
 */
const script = (source: string, name = "eval"): string => `${name} ${source.replaceAll(" ", "\t")} 1 {ccg}`;

class CountingMeter extends WorkMeter {
  bytes = 0;

  override add(bytes: number): void {
    this.bytes += bytes;
  }
}

/** A replica that counts the work of all runs of its commands. A cold one keeps nothing in memory between commands. */
class Shard {
  readonly #log = new Entries().raise();
  readonly #meter = new CountingMeter();
  readonly #replica: Replica;
  readonly #isCold: boolean;

  constructor(fill: readonly string[], isCold: boolean, limits: ShardLimits = {}) {
    const dependencies = {
      lua: testLua,
      shardOf: () => groupId(1),
      onEffect: () => undefined,
      meter: this.#meter,
    };
    this.#isCold = isCold;
    this.#replica = new Replica(isCold ? 0 : 1 << 30, { clockCheckBytes: 1 << 20, ...limits }, 16_384, dependencies);
    for (let at = 0; at < fill.length; at += 1_000) this.#log.add(...fill.slice(at, at + 1_000));
    this.#replica.apply(this.#log);
  }

  run(line: string, way: "read" | "write"): { readonly reply: string; readonly work: number; readonly waits: number } {
    if (this.#isCold) this.#replica.flush();
    this.#meter.bytes = 0;
    this.#replica.waits = 0;
    const reply = way === "read" ? this.#replica.read(line) : this.#write(line);
    return { reply, work: this.#meter.bytes, waits: this.#replica.waits };
  }

  #write(line: string): string {
    const { index } = this.#log.add(line);
    this.#replica.apply(this.#log);
    return this.#replica.replies.get(`${index} 0`) as string;
  }
}

const keys = each(some, (at) => `{ccg}s${at}`);
const pairs = each(some, (at) => `{ccg}s${at} ${at}`);
const fields = each(some, (at) => `f${at}`);
const namedFields = `fields ${some.length} ${fields}`;
const fieldPairs = each(some, (at) => `f${at} ${text(at + 1)}`);
const members = each(some, text);
const ids = each(some, (at) => `${at + 1}-0`);
const manyKeys = each(few, (at) => `{ccg}c${at}`);
const counted = `${few.length} ${manyKeys}`;
/** Each of these collections has several pages. */
const manyCollections = (fill: (at: number) => string): string[] =>
  few.map((key) => fill(key).replace(" ", ` {ccg}c${key} `));
const part = (key: number): number[] => all.slice(key, key + 40);

const ZADD = `zadd {ccg}k ${each(some, (at) => `${(at * 31) % ELEMENTS} ${text(at)}`)}`;
const SUM = script(
  "local sum = 0 for _, id in ipairs(redis.call('LRANGE', '{ccg}ids', 0, -1)) do sum = sum + redis.call('HGET', id, 'n') end return sum",
);

/** Each key is found in the previous row, so only blocking reads help. */
const CHAIN = "local key, n = '{ccg}h0', 0 while key do key = redis.call('HGET', key, 'next') n = n + 1 end return n";
const isChain = (line: string): boolean => line.includes(CHAIN.replaceAll(" ", "\t"));

const FAMILIES: Record<string, { readonly fill: readonly string[]; readonly commands: readonly string[] }> = {
  strings: {
    fill: [...all.map((at) => `set {ccg}s${at} ${at} px 999999`), `set {ccg}bits ${"x".repeat(9_000)}`],
    commands: [
      ...["mget", "exists", "touch", "bitop or {ccg}to", "del", "unlink"].flatMap((name) => [
        `mset ${pairs}`,
        `${name} ${keys}`,
      ]),
      `msetnx ${pairs}`,
      `sherd.mdump ${each(few, (at) => `{ccg}s${at}`)}`,
      `sherd.mrestore replace ${each(few, (at) => `{ccg}s${at} ${"\0".repeat(9)}${at}`)}`,
      `msetex ${some.length} ${pairs} keepttl`,
      `bitfield {ccg}bits ${each(some, (at) => `incrby u8 #${at * 5} 1`)}`,
      `bitfield_ro {ccg}bits ${each(some, (at) => `get u8 #${at * 5}`)}`,
      `exec ${some.map((at) => `incr {ccg}s${at}`).join(" ; ")}`,
    ],
  },
  "strings with pages": {
    fill: [`set {ccg}k ${"\0".repeat(1_100_000)}1`, "set {ccg}a abc", "set {ccg}b abd"],
    commands: [
      ...["get", "bitcount", "digest", "dump", "sherd.dump", "memory usage"].map((name) => `${name} {ccg}k`),
      ...["getrange", "substr"].map((name) => `${name} {ccg}k 5 -5`),
      "bitpos {ccg}k 1",
      "lcs {ccg}a {ccg}b",
      "delex {ccg}k ifdeq 0123456789abcdef",
      "bitop not {ccg}to {ccg}k",
      "rename {ccg}to {ccg}renamed",
      "renamenx {ccg}renamed {ccg}to",
      "move {ccg}to 1",
      "set {ccg}k short get",
    ],
  },
  hashes: {
    fill: [`hset {ccg}k ${each(all, (at) => `f${at} ${text(at)}`)}`],
    commands: [
      ...["hexpire {ccg}k 900", "hpexpire {ccg}k 800000", "hexpireat {ccg}k 700", "hpexpireat {ccg}k 600000"].map(
        (start) => `${start} ${namedFields}`,
      ),
      ...["httl", "hpttl", "hexpiretime", "hpexpiretime", "hpersist"].map((name) => `${name} {ccg}k ${namedFields}`),
      `hgetex {ccg}k ex 100 ${namedFields}`,
      `hsetex {ccg}k ex 200 fields ${some.length} ${fieldPairs}`,
      `hmget {ccg}k ${fields}`,
      ...["hgetall", "hkeys", "hvals"].map((name) => `${name} {ccg}k`),
      "hscan {ccg}k 0 count 1000",
      "hscan {ccg}k 0 count 1000 match *77",
      "hrandfield {ccg}k -300 withvalues",
      "hrandfield {ccg}k 300",
      ...["0", "300"].map((samples) => `memory usage {ccg}k samples ${samples}`),
      "dump {ccg}k",
      `hgetdel {ccg}k ${namedFields}`,
      `hset {ccg}k ${fieldPairs}`,
      `hdel {ccg}k ${fields}`,
      `hmset {ccg}k ${fieldPairs}`,
      `exec ${some.map((at) => `hset {ccg}k f${at} ${text(at)}`).join(" ; ")}`,
      "copy {ccg}k {ccg}copy",
    ],
  },
  sets: {
    fill: [`sadd {ccg}k ${each(all, text)}`, ...manyCollections((key) => `sadd ${each([0, ...part(key)], text)}`)],
    commands: [
      ...["smismember", "srem", "sadd"].map((name) => `${name} {ccg}k ${members}`),
      ...["sunion", "sinter", "sdiff"].flatMap((name) => [
        `${name} {ccg}k ${manyKeys}`,
        `${name}store {ccg}to {ccg}k ${manyKeys}`,
      ]),
      `sintercard ${counted}`,
      "smembers {ccg}k",
      "sscan {ccg}k 0 count 1000",
      "srandmember {ccg}k -300",
      "spop {ccg}k 300",
    ],
  },
  "sorted sets": {
    fill: [
      `zadd {ccg}k ${each(all, (at) => `${at} ${text(at)}`)}`,
      ...manyCollections((key) => `zadd ${each([0, ...part(key)], (at) => `${at} ${text(at)}`)}`),
    ],
    commands: [
      ZADD,
      ...["zmscore", "zrem"].map((name) => `${name} {ccg}k ${members}`),
      ZADD,
      ...["zunion", "zinter", "zdiff"].flatMap((name) => [`${name} ${counted}`, `${name}store {ccg}to ${counted}`]),
      `zintercard ${counted}`,
      ...["zrange", "zrevrange"].map((name) => `${name} {ccg}k 0 -1`),
      "zrangebyscore {ccg}k -inf +inf",
      "zrevrangebyscore {ccg}k +inf -inf",
      ...["zrangebylex", "zlexcount"].map((name) => `${name} {ccg}k [1 [2`),
      "zrevrangebylex {ccg}k [2 [1",
      "zrangestore {ccg}to {ccg}k 0 -1",
      "zremrangebylex {ccg}to [1 [2",
      "zrangestore {ccg}to {ccg}k +inf -inf byscore rev",
      "zscan {ccg}k 0 count 1000",
      "zrandmember {ccg}k -300",
      `exec ${some.map((at) => `zincrby {ccg}k 700 ${text(at)}`).join(" ; ")}`,

      "zpopmin {ccg}k 200",
      "zpopmax {ccg}k 200",
      "zremrangebyrank {ccg}k 100 300",
      "zremrangebyscore {ccg}k 700 900",
      `zmpop ${counted} min count 30`,
      `bzmpop 0 ${counted} max count 30`,
      ...["bzpopmin", "bzpopmax"].map((name) => `${name} ${manyKeys} 0`),
    ],
  },
  lists: {
    fill: [`rpush {ccg}k ${each(all, text)}`, ...manyCollections((key) => `rpush ${each(part(key), text)}`)],
    commands: [
      ...["lpush", "rpush", "lpushx", "rpushx"].map((name) => `${name} {ccg}k ${members}`),
      "lrange {ccg}k 0 -1",
      `lpos {ccg}k ${text(0)} count 0`,
      `linsert {ccg}k before ${text(1_499)} new`,
      `lrem {ccg}k 0 ${text(5)}`,
      `lrem {ccg}k -9 ${text(10)}`,
      "lpop {ccg}k 400",
      "rpop {ccg}k 400",
      "ltrim {ccg}k 300 -300",
      `lmpop ${counted} left count 30`,
      `blmpop 0 ${counted} right count 30`,
      ...["blpop", "brpop"].map((name) => `${name} ${manyKeys} 0`),
    ],
  },
  streams: {
    fill: [
      ...all.map((at) => `xadd {ccg}k ${at + 1}-0 f ${text(at)}`),
      "xgroup create {ccg}k g 0",
      ...few.flatMap((key) => [
        ...part(0)
          .slice(0, 20)
          .map((at) => `xadd {ccg}c${key} ${at + 1}-0 f ${text(at)}`),
        `xgroup create {ccg}c${key} g 0`,
      ]),
    ],
    commands: [
      `xadd {ccg}k 9999-0 ${fieldPairs}`,

      "xrange {ccg}k - +",
      "xrevrange {ccg}k + -",
      "xreadgroup group g c streams {ccg}k >",
      "xpending {ccg}k g - + 1000",
      "xpending {ccg}k g - + 1000 c",
      "xpending {ccg}k g idle 999999 - + 10",
      "xinfo stream {ccg}k full count 0",
      "xreadgroup group g c streams {ccg}k 0",
      "xgroup setid {ccg}k g 0",
      "xreadgroup group g b streams {ccg}k >",
      "copy {ccg}k {ccg}copy",
      "xgroup delconsumer {ccg}copy g b",
      "copy {ccg}k {ccg}copy replace",
      "xadd {ccg}copy delref maxlen 5 * f v",
      "copy {ccg}k {ccg}copy replace",
      `xack {ccg}copy g ${each(all.slice(0, 750), (at) => `${2 * at + 1}-0`)}`,
      "xtrim {ccg}copy maxlen 5 acked",
      "xgroup destroy {ccg}copy g",
      `xread streams ${manyKeys} ${each(few, () => "0")}`,
      `xreadgroup group g c streams ${manyKeys} ${each(few, () => ">")}`,
      "xreadgroup group g f count 500 claim 0 streams {ccg}k >",
      `xclaim {ccg}k g d 0 ${ids}`,
      "xautoclaim {ccg}k g e 0 0 count 500",
      `xack {ccg}k g ${ids}`,
      `xackdel {ccg}k g acked ids ${some.length} ${each(some, (at) => `${at + 2}-0`)}`,
      `xdelex {ccg}k delref ids ${some.length} ${each(some, (at) => `${at + 3}-0`)}`,
      "xtrim {ccg}k maxlen 800 acked",
      "xtrim {ccg}k maxlen 500 delref",
      `xdel {ccg}k ${ids}`,
      "xtrim {ccg}k maxlen 100",
      "xreadgroup group g f count 1 claim 0 streams {ccg}k >",
    ],
  },
  "streams with many consumers and groups": {
    fill: [
      ...all.map((at) => `xadd {ccg}k ${at + 1}-0 f v`),
      "xgroup create {ccg}k g 0",
      ...all.map((at) => `xreadgroup group g consumer-${(at * 7_919) % ELEMENTS} count 1 streams {ccg}k >`),
      ...some.flatMap((at) => [`xgroup create {ccg}k g${at} 0`, `xreadgroup group g${at} c count 3 streams {ccg}k >`]),
    ],
    commands: [
      "xpending {ccg}k g",
      "xpending {ccg}k g - + 2000",
      "xinfo consumers {ccg}k g",
      "xinfo groups {ccg}k",
      "xinfo stream {ccg}k full",
      "xdelex {ccg}k delref ids 1 1-0",
      "xtrim {ccg}k minid 4 acked",
      "xtrim {ccg}k minid 4 delref",
    ],
  },
  "JSON documents with chunks": {
    fill: [
      `json.set {ccg}k $ [${all.map((at) => `{"n":${at},"b":true,"a":[1],"o":{"x":1},"s":"${text(at).repeat(3)}"}`).join()}]`,
    ],
    commands: [
      "json.get {ccg}k",
      "json.get {ccg}k $[?(@.n==1400)]",
      ...["json.resp", "json.debug memory"].map((name) => `${name} {ccg}k $..o`),
      ...["type", "objkeys", "objlen"].map((name) => `json.${name} {ccg}k $[*].o`),
      ...["arrlen", "arrpop"].map((name) => `json.${name} {ccg}k $[*].a`),
      "json.strlen {ccg}k $..s",
      "json.arrindex {ccg}k $ 5",
      ...["numincrby", "nummultby"].map((name) => `json.${name} {ccg}k $[*].n 2`),
      "json.toggle {ccg}k $..b",
      'json.strappend {ccg}k $..s "y"',
      "json.set {ccg}k $[*].n 1",
      'json.merge {ccg}k $[*].o {"y":2}',
      "json.clear {ccg}k $..o",
      "json.del {ccg}k $..a",
      "json.forget {ccg}k $..b",
      "json.arrtrim {ccg}k $ 5 -5",
    ],
  },
  "JSON documents": {
    fill: [...some.map((at) => `json.set {ccg}s${at} $ [${at}]`), `json.set {ccg}k $ ["${"x".repeat(1_100_000)}",1]`],
    commands: [
      `json.mset ${each(some, (at) => `{ccg}s${at} $[0] 1`)}`,
      `json.mget ${keys} {ccg}k $[-1]`,
      "json.arrappend {ccg}k $ 2 3",
      "json.arrinsert {ccg}k $ 1 4 5",
      "json.get {ccg}k $[1] $[-1]",
    ],
  },
  "Bloom filters": {
    fill: [`bf.insert {ccg}k capacity 500 expansion 1000 items ${each(all, text)}`],
    commands: [
      `bf.mexists {ccg}k ${members}`,
      "bf.scandump {ccg}k 1",
      `bf.madd {ccg}k ${some.join(" ")}`,
      `bf.insert {ccg}k items ${all.join(" ")}`,
    ],
  },
  "HyperLogLogs, geospatial indexes and SORT": {
    fill: [
      ...manyCollections((key) => `pfadd ${part(key).join(" ")}`),
      `geoadd {ccg}k ${each(all, (at) => `${at / 500} ${(at % 40) / 20} ${text(at)}`)}`,
      `rpush {ccg}ids ${some.join(" ")}`,
      ...some.flatMap((at) => [`set {ccg}w${at} ${at % 7}`, `hset {ccg}h${at} f ${text(at)}`]),
    ],
    commands: [
      `pfadd {ccg}c0 ${members}`,
      `pfcount ${manyKeys}`,
      `pfmerge ${manyKeys}`,
      `geoadd {ccg}k ${each(some, (at) => `${at / 600} 1 ${text(at)}`)}`,
      ...["geopos", "geohash"].map((name) => `${name} {ccg}k ${members}`),
      "geosearch {ccg}k fromlonlat 1 1 byradius 100 km",
      ...["georadius", "georadius_ro"].map((name) => `${name} {ccg}k 1 1 100 km`),
      ...["georadiusbymember", "georadiusbymember_ro"].map((name) => `${name} {ccg}k ${text(700)} 100 km asc`),
      "geosearchstore {ccg}to {ccg}k bypolygon 3 0 0 3 0 3 2 storedist",
      "sort {ccg}ids by {ccg}w* get {ccg}h*->f store {ccg}to",
      "sort_ro {ccg}ids by {ccg}h*->f alpha get {ccg}w*",
      "sort_ro {ccg}k alpha desc",
    ],
  },
  scripts: {
    fill: [
      `rpush {ccg}ids ${each(all, (at) => `{ccg}h${at}`)}`,
      ...all.map((at) => `hset {ccg}h${at} n ${at} next {ccg}h${at + 1}`),
      `hset {ccg}k ${each(all, (at) => `f${at} ${text(at)}`)}`,
      `zadd {ccg}z ${each(all, (at) => `${at} ${text(at)}`)}`,
    ],
    commands: [
      SUM,
      ...["eval", "eval_ro"].flatMap((name) => [
        script("local n = 0 for i = 0, 1499 do n = n + #redis.call('HGET', '{ccg}k', 'f' .. i) end return n", name),
        script(CHAIN, name),
      ]),
      script(
        "for i, m in ipairs(redis.call('ZRANGE', '{ccg}z', 0, 299)) do assert(redis.call('ZADD', '{ccg}z', i * 77 % 1500, m)) end return 1",
      ),
      `exec set {ccg}a 1 ; ${SUM} ; ${SUM}`,
      script("local n = 0 for i = 1, 50 do n = n + #redis.call('SCAN', 16384 - i, 'TYPE', 'hash')[2] end return n"),
      script("for i = 1, 50 do redis.call('RANDOMKEY') redis.call('KEYS', '*7') end return redis.call('DBSIZE')"),
    ],
  },
};

function specOf(line: string): CommandSpec {
  const [name = "", ...args] = line.split(" ", 2);
  return shardCommandOf(commandByName(latin1Bytes(name)) as CommandSpec, args.map(latin1Bytes));
}

describe("a command on cold rows gives the same reply as on warm ones, for a bounded multiple of the work and few waits", () => {
  test.each(Object.entries(FAMILIES))("%s", (_, { fill, commands }) => {
    const [cold, warm] = [new Shard(fill, true), new Shard(fill, false)];
    const neverBlocking = new Shard(fill, true, NO_BLOCKING_READS);
    for (const line of commands) {
      const way = specOf(line).flags.includes("readonly") ? "read" : "write";
      const [found, expected] = [cold.run(line, way), warm.run(line, way)];
      const name = line.slice(0, 60);
      expect.soft(expected.reply.slice(0, 200), name).not.toMatch(/\(error\)/);
      expect(found.reply === expected.reply, name).toBe(true);
      expect.soft(found.work, name).toBeLessThanOrEqual(FACTOR_MAX * expected.work + SLACK_BYTES);
      if (isChain(line)) continue;
      const { reply, waits } = neverBlocking.run(line, way);
      expect(reply === expected.reply, name).toBe(true);
      expect.soft(waits, name).toBeLessThanOrEqual(WAITS_MAX);
    }
  });
});

test("every command that takes many keys or elements, or may be long, is compared", () => {
  const compared = new Set(
    Object.values(FAMILIES).flatMap(({ commands }) => commands.map((line) => specOf(line).name)),
  );
  // These run the same code as EVAL and EVAL_RO.
  for (const name of ["evalsha", "evalsha_ro", "fcall", "fcall_ro"]) compared.add(name);
  // It reads no page of the value that it replaces.
  compared.add("restore");
  const mayBeLong = ({ duration }: CommandSpec): boolean => duration === "long" || typeof duration === "function";
  const wanted = commandsByOpcode.filter(
    (spec) => spec.family !== "internal" && (spec.syntax.includes("...") || mayBeLong(spec)),
  );
  expect(wanted.length).toBeGreaterThan(150);
  expect(wanted.map(({ name }) => name).filter((name) => !compared.has(name))).toEqual([]);
});

test("without blocking reads, a chain of dependent keys exceeds the bound", () => {
  const fill = all.slice(0, 150).map((at) => `set {ccg}s${at} {ccg}s${at + 1}`);
  const line = script("local key = '{ccg}s0' while key do key = redis.call('GET', key) end");
  const cold = new Shard(fill, true, NO_BLOCKING_READS).run(line, "write");
  expect(cold.work).toBeGreaterThan(FACTOR_MAX * new Shard(fill, false).run(line, "write").work + SLACK_BYTES);
});
