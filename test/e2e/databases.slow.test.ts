import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { scaled } from "../../packages/server/src/core/base/testing/scale.ts";
import {
  Asker,
  inRedisWords,
  RedisOracle,
  redisVersion,
} from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";

/**
 * A cluster of one shard beside a redis-server: the same commands on any keys and databases, one by one and in
 * transactions, with nodes that are killed in between. Every answer is compared, and then all that is there.
 */
const KEYS = ["a", "b", "c", "{a}d"];
const DATABASES = ["0", "1", "2"];
const ROUNDS = scaled(1);
const COMMANDS_PER_ROUND = 600;

type Command = readonly string[];

const key = fc.constantFrom(...KEYS);
const database = fc.constantFrom(...DATABASES);
const value = fc.constantFrom("x", "yy", "7");
const call = (name: string, ...args: readonly fc.Arbitrary<string>[]): fc.Arbitrary<Command> =>
  fc.tuple(...args).map((given) => [name, ...given]);

const onKeys: fc.Arbitrary<Command> = fc.oneof(
  call("set", key, value),
  call("get", key),
  call("mset", key, value, key, value),
  call("msetnx", key, value, key, value),
  call("mget", key, key, key),
  call("del", key, key),
  call("exists", key, key),
  call("rename", key, key),
  call("copy", key, key),
  call("copy", key, key, fc.constant("db"), database),
  call("copy", key, key, fc.constant("db"), database, fc.constant("replace")),
  call("move", key, database),
  call("append", key, value),
);
const step: fc.Arbitrary<readonly Command[]> = fc.oneof(
  { weight: 12, arbitrary: onKeys.map((command) => [command]) },
  { weight: 3, arbitrary: call("select", database).map((command) => [command]) },
  { weight: 1, arbitrary: call("swapdb", database, database).map((command) => [command]) },
  { weight: 1, arbitrary: fc.constantFrom([["flushdb"]], [["dbsize"]], [["dbsize"]]) },
  {
    weight: 2,
    arbitrary: fc
      .tuple(
        fc.array(key, { maxLength: 2 }),
        fc.array(fc.oneof({ weight: 5, arbitrary: onKeys }, call("select", database)), { maxLength: 5 }),
      )
      .map(([watched, inside]) => [...watched.map((one) => ["watch", one]), ["multi"], ...inside, ["exec"]]),
  },
);

/** Everything that is there, as text. */
async function contents(asker: Asker): Promise<string> {
  const lines: string[] = [];
  for (const number of DATABASES) {
    await asker.ask(["select", number]);
    lines.push(`${number}: ${await asker.ask(["dbsize"])} ${await asker.ask(["mget", ...KEYS])}`);
  }
  return lines.join("\n");
}

test.skipIf(redisVersion() === undefined)(
  "any keys and databases, as in Redis, also when all nodes were killed",
  async () => {
    const redis = await RedisOracle.start();
    onTestFinished(() => redis.stop());
    const cluster = await TestCluster.start({ shards: 1, fixedLeaders: true });
    const connect = async (): Promise<Asker> => {
      const [node] = cluster.file.nodes;
      if (node === undefined) throw new Error("nodes were asked for");
      const asker = await Asker.connect({ host: node.host, port: node.respPort });
      onTestFinished(() => asker.close());
      return asker;
    };
    const seed = fc.readConfigureGlobal().seed as number;
    for (let round = 0; round < ROUNDS; round += 1) {
      const ours = await connect();
      await redis.asker.ask(["select", "0"]);
      const commands = fc.sample(step, { numRuns: COMMANDS_PER_ROUND, seed: seed + round }).flat();
      const ask = (asker: Asker): Promise<string[]> => Promise.all(commands.map((command) => asker.ask(command)));
      const [mine, theirs] = await Promise.all([ask(ours), ask(redis.asker)]);
      for (const [at, answer] of mine.entries()) {
        const before = commands.slice(Math.max(0, at - 12), at + 1).map((one) => one.join(" "));
        expect(inRedisWords(answer), `seed ${seed + round}, ${before.join(" ; ")}`).toBe(theirs[at]);
      }
      await cluster.killAll();
      await cluster.startAll();
      expect(await contents(await connect())).toBe(await contents(redis.asker));
    }
  },
);
