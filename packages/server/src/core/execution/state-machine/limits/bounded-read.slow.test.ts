import fc from "fast-check";
import { expect, test } from "vitest";
import { groupId, latin1Bytes, MIB } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import {
  type CommandSpec,
  commandByName,
  mayBeLogged,
  NEEDS_COORDINATOR,
  READ_OVER_LIMITS,
  shardCommandOf,
} from "../../commands/index.ts";
import { bloomFilters } from "../../commands/testing/random-filters.ts";
import { json } from "../../commands/testing/random-json.ts";
import * as streams from "../../commands/testing/random-streams.ts";
import * as types from "../../commands/testing/random-types.ts";
import * as values from "../../commands/testing/random-values.ts";
import { shown } from "../../commands/testing/rows.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, isAdmitted, Replica } from "../testing/replica.ts";

const OVER = shown(READ_OVER_LIMITS);
/** A script finds only the keys whose names lead to the slot that `Entries` uses. */
const TAG = "{t64869}";
const LUA = { lua: testLua, shardOf: () => groupId(1), onEffect: () => undefined };

/** Two replicas of a shard, of which one has no cache. */
class Shard {
  readonly entries: Entries;
  readonly warm = new Replica(64 * MIB, {}, undefined, LUA);
  readonly cold = new Replica(0, {}, undefined, LUA);

  constructor(level?: number) {
    this.entries = new Entries().raise(level);
  }

  /** Returns the reply, on which the replicas must agree. */
  log(line: string): string {
    const position = `${this.entries.add(line).index} 0`;
    for (const replica of [this.warm, this.cold]) replica.apply(this.entries);
    expect(this.cold.replies.get(position), line).toBe(this.warm.replies.get(position));
    return this.warm.replies.get(position) as string;
  }

  /** Also counts the rows that the replica without a cache has fetched for the read. */
  readCold(line: string): { reply: string; rows: number } {
    const { keyspace } = this.cold;
    const fetch = keyspace.fetch.bind(keyspace);
    let rows = 0;
    this.cold.flush();
    keyspace.fetch = (wanted, ...others) => {
      rows += wanted.length;
      return fetch(wanted, ...others);
    };
    const reply = this.log(`logged ${line}`);
    keyspace.fetch = fetch;
    return { reply, rows };
  }
}

const FAMILIES = {
  json,
  bloomFilters,
  lists: values.lists,
  sets: values.sets,
  sortedSets: values.sortedSets,
  hashes: values.hashes,
  geo: types.geo,
  sorting: types.sorting,
  hyperloglogs: types.hyperloglogs,
  streams: streams.streams,
  groups: streams.groupsOfConsumers,
};

test.each(Object.entries(FAMILIES))("a logged read of %s replies as an ordinary one, or has no effect", (_, family) => {
  const shard = new Shard();
  const samples = fc.sample(family as fc.Arbitrary<readonly unknown[]>, { seed: 1, numRuns: scaled(300) });
  const commands = samples.flatMap((sample) => (Array.isArray(sample[0]) ? sample : [sample])) as string[][];
  let compared = 0;
  for (const command of commands.slice(0, scaled(600))) {
    const [name, ...args] = command.map(latin1Bytes);
    const spec = shardCommandOf(commandByName(name as Uint8Array) as CommandSpec, args);
    if (spec.opcode === 0 || !isAdmitted(command)) continue;
    const line = command.join(" ");
    if (!mayBeLogged(spec, args)) {
      if (spec.flags.includes("write")) shard.log(line);
      continue;
    }
    const [logged, ordinary] = [shard.log(`logged ${line}`), shard.warm.read(line)];
    if (logged === OVER) expect(ordinary, line).toMatch(/^\(error\) ERR/);
    else if (!/rand/.test(spec.name)) expect(logged, line).toBe(ordinary);
    compared += 1;
  }
  expect(compared).toBeGreaterThan(10);
});

function withLargeValues(): Shard {
  const shard = new Shard();
  const wide = "x".repeat(200);
  for (let part = 0; part < 10; part += 1) {
    const names = Array.from({ length: 4_000 }, (_, at) => `${part}:${at}`);
    shard.log(`hset ${TAG}hash ${names.map((name) => `${name} ${wide}`).join(" ")}`);
    shard.log(`rpush ${TAG}list ${names.map((name) => name + wide).join(" ")}`);
  }
  shard.log(`set string ${"x".repeat(7 * MIB)}`);
  shard.log("sadd set a b");
  return shard;
}

test("a large read stops early on a replica without a cache, and a small read of the same key succeeds", () => {
  const shard = withLargeValues();
  const script = (call: string): string => `eval_ro return(#redis.call(${call})) 0`;
  const large = [
    `hgetall ${TAG}hash`,
    `hkeys ${TAG}hash`,
    `dump ${TAG}hash`,
    `lrange ${TAG}list 0 -1`,
    `lpos ${TAG}list none`,
    `sort_ro ${TAG}list alpha limit 0 1`,
    `hrandfield ${TAG}hash 30000`,
    `hscan ${TAG}hash 0 match none count 100000`,
    "bitcount string",
    "digest string",
    "get string",
    "srandmember set -100000000",
    script(`'hgetall','${TAG}hash'`),
  ];
  for (const line of large) {
    const { reply, rows } = shard.readCold(line);
    expect(reply, line).toBe(OVER);
    // The hash has over 13,000 pages. A bounded read has 512 lookups, and may read as much ahead.
    expect(rows, line).toBeLessThanOrEqual(1_024);
  }
  for (const line of [
    `hstrlen ${TAG}hash 5:5`,
    `lrange ${TAG}list 20000 20009`,
    "getrange string 5 9",
    script(`'lrange','${TAG}list',0,9`),
  ])
    expect(shard.readCold(line).reply).toBe(shard.warm.read(line));
});

test.each([
  ["runs for long", "for\tat=1,1e6\tdo\tend\treturn(1)"],
  ["asks for an idle time", `return(redis.pcall('object','idletime','${TAG}'))`],
  ["lists the keys", "return(redis.pcall('keys','*'))"],
  ["scans the keys", "return(redis.pcall('scan',0))"],
])("a logged script that %s is repeated as an ordinary read", (_, script) => {
  const shard = new Shard();
  shard.log(`set ${TAG} v`);
  expect(shard.log(`logged eval_ro ${script} 0`)).toBe(OVER);
});

test("a limit that a script reaches only by guessing a row that is not in memory does not count", () => {
  const shard = new Shard();
  shard.log(`set ${TAG} v`);
  const script = `return(redis.call('get','${TAG}')=='v'and(1)or(redis.call('keys','*')))`;
  const { reply, rows } = shard.readCold(`eval_ro ${script} 0`);
  expect([reply, rows > 0]).toEqual(["1", true]);
});

test("a logged script caches its text, and does not depend on the texts that only one replica has", () => {
  const shard = new Shard();
  const sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
  const byHash = `logged evalsha_ro ${sha} 0`;
  shard.warm.apply(shard.entries);
  const text = latin1Bytes("return 1");
  const spec = commandByName(latin1Bytes("eval_ro")) as CommandSpec;
  shard.warm.machine.reads.run(spec, 3 as never, [text, latin1Bytes("0")], 0, Number.POSITIVE_INFINITY, 1);
  expect([shard.warm.read(`evalsha_ro ${sha} 0`), shard.log(byHash)]).toEqual(["1", OVER]);
  const tabbed = shard.log("logged eval_ro return(redis.sha1hex(ARGV[1])) 0 return(redis.sha1hex(ARGV[1]))");
  expect(shard.log(`logged evalsha_ro ${tabbed.replaceAll('"', "")} 0 x`)).not.toBe(OVER);
});

test("below level 9, a large logged read is escalated with the old reply", () => {
  const shard = new Shard(8);
  shard.log(`set k ${"x".repeat(100_000)}`);
  expect(shard.log("logged get k")).toBe(shown(NEEDS_COORDINATOR));
});
