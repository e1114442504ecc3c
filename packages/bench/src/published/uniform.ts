/** Loads that send one kind of command for random keys. */
import { afterSeconds, closedLoop } from "@sherd/testkit";
import { SeededRandom } from "sherd/core/base";
import { LoadGenerator, textOf, withLoad } from "../redis/load.ts";
import type { Test } from "../redis/tests.ts";
import { EtcdClient, EtcdCluster } from "./etcd.ts";
import { untilIdle } from "./idle.ts";
import type { Measurements } from "./results.ts";
import { type Load, measureLoads, type Plan, type Runner } from "./rounds.ts";
import { peer, routedPortOf, runnersOf, type Starter, type Target, using, withTargets } from "./servers.ts";
import { configure, gatherLeaders } from "./sherd.ts";

const CONNECTIONS = 64;
const POLL_SECONDS = 0.25;
/** Filling the systems with large values leaves much background work. The wait for it is at most this many samples. */
const FILL_WAIT_SAMPLES = 20;

/** Returns random text, which compresses little. */
function valueOf(bytes: number, stream = 0): string {
  const random = new SeededRandom(bytes, stream);
  return Buffer.from(Array.from({ length: bytes }, () => random.below(256)))
    .toString("base64")
    .slice(0, bytes);
}
const VALUE = valueOf(80);

const testOf = (name: string, pipeline: number, ...command: readonly string[]): Test => ({
  name: pipeline === 1 ? name : `${name}, pipeline ${pipeline}`,
  commands: [command],
  pipeline,
});
const set = (pipeline: number): Test => testOf("SET", pipeline, "SET", "key:{<key>}", VALUE);
const get = (pipeline: number): Test => testOf("GET", pipeline, "GET", "key:{<key>}");

type KeyedTest = readonly [test: Test, keys: number];

/** Starts the clusters, fills them, and passes the tests to `use` as loads of a cluster client. */
function withRoutedLoads(
  plan: Plan,
  filling: readonly KeyedTest[],
  tests: readonly KeyedTest[],
  use: (loads: readonly Load[]) => Promise<Measurements>,
): Promise<Measurements> {
  return withTargets(plan, [peer("valkey", "cluster")], async (targets) => {
    for (const [test, keys] of filling) {
      for (const port of targets.map(routedPortOf)) await withLoad(port, keys, 1, (load) => load.fill([test], 1));
    }
    const loadOf = ([test, keys]: KeyedTest): Load => ({
      name: test.name,
      isHeadline: false,
      runners: runnersOf(targets, (target) => ({
        run: (seconds) => withLoad(routedPortOf(target), keys, 1, (load) => load.measure(test, CONNECTIONS, seconds)),
      })),
    });
    return use(tests.map(loadOf));
  });
}

export function measureClusterClient(plan: Plan): Promise<Measurements> {
  const tests = [set(1), get(1), set(16), get(16)].map((test): KeyedTest => [test, plan.keys]);
  return withRoutedLoads(plan, [[set(64), plan.keys]], tests, async (loads) => {
    // A new node compiles its code during its first seconds under load.
    for (const { runners } of loads) {
      for (const runner of [runners.sherd, runners.other]) await runner?.run(plan.seconds, 0);
    }
    return { loads: await measureLoads("cluster", loads, plan) };
  });
}

export function measureLargeValues(plan: Plan): Promise<Measurements> {
  const [many, few] = [Math.ceil(plan.keys / 2), Math.ceil(plan.keys / 25)];
  const fields = Array.from({ length: 20 }, (_, at) => [`field:${at}`, valueOf(80, at)]).flat();
  const writes: KeyedTest[] = [
    [testOf("SET of 2 KB", 16, "SET", "2k:{<key>}", valueOf(2_048)), many],
    [testOf("SET of 32 KB", 1, "SET", "32k:{<key>}", valueOf(32_768)), few],
    [testOf("HSET of 20 fields", 16, "HSET", "hash:{<key>}", ...fields), many],
  ];
  const reads: KeyedTest[] = [
    [testOf("GET of 2 KB", 16, "GET", "2k:{<key>}"), many],
    [testOf("GET of 32 KB", 1, "GET", "32k:{<key>}"), few],
  ];
  return withRoutedLoads(plan, writes, [...reads, ...writes], async (loads) => {
    await untilIdle(FILL_WAIT_SAMPLES * plan.seconds);
    return { loads: await measureLoads("values", loads, plan) };
  });
}

const withEtcd: Starter = (use) =>
  using(
    (data) => EtcdCluster.start(data),
    (etcd) => use({ system: "etcd", port: etcd.ports[0] as number, processIds: etcd.processIds(), etcd }),
  );

export const measurePlainClient = (plan: Plan): Promise<Measurements> =>
  withTargets(plan, [peer("valkey", "pair"), peer("kvrocks", "pair"), withEtcd], (targets) =>
    comparePlain(targets, plan),
  );

async function comparePlain(targets: readonly Target[], plan: Plan): Promise<Measurements> {
  const systems = targets.map((target) => ({ ...target, generator: LoadGenerator.plain(target.port, plan.keys) }));
  const builds = systems.flatMap(({ cluster, ...rest }) => (cluster === undefined ? [] : { ...rest, cluster }));
  const etcdKeys = Math.ceil(plan.keys / 10);
  for (const { etcd, generator } of systems) await (etcd ? fillEtcd(etcd, etcdKeys) : generator.fill([set(64)], 1));

  const loadOf = (test: Test, connections: number, among = systems): Load => ({
    name: test.name,
    isHeadline: false,
    runners: runnersOf(among, ({ cluster, etcd, generator }) => {
      if (etcd !== undefined) return etcdRunner(etcd, test, connections, etcdKeys);
      const poll = (): Promise<unknown> => generator.measure(get(1), CONNECTIONS, POLL_SECONDS);
      return {
        ...(cluster && { prepare: () => gatherLeaders(cluster, poll) }),
        run: (seconds) => generator.measure(test, connections, seconds),
      };
    }),
  });
  // A new node compiles its code during its first seconds under load.
  for (const { generator } of builds) {
    for (const test of [get(1), set(1)]) await generator.measure(test, CONNECTIONS, plan.seconds);
  }
  const many = await measureLoads("plain", [loadOf(set(1), CONNECTIONS), loadOf(get(1), CONNECTIONS)], plan);
  const single = await measureLoads("single", [loadOf(set(1), 1), loadOf(get(1), 1)], plan);
  for (const { cluster } of builds) await configure(cluster, { "read-leases": "yes" });
  const leased = { ...loadOf(get(1), 1, builds), name: "GET with read leases" };
  return { loads: [...many, ...single, ...(await measureLoads("single", [leased], plan))] };
}

async function fillEtcd(etcd: EtcdCluster, keys: number): Promise<void> {
  let written = 0;
  await onEtcd(etcd, (client) =>
    closedLoop(
      CONNECTIONS,
      () => written >= keys,
      () => client.put(textOf(written++), VALUE),
    ),
  );
}

function etcdRunner(etcd: EtcdCluster, { name }: Test, callers: number, keys: number): Runner {
  return {
    processIds: etcd.processIds(),
    async run(seconds, seed) {
      const random = new SeededRandom(seed);
      const method = name === "SET" ? "put" : "get";
      const result = await onEtcd(etcd, (client) =>
        closedLoop(callers, afterSeconds(seconds), () => client[method](textOf(random.below(keys)), VALUE)),
      );
      return { ...result, operations: result.count };
    },
  };
}

async function onEtcd<Result>(etcd: EtcdCluster, use: (client: EtcdClient) => Promise<Result>): Promise<Result> {
  const client = new EtcdClient(etcd.ports[await etcd.leader()] as number);
  return use(client).finally(() => client.close());
}
