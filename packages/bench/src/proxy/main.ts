/**
 * Runs the application loads against one cluster, directly and through `sherd proxy`, and against Valkey with `WAIT`
 * and without a replica. The systems take turns, on this host's disk and with slower syncs.
 *
 *   npm run bench -- proxy [--shards 1] [--seconds 0.5] [--rounds 3] [--loads PREFIX,...] [--publish proxy]
 */
import { parseArgs } from "node:util";
import { memoryMib, type ProcessCluster, ProxyProcess } from "@sherd/testkit";
import { SlowDisk } from "../large/slow-disk.ts";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { APPLICATION_LOADS, fillSessions } from "../published/application-loads.ts";
import { warmUpRoundsOf } from "../published/applications.ts";
import { versionOf } from "../published/programs.ts";
import { using as withServers } from "../published/servers.ts";
import { gatherLeaders } from "../published/sherd.ts";
import { RedisServers } from "../redis/servers.ts";
import { withCluster } from "../with-cluster.ts";
import { checkSlowSyncs, measure, type Setup } from "./measure.ts";
import { headlineOf, type Result, reportOf } from "./tables.ts";

/** Valkey gets its best case, so it never rewrites its AOF. */
const VALKEY_OPTIONS = { "auto-aof-rewrite-percentage": 0 };

const { values } = parseArgs({
  options: {
    shards: { type: "string", default: "1" },
    seconds: { type: "string", default: "0.5" },
    rounds: { type: "string", default: "3" },
    loads: { type: "string", default: "" },
    publish: { type: "string" },
  },
});
const shards = wholeNumber("shards", values.shards, 1);
const seconds = Number(values.seconds);
if (!(seconds > 0)) throw new RangeError("--seconds must be a positive number");
const rounds = wholeNumber("rounds", values.rounds, 1);
const loads = APPLICATION_LOADS.filter(({ name }) => values.loads.split(",").some((prefix) => name.startsWith(prefix)));
if (loads.length === 0) throw new RangeError("--loads matches no load");
const output = new Output("proxy", values.publish);
const valkeyVersion = `Valkey ${versionOf("valkey-server")}`;
const disk = new SlowDisk();
process.env["LD_PRELOAD"] = disk.library;
process.once("exit", () => disk.remove());

async function measureAll(cluster: ProcessCluster, waitPort: number, singlePort: number): Promise<void> {
  const { respPort } = cluster.firstNode;
  for (const port of [respPort, waitPort, singlePort]) await fillSessions(port);
  // The proxy prefers a node that leads, so both paths then use the same one.
  await gatherLeaders(cluster, () => APPLICATION_LOADS[0].run(respPort, seconds, 0));
  const proxy = await ProxyProcess.spawn(cluster, { http: true });
  try {
    await proxy.ready;
    const setup: Setup = { cluster, proxy, waitPort, singlePort, disk, seconds, rounds };
    await checkSlowSyncs(setup);
    for (const load of loads) await load.run(proxy.port, 2 * warmUpRoundsOf(load) * seconds, 0);
    const results: Result[] = [];
    for (const load of loads) results.push(await measure(load, setup));
    output.print(reportOf(results, memoryMib(proxy.pid, "VmHWM")));
    output.headline(headlineOf(results));
  } finally {
    await proxy.signal("SIGTERM");
  }
}

await withServers(
  (data) => RedisServers.replicated("valkey", data, 2, VALKEY_OPTIONS),
  (replicated) =>
    withServers(
      (data) => RedisServers.single("valkey", data, VALKEY_OPTIONS),
      (single) =>
        withCluster({ shards, preset: "redis" }, (cluster) => measureAll(cluster, replicated.port, single.port)),
    ),
);
output.finish([valkeyVersion]);
