/**
 * load: applications whose live data has a constant size. They run at fixed rates, survive failovers, and report lost
 * data. Their connections stay open until the process exits.
 */
import type { NodeSpec } from "@sherd/testkit";
import { startJobs } from "./jobs.ts";
import { startCache, startProfiles, startSessions } from "./keys.ts";
import { type Address, Load, type Monitor } from "./load.ts";
import { startNotes } from "./notes.ts";
import { startStream } from "./stream.ts";
import { startTasks } from "./tasks.ts";
import { startSessionVisitors, startVisitors } from "./visitors.ts";

export { type Load, type Monitor, OUTAGE_MS_MAX } from "./load.ts";

/** The cache reaches this ceiling in about a minute and a half. */
const DATA_SIZE_MAX = "48mb";

export async function startLoad(nodes: readonly NodeSpec[], proxy: Address, monitor: Monitor): Promise<Load> {
  const [first, second] = nodes as [NodeSpec, NodeSpec];
  const load = new Load(monitor);
  await load.connect(first)("CONFIG", "SET", "max-data-size", DATA_SIZE_MAX, "maxmemory-policy", "volatile-lru");
  await startStream(load, load.connect(first));
  await startNotes(load, load.connect(proxy));
  startTasks(load, proxy);
  startJobs(load, first, second);
  startSessions(load, load.connect(second));
  startProfiles(load, load.connect(second));
  startCache(load, load.connect(first));
  startVisitors(load, [...nodes, proxy]);
  startSessionVisitors(load, nodes);
  return load;
}
