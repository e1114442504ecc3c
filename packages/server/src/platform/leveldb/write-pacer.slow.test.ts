import { expect, test } from "vitest";
import { LevelBatch } from "./batch.ts";
import { LAZY } from "./compaction-policy.ts";
import { DATABASE_DEFAULTS } from "./open.ts";
import { Service } from "./service.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { PATH, Rows } from "./testing/rows.ts";
import { WritePacer } from "./write-pacer.ts";

const KIB = 1024;
const MEMTABLE_BYTES = 64 * KIB;
/** The sizes of a node with a budget of 1 GiB, divided by 128. LevelDB allows no smaller tables. */
const OPTIONS = {
  ...DATABASE_DEFAULTS,
  path: PATH,
  memtableBytes: MEMTABLE_BYTES,
  directTableBytesMin: MEMTABLE_BYTES,
  tableBytes: 1024 * KIB,
};
const POLICY = { ...LAZY, lsmLevel1Bytes: LAZY.lsmLevel1Bytes / 128 };
const VALUE = new Uint8Array(2 * KIB);
const ROWS = 8_000;

/** Sends each batch as soon as the last one is written. Its waits are measured in the bytes that compactions read. */
function load(batchRows: number, isPaced: boolean): { longestWait: number; readBytes: number; workMsMax: number } {
  const files = new MemoryFiles();
  let [rows, totalWait, longestWait, workMsMax] = [0, 0, 0, 0];
  let isWriting = false;
  let onYield = (): void => undefined;
  const { database } = new Rows(files, OPTIONS, () => onYield());
  const service = new Service(database, OPTIONS, (reply) => {
    if (reply.kind !== "written") return;
    longestWait = Math.max(longestWait, files.readBytes - totalWait);
    totalWait = files.readBytes;
    isWriting = false;
  });
  (isPaced ? service : database).setCompactionPolicy(POLICY);
  const serve = (): void => {
    for (service.serve(); !isWriting && rows < ROWS; service.serve()) {
      isWriting = true;
      const batch = new LevelBatch({
        add: (bytes) => service.take({ kind: "piece", id: 1, batch: 1, bytes }),
        write: (last, count) => service.take({ kind: "write", id: 1, batch: 1, last, rows: count }),
      });
      for (const end = rows + batchRows; rows < end; rows += 1)
        batch.put(Buffer.from(`key:${Math.imul(rows, 0x9e3779b1) >>> 0}`), VALUE);
      batch.write(() => undefined);
    }
    workMsMax = Math.max(workMsMax, service.workMsMax);
  };
  onYield = () => {
    if (service.hasProgressToReport) serve();
  };
  for (serve(); service.hasWork; serve()) service.work();
  expect({ rows, isWriting, workMsMax: service.workMsMax }).toEqual({ rows: ROWS, isWriting: false, workMsMax: 1 });
  return { longestWait, readBytes: files.readBytes, workMsMax };
}

test.each([
  ["become tables", 64],
  ["go to the log", 8],
])("sustained batches that %s wait a little each, instead of for whole compactions", (_, batchRows) => {
  const [paced, unpaced] = [load(batchRows, true), load(batchRows, false)];
  expect(paced.longestWait).toBeLessThan(unpaced.longestWait / 5);
  expect(paced.readBytes).toBeLessThan(unpaced.readBytes * 1.5);
  // Slow reads must leave time to a compaction for which a write waits.
  expect(paced.workMsMax).toBeGreaterThan(1);
});

test("the first tables after a start do not wait for a compaction that is due", () => {
  const rows = new Rows(new MemoryFiles());
  const writeTable = (): void => {
    rows.database.setCompactionPolicy(LAZY);
    rows.write({ a: new Uint8Array(MEMTABLE_BYTES) });
    rows.writeTablesAndCompact();
  };
  for (let n = 0; n < 5; n += 1) writeTable();
  const pacer = new WritePacer(rows.database, MEMTABLE_BYTES);
  const policy = { ...LAZY, tables: 2 };
  pacer.policy = policy;
  const delays = Array.from({ length: 4 }, () => {
    rows.database.setCompactionPolicy(policy);
    const isDelayed = pacer.mustDelay(MEMTABLE_BYTES, true);
    writeTable();
    pacer.onWritten(MEMTABLE_BYTES);
    return isDelayed;
  });
  expect(delays).toEqual([false, false, false, true]);
});
