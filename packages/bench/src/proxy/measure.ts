import { cpuSecondsOf, type ProcessCluster, type ProxyProcess } from "@sherd/testkit";
import type { SlowDisk } from "../large/slow-disk.ts";
import { metricsAt } from "../metrics.ts";
import { pipeline } from "../pipeline.ts";
import type { ApplicationLoad } from "../published/application-loads.ts";
import { untilIdle } from "../published/idle.ts";
import { untilLevel } from "../published/level.ts";
import { type Result, type Round, type Sample, SLOW_SYNC_MS } from "./tables.ts";
import { WAYS, type Way, withWaits } from "./waits.ts";

const WARM_UP_WINDOW = 2;
const WARM_UP_SAMPLES_MAX = 8;
/** A write that takes this long has waited for the slow disk, and not for the host. */
const CHECK_SYNC_MS = 100;

export interface Setup {
  readonly cluster: ProcessCluster;
  readonly proxy: ProxyProcess;
  /** The ports of Valkey with two replicas, and without one. */
  readonly waitPort: number;
  readonly singlePort: number;
  readonly disk: SlowDisk;
  readonly seconds: number;
  readonly rounds: number;
}

type Run = (seconds: number, seed: number) => ReturnType<ApplicationLoad["run"]>;

/** Throws if a server syncs in a way that the preloaded library does not delay. */
export async function checkSlowSyncs({ cluster, waitPort, singlePort, disk }: Setup): Promise<void> {
  disk.setSyncLatencyUs(CHECK_SYNC_MS * 1_000);
  for (const port of [cluster.firstNode.respPort, waitPort, singlePort]) {
    const fromMs = performance.now();
    await pipeline(
      port,
      1,
      () => ["SET", "check", "1"],
      (reply) => reply === "OK",
    );
    if (performance.now() - fromMs < CHECK_SYNC_MS) throw new Error(`the slow disk does not delay the port ${port}`);
  }
  disk.setSyncLatencyUs(0);
}

async function sample(run: Run, seed: number, { cluster, proxy, seconds }: Setup): Promise<Sample> {
  const received = async (): Promise<number> =>
    (await metricsAt([proxy.httpPort as number]))("sherd_proxy_commands_total");
  await untilIdle(seconds / 4);
  const receivedBefore = await received();
  const [nodes, own] = [cpuSecondsOf(cluster.pids), cpuSecondsOf([proxy.pid])];
  const { perSecond, p99Ms, operations } = await run(seconds, seed);
  const since = (pids: readonly number[], before: number): number => ((cpuSecondsOf(pids) - before) * 1e6) / operations;
  const [nodesUs, proxyUs] = [since(cluster.pids, nodes), since([proxy.pid], own)];
  return { perSecond, p99Ms, nodesUs, proxyUs, commands: ((await received()) - receivedBefore) / operations };
}

/** Tries each way of waiting, and returns the fastest. */
async function fastestWaiting(load: ApplicationLoad, { waitPort, seconds }: Setup): Promise<Run> {
  const runOf =
    (way: Way): Run =>
    (length, seed) =>
      withWaits(waitPort, way, () => load.run(waitPort, length, seed));
  const rates: number[] = [];
  for (const way of WAYS) rates.push((await runOf(way)(seconds / 2, 0)).perSecond);
  process.stderr.write(`${load.name}: ${WAYS.map((way, at) => `${way} WAIT ${rates[at]?.toFixed(0)}/s`).join(", ")}\n`);
  return runOf(WAYS[rates.indexOf(Math.max(...rates))] as Way);
}

export async function measure(load: ApplicationLoad, setup: Setup): Promise<Result> {
  const on =
    (port: number): Run =>
    (seconds, seed) =>
      load.run(port, seconds, seed);
  const [direct, proxy, single] = [on(setup.cluster.firstNode.respPort), on(setup.proxy.port), on(setup.singlePort)];
  const warmUp = async (run: Run): Promise<number> => (await run(setup.seconds / 2, 0)).perSecond;
  const roundsWith = async (syncMs: number): Promise<Round[]> => {
    setup.disk.setSyncLatencyUs(syncMs * 1_000);
    const wait = await fastestWaiting(load, setup);
    const rounds: Round[] = [];
    for (let seed = 1; seed <= setup.rounds; seed += 1) {
      rounds.push({
        direct: await sample(direct, seed, setup),
        proxy: await sample(proxy, seed, setup),
        wait: await sample(wait, seed, setup),
        single: await sample(single, seed, setup),
      });
    }
    setup.disk.setSyncLatencyUs(0);
    return rounds;
  };
  // Only sherd has to compile its code.
  await warmUp(single);
  for (const run of [direct, proxy]) await untilLevel(() => warmUp(run), WARM_UP_WINDOW, WARM_UP_SAMPLES_MAX);
  return { name: load.name, rounds: { local: await roundsWith(0), slow: await roundsWith(SLOW_SYNC_MS) } };
}
