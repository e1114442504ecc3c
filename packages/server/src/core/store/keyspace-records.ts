import { ByteReader, ByteWriter, type GroupId, type ReplicaId, type SpaceId } from "../base/index.ts";
import type { Databases } from "./databases.ts";
import { RowClass, type RowCodec, STORE_KEYSPACE, SYSTEM_SLOT } from "./layout.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { BatchWriter } from "./write-queue.ts";

/** What is to become of a space's rows. On disk: never change or reuse a number. */
export const KeyspaceStatus = {
  /** They serve. */
  live: 1,
  /** They arrive; a restart clears them. */
  staging: 2,
  /** They are being deleted. */
  garbage: 3,
  /** Its owner's rows were damaged and given up. It holds what a replica needs that only votes. */
  corrupt: 4,
} as const;
export type KeyspaceStatus = (typeof KeyspaceStatus)[keyof typeof KeyspaceStatus];

export interface KeyspaceRecord {
  readonly keyspace: SpaceId;
  readonly status: KeyspaceStatus;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** Whose keys it has. */
  readonly database: number;
}

/** The number of the only format that this version reads and writes. */
export const STORE_FORMAT = 1;

/** Of the space as the engine has it. */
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

/** All that hangs on the space is to be cleared. Of what no batch has carried there is nothing. */
export function putDropped(codec: RowCodec, batch: BatchWriter, dropped: Databases): void {
  for (const database of dropped.all) {
    if (database.isRecorded) putKeyspaceRecord(codec, batch, { ...recordOf(database), status: KeyspaceStatus.garbage });
  }
}

export function deleteKeyspaceRecord(codec: RowCodec, batch: BatchWriter, keyspace: SpaceId): void {
  codec.buildKey(STORE_KEYSPACE, SYSTEM_SLOT, RowClass.keyspace, keyspaceName(keyspace));
  batch.delete(codec.key);
}

export function readKeyspaceRecord(name: Uint8Array, bytes: Uint8Array): KeyspaceRecord {
  const fields = new ByteReader(bytes);
  return {
    keyspace: new DataView(name.buffer, name.byteOffset).getUint32(0) as SpaceId,
    status: fields.u8() as KeyspaceStatus,
    group: fields.u32() as GroupId,
    replica: fields.u64() as ReplicaId,
    database: fields.remaining === 0 ? 0 : fields.u8(),
  };
}

/** Written with each new space, so that no number ever comes twice, not even after its space is cleared. */
export function putNextKeyspace(codec: RowCodec, batch: BatchWriter, next: SpaceId): void {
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

const keyspaceName = (keyspace: SpaceId): string =>
  String.fromCharCode(keyspace >>> 24, (keyspace >>> 16) & 0xff, (keyspace >>> 8) & 0xff, keyspace & 0xff);
