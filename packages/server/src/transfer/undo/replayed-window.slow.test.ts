import { keySlot } from "@sherd/client";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ArchivedCluster } from "../archive/types.ts";
import { textOf } from "../data/index.ts";
import { ReplayRunner } from "../restore/replay-runner.ts";
import { openMirrorStore } from "../standby/mirror-store.ts";
import { type RecordedArchive, recordedArchive } from "../standby/testing/recorded-archive.ts";
import { LogFeed } from "./log-feed.ts";
import { OwnKeys } from "./own-keys.ts";
import { replayWindow } from "./replayed-window.ts";

/** Returns the keys that the window has written, with their fates at the end of the archive. */
async function fatesOf({ cluster, objects, store }: RecordedArchive, fromMs: number, toMs: number) {
  cluster.clock.nowMs += 2_000;
  await store();
  vi.spyOn(LogFeed.prototype, "catchUp").mockImplementation(function (this: LogFeed) {
    return this.advanceTo(cluster.clock.nowMs);
  });
  const runner = new ReplayRunner({ isInterrupted: () => false }, openMirrorStore);
  onTestFinished(() => runner.close());
  const { names, history } = await replayWindow(
    { timeline: 1, name: "test", fromMs, toMs },
    {
      objects,
      runner,
      cluster: {} as ArchivedCluster,
      timeoutMs: 0,
      own: new OwnKeys("test"),
      isSelected: () => true,
      onRace: () => expect.unreachable(),
      startProgress: () => ({ update() {}, stop() {} }),
    },
  );
  const fates: Record<string, string> = {};
  for await (const part of names.parts(100))
    for (const name of part) fates[textOf(name.key)] = history.fateOf(name, keySlot(name.key));
  return fates;
}

test("a window ends at the archive's times, and has the whole transactions that were committed in it", async () => {
  // The entries of the shard of `b` have later times than their timestamps, as under a leader with a slow clock.
  const archive = await recordedArchive([500]);
  const { cluster } = archive;
  const set = (...keys: string[]): number => {
    for (const key of keys) cluster.direct(`set ${key} 1`);
    return cluster.clock.nowMs;
  };
  cluster.clock.nowMs += 2_000;
  const fromMs = set("{c}before");
  set("{c}first", "{c}again", "{c}crossed", "b", "{b}ahead");
  cluster.run("mset b 2 {b}whole 2 c 2");
  const toMs = set("{c}last");
  set("{c}after", "{c}again");
  cluster.clock.nowMs += 2_000;
  cluster.run("mset {c}crossed 2 a 2");
  expect(await fatesOf(archive, fromMs, toMs)).toEqual({
    "{c}first": "untouched",
    "{c}again": "written",
    "{c}crossed": "written",
    b: "written",
    "{b}whole": "untouched",
    c: "untouched",
    "{c}last": "untouched",
  });
});

test("a later write counts although it stores the same value", async () => {
  const archive = await recordedArchive();
  const { cluster } = archive;
  const many = Array.from({ length: 2_000 }, (_, at) => `${at} ${at}`).join(" ");
  const WRITES = {
    string: ["set $ 1", "set $ 1"],
    counter: ["set $ 1", "incrby $ 0"],
    range: ["set $ 1", "setrange $ 0 1"],
    hash: ["hset $ 1 1", "hset $ 1 1"],
    largeHash: [`hset $ ${many}`, "hset $ 1 1"],
    list: ["rpush $ 1", "lset $ 0 1"],
    largeList: [`rpush $ ${many}`, "lset $ 0 0"],
    json: ["json.set $ . [1]", "json.set $ . [1]"],
    expiry: ["set $ 1 pxat 9000000", "pexpireat $ 9000000"],
  };
  const write = (phase: number): number => {
    for (const [key, lines] of Object.entries(WRITES))
      expect(cluster.direct(lines[phase]!.replace("$", key))).not.toContain("ERR");
    return cluster.clock.nowMs;
  };
  const [fromMs, toMs] = [cluster.clock.nowMs, write(0)];
  write(1);
  expect(await fatesOf(archive, fromMs, toMs)).toEqual(
    Object.fromEntries(Object.keys(WRITES).map((key) => [key, "written"])),
  );
});
