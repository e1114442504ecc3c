import { describe, expect, test } from "vitest";
import { ByteWriter, SeededRandom } from "../../core/base/index.ts";
import type { PackedRows, PackedStep, RangeResult } from "../../core/env/index.ts";
import { successor } from "../../core/storage/store/index.ts";
import { Database } from "./database.ts";
import { LevelEngine } from "./engine.ts";
import type { Reply } from "./messages.ts";
import { levelModule } from "./module.ts";
import { DATABASE_DEFAULTS } from "./open.ts";
import { Service } from "./service.ts";
import { CrashingFiles } from "./testing/crashing-files.ts";
import { MemoryFiles } from "./testing/memory-files.ts";

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));
const OPTIONS = { ...DATABASE_DEFAULTS, path: "/db", rangeStepBytes: 16 << 10, manifestRewriteBytesMin: 1 };
const VALUE = "v".repeat(200);
const COPY = { from: bytes("copy"), to: bytes("copz") };
/** Returns the 100 keys of a table with the prefix "copy". */
const keysOf = (table: number): string[] => Array.from({ length: 100 }, (_, at) => `copy${100_000 + 100 * table + at}`);
const keysUpTo = (tables: number): string[] => Array.from({ length: tables }, (_, table) => keysOf(table)).flat();

function pack(keys: readonly string[]): PackedRows {
  const out = new ByteWriter();
  for (const key of keys) {
    out.u16(key.length - 4);
    out.u32(VALUE.length);
    out.bytes(bytes(key.slice(4) + VALUE));
  }
  return { bytes: out.copy(), count: keys.length };
}

/** An engine whose service runs in this thread. */
class Local {
  readonly database: Database;
  readonly service: Service;
  readonly engine: LevelEngine;
  readonly #replies: Reply[] = [];
  onYield: (() => void) | undefined;

  constructor(files: MemoryFiles = new MemoryFiles()) {
    const onYield = (): void => this.onYield?.();
    this.database = new Database(levelModule(), files, onYield, onYield);
    this.database.open(OPTIONS);
    this.service = new Service(this.database, OPTIONS, (reply) => this.#replies.push(reply));
    const fatal = (error: Error): never => {
      throw error;
    };
    const unused = (): never => fatal(new Error("unused"));
    this.engine = new LevelEngine({ fatal }, "/db", {
      send: (request) => this.service.take(structuredClone(request)),
      awaitReply: unused,
      sizeBytes: unused,
      end: unused,
    });
  }

  serve(): void {
    this.service.serve();
    for (const reply of this.#replies.splice(0)) this.engine.onReply(reply);
  }

  get<T = void>(request: (done: (result: T) => void) => void): T {
    const results: T[] = [];
    request((result) => results.push(result));
    while (results.length === 0 || this.service.hasWork) {
      if (this.service.hasWork) this.service.work();
      this.serve();
    }
    return results[0] as T;
  }

  beginIngest(keys: readonly string[], done: () => void): void {
    const rows = this.engine.ingest(COPY.from);
    rows.add(pack(keys.slice(0, 30)));
    rows.add(pack(keys.slice(30)));
    rows.write(true, done);
  }

  ingest(keys: readonly string[]): void {
    this.get((done) => this.beginIngest(keys, done));
  }

  write(puts: readonly string[], deletes: readonly string[] = []): void {
    const batch = this.engine.batch();
    for (const key of puts) batch.put(bytes(key), bytes(VALUE));
    for (const key of deletes) batch.delete(bytes(key));
    this.get<number>((done) => batch.write(done));
  }

  writeMemtable(): void {
    this.get((done) => this.engine.writeMemtable(done));
  }

  keys(range = COPY): string[] {
    const options = { ...range, rowsMax: 1e6, bytesMax: 1e9, values: false };
    return this.get<RangeResult>((done) => this.engine.range(options, done)).rows.map(([key]) =>
      Buffer.from(key).toString(),
    );
  }

  drop(): boolean {
    return this.get<boolean>((done) => this.engine.dropTables(COPY, done));
  }
}

const ALL = { from: bytes("a"), to: bytes("{") };

describe("ingested rows", () => {
  test("are written once, although other writes on both sides of them are compacted", () => {
    const files = new MemoryFiles();
    const local = new Local(files);
    local.database.setCompactionPolicy({ tables: 2, tablesMax: 4, lsmLevel1Bytes: 64 << 10 });
    for (let table = 0; table < 40; table += 1) {
      local.write(["aaaa", "zzzz"]);
      local.writeMemtable();
      local.ingest(keysOf(table));
    }
    expect(local.database.countTables(COPY)).toBe(40);
    expect(files.writtenBytes).toBeLessThan(1.3 * files.tableBytes);
    expect(new Local(files).keys()).toEqual(keysUpTo(40));
  });

  test("replace tombstones, may be repeated or unsorted, and can be deleted", () => {
    const local = new Local();
    local.write([], keysOf(0).slice(50, 51));
    for (const keys of [keysOf(0), keysOf(1), keysOf(1), keysOf(2).reverse(), keysOf(3)]) local.ingest(keys);
    local.write([], keysOf(3));
    expect(local.keys()).toEqual(keysUpTo(3));
  });

  test("are found in a range that was cached as empty", () => {
    const local = new Local();
    local.write([], [...keysOf(0), ...keysOf(2)]);
    expect(local.keys()).toEqual([]);
    local.ingest(keysOf(1));
    expect([local.database.countTables(COPY), local.keys()]).toEqual([1, keysOf(1)]);
  });

  test.each([1, 2, 3, 4, 5, 6])("may arrive in the middle of background work (seed %i)", (seed) => {
    const [files, random] = [new MemoryFiles(), new SeededRandom(seed)];
    const local = new Local(files);
    local.database.setCompactionPolicy({ tables: 2, tablesMax: 4, lsmLevel1Bytes: 8 << 10 });
    const others = new Set<string>();
    for (let table = 0; table < 20; table += 1) {
      const keys = Array.from({ length: 20 }, (_, at) => `${at % 2 === 0 ? "aaaa" : "zzzz"}${random.u32() % 500}`);
      for (const key of keys) others.add(key);
      local.write(keys);
      local.database.rotate();
      local.onYield = () => void (random.u32() % (8 * seed) === 0 && local.serve());
      local.get((done) => {
        local.beginIngest(keysOf(table), done);
        while (local.service.hasWork) local.service.work();
      });
      local.onYield = undefined;
    }
    const expected = [...others, ...keysUpTo(20)].sort();
    expect(local.keys(ALL)).toEqual(expected);
    expect(new Local(files).keys(ALL)).toEqual(expected);
  });

  test("are whole or absent after a crash at any step, and come before the next write", () => {
    const files = new CrashingFiles();
    const local = new Local(files);
    local.write(["aaaa"]);
    const counts = new Set<number>();
    const check = (): void => {
      for (const image of files.crashes()) counts.add(new Local(image).keys(ALL).length);
    };
    files.beforeStep = check;
    local.ingest(keysOf(0));
    local.write(["zzzz"]);
    check();
    expect([...counts]).toEqual([1, 101, 102]);
  });

  test("end the node if the disk is full", () => {
    const files = new CrashingFiles();
    const local = new Local(files);
    files.beforeStep = (step) => {
      if (step.startsWith("write")) throw Object.assign(new Error("full"), { code: "ENOSPC" });
    };
    expect(() => local.ingest(keysOf(0))).toThrow(expect.objectContaining({ code: "SHERD_DISK_FULL" }));
  });
});

describe("dropping tables", () => {
  test("reads no rows, spares other keys, and does not happen under a snapshot", () => {
    const files = new MemoryFiles();
    const local = new Local(files);
    for (let table = 0; table < 20; table += 1) local.ingest(keysOf(table));
    local.write(["copy9", "copz"]);
    const snapshot = local.engine.snapshot();
    expect([local.drop(), local.keys().length]).toEqual([false, 2_001]);
    snapshot.close();
    files.readBytes = 0;
    expect(local.drop()).toBe(true);
    expect(files.readBytes).toBeLessThan(1_000);
    expect([local.keys(ALL), files.tables.length]).toEqual([["copy9", "copz"], 1]);
  });

  test("never outlasts an earlier write, even if a crash loses the log", () => {
    const files = new CrashingFiles();
    const local = new Local(files);
    local.ingest(keysOf(0));
    local.write(["garbage"]);
    const counts = new Set<number>();
    files.beforeStep = () => {
      for (const image of files.crashes()) {
        for (const path of image.contents.keys()) if (path.endsWith(".log")) image.contents.set(path, bytes(""));
        counts.add(new Local(image).keys(ALL).length);
      }
    };
    local.drop();
    expect([...counts]).toEqual([100, 101, 1]);
  });
});

test("packed steps return each row once, and yield among tombstones", () => {
  const local = new Local();
  local.write(keysUpTo(3), keysOf(1));
  const snapshot = local.engine.snapshot();
  const steps: PackedStep[] = [];
  for (let from: Uint8Array | undefined = COPY.from; from !== undefined; ) {
    const options = { from, to: COPY.to, rowsMax: 30, bytesMax: 1e6 };
    const step: PackedStep = local.get<PackedStep>((done) => snapshot.readPacked(options, done));
    steps.push(step);
    from = step.continuesAfter && successor(step.continuesAfter);
  }
  expect(Buffer.concat(steps.map((step) => step.bytes)).equals(pack([...keysOf(0), ...keysOf(2)]).bytes)).toBe(true);
  expect(steps.some(({ hasYielded, count }) => hasYielded && count === 0)).toBe(true);
});
