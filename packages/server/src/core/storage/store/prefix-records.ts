/** The encoding of prefix records. Each record says what the engine holds under one key prefix (`prefixes.ts`). */
import { ByteReader, ByteWriter, type GroupId, type PrefixId, type ReplicaId } from "../../base/index.ts";
import { NO_SLOT, RowClass, type RowCodec, STORE_PREFIX } from "./engine-format.ts";
import type { BatchWriter } from "./write-queue.ts";

/** The status in a prefix record. These numbers are stored on disk: never change or reuse one. */
export const PrefixStatus = {
  /** The rows are in use. */
  live: 1,
  /** The rows belong to an incoming snapshot. A restart deletes them unless the transfer can be resumed. */
  incoming: 2,
  /** The rows are being deleted. */
  garbage: 3,
  /** The replica's rows were corrupt and were discarded. The system rows remain, so that the replica can vote. */
  corrupt: 4,
  /** The rows describe a search index of the replica. */
  indexRoot: 5,
  /** The rows are blocks of an index segment. They are garbage unless a root lists the prefix. */
  segment: 6,
} as const;
export type PrefixStatus = (typeof PrefixStatus)[keyof typeof PrefixStatus];

export interface PrefixRecord {
  readonly prefix: PrefixId;
  readonly status: PrefixStatus;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** The number of the database whose keys are stored under this prefix. */
  readonly database: number;
}

export function putPrefixRecord(codec: RowCodec, batch: BatchWriter, record: PrefixRecord): void {
  const bytes = new ByteWriter(16);
  bytes.u8(record.status);
  bytes.u32(record.group);
  bytes.u64(record.replica);
  if (record.database > 0) bytes.u8(record.database);
  codec.buildSlotless(STORE_PREFIX, RowClass.prefixRecord, recordName(record.prefix), bytes.view());
  batch.put(codec.key, codec.value);
}

export function deletePrefixRecord(codec: RowCodec, batch: BatchWriter, prefix: PrefixId): void {
  codec.buildKey(STORE_PREFIX, NO_SLOT, RowClass.prefixRecord, recordName(prefix));
  batch.delete(codec.key);
}

export function readPrefixRecord(name: Uint8Array, bytes: Uint8Array): PrefixRecord {
  const fields = new ByteReader(bytes);
  return {
    prefix: new DataView(name.buffer, name.byteOffset).getUint32(0) as PrefixId,
    status: fields.u8() as PrefixStatus,
    group: fields.u32() as GroupId,
    replica: fields.u64() as ReplicaId,
    database: fields.remaining === 0 ? 0 : fields.u8(),
  };
}

/** Writes the next unused prefix. Every write batch that records a new prefix does this, so that none is reused. */
export function putNextPrefix(codec: RowCodec, batch: BatchWriter, next: PrefixId): void {
  const bytes = new ByteWriter(4);
  bytes.u32(next);
  codec.buildSlotless(STORE_PREFIX, RowClass.nextPrefix, "", bytes.view());
  batch.put(codec.key, codec.value);
}

const recordName = (prefix: PrefixId): string =>
  String.fromCharCode(prefix >>> 24, (prefix >>> 16) & 0xff, (prefix >>> 8) & 0xff, prefix & 0xff);
