/** The largest commands, transactions, values and keys work through any node, and disturb no other client. */
import { connect, RespConnection, RespError, type RespValue } from "@sherd/client";
import { describe, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { keysOfShards, Load } from "../harness/load.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** A budget whose share for client input holds the largest command. */
const ARGS = ["--memory-mib", "3072"];

type Args = readonly (string | Uint8Array)[];

const times = <T>(count: number, make: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => make(n));
const pairs = (count: number, name: (n: number) => string): string[] =>
  times(2 * count, (at) => (at % 2 === 0 ? name(at / 2) : "1"));
const isEqual = (reply: RespValue | undefined, bytes: Buffer): boolean =>
  reply instanceof Uint8Array && bytes.equals(reply);

/** One connection to a node, and a hash tag of the shard that the node leads or follows. */
class Sender {
  readonly tag: string;
  readonly #connection: RespConnection;

  constructor(connection: RespConnection, tag: string) {
    this.#connection = connection;
    this.tag = tag;
  }

  async call(args: Args): Promise<RespValue> {
    const reply = await this.#connection.call(args);
    return reply instanceof RespError ? reply.message : reply;
  }

  /** Returns the number of commands that EXEC ran without an error. */
  async multi(commands: readonly Args[]): Promise<RespValue> {
    for (const command of [["MULTI"], ...commands]) this.#connection.send(command, () => {});
    const replies = await this.call(["EXEC"]);
    return Array.isArray(replies) ? replies.filter((reply) => !(reply instanceof RespError)).length : replies;
  }
}

async function sendersOf(cluster: TestCluster, knownLeader?: string): Promise<Record<"leader" | "follower", Sender>> {
  const leader = knownLeader ?? (await cluster.leaderOf(1));
  const { key } = keysOfShards(cluster.file, 1).find(({ shard }) => shard === 1) as { key: string };
  const open = async (name: string): Promise<Sender> => {
    const { host, respPort: port } = cluster.node(name);
    const connection = await RespConnection.open({
      host,
      port,
      inflightMax: 2 ** 20,
      unsentBytesMax: 2 ** 30,
      replyTimeoutMs: 120_000,
    });
    onTestFinished(() => connection.destroy());
    return new Sender(connection, `{${key}}`);
  };
  return { leader: await open(leader), follower: await open(cluster.names.find((name) => name !== leader) as string) };
}

/** Runs `body` on a new cluster. Meanwhile no other client may get an error, and no node may lose a leadership. */
async function undisturbed(role: "leader" | "follower", body: (sender: Sender) => Promise<void>): Promise<void> {
  const cluster = await TestCluster.start({ shards: 3, args: () => ARGS, fixedLeaders: true });
  // A new cluster moves each leadership to the preferred replica, which would change the terms.
  const leaders = async (): Promise<unknown[]> => {
    const all = await cluster.leaders();
    return [1, 2, 3].map((shard) => all.get(shard));
  };
  await expect.poll(leaders, { timeout: 60_000 }).toEqual(cluster.names);
  const terms = async (): Promise<unknown[]> =>
    (await cluster.status()).groups.filter(({ slots }) => slots.length > 0).map(({ term }) => term);
  // Other clients wait while a node runs the command. With three nodes on two slow cores, that can exceed 15 s.
  const timeout = { replyTimeoutMs: 120_000 };
  const load = new Load(
    { file: cluster.file, connect: () => cluster.connect(timeout), forwarders: () => cluster.forwarders(timeout) },
    1,
    20,
  );
  load.start();
  await load.everyShardWrites([1, 2, 3]);
  const before = await terms();
  await body((await sendersOf(cluster))[role]);
  await load.stop();
  expect({ errors: [...load.errors], violations: load.violations, terms: await terms() }).toEqual({
    errors: [],
    violations: [],
    terms: before,
  });
}

describe.each(["leader", "follower"] as const)("through the %s's node", (role) => {
  test("commands with up to 1,048,576 arguments", () =>
    undisturbed(role, async (sender) => {
      const { tag } = sender;
      const members = times(2 ** 20, String);
      expect(await sender.call(["HSET", `${tag}hash`, ...pairs(10_000, String)])).toBe(10_000);
      expect(await sender.call(["ZADD", `${tag}zset`, ...pairs(100_000, String).reverse()])).toBe(100_000);
      expect(await sender.call(["SADD", `${tag}set`, ...members])).toBe(2 ** 20);
      // The commands around a large one keep their order.
      const replies = [
        ["RPUSH", `${tag}list`, "first"],
        ["RPUSH", `${tag}list`, ...members],
        ["RPUSH", `${tag}list`, "last"],
      ];
      expect(await Promise.all(replies.map((args) => sender.call(args)))).toEqual([1, 2 ** 20 + 1, 2 ** 20 + 2]);
      const keys = times(2 ** 19, (n) => `${tag}${n}`);
      expect(await sender.call(["MSET", ...pairs(keys.length, (n) => keys[n] as string)])).toBe("OK");
      expect(await sender.call(["EXISTS", ...keys, ...keys])).toBe(2 ** 20);
      expect(await sender.call(["DEL", ...keys, ...keys])).toBe(keys.length);
      // These keys are on all shards.
      expect(await sender.call(["MSET", ...pairs(50_000, (n) => `cache::${n}`)])).toBe("OK");
      expect(await sender.call(["DEL", ...times(50_000, (n) => `cache::${n}`)])).toBe(50_000);
      expect(await sender.call(["SADD", `${tag}set`, ...members, ...members])).toMatch(
        /^ERR .* at most 1100000 are allowed/,
      );
      expect(await sender.call(["SCARD", `${tag}set`])).toBe(2 ** 20);
    }));

  test("transactions of up to 500,000 commands or 128 MiB, and WATCH of 100,000 keys", () =>
    undisturbed(role, async (sender) => {
      const { tag } = sender;
      const fields = pairs(10, (n) => `field${n}`);
      expect(await sender.multi(times(5_000, (n) => ["HSET", `${tag}h${n}`, ...fields]))).toBe(5_000);
      expect(await sender.multi(times(500_000, (n) => ["SET", `${tag}${n}`, "1"]))).toBe(500_000);
      const value = Buffer.alloc(16 * KIB, "value");
      expect(await sender.multi(times(8_192, (n) => ["SET", `${tag}v${n}`, value]))).toBe(8_192);
      expect(isEqual(await sender.call(["GET", `${tag}v8191`]), value)).toBe(true);
      const watch = ["WATCH", ...times(100_000, (n) => `${tag}${n}`)];
      expect([await sender.call(watch), await sender.multi([["INCR", `${tag}0`]])]).toEqual(["OK", 1]);
      expect([await sender.call(watch), await sender.call(["INCR", `${tag}99999`])]).toEqual(["OK", 2]);
      expect(await sender.multi([["INCR", `${tag}0`]])).toBeNull();
      expect(await sender.multi(times(500_001, () => ["INCR", `${tag}0`]))).toMatch(/^EXECABORT/);
      expect(await sender.call(["INCR", `${tag}0`])).toBe(3);
    }));

  test("values of up to 128 MiB, large bit offsets, and keys of 16 KiB", () =>
    undisturbed(role, async (sender) => {
      const { tag } = sender;
      const value = Buffer.alloc(128 * MIB, "0123456789abcdefg");
      for (const bytes of [10 * MIB, 128 * MIB]) {
        expect(await sender.call(["SET", `${tag}value`, value.subarray(0, bytes), "EX", "1000"])).toBe("OK");
        expect(isEqual(await sender.call(["GET", `${tag}value`]), value.subarray(0, bytes))).toBe(true);
      }
      expect(await sender.call(["SET", `${tag}value`, Buffer.alloc(128 * MIB + 1)])).toMatch(
        /^ERR .* at most 134217728/,
      );
      expect(await sender.call(["SETBIT", `${tag}bits`, String(2 ** 30), "1"])).toBe(0);
      const keys = times(2_000, (n) => tag + String(n).padStart(16 * KIB - tag.length, "k"));
      expect(await sender.multi(keys.map((key) => ["SET", key, "1", "EX", "1000"]))).toBe(keys.length);
      expect(await sender.call(["EXISTS", ...keys])).toBe(keys.length);
      expect(await sender.call(["KEYS", `${keys[1_990]?.slice(0, -1)}?`])).toHaveLength(10);
      expect(await sender.call(["GET", `${keys[0]}k`])).toMatch(/^ERR key is 16385 bytes long; at most 16384/);
    }));
});

test("a large write takes effect once although its shard's leader is killed", async () => {
  const cluster = await TestCluster.start({ shards: 1, args: () => ARGS, fixedLeaders: true });
  const part = Buffer.alloc(48 * MIB, "part");
  const key = "k".repeat(16 * KIB);
  for (const [round, delayMs] of [100, 400, 1_000].entries()) {
    const leader = await cluster.leaderOf(1);
    const { follower } = await sendersOf(cluster, leader);
    const appended = follower.call(["APPEND", key, part]);
    await new Promise((resolve) => setTimeout(resolve, delayMs));
    await cluster.kill(leader);
    expect(await appended).toBe((round + 1) * part.length);
    await cluster.start(leader);
  }
});

test("@sherd/client stores a value of 128 MiB, and commits a transaction of 100,000 writes", async () => {
  const cluster = await TestCluster.start({ shards: 1, args: () => ARGS, fixedLeaders: true });
  const { host, respPort } = cluster.node(cluster.names[0] as string);
  const client = await connect({ addresses: [`${host}:${respPort}`], timeoutMs: 120_000 });
  onTestFinished(() => client.close());
  const value = "0123456789abcdef".repeat(8 * MIB);
  await client.put("value", value);
  expect((await client.get("value")) === value).toBe(true);
  await client.transaction((transaction) => {
    for (let n = 0; n < 100_000; n += 1) transaction.increment("counter");
  });
  expect(await client.get("counter")).toBe("100000");
});
