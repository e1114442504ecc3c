import { ByteReader, ByteWriter, type GroupId, type PrefixId, type ReplicaId } from "../../base/index.ts";
import type { Databases } from "./databases.ts";
import { NO_SLOT, RowClass, type RowCodec, STORE_PREFIX } from "./engine-format.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { BatchWriter } from "./write-queue.ts";

/** The status in a keyspace record. These numbers are stored on disk: never change or reuse one. */
export const PrefixStatus = {
  /** The rows are in use. */
  live: 1,
  /** The rows belong to an incoming snapshot. A restart deletes them unless the transfer can be resumed. */
  incoming: 2,
  /** The rows are being deleted. */
  garbage: 3,
  /** The replica's rows were corrupt and were discarded. The system rows remain, so that the replica can vote. */
  corrupt: 4,
} as const;
export type PrefixStatus = (typeof PrefixStatus)[keyof typeof PrefixStatus];

export interface PrefixRecord {
  readonly prefix: PrefixId;
  readonly status: PrefixStatus;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** The number of the database whose keys are stored under this id. */
  readonly database: number;
}

/** The only store format that this release reads and writes. */
export const STORE_FORMAT = 1;

/** Returns the record of a database under the id that is durable in the engine. */
export const recordOf = ({ durablePrefix, group, replica, number }: MemoryDatabase): Omit<PrefixRecord, "status"> => ({
  prefix: durablePrefix,
  group,
  replica,
  database: number,
});

export function putPrefixRecord(codec: RowCodec, batch: BatchWriter, record: PrefixRecord): void {
  const bytes = new ByteWriter(16);
  bytes.u8(record.status);
  bytes.u32(record.group);
  bytes.u64(record.replica);
  if (record.database > 0) bytes.u8(record.database);
  codec.buildSlotless(STORE_PREFIX, RowClass.prefixRecord, recordName(record.prefix), bytes.view());
  batch.put(codec.key, codec.value);
}

/** Marks all databases of a keyspace as garbage. A database without a record has no rows in the engine. */
export function putDropped(codec: RowCodec, batch: BatchWriter, dropped: Databases): void {
  for (const database of dropped.all) {
    if (database.hasPrefixRecord)
      putPrefixRecord(codec, batch, { ...recordOf(database), status: PrefixStatus.garbage });
  }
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

/** Writes the next free id. Every batch that records a new id does this, so that no id is ever reused. */
export function putNextPrefix(codec: RowCodec, batch: BatchWriter, next: PrefixId): void {
  putNumber(codec, batch, RowClass.nextPrefix, next);
}

export function putFormat(codec: RowCodec, batch: BatchWriter): void {
  putNumber(codec, batch, RowClass.format, STORE_FORMAT);
}

function putNumber(codec: RowCodec, batch: BatchWriter, rowClass: RowClass, value: number): void {
  const bytes = new ByteWriter(4);
  bytes.u32(value);
  codec.buildSlotless(STORE_PREFIX, rowClass, "", bytes.view());
  batch.put(codec.key, codec.value);
}

const recordName = (prefix: PrefixId): string =>
  String.fromCharCode(prefix >>> 24, (prefix >>> 16) & 0xff, (prefix >>> 8) & 0xff, prefix & 0xff);
