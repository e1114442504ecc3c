/**
 * A cluster grows from three nodes and one shard to nine and three, and shrinks again, while leaders are killed. BullMQ,
 * Celery and counters run through two proxies, see no error, and lose and double nothing (needs PyPI and npm).
 *
 * One proxy and its queues have the default settings. The other has `--ordered-pipelines no`, and its queues have hash
 * tags. Both must use each new leader. In the end, no node is left that the proxies were started with.
 */
import { join } from "node:path";
import type { NodeSpec } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, type TestContext, test, vi } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { Application } from "../harness/grow/application.ts";
import { type Leader, Operator } from "../harness/grow/operator.ts";
import { compatPath, pythonWithRedis } from "../harness/guide-clients.ts";
import type { Command } from "../harness/network/queue-program.ts";
import { installedCopyOf } from "../harness/npm.ts";
import { startTestProxy } from "../harness/proxy.ts";
import { DataSet } from "../harness/reshard/data-set.ts";
import { keyInSlots, MIB, SLOTS } from "../harness/reshard/moves.ts";

/** Each node has its own address, and so counts as a machine. */
const HOSTS = Array.from({ length: 9 }, (_, at) => `127.0.0.${at + 1}`);
/** With this size and rate, a move takes long enough for a kill to interrupt it. */
const DATA_BYTES = 1.5 * MIB;
const RATE = "--rate 0.1";
const POLL = { interval: 500 };

interface Site {
  readonly cluster: TestCluster;
  readonly operator: Operator;
  readonly applications: readonly [Application, Application];
}

async function start({ skip }: TestContext): Promise<Site> {
  // The suite starts about thirty processes, which then compile their code only once.
  vi.stubEnv("NODE_COMPILE_CACHE", newDirectory());
  onTestFinished(() => void vi.unstubAllEnvs());
  const python = await pythonWithRedis(skip, "libraries/queues.txt");
  const folder = await installedCopyOf(compatPath("queues"), skip);
  const programs: Record<string, Command> = {
    BullMQ: [process.execPath, join(folder, "with-bullmq.mjs")],
    Celery: [python, join(folder, "with_celery.py")],
  };
  // The first third of the slots stays, so each tagged queue moves to a new shard.
  const tagged = Object.entries(programs).map(([name, command], at): [string, Command] => {
    const tag = `{${keyInSlots("", (slot) => Math.floor((3 * slot) / SLOTS) === at + 1)}}`;
    return [name + tag, ["env", `QUEUE_TAG=${tag}`, ...command]];
  });
  const cluster = await TestCluster.start({ preset: "redis", hosts: HOSTS });
  const ordered = await startTestProxy(cluster, { http: true });
  const unordered = await startTestProxy(cluster, { http: true, args: ["--ordered-pipelines", "no"] });
  const applications = [
    new Application(ordered, 2, programs),
    new Application(unordered, 3, Object.fromEntries(tagged)),
  ] as const;
  return { cluster, operator: new Operator(cluster), applications };
}

/** Waits until all queues run, and both proxies send commands straight to every shard's current leader. */
async function expectService({ operator, applications }: Site): Promise<void> {
  const check = async (application: Application): Promise<void> => {
    const unusedLeaders = async (): Promise<Leader[]> => {
      const leaders = await operator.leaders();
      const isUsed = await Promise.all(leaders.map((leader) => application.usesLane(leader)));
      return leaders.filter((_, at) => !isUsed[at]);
    };
    await application.worksAgain();
    await expect.poll(unusedLeaders, POLL).toEqual([]);
    const before = await application.laneCommands();
    await expect.poll(() => application.laneCommands(), POLL).toBeGreaterThan(before);
  };
  await Promise.all(applications.map(check));
}

/** Changes the number of shards. After the first handover, it kills the leader of a shard that gives slots away. */
async function reshardWithKill(site: Site, shards: number): Promise<void> {
  const { cluster, operator, applications } = site;
  const layout = async (): Promise<unknown[]> => (await operator.shards()).map(({ slots }) => slots);
  const before = await layout();
  await operator.run(`cluster reshard --shards ${shards} ${RATE}`);
  await expect.poll(layout, POLL).not.toEqual(before);
  const { name } = (await operator.leaders()).at(shards > before.length ? 0 : -1) as NodeSpec;
  operator.contact = cluster.file.nodes.findLast((node) => node.name !== name) as NodeSpec;
  await Promise.all(applications.map((application) => application.burst()));
  await operator.process(name).signal("SIGKILL");
  console.log(`killed ${name}`);
  expect((await operator.status()).reshard, "the move that the kill interrupts").toBeDefined();
  await operator.run("cluster reshard --wait");
  expect(await layout()).toHaveLength(shards);
  await expectService(site);
  await operator.startAgain(name);
  await operator.run("wait --ready");
  await expectService(site);
}

async function grow(site: Site): Promise<void> {
  const { operator } = site;
  const token = await operator.run("cluster token");
  const { nodes } = await TestCluster.plan({ nodes: HOSTS.length, hosts: HOSTS });
  await Promise.all(nodes.slice(3).map((node) => operator.join(node, token)));
  await operator.run("wait --ready");
  // The number is given, because the recommended one becomes 1 once the untagged queues have sent enough requests.
  await reshardWithKill(site, 3);
  const holders = (await operator.shards()).flatMap(({ replicas }) => replicas.map(({ node }) => node));
  expect(holders.sort()).toEqual(nodes.map(({ name }) => name));
}

async function shrink(site: Site): Promise<void> {
  const { cluster, operator } = site;
  const leaving = cluster.names.slice(0, -3);
  for (const name of leaving) await operator.run(`cluster remove ${name}`);
  await operator.run("wait --ready");
  expect((await operator.status()).nodes.map(({ name }) => name).sort()).toEqual(cluster.names.slice(-3));
  for (const process of leaving.map((name) => operator.process(name))) {
    await expect.poll(() => process.running).toBe(false);
    await process.exited;
    expect(process.output).toContain("SHERD_NODE_REMOVED");
  }
  await expectService(site);
  await reshardWithKill(site, 1);
}

test("three nodes become nine and three again, and the clients of running proxies notice only pauses", async (context) => {
  const site = await start(context);
  const redis = new Redis(site.applications[0].proxy.url, { retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  const data = new DataSet(DATA_BYTES);
  await data.write(redis);
  await expectService(site);

  await grow(site);
  await data.verify(redis);
  await shrink(site);
  await data.verify(redis);
  await Promise.all(site.applications.map((application) => application.finish()));
});
