import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type { LogRun } from "../../core/archive/index.ts";
import type { RecordedCluster } from "../../core/archive/testing/recorded-cluster.ts";
import { groupId, SherdError, SLOT_COUNT, slot, withDatabaseNumber, withMultiSlotFlag } from "../../core/base/index.ts";
import { seedsFrom } from "../../core/base/testing/scale.ts";
import { FINISH, Opcode } from "../../core/execution/state-machine/index.ts";
import { parse } from "../../core/replication/coordinator/testing/cluster.ts";
import { Timeline } from "../archive/timeline.ts";
import { LineBuffer } from "../data/export-file/line-buffer.ts";
import { type DataRecord, PageLoader } from "../data/index.ts";
import { openReplay } from "../restore/index.ts";
import { type Draw, LATER_MS, SMALL_WORKLOADS, times, WORKLOADS } from "../standby/changes/testing/workloads.ts";
import { LastingFailure } from "../standby/index.ts";
import { type RecordedArchive, recordedArchive } from "../standby/testing/recorded-archive.ts";
import { parseCursor } from "./cursor.ts";
import { type FeedOptions, printChanges } from "./feed.ts";

interface Line {
  readonly op: string;
  readonly after?: string;
  readonly time: string;
  readonly database?: number;
  readonly key?: unknown;
  readonly value?: unknown;
  readonly cursor?: string;
}

class Killed extends Error {}

/** Runs a feed, and passes on each whole line. */
function feed({ objects }: RecordedArchive, options: Partial<FeedOptions>, take: (line: Line) => void) {
  const write = async (bytes: string | Uint8Array): Promise<void> => {
    for (const text of Buffer.from(bytes).toString().split("\n").slice(0, -1)) take(JSON.parse(text) as Line);
  };
  return printChanges({ objects, selection: {}, signal: new AbortController().signal, notify() {}, write, ...options });
}

async function linesOf(archive: RecordedArchive, options: Partial<FeedOptions> = {}): Promise<Line[]> {
  const lines: Line[] = [];
  await feed(archive, options, (line) => lines.push(line));
  return lines;
}

const brief = (lines: readonly Line[]): string =>
  lines.map(({ op, database, key, value }) => [op, database, key, value].join(" ").trim()).join(", ");
const withoutCursors = (lines: readonly Line[]): Line[] => lines.filter(({ op }) => op !== "cursor");

/** Returns the time of a state without any later command. */
function settle({ clock }: RecordedCluster): number {
  clock.nowMs = Math.ceil((clock.nowMs + 2_000) / 1_000) * 1_000;
  return clock.nowMs;
}

/** A flush or swap of only these shards is what the cluster port does. */
function swap(cluster: RecordedCluster, one: number, other: number, shards = cluster.shards): void {
  for (const shard of shards) shard.apply(Opcode.swap, slot(0), [Uint8Array.of(one, other)]);
}

function flush(cluster: RecordedCluster, database: number, shards = cluster.shards): void {
  for (const shard of shards)
    shard.apply(Opcode.clearKeys, withMultiSlotFlag(withDatabaseNumber(database, slot(0))), []);
}

/** It applies each line at once, so a kill leaves it with a part of a round. */
class Consumer {
  readonly keys = new Map<string, object>();
  cursor: string | undefined;

  apply({ op, after: _after, time: _time, database, cursor, ...record }: Line): void {
    const name = `${database} ${JSON.stringify(record.key)}`;
    if (op === "cursor") this.cursor = cursor;
    else if (op === "set" || op === "load") this.keys.set(name, record);
    else if (op === "delete" || op === "expire") this.keys.delete(name);
    else for (const one of this.keys.keys()) if (one.startsWith(`${database} `)) this.keys.delete(one);
  }
}

/** Returns the lines of an export of a restore, which has no mirror. */
async function exported({ map, base, clock }: RecordedCluster, runs: readonly LogRun[]): Promise<Map<string, object>> {
  async function* each<Item>(items: readonly Item[]): AsyncGenerator<Item> {
    yield* items;
  }
  const groups = base.map((group) => ({ ...group, chunks: () => each(group.chunks) }));
  const input = { map, base: groups, runs: () => each(runs), point: { atMs: clock.nowMs } };
  const source = await openReplay(input, { users: false, isInterrupted: () => false });
  const keys = new Map<string, object>();
  const take = async (records: readonly DataRecord[]): Promise<void> => {
    for (const record of records) {
      const buffer = new LineBuffer();
      buffer.addRecord(record);
      const line = JSON.parse(Buffer.from(buffer.take()).toString()) as Line;
      keys.set(`${record.database} ${JSON.stringify(line.key)}`, line);
    }
  };
  try {
    await source.read({ take, leaveOut: ({ reason }) => expect.fail(reason) });
  } finally {
    await source.close();
  }
  return keys;
}

/** Returns a function that makes one random change. */
function randomWrites(cluster: RecordedCluster, draw: Draw): () => void {
  const pick = <Item>(items: readonly Item[]): Item => items[draw(items.length)]!;
  const loads = Object.values({ ...WORKLOADS, ...SMALL_WORKLOADS }).map((make, at) => {
    const [workload, name] = [make(draw), at % 3 === 0 ? `\xff\n${at}` : `k"${at}`];
    const run = (lines: string | string[]): void => {
      for (const line of [lines].flat()) cluster.direct(line.split(" ").map((word) => (word === "k" ? name : word)));
    };
    return { name, fill: () => run(workload.fill(1 + draw(100))), edit: () => run(pick(workload.edits)()) };
  });
  const [load, plain] = [() => pick(loads), () => `s${draw(200)}`];
  const shards = () => (draw(2) === 0 ? cluster.shards : [pick(cluster.shards)]);
  const common = [
    () => load().edit(),
    () => load().edit(),
    () => load().fill(),
    () => cluster.run(["mset", ...times(3, () => [plain(), String(draw(99))]).flat()]),
    () => cluster.direct(["pexpireat", draw(2) === 0 ? plain() : load().name, String(LATER_MS + draw(9))]),
    () => cluster.direct(["del", draw(2) === 0 ? plain() : load().name]),
    () => {
      const [short, others] = [`short${draw(1e9)}`, times(3, plain)];
      for (const key of [short, ...others]) cluster.direct(["set", key, "x"]);
      cluster.direct(["del", short]);
    },
  ];
  const rare = [
    () => swap(cluster, 0, 1 + draw(2), shards()),
    () => swap(cluster, 0, 1, shards()),
    () => flush(cluster, draw(3), shards()),
    () => void (cluster.clock.nowMs += draw(900)),
    () => {
      const border = 1 + draw(SLOT_COUNT - 2);
      cluster.reshard([
        { from: 0, to: border, group: groupId(1 + draw(2)) },
        { from: border + 1, to: SLOT_COUNT - 1, group: groupId(3) },
      ]);
      cluster.finishMoves();
    },
  ];
  for (const { fill } of loads) fill();
  return () => pick(draw(15) === 0 ? rare : common)();
}

test.for(seedsFrom(1n, 2).map(Number))("after any kills, the lines give the cluster's data (seed %i)", async (seed) => {
  let state = seed;
  const draw: Draw = (limit) => Math.floor(((state = (state * 48_271) % 2_147_483_647) / 2_147_483_647) * limit);
  const archive = await recordedArchive(times(4, () => draw(4)));
  const [{ cluster }, consumer] = [archive, new Consumer()];
  const runs: LogRun[] = [];
  cluster.direct("del a");
  const write = randomWrites(cluster, draw);
  let kills = 0;
  const consume = async (linesMax: number): Promise<void> => {
    const start = consumer.cursor === undefined ? { initial: true } : { since: parseCursor(consumer.cursor) };
    const limits = { keysMax: [3, 20, 5_000][draw(3)]!, logBytesMax: 1e7 };
    let count = 0;
    await feed(archive, { ...start, limits }, (line) => {
      if (count++ >= linesMax) throw new Killed();
      consumer.apply(line);
    }).catch((error: unknown) => {
      if (!(error instanceof Killed)) throw error;
      kills += 1;
    });
  };
  for (let period = 0; period < 3; period += 1) {
    for (let attempt = 0; attempt < 2; attempt += 1) {
      times(60, write);
      cluster.clock.nowMs += 10;
      runs.push(...cluster.runs);
      await archive.store();
      await consume(20 + draw(30));
    }
    await consume(Number.POSITIVE_INFINITY);
    expect(consumer.keys).toEqual(await exported(cluster, [...archive.firstRuns, ...runs]));
  }
  expect(kills).toBeGreaterThan(3);
});

test("a round names a key that it has created and deleted, and repeats a database whose swaps cancel out", async () => {
  const archive = await recordedArchive();
  const { cluster } = archive;
  for (const line of ["set b 1", "set a 1", "del a"]) cluster.direct(line);
  const from = settle(cluster);
  for (const line of ["set short 1", "del short"]) cluster.direct(line);
  settle(cluster);
  swap(cluster, 0, 1);
  swap(cluster, 0, 1);
  await archive.store();
  expect(brief(await linesOf(archive, { from }))).toBe(
    "cursor, delete 0 short, cursor, swap 0, swap 1, load 0 b 1, cursor",
  );
});

test("flushes and swaps are printed whatever the patterns are, for the chosen database", async () => {
  const archive = await recordedArchive();
  const { cluster } = archive;
  cluster.run("mset a 1 b 1 c 1");
  const from = settle(cluster);
  flush(cluster, 0, cluster.shards.slice(0, 1));
  swap(cluster, 0, 3);
  cluster.direct("set b 2");
  await archive.store();
  const select = async (selection: object) => brief(withoutCursors(await linesOf(archive, { from, selection })));
  expect(await select({ match: ["[ab]"] })).toBe("flush 0, swap 0, swap 3, load 3 a 1, set 0 b 2");
  expect(await select({ database: 3 })).toBe("swap 3, load 3 c 1, load 3 a 1");
});

test("a restore of a line's `after` lacks its writes, and one of its `time` has them, whatever the clocks", async () => {
  const archive = await recordedArchive([0, 40, 90, 20]);
  const { cluster } = archive;
  const expected: string[] = [];
  const second = (work: () => void, ...changes: string[]): void => {
    cluster.clock.nowMs = settle(cluster) + 300;
    work();
    expected.push(...changes);
  };
  const from = settle(cluster);
  second(() => times(3, () => cluster.direct("incr b")), "b:->3");
  second(() => cluster.run("mset b 4 c 4"), "b:3>4", "c:->4");
  const betweenCommitAndFinish = (): void => {
    cluster.submit(parse(["mset", "b", "5", "c", "5"])!, () => undefined);
    cluster.runUntilIdle(FINISH);
    cluster.clock.nowMs += 200;
    cluster.runUntilIdle();
  };
  second(betweenCommitAndFinish, "b:4>5", "c:4>5");
  second(() => cluster.direct("del c"), "c:5>-");
  settle(cluster);
  const runs = [...archive.firstRuns, ...cluster.runs];
  await archive.store();
  const lines = withoutCursors(await linesOf(archive, { from }));
  cluster.runs = runs;
  const valueAt = (key: unknown, time: string) =>
    cluster.restore({ atMs: Date.parse(time) }).split(" ")[["a", "b", "c"].indexOf(key as string)];
  expect(lines.map(({ key, after, time }) => `${key as string}:${valueAt(key, after!)}>${valueAt(key, time)}`)).toEqual(
    expected,
  );
  expect(lines.map(({ after, time }) => Date.parse(time) - Date.parse(after!))).toSatisfy(
    (spans: number[]) => spans[0] === 3 && spans.at(-1) === 1 && spans.every((ms) => ms < 400),
  );
  const window = { from: Date.parse(lines[0]!.after!) + 1, to: Date.parse(lines[0]!.time) - 1 };
  expect(brief(withoutCursors(await linesOf(archive, window)))).toBe("set 0 b 2");
});

test("a key stays until the cluster deletes it after its TTL, and a large value is named without reading it", async () => {
  const archive = await recordedArchive();
  const { cluster } = archive;
  const from = settle(cluster);
  cluster.direct(`set b 1 pxat ${from + 1_500}`);
  cluster.direct("set c 1 ex 900");
  settle(cluster);
  for (const line of ["del b", "del c"]) cluster.direct(line);
  cluster.direct(["rpush", "most", ...times(16_384, () => "x")]);
  cluster.direct(["rpush", "many", ...times(16_385, () => "x")]);
  cluster.direct(["rpush", "wide", ...times(300, () => "x".repeat(4_000))]);
  cluster.direct(`setrange long ${2 ** 20} x`);
  cluster.direct(`pexpireat long ${LATER_MS}`);
  const later = settle(cluster);
  cluster.direct("rpush many x");
  cluster.direct("append long x");
  await archive.store();
  expect(withoutCursors(await linesOf(archive, { from, to: later, initial: true })).slice(16)).toMatchObject([
    { op: "load", key: "a" },
    { op: "set", key: "b", value: "1", expiresAtMs: from + 1_500 },
    { op: "set", key: "c" },
    { op: "expire", key: "b" },
    { op: "delete", key: "c" },
    { op: "set", key: "most", value: times(16_384, () => "x") },
    { op: "set", key: "many", type: "list", large: true },
    { op: "set", key: "wide", type: "list", large: true },
    { op: "set", key: "long", type: "string", large: true, expiresAtMs: LATER_MS },
  ]);
  const load = vi.spyOn(PageLoader.prototype, "load");
  expect(brief(withoutCursors(await linesOf(archive, { from: later })))).toBe("set 0 many, set 0 long");
  expect(load).not.toHaveBeenCalled();
});

test("a follower waits for its output, outlasts an outage, and reports a stopped archiver", async () => {
  const archive = await recordedArchive();
  const { cluster, objects } = archive;
  const [stopper, notices, lines] = [new AbortController(), [] as string[], [] as Line[]];
  let isWriting = false;
  const write = async (bytes: string | Uint8Array): Promise<void> => {
    expect(isWriting).toBe(false);
    isWriting = true;
    await setImmediate();
    for (const text of Buffer.from(bytes).toString().split("\n").slice(0, -1)) lines.push(JSON.parse(text) as Line);
    isWriting = false;
  };
  const options = { follow: true, signal: stopper.signal, write, notify: (line: string) => notices.push(line) };
  const end = feed(archive, options, () => {});
  const patient = { timeout: 30_000 };
  await expect.poll(() => notices.join(), patient).toContain("Check that `sherd backup --follow` is running");
  vi.spyOn(objects, "get").mockRejectedValueOnce(new SherdError("SHERD_STORAGE_UNAVAILABLE", "It is down."));
  for (let at = 0; at < 2_500; at += 1) cluster.direct(`set key${at} x`);
  await archive.store();
  await expect.poll(() => withoutCursors(lines).length, patient).toBe(2_500);
  stopper.abort();
  expect(await end).toMatchObject({ wasStopped: true, changes: 2_500 });
  expect(lines.at(-1)?.op).toBe("cursor");
  expect(notices.join()).toMatch(/cannot read the archive.*can read the archive again/);
});

test("a feed fails where changes would be missing or wrong", async () => {
  const archive = await recordedArchive();
  const { cluster, timeline, objects, put } = archive;
  const cursor = (await linesOf(archive)).at(-1)!.cursor!;
  const since = parseCursor(cursor);
  for (const text of [cursor.slice(0, -2), `"${cursor}"`, "", "2027-01-12T09:41:07Z"])
    expect(() => parseCursor(text)).toThrow("is not a cursor");
  await expect(linesOf(archive, { since, to: 9e6 })).rejects.toThrow(/ends at .* before --to/);
  await expect(linesOf(archive, { from: 5 })).rejects.toThrow(/does not cover.*shows the times/);
  const lasting = async (options: Partial<FeedOptions>, message: RegExp): Promise<string> => {
    const lines: Line[] = [];
    const error = await feed(archive, options, (line) => lines.push(line)).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(LastingFailure);
    expect((error as Error).message).toMatch(message);
    expect((error as Error).message).not.toMatch(/standby|start-over/);
    return brief(lines);
  };

  cluster.direct("set b 1");
  await archive.store();
  const state = { history: since.cluster.history, positions: [], restorableToMs: 0 };
  await put(new Timeline(objects, 2).segmentName(1), { number: 1, id: "1", state, markers: [] });
  expect(await lasting({ since }, /timeline 1 of the archive has ended.*--initial/)).toBe("cursor, set 0 b 1, cursor");

  await put(timeline.doubtsName(archive.baseId), [{ group: 1, reason: "it differed" }]);
  expect(await lasting({ since }, /because it differed.*--allow-doubtful/)).toBe("");
  expect(brief(await linesOf(archive, { timeline: "1", allowDoubtful: true }))).toContain("set 0 b 1");

  const manifest = await timeline.manifest(archive.baseId);
  await put(timeline.manifestName(archive.baseId), { ...manifest, fromMs: cluster.clock.nowMs });
  expect(await lasting({ since }, /does not have a base and the log for its time.*--initial/)).toBe("");
});
