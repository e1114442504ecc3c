import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import {
  bitfields,
  bitmaps,
  type Command,
  counters,
  KEYS,
  strings,
} from "../../packages/server/src/core/execution/commands/testing/random-commands.ts";
import {
  Asker,
  inRedisWords,
  RedisOracle,
  redisVersion,
} from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";

const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: a cluster compared with Redis; no redis-server 7 on this machine");

const COMMANDS = 200;

test.skipIf(version === undefined)(
  "pipelines through the leader and through others are answered as by Redis",
  async () => {
    const redis = await RedisOracle.start();
    onTestFinished(() => redis.stop());
    const cluster = await TestCluster.start({ shards: 1, fixedLeaders: true });
    for (const [at, { host, respPort }] of cluster.file.nodes.entries()) {
      const node = await Asker.connect({ host, port: respPort });
      onTestFinished(() => node.close());
      for (const group of [strings, counters, bitmaps, bitfields]) {
        // Each node gets other commands from the same seed.
        const pipelines = fc.sample(fc.array(group, { minLength: COMMANDS, maxLength: COMMANDS, size: "max" }), at + 1);
        await compare(redis.asker, node, pipelines[at] as Command[]);
      }
    }
  },
);

async function compare(redis: Asker, node: Asker, commands: readonly Command[]): Promise<void> {
  const all = [["del", ...KEYS], ...commands, ...KEYS.map((key) => ["get", key])];
  const theirs = Promise.all(all.map((command) => redis.ask(command)));
  const ours = await Promise.all(all.map((command) => node.ask(command)));
  const expected = await theirs;
  // Skip the reply to the first DEL, because a key from an earlier run may have expired on only one of the servers.
  for (let i = 1; i < all.length; i += 1) {
    expect(inRedisWords(ours[i] as string), `${i}: ${JSON.stringify(all[i])}`).toBe(expected[i]);
  }
}
