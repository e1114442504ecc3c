/** Indexes through moves of slots, snapshots and a lost quorum. */

import { groupId, PAGING } from "sherd/core/base";
import { ADMISSION_LIMITS } from "sherd/core/execution/admission";
import type { ReshardOrder } from "sherd/core/replication/cluster";
import { MOVE_LIMITS } from "sherd/core/replication/replica";
import { expect, test, vi } from "vitest";
import { showReply } from "../checkers/model/index.ts";
import { Launcher } from "../faults/index.ts";
import { RecoveryOperator } from "../lost-quorum/operator.ts";
import { NO_CHECKS, type SimHost } from "../node/index.ts";
import { CREATE, SearchScenario } from "../testing/search-scenario.ts";
import { slotOf } from "../workload/index.ts";

const KIB = 1024;

/** Calls `meanwhile` until the order has been carried out, and its shards have cleaned up. */
function reshard(run: SearchScenario, order: ReshardOrder, meanwhile: () => void): void {
  const node = run.host.node!;
  run.host.process!.run(() => node.reshard({ order }, () => undefined));
  run.waitUntil("the order", () => node.map.reshard !== undefined);
  const hasForeignRows = (): boolean =>
    [...node.replicas()].some(({ stateMachine }) => stateMachine.slotSource?.ownership.report.foreign.length);
  while (node.map.reshard !== undefined || hasForeignRows()) meanwhile();
  meanwhile();
}

test("values with pages are found once, and whole, at every step of a move and of the move back", () => {
  const paging = { ...PAGING, rowBytesMax: 128, editedRowBytesMax: 8, stringPageBytes: 64 };
  const moves = { ...MOVE_LIMITS, chunkBytes: KIB, chunkRowsMin: 1, chunkRowsMax: 4 };
  const run = new SearchScenario({ sizes: { paging, moves }, cluster: { shards: 2 } });
  const fields = Array.from({ length: 20 }, (_, at) => `f${at} ${"_".repeat(100)}`).join(" ");
  run.ask(CREATE, "FT.CREATE j ON JSON PREFIX 1 d: SCHEMA $.t AS t TAG");
  for (const bytes of [150, 700])
    run.ask(`HSET d:{a}h${bytes} t a ${fields}`, `JSON.SET d:{a}j${bytes} $ {"p":"${"_".repeat(bytes)}","t":"a"}`);
  const search = (): unknown => run.post(["FT.SEARCH i @t:{a} SORTBY t", "FT.SEARCH j @t:{a} SORTBY t"]).wait();
  const documentsOf = (replies: unknown): string[] => (replies as unknown[][]).flat().map(String).sort();
  const before = documentsOf(search());
  expect(before).toHaveLength(10);
  const range = { from: slotOf("{a}"), to: slotOf("{a}") };
  for (const to of [groupId(1), groupId(2)])
    reshard(run, { kind: "range", range, to }, () => expect(documentsOf(search())).toEqual(before));
  expect(run.cluster.handovers.all).toHaveLength(2);
  expect(run.countOf("index: a moving value is deferred")).toBeGreaterThan(0);
});

test.each([
  ["uses old rows without pages", 1, 0],
  ["begins again instead of using old rows with pages", 2_000, 1],
])("after a move of slots, a search %s", (_, valueBytes, restarts) => {
  const paging = { ...PAGING, rowBytesMax: 128, editedRowBytesMax: 8, stringPageBytes: 64 };
  const admission = { ...ADMISSION_LIMITS, sliceBytes: KIB };
  const run = new SearchScenario({ sizes: { paging, admission }, cluster: { shards: 2 } });
  const write = (letter: string): string =>
    run.ask(...[0, 1, 2, 3].map((at) => `HSET d:{b}${at} t a f ${letter.repeat(valueBytes)}`));
  write("x");
  const before = run.ask(CREATE, "FT.SEARCH i *");
  // The search stops after it has its view, and before it reads its results.
  const { oldRows, node } = run.indexesOn();
  const open = vi.spyOn(oldRows, "open");
  const held: (() => void)[] = [];
  run.delaySearches((slice) =>
    open.mock.calls.length > 0 && held.length === 0 ? held.push(slice) : run.world.after(0, slice),
  );
  const search = run.post(["FT.SEARCH i *"]);
  run.waitUntil("the view", () => held.length > 0);
  const range = { from: slotOf("{b}"), to: slotOf("{b}") };
  const moveTo = (shard: number): void =>
    reshard(run, { kind: "range", range, to: groupId(shard) }, () => run.runFor(20));
  moveTo(2);
  write("y");
  moveTo(1);
  expect(search.replies).toEqual([]);
  held[0]!();
  const reply = showReply(search.wait()[0]!);
  expect(node.indexing.restarts).toBe(restarts);
  expect(reply).toBe(restarts === 0 ? before : run.ask("FT.SEARCH i *"));
});

test("a new shard gets the definitions with its first slots", () => {
  const run = new SearchScenario();
  run.fill(40);
  run.ask(CREATE);
  reshard(run, { kind: "shards", count: 2 }, () => {
    expect(run.count()).toBe("[[40]]");
    run.runFor(20);
  });
  const { map } = run.host.node!;
  const statuses = map.shards.map(({ group }) => run.host.node!.replicaOf(group)!.indexes!.statuses);
  expect(statuses).toMatchObject([[{ name: "i" }], [{ name: "i" }]]);
});

test("slots move in ranges that the destination indexes one at a time", () => {
  const paging = { ...PAGING, rowBytesMax: 128, editedRowBytesMax: 8, stringPageBytes: 64 };
  const run = new SearchScenario({ sizes: { paging, moves: { ...MOVE_LIMITS, firstIndexedRangeKeys: 4 } } });
  const fields = Array.from({ length: 5 }, (_, at) => `f${at} ${"_".repeat(100)}`).join(" ");
  run.ask(CREATE, ...Array.from({ length: 400 }, (_, at) => `HSET d:${at} t a ${fields}`));
  const node = run.host.node!;
  const hasImportedWhileBuilding: boolean[] = [];
  node.onIterationEnd(() => {
    const destination = node.replicaOf(node.map.shards[1]?.group ?? groupId(1));
    if (destination?.indexes?.state === "building")
      hasImportedWhileBuilding.push(destination.stateMachine.slotSource?.ownership.import !== undefined);
  });
  // Each scan takes 5 ms, so that a build lasts for several iterations.
  run.scans.held = [];
  reshard(run, { kind: "shards", count: 2 }, () => {
    run.runFor(5);
    for (const scan of run.scans.held?.splice(0) ?? []) run.host.process?.run(scan);
  });
  const rest = run.scans.held;
  run.scans.held = undefined;
  for (const scan of rest) run.host.process?.run(scan);
  expect([...new Set(hasImportedWhileBuilding), run.count()]).toEqual([false, "[[400]]"]);
  // The 8,192 slots would otherwise move in four ranges. The ranges double, because each is indexed quickly.
  expect(run.cluster.handovers.all.length).toBeGreaterThan(4);
  expect(run.cluster.handovers.all.length).toBeLessThan(12);
});

test("a snapshot brings a replica the definitions, and replaces its outdated indexes", () => {
  const log = { directory: "log", segmentBytes: 64 * KIB, frameBytesMax: 56 * KIB, retainedBytesMax: 64 * KIB };
  const run = new SearchScenario({ sizes: { log }, cluster: { nodes: 3 } });
  const behind = run.cluster.hosts[2]!;
  run.fill(20);
  run.ask(CREATE, "FT.CREATE old SCHEMA u TAG");
  run.runFor(1_000);
  behind.process!.crash("process");
  run.runFor(3_000);
  expect(run.ask("FT.DROPINDEX old", "FT.CREATE new PREFIX 1 d: SCHEMA n NUMERIC", "DEL d:0 d:1")).toBe("2");
  for (let write = 0; write < 400; write += 1) run.ask(["SET", "filler", "_".repeat(2 * KIB)]);
  run.restart(behind);
  const names = (): string[] => run.indexesOn(behind).statuses.map(({ name }) => name);
  run.waitUntil("the snapshot", () => names().includes("new") && run.indexesOn(behind).isReady);
  run.transferLeader(behind);
  expect(new Map(run.world.coverage.entries()).get("snapshot accepted")).toBeGreaterThan(0);
  expect([names().sort(), run.count(), run.ask("FT.SEARCH new * LIMIT 0 0")]).toEqual([["i", "new"], "[[18]]", "[18]"]);
});

test("the indexes survive a recovery from a lost quorum", () => {
  const run = new SearchScenario({ cluster: { nodes: 3, shards: 2, watch: () => NO_CHECKS } });
  const [survivor, ...lost] = run.cluster.hosts as [SimHost, ...SimHost[]];
  run.fill(30);
  run.ask(CREATE);
  run.flush();
  for (const host of lost) host.process!.crash("power");
  const launcher = new Launcher(run.world, [survivor]);
  new RecoveryOperator(run.world, [survivor]).recover(lost.map(({ name }) => name));
  launcher.endFaults();
  run.waitUntil("the service", () => survivor.node?.status().ready === true, { msMax: 30_000 });
  expect([run.count(), run.ask("HSET d:new t b"), run.count("@t:{b}")]).toEqual(["[[30]]", "1", "[[1]]"]);
});
