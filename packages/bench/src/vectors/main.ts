/** Searches vectors on one node, beside faiss and pgvector. docs/run/performance.md describes the method. It runs only on Linux. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { RespConnection, type RespValue } from "@sherd/client";
import { afterSeconds, closedLoop, cpuSecondsOf, memoryMib, type ProcessCluster } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { besideReader } from "../search/beside-reader.ts";
import { expectTotal, must } from "../search/checkpoints.ts";
import { withCluster } from "../with-cluster.ts";
import { type Answers, BEST, DataSet, medianOf, recallOf, userOf } from "./data-set.ts";
import { measureFaiss } from "./faiss.ts";
import { Pgvector } from "./pgvector.ts";

const { values } = parseArgs({
  options: {
    sizes: { type: "string", default: "100000x1536,1000000x384,50000x384" },
    "hnsw-elements": { type: "string", default: "20000000" },
    "memory-mib": { type: "string", default: "4096" },
    seconds: { type: "string", default: "3" },
    python: { type: "string" },
    postgres: { type: "string" },
    publish: { type: "string" },
  },
});
const output = new Output("vectors", values.publish);
const sizes = values.sizes.split(",").map((size) => {
  const [count, dimensions] = size.split("x");
  return { count: wholeNumber("sizes", count, 1), dimensions: wholeNumber("sizes", dimensions, 1) };
});
const hnswElements = wholeNumber("hnsw-elements", values["hnsw-elements"], 0);
const seconds = wholeNumber("seconds", values.seconds, 1);
const args = ["--memory-mib", `${wholeNumber("memory-mib", values["memory-mib"], 1)}`];

const WRITES_IN_FLIGHT = 256;
/** Exact peers may differ where floats cannot tell two distances apart. */
const EXACT_RECALL_MIN = 0.98;
const FILTERED = "filtered to one user";

/** For each label, the figures of the sizes. */
const rows = new Map<string, string[]>();
const versions = new Set<string>();
type Report = (label: string, figure: string) => void;

interface Exact {
  readonly all: Answers;
  readonly filtered: Answers;
}

const secondsSince = (sinceMs: number): string => `${((performance.now() - sinceMs) / 1_000).toFixed(1)} s`;

/** Waits for the end of merges and compactions. */
async function untilIdle(pids: readonly number[]): Promise<void> {
  for (let before = Number.NEGATIVE_INFINITY; cpuSecondsOf(pids) - before > 0.1; await sleep(1_000))
    before = cpuSecondsOf(pids);
}

async function searchSherd(client: RespConnection, data: DataSet, isFiltered: boolean): Promise<Answers> {
  const answers = { latenciesMs: [] as number[], found: [] as number[][] };
  const isOver = afterSeconds(seconds);
  for (let next = 0; !isOver() || next < 5; next += 1) {
    const at = next % data.queries.length;
    const { buffer, byteOffset, byteLength } = data.queries[at] as Float32Array;
    const query = `${isFiltered ? `@user:{${userOf(at)}}` : "*"}=>[KNN ${BEST} @embedding $vector AS distance]`;
    const options = "RETURN 2 user distance DIALECT 2 TIMEOUT 0 PARAMS 2 vector".split(" ");
    const sentMs = performance.now();
    const reply = await must(client, [
      "FT.SEARCH",
      "items",
      query,
      ...options,
      Buffer.from(buffer, byteOffset, byteLength),
    ]);
    answers.latenciesMs.push(performance.now() - sentMs);
    const keys = (reply as RespValue[]).filter((_, place) => place % 2 === 1);
    answers.found[at] = keys.map((key) =>
      Number(
        Buffer.from(key as Uint8Array)
          .toString()
          .slice("item:".length),
      ),
    );
  }
  return answers;
}

async function measureSherd(cluster: ProcessCluster, data: DataSet, report: Report): Promise<Exact> {
  const { host, respPort: port } = cluster.firstNode;
  const [client, reader] = [await RespConnection.open({ host, port }), await RespConnection.open({ host, port })];
  const vector = `VECTOR FLAT 6 TYPE FLOAT32 DIM ${data.dimensions} DISTANCE_METRIC COSINE`;
  await must(client, ["SET", "other", "1"]);
  await must(client, `FT.CREATE items PREFIX 1 item: SCHEMA user TAG embedding ${vector}`.split(" "));
  const [loading, loadingP99] = await besideReader(reader, async () => {
    const [sinceMs, vectors] = [performance.now(), data.read()];
    let next = 0;
    const write = (): Promise<unknown> =>
      must(client, ["HSET", `item:${next}`, "user", `${userOf(next++)}`, "embedding", vectors.next().value as Buffer]);
    await closedLoop(WRITES_IN_FLIGHT, () => next >= data.count, write);
    vectors.return();
    await expectTotal(client, ["FT.SEARCH", "items", "*", "LIMIT", "0", "0"], data.count);
    return secondsSince(sinceMs);
  });
  await untilIdle(cluster.pids);
  const warmUp = await searchSherd(client, data, false);
  let all = warmUp;
  const [median, p99] = await besideReader(reader, async () => {
    all = await searchSherd(client, data, false);
    return medianOf(all);
  });
  const filtered = await searchSherd(client, data, true);
  report("sherd", median);
  report(`sherd, ${FILTERED}`, medianOf(filtered));
  report("sherd: the first search, which fills the cache", `${warmUp.latenciesMs[0]?.toFixed(0)} ms`);
  report("sherd: p99 of another client during searches", p99);
  report("sherd: writing and indexing", loading);
  report("sherd: p99 of another client meanwhile", loadingP99);
  report("sherd: peak memory", `${Math.ceil(memoryMib(cluster.pids[0] as number, "VmHWM"))} MiB`);
  return { all, filtered };
}

function checkedMedianOf(peer: string, answers: Answers, exact: Answers): string {
  const recall = recallOf(answers, exact);
  if (!(recall >= EXACT_RECALL_MIN)) throw new Error(`${peer} agrees with only ${recall} of sherd's results`);
  return medianOf(answers);
}

async function measurePgvector(pgvector: Pgvector, data: DataSet, exact: Exact, report: Report): Promise<void> {
  await pgvector.load(data);
  versions.add(pgvector.version);
  report("pgvector's exact scan", checkedMedianOf("pgvector", pgvector.search(data, false, seconds), exact.all));
  const filtered = pgvector.search(data, true, seconds);
  report(`pgvector, ${FILTERED} by a B-tree`, checkedMedianOf("pgvector", filtered, exact.filtered));
  if (data.count * data.dimensions > hnswElements) return;
  const sinceMs = performance.now();
  pgvector.sql("CREATE INDEX ON items USING hnsw (embedding vector_ip_ops)");
  report("pgvector's HNSW: building", secondsSince(sinceMs));
  for (const breadth of [40, 200]) {
    const answers = pgvector.search(data, false, seconds, `SET hnsw.ef_search = ${breadth}; SET enable_seqscan = off;`);
    const recall = (100 * recallOf(answers, exact.all)).toFixed(1);
    report(`pgvector's HNSW with \`ef_search\` ${breadth}`, `${medianOf(answers)}, recall ${recall} %`);
  }
}

async function measure(data: DataSet, report: Report): Promise<void> {
  const exact = await withCluster({ nodes: 1, shards: 1, args }, (cluster) => measureSherd(cluster, data, report));
  if (values.python !== undefined) {
    const answers = measureFaiss(values.python, data, seconds);
    versions.add(answers.version);
    report("faiss' flat index", checkedMedianOf("faiss", answers, exact.all));
  }
  if (values.postgres === undefined) return;
  const pgvector = new Pgvector(values.postgres);
  try {
    await measurePgvector(pgvector, data, exact, report);
  } finally {
    pgvector.close();
  }
}

const directory = mkdtempSync(join(tmpdir(), "sherd-vectors-"));
try {
  for (const [at, { count, dimensions }] of sizes.entries()) {
    await measure(new DataSet(count, dimensions, directory), (label, figure) => {
      rows.set(label, (rows.get(label) ?? sizes.map(() => "")).with(at, figure));
    });
  }
} finally {
  rmSync(directory, { recursive: true });
}
const titles = sizes.map(
  ({ count, dimensions }) => `${count.toLocaleString("en")} × ${dimensions.toLocaleString("en")}`,
);
output.print(`| the best ${BEST} of | ${titles.join(" | ")} |`);
output.print(`|---|${"---|".repeat(sizes.length)}`);
// The times of searches come first, and the filtered ones after the others.
const rankOf = (label: string): number => (label.includes(":") ? 2 : Number(label.includes(FILTERED)));
for (const [label, figures] of [...rows].sort(([one], [other]) => rankOf(one) - rankOf(other)))
  output.print(`| ${label} | ${figures.join(" | ")} |`);
output.finish([...versions]);
