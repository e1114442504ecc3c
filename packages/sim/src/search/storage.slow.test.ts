/** The hazards of indexes on disk: crashes, corruption, exceptions, merges and a full disk. */

import { latin1, latin1Bytes, slot } from "sherd/core/base";
import { LocalIndex } from "sherd/core/execution/indexing";
import { Extractor } from "sherd/core/search";
import { SegmentFile } from "sherd/core/storage/store";
import { expect, onTestFinished, test } from "vitest";
import { patched } from "../bugs/index.ts";
import { NEARLY_FULL_BYTES } from "../faults/disk-faults.ts";
import { PlantedException } from "../node/index.ts";
import { CREATE, SearchScenario } from "../testing/search-scenario.ts";
import { leakOf } from "./leaks.ts";

type Rows = ReadonlyMap<string, Uint8Array>;

const KEYS = 24;
const isBlock = (name: string): boolean => name.charCodeAt(6) === 0x44;
const isDeadSet = (name: string): boolean => name.charCodeAt(6) === 0x40 && name.startsWith("dead:", 7);

function indexed(...setting: ConstructorParameters<typeof SearchScenario>): SearchScenario {
  const run = new SearchScenario(...setting);
  run.fill(KEYS);
  expect([run.ask(CREATE), run.count()]).toEqual(["OK", `[[${KEYS}]]`]);
  run.flush();
  run.scans.count = 0;
  return run;
}

function expectNothingLeft(run: SearchScenario): void {
  expect(run.ask("FT.DROPINDEX i")).toBe("OK");
  run.runFor(5_000);
  expect(leakOf(run.world, run.host)).toBeUndefined();
}

test("after a crash or a power failure at any write, a restart reads only the journal", () => {
  const run = indexed({ limits: { unusedMs: 100 }, sizes: { store: { cacheBytesMax: 4_096, flushAgeMs: 20 } } });
  const keys = Array.from({ length: KEYS }, (_, at) => `d:${at}`);
  const random = run.world.random.stream("writes");
  for (let write = 1; write <= 25; write += 1) {
    run.host.process!.crashAtRequest(write, write % 2 === 0 ? "process" : "power", "engine write");
    while (run.host.alive) {
      const change = (key: string): string =>
        random.chance(0.3) ? `DEL ${key}` : `HSET ${key} n ${random.below(1e6)}`;
      run.ask(...Array.from({ length: 6 }, () => change(random.pick(keys))));
      run.runFor(10);
    }
    run.restart();
    const numbers = run.post(keys.map((key) => `HGET ${key} n`)).wait();
    const stored = keys.flatMap((key, at) => (numbers[at] === null ? [] : [{ key, n: numbers[at] as string }]));
    const rows = stored.sort((one, other) => Number(one.n) - Number(other.n)).flatMap(({ key, n }) => [key, ["n", n]]);
    expect(run.post(["FT.SEARCH i * RETURN 1 n SORTBY n LIMIT 0 99"]).wait()).toEqual([[stored.length, ...rows]]);
  }
  expect(run.countOf("index: loaded from disk")).toBe(25);
  expect(run.countOf("index: documents die during a merge")).toBeGreaterThan(0);
  expect(run.scans.count).toBe(0);
  expectNothingLeft(run);
});

const DAMAGES: Readonly<Record<string, (rows: Rows, older: Rows) => Iterable<readonly [string, Uint8Array]>>> = {
  "corrupt blocks": (rows) => [...rows].map(([name, row]) => [name, isBlock(name) ? row.with(0, ~row[0]!) : row]),
  "missing blocks": (rows) => [...rows].filter(([name]) => !isBlock(name)),
  "a missing row of its root": (rows) => [...rows].filter(([name]) => !isDeadSet(name)),
  "a stale row of its root": (rows, older) =>
    [...rows].map(([name, row]) => [name, (isDeadSet(name) ? older.get(name) : undefined) ?? row]),
};

test.each(Object.entries(DAMAGES))("an index with %s is rebuilt, and its replica stays", (_name, damage) => {
  const images: Rows[] = [];
  const image = (rows: Rows): Rows => (images.push(rows) === 2 ? new Map(damage(rows, images[0]!)) : rows);
  const run = indexed({ sabotage: { image } });
  run.restart();
  run.ask("DEL d:3");
  run.flush();
  run.restart();
  expect([run.count("@t:{a}"), run.ask("DBSIZE")]).toEqual([`[[${KEYS - 1}]]`, `${KEYS - 1}`]);
  expect(run.countOf("index: discarded after an error") + run.countOf("index: stored root discarded")).toBe(1);
  expect(run.host.node!.replicaOf(run.group)!.corruption).toBeUndefined();
});

test("an extractor that throws fails only its index, until a restart", () => {
  const run = indexed();
  const restore = patched(Extractor, ({ extract }) => ({
    extract(...args) {
      if (this.hashFields.map(latin1).includes("bad")) throw new PlantedException("no tags");
      return extract.apply(this, args);
    },
  })).patch!();
  onTestFinished(restore);
  expect(run.ask("FT.CREATE j PREFIX 1 d: SCHEMA bad TAG", "FT.SEARCH j *")).toMatch(/^-ERR the index has failed/);
  expect(run.countOf("index: discarded after an error")).toBe(3);
  expect([run.ask("HSET d:new t b"), run.count("@t:{b}")]).toEqual(["1", "[[1]]"]);
  restore();
  run.restart();
  expect(run.ask("FT.SEARCH j * LIMIT 0 0")).toBe(`[${KEYS + 1}]`);
});

test.each(["tick", "onFreeze"] as const)("an exception in an index's %s rebuilds it, and the node goes on", (step) => {
  const run = indexed();
  const restore = patched(LocalIndex, () => ({
    [step]() {
      restore();
      throw new PlantedException("once");
    },
  })).patch!();
  onTestFinished(restore);
  run.ask("DEL d:0");
  run.flush();
  expect([run.count(), run.countOf("index: discarded after an error")]).toEqual([`[[${KEYS - 1}]]`, 1]);
});

test.each([0, 20, 700])(
  "a build that begins after %i ms waits for its segments, and so never slows the writes",
  (ms) => {
    // As in production, one step of the scan adds much less than a tail.
    const run = new SearchScenario({ limits: { tailBytes: 4_096, tailKeys: 1_000_000, scanKeys: 8 } });
    const slowly = patched(SegmentFile, ({ whenWritten }) => ({
      whenWritten(isLast, done) {
        whenWritten.call(this, isLast, () => run.world.after(200, () => run.host.process!.run(done)));
      },
    }));
    onTestFinished(slowly.patch!());
    run.runFor(ms);
    run.fill(1_200);
    run.ask(CREATE);
    let slowed = 0;
    run.waitUntil("the build", () => {
      slowed += Number(run.indexesOn().slowsWrites);
      return run.indexesOn().state === "ready";
    });
    expect([slowed, run.count()]).toEqual([0, "[[1200]]"]);
  },
);

test.each([
  [10, false],
  [8_000, true],
])("100 marks of documents with %i bytes slow the writes: %s", (bytes, slows) => {
  const run = new SearchScenario({ limits: { dueMarks: 64, tailKeys: 1_000 } });
  run.ask(CREATE);
  run.fill(100, `t ${"x".repeat(bytes)}`);
  expect(run.count()).toBe("[[100]]");
  const indexes = run.indexesOn();
  for (let at = 0; at < 100; at += 1) indexes.changed(slot(0), latin1Bytes(`d:new${at}`), undefined);
  expect(indexes.slowsWrites).toBe(slows);
});

/** Starts a search that stops after it has taken its view. */
function heldSearch(run: SearchScenario) {
  const slices: (() => void)[] = [];
  let isHeld = true;
  run.delaySearches((slice) => (isHeld ? void slices.push(slice) : slice()));
  const search = run.post(["FT.SEARCH i @t:{a} NOCONTENT SORTBY n DESC LIMIT 0 2"]);
  run.waitUntil("the view", () => slices.length > 0);
  isHeld = false;
  return { ...search, resume: slices[0]! };
}

test("a search keeps its view while merges replace its segments", () => {
  const run = indexed({ limits: { unusedMs: 100 } });
  const search = heldSearch(run);
  for (const tag of ["b", "c"]) {
    run.fill(KEYS, `t ${tag}`);
    run.flush();
  }
  run.runFor(2_000);
  expect([run.count("@t:{a}"), search.replies]).toEqual(["[[0]]", []]);
  search.resume();
  expect(search.wait()).toEqual([[KEYS, "d:23", "d:22"]]);
  expect(run.countOf("index: search restarts")).toBe(0);
  expectNothingLeft(run);
});

test("a search whose client has left releases its view", () => {
  const run = indexed({ limits: { unusedMs: 100 } });
  const search = heldSearch(run);
  run.ask("FT.DROPINDEX i");
  run.runFor(5_000);
  expect(leakOf(run.world, run.host)).toBe("memory for searches");
  search.connection.close();
  run.runFor(6_000);
  expect(leakOf(run.world, run.host)).toBeUndefined();
});

test("on a nearly full disk, searches see deletions and the journal stays short, but merges wait", () => {
  const journals: string[] = [];
  const image = (rows: Rows): Rows => {
    journals.push(...[...rows.keys()].filter((name) => name.startsWith("journal:", 7)));
    return rows;
  };
  const run = indexed({ sabotage: { image } });
  const { disk } = run.host;
  const bytes = (): number => run.indexesOn().statuses[0]!.bytes;
  const before = bytes();
  disk.capacityBytes = disk.usedBytes() + NEARLY_FULL_BYTES;
  run.waitUntil("the finding", () => run.host.node!.diskFull);
  const [keys] = run.post(["FT.SEARCH i * NOCONTENT LIMIT 0 99"]).wait() as [[number, ...string[]]];
  // No segment loses all its documents, because that one would be deleted without a merge.
  run.ask(["DEL", ...(keys.slice(1) as string[]).filter((_, at) => at % 3 !== 0)]);
  run.flush();
  expect([run.count(), bytes()]).toEqual([`[[${KEYS / 3}]]`, before]);
  run.restart();
  expect(journals).toEqual([]);
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  run.waitUntil("the merge", () => bytes() < before);
  expect([run.count(), run.scans.count]).toEqual([`[[${KEYS / 3}]]`, 0]);
});

test("without an index, no write is observed and nothing is stored", () => {
  const run = new SearchScenario();
  run.fill(KEYS);
  run.flush();
  expect([leakOf(run.world, run.host), run.scans.count]).toEqual([undefined, 0]);
  run.ask(CREATE, "FT.SEARCH i *");
  expect(leakOf(run.world, run.host)).toBe("an observer of keys");
});

test("an index that is created again counts only the documents that are invalid then", () => {
  const run = indexed();
  const failures = (): number => run.indexesOn().statuses[0]!.failures;
  run.ask("HSET d:0 n bad", "HSET d:1 n bad");
  expect([run.count(), failures()]).toEqual([`[[${KEYS - 2}]]`, 2]);
  run.ask("FT.DROPINDEX i", "HSET d:0 n 1");
  expect([run.ask(CREATE), run.count(), failures()]).toEqual(["OK", `[[${KEYS - 1}]]`, 1]);
});

test("an index that is created again within a minute needs no scan, and has the writes in between", () => {
  const run = indexed();
  run.ask("FT.DROPINDEX i", "DEL d:0 d:1");
  run.runFor(55_000);
  expect([run.ask(CREATE), run.count(), run.scans.count]).toEqual(["OK", `[[${KEYS - 2}]]`, 0]);
  run.ask("FT.DROPINDEX i");
  run.runFor(62_000);
  expect(leakOf(run.world, run.host)).toBeUndefined();
});
