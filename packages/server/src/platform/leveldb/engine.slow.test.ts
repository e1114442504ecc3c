import fs from "node:fs";
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { SherdError } from "../../core/base/index.ts";
import type { Engine, RangeResult } from "../../core/env/index.ts";
import { conformance, type EngineUnderTest, write } from "../../core/storage/store/testing/conformance.ts";
import { World } from "../../core/storage/store/testing/world.ts";
import { compactionPolicyFor } from "./compaction-policy.ts";
import { freeBytesIn } from "./disk-files.ts";
import { openLevelEngine } from "./index.ts";

const { env } = new World();

async function temporaryDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "sherd-level-"));
  onTestFinished(() => rm(path, { recursive: true, force: true }));
  return path;
}

const close = (engine: Engine): Promise<void> => new Promise((resolve) => engine.close(resolve));

async function openIn(path: string): Promise<EngineUnderTest> {
  const engine = await openLevelEngine(env, { path });
  let open = true;
  const end = async (): Promise<void> => {
    if (open) await close(engine);
    open = false;
  };
  onTestFinished(end);
  return {
    engine,
    // Within one process: what a crash leaves behind is tested on a simulated disk, see packages/sim/src/engine.
    crash: async () => {
      await end();
      return openIn(path);
    },
    end,
  };
}

const tablesIn = async (path: string): Promise<string[]> =>
  (await readdir(path)).filter((name) => name.endsWith(".ldb"));

async function writeOverlappingTables(engine: Engine, count: number): Promise<void> {
  for (let n = 0; n < count; n += 1) {
    // Most of each table stays live, so only a compaction removes it.
    await write(engine, { a: `${n}`, [`a${n}`]: "x".repeat(1_000), b: `${n}` });
    await new Promise<void>((resolve) => engine.writeMemtable(resolve));
  }
}

const refusal = (path: string): Promise<SherdError> =>
  openLevelEngine(env, { path }).then(
    () => expect.unreachable("it opened"),
    (error: SherdError) => error,
  );

describe("the leveldb engine", () => {
  conformance(async () => openIn(await temporaryDirectory()));

  test("a database without its manifest is refused", async () => {
    const path = await temporaryDirectory();
    const under = await openIn(path);
    await write(under.engine, { a: "1" });
    await under.end();
    for (const name of await readdir(path)) if (name.startsWith("MANIFEST")) await rm(join(path, name));
    expect((await refusal(path)).code).toBe("SHERD_STORE_DAMAGED");
  });

  test("the parent is synced after the directory is created, and again at the next start", async () => {
    const parent = await temporaryDirectory();
    const path = join(parent, "store");
    const synced: number[] = [];
    const { fsyncSync } = fs;
    const spy = vi.spyOn(fs, "fsyncSync").mockImplementation((file) => {
      if (fs.existsSync(path)) synced.push(fs.fstatSync(file).ino);
      fsyncSync(file);
    });
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
    await (await openIn(path)).crash();
    const { ino } = await stat(parent);
    expect(synced).toEqual([ino, ino]);
  });

  test("a path that is no directory is refused", async () => {
    const path = join(await temporaryDirectory(), "file");
    await writeFile(path, "");
    expect((await refusal(path)).code).toBe("SHERD_ENGINE_FAILED");
  });

  test("rows of a corrupt table are reported, and the others are read", async () => {
    const path = await temporaryDirectory();
    const under = await openIn(path);
    await write(under.engine, { a: "1", b: "2" });
    await under.end();
    // Opening again moves the log into a table.
    const again = await openIn(path);
    await again.end();
    const tables = await tablesIn(path);
    expect(tables).toHaveLength(1);
    // The end of a table names its kind.
    const table = join(path, tables[0] as string);
    const content = await readFile(table);
    await writeFile(table, content.fill(0, content.length - 8));
    const { engine } = await openIn(path);
    await write(engine, { c: "3" });
    const keys = ["a", "c", "b"].map((key) => Uint8Array.of(key.charCodeAt(0)));
    const values = await new Promise<(Uint8Array | null | undefined)[]>((done) => engine.getMany(keys, done));
    expect(values.map((value) => value?.length ?? value)).toEqual([null, 1, null]);
    const range = { from: Uint8Array.of(0), to: Uint8Array.of(255), rowsMax: 10, bytesMax: 100, values: true };
    const { corruption } = await new Promise<RangeResult>((done) => engine.range(range, done));
    expect(corruption).toBeDefined();
  });

  test.each([
    ["are paused after opening", Number.POSITIVE_INFINITY, true],
    ["run once the pause is over", 0, false],
  ])("compactions that no write waits for %s", async (_, startPauseMs, isPaused) => {
    const path = await temporaryDirectory();
    const engine = await openLevelEngine(env, { path, startPauseMs, reclaimAfterMs: Number.POSITIVE_INFINITY });
    onTestFinished(() => close(engine));
    // The first two tables go to deeper levels. With the last one a compaction is due.
    const tables = 2 + compactionPolicyFor(freeBytesIn(path)).tables;
    await writeOverlappingTables(engine, tables);
    // Having answered a read, the thread does the work that is due before it takes the next request.
    await new Promise((resolve) => engine.getMany([Uint8Array.of(0)], resolve));
    await close(engine);
    expect(await tablesIn(path)).toHaveLength(isPaused ? tables : 2);
  });

  test("a paused compaction runs when a write waits for it", async () => {
    const path = await temporaryDirectory();
    const engine = await openLevelEngine(env, { path, startPauseMs: Number.POSITIVE_INFINITY });
    onTestFinished(() => close(engine));
    const { tablesMax } = compactionPolicyFor(freeBytesIn(path));
    await writeOverlappingTables(engine, 2 + tablesMax + 1);
    await close(engine);
    expect((await tablesIn(path)).length).toBeLessThanOrEqual(tablesMax);
  });

  test.each(["at once", "after a restart"])("the space of deleted rows is reclaimed automatically %s", async (when) => {
    const path = await temporaryDirectory();
    const open = async (reclaimAfterMs: number): Promise<Engine> => {
      const engine = await openLevelEngine(env, { path, startPauseMs: 0, reclaimAfterMs });
      onTestFinished(() => close(engine));
      return engine;
    };
    let engine = await open(when === "at once" ? 20 : Number.POSITIVE_INFINITY);
    const sizeBytes = (): Promise<number> => new Promise((resolve) => engine.sizeBytes(resolve));
    const keys = Array.from({ length: 1_000 }, (_, n) => `k${n}`);
    await write(engine, Object.fromEntries(keys.map((key) => [key, "x".repeat(10_000)])));
    expect(await sizeBytes()).toBeGreaterThan(10_000_000);
    await write(engine, Object.fromEntries(keys.map((key) => [key, undefined])));
    if (when === "after a restart") {
      await close(engine);
      engine = await open(20);
    }
    await expect.poll(sizeBytes, { timeout: 20_000 }).toBeLessThan(10_000);
  });

  test("the space of deleted rows is reclaimed although writes never pause", async () => {
    const path = await temporaryDirectory();
    const engine = await openLevelEngine(env, { path, startPauseMs: 0, reclaimAfterMs: Number.POSITIVE_INFINITY });
    onTestFinished(() => close(engine));
    for (const large of ["x".repeat(1_000_000), undefined]) {
      await write(engine, { large });
      await new Promise<void>((resolve) => engine.writeMemtable(resolve));
    }
    const bytesAfterWrite = async (): Promise<number> => {
      await write(engine, { small: "1" });
      return new Promise((resolve) => engine.sizeBytes(resolve));
    };
    await expect.poll(bytesAfterWrite, { timeout: 10_000 }).toBeLessThan(100_000);
  });

  test("a large batch is in a table and in no log when it is acknowledged, and supersedes earlier writes", async () => {
    const path = await temporaryDirectory();
    const under = await openIn(path);
    const rows = Object.fromEntries(Array.from({ length: 9_000 }, (_, n) => [`k${n}`, `${n}`.padEnd(1_000)]));
    await write(under.engine, { k1: "before", small: "stays" });
    await write(under.engine, rows);
    const names = (await readdir(path)).sort();
    const bytesOfLast = async (end: string) =>
      (await stat(join(path, names.findLast((name) => name.endsWith(end)) as string))).size;
    expect(await bytesOfLast(".ldb")).toBeGreaterThan(9_000_000);
    expect(await bytesOfLast(".log")).toBe(0);
    await write(under.engine, { k2: "behind" });
    const { engine } = await under.crash();
    const keys = ["small", "k1", "k2", "k8999"].map((key) => Buffer.from(key));
    const values = await new Promise<(Uint8Array | null | undefined)[]>((done) => engine.getMany(keys, done));
    expect(values.map((value) => value && Buffer.from(value).toString().trim())).toEqual([
      "stays",
      "1",
      "behind",
      "8999",
    ]);
  });

  test("a write that fails because the files are gone ends the node and names the directory", async () => {
    const path = await temporaryDirectory();
    let fatal: (error: Error) => void = () => undefined;
    const ended = new Promise<Error>((resolve) => {
      fatal = resolve;
    });
    const recording = { ...env, fatal: fatal as (error: Error) => never };
    const engine = await openLevelEngine(recording, { path, writeBufferBytes: 64 << 10 });
    onTestFinished(() => close(engine));
    await rm(path, { recursive: true });
    // LevelDB goes on with the files that it has open until it needs a new one.
    const writes = async (): Promise<never> => {
      for (let n = 0; ; n += 1) await write(engine, { [`k${n}`]: "x".repeat(10_000) });
    };
    const error = await Promise.race([ended, writes()]);
    expect(error).toMatchObject({ code: "SHERD_STORE_DAMAGED" });
    expect(error.message).toContain(path);
  });
});
