/** The messages of cluster snapshots (docs/formats/cross-shard.md). */

import {
  type ByteReader,
  type ByteWriter,
  compareBytes,
  DATABASES,
  type DatabaseSet,
  type GroupId,
  groupId,
  NO_DATABASES,
  ShortInput,
  SLOT_COUNT,
  type Slot,
  type SlotRange,
} from "../../../base/index.ts";
import { type KeyedRows, newRow, type PageName, type RowKind } from "../../../storage/store/index.ts";
import { readRange, writeRange } from "../moves/format.ts";
import {
  type BatchId,
  type Codec,
  codec,
  readBatchId,
  readDatabase,
  readFlag,
  readList,
  readOptionalBlock,
  writeBatchId,
  writeFlag,
  writeList,
  writeOptionalBlock,
} from "../two-phase/wire.ts";

/** `take` locks the shard and pins its rows. `renew` extends the lease of the pins, and `close` ends it. */
export const SnapshotAction = { take: 1, renew: 2, close: 3 } as const;

/** The argument of the log operation. A cluster snapshot has the id of the cross-shard batch that has taken it. */
export interface ClusterSnapshotStep {
  readonly action: number;
  readonly id: BatchId;
}

export const SNAPSHOT_STEP_CODEC: Codec<ClusterSnapshotStep> = codec(
  (out, { action, id }) => {
    out.u8(action);
    writeBatchId(out, id);
  },
  (input) => ({ action: input.u8(), id: readBatchId(input) }),
);

/** A shard's part of a cluster snapshot, and its reply to `take`. */
export interface ShardSnapshot {
  readonly group: GroupId;
  readonly logTimeMs: number;
  readonly slots: readonly SlotRange[];
  /** The keys in each database, including those that have expired and are not deleted yet. */
  readonly keyCounts: readonly number[];
}

function writeShard(out: ByteWriter, { group, logTimeMs, slots, keyCounts }: ShardSnapshot): void {
  out.u32(group);
  out.u64(logTimeMs);
  writeList(out, slots, writeRange);
  for (const count of keyCounts) out.u64(count);
}

const readShard = (input: ByteReader): ShardSnapshot => ({
  group: groupId(input.u32()),
  logTimeMs: input.u64(),
  slots: readList(input, readRange),
  keyCounts: Array.from({ length: DATABASES }, () => input.u64()),
});

export const SHARD_SNAPSHOT_CODEC: Codec<ShardSnapshot> = codec(writeShard, readShard);

/** The state of all shards at one moment. Each slot belongs to exactly one of the shards. */
export interface ClusterSnapshot {
  readonly id: BatchId;
  /** The Unix time of that moment. Keys and fields that have expired by then are not part of the cluster snapshot. */
  readonly timeMs: number;
  readonly shards: readonly ShardSnapshot[];
  /** The databases in which expiry was suspended, if there were any. */
  readonly suspended?: DatabaseSet | undefined;
}

export const CLUSTER_SNAPSHOT_CODEC: Codec<ClusterSnapshot> = codec<ClusterSnapshot>(
  (out, { id, timeMs, shards, suspended = NO_DATABASES }) => {
    writeBatchId(out, id);
    out.u64(timeMs);
    writeList(out, shards, writeShard);
    if (suspended !== NO_DATABASES) out.u16(suspended);
  },
  (input) => ({
    id: readBatchId(input),
    timeMs: input.u64(),
    shards: readList(input, readShard),
    suspended: input.remaining > 0 ? input.u16() : undefined,
  }),
);

/** Selects either the keys in a range of slots, starting after a given key of the first slot, or a list of pages. */
export type RowSelection =
  | { readonly slots: SlotRange; readonly after: Uint8Array | undefined }
  | { readonly pages: readonly PageName[] };

/** A read of pinned rows. `database` is a logical database, as clients number it. */
export type SnapshotRead = { readonly id: BatchId; readonly database: number } & RowSelection;

export const SNAPSHOT_READ_CODEC: Codec<SnapshotRead> = codec(
  (out, read) => {
    writeBatchId(out, read.id);
    out.u8(read.database);
    writeFlag(out, "pages" in read);
    if ("pages" in read) return out.block(encodePageNames(read.pages));
    writeRange(out, read.slots);
    writeOptionalBlock(out, read.after ?? null);
  },
  (input) => {
    const [id, database] = [readBatchId(input), readDatabase(input)];
    if (!readFlag(input))
      return { id, database, slots: readRange(input), after: readOptionalBlock(input) ?? undefined };
    const pages = decodePageNames(input.block());
    if (pages === undefined) throw new ShortInput("The names of the pages are malformed.");
    return { id, database, pages };
  },
);

/** The kind of the error for a read of rows that the replica has not pinned. */
export const SNAPSHOT_LOST = "SNAPSHOTLOST";

/** The pages that one read may ask for. */
export const SNAPSHOT_PAGES_MAX = 1_024;
/** A big-endian u16 slot, u48 value id and u32 page number, so that the byte order is that of the store. */
export const PACKED_PAGE_NAME_BYTES = 12;

function encodePageNames(pages: readonly PageName[]): Uint8Array {
  const bytes = new Uint8Array(pages.length * PACKED_PAGE_NAME_BYTES);
  for (const [at, { slot, name }] of pages.entries()) {
    bytes.set([slot >>> 8, slot], at * PACKED_PAGE_NAME_BYTES);
    bytes.set(name, at * PACKED_PAGE_NAME_BYTES + 2);
  }
  return bytes;
}

/** Returns undefined unless there are 1 to SNAPSHOT_PAGES_MAX valid names in ascending order. */
export function decodePageNames(bytes: Uint8Array): PageName[] | undefined {
  const count = bytes.length / PACKED_PAGE_NAME_BYTES;
  if (!Number.isInteger(count) || count === 0 || count > SNAPSHOT_PAGES_MAX) return undefined;
  const pages: PageName[] = [];
  let previous = bytes.subarray(0, 0);
  for (let at = 0; at < bytes.length; at += PACKED_PAGE_NAME_BYTES) {
    const packed = bytes.subarray(at, at + PACKED_PAGE_NAME_BYTES);
    const slot = (((packed[0] as number) << 8) | (packed[1] as number)) as Slot;
    if (slot >= SLOT_COUNT || compareBytes(previous, packed) > 0) return undefined;
    pages.push({ slot, name: packed.subarray(2) });
    previous = packed;
  }
  return pages;
}

/** This is a little more than the fixed fields of a row take. */
const ROW_OVERHEAD_BYTES = 24;

export const SNAPSHOT_ROWS_CODEC: Codec<KeyedRows> = codec<KeyedRows>(
  (out, { rows, complete, yieldedAfter }) => {
    // The buffer grows once, instead of doubling many times.
    out.rewind(
      out.skip(rows.reduce((sum, { key, row }) => sum + ROW_OVERHEAD_BYTES + key.length + row.payload.length, 0)),
    );
    writeFlag(out, complete);
    writeList(out, rows, (_, { slot, key, row }) => {
      out.u16(slot);
      out.block(key);
      out.u8(row.kind);
      out.u64(row.expiresAtMs);
      out.block(row.payload);
    });
    if (yieldedAfter === undefined) return;
    out.u16(yieldedAfter.slot);
    out.block(yieldedAfter.key);
  },
  (input) => ({
    complete: readFlag(input),
    rows: readList(input, () => ({
      slot: input.u16() as Slot,
      key: input.block(),
      row: newRow(input.u8() as RowKind, input.u64(), 0, input.block()),
    })),
    yieldedAfter: input.remaining > 0 ? { slot: input.u16() as Slot, key: input.block() } : undefined,
  }),
);

export const SNAPSHOT_PAGES_CODEC: Codec<readonly (Uint8Array | null)[]> = codec<readonly (Uint8Array | null)[]>(
  (out, pages) => writeList(out, pages, writeOptionalBlock),
  (input) => readList(input, readOptionalBlock),
);
