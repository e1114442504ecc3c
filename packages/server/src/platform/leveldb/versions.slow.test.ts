import { expect, test } from "vitest";
import { MemoryFiles } from "./testing/memory-files.ts";
import { Rows } from "./testing/rows.ts";

const MIB = 1 << 20;
const VERSIONS = 400;

/**
 * Versions of one row, kept because snapshots are open, fill many tables of a level. Then the row is quiet while others
 * are written around it. A compaction that moves the table with its newest version down alone leaves an older one above
 * it, where reads look first: LevelDB 1.20 does (google/leveldb#320).
 */
test("a row is never read as it was before, though snapshots keep its versions", { timeout: 120_000 }, () => {
  const rows = new Rows(new MemoryFiles(), { memtableBytes: MIB, tableBytes: MIB });
  const value = Buffer.alloc(100_000, "x");
  for (let version = 1; version <= VERSIONS; version += 1) {
    value.writeUInt32LE(version);
    rows.write({ m: value });
    rows.database.snapshot();
  }
  const old = new Set<number>();
  for (let n = 0; n < 200; n += 1) {
    rows.write({ [`a${n % 40}`]: value.subarray(0, 60_000), [`z${n % 40}`]: value.subarray(0, 60_000) });
    const [found] = rows.get("m").values;
    const version = Buffer.from(found as Uint8Array).readUInt32LE();
    if (version !== VERSIONS) old.add(version);
  }
  expect([...old]).toEqual([]);
});
