import { deepStrictEqual, ok } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { ProxyProcess } from "@sherd/testkit";
import { type Lab, report, type Scenario } from "./lab.ts";
import { QueueLoad } from "./queue-load.ts";
import { allReady, ONE_SHARD, rolesOf } from "./queue-scenarios.ts";
import { QueueWrites } from "./queue-writes.ts";

/** From 0.3 to 3 s. The steps are small, because a hang does most harm if it ends just after a client's timeout. */
const HANGS_MS = Array.from({ length: 19 }, (_, step) => 300 + 150 * step);
/** The node that has hung gets this long to run what it still holds, and to learn who leads. */
const RECOVERY_MS = 1_000;
/** After a restart, the proxy chooses one of two nodes, so it soon uses one in the other role. */
const RESTARTS_IN_A_ROW_MAX = 20;

async function abandonedRequests({ host, httpPort }: ProxyProcess): Promise<number> {
  const metrics = await (await fetch(`http://${host}:${httpPort}/metrics`)).text();
  return Number(/^sherd_proxy_abandoned_requests_total\S* (\d+)$/m.exec(metrics)?.[1]);
}

async function hang(pid: number, durationMs: number, load: QueueLoad): Promise<void> {
  await load.burst();
  process.kill(pid, "SIGSTOP");
  await sleep(durationMs);
  process.kill(pid, "SIGCONT");
}

/** Has the proxy's node hang for each duration, as the leader and as a follower. It yields after each fault. */
async function* injectHangs(lab: Lab, load: QueueLoad): AsyncGenerator<string> {
  const remainingMs = { leader: [...HANGS_MS], follower: [...HANGS_MS] };
  let restarts = 0;
  while (remainingMs.leader.length + remainingMs.follower.length > 0) {
    const { used, leader } = await rolesOf(lab, load);
    const role = used === leader ? "leader" : "follower";
    const node = lab.cluster.process(used);
    const durationMs = remainingMs[role].pop();
    if (durationMs === undefined) {
      restarts += 1;
      ok(restarts <= RESTARTS_IN_A_ROW_MAX, `The proxy always uses a ${role}.`);
      await node.signal("SIGTERM");
      await lab.cluster.start(used);
    } else {
      restarts = 0;
      await hang(node.pid, durationMs, load);
    }
    await Promise.all([sleep(RECOVERY_MS), load.worksAgain(), allReady(lab)]);
    yield durationMs === undefined ? `${role} restarts` : `${role} hangs for ${durationMs} ms`;
  }
}

/**
 * Counts what clients with short timeouts lose. No acknowledged write may be undone. A client that gives up can lose
 * a job or repeat a write, which depends on the host's speed, but the proxy must then report an abandoned request.
 */
export const queuesWithShortHangs: Scenario = {
  ...ONE_SHARD,
  async run(lab) {
    // By default the leader moves to the node that the proxy uses.
    await lab.call("node-1", "CONFIG", "SET", "leaders-follow-traffic", "no");
    const proxy = await ProxyProcess.spawn(lab.cluster, { http: true });
    process.on("uncaughtExceptionMonitor", () => console.error(proxy.output));
    await proxy.ready;
    const load = new QueueLoad(proxy.host, proxy.port);
    await load.worksAgain();
    const clients = load.programs.map((program) => new QueueWrites(program));

    for await (const fault of injectHangs(lab, load)) {
      const pauseMs = Math.max(...clients.map((client) => client.takeLongestWriteMs()));
      report(`${fault} (${await abandonedRequests(proxy)} abandoned so far)`, pauseMs);
    }

    await Promise.all(clients.map((client) => client.stop()));
    const jobs = await load.finish();
    const writes = Object.fromEntries(
      await Promise.all(clients.map(async (client) => [client.name, await client.tally(load)] as const)),
    );
    console.table(writes);
    for (const [name, { undoneSets, lostIncrs }] of Object.entries(writes))
      deepStrictEqual({ name, undoneSets, lostIncrs }, { name, undoneSets: 0, lostIncrs: 0 });

    const harms = [
      ...Object.values(jobs).map(({ lost, doubled }) => lost + doubled),
      ...Object.values(writes).map(({ doubledIncrs }) => doubledIncrs),
    ].reduce((sum, count) => sum + count);
    const abandoned = await abandonedRequests(proxy);
    ok(harms <= abandoned, `${harms} jobs or increments were lost or doubled, but the proxy reports ${abandoned}.`);
  },
};
