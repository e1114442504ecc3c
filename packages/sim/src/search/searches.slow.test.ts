/** The hazards of a search: expiry, locks, builds, hot keys and limits. */

import { ADMISSION_LIMITS } from "sherd/core/execution/admission";
import { Task } from "sherd/core/execution/indexing";
import { FINISH } from "sherd/core/execution/state-machine";
import { expect, test } from "vitest";
import { showReply } from "../checkers/model/index.ts";
import { CREATE, SearchScenario } from "../testing/search-scenario.ts";

const logTimeOf = (run: SearchScenario): number => run.host.node!.replicaOf(run.group)!.stateMachine.applied.logTimeMs;

test("a search leaves out an expired key only when log time has passed its expiry", () => {
  const run = new SearchScenario();
  run.fill(3);
  const expiryMs = Number(run.ask(CREATE, "PEXPIRE d:1 20", "PEXPIRETIME d:1"));
  expect(run.count()).toBe("[[3]]");
  run.runFor(20);
  expect(logTimeOf(run)).toBeLessThan(expiryMs);
  expect(run.count()).toBe("[[2]]");
  expect(logTimeOf(run)).toBeGreaterThanOrEqual(expiryMs);
});

test.each([
  ["a tag", "t a n 1", "1 t", "-@t:{a}", "[1 d:0 [n 1]]"],
  ["an invalid number", "t a n x", "1 n", "@t:{a}", "[1 d:0 [t a]]"],
  ["all fields", "t a n 1", "2 t n", "*", "[0]"],
])("a hash is searched without %s that has expired but is still stored", (_what, fields, expiring, query, found) => {
  const run = new SearchScenario();
  const search = `FT.SEARCH i ${query}`;
  expect(run.ask(CREATE, `HSET d:0 ${fields}`, `HPEXPIRE d:0 20 FIELDS ${expiring}`, search)).not.toBe(found);
  run.runFor(20);
  expect(run.ask(search)).toBe(found);
  expect(run.countOf("index: search meets expired fields")).toBeGreaterThan(0);
});

test("fields that expire all at once need no memory in proportion to their number", () => {
  const count = 200;
  const run = new SearchScenario({ limits: { expiredHashesMax: 8, searchBytesMax: 50_000 } });
  expect(run.ask(CREATE, "SHERD.EXPIRY SUSPEND 0")).toBe("OK");
  run.fill(count);
  run.ask("HSET d:other t b");
  run.ask(...Array.from({ length: count }, (_, at) => `HPEXPIRE d:${at} 1 FIELDS 1 t`));
  expect(run.count("@t:{a}")).toBe(`[[${count}]]`);
  const searches = ["FT.SEARCH i @t:{b} NOCONTENT", "FT.SEARCH i @t:{a} NOCONTENT"];
  expect(
    run
      .post(["SHERD.EXPIRY RESUME 0", ...searches])
      .wait()
      .slice(1),
  ).toEqual([[1, "d:other"], [0]]);
});

test("while expiry is suspended, a search shows expired keys and fields, but no invalid hash", () => {
  const run = new SearchScenario();
  expect(run.ask(CREATE, "SHERD.EXPIRY SUSPEND 0")).toBe("OK");
  run.fill(3);
  run.ask("PEXPIRE d:0 1", "HPEXPIRE d:1 1 FIELDS 1 t", "HSET d:3 t a n x", "HPEXPIRE d:3 1 FIELDS 1 n");
  run.runFor(500);
  expect(run.ask("FT.SEARCH i @t:{a} NOCONTENT")).toBe("[3 d:2 d:0 d:1]");
  expect(run.ask("SHERD.EXPIRY RESUME 0", "FT.SEARCH i @t:{a} NOCONTENT")).toBe("[2 d:2 d:3]");
});

test("a search waits for a prepared batch, which keeps a locked key from expiring", () => {
  const run = new SearchScenario({ cluster: { shards: 2 } });
  // The coordinator caches the key, so that the first batch of the next transaction commits.
  run.ask(CREATE, "MULTI", "HSET d:{a} t a", "PEXPIRE d:{a} 300", "DEL d:{b}", "EXEC");
  run.runFor(50);
  const { routing } = run.host.node!.components;
  const route = routing.route.bind(routing);
  routing.route = (...args) =>
    args[1].spec === FINISH
      ? run.world.after(1_000, () => run.host.process!.run(() => route(...args)))
      : route(...args);
  expect(run.ask("MULTI", "PERSIST d:{a}", "HSET d:{b} t a", "EXEC")).toBe("[1 1]");
  run.runFor(500);
  expect(run.host.node!.replicaOf(run.group)!.stateMachine.lockingBatch).toBeDefined();
  expect(run.count("@t:{a}")).toBe("[[2]]");
});

test("a search waits for a build, and then gets TRYAGAIN", () => {
  const run = new SearchScenario();
  run.fill(5);
  const held: (() => void)[] = [];
  run.scans.held = held;
  expect(run.ask(CREATE, "FT.SEARCH i *")).toMatch(/^-TRYAGAIN The index is being built/);
  expect([run.ask("HSET d:new t a"), run.indexesOn().isReady]).toEqual(["1", false]);
  const waiting = run.post(["FT.SEARCH i * LIMIT 0 0"]);
  run.runFor(2_000);
  run.scans.held = undefined;
  run.host.process!.run(held[0]!);
  expect([waiting.wait(), run.indexesOn().isReady]).toEqual([[[6]], true]);
});

test.each([3, 40])("a search on hot keys whose time slices wait %i ms neither fails nor pauses applying", (delayMs) => {
  const sizes = { admission: { ...ADMISSION_LIMITS, sliceBytes: 1_024 } };
  const run = new SearchScenario({ limits: { tailKeys: 1_000, tailMs: 60_000 }, sizes });
  run.fill(20);
  run.ask(CREATE, "FT.SEARCH i *");
  run.delaySearches((slice) => run.world.after(delayMs, slice));
  const search = run.post(["HSET d:0 n 99", "FT.SEARCH i * SORTBY n DESC LIMIT 0 20"]);
  let longestMs = 0;
  for (let write = 0; search.replies.length < 2; write += 1) {
    const sinceMs = run.world.nowMs;
    run.ask(...Array.from({ length: 20 }, (_, at) => `HSET d:${at} other ${write}`));
    longestMs = Math.max(longestMs, run.world.nowMs - sinceMs);
  }
  expect(showReply(search.replies[1]!)).toMatch(/^\[20 d:0 /);
  expect(run.indexesOn().node.indexing.restarts).toBe(0);
  expect(longestMs).toBeLessThan(100);
});

test("a search gets its view although new marks arrive during every round", () => {
  const run = new SearchScenario({ sizes: { admission: { ...ADMISSION_LIMITS, sliceBytes: 1_024 } } });
  run.fill(4);
  run.ask(CREATE, "FT.SEARCH i *");
  const { admission } = run.host.node!;
  const enqueue = admission.enqueue.bind(admission);
  admission.enqueue = (...args) =>
    args[0] instanceof Task
      ? run.world.after(10, () => run.host.process!.run(() => enqueue(...args)))
      : enqueue(...args);
  const search = run.post(["HSET d:0 t b", "FT.SEARCH i @t:{b} NOCONTENT"]);
  for (let write = 0; write < 500 && search.replies.length < 2; write += 1) run.ask(`HSET d:1 n ${write}`);
  expect(search.replies).toEqual([0, [1, "d:0"]]);
  expect(run.countOf("index: applying paused for a view")).toBe(1);
});

test.each([
  ["rows", ["*", "LIMIT", "0", "1000001"], /LIMIT/],
  ["depth", [`${"-(".repeat(5_000)}@t:{a}${")".repeat(5_000)}`], /nest|deep/],
  ["conditions", ["@n:[1 2] ".repeat(10_001)], /too many clauses/],
  ["memory", ["*", "LIMIT", "0", "200"], /more than 20000 bytes of memory/],
])("a search beyond the limit of %s gets a quick error, and keeps no memory", (limit, args, error) => {
  const run = new SearchScenario({ limits: limit === "memory" ? { searchBytesMax: 20_000 } : {} });
  run.fill(200);
  expect([run.ask(CREATE), run.count()]).toEqual(["OK", "[[200]]"]);
  const sinceMs = run.world.nowMs;
  const reply = run.ask(["FT.SEARCH", "i", ...args]);
  expect([reply[0], reply]).toEqual(["-", expect.stringMatching(error)]);
  expect(run.world.nowMs - sinceMs).toBeLessThan(200);
  expect(run.indexesOn().node.indexing.searchBytes).toBe(0);
});

test("long texts are indexed in steps, by a scan and after writes, between short ones", () => {
  const run = new SearchScenario({ sizes: { admission: { ...ADMISSION_LIMITS, sliceBytes: 1_024 } } });
  const write = (at: number, last: string): string[] => [
    "HSET",
    `d:${at}`,
    "b",
    `${"filler ".repeat(at % 2 === 0 ? 1_500 : 1)}${last}`,
  ];
  run.ask(...[0, 1, 2, 3].map((at) => write(at, "old")), "FT.CREATE i PREFIX 1 d: SCHEMA b TEXT");
  expect(run.count('"filler old"')).toBe("[[4]]");
  run.ask(...[2, 3, 4, 5].map((at) => write(at, "new")));
  expect([run.count('"filler old"'), run.count('"filler new"')]).toEqual(["[[2]]", "[[4]]"]);
  expect(run.countOf("index: a long text is indexed in steps")).toBeGreaterThanOrEqual(4);
});
