import { expect, test } from "vitest";
import { latin1Bytes } from "../../base/index.ts";
import { indexCatalog, noEffectError, ONE } from "../../execution/commands/index.ts";
import { CLEAR_KEYS, encodeSearchProgress, SEARCH } from "../../execution/state-machine/index.ts";
import { parseSearchOptions } from "../../search/index.ts";
import { newRow, RowKind } from "../../storage/store/index.ts";
import type { FakeClient, Shown } from "../connection/testing/fake-client.ts";
import type { World } from "../connection/testing/world.ts";
import { CREATE, indexedWorld } from "./testing/fake-shards.ts";

const words = (line: string): string[] => line.split(" ");
const ask = (client: FakeClient, line: string): Shown => client.ask(...words(line));
const EXISTS = "-Index already exists";
const DENIED = expect.stringMatching(/^-NOPERM User does not have the required permissions to query the index/);
const AMENDING = "ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter";
const ROW = newRow(RowKind.string, 0, 2 ** 40, latin1Bytes("1"));

/** Answers the requests, the newest first, until the client has all its replies. */
function settle({ node, client }: World): Shown[] {
  for (let steps = 0; client.connection.hasPendingCommands && steps < 100_000; steps += 1) {
    if (node.waiting.length > 0) node.answer(node.waiting.length - 1);
    node.iterate();
  }
  return client.take();
}

function loginWith({ client, another }: World, rules: string): FakeClient {
  ask(client, `ACL SETUSER u reset on nopass ${rules}`);
  const user = another();
  ask(user, "AUTH u any");
  return user;
}

test("FT.CREATE of an existing index is a read that others may join, and leaves no event", () => {
  const run = indexedWorld(0, { manual: true });
  run.client.pipeline([...CREATE], [...CREATE], words("FT.CREATE i SCHEMA t NONSENSE"));
  expect(run.node.waiting.map(({ spec }) => spec)).toEqual(Array.from({ length: 3 }, () => indexCatalog.describe));
  expect(settle(run)).toEqual([EXISTS, EXISTS, EXISTS]);
  expect(run.node.recordedEvents).toEqual([]);
});

test("a pipeline of creations, reads and drops has the replies of its order", () => {
  const run = indexedWorld(0, { manual: true });
  const [a, b] = ["FT.CREATE a SCHEMA t TAG", "FT.CREATE b SCHEMA t TAG"];
  run.client.pipeline(...["FT._LIST", a, "FT._LIST", a, b, "FT._LIST", "FT.DROPINDEX a", a, "FT._LIST"].map(words));
  const all = ["a", "b", "i"];
  expect(settle(run)).toEqual([["i"], "OK", ["a", "i"], EXISTS, "OK", all, "OK", "OK", all]);
  const done = run.node.recordedEvents.filter(({ outcome }) => outcome === "done");
  expect(done.map(({ kind }) => kind)).toEqual(["index-create", "index-create", "index-drop", "index-create"]);
});

test.each(["no", "slot", "yes"])("with ordered-pipelines %s, searches overlap and are ordered with writes", (mode) => {
  const run = indexedWorld(0, { manual: true });
  const { client, node } = run;
  expect(ask(client, `CONFIG SET ordered-pipelines ${mode}`)).toBe("OK");
  node.coordinated.clear();
  const count = words("FT.SEARCH i * LIMIT 0 0");
  client.pipeline(count, count);
  expect(node.waiting).toHaveLength(6);
  const rounds = Array.from({ length: 20 }, (_, at) => at);
  client.pipeline(...rounds.flatMap((at) => [["SET", `d:{a}${at}`, "1"], count]));
  expect(settle(run)).toEqual([[0], [0], ...rounds.flatMap((at) => ["OK", [at + 1]])]);
  expect(node.coordinated.size).toBe(0);
});

test("the commands are refused where they cannot run, each with its reason", () => {
  const { client } = indexedWorld(0);
  const lines = [CREATE.join(" "), "FT.SEARCH i *", "FT.INFO i", "FT._LIST", "FT.DROPINDEX i", "FT.DROP i KEEPDOCS"];
  lines.push("FT.AGGREGATE i *", "FT.CURSOR READ i 1");
  lines.push("FT.ALTER i SCHEMA ADD u TAG", "FT.ALIASADD a i", "FT.ALIASUPDATE a i", "FT.ALIASDEL a", "FT.TAGVALS i t");
  for (const line of lines) {
    ask(client, "MULTI");
    expect(ask(client, line)).toMatch(/^-ERR FT.\w+ is not allowed inside a transaction/);
    expect(ask(client, "EXEC")).toMatch(/^-EXECABORT/);
    expect(client.ask("EVAL", "return redis.call(unpack(ARGV))", "0", ...words(line))).toMatch(
      /not allowed from script/,
    );
    ask(client, "SELECT 1");
    expect(ask(client, line)).toMatch(/only in database 0/);
    ask(client, "SELECT 0");
  }
  expect(ask(client, "FT.EXPLAIN i *")).toMatch(/^-ERR unknown command 'FT.EXPLAIN': sherd does not support it/);
  expect(ask(client, "FT.SEARCH i")).toMatch(/wrong number of arguments/);
  expect(ask(client, "FT.DROPINDEX i KEEPDOCS")).toBe("-Unknown argument");
  expect([ask(client, "FT.DROPINDEX j"), ask(client, "FT.INFO j")]).toEqual([
    "-Unknown Index name",
    "-Unknown index name",
  ]);
});

test("a read-only cluster is searched by all, and changed only by a standby's writer", () => {
  const { client, node } = indexedWorld(1);
  node.map = { ...node.map, settings: { readOnly: true } };
  const changes = ["FT.CREATE a SCHEMA t TAG", "FT.ALIASADD b a", "FT.ALTER a SCHEMA ADD u TAG", "FT.DROPINDEX i DD"];
  for (const line of changes) expect(ask(client, line)).toMatch(/^-READONLY/);
  expect(ask(client, "FT.SEARCH i * NOCONTENT")).toEqual([1, "d:0"]);
  client.connection.isStandbyWriter = true;
  for (const line of changes) expect(ask(client, line)).toBe("OK");
});

test("CLIENT PAUSE WRITE holds FT.CREATE, but no search", () => {
  const { client, another, node } = indexedWorld(0);
  ask(client, "CLIENT PAUSE 100000 WRITE");
  expect(ask(client, "FT.SEARCH i *")).toEqual([0]);
  client.send(...words("FT.CREATE a SCHEMA t TAG"));
  expect(client.take()).toEqual([]);
  ask(another(), "CLIENT UNPAUSE");
  node.iterate();
  expect(client.take()).toEqual(["OK"]);
});

test.each([
  ["~d:* +@all", true, true],
  ["~* +@search", true, true],
  ["%R~d* +@all", true, false],
  ["%W~d:* +@all", false, false],
  ["~d:1* ~d: ~*:0 +@all", false, false],
])("the rules %s allow reading the index: %s, and deleting its documents: %s", (rules, mayRead, mayDelete) => {
  const run = indexedWorld(1);
  const user = loginWith(run, rules);
  expect(ask(user, "FT.SEARCH i * NOCONTENT")).toEqual(mayRead ? [1, "d:0"] : DENIED);
  expect(ask(user, "FT.INFO i")).toEqual(mayRead ? expect.arrayContaining(["index_name"]) : DENIED);
  expect(ask(user, "FT.CREATE a PREFIX 1 d:x SCHEMA t TAG")).toEqual(mayRead ? "OK" : DENIED);
  expect(ask(user, "FT.DROPINDEX i DD")).toEqual(mayDelete ? "OK" : DENIED);
  expect(run.node.rows.size).toBe(mayDelete ? 0 : 1);
  expect(JSON.stringify(ask(run.client, "ACL LOG")).includes('"object","d:*"')).toBe(!mayDelete);
  if (!mayDelete) expect(ask(user, "FT.DROPINDEX i")).toEqual(mayRead ? "OK" : DENIED);
});

test.each([
  ["+@read", "ft._list ft.aggregate ft.cursor ft.info ft.search ft.tagvals"],
  ["+@write", `${AMENDING} ft.create ft.drop ft.dropindex`],
  ["+@all -@dangerous", `ft._list ft.aggregate ${AMENDING} ft.create ft.cursor ft.info ft.search ft.tagvals`],
  ["+@all -ft.dropindex -ft.aggregate", `ft._list ${AMENDING} ft.create ft.cursor ft.info ft.search ft.tagvals`],
  ["+@all -@search", ""],
])("the rules %s allow '%s'", (rules, expected) => {
  const { commands } = loginWith(indexedWorld(0), rules).connection.user!;
  const names = [...commands].filter(({ family }) => family === "search").map(({ name }) => name);
  expect(names.sort().join(" ")).toBe(expected);
});

test("DD deletes more documents than a search lists, and ends although a writer is faster", () => {
  const run = indexedWorld(0, { shards: 64, manual: true });
  const { client, node, shards } = run;
  const add = (name: string, count: number, version: number): void => {
    for (let at = 0; at < count; at += 1) node.rows.set(`d:${name}${at}`, { ...ROW, version });
  };
  add("{a}old", 1_200, 5_000);
  node.rows.set("other", ROW);
  shards.before = (shard) => void (shard === 1 && add(`{b}new${shards.rounds}:`, 520, shards.rounds));
  client.send(...words("FT.DROPINDEX i DD"));
  expect(settle(run)).toEqual(["OK"]);
  expect([...node.rows.keys()].filter((key) => !key.includes("new"))).toEqual(["other"]);
});

test("DD deletes nothing if the name has been given to an index of other keys", () => {
  const { client, node, shards } = indexedWorld(20);
  shards.prefixes = [""];
  expect([ask(client, "FT.DROPINDEX i DD"), node.rows.size]).toEqual([expect.stringMatching(/^-Unknown Index/), 20]);
});

test("DD that fails after a deletion does not deny it, and keeps the index", () => {
  const { client, node } = indexedWorld(20);
  const { reply } = node;
  let unlinks = 0;
  const down = noEffectError("CLUSTERDOWN", "no leader");
  node.reply = (request) => (request.spec.name === "unlink" && (unlinks += 1) > 1 ? down : reply?.(request));
  expect(ask(client, "FT.DROP i")).toMatch(/^-INDETERMINATE documents have been deleted.*CLUSTERDOWN/);
  expect(ask(client, "FT.DROP i")).toMatch(/^-CLUSTERDOWN/);
  node.reply = reply;
  expect([client.ask("FT.DROPINDEX", "i", ""), node.rows.size > 0]).toEqual(["OK", true]);
});

test.each(["has gone", "has lost its permission"])("DD deletes nothing more for a client that %s", (why) => {
  const run = indexedWorld(20);
  const user = loginWith(run, "~d:* +@all");
  run.node.manual = true;
  user.send(...words("FT.DROPINDEX i DD"));
  run.node.answer();
  if (why === "has gone") user.close();
  else ask(run.client, "ACL SETUSER u -ft.dropindex");
  run.node.answerAll();
  expect([run.node.rows.size, run.node.executed.at(-1)]).toEqual([20, "index.search"]);
});

test("a flush on the cluster port goes to the coordinator only if a shard has indexes", () => {
  const { another, node } = indexedWorld(0);
  const client = another(true);
  expect([ask(client, "FLUSHALL"), new Set(node.executed)]).toEqual(["OK", new Set(["flush"])]);
  const down = noEffectError("CLUSTERDOWN", "no leader");
  node.reply = ({ spec }) => (spec === CLEAR_KEYS ? ONE : down);
  expect(ask(client, "FLUSHALL")).toMatch(/^-INDETERMINATE the keys are deleted/);
  node.reply = ({ spec }) => (spec === CLEAR_KEYS ? ONE : undefined);
  expect([ask(client, "FLUSHALL"), ask(client, "FT._LIST")]).toEqual(["OK", []]);
});

test("FT.INFO counts exactly, or else shows the build and the failures", () => {
  const { client, shards, node } = indexedWorld(20, { shards: 2 });
  ask(client, "HELLO 3");
  shards.statuses.set(1, { documents: 7, bytes: 2 ** 19, failures: 2, lastFailure: "bad", lastFailedKey: "d:x" });
  expect(ask(client, "FT.INFO i")).toMatchObject({
    num_docs: 20,
    inverted_sz_mb: 0.5,
    indexing: 0,
    percent_indexed: 1,
    hash_indexing_failures: 2,
    "Index Errors": { "indexing failures": 2, "last indexing error": "bad", "last indexing error key": "d:x" },
  });
  shards.before = () => {
    node.nowMs += 500;
    return encodeSearchProgress({ isBuilding: true, indexedShare: 0.25 });
  };
  expect(ask(client, "FT.INFO i")).toMatchObject({ num_docs: 7, indexing: 1, percent_indexed: 0.25 });
  shards.statuses.set(2, { isBuilding: true, indexedShare: 0.5 });
  expect(ask(client, "FT.INFO i")).toMatchObject({ num_docs: 7, indexing: 1, percent_indexed: 0.75 });
  shards.statuses.set(2, { error: "stopped" });
  expect(ask(client, "FT.INFO i")).toMatchObject({ "Index Errors": { "background indexing status": "stopped" } });
});

test("FT.INFO has the statistics in the positions that node-redis 4 reads", () => {
  const info = ask(indexedWorld(3).client, "FT.INFO i") as Shown[];
  expect([8, 16, 20, 38, 40, 42, 44, 46].map((at) => info.slice(at, at + 2))).toEqual([
    ["num_docs", 3],
    ["inverted_sz_mb", "0"],
    ["total_inverted_index_blocks", 0],
    ["hash_indexing_failures", 0],
    ["indexing", 0],
    ["percent_indexed", "1"],
    ["gc_stats", expect.arrayContaining(["bytes_collected", "0"])],
    ["cursor_stats", expect.arrayContaining(["global_idle", 0])],
  ]);
});

test("FT.INFO has the definition in the positions that clients read", () => {
  const { client } = indexedWorld(0);
  ask(
    client,
    "FT.CREATE a ON JSON PREFIX 2 x: y: SCHEMA $.t AS t TAG SEPARATOR | CASESENSITIVE $.n AS n NUMERIC SORTABLE",
  );
  const tag = ["identifier", "$.t", "attribute", "t", "type", "TAG", "SEPARATOR", "|"];
  expect((ask(client, "FT.INFO a") as Shown[]).slice(0, 8)).toEqual([
    "index_name",
    "a",
    "index_options",
    [],
    "index_definition",
    ["key_type", "JSON", "prefixes", ["x:", "y:"], "default_score", "1"],
    "attributes",
    [
      [...tag, "CASESENSITIVE"],
      ["identifier", "$.n", "attribute", "n", "type", "NUMERIC", "SORTABLE", "UNF"],
    ],
  ]);
  ask(client, "HELLO 3");
  expect(ask(client, "FT.INFO a")).toMatchObject({
    index_definition: { key_type: "JSON", prefixes: ["x:", "y:"], default_score: 1 },
    attributes: [{ identifier: "$.t", SEPARATOR: "|", flags: ["CASESENSITIVE"] }, { flags: ["SORTABLE", "UNF"] }],
  });
});

test("FT.INFO has the attributes of text, geo and vector fields", () => {
  const { client } = indexedWorld(0);
  const vector = "VECTOR HNSW 8 TYPE FLOAT32 DIM 3 DISTANCE_METRIC IP EF_RUNTIME 20 INDEXMISSING";
  ask(client, `FT.CREATE a SCHEMA t TEXT WEIGHT 2.5 NOSTEM g GEO v ${vector}`);
  expect(((ask(client, "FT.INFO a") as Shown[])[7] as string[][]).map((words) => words.slice(5).join(" "))).toEqual([
    "TEXT WEIGHT 2.5 NOSTEM",
    "GEO",
    "VECTOR algorithm HNSW data_type FLOAT32 dim 3 distance_metric IP M 16 ef_construction 200 ef_runtime 20 INDEXMISSING",
  ]);
  ask(client, "HELLO 3");
  expect(ask(client, "FT.INFO a")).toMatchObject({
    attributes: [{ WEIGHT: 2.5, flags: ["NOSTEM"] }, { type: "GEO" }, { dim: 3, flags: ["INDEXMISSING"] }],
  });
});

test("a search shows in MONITOR, the slow log and the statistics, and is not tracked", () => {
  const { client, another, node, after } = indexedWorld(1);
  const [monitor, writer] = [another(), another()];
  ask(client, "HELLO 3");
  ask(client, "CLIENT TRACKING ON");
  ask(client, "CONFIG SET slowlog-log-slower-than 0");
  ask(monitor, "MONITOR");
  ask(client, "FT.SEARCH i *");
  after(50);
  expect(monitor.take()).toEqual([expect.stringMatching(/"ft.search" "i" "\*"/i)]);
  expect(JSON.stringify(ask(writer, "SLOWLOG GET"))).toContain('["FT.SEARCH","i","*"]');
  expect(ask(writer, "INFO commandstats")).toContain("cmdstat_ft.search:calls=1,");
  node.iterate();
  expect(ask(writer, "INFO stats")).toContain("tracking_total_keys:0");
});

test("a user without the prefixes is refused before any shard searches", () => {
  const run = indexedWorld(3);
  const user = loginWith(run, "+@all ~mine:*");
  run.node.executed.length = 0;
  expect(ask(user, "FT.SEARCH i *")).toEqual(DENIED);
  expect(run.node.executed).toEqual([indexCatalog.describe.name]);
});

test.each([
  ["FT.ALIASADD a i", "-Alias already exists"],
  ["FT.ALIASADD b a", "-Unknown index name (or name is an alias itself)"],
  ["FT.ALIASUPDATE a none", "-Unknown index name (or name is an alias itself)"],
  ["FT.ALIASUPDATE i i", "-Alias conflicts with an existing index name"],
  [`FT.ALIASADD ${"x".repeat(1_025)} i`, "-ERR too many bytes in an alias"],
  ["FT.ALIASDEL i", "-Alias does not exist"],
  ["FT.CREATE a SCHEMA t TAG", EXISTS],
  ["FT.ALTER none SCHEMA ADD u TAG", "-Unknown index name"],
  ["FT.ALTER a SCHEMA ADD u TAG n TAG", "-Duplicate field in schema - n"],
  ["FT.ALTER i SCHEMA ADD u TAG v", "-Field `v` does not have a type"],
  ["FT.ALTER i SCHEMA ADD NOINDEX UNF", "-Invalid field type for field `NOINDEX`"],
  ["FT.ALTER i SCHEMA ADD noindex TAG", "-ERR the first new field has the name of an option"],
  ["FT.ALTER i SCHEMA DROP n NUMERIC", "-Unknown action"],
  ["FT.ALTER i SKIPINITIALSCAN SCHEMA ADD u TAG", "-ERR the option SKIPINITIALSCAN"],
  [`FT.ALTER i SCHEMA ADD ${Array.from({ length: 256 }, (_, at) => `f${at} TAG`).join(" ")}`, "-ERR too many fields"],
])("refused change %# leaves the index and its aliases as they were", (line, error) => {
  const { client } = indexedWorld(0);
  expect(ask(client, "FT.ALIASUPDATE a i")).toBe("OK");
  const before = ask(client, "FT.INFO a");
  expect((ask(client, line) as string).slice(0, error.length)).toBe(error);
  expect(ask(client, "FT.INFO a")).toEqual(before);
});

test("a user changes only the indexes and aliases whose prefixes it may read, and the changes are events", () => {
  const run = indexedWorld(0);
  ask(run.client, "FT.ALIASADD theirs i");
  const user = loginWith(run, "+@all %R~mine:*");
  ask(user, "FT.CREATE m PREFIX 1 mine: SCHEMA t TAG");
  const denied = ["ALIASADD a i", "ALIASUPDATE theirs m", "ALIASDEL theirs", "ALTER theirs SCHEMA ADD u TAG"];
  for (const line of [...denied, "TAGVALS theirs t", "SEARCH theirs *", "INFO theirs", "DROPINDEX theirs"])
    expect(ask(user, `FT.${line}`), line).toEqual(DENIED);
  expect(JSON.stringify(ask(run.client, "ACL LOG"))).toContain('"count",8');
  run.node.recordedEvents.length = 0;
  for (const line of ["ALIASADD a m", "ALTER a SCHEMA ADD u TAG", "ALIASDEL a"])
    expect(ask(user, `FT.${line}`)).toBe("OK");
  const done = run.node.recordedEvents.filter(({ outcome }) => outcome === "done");
  expect(done.map(({ kind }) => kind)).toEqual(["index-change", "index-change", "index-change"]);
});

test("a new field may have the name of an option that takes a value", () => {
  const { client } = indexedWorld(0);
  for (const field of ["title TEXT", "weight TAG", "separator AS s NUMERIC"])
    expect(ask(client, `FT.ALTER i SCHEMA ADD ${field}`)).toBe("OK");
  const attributes = (ask(client, "FT.INFO i") as Shown[])[7] as Shown[][];
  expect(attributes.map((attribute) => attribute[3])).toEqual(["n", "title", "weight", "s"]);
});

test("valkey-glide gets the arrays of RESP2, although it speaks RESP3", () => {
  const { client, another } = indexedWorld(2);
  const glide = another();
  for (const line of ["HELLO 3", "CLIENT SETINFO LIB-NAME GlidePySync"]) ask(glide, line);
  expect(ask(glide, "FT.SEARCH i *")).toEqual(ask(client, "FT.SEARCH i *"));
  expect((ask(glide, "FT.INFO i") as Shown[]).slice(0, 4)).toEqual(["index_name", "i", "index_options", []]);
});

test.each([
  ["GlidePySync", "__v_score"],
  ["redis-py", "score"],
])("%s gets a distance with an alias under the name %s", (library, name) => {
  const { client, node } = indexedWorld(0, { manual: true });
  for (const line of ["HELLO 3", `CLIENT SETINFO LIB-NAME ${library}`]) ask(client, line);
  client.pipeline("FT.SEARCH i * RETURN 6 n AS m __v_score AS score".split(" "));
  const { args } = node.waiting.find(({ spec }) => spec === SEARCH)!;
  expect(args.slice(-6).map((arg) => Buffer.from(arg).toString())).toEqual(["n", "AS", "m", "__v_score", "AS", name]);
});

test.each([
  [1, "*", [], 1],
  [2, "*", [], 2],
  [2, "*", ["DIALECT", "1"], 1],
  [1, "*=>[KNN 3 @v $q]", ["PARAMS", "2", "q", "x"], 2],
  [1, "*=>[KNN 3 @v $q]", ["DIALECT", "1"], 1],
])(
  "with the default dialect %i, the shards search for %s with %j in dialect %i",
  (setting, query, options, dialect) => {
    const { client, node } = indexedWorld(0, { manual: true });
    expect(ask(client, `CONFIG SET search-default-dialect ${setting}`)).toBe("OK");
    client.pipeline(["FT.SEARCH", "i", query, ...options]);
    const dialects = node.waiting
      .filter(({ spec }) => spec === SEARCH)
      .map(({ args }) => parseSearchOptions(args.slice(1)).dialect);
    expect(dialects).toEqual([dialect, dialect, dialect]);
  },
);
