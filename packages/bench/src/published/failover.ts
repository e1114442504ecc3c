import { setTimeout as delay } from "node:timers/promises";
import { RespConnection } from "@sherd/client";
import { RespError, textSlot } from "@sherd/client/protocol";
import type { NodeSpec, ProcessCluster } from "@sherd/testkit";
import { HOST, slotsOf } from "../redis/load.ts";
import { withCluster } from "../with-cluster.ts";
import { EtcdClient, EtcdCluster } from "./etcd.ts";
import { type FailoverResult, type Measurements, rounded } from "./results.ts";
import type { Plan } from "./rounds.ts";
import { using } from "./servers.ts";
import { configure } from "./sherd.ts";

const KEY = "failover";
/** The client writes for this long before the kill. A restarted node catches up meanwhile. */
const BEFORE_MS = 700;
/** etcd holds a write that its dead leader has lost for several seconds, so the client sends another after this time. */
const ETCD_RETRY_MS = 100;
const OUTAGE_MS_MAX = 30_000;

/**
 * Sends one write at a time, kills the leader, and returns the longest time between two acknowledgements from then on.
 * `write` returns whether it was acknowledged.
 */
async function gapAround(write: () => Promise<boolean>, kill: () => Promise<unknown>): Promise<number> {
  const state = { isKilling: false, isDead: false };
  const killed = delay(BEFORE_MS).then(async () => {
    state.isKilling = true;
    await kill();
    state.isDead = true;
  });
  let gapMs = 0;
  for (let lastMs = performance.now(), isOver = false; !isOver; ) {
    const { isDead } = state;
    const isAcknowledged = await write();
    const nowMs = performance.now();
    if (nowMs - lastMs > OUTAGE_MS_MAX) throw new Error(`no write was acknowledged for ${OUTAGE_MS_MAX} ms`);
    if (!isAcknowledged) continue;
    if (state.isKilling) gapMs = Math.max(gapMs, nowMs - lastMs);
    lastMs = nowMs;
    isOver = isDead;
  }
  await killed;
  return gapMs;
}

/** Leaders must not follow the traffic, or the client's own node would lead. */
async function sherdFailover(cluster: ProcessCluster): Promise<number> {
  const slot = textSlot(KEY);
  const shard = (await slotsOf(cluster.firstNode.clusterPort)).find(([from, to]) => slot >= from && slot <= to);
  const { nodes } = cluster.file;
  const leader = nodes.find(({ clusterPort }) => clusterPort === shard?.[2][1]) as NodeSpec;
  const { respPort } = nodes.find((node) => node !== leader) as NodeSpec;
  const connection = await RespConnection.open({ host: HOST, port: respPort });
  const write = async (): Promise<boolean> => !((await connection.call(["SET", KEY, "v"])) instanceof RespError);
  const gapMs = await gapAround(write, () => cluster.kill(leader.name)).finally(() => connection.destroy());
  await cluster.start(leader.name);
  return gapMs;
}

async function etcdFailover(cluster: EtcdCluster): Promise<number> {
  const leader = await cluster.leader();
  const client = new EtcdClient(cluster.ports.find((_, member) => member !== leader) as number);
  const put = (): Promise<boolean> =>
    client.put(KEY, "v").then(
      () => true,
      () => false,
    );
  const write = (): Promise<boolean> => Promise.race([put(), delay(ETCD_RETRY_MS, false)]);
  const gapMs = await gapAround(write, () => cluster.kill(leader)).finally(() => client.close());
  await cluster.restart(leader);
  return gapMs;
}

async function repeat(name: string, count: number, failOver: () => Promise<number>): Promise<FailoverResult> {
  process.stderr.write(`failover: ${name}\n`);
  const gaps: { gapMs: number }[] = [];
  while (gaps.length < count) gaps.push({ gapMs: rounded(await failOver()) });
  return { name, kills: gaps };
}

/** Uses new clusters, whose nodes restart quickly. */
export async function measureFailovers({ kills, beside }: Plan): Promise<Measurements> {
  const measure = (name: string, build: { readonly cli?: string }): Promise<FailoverResult[]> =>
    withCluster(build, async (cluster) => {
      await configure(cluster, { "leaders-follow-traffic": "no" });
      const without = await repeat(name, kills, () => sherdFailover(cluster));
      await configure(cluster, { "read-leases": "yes" });
      return [without, await repeat(`${name} with read leases`, kills, () => sherdFailover(cluster))];
    });
  const sherd = await measure("sherd", {});
  if (beside !== undefined) return { failovers: [...sherd, ...(await measure(beside.title, beside))] };
  const etcd = await using(
    (data) => EtcdCluster.start(data),
    (cluster) => repeat("etcd", Math.min(kills, 3), () => etcdFailover(cluster)),
  );
  return { failovers: [...sherd, etcd] };
}
