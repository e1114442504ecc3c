import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type LogRun, readRuns, type SegmentHeader, writeRun } from "../../core/archive/index.ts";
import { ByteWriter, groupId, index, term } from "../../core/base/index.ts";
import { EntryKind } from "../../core/raft/index.ts";
import { encodeObject } from "./frames.ts";
import { memoryStore } from "./testing/fakes.ts";
import { Timeline } from "./timeline.ts";

const position = { group: groupId(2), index: index(8), term: term(3) };
const run: LogRun = {
  group: position.group,
  entries: [
    { index: index(7), term: term(2), kind: EntryKind.normal, data: new TextEncoder().encode("entry") },
    { index: index(8), term: term(3), kind: EntryKind.normal, data: new Uint8Array(0) },
  ],
  timesMs: [1_000, 1_001],
};
const header: SegmentHeader = {
  number: 1_234,
  id: "c",
  previousId: "b",
  state: {
    history: { cluster: "a", recovery: 1, skip: 2 },
    positions: [{ ...position, timeMs: 1_001, confirmedMs: 1_003 }],
    lastGroup: 2,
    directories: ["e"],
    roundMs: 1_003,
    restorableToMs: 1_002,
  },
  logBytes: 63,
  map: "{}",
  mapFromMs: 900,
  markers: [{ command: "FLUSHDB", databases: [1], timeMs: 1_000, group: position.group, lsn: 57_344 }],
  base: {
    id: "d",
    groups: [{ ...position, bytes: 5, checksum: 6 }],
    fromMs: 1_001,
    firstSegment: 1_234,
    previousId: "b",
    lastSegment: 1_234,
    logBytes: 63,
  },
};
const golden = Buffer.from(
  readFileSync(new URL("golden/segment.hex", import.meta.url), "utf8").replaceAll("\n", ""),
  "hex",
);
const holding = (bytes: Uint8Array): Timeline =>
  new Timeline(memoryStore(new Map([["archive/00000001/log/000000001/000000001234.segment", bytes]])), 1);

// Versions of zlib compress differently, so the contents are compared.
test("a new segment has the contents of the golden one", async () => {
  const stored = await holding(golden).segment(header.number);
  expect(stored.header).toEqual(header);
  expect([...readRuns(stored.runs)]).toEqual([run]);
  const out = new ByteWriter();
  writeRun(out, run);
  expect(await holding(await encodeObject(header, out.view())).segment(header.number)).toEqual(stored);
});

test("every changed byte and every truncation is detected", async () => {
  for (const [at, byte] of golden.entries())
    for (const bytes of [golden.with(at, byte ^ 0x10), golden.subarray(0, at)])
      await expect(holding(bytes).segment(header.number)).rejects.toThrow("SHERD_BACKUP_CORRUPT");
});

test("a newer format is refused, and does not count as damage", async () => {
  await expect(holding(golden.with(8, 2).with(9, 0xfd)).end()).rejects.toThrow("has archive format 2");
});

test("a header may be larger than the first read", async () => {
  const map = createHash("shake128", { outputLength: 100_000 }).digest("hex");
  expect((await holding(await encodeObject({ ...header, map })).header(header.number)).map).toBe(map);
});
