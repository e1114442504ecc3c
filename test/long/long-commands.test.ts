/** Commands on uncached rows cost little more than on cached ones, and long commands cause no election and no error. */
import { readFileSync } from "node:fs";
import type { SecureContextOptions } from "node:tls";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { cpuSecondsOf } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

function connect(cluster: TestCluster, name: string, tls?: SecureContextOptions): RespConnection {
  const { host, respPort } = cluster.node(name);
  const connection = new RespConnection({ host, port: respPort, tls, replyTimeoutMs: 300_000 });
  onTestFinished(() => connection.destroy());
  return connection;
}

const SUM =
  "local sum = 0 for _, id in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do sum = sum + redis.call('HGET', id, 'n') end return sum";
const SCORE_ALL = "for i = 0, 99999 do redis.call('ZADD', KEYS[1], i * 7919 % 100000, 'member:' .. i) end return 1";
const FILL_HASHES =
  "for i = 0, 999 do redis.call('HSET', KEYS[1] .. i, 'n', i) redis.call('RPUSH', KEYS[1], KEYS[1] .. i) end return 1";

test("after a restart, commands on cold rows take about as much CPU time as on warm ones", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  let node = connect(cluster, "node-1");
  // The commands on the second key of each pair are measured. Those on the first let V8 compile the code.
  for (const copy of [0, 1]) {
    for (const key of ["add", "remove"]) expect(await node.call(["EVAL", SCORE_ALL, "1", `${key}${copy}`])).toBe(1);
    expect(await node.call(["EVAL", FILL_HASHES, "1", `ids${copy}:`])).toBe(1);
  }
  await cluster.terminate("node-1");
  await cluster.startAll();
  node = connect(cluster, "node-1");
  const { pid } = cluster.process("node-1");

  const members = (round: number): string[] => range(1_000).map((at) => `member:${at * 100 + round}`);
  const cases: Record<string, (copy: number, round: number) => readonly [command: string[], reply: RespValue]> = {
    zadd: (copy, round) => [
      ["ZADD", `add${copy}`, "CH", ...members(round).flatMap((member, at) => [`${at * 97.5 + 0.25}`, member])],
      1_000,
    ],
    zrem: (copy, round) => [["ZREM", `remove${copy}`, ...members(round)], 1_000],
    script: (copy) => [["EVAL", SUM, "1", `ids${copy}:`], 499_500],
  };
  for (const [name, make] of Object.entries(cases)) {
    const cpuSeconds = async (copy: number, round: number): Promise<number> => {
      const [command, reply] = make(copy, round);
      const before = cpuSecondsOf([pid]);
      expect(await node.call(command)).toBe(reply);
      return cpuSecondsOf([pid]) - before;
    };
    const [first, cold, warm] = [await cpuSeconds(0, 0), await cpuSeconds(1, 0), await cpuSeconds(1, 1)];
    console.log(`${name}: CPU seconds ${first.toFixed(2)} at first, ${cold.toFixed(2)} cold, ${warm.toFixed(2)} warm`);
    // The process's CPU time includes the engine's and V8's threads. One restart per row would take 5 to 10 s.
    expect(cold).toBeLessThan(10 * warm + 1.5);
  }
});

async function startCluster(isSecure: boolean): Promise<[TestCluster, SecureContextOptions | undefined]> {
  if (!isSecure) return [await TestCluster.start({ nodes: 3, shards: 3, fixedLeaders: true }), undefined];
  const authority = await TestAuthority.create();
  const { cert, key, ca } = await authority.issue("node");
  const tls = { ca: authority.text, cert: readFileSync(cert), key: readFileSync(key) };
  const args = (): string[] => ["--tls-cert", cert, "--tls-key", key, "--tls-ca", ca];
  return [await TestCluster.start({ nodes: 3, shards: 3, args, tls, fixedLeaders: true }), tls];
}

const termsOf = async (cluster: TestCluster): Promise<(number | undefined)[]> =>
  (await cluster.status()).groups.map(({ term }) => term);

/** Writes and reads keys of all shards through one node until `isDone` says so. Returns the errors. */
async function otherClient(node: RespConnection, isDone: () => boolean): Promise<string[]> {
  const errors: string[] = [];
  while (!isDone()) {
    const replies = await Promise.all(
      range(8).flatMap((at) => [node.call(["INCR", `other${at}`]), node.call(["GET", `read${at}`])]),
    );
    for (const reply of replies) if (reply instanceof RespError) errors.push(reply.message);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return errors;
}

test.each([
  ["plain TCP", false],
  ["TLS", true],
])("long commands and scripts cost no leadership and no other client an error, over %s", async (_, isSecure) => {
  const [cluster, tls] = await startCluster(isSecure);
  await eventually(
    "each node leads a shard",
    60_000,
    async () => new Set((await cluster.leaders()).values()).size === 3 || undefined,
  );
  const terms = await termsOf(cluster);
  let isDone = false;
  const others = cluster.names.map((name) =>
    otherClient(connect(cluster, name, tls), () => isDone).catch((error) => [`${error}`]),
  );
  const node = connect(cluster, "node-1", tls);
  const timed = async (name: string, command: string[]): Promise<RespValue> => {
    const startedMs = performance.now();
    const reply = await node.call(command);
    console.log(`${name}: ${Math.round(performance.now() - startedMs)} ms`);
    return reply instanceof RespError ? reply.message : reply;
  };

  // Every replica runs a write, and only the leader runs a read.
  const count = "local n = 0 for i = 1, 4e7 do n = n + 1 end return n";
  for (const name of ["EVAL", "EVAL_RO"]) expect(await timed(name, [name, count, "1", "z"])).toBe(4e7);
  expect(await timed("100,000 calls", ["EVAL", SCORE_ALL, "1", "z"])).toBe(1);
  if (!isSecure) {
    const pairs = range(500_000).flatMap((at) => [`${(at * 7_919) % 500_000}`, `member:${at + 50_000}`]);
    expect(await timed("ZADD of 500,000 pairs", ["ZADD", "z", ...pairs])).toBe(450_000);
    const large =
      "local s = string.rep('x', 50000) for i = 1, 10 do s = s .. s end redis.call('SET', KEYS[1], s) return #redis.call('GET', KEYS[1])";
    expect(await timed("a value of 50 MB in a script", ["EVAL", large, "1", "large"])).toBe(51_200_000);
    expect(await timed("an endless loop", ["EVAL", "while true do end", "1", "z"])).toMatch(
      /after 500000000 instructions/,
    );
  }
  isDone = true;
  expect((await Promise.all(others)).flat()).toEqual([]);
  expect(await termsOf(cluster)).toEqual(terms);
});
