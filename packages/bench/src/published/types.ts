/** Measures the common commands of each data type, from a cluster client. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { BystanderTask } from "../redis/bystander.ts";
import { withLoad } from "../redis/load.ts";
import { MEMBERS_AT_ONCE_MAX, STRING_FILLING, type Test, typeFilling, typeTests } from "../redis/tests.ts";
import type { Measurements } from "./results.ts";
import { measureLoads, type Plan, type Runner } from "./rounds.ts";
import { peer, routedPortOf, runnersOf, withTargets } from "./servers.ts";

const CONNECTIONS = 64;

export function measureTypes(plan: Plan): Promise<Measurements> {
  const { collections, members } = plan;
  const bystander = plan.hasBystander ? new Worker(new URL("../redis/bystander.js", import.meta.url)) : undefined;
  const run = (port: number, test: Test, seconds: number): ReturnType<Runner["run"]> =>
    withLoad(port, collections, members, async (load) => {
      bystander?.postMessage({ port, members, test, seconds } satisfies BystanderTask);
      const bystanderResult = bystander && (once(bystander, "message") as Promise<[p99Ms: number]>);
      const measuring = load.measure(test, CONNECTIONS, seconds);
      // Wait for the bystander even if the load fails. Otherwise the next test would receive this test's result.
      await Promise.allSettled([measuring, bystanderResult]);
      const measured = await measuring;
      return { ...measured, p99Ms: (await bystanderResult)?.[0] ?? measured.p99Ms };
    });
  return withTargets(plan, [peer("valkey", "cluster")], async (targets) => {
    const atOnce = Math.min(members, MEMBERS_AT_ONCE_MAX);
    for (const port of targets.map(routedPortOf)) {
      await withLoad(port, collections, members, (load) => load.fill(STRING_FILLING, members));
      await withLoad(port, collections, members, (load) => load.fill(typeFilling(atOnce), atOnce));
    }
    const loads = typeTests(plan.pipeline).map((test) => ({
      name: test.name,
      isHeadline: false,
      runners: runnersOf(targets, (target) => ({ run: (seconds) => run(routedPortOf(target), test, seconds) })),
    }));
    return { loads: await measureLoads("types", loads, plan) };
  }).finally(() => void bystander?.terminate());
}
