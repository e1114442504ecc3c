import { RedisServers } from "../redis/servers.ts";
import { withCluster } from "../with-cluster.ts";
import { runFirstRequests } from "./application-loads.ts";
import { untilLevel, type WarmUp } from "./level.ts";
import { CURVE_WINDOW_SECONDS, type Measurements } from "./results.ts";
import { inTime, type Plan } from "./rounds.ts";
import { using } from "./servers.ts";

const CLIENT_WARM_UP_SECONDS = 3;
const CURVE_SECONDS_MAX = 90;

/** Measures the web request on a new cluster, second by second, from the cluster's first command on. */
export async function measureCurve({ beside }: Plan): Promise<Measurements> {
  // The load generator compiles its own code beforehand.
  await using(
    (data) => RedisServers.single("valkey", data),
    ({ port }) => runFirstRequests(port, CLIENT_WARM_UP_SECONDS, 0),
  );
  return { curve: await curveOf({}), ...(beside && { otherCurve: await curveOf(beside) }) };
}

function curveOf(build: { readonly cli?: string }): Promise<WarmUp> {
  return withCluster(build, async ({ firstNode }) => {
    let seed = 0;
    const sample = async (): Promise<number> => {
      seed += 1;
      return Math.round((await inTime(runFirstRequests(firstNode.respPort, 1, seed))).perSecond);
    };
    return untilLevel(sample, CURVE_WINDOW_SECONDS, CURVE_SECONDS_MAX);
  });
}
