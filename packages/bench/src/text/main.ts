/** Indexes and searches text on one node, beside SQLite's FTS5. docs/run/performance.md describes the method. */

import { parseArgs } from "node:util";
import { RespConnection, type RespValue } from "@sherd/client";
import { afterSeconds, closedLoop, type ProcessCluster } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { untilIdle } from "../published/idle.ts";
import { besideReader } from "../search/beside-reader.ts";
import { expectTotal, must } from "../search/checkpoints.ts";
import { withCluster } from "../with-cluster.ts";
import { textOf, wordsIn } from "./corpus.ts";
import { Fts5 } from "./sqlite.ts";

const { values } = parseArgs({
  options: {
    documents: { type: "string", default: "1000000" },
    "memory-mib": { type: "string", default: "4096" },
    seconds: { type: "string", default: "5" },
    publish: { type: "string" },
  },
});
const output = new Output("text", values.publish);
const count = wholeNumber("documents", values.documents, 1);
const seconds = wholeNumber("seconds", values.seconds, 1);
const args = ["--memory-mib", `${wholeNumber("memory-mib", values["memory-mib"], 1)}`];

/** The searches begin when the merges after the load have ended. */
const MERGE_SECONDS_MAX = 120;
const WRITES_IN_FLIGHT = 256;
const SEARCHES_IN_FLIGHT = 4;
const QUERIES = 500;

const queriesOf = (queryOf: (document: number) => string): string[] =>
  Array.from({ length: QUERIES }, (_, at) => queryOf(Math.floor((at * count) / QUERIES)));

const LOADS = {
  "two words of a document": queriesOf((document) => wordsIn(document, 0).join(" ")),
  "two words that are not among the 1,000 most frequent": queriesOf((document) => wordsIn(document, 1_000).join(" ")),
};

/** One system's figure, and the p99 of another client meanwhile. */
type Row = readonly [figure: string, p99: string];

const megabytesPerSecond = (sinceMs: number): string => `${(count / (performance.now() - sinceMs)).toFixed(1)} MB/s`;

/** Runs all queries once, and then measures. */
async function rateOf(queries: readonly string[], inFlight: number, find: (query: string) => unknown): Promise<string> {
  let next = 0;
  const search = async (): Promise<void> => {
    const query = queries[next++ % queries.length] as string;
    if ((await find(query)) === 0) throw new Error(`"${query}" has found nothing`);
  };
  await closedLoop(inFlight, () => next >= queries.length, search);
  return `${Math.round((await closedLoop(inFlight, afterSeconds(seconds), search)).perSecond)}/s`;
}

async function measureSherd({ firstNode: { host, respPort: port } }: ProcessCluster): Promise<Row[]> {
  const [client, reader] = [await RespConnection.open({ host, port }), await RespConnection.open({ host, port })];
  await must(client, ["SET", "other", "1"]);
  await must(client, "FT.CREATE texts PREFIX 1 text: SCHEMA body TEXT".split(" "));
  const load = async (): Promise<string> => {
    const sinceMs = performance.now();
    let next = 0;
    const write = (): Promise<unknown> => must(client, ["HSET", `text:${next}`, "body", textOf(next++)]);
    await closedLoop(WRITES_IN_FLIGHT, () => next >= count, write);
    await expectTotal(client, ["FT.SEARCH", "texts", "*", "LIMIT", "0", "0"], count);
    return megabytesPerSecond(sinceMs);
  };
  const rows = [await besideReader(reader, load)];
  await untilIdle(MERGE_SECONDS_MAX);
  const find = async (query: string): Promise<unknown> =>
    ((await must(client, ["FT.SEARCH", "texts", query])) as RespValue[])[0];
  for (const queries of Object.values(LOADS))
    rows.push(await besideReader(reader, () => rateOf(queries, SEARCHES_IN_FLIGHT, find)));
  return rows;
}

async function measureSqlite(sqlite: Fts5): Promise<string[]> {
  const sinceMs = performance.now();
  sqlite.load(count);
  const figures = [megabytesPerSecond(sinceMs)];
  for (const queries of Object.values(LOADS)) figures.push(await rateOf(queries, 1, sqlite.searcher()));
  return figures;
}

const sqlite = new Fts5();
try {
  const ours = await withCluster({ nodes: 1, shards: 1, args }, measureSherd);
  const theirs = await measureSqlite(sqlite);
  output.print(`| ${count.toLocaleString("en")} documents of 1 KB | sherd | p99 of another client | FTS5 |`);
  output.print("|---|---|---|---|");
  for (const [at, label] of ["writing and indexing", ...Object.keys(LOADS)].entries())
    output.print(`| ${label} | ${ours[at]?.join(" | ")} | ${theirs[at]} |`);
  output.finish([sqlite.version]);
} finally {
  sqlite.close();
}
