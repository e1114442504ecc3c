/** The messages by which slots move between shards (docs/formats/cross-shard.md). */

import { type ByteReader, type ByteWriter, ShortInput, SLOT_COUNT, type SlotRange } from "../../../base/index.ts";
import {
  type BatchId,
  type Codec,
  codec,
  readBatchId,
  readDatabase,
  readFlag,
  readList,
  writeBatchId,
  writeFlag,
  writeList,
} from "../two-phase/wire.ts";

/** A range of slots that one shard owns, and that have the same epoch and seeds. */
export interface OwnedRange extends SlotRange {
  /** It is 1 in the first assignment of slots, and increases with every handover. */
  readonly epoch: number;
  /** The seeds that order the members of collections. They move with the slots. */
  readonly seeds: readonly [number, number];
}

/**
 * Row versions belong to one shard, so a key could get the same version again after a move. WATCH
 * therefore adds this offset. The offsets of eight consecutive epochs lie far apart, and below the versions that the
 * coordinator uses.
 */
export const versionOffsetOfEpoch = (epoch: number): number => ((epoch - 1) % 8) * 2 ** 49;

export function writeRange(out: ByteWriter, { from, to }: SlotRange): void {
  out.u16(from);
  out.u16(to);
}

export function readRange(input: ByteReader): SlotRange {
  const [from, to] = [input.u16(), input.u16()];
  if (from > to || to >= SLOT_COUNT) throw new ShortInput(`${from}-${to} is not a range of slots.`);
  return { from, to };
}

export function writeOwnedRange(out: ByteWriter, range: OwnedRange): void {
  writeRange(out, range);
  for (const number of [range.epoch, ...range.seeds]) out.u32(number);
}

export const readOwnedRange = (input: ByteReader): OwnedRange => ({
  ...readRange(input),
  epoch: input.u32(),
  seeds: [input.u32(), input.u32()],
});

/** What a shard tells the coordinator about its slots. */
export interface SlotReport {
  /** It increases with every change of the report. */
  readonly version: number;
  readonly owned: readonly OwnedRange[];
  /** Slots that the shard does not own, but may have rows of. */
  readonly foreign: readonly SlotRange[];
}

export function writeSlotReport(out: ByteWriter, { version, owned, foreign }: SlotReport): void {
  out.u64(version);
  writeList(out, owned, writeOwnedRange);
  writeList(out, foreign, writeRange);
}

export const readSlotReport = (input: ByteReader): SlotReport => ({
  version: input.u64(),
  owned: readList(input, readOwnedRange),
  foreign: readList(input, readRange),
});

export const SLOT_REPORT_CODEC: Codec<SlotReport> = codec(writeSlotReport, readSlotReport);

/**
 * One step of a transfer, which exports changes from a shard in chunks and imports them. There are two kinds:
 * - A copy exports the rows of the shard that owns the range, and imports them into another shard.
 * - A cleanup deletes a shard's rows in slots that it does not own. It exports deletions, and imports them into the
 *   same shard.
 */
export interface TransferStep {
  /** Transfers take their ids from the same counter as batches. */
  readonly transfer: BatchId;
  readonly range: SlotRange;
  readonly isCleanup: boolean;
  /** Chunks are numbered from 1. An import of chunk 0 has no rows, and begins the transfer. */
  readonly chunk: number;
  /**
   * In an export: the range is locked, and the reply should include the handover. In an import: the cleanup is
   * complete.
   */
  readonly isFinal: boolean;
}

export const TRANSFER_STEP_CODEC: Codec<TransferStep> = codec<TransferStep>(
  (out, { transfer, range, isCleanup, chunk, isFinal }) => {
    writeBatchId(out, transfer);
    writeRange(out, range);
    writeFlag(out, isCleanup);
    out.u64(chunk);
    writeFlag(out, isFinal);
  },
  (input) => ({
    transfer: readBatchId(input),
    range: readRange(input),
    isCleanup: readFlag(input),
    chunk: input.u64(),
    isFinal: readFlag(input),
  }),
);

/** Names an item in the garbage collection queue of a physical database. */
type GcItemId = readonly [database: number, number: number];

/** The source's part of a handover, which is the cross-shard batch that changes the owner of a range. */
export interface Release {
  readonly range: SlotRange;
  /** These items name pages of the range. The destination collects the pages instead. */
  readonly gcItems: readonly GcItemId[];
}

/** The destination's part of a handover. */
export interface Acquisition {
  /** The destination must have imported exactly this many chunks of the transfer. */
  readonly transfer: BatchId;
  readonly chunks: number;
  readonly slots: readonly OwnedRange[];
  /** The source's counters of value ids. */
  readonly nextValueId: number;
  readonly firstUnsharedId: number;
  /** The source's client sessions, each as its system row. */
  readonly sessions: readonly Uint8Array[];
}

export function writeRelease(out: ByteWriter, { range, gcItems }: Release): void {
  writeRange(out, range);
  writeList(out, gcItems, (_, [database, number]) => {
    out.u8(database);
    out.u64(number);
  });
}

export const readRelease = (input: ByteReader): Release => ({
  range: readRange(input),
  gcItems: readList(input, () => [readDatabase(input), input.u64()] as const),
});

export function writeAcquisition(out: ByteWriter, acquisition: Acquisition): void {
  writeBatchId(out, acquisition.transfer);
  out.u64(acquisition.chunks);
  writeList(out, acquisition.slots, writeOwnedRange);
  out.u64(acquisition.nextValueId);
  out.u64(acquisition.firstUnsharedId);
  writeList(out, acquisition.sessions, (_, session) => out.block(session));
}

export const readAcquisition = (input: ByteReader): Acquisition => ({
  transfer: readBatchId(input),
  chunks: input.u64(),
  slots: readList(input, readOwnedRange),
  nextValueId: input.u64(),
  firstUnsharedId: input.u64(),
  sessions: readList(input, () => input.block()),
});
