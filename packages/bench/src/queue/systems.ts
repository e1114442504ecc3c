import { type ProcessCluster, ProxyProcess } from "@sherd/testkit";
import { using } from "../published/servers.ts";
import { HOST } from "../redis/load.ts";
import { ask, MASTER_NAME, masterPortAt, textOf, ValkeySentinel } from "../redis/sentinel.ts";
import { withCluster } from "../with-cluster.ts";
import type { ClientOptions } from "./load.ts";

export interface System {
  readonly options: ClientOptions;
  /** Kills the server that the clients use, and returns the function that starts it again. */
  kill(): Promise<() => Promise<void>>;
}

/** Starts a system, runs `use` with it, and removes it. */
export type Starter = <Result>(use: (system: System) => Promise<Result>) => Promise<Result>;

const PRESET = { preset: "redis", shards: 1 } as const;

/** These are the settings of docs/use/clients.md. */
const throughSentinels = (ports: readonly number[]): ClientOptions => ({
  name: MASTER_NAME,
  sentinels: ports.map((port) => ({ host: HOST, port })),
  socketTimeout: 4_000,
  connectTimeout: 1_000,
  sentinelCommandTimeout: 1_000,
});

async function killAt(cluster: ProcessCluster, port: number): ReturnType<System["kill"]> {
  const node = cluster.file.nodes.find(({ respPort }) => respPort === port);
  if (node === undefined) throw new Error(`no node has the port ${port}`);
  await cluster.kill(node.name);
  return () => cluster.start(node.name);
}

const valkey: Starter = (use) =>
  using(
    (data) => ValkeySentinel.start(data),
    (servers) => use({ options: throughSentinels(servers.sentinelPorts), kill: () => servers.killMaster() }),
  );

const sherdWithSentinel: Starter = (use) =>
  withCluster(PRESET, (cluster) =>
    use({
      options: throughSentinels(cluster.file.nodes.map(({ respPort }) => respPort)),
      kill: async () => killAt(cluster, await masterPortAt(cluster.firstNode.respPort)),
    }),
  );

const sherdWithProxy: Starter = (use) =>
  withCluster(PRESET, async (cluster) => {
    const proxy = await ProxyProcess.spawn(cluster);
    const { host, port } = proxy;
    const kill = async (): ReturnType<System["kill"]> =>
      killAt(cluster, Number(/laddr=\S+:(\d+)/.exec(textOf(await ask(port, "CLIENT", "INFO")))?.[1]));
    try {
      await proxy.ready;
      return await use({ options: { host, port }, kill });
    } finally {
      await proxy.signal("SIGKILL");
    }
  });

export const SYSTEMS: Readonly<Record<string, Starter>> = {
  "Valkey with Sentinel": valkey,
  "sherd with Sentinel": sherdWithSentinel,
  "sherd with the proxy": sherdWithProxy,
};
