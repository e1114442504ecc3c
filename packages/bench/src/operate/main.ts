/**
 * Operates a large cluster of three nodes while clients write, and measures each step. The directory keeps the cluster
 * and the results, so that a later call can run further steps. Without --only, all steps run that have no result yet.
 *
 *   npm run bench -- operate --data DIR [--keys 30000000] [--memory-mib 2048] [--writes 1000]
 *                            [--only STEP,...] [--publish operate]
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { withCluster } from "../with-cluster.ts";
import { KEPT_EVERY } from "./keys.ts";
import { Run } from "./run.ts";
import { STEPS, Steps } from "./steps.ts";

const { values } = parseArgs({
  options: {
    data: { type: "string" },
    keys: { type: "string", default: "30000000" },
    "memory-mib": { type: "string", default: "2048" },
    writes: { type: "string", default: "1000" },
    only: { type: "string" },
    publish: { type: "string" },
  },
});
const keys = wholeNumber("keys", values.keys, KEPT_EVERY);
if (keys % KEPT_EVERY !== 0) throw new RangeError(`--keys must be a multiple of ${KEPT_EVERY}`);
if (values.data === undefined) throw new RangeError("--data must name a directory for the cluster and the results");
const only = values.only?.split(",");
const known: readonly string[] = [...STEPS, "report"];
if (only?.some((step) => !known.includes(step))) throw new RangeError(`--only takes ${known.join(", ")}`);

const output = new Output("operate", values.publish);
const writesPerSecond = wholeNumber("writes", values.writes, 1);
const run = new Run(values.data, { keys, writesPerSecond }, wholeNumber("memory-mib", values["memory-mib"], 1));
const chosen = STEPS.filter((step) => only?.includes(step) ?? !run.has(step));
if (chosen.length > 0) {
  const args = ["--memory-mib", `${run.state.memoryMib}`];
  await withCluster(
    { directory: join(run.directory, "sherd"), shards: 1, replicas: 1, reshards: true, args },
    async (cluster) => {
      const steps = new Steps(run, cluster);
      for (const step of chosen) await steps.perform(step);
    },
  );
}
output.print(run.report());
if (run.excesses().length > 0) throw new Error(run.excesses().join("\n"));
output.finish();
