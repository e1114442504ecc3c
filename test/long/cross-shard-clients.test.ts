/** Pipelines, `@sherd/client` and gRPC use keys of several shards, in order and with the replies of Redis. */
import { connect } from "@sherd/client";
import fc from "fast-check";
import { Cluster, Redis } from "ioredis";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { Asker, RedisOracle, redisVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { SherdClient } from "../../packages/server/src/front/grpc/testing/sherd-client.ts";
import { TestCluster } from "../harness/cluster.ts";
import { keysOfShards } from "../harness/load.ts";

let cluster: TestCluster;
/** Three keys in three shards. */
let [a, b, c] = ["", "", ""];
beforeAll(async () => {
  cluster = await TestCluster.shared();
  [a, b, c] = keysOfShards(cluster.file, 1).map(({ key }) => key) as [string, string, string];
  return () => cluster.dispose();
});

const nodeAt = (at: number) => cluster.file.nodes[at] as TestCluster["file"]["nodes"][number];

function plain(at: number, options: { username?: string; password?: string } = {}): Redis {
  const redis = new Redis({ host: nodeAt(at).host, port: nodeAt(at).respPort, enableReadyCheck: false, ...options });
  onTestFinished(() => redis.disconnect());
  return redis;
}

/** A step of the random pipeline: one command, or a transaction. Undeclared keys make shards refuse the scripts. */
function steps(): fc.Arbitrary<string[][]> {
  const key = fc.constantFrom(a, b, c);
  const database = fc.constantFrom("0", "1");
  const call = (text: string[], ...args: fc.Arbitrary<string>[]) => fc.tuple(...args).map((all) => [...text, ...all]);
  const script = (name: string, text: string, ...args: fc.Arbitrary<string>[]) => call([name, text, "1"], key, ...args);
  const command = fc.oneof(
    { weight: 4, arbitrary: call(["append"], key, fc.constantFrom("x", "y")) },
    { weight: 2, arbitrary: call(["get"], key) },
    call(["rename"], key, key),
    call(["del"], key, key),
    call(["mget"], key, key),
    call(["select"], database),
    script("eval", "return redis.call('append', ARGV[1], 's')", key),
    script("eval_ro", "return redis.call('get', ARGV[1])", key),
    script("eval", "local keys = redis.call('keys', '*') table.sort(keys) return keys"),
    fc.oneof(
      call(["dbsize"]),
      call(["keys"], key),
      call(["swapdb"], database, database),
      fc.constantFrom<string[]>(
        ["flushdb"],
        ["flushall", "async"],
        ["flushdb", "later"],
        ["script", "load", "return 1"],
      ),
      script("eval", "redis.call('swapdb', 0, 1) return redis.call('append', KEYS[1], 'w')"),
      script("eval", "redis.call('flushdb') redis.call('set', KEYS[1], 'f') return redis.call('dbsize')"),
    ),
  );
  const transaction = fc
    .tuple(fc.subarray([a, b, c]), fc.array(command, { maxLength: 1 }), fc.array(command, { maxLength: 5 }))
    .map(([watched, [between], inside]) => [
      ...(watched.length > 0 ? [["watch", ...watched]] : []),
      ...(between?.[0] === "append" ? [between] : []),
      ["multi"],
      ...inside,
      ["exec"],
    ]);
  return fc.oneof({ weight: 4, arbitrary: command.map((one) => [one]) }, transaction);
}

test.skipIf(redisVersion() === undefined)("a random pipeline over several shards gets Redis' replies", async () => {
  const redis = await RedisOracle.start();
  onTestFinished(() => redis.stop());
  const ours = await Asker.connect({ host: nodeAt(0).host, port: nodeAt(0).respPort });
  onTestFinished(() => ours.close());
  const commands = [["flushall"], ...fc.sample(steps(), 250).flat(), ["flushall"]];
  const ask = (asker: Asker): Promise<string[]> => Promise.all(commands.map((command) => asker.ask(command)));
  const [mine, theirs] = await Promise.all([ask(ours), ask(redis.asker)]);
  for (const [at, reply] of mine.entries()) {
    const before = commands.slice(Math.max(0, at - 12), at + 1).map((one) => one.join(" "));
    expect(reply, before.join(" ; ")).toBe(theirs[at]);
  }
});

test("pipelines on both ports keep their order while transactions lock their keys", async () => {
  const [one, other] = [plain(1), plain(2)];
  const routed = new Cluster([{ host: nodeAt(0).host, port: nodeAt(0).clusterPort }]);
  onTestFinished(() => routed.disconnect());
  await one.del(a, b, c);
  let isLocking = true;
  const locking = (async () => {
    while (isLocking) await other.multi().rpush(a, "lock").rpush(b, "lock").exec();
  })();
  const numbers = Array.from({ length: 300 }, (_, at) => String(at));
  const push = async (client: Redis | Cluster, key: string): Promise<void> => {
    for (let at = 0; at < numbers.length; at += 10) {
      await Promise.all(numbers.slice(at, at + 10).map((number) => client.rpush(key, number)));
    }
  };
  await Promise.all([push(one, a), push(routed, b)]);
  isLocking = false;
  await locking;
  for (const key of [a, b]) expect((await one.lrange(key, 0, -1)).filter((item) => item !== "lock")).toEqual(numbers);
});

test("WAIT, READONLY, MONITOR, ACL rules and statistics apply to coordinated requests on every node", async () => {
  const copy = "return redis.call('set', ARGV[1], redis.call('get', KEYS[1]))";
  await plain(0).call("ACL", "SETUSER", "narrow", "on", ">secret", "+@all", `~${a}`, `~${b}`);
  for (const at of cluster.file.nodes.keys()) {
    const redis = plain(at);
    const monitor = await redis.monitor();
    onTestFinished(() => monitor.disconnect());
    const lines: string[] = [];
    monitor.on("monitor", (_time, args: string[], source: string) => lines.push(`${source} ${args.join(" ")}`));
    await redis.config("RESETSTAT");
    await redis.set(a, `from ${at}`);
    expect(await redis.eval(copy, 1, a, b)).toBe("OK");
    expect(await redis.wait(2, 0)).toBe(2);
    await expect.poll(() => lines.filter((line) => line === `lua set ${b} from ${at}`)).toHaveLength(1);
    expect(await redis.info("commandstats")).toMatch(/cmdstat_eval:calls=1,.*rejected_calls=0,failed_calls=0/);
    await redis.readonly();
    expect(await redis.eval_ro("return redis.call('get', KEYS[2])", 2, a, b)).toBe(`from ${at}`);
    await expect.poll(() => redis.call("ACL", "USERS")).toContain("narrow");
    const narrow = plain(at, { username: "narrow", password: "secret" });
    expect(await narrow.eval(copy, 1, a, b)).toBe("OK");
    await expect(narrow.eval(copy, 2, a, b, c)).rejects.toThrow(/can't access/);
    await expect(narrow.rename(a, c)).rejects.toThrow(/NOPERM/);
  }
});

test("@sherd/client runs transactions and commands on any keys", async () => {
  const client = await connect({ addresses: [`${nodeAt(0).host}:${nodeAt(0).clusterPort}`] });
  onTestFinished(() => client.close());
  expect(await client.command(["MSET", a, "10", b, "0", c, "0"])).toBe("OK");
  const pay = (): Promise<boolean> =>
    client.transaction(async (transaction) => {
      const balance = Number(await transaction.get(a));
      if (balance < 3) return false;
      transaction.increment(b, 3);
      transaction.put(a, String(balance - 3));
      return true;
    });
  expect((await Promise.all([pay(), pay(), pay(), pay()])).filter(Boolean)).toHaveLength(3);
  await client.transaction((transaction) => {
    transaction.increment(c);
    transaction.increment(b);
  });
  expect(await client.command(["EVAL", "return redis.call('incr', ARGV[1])", "1", a, c])).toBe(2);
  expect(await client.command(["MGET", a, b, c])).toEqual(["1", "10", "2"]);
});

test("a numbered gRPC command over several shards takes effect once, through whichever nodes it is sent", async () => {
  const clients = cluster.file.nodes.map(({ host, grpcPort }) => new SherdClient(`${host}:${grpcPort}`));
  onTestFinished(() => clients.forEach((client) => client.close()));
  const redis = plain(0);
  await redis.mset(a, "x", b, "x", c, "0");
  const { session } = await (clients[0] as SherdClient).call<{ session: Buffer }>("OpenSession", {});
  const commands = [
    ["DEL", a, b],
    ["EVAL", "return redis.call('incrby', ARGV[1], 2)", "1", a, c],
  ];
  for (const [at, command] of commands.entries()) {
    const message = {
      words: command.map((word) => Buffer.from(word)),
      once: { session, number: at + 1, done_below: 1 },
    };
    const replies = await Promise.all([...clients, ...clients].map((client) => client.call("Command", message)));
    for (const reply of replies) expect(reply).toMatchObject({ value: { integer: "2" } });
  }
  expect(await redis.get(c)).toBe("2");
});
