import { expect, test } from "vitest";
import { groupId, latin1Bytes, SLOT_COUNT } from "../../base/index.ts";
import { noEffectError, searchError } from "../../execution/commands/index.ts";
import { encodeSearchProgress } from "../../execution/state-machine/index.ts";
import { newRow, RowKind } from "../../storage/store/index.ts";
import type { Shown } from "../connection/testing/fake-client.ts";
import { indexedWorld } from "./testing/fake-shards.ts";

const search = (options = ""): string[] => `FT.SEARCH i * ${options}`.trim().split(" ");
const numbers = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
const page = (total: number, documents: readonly number[]): Shown => [
  total,
  ...documents.flatMap((n) => [`d:${n}`, ["n", `${n}`]]),
];
const stringRow = (version: number, text: string) => newRow(RowKind.string, 0, version, latin1Bytes(text));
const DOWN = noEffectError("CLUSTERDOWN", "no leader");
const RUNNING = encodeSearchProgress({ isBuilding: false, indexedShare: 1 });
const BUILDING = encodeSearchProgress({ isBuilding: true, indexedShare: 0.25 });

test.each([1, 2, 7])("every page of %i shards is that of one sorted list, on both ports", (shards) => {
  const { client, another } = indexedWorld(150, { shards, nodes: [{ clusterPort: 1 }, { clusterPort: 2 }] });
  const clustered = another(true);
  clustered.ask("READONLY");
  for (const offset of [0, 5, 33, 100, 145, 150, 400]) {
    for (const count of [1, 10, 200]) {
      const limit = `LIMIT ${offset} ${count}`;
      const of = (all: number[]): Shown => page(150, all.slice(offset, offset + count));
      expect(client.ask(...search(limit)), limit).toEqual(of(numbers(0, 150)));
      expect(clustered.ask(...search(`SORTBY n DESC ${limit}`)), limit).toEqual(of(numbers(0, 150).reverse()));
    }
  }
});

test("the replies have the forms of Redis Stack", () => {
  const { client } = indexedWorld(2);
  expect(client.ask(...search("NOCONTENT"))).toEqual([2, "d:0", "d:1"]);
  expect(client.ask(...search("LIMIT 0 0"))).toEqual([2]);
  expect(client.ask(...search("SORTBY n WITHSORTKEYS LIMIT 1 1"))).toEqual([2, "d:1", "#1", ["n", "1"]]);
  client.ask("HELLO", "3");
  const reply = (results: Shown): Shown => ({
    attributes: [],
    format: "STRING",
    results,
    total_results: 2,
    warning: [],
  });
  expect(client.ask(...search("LIMIT 0 1"))).toEqual(reply([{ id: "d:0", extra_attributes: { n: "0" }, values: [] }]));
  expect(client.ask(...search("NOCONTENT SORTBY n WITHSORTKEYS LIMIT 1 1"))).toEqual(
    reply([{ id: "d:1", sortkey: "#1", values: [] }]),
  );
});

test.each([
  [1, 500, 1, 10],
  [3, 5, 1, 45],
  [3, 500, 2, 40],
])("with %i shards, a page at %i takes %i rounds and at most %i documents", (count, offset, rounds, documents) => {
  const { client, shards } = indexedWorld(600, { shards: count });
  client.ask(...search(`LIMIT ${offset} 10`));
  expect(shards.rounds).toBe(rounds);
  const asked = shards.asked.reduce((sum, { contentFrom, contentTo }) => sum + contentTo - contentFrom, 0);
  expect(asked).toBeLessThanOrEqual(rounds === 1 ? documents : documents + 18);
});

test("a deep page that has shifted between two rounds comes from one round alone", () => {
  const { client, shards, node } = indexedWorld(600);
  shards.before = () => {
    if (shards.asked.length === 4) for (const n of numbers(0, 100)) node.rows.delete(`d:${n}`);
    for (const n of shards.asked.length === 4 ? numbers(0, 100) : []) node.rows.set(`d:{a}${n}`, stringRow(0, "-1"));
    return undefined;
  };
  expect(client.ask(...search("SORTBY n LIMIT 300 10"))).toEqual(page(600, numbers(300, 310)));
  expect(shards.rounds).toBe(3);
});

test.each([
  ["a gap", 2, [{ from: 9_000, to: SLOT_COUNT - 1 }], 0],
  ["an overlap", 2, [{ from: 7_000, to: SLOT_COUNT - 1 }], 0],
  ["an overlap as large as a gap", 2, [{ from: 8_000, to: SLOT_COUNT - 193 }], 0],
  ["another schema", 2, [{ from: 8_192, to: SLOT_COUNT - 1 }], 1],
])("results with %s are discarded, and the search is repeated with pauses", (_, shard, slots, checksum) => {
  const { client, shards, after } = indexedWorld(20, { shards: 2 });
  shards.slots.set(shard, slots);
  shards.checksums.set(shard, checksum);
  client.send(...search());
  for (let ms = 0; ms < 3_000; ms += 50) after(50);
  expect(client.take()).toEqual([]);
  expect(shards.rounds).toBeLessThan(12);
  shards.slots.clear();
  shards.checksums.clear();
  after(500);
  expect(client.take()).toEqual([page(20, numbers(0, 10))]);
});

test("a shard that the map shows without slots is asked after a gap, and its errors are ignored", () => {
  const { client, shards, node, after } = indexedWorld(20, { shards: 1 });
  const slotless = [2, 3, 4].map((group) => ({ ...node.map.shards[0]!, group: groupId(group), slots: [] }));
  node.map = { ...node.map, slotlessShards: slotless };
  shards.slots.set(1, []).set(4, [{ from: 0, to: SLOT_COUNT - 1 }]);
  shards.before = (shard) => (shard === 3 ? DOWN : undefined);
  client.send(...search());
  after(50);
  expect(client.take()).toEqual([page(20, numbers(0, 10))]);
  expect(shards.asked.map(({ shard }) => shard)).toEqual([1, 1, 3, 4]);
});

test("a search does not wait for a shard that has been removed", () => {
  const { client, node, after } = indexedWorld(20, { shards: 2, manual: true });
  client.send(...search());
  node.answer();
  node.waiting.length = 0;
  node.map = { ...node.map, shards: [{ ...node.map.shards[0]!, slots: [{ from: 0, to: SLOT_COUNT - 1 }] }] };
  node.manual = false;
  after(50);
  after(50);
  expect(client.take()).toEqual([page(20, numbers(0, 10))]);
});

test.each([DOWN, searchError("i: no such index")])("one shard's error fails the search: $text", (error) => {
  const { client, shards } = indexedWorld(20);
  shards.before = (shard) => (shard === 2 ? error : undefined);
  expect(client.ask(...search())).toBe(`-${error.kind} ${error.text}`);
});

test.each([
  ["", RUNNING, 30_000, /^-Timeout limit was reached/],
  ["TIMEOUT 0", RUNNING, 30_000, /^-Timeout limit was reached/],
  ["TIMEOUT 45000", RUNNING, 45_000, /^-Timeout limit was reached/],
  ["", BUILDING, 10_000, /^-TRYAGAIN .* 25% .*sherd wait --indexes/],
  ["TIMEOUT 2000", BUILDING, 2_000, /^-TRYAGAIN/],
])("a search with '%s' polls a slow shard under one id until its deadline", (options, progress, ms, error) => {
  const { client, shards, node, after } = indexedWorld(20, { manual: true });
  shards.before = (shard) => (shard === 2 ? progress : undefined);
  client.send(...search(options));
  for (let waitedMs = 0; waitedMs < ms; waitedMs += 500) {
    expect(client.take()).toEqual([]);
    for (let left = node.waiting.length; left > 0; left -= 1) node.answer();
    after(500);
  }
  expect([client.take(), shards.rounds]).toEqual([[expect.stringMatching(error)], 1]);
  node.answer();
  expect([node.waiting, node.admission.replies.bytes]).toEqual([[], 0]);
});

test("a search stops polling when its client has gone", () => {
  const { client, shards, node } = indexedWorld(20, { shards: 2, manual: true });
  shards.before = (shard) => (shard === 2 ? RUNNING : undefined);
  client.send(...search());
  node.answer();
  expect(node.admission.replies.bytes).toBeGreaterThan(0);
  client.close();
  node.answer();
  expect([node.waiting, node.admission.replies.bytes]).toEqual([[], 0]);
});

test("a page that fits is served even if the shards' pages together do not, and a larger one is refused", () => {
  const { client, node } = indexedWorld(0, { shards: 8 });
  for (const n of numbers(0, 800)) node.rows.set(`d:${n}`, stringRow(n, `${n}`.padEnd(1_000)));
  node.replyLimits.readBytesMax = 300_000;
  expect(client.ask(...search("LIMIT 0 100"))).toHaveLength(201);
  expect(client.ask(...search("LIMIT 0 400"))).toMatch(/^-ERR the reply exceeds 300000 bytes/);
  expect(node.admission.replies.bytes).toBe(0);
});

test("searches that do not fit into the node's memory together all finish", () => {
  const { client, another, node, after } = indexedWorld(100, { manual: true });
  Object.assign(node.replyLimits, { largeBytes: 1_000, memoryBytesMax: 1_000 });
  const clients = [client, another(), another()];
  for (const one of clients) one.send(...search("LIMIT 0 100"));
  node.waiting.sort((one, other) => one.shard! - other.shard!);
  node.answer();
  node.answer();
  node.answer();
  expect(node.admission.replies.hasWaiters).toBe(true);
  for (let ticks = 0; ticks < 20; ticks += 1) {
    node.answerAll();
    after(50);
  }
  for (const one of clients) expect(one.take()).toEqual([page(100, numbers(0, 100))]);
  expect(node.admission.replies.bytes).toBe(0);
});

test("a large merge yields, and a small search does not wait for it", () => {
  const { client, another, node } = indexedWorld(0, { manual: true });
  for (const n of numbers(0, 5_000)) node.rows.set(`d:${n}`, stringRow(n, "1"));
  const other = another();
  client.send(...search("NOCONTENT LIMIT 0 5000"));
  other.send(...search("NOCONTENT LIMIT 0 1"));
  node.answerAll();
  expect([client.connection.replies.length, other.connection.replies.length]).toEqual([1, 0]);
  for (let iterations = 0; iterations < 10; iterations += 1) node.iterate();
  expect(client.take()).toEqual([[5_000, ...numbers(0, 5_000).map((n) => `d:${n}`)]]);
});

test("a page that is encoded while it is merged has the same form in RESP3", () => {
  const { client, node } = indexedWorld(0);
  for (const n of numbers(0, 1_500)) node.rows.set(`d:${n}`, stringRow(n, `${n}`));
  client.ask("HELLO", "3");
  client.send(...search("LIMIT 0 2000"));
  node.iterate();
  const results = numbers(0, 1_500).map((n) => ({ id: `d:${n}`, extra_attributes: { n: `${n}` }, values: [] }));
  expect(client.take()).toEqual([expect.objectContaining({ results, total_results: 1_500 })]);
});
