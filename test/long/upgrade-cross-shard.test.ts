/**
 * A cluster upgraded from 0.2.0, with large collections, gives the replies of Redis to requests over several shards
 * (needs npm).
 *
 * Its shards hash members with different seeds, so a collection that moves or is merged must be ordered again.
 */

import { RespError, type RespValue } from "@sherd/client/protocol";
import { sherd } from "@sherd/testkit";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { Asker, RedisOracle, redisVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { coordinated } from "../harness/coordinated.ts";
import { keysOfShards } from "../harness/load.ts";
import { historyHasRelease, releasedSherd } from "../harness/released.ts";
import { expectEqualReplicas } from "../harness/verify.ts";

type Command = string[];
const TYPES = ["set", "hash", "zset", "list", "string"] as const;
type Type = (typeof TYPES)[number];

const SHARDS = 5;
/** The elements of the first collections in each shard. The last one fits into a single page. */
const SIZES = [2_000, 1_200, 600, 300, 8];
const MEMBERS = Array.from({ length: 2_100 }, (_, at) => `member-${at}`);
const STEPS = 600;
const STEPS_PER_PIPELINE = 6;

/** Each type has two keys in each shard. The `sources` are only read, so that large values of 0.2.0 stay in use. */
interface Keys {
  readonly sources: Record<Type, string[]>;
  readonly targets: Record<Type, string[]>;
}

function keysIn(tags: readonly string[]): Keys {
  const named = (role: string) =>
    Object.fromEntries(TYPES.map((type) => [type, tags.map((tag) => `${role}:${type}:{${tag}}`)])) as Keys["sources"];
  return { sources: named("source"), targets: named("target") };
}

/** Returns the commands that create the keys. The collections overlap in part. */
function filling(keys: Keys["sources"], shift: number): Command[] {
  return SIZES.flatMap((_, shard) => {
    const members = MEMBERS.slice(20 * shard).slice(0, SIZES[(shard + shift) % SHARDS]);
    const key = (type: Type) => keys[type][shard] as string;
    return [
      ["sadd", key("set"), ...members],
      ["hset", key("hash"), ...members.flatMap((member, at) => [member, `${at}`])],
      ["zadd", key("zset"), ...members.flatMap((member, at) => [`${at % 97}`, member])],
      ["rpush", key("list"), ...members],
      ["set", key("string"), members.join()],
    ];
  });
}

const MOVE_FIELD = `local value = redis.call('hget', KEYS[1], ARGV[1]) or 'none'
  return {redis.call('hdel', KEYS[1], ARGV[1]), redis.call('hset', KEYS[2], ARGV[1], value), value}`;
const COUNT_COMMON = `local count = 0
  for _, member in ipairs(redis.call('smembers', KEYS[1])) do count = count + redis.call('hexists', KEYS[2], member) end
  return count`;
const RENAME_AND_ADD = `redis.call('rename', KEYS[1], KEYS[2])
  return {redis.call('sadd', KEYS[2], ARGV[1]), redis.call('scard', KEYS[2])}`;

function commandsOn({ sources, targets }: Keys): fc.Arbitrary<Command> {
  const of = (...words: (string | fc.Arbitrary<string>)[]): fc.Arbitrary<Command> =>
    fc.tuple(...words.map((word) => (typeof word === "string" ? fc.constant(word) : word)));
  const target = (type: Type) => fc.constantFrom(...targets[type]);
  const any = (...types: Type[]) => fc.constantFrom(...types.flatMap((type) => [...sources[type], ...targets[type]]));
  const [set, hash, scored, string] = [any("set"), any("hash"), any("zset", "set"), any("string")];
  const member = fc.nat(400).map((at) => MEMBERS[at] as string);
  const [union, sortedUnion] = [fc.constantFrom("sunion", "sinter", "sdiff"), fc.constantFrom("zunion", "zinter")];
  const storing = (name: fc.Arbitrary<string>) => name.map((text) => `${text}store`);
  return fc.oneof(
    ...TYPES.map((type) => of("copy", any(type), target(type), "replace")),
    ...TYPES.map((type) => of(fc.constantFrom("rename", "renamenx"), target(type), target(type))),
    of(union, set, set),
    of(storing(union), target("set"), set, set),
    of(storing(union), target("set"), set, set, set),
    of("sintercard", "2", set, set),
    of("smove", target("set"), target("set"), member),
    of(fc.constantFrom("sadd", "srem", "smismember"), target("set"), member, member, member),
    of(sortedUnion, "2", scored, scored, "withscores"),
    of(storing(sortedUnion), target("zset"), "2", scored, scored, "weights", "2", "1", "aggregate", "max"),
    of("zdiff", "2", scored, scored),
    of("zdiffstore", target("zset"), "2", scored, scored),
    of("zintercard", "2", scored, scored),
    of("zrangestore", target("zset"), any("zset"), "3", "-3"),
    of("zmpop", "2", target("zset"), target("zset"), "min", "count", "40"),
    of("zincrby", target("zset"), "1", member),
    of(fc.constantFrom("hset", "hdel", "hmget"), target("hash"), member, member),
    of("lmove", target("list"), target("list"), "left", "right"),
    of("mset", target("string"), member, target("string"), member),
    of("mget", string, string),
    of("exists", set, hash, string),
    of("eval", MOVE_FIELD, "2", target("hash"), target("hash"), member),
    of("eval", COUNT_COMMON, "2", set, hash),
    of("eval", RENAME_AND_ADD, "2", target("set"), target("set"), member),
  );
}

/** Returns commands that list each key's elements, and look each possible member up by its hash. */
function probesOf({ set, hash, zset, list, string }: Keys["targets"]): Command[] {
  return [
    ...set.flatMap((key) => [
      ["smembers", key],
      ["smismember", key, ...MEMBERS],
    ]),
    ...hash.flatMap((key) => [
      ["hkeys", key],
      ["hmget", key, ...MEMBERS],
    ]),
    ...zset.flatMap((key) => [
      ["zrange", key, "0", "-1", "withscores"],
      ["zmscore", key, ...MEMBERS],
    ]),
    ...list.map((key) => ["lrange", key, "0", "-1"]),
    ["mget", ...string],
  ];
}

const UNORDERED = new Set(["sunion", "sinter", "sdiff", "smembers", "hkeys"]);

function shown(value: RespValue, name = ""): string {
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString()}"`;
  if (value instanceof RespError) return `(error) ${value.message}`;
  if (!Array.isArray(value)) return typeof value === "object" ? JSON.stringify(value) : String(value);
  const items = value.map((item) => shown(item));
  return `[${(UNORDERED.has(name) ? items.sort() : items).join(" ")}]`;
}

/** Runs a step, which is a transaction if it has several commands, and returns the reply to each command. */
async function repliesTo(asker: Asker, step: readonly Command[]): Promise<string[]> {
  const sent = step.length === 1 ? step : [["multi"], ...step, ["exec"]];
  const last = (await Promise.all(sent.map((command) => asker.value(command)))).at(-1) as RespValue;
  const replies = step.length > 1 && Array.isArray(last) ? last : [last];
  return replies.map((reply, at) => shown(reply, step[at]?.[0]));
}

async function expectSame(ours: Asker, theirs: Asker, steps: readonly Command[][]): Promise<void> {
  const ask = (asker: Asker) => Promise.all(steps.map((step) => repliesTo(asker, step)));
  const [mine, expected] = await Promise.all([ask(ours), ask(theirs)]);
  for (const [at, step] of steps.entries()) {
    expect(mine[at], step.map((command) => command.slice(0, 8).join(" ")).join(" ; ")).toEqual(expected[at]);
  }
}

async function expectAtomicByDefault(cluster: TestCluster, ours: Asker, tags: readonly string[]): Promise<void> {
  const setting = "atomic-multi-key-commands";
  const mset = ["mset", ...tags.flatMap((tag) => [tag, "x"])];
  await expect.poll(() => ours.ask(["config", "get", setting]), { timeout: 30_000 }).toBe(`["${setting}" "yes"]`);
  expect(await coordinated(cluster)).toBe(0);
  expect(await ours.ask(mset)).toBe("OK");
  await expect.poll(() => coordinated(cluster), { timeout: 30_000 }).toBe(1);
}

test("an upgraded cluster gives Redis' replies over several shards", { timeout: 900_000 }, async ({ skip }) => {
  if (!(await historyHasRelease())) skip("not run: this clone has no history");
  if (redisVersion() === undefined) skip("not run: there is no redis-server");
  let cli: string | undefined = await releasedSherd("0.2.0");
  const cluster = await TestCluster.start({ shards: SHARDS, cli: () => cli });
  const redis = await RedisOracle.start();
  onTestFinished(() => redis.stop());
  const { host, respPort: port, httpPort } = cluster.node("node-1");
  const tags = keysOfShards(cluster.file, 1).map(({ key }) => key);
  const keys = keysIn(tags);
  const alone = (commands: Command[]) => commands.map((command) => [command]);

  const old = await Asker.connect({ host, port });
  for (const command of [...filling(keys.sources, 0), ...filling(keys.targets, 2)]) {
    await expectSame(old, redis.asker, [[command]]);
  }
  const orderIn = async (tag: string): Promise<string> => {
    await old.ask(["sadd", `order:{${tag}}`, ...MEMBERS.slice(0, 50)]);
    return await old.ask(["smembers", `order:{${tag}}`]);
  };
  expect(new Set(await Promise.all(tags.map(orderIn))).size, "the orders of members").toBe(SHARDS);
  old.close();

  await Promise.all(cluster.names.map((name) => cluster.terminate(name)));
  cli = undefined;
  await cluster.startAll();
  const finished = await sherd("cluster", "upgrade", "--finish", "--http-port", `${httpPort}`);
  expect(finished, finished.output).toMatchObject({ code: 0 });
  await expectEqualReplicas(cluster);
  const ours = await Asker.connect({ host, port });
  onTestFinished(() => ours.close());
  await expectAtomicByDefault(cluster, ours, tags);

  const steps = fc.sample(fc.array(commandsOn(keys), { minLength: 1, maxLength: 3 }), STEPS);
  for (let at = 0; at < STEPS; at += STEPS_PER_PIPELINE) {
    await expectSame(ours, redis.asker, steps.slice(at, at + STEPS_PER_PIPELINE));
    if (at % (20 * STEPS_PER_PIPELINE) === 0) await expectSame(ours, redis.asker, alone(probesOf(keys.targets)));
  }
  await expectSame(ours, redis.asker, alone([...probesOf(keys.targets), ...probesOf(keys.sources)]));
  await expectEqualReplicas(cluster);
});
