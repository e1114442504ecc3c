/**
 * Well-known uses of Redis, written with ioredis as applications write them, each with an invariant that concurrent
 * callers must not break. Valkey runs the same tests, which shows that the invariants are right. It also runs each
 * pattern with a deliberate bug, which shows that they can fail.
 */
import { ProxyProcess } from "@sherd/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { valkeyVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startRedis } from "../harness/redis.ts";
import { Application, type Load } from "./application.ts";
import { type Address, Connections } from "./connections.ts";
import { COUNTERS } from "./counters.ts";
import { LIMITERS } from "./limiters.ts";
import { LOCKS } from "./locks.ts";
import { MESSAGES } from "./messages.ts";
import { QUEUES } from "./queues.ts";
import { STREAMS } from "./streams.ts";

const PATTERNS = [...LIMITERS, ...LOCKS, ...COUNTERS, ...QUEUES, ...STREAMS, ...MESSAGES];
const SHARDS = [1, 3];
const SHARINGS = ["a pool", "a shared connection"] as const;
/** The patterns need a number of operations that is a multiple of 4. */
const ROUNDS = { 1: 12, 16: 4, 64: 2 } as const;

export const loadsOf = (...counts: (keyof typeof ROUNDS)[]): Load[] =>
  SHARINGS.flatMap((sharing) => counts.map((callers) => ({ callers, rounds: ROUNDS[callers], sharing })));

/** Defines a test for each pattern and load. They share their connections until one fails. */
function testPatterns(
  loads: readonly Load[],
  route: string,
  addresses: () => readonly Address[],
  printLogs?: () => void,
): void {
  let connections: Connections | undefined;
  afterAll(() => connections?.close());
  for (const pattern of PATTERNS) {
    for (const load of loads) {
      const name = `${route}, ${load.callers} on ${load.sharing}: ${pattern.name}`;
      test(name, async ({ onTestFailed }) => {
        onTestFailed(() => {
          connections?.close();
          connections = undefined;
          printLogs?.();
        });
        connections ??= await Connections.open(addresses());
        await pattern.run(new Application(connections, load, name));
      });
    }
  }
}

export function describePatterns(loads: readonly Load[]): void {
  const hasValkey = valkeyVersion() !== undefined;
  if (!hasValkey) console.warn("SKIPPED: the patterns on Valkey; no valkey-server 9 on this machine");
  describe.skipIf(!hasValkey)("Valkey", () => testValkey(loads));
  describe.each(SHARDS)("sherd with %i shards", (shards) => testSherd(loads, shards));
}

function testValkey(loads: readonly Load[]): void {
  let addresses: Address[];
  const cleanups: (() => Promise<void> | void)[] = [];
  beforeAll(async () => {
    const { port } = await startRedis("valkey-server", [], (cleanup) => cleanups.unshift(cleanup));
    addresses = [{ host: "127.0.0.1", port }];
  });
  afterAll(async () => {
    for (const cleanup of cleanups) await cleanup();
  });

  testPatterns(loads, "directly", () => addresses);

  const load = loadsOf(16).find(({ sharing }) => sharing === "a shared connection")!;
  for (const { name, mistake, run } of PATTERNS) {
    test(`a deliberate bug is found: ${name}`, async ({ onTestFinished }) => {
      const connections = await Connections.open(addresses, mistake);
      onTestFinished(() => connections.close());
      await expect(run(new Application(connections, load, name))).rejects.toMatchObject({ name: "AssertionError" });
    });
  }
}

function testSherd(loads: readonly Load[], shards: number): void {
  let cluster: TestCluster;
  let proxy: ProxyProcess;
  beforeAll(async () => {
    cluster = await TestCluster.shared({ preset: "redis", shards, fixedLeaders: true });
    return () => cluster.dispose();
  });
  beforeAll(async () => {
    proxy = await ProxyProcess.spawn(cluster);
    await proxy.ready;
    return () => proxy.signal("SIGKILL");
  });
  const printLogs = (): void => {
    cluster.printLogs();
    console.error(`--- proxy\n${proxy.output}`);
  };

  testPatterns(
    loads,
    "directly",
    () => cluster.file.nodes.map(({ host, respPort }) => ({ host, port: respPort })),
    printLogs,
  );
  testPatterns(loads, "through the proxy", () => [{ host: proxy.host, port: proxy.port }], printLogs);
}
