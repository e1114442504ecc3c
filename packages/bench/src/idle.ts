/**
 * Measures the CPU usage of three idle nodes, for each minute after they start.
 *
 *   npm run bench -- idle [--shards 5] [--minutes 4]
 */

import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { cpuSecondsOf } from "@sherd/testkit";
import { machineLine } from "./machine.ts";
import { wholeNumber } from "./options.ts";
import { withCluster } from "./with-cluster.ts";

const { values } = parseArgs({
  options: { shards: { type: "string", default: "5" }, minutes: { type: "string", default: "4" } },
});
const minutes = wholeNumber("minutes", values.minutes, 1);

await withCluster({ shards: wholeNumber("shards", values.shards, 1) }, async (cluster) => {
  for (let minute = 1; minute <= minutes; minute += 1) {
    const nodes = cluster.pids.map((id) => ({ id, before: cpuSecondsOf([id]) }));
    await delay(60_000);
    const shares = nodes.map(({ id, before }) => `${(((cpuSecondsOf([id]) - before) * 100) / 60).toFixed(2)} %`);
    process.stdout.write(`minute ${minute}: ${shares.join(", ")}\n`);
  }
});
process.stdout.write(machineLine());
