import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import {
  concatBytes,
  crc32,
  EMPTY_BYTES,
  groupId,
  index,
  latin1Bytes,
  term,
  ZeroCopyWriter,
} from "../../base/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import {
  decodeSegmentHeader,
  encodeSegmentHeader,
  FRAME_HEADER_BYTES,
  FrameKind,
  FrameReader,
  finishFrame,
  RecordKind,
  readEntry,
  type SegmentHeader,
  writeEntry,
  writeRecordHeader,
  writeRemove,
} from "./format.ts";
import { encodePosition } from "./position.ts";
import { hardState } from "./testing/world.ts";

const ENV = { checksum: crc32 };
const SEGMENT: SegmentHeader = {
  segmentNumber: 7,
  epochLow: 0x11223344,
  epochHigh: 0x55667788,
  bytes: 65_536,
  firstLive: 5,
};

const ENTRIES: readonly Entry[] = [
  { index: index(301), term: term(4), kind: EntryKind.normal, data: latin1Bytes("SET key value") },
  { index: index(302), term: term(2 ** 40), kind: EntryKind.confChangeV2, data: EMPTY_BYTES },
];

/** Builds a frame whose body `write` produces. */
function frame(kind: FrameKind, write: (writer: ZeroCopyWriter) => void, zeroCopyBytesMin?: number): Uint8Array {
  const writer = new ZeroCopyWriter(undefined, zeroCopyBytesMin);
  writer.skip(FRAME_HEADER_BYTES);
  write(writer);
  return concatBytes(finishFrame(writer, SEGMENT, { number: 2 ** 33 + 5, kind, firstLive: 6 }, ENV));
}

const GOLDEN: Readonly<Record<string, Uint8Array>> = {
  "segment-header": encodeSegmentHeader(SEGMENT),
  position: encodePosition({ frame: 2 ** 33 + 5, bootCounter: 7 }).subarray(0, 32),
  append: frame(FrameKind.records, (writer) => {
    const previous = { index: 300, term: 3 };
    writeRecordHeader(writer, RecordKind.append, groupId(9), hardState(4, 77, 299), previous, ENTRIES.length);
    for (const entry of ENTRIES) writeEntry(writer, entry, ENV);
  }),
  "append-hard-state-only": frame(FrameKind.records, (writer) =>
    writeRecordHeader(writer, RecordKind.append, groupId(9), hardState(5, 0, 300), { index: 302, term: 2 ** 40 }, 0),
  ),
  "image-reset": frame(FrameKind.records, (writer) =>
    writeRecordHeader(writer, RecordKind.image, groupId(0), hardState(6, 2 ** 50, 1000), { index: 1000, term: 6 }, 0),
  ),
  "image-carry": frame(FrameKind.records, (writer) => {
    writeRecordHeader(writer, RecordKind.image, groupId(9), hardState(4, 77, 299), { index: 300, term: 3 }, 2);
    for (const entry of ENTRIES) writeEntry(writer, entry, ENV);
  }),
  remove: frame(FrameKind.records, (writer) => writeRemove(writer, groupId(2 ** 32 - 1))),
  seal: frame(FrameKind.syncMarker, () => {}),
  end: frame(FrameKind.end, () => {}),
};

/** Formats 16 bytes per line in hex, so that diffs are readable. */
function hex(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = [...bytes.subarray(at, at + 16)].map((byte) => byte.toString(16).padStart(2, "0"));
    lines.push(`${at.toString(16).padStart(4, "0")}  ${row.join(" ")}`);
  }
  return `${lines.join("\n")}\n`;
}

test.each(Object.entries(GOLDEN))("golden bytes: %s", (name, bytes) => {
  const path = new URL(`golden/${name}.hex`, import.meta.url);
  // A new kind gets its file from the first run; an existing file is never written.
  if (!existsSync(path) && process.env["SHERD_WRITE_GOLDEN"] === "1") writeFileSync(path, hex(bytes));
  expect(hex(bytes)).toBe(readFileSync(path, "utf8"));
});

test("the golden bytes decode to what was written", () => {
  expect(decodeSegmentHeader(GOLDEN["segment-header"] as Uint8Array)).toEqual(SEGMENT);
  const frames = new FrameReader(GOLDEN["append"] as Uint8Array, SEGMENT, ENV);
  expect(frames.isValid(0)).toBe(true);
  expect([frames.number(0), frames.kind(0), frames.firstLive(0)]).toEqual([2 ** 33 + 5, FrameKind.records, 6]);
  expect(frames.next(0)).toBe(frames.bytes.length);
  const records = frames.records(0);
  expect(records.next()).toBe(true);
  expect(records).toMatchObject({ kind: RecordKind.append, group: 9, term: 4, vote: 77, commit: 299 });
  expect(records).toMatchObject({ previousIndex: 300, previousTerm: 3 });
  for (const entry of ENTRIES) {
    expect(records.nextEntry()).toBe(true);
    expect(readEntry(frames.bytes, records.entryAt, entry, ENV)).toEqual(entry);
    expect(readEntry(frames.bytes, records.entryAt, { index: entry.index, term: 1 }, ENV)).toBeUndefined();
  }
  expect(records.nextEntry()).toBe(false);
  expect(records.next()).toBe(false);
});

test("every single flipped bit of a frame is noticed", () => {
  for (let bit = 0; bit < (GOLDEN["append"] as Uint8Array).length * 8; bit += 1) {
    const bytes = (GOLDEN["append"] as Uint8Array).slice();
    bytes[bit >> 3] = (bytes[bit >> 3] as number) ^ (1 << (bit & 7));
    const frames = new FrameReader(bytes, SEGMENT, ENV);
    expect(frames.isValid(0), `bit ${bit}`).toBe(false);
  }
});

test("a frame from an earlier use of the file is not valid", () => {
  const bytes = GOLDEN["append"] as Uint8Array;
  expect(new FrameReader(bytes, { ...SEGMENT, epochHigh: 1 }, ENV).isValid(0)).toBe(false);
  expect(new FrameReader(bytes, { ...SEGMENT, epochLow: 1 }, ENV).hasHeader(0)).toBe(false);
});

test("blank headers, corrupt headers and other versions are told apart", () => {
  const header = GOLDEN["segment-header"] as Uint8Array;
  expect(decodeSegmentHeader(new Uint8Array(4096))).toBe("blank");
  expect(decodeSegmentHeader(new Uint8Array(0))).toBe("blank");
  for (let at = 0; at < 64; at += 1) {
    const bytes = header.slice();
    bytes[at] = (bytes[at] as number) ^ 1;
    expect(decodeSegmentHeader(bytes)).toBe("corrupt");
  }
  const other = header.slice();
  const view = new DataView(other.buffer);
  view.setUint32(8, 9, true);
  view.setUint32(60, crc32(other.subarray(0, 60)), true);
  expect(decodeSegmentHeader(other)).toBe(9);
});

test("zero-copy data produces the same frame", () => {
  const write = (writer: ZeroCopyWriter): void => {
    for (const [i, length] of [3, 40, 0, 7].entries()) {
      const data = new Uint8Array(length).fill(i + 1);
      writeEntry(writer, { index: index(i + 1), term: term(2), kind: EntryKind.normal, data }, ENV);
    }
  };
  const copied = frame(FrameKind.records, write);
  for (const zeroCopyBytesMin of [1, 5, 8]) expect(frame(FrameKind.records, write, zeroCopyBytesMin)).toEqual(copied);
});
