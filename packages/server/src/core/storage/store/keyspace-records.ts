import { ByteReader, ByteWriter, type GroupId, type KeyspaceId, type ReplicaId } from "../../base/index.ts";
import type { Databases } from "./databases.ts";
import { RowClass, type RowCodec, STORE_KEYSPACE, SYSTEM_SLOT } from "./layout.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { BatchWriter } from "./write-queue.ts";

/** The status in a keyspace record. These numbers are stored on disk: never change or reuse one. */
export const KeyspaceStatus = {
  /** The rows are in use. */
  live: 1,
  /** The rows belong to an incoming snapshot. A restart deletes them unless the transfer can be resumed. */
  staging: 2,
  /** The rows are being deleted. */
  garbage: 3,
  /** The replica's rows were corrupt and were discarded. The system rows remain, so that the replica can vote. */
  corrupt: 4,
} as const;
export type KeyspaceStatus = (typeof KeyspaceStatus)[keyof typeof KeyspaceStatus];

export interface KeyspaceRecord {
  readonly keyspace: KeyspaceId;
  readonly status: KeyspaceStatus;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** The number of the database whose keys are stored under this id. */
  readonly database: number;
}

/** The only store format that this release reads and writes. */
export const STORE_FORMAT = 1;

/** Returns the record of a database under the id that is durable in the engine. */
export const recordOf = ({ durableId, group, replica, number }: MemoryDatabase): Omit<KeyspaceRecord, "status"> => ({
  keyspace: durableId,
  group,
  replica,
  database: number,
});

export function putKeyspaceRecord(codec: RowCodec, batch: BatchWriter, record: KeyspaceRecord): void {
  const bytes = new ByteWriter(16);
  bytes.u8(record.status);
  bytes.u32(record.group);
  bytes.u64(record.replica);
  if (record.database > 0) bytes.u8(record.database);
  codec.buildPlain(STORE_KEYSPACE, RowClass.keyspace, keyspaceName(record.keyspace), bytes.view());
  batch.put(codec.key, codec.value);
}

/** Marks all databases of a keyspace as garbage. A database without a record has no rows in the engine. */
export function putDropped(codec: RowCodec, batch: BatchWriter, dropped: Databases): void {
  for (const database of dropped.all) {
    if (database.isRecorded) putKeyspaceRecord(codec, batch, { ...recordOf(database), status: KeyspaceStatus.garbage });
  }
}

export function deleteKeyspaceRecord(codec: RowCodec, batch: BatchWriter, keyspace: KeyspaceId): void {
  codec.buildKey(STORE_KEYSPACE, SYSTEM_SLOT, RowClass.keyspace, keyspaceName(keyspace));
  batch.delete(codec.key);
}

export function readKeyspaceRecord(name: Uint8Array, bytes: Uint8Array): KeyspaceRecord {
  const fields = new ByteReader(bytes);
  return {
    keyspace: new DataView(name.buffer, name.byteOffset).getUint32(0) as KeyspaceId,
    status: fields.u8() as KeyspaceStatus,
    group: fields.u32() as GroupId,
    replica: fields.u64() as ReplicaId,
    database: fields.remaining === 0 ? 0 : fields.u8(),
  };
}

/** Writes the next free id. Every batch that records a new id does this, so that no id is ever reused. */
export function putNextKeyspace(codec: RowCodec, batch: BatchWriter, next: KeyspaceId): void {
  putNumber(codec, batch, RowClass.nextKeyspace, next);
}

export function putFormat(codec: RowCodec, batch: BatchWriter): void {
  putNumber(codec, batch, RowClass.format, STORE_FORMAT);
}

function putNumber(codec: RowCodec, batch: BatchWriter, rowClass: RowClass, value: number): void {
  const bytes = new ByteWriter(4);
  bytes.u32(value);
  codec.buildPlain(STORE_KEYSPACE, rowClass, "", bytes.view());
  batch.put(codec.key, codec.value);
}

const keyspaceName = (keyspace: KeyspaceId): string =>
  String.fromCharCode(keyspace >>> 24, (keyspace >>> 16) & 0xff, (keyspace >>> 8) & 0xff, keyspace & 0xff);
