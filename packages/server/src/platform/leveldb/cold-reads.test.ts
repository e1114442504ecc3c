import { describe, expect, test } from "vitest";
import { BLOCKS_PER_PROBE, ColdReads, PARKED_REQUESTS_MAX, ROUNDS_MAX } from "./cold-reads.ts";
import type { Database } from "./database.ts";
import type { Files } from "./files.ts";
import type { Rows } from "./testing/rows.ts";
import { SlowDisk } from "./testing/slow-disk.ts";

const keysOf = (count: number, step = 1, prefix = "key:"): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${1000 + at * step}`);
const ALL = keysOf(1_000);
/** Each of these is in another block. */
const SOME = keysOf(40, 20);
const valueFor = (key: string, version = 1, bytes = 1_100): string => `${key} ${version}`.padEnd(bytes);
const valuesFor = (keys: readonly string[], version = 1): string[] => keys.map((key) => valueFor(key, version));

function writeTable(rows: Rows, keys: readonly string[], version = 1, bytes?: number): void {
  rows.write(Object.fromEntries(keys.map((key) => [key, valueFor(key, version, bytes)])));
  rows.writeTablesAndCompact();
}

/** Returns an engine that has already measured its disk. */
function diskWith(latencyMs: number, addTables?: (rows: Rows) => void): SlowDisk {
  const disk = new SlowDisk((rows) => {
    writeTable(rows, ALL);
    addTables?.(rows);
  });
  disk.latencyMs = latencyMs;
  disk.get(SOME);
  disk.settle();
  disk.reset();
  return disk;
}

describe("lookups", () => {
  test("wait for all their blocks at once", () => {
    const disk = diskWith(1);
    const values = disk.get(SOME);
    expect([disk.settle(), disk.waits, disk.engine.overlapsReads]).toEqual([1, 0, true]);
    expect(values).toEqual(valuesFor(SOME));
  });

  test("load the index of a table that is not open", () => {
    const others = keysOf(500, 1, "other");
    const disk = diskWith(1, (rows) => writeTable(rows, others));
    const values = disk.get(["other1007"]);
    expect([disk.settle(), disk.waits, values]).toEqual([2, 0, [valueFor("other1007")]]);
  });

  test("load no block for an old version or a row in the memtable, and none twice", () => {
    const disk = diskWith(1, (rows) => writeTable(rows, ALL, 2));
    // This opens the older table.
    disk.rows.get("key:1900 is missing");
    disk.rows.write({ "key:1999": "new" });
    const values = disk.get([...SOME, ...SOME, "key:1999", "key:1900 is missing"]);
    disk.settle();
    expect(values).toEqual([...valuesFor([...SOME, ...SOME], 2), "new", undefined]);
    expect(disk.loaded.map(({ wasRead }) => wasRead)).toEqual(SOME.map(() => true));
  });

  test("load no large value beyond the size of the reply", () => {
    const disk = diskWith(1);
    writeTable(disk.rows, SOME, 2, 50_000);
    const values = disk.get(SOME, 120_000);
    disk.settle();
    expect([values.length, disk.loaded.length]).toEqual([3, 3]);
  });

  test("that block their caller are never parked, and show that the disk has become slow", () => {
    const disk = diskWith(0.02);
    disk.latencyMs = 1;
    for (const key of SOME) {
      disk.engine.getNow(Buffer.from(key), () => true);
      disk.service.serve();
    }
    expect([disk.pending.length, disk.waits, disk.engine.overlapsReads]).toEqual([0, SOME.length, true]);
  });

  test("are not parked on a fast disk, even after one long read", () => {
    const disk = diskWith(0.02);
    disk.latencyMs = 500;
    disk.get(["key:1001"]);
    disk.latencyMs = 0.02;
    expect(disk.get(SOME)).toEqual(valuesFor(SOME));
    expect([disk.pending.length, disk.engine.overlapsReads]).toEqual([0, false]);
  });

  test.each([
    [1, true],
    [0, false],
  ])("keep measuring the disk: at %d ms, overlapping is %s", (latencyMs, overlaps) => {
    const disk = diskWith(1);
    disk.latencyMs = latencyMs;
    for (let blocks = 0; blocks < 2 * BLOCKS_PER_PROBE; blocks += SOME.length) {
      disk.get(SOME);
      disk.settle();
      disk.reset();
    }
    expect(disk.engine.overlapsReads).toBe(overlaps);
  });

  test("read directly if there are no threads, or too many parked requests", () => {
    const disk = diskWith(1);
    disk.isAvailable = false;
    expect(disk.get(SOME)).toEqual(valuesFor(SOME));
    disk.isAvailable = true;
    expect(SOME.filter((key) => disk.get([key]).length === 0)).toHaveLength(PARKED_REQUESTS_MAX);
  });
});

describe("a parked request", () => {
  test("sees all of a flush that overtakes it", () => {
    const disk = diskWith(1);
    disk.rows.write({ hot: "old" });
    const values = disk.get(["hot", ...SOME]);
    writeTable(disk.rows, ["hot", ...SOME], 2);
    disk.settle();
    expect(values).toEqual(valuesFor(["hot", ...SOME], 2));
  });

  test("survives the deletion of its rows and their table", () => {
    const disk = diskWith(1);
    const [table] = disk.memory.tables;
    const values = disk.get(SOME);
    disk.rows.write(Object.fromEntries(ALL.map((key) => [key, null])));
    disk.rows.reclaim();
    expect(disk.memory.tables).not.toContain(table);
    disk.settle();
    expect(values).toEqual(SOME.map(() => undefined));
  });

  test("starts its loads before it closes a table that its own lookups have evicted", () => {
    const calls: string[] = [];
    const files = { read: () => 1, close: () => calls.push("close") } as unknown as Files;
    let nowMs = 0;
    const reads = new ColdReads(files, { isAvailable: true, load: () => calls.push("load") }, () => (nowMs += 1));
    const getMany = (): void => {
      for (let offset = 0; reads.mayRead(7, offset, 1); offset += 1)
        reads.files.read(7, new Uint8Array(1), 0, 1, offset);
      reads.files.close(7);
    };
    const request = { kind: "getMany", id: 1, count: 0, keys: new Uint8Array(0), bytesMax: 1 } as const;
    reads.getMany({ getMany } as unknown as Database, request, () => undefined);
    expect(calls).toEqual(["load", "close"]);
  });

  test("completes although its row moves in every round", () => {
    const disk = diskWith(1);
    const values = disk.get(["key:1000"]);
    for (let round = 1; round <= ROUNDS_MAX; round += 1) {
      writeTable(disk.rows, ["key:1000"], round);
      disk.round();
    }
    expect(values).toEqual([valueFor("key:1000", ROUNDS_MAX)]);
  });

  test("is answered before the engine closes", () => {
    const disk = diskWith(1);
    const values = disk.get(SOME);
    disk.engine.close(() => undefined);
    disk.service.serve();
    expect(disk.service.closing).toBe(false);
    disk.settle();
    expect([disk.service.closing, values]).toEqual([true, valuesFor(SOME)]);
  });

  test("reports a corrupt block for its keys only", () => {
    const disk = diskWith(1);
    const values = disk.get(SOME);
    disk.memory.contents.get(disk.memory.tables[0] as string)?.fill(0, 100, 110);
    disk.settle();
    expect(values).toEqual([null, ...valuesFor(SOME.slice(1))]);
  });
});

describe("sequential reads", () => {
  const loadedBytes = (disk: SlowDisk): number => disk.loaded.reduce((sum, { bytes }) => sum + bytes, 0);
  function scan(disk: SlowDisk, rows: number): SlowDisk {
    disk.loadsAtOnce = true;
    const limits = { rowsMax: 10, bytesMax: 1 << 20, values: true };
    for (const from of keysOf(rows / 10, 10)) disk.rows.database.range(Buffer.from(from), Buffer.from("z"), limits, 0);
    disk.settle();
    return disk;
  }

  test("a scan in many steps waits only for its first blocks", () => {
    expect(scan(diskWith(1), 1_000).waits).toBeLessThan(20);
  });

  test("a scan loads at most twice its size, and nothing if it is short or the disk is fast", () => {
    expect(loadedBytes(scan(diskWith(1), 100))).toBeLessThan(2 * 100 * 1_100);
    expect(loadedBytes(scan(diskWith(1), 20))).toBe(0);
    expect(loadedBytes(scan(diskWith(0.02), 1_000))).toBe(0);
  });

  test("a compaction waits for few of its blocks", () => {
    const disk = diskWith(1);
    disk.loadsAtOnce = true;
    for (let version = 2; version < 8; version += 1) writeTable(disk.rows, ALL, version);
    expect(disk.rows.database.backgroundReadBytes / 4_096).toBeGreaterThan(1_000);
    expect(disk.waits).toBeLessThan(100);
  });

  test("a compaction gets longer turns while reads are slow", () => {
    expect(diskWith(1).service.workMsMax).toBeGreaterThan(diskWith(0).service.workMsMax);
  });
});
