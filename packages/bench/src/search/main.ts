/** Writes and searches checkpoints on one node. docs/run/performance.md describes the method. It runs only on Linux. */

import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { RespConnection } from "@sherd/client";
import { afterSeconds, closedLoop, type LoadResult, memoryMib, type ProcessCluster } from "@sherd/testkit";
import { dropFromPageCache } from "../large/files.ts";
import { firstReplyMs } from "../large/first-reply.ts";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { figure } from "../published/figures.ts";
import { withCluster } from "../with-cluster.ts";
import {
  CHECKPOINTS_PER_THREAD,
  CHECKPOINTS_PER_WAVE,
  createIndex,
  expectTotal,
  historyOf,
  lookupOf,
  must,
  writeOf,
} from "./checkpoints.ts";

const { values } = parseArgs({
  options: {
    checkpoints: { type: "string", default: "10000000" },
    "memory-mib": { type: "string", default: "512" },
    seconds: { type: "string", default: "10" },
    only: { type: "string" },
    publish: { type: "string" },
  },
});
const output = new Output("search", values.publish);
if (values.only !== undefined && !["indexed", "plain"].includes(values.only))
  throw new RangeError("--only takes indexed or plain");
const count =
  Math.ceil(wholeNumber("checkpoints", values.checkpoints, 1) / CHECKPOINTS_PER_WAVE) * CHECKPOINTS_PER_WAVE;
const seconds = wholeNumber("seconds", values.seconds, 1);
const args = ["--memory-mib", `${wholeNumber("memory-mib", values["memory-mib"], 1)}`];
const threads = count / CHECKPOINTS_PER_THREAD;

const CONNECTIONS = 8;
const WRITES_IN_FLIGHT = 512;
const SEARCHES_IN_FLIGHT = 32;
const INDEX = "checkpoints";
const COUNT_ALL = ["FT.SEARCH", INDEX, "*", "LIMIT", "0", "0"];

const report = (what: string, text: string): void => output.print(`| ${what} | ${text} |`);
const rateOf = ({ perSecond, p99Ms }: LoadResult): string => `${figure(perSecond)}/s, p99 ${figure(p99Ms)} ms`;
const secondsOf = (ms: number): string => `${figure(ms / 1_000)} s`;

async function connect({
  firstNode: { host, respPort: port },
}: ProcessCluster): Promise<(client: number) => RespConnection> {
  const connections = await Promise.all(Array.from({ length: CONNECTIONS }, () => RespConnection.open({ host, port })));
  return (client) => connections[client % CONNECTIONS] as RespConnection;
}

type Connections = Awaited<ReturnType<typeof connect>>;

async function write(of: Connections, label: string): Promise<void> {
  let next = 0;
  const load = await closedLoop(
    WRITES_IN_FLIGHT,
    () => next >= count,
    (client) => must(of(client), writeOf(next++)),
  );
  report(`new checkpoints, ${label}`, rateOf(load));
  const update = (client: number): Promise<unknown> => must(of(client), writeOf(randomInt(count), true));
  report(
    `overwrites of random checkpoints, ${label}`,
    rateOf(await closedLoop(WRITES_IN_FLIGHT, afterSeconds(seconds), update)),
  );
}

async function lookUp(of: Connections, label: string, searchOf: typeof lookupOf, among: number): Promise<void> {
  const search = (client: number): Promise<void> =>
    expectTotal(of(client), searchOf(INDEX, randomInt(among)), CHECKPOINTS_PER_THREAD);
  await closedLoop(SEARCHES_IN_FLIGHT, afterSeconds(seconds / 2), search);
  report(label, rateOf(await closedLoop(SEARCHES_IN_FLIGHT, afterSeconds(seconds), search)));
}

/** The searches read the very keys that the writers change. */
async function searchHotKeys(of: Connections): Promise<void> {
  const writeHot = (): Promise<LoadResult> =>
    closedLoop(CONNECTIONS / 2, afterSeconds(seconds / 2), (client) =>
      must(of(client), writeOf(randomInt(1_000), true)),
    );
  report("four writers of 1,000 keys", rateOf(await writeHot()));
  const hot = ["FT.SEARCH", INDEX, "@checkpoint_ts:[-inf (1800000001000]", "LIMIT", "0", "1000"];
  const searching = closedLoop(1, afterSeconds(seconds / 2), () => expectTotal(of(CONNECTIONS - 1), hot, 1_000));
  const [writes, searches] = await Promise.all([writeHot(), searching]);
  report("those writers, while searches return all their keys", rateOf(writes));
  report("those searches", rateOf(searches));
}

async function timed(label: string, work: () => Promise<unknown>): Promise<void> {
  const sinceMs = performance.now();
  await work();
  report(label, secondsOf(performance.now() - sinceMs));
}

const reportMemory = (cluster: ProcessCluster, label: string): void =>
  report(`peak memory, ${label}`, `${Math.ceil(memoryMib(cluster.pids[0] as number, "VmHWM"))} MiB`);

async function measureIndexed(cluster: ProcessCluster): Promise<void> {
  const of = await connect(cluster);
  await must(of(0), createIndex(INDEX));
  await write(of, "indexed");
  await lookUp(of, "searches for one of 1,000 threads", lookupOf, 1_000);
  await lookUp(of, "searches for any thread", lookupOf, threads);
  const keysOf: typeof lookupOf = (index, thread) => [...lookupOf(index, thread), "NOCONTENT"];
  await lookUp(of, "searches for any thread, with NOCONTENT", keysOf, threads);
  await lookUp(of, "searches for any thread, with a second tag and SORTBY", historyOf, threads);
  await timed("counting all checkpoints", () => expectTotal(of(0), COUNT_ALL, count));
  await timed("a range that matches a tenth", () => expectTotal(of(0), ["FT.SEARCH", INDEX, "@step:[3 3]"], threads));
  await searchHotKeys(of);
  let next = count;
  await closedLoop(WRITES_IN_FLIGHT, afterSeconds(2), (client) => must(of(client), writeOf(next++)));
  reportMemory(cluster, "with writes and searches");
  await cluster.killAll();
  dropFromPageCache(cluster.directory);
  const sinceMs = performance.now();
  cluster.spawn(cluster.firstNode.name);
  const firstMs = await firstReplyMs(cluster.firstNode.respPort, historyOf(INDEX, 0), sinceMs);
  report("first search after kill -9 under writes, with a cold cache", secondsOf(firstMs));
  await expectTotal((await connect(cluster))(0), COUNT_ALL, next);
}

async function measurePlain(cluster: ProcessCluster): Promise<void> {
  const of = await connect(cluster);
  await write(of, "without an index");
  await timed("indexing the existing checkpoints", async () => {
    await must(of(0), createIndex(INDEX));
    await firstReplyMs(cluster.firstNode.respPort, COUNT_ALL, Number.POSITIVE_INFINITY);
  });
  await expectTotal(of(0), COUNT_ALL, count);
  reportMemory(cluster, "with that indexing");
}

report(`${count.toLocaleString("en")} checkpoints, with a budget of ${args[1]} MiB`, "result");
output.print("|---|---|");
for (const [name, measure] of Object.entries({ indexed: measureIndexed, plain: measurePlain }))
  if ((values.only ?? name) === name) await withCluster({ nodes: 1, shards: 1, args }, measure);
output.finish();
