import { APPLICATION_LOADS, type ApplicationLoad, fillSessions } from "./application-loads.ts";
import type { Measurements } from "./results.ts";
import { chosenLoads, measureLoads, type Plan } from "./rounds.ts";
import { runnersOf, UNSHARDED, withTargets } from "./servers.ts";
import { gatherLeaders } from "./sherd.ts";

const POLL_SECONDS = 0.25;

/** This load uses all shards and the coordinator. */
const [MIX] = APPLICATION_LOADS;

/**
 * Each new kind of load makes V8 compile parts of a node again, so all loads run before any is measured. With BullMQ,
 * whose scripts use the most code, that takes the longest.
 */
const warmUpRoundsOf = (load: ApplicationLoad): number => (load === MIX || load.name.startsWith("BullMQ") ? 4 : 1 / 2);

export const measureApplications = (plan: Plan): Promise<Measurements> =>
  withTargets(plan, UNSHARDED, async (targets) => {
    for (const { port, cluster } of targets) {
      await fillSessions(port);
      if (cluster === undefined) continue;
      for (const load of chosenLoads(APPLICATION_LOADS, plan))
        await load.run(port, warmUpRoundsOf(load) * plan.seconds, 0);
    }
    const loads = APPLICATION_LOADS.map((load) => ({
      ...load,
      runners: runnersOf(targets, ({ port, cluster }) => ({
        ...(cluster && { prepare: () => gatherLeaders(cluster, () => MIX.run(port, POLL_SECONDS, 0)) }),
        run: (seconds, seed) => load.run(port, seconds, seed),
      })),
    }));
    return { loads: await measureLoads("applications", loads, plan) };
  });
