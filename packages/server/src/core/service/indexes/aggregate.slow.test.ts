import { expect, test } from "vitest";
import { crc32, latin1Bytes } from "../../base/index.ts";
import { parseDefinition } from "../../search/index.ts";
import type { FakeClient, Shown } from "../connection/testing/fake-client.ts";
import { CURSORS_MAX } from "./cursors.ts";
import { CREATE, indexedWorld } from "./testing/fake-shards.ts";

const { schema } = parseDefinition(CREATE.slice(1).map((word) => latin1Bytes(word)));
const CHECKSUM = crc32(latin1Bytes(schema.id));
const NOT_FOUND = expect.stringMatching(/^-Cursor not found/);

function aggregatingWorld(documents: number) {
  const run = indexedWorld(documents);
  const useChecksum = (checksum: number): void => {
    for (const { group } of run.node.map.shards) run.shards.checksums.set(group, checksum);
  };
  useChecksum(CHECKSUM);
  const askAs = (client: FakeClient, ...lines: string[]): Shown[] => {
    client.pipeline(...lines.map((line) => line.split(" ")));
    for (let steps = 0; client.connection.hasPendingCommands && steps < 10_000; steps += 1) run.node.iterate();
    return client.take();
  };
  const ask = (line: string, client = run.client): Shown => askAs(client, line)[0] as Shown;
  const open = (options: string): number => (ask(`FT.AGGREGATE i * WITHCURSOR ${options}`) as [Shown, number])[1];
  return { ...run, useChecksum, askAs, ask, open };
}

test("an aggregation covers all shards, also in several steps of the merge and with a deep page", () => {
  const { ask } = aggregatingWorld(3_000);
  expect(ask("FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS sum")).toEqual([1, ["sum", `${1_500 * 2_999}`]]);
  const rows = Array.from({ length: 3_000 }, (_, at) => ["n", `${at}`]);
  expect(ask("FT.AGGREGATE i * LOAD *")).toEqual([3_000, ...rows]);
  expect(ask("FT.AGGREGATE i * LOAD * LIMIT 500 1200")).toEqual([3_000, ...rows.slice(500, 1_700)]);
  expect(ask("FT.AGGREGATE i * APPLY case(@n<2500,1,'a')*2 AS x")).toMatch(/^-Could not convert/);
  expect(ask("FT.AGGREGATE j *")).toBe("-j: no such index");
});

test("hits of another schema than the planned one are never used", () => {
  const { ask, shards, useChecksum } = aggregatingWorld(2);
  useChecksum(1);
  expect(ask("FT.AGGREGATE i * LOAD 1 n")).toMatch(/^-TRYAGAIN The definition of the index kept changing/);
  const { rounds } = shards;
  shards.before = () => {
    useChecksum(shards.rounds > rounds + 1 ? CHECKSUM : 1);
    return undefined;
  };
  expect(ask("FT.AGGREGATE i * LOAD 1 n")).toEqual([2, ["n", "0"], ["n", "1"]]);
  expect(shards.rounds).toBe(rounds + 2);
});

test("a cursor returns each row once, to any connection and in a pipeline", () => {
  const { ask, askAs, another } = aggregatingWorld(5);
  const [first, id] = ask("FT.AGGREGATE i * LOAD 1 n WITHCURSOR COUNT 1") as [Shown, number];
  expect(first).toEqual([5, ["n", "0"]]);
  expect(ask("DEL d:4")).toBe(1);
  const read = `FT.CURSOR READ i ${id}`;
  expect(askAs(another(), `FT.CURSOR READ j ${id}`, read, `${read} COUNT 2`, read, read)).toEqual([
    NOT_FOUND,
    [[5, ["n", "1"]], id],
    [[5, ["n", "2"], ["n", "3"]], id],
    [[5, ["n", "4"]], 0],
    NOT_FOUND,
  ]);
});

test("a cursor stays open after a full last page, which node-redis' tests rely on", () => {
  const { ask, open } = aggregatingWorld(2);
  expect(ask(`FT.CURSOR READ i ${open("COUNT 2")}`)).toEqual([[0], 0]);
  expect(ask(`FT.CURSOR DEL i ${open("COUNT 2")}`)).toBe("OK");
});

test("cursors are counted, limited in number, and closed by DEL or by idleness", () => {
  const { ask, open, node } = aggregatingWorld(4);
  const [idle, busy, deleted] = [open("COUNT 1 MAXIDLE 100"), open("COUNT 1 MAXIDLE 100"), open("COUNT 1")];
  expect(JSON.stringify(ask("FT.INFO i"))).toContain(
    `"global_total",3,"index_capacity",${CURSORS_MAX},"index_total",3`,
  );
  expect([ask(`FT.CURSOR DEL i ${deleted}`), ask(`FT.CURSOR DEL i ${deleted}`)]).toEqual([
    "OK",
    "-Cursor does not exist",
  ]);
  node.tick(node.nowMs + 60);
  ask(`FT.CURSOR READ i ${busy}`);
  node.tick(node.nowMs + 60);
  expect([ask(`FT.CURSOR READ i ${idle}`), ask(`FT.CURSOR READ i ${busy}`)]).toEqual([NOT_FOUND, [[4, []], busy]]);
  for (let count = 1; count < CURSORS_MAX; count += 1) open("COUNT 1");
  expect(ask("FT.AGGREGATE i * WITHCURSOR COUNT 1")).toMatch(/^-ERR the node has 1024 open cursors/);
  expect(open("COUNT 5")).toBe(0);
  node.tick(node.nowMs + 300_000);
  expect(open("COUNT 1")).toBeGreaterThan(0);
});

test("an aggregation and each read of its cursor need the index's prefixes", () => {
  const { ask, open, another, shards } = aggregatingWorld(4);
  const denied = /^-NOPERM User does not have the required permissions to query the index/;
  const read = `FT.CURSOR READ i ${open("COUNT 1")}`;
  const user = another();
  ask("ACL SETUSER u on nopass +@read ~d:*");
  ask("AUTH u any", user);
  expect(ask(read, user)).toEqual([[4, []], expect.any(Number)]);
  ask("ACL SETUSER u resetkeys ~d:1*");
  const { rounds } = shards;
  for (const line of [read, read.replace("READ", "DEL"), "FT.AGGREGATE i *"]) expect(ask(line, user)).toMatch(denied);
  expect(shards.rounds).toBe(rounds);
});

test("a long list keeps its order when it is encoded in steps", () => {
  const items = Array.from({ length: 3_000 }, (_, at) => `${at}`);
  expect(aggregatingWorld(3_000).ask("FT.AGGREGATE i * GROUPBY 0 REDUCE TOLIST 1 @n AS l")).toEqual([1, ["l", items]]);
});

test("memory is limited, and is released however an aggregation or a cursor ends", () => {
  const { ask, node } = aggregatingWorld(100);
  node.aggregationMemory.bytesMax = 1_000_000;
  const wide = (bytes: number, rest: string): Shown =>
    ask(`FT.AGGREGATE i * APPLY '${"x".repeat(bytes)}' AS x ${rest}`);
  for (let round = 0; round < 3; round += 1) {
    expect(wide(20_000, "LIMIT 0 100")).toMatch(/^-ERR the aggregation needs too much/);
    expect(wide(8_000, "LIMIT 0 100")).toHaveLength(101);
    const [, id] = wide(3_000, "WITHCURSOR COUNT 1") as [Shown, number];
    expect(wide(3_000, "WITHCURSOR COUNT 1")).toMatch(/^-ERR the node's memory for cursors is full/);
    expect(wide(8_000, "LIMIT 0 100")).toMatch(/memory|too much/);
    if (round === 0) node.tick(node.nowMs + 300_000);
    else ask(round === 1 ? `FT.CURSOR DEL i ${id}` : `FT.CURSOR READ i ${id} COUNT 100`);
  }
  expect(wide(9_000, "LIMIT 0 100")).toHaveLength(101);
});

test("a long pipeline runs in time slices, and ends at its timeout", () => {
  const { client, node, ask, another } = aggregatingWorld(1_000);
  const other = another();
  let clockMs = node.nowMs;
  node.clockMs = () => (clockMs += 5);
  client.pipeline(["FT.AGGREGATE", "i", "*", "FILTER", `${"@n+".repeat(20_000)}1`, "TIMEOUT", "50"]);
  for (let slices = 0; slices < 3; slices += 1) node.iterate();
  expect(ask("FT.AGGREGATE i * GROUPBY 0 REDUCE MAX 1 @n AS n", other)).toEqual([1, ["n", "999"]]);
  expect(client.take()).toEqual([]);
  node.tick(node.nowMs + 50);
  expect(client.take()).toEqual([expect.stringMatching(/^-Timeout limit was reached/)]);
});

test("an aggregation that its connection repeats leaves only one cursor", () => {
  const { client, node, ask, shards } = aggregatingWorld(4);
  node.manual = true;
  client.pipeline("FT.CREATE j SCHEMA t TAG".split(" "), "FT.AGGREGATE i * WITHCURSOR COUNT 1".split(" "));
  for (let steps = 0; client.connection.hasPendingCommands && steps < 1_000; steps += 1) {
    if (node.waiting.length > 0) node.answer(node.waiting.length - 1);
    if (node.waiting.length <= 1) node.iterate();
  }
  expect(client.take()).toEqual(["OK", [[4, []], expect.any(Number)]]);
  expect(shards.rounds).toBe(2);
  node.manual = false;
  expect(JSON.stringify(ask("FT.INFO i"))).toContain('"global_total",1,');
});
