import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { groupId, hashSlotOf, index, LEVEL_NEWEST, latin1, SLOT_COUNT, slot } from "../../core/base/index.ts";
import { slotOfKey } from "../../core/execution/commands/index.ts";
import { EntryEncoder, FINISH, Opcode } from "../../core/execution/state-machine/index.ts";
import { EntryKind } from "../../core/raft/index.ts";
import { parse } from "../../core/replication/coordinator/testing/cluster.ts";
import { idOf } from "../../core/storage/btree/index.ts";
import { PinnedRowsReader } from "../../core/storage/store/pinned-rows-reader.ts";
import { Timeline } from "../archive/timeline.ts";
import { type ChunkedValue, textOf } from "../data/index.ts";
import { commandsOfChange, readValue } from "./changes/index.ts";
import { CAPABLE_TARGET } from "./changes/testing/tracked-rows.ts";
import { openMirror } from "./mirror.ts";
import type { ChangedKey, MirrorPosition, MirrorRound } from "./mirror-types.ts";
import { recordedArchive } from "./testing/recorded-archive.ts";

async function archived() {
  const archive = await recordedArchive();
  const { objects } = archive;
  const open = async (at?: MirrorPosition) => {
    const mirror = await openMirror(objects, { at, isInterrupted: () => false });
    onTestFinished(() => mirror.close());
    return mirror;
  };
  return { ...archive, open, mirror: await open() };
}

async function changesOf(round: MirrorRound | undefined): Promise<string> {
  const changes: string[] = [];
  for await (const part of round!.keys()) {
    for (const change of part) {
      const values = [await round!.before.row(change), change.row].map((row) => (row ? latin1(row.payload) : "-"));
      changes.push(`${latin1(change.key)}:${values.join(">")}`);
    }
  }
  return changes.sort().join(" ");
}

test("the initial load has expired keys, and an idle archive advances only the time", async () => {
  const { mirror, timeline, put, wait } = await archived();
  const keys: string[] = [];
  for await (const part of mirror.keys()) keys.push(...part.map(({ key }) => latin1(key)));
  expect(keys).toEqual(["a"]);
  expect(await mirror.next()).toBeUndefined();
  await put(timeline.headName(2e6), { number: 1, id: "1", restorableToMs: 2e6 });
  wait();
  expect(await mirror.next()).toMatchObject({ hasChanges: false, position: { timeMs: 2e6 } });
});

test("a batch and the time wait for the last finish, and a rebuilt mirror repeats the round", async () => {
  const { cluster, mirror, store, open } = await archived();
  cluster.submit(parse(["mset", "a", "1", "b", "1"])!, () => undefined);
  cluster.runUntilIdle(FINISH);
  const committedMs = cluster.clock.nowMs;
  cluster.deliver();
  await store();
  expect(await changesOf(await mirror.next())).toBe("");
  const checkpoint = mirror.position;
  expect(checkpoint.timeMs).toBeLessThan(committedMs);
  cluster.runUntilIdle();
  cluster.direct("set c 1");
  await store();
  expect(await changesOf(await mirror.next({ keysMax: 1, logBytesMax: 1e6 }))).toBe("a:0>1 b:->1");
  const rebuilt = await open(JSON.parse(JSON.stringify(checkpoint)) as MirrorPosition);
  expect(rebuilt.position).toEqual(checkpoint);
  expect(await changesOf(await rebuilt.next({ keysMax: 1, logBytesMax: 1e6 }))).toBe("a:0>1 b:->1");
  expect(rebuilt.position.lsns).toEqual(mirror.position.lsns);
  expect(await changesOf(await rebuilt.next())).toBe("c:->1");
  await expect(open({ ...checkpoint, segment: { number: 2, id: "other" } })).rejects.toThrow("another archive");
});

test("a mirror begins and stops exactly at a time", async () => {
  const { cluster, store, objects } = await archived();
  const timesMs = [1, 2, 3, 4].map(() => {
    cluster.direct("incr b");
    return cluster.clock.nowMs;
  });
  await store();
  const open = (timeMs: number) => openMirror(objects, { atTime: { timeline: 1, timeMs }, isInterrupted: () => false });
  const mirror = await open(timesMs[0]!);
  onTestFinished(() => mirror.close());
  expect(await changesOf(await mirror.next(undefined, timesMs[2]))).toBe("b:1>3");
  expect(await mirror.next(undefined, timesMs[2])).toBeUndefined();
  expect(await changesOf(await mirror.next())).toBe("b:3>4");
  await expect(open(timesMs[3]! + 1)).rejects.toThrow("does not cover");
});

test("neither a move of slots nor the removal of shards changes a key, and a failed read can be repeated", async () => {
  const { cluster, mirror, store, objects, open } = await archived();
  cluster.direct("set b 1");
  cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(2) }]);
  cluster.finishMoves();
  await store();
  vi.spyOn(objects, "get").mockRejectedValueOnce(new Error("outage"));
  await expect(mirror.next()).rejects.toThrow("outage");
  expect(await changesOf(await mirror.next())).toBe("b:->1");
  cluster.direct("incr b");
  await store([2, 4]);
  expect(await changesOf(await mirror.next())).toBe("b:1>2");
  expect(mirror.position.lsns.map(([group]) => group)).toEqual([2, 4]);
  cluster.direct("incr b");
  await store([2, 4]);
  expect(await changesOf(await (await open(mirror.position)).next())).toBe("b:2>3");
});

test("a round has both versions of a sorted set's pages without reading the engine", async () => {
  const { cluster, mirror, store } = await archived();
  cluster.direct(`zadd b ${Array.from({ length: 100 }, (_, at) => `${at} u${at}`).join(" ")}`);
  await store();
  await mirror.next();
  cluster.direct("zincrby b 1 u5");
  cluster.direct("zincrby b 1 u5");
  await store();
  const round = (await mirror.next())!;
  const reads = (["raw", "pages"] as const).map((method) => vi.spyOn(PinnedRowsReader.prototype, method));
  const sent: string[] = [];
  for await (const part of round.keys()) {
    const [changed] = part as [ChangedKey];
    const [before, after] = [(await round.before.row(changed))!, changed.row!];
    const versions = {
      before: { ...before, pages: round.before.pages(0) },
      after: { ...after, pages: round.after.pages(0) },
      writtenPages: changed.changedPages?.(idOf(after.payload)),
    };
    for await (const command of commandsOfChange({ ...changed, ...versions }, CAPABLE_TARGET))
      sent.push(command.map(textOf).join(" "));
  }
  expect(sent).toEqual(["zadd b 7 u5"]);
  for (const read of reads) expect(read).not.toHaveBeenCalled();
});

test("a state keeps its pages when the mirror has advanced", async () => {
  const { cluster, mirror, store } = await archived();
  cluster.direct(`hset b ${Array.from({ length: 200 }, (_, at) => `f${at} old`).join(" ")}`);
  await store();
  const { after } = (await mirror.next())!;
  cluster.direct("hset b f5 new");
  await store();
  await mirror.next();
  const name = { database: 0, slot: hashSlotOf(slotOfKey(Buffer.from("b"))), key: Buffer.from("b") };
  const hash = await readValue("hash", name.slot, { ...(await after.row(name))!, pages: after.pages(0) });
  expect(new Set((hash as ChunkedValue).map(([, value]) => textOf(value)))).toEqual(new Set(["old"]));
});

test("a timeline is delivered to its end, with the doubt about its base", async () => {
  const { cluster, mirror, store, objects, timeline, baseId, put, wait } = await archived();
  cluster.direct("set b 1");
  await store();
  await put(new Timeline(objects, 2).segmentName(1), {});
  await put(timeline.doubtsName(baseId), [{ group: 1, reason: "it differed" }]);
  wait();
  expect(await changesOf(await mirror.next())).toBe("b:->1");
  expect(mirror.position.doubt).toBe("it differed");
  await expect(mirror.next()).rejects.toThrow(/timeline 1 of the archive has ended.*--start-over/s);
});

test("a lost segment is told from one that retention has removed", async () => {
  const { mirror, timeline, put, wait } = await archived();
  await put(timeline.headName(2e6), { number: 3, id: "3", restorableToMs: 2e6 });
  wait();
  await expect(mirror.next()).rejects.toThrow("000000000002.segment is missing");
  await put(timeline.startName, { number: 3 });
  await expect(mirror.next()).rejects.toThrow("retention has removed segment 2");
});

test("a newer format level asks for a newer follower", async () => {
  const { cluster, mirror, store } = await archived();
  const [encoder, { group, machine }] = [new EntryEncoder(), cluster.shards[0]!];
  encoder.add(Opcode.level, slot(0), undefined, [Uint8Array.of(LEVEL_NEWEST + 1, 0)]);
  const { applied } = machine;
  const entry = {
    index: index(applied.index + 1),
    term: applied.term,
    kind: EntryKind.normal,
    data: encoder.finish(0),
  };
  cluster.clock.nowMs += 1;
  cluster.runs.push({ group, entries: [entry], timesMs: [cluster.clock.nowMs] });
  await store();
  await expect(mirror.next()).rejects.toThrow(/does not know.*Upgrade the replayer/s);
});

test("a new mirror removes that of a killed follower, and no other", async () => {
  const { open } = await archived();
  for (const name of ["killed", "begins"])
    mkdirSync(join(tmpdir(), `sherd-mirror-${name}`, "owner"), { recursive: true });
  writeFileSync(join(tmpdir(), "sherd-mirror-killed", "owner", "was-locked"), "");
  const before = readdirSync(tmpdir());
  await open();
  expect(before.filter((name) => !readdirSync(tmpdir()).includes(name))).toEqual(["sherd-mirror-killed"]);
});
