/** Loads that send one kind of command for random keys. */
import { afterSeconds, closedLoop } from "@sherd/testkit";
import { SeededRandom } from "sherd/core/base";
import { LoadGenerator, textOf, withLoad } from "../redis/load.ts";
import { type Test, testOf } from "../redis/tests.ts";
import { EtcdClient, EtcdCluster } from "./etcd.ts";
import type { Measurements } from "./results.ts";
import { type Load, measureLoads, type Plan, type Runner } from "./rounds.ts";
import { peer, routedPortOf, runnersOf, type Starter, type Target, using, withTargets } from "./servers.ts";
import { configure, gatherLeaders } from "./sherd.ts";

const CONNECTIONS = 64;
const POLL_SECONDS = 0.25;

/** Returns random text, which compresses little. */
function valueOf(bytes: number): string {
  const random = new SeededRandom(bytes);
  return Buffer.from(Array.from({ length: bytes }, () => random.below(256)))
    .toString("base64")
    .slice(0, bytes);
}
const VALUE = valueOf(80);

const set = (pipeline: number): Test => testOf("SET", pipeline, "SET", "key:{<key>}", VALUE);
const get = (pipeline: number): Test => testOf("GET", pipeline, "GET", "key:{<key>}");

export const measureClusterClient = (plan: Plan): Promise<Measurements> =>
  withTargets(plan, [peer("valkey", "cluster")], async (targets) => {
    for (const port of targets.map(routedPortOf)) await withLoad(port, plan.keys, (load) => load.fill(set(64)));
    const loads = [set(1), get(1), set(16), get(16)].map(
      (test): Load => ({
        name: test.name,
        runners: runnersOf(targets, (target) => ({
          run: (seconds) =>
            withLoad(routedPortOf(target), plan.keys, (load) => load.measure(test, CONNECTIONS, seconds)),
        })),
      }),
    );
    // A new node compiles its code during its first seconds under load.
    for (const { runners } of loads) {
      for (const runner of [runners.sherd, runners.other]) await runner?.run(plan.seconds, 0);
    }
    return { loads: await measureLoads("cluster", loads, plan) };
  });

const withEtcd: Starter = (use) =>
  using(
    (data) => EtcdCluster.start(data),
    (etcd) => use({ system: "etcd", port: etcd.ports[0] as number, processIds: etcd.processIds(), etcd }),
  );

export const measurePlainClient = (plan: Plan): Promise<Measurements> =>
  withTargets(plan, [peer("valkey", "replicated"), peer("kvrocks", "replicated"), withEtcd], (targets) =>
    comparePlain(targets, plan),
  );

async function comparePlain(targets: readonly Target[], plan: Plan): Promise<Measurements> {
  const systems = targets.map((target) => ({ ...target, generator: LoadGenerator.plain(target.port, plan.keys) }));
  const builds = systems.flatMap(({ cluster, ...rest }) => (cluster === undefined ? [] : { ...rest, cluster }));
  const etcdKeys = Math.ceil(plan.keys / 10);
  for (const { etcd, generator } of systems) await (etcd ? fillEtcd(etcd, etcdKeys) : generator.fill(set(64)));

  const loadOf = (test: Test, connections: number, among = systems): Load => ({
    name: test.name,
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
