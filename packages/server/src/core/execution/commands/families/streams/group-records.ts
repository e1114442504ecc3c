import { ByteReader, EMPTY_BYTES, putU32BigEndian } from "../../../../base/index.ts";
import { type EntryId, ID_BYTES } from "./id.ts";

/**
 * The state of a stream's consumer groups, stored as records in one tree that is ordered by record name. Integers in
 * names are big-endian, so related records form a range that can be counted or removed without being read.
 *
 *   name                                        value
 *   00 group name                               u32 group | last delivered ID | u64 entries-read + 1 (0: unknown)
 *   01 u32 group 01 consumer name               u32 consumer | u64 seen time | u64 active time (0: never)
 *   01 u32 group 02 u32 consumer                the consumer's name
 *   01 u32 group 03 ID                          a pending entry: u32 consumer | u64 delivery time | u64 deliveries
 *   01 u32 group 04 u32 consumer ID             empty: indexes the pending entries by consumer
 *   01 u32 group 05 u64 delivery time ID        empty: indexes the pending entries by time
 *   02 u32 group                                empty: indexes the numbers of all groups, or of none
 *
 * Only XREADGROUP with CLAIM needs the time index, so a group has none before its first such call. That call and the
 * next ones build the index in the order of the IDs. The group's value then ends with the highest ID that is covered.
 */
export const GROUP_NAMES = 0;
export const OF_GROUPS = 1;
const GROUP_NUMBERS = 2;
export const Part = { consumers: 1, names: 2, pending: 3, owned: 4, times: 5 } as const;

export interface Consumer {
  readonly name: Uint8Array;
  readonly number: number;
  /** The time of the consumer's last attempt to read or claim entries. */
  readonly seenMs: number;
  /** The time at which the consumer last received an entry, or 0 if it never has. */
  readonly activeMs: number;
}

export interface Pending {
  /** The number of the consumer that owns the entry. */
  readonly consumer: number;
  readonly deliveredMs: number;
  readonly deliveries: number;
}

export function withPrefix(first: number, rest: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + rest.length);
  bytes[0] = first;
  bytes.set(rest, 1);
  return bytes;
}

/** Builds the name of one of a group's records, or a prefix of such names, in the layout shown above. */
export function inGroup(group: number, part: number, consumer?: number, id: Uint8Array = EMPTY_BYTES): Uint8Array {
  const prefixBytes = consumer === undefined ? 6 : 10;
  const bytes = new Uint8Array(prefixBytes + id.length);
  bytes[0] = OF_GROUPS;
  putU32BigEndian(bytes, 1, group);
  bytes[5] = part;
  if (consumer !== undefined) putU32BigEndian(bytes, 6, consumer);
  bytes.set(id, prefixBytes);
  return bytes;
}

export function numberName(group: number): Uint8Array {
  const bytes = Uint8Array.of(GROUP_NUMBERS, 0, 0, 0, 0);
  putU32BigEndian(bytes, 1, group);
  return bytes;
}

export function timeName(group: number, deliveredMs: number, id: EntryId): Uint8Array {
  const rest = new Uint8Array(8 + ID_BYTES);
  putU32BigEndian(rest, 0, Math.floor(deliveredMs / 2 ** 32));
  putU32BigEndian(rest, 4, deliveredMs % 2 ** 32);
  rest.set(id, 8);
  return inGroup(group, Part.times, undefined, rest);
}

export function pendingFrom(value: Uint8Array): Pending {
  const input = new ByteReader(value);
  return { consumer: input.u32(), deliveredMs: input.u64(), deliveries: input.u64() };
}

/** Groups and consumers are identified by their numbers. */
export type GroupRecord = { readonly group: number } & (
  | { readonly kind: "group"; readonly name: Uint8Array; readonly lastId: EntryId; readonly read: number | undefined }
  | ({ readonly kind: "consumer"; readonly consumer: number } & Omit<Consumer, "number">)
  | ({ readonly kind: "pending"; readonly id: EntryId } & Pending)
);

/**
 * Decodes a record of the tree, or returns undefined for one that only indexes others. In the tree's order, a group
 * precedes its consumers, and they precede its pending entries.
 */
export function decodeGroupRecord(recordName: Uint8Array, value: Uint8Array): GroupRecord | undefined {
  const input = new ByteReader(value);
  if (recordName[0] === GROUP_NAMES) {
    const [group, lastId, read] = [input.u32(), input.take(ID_BYTES), input.u64()];
    return { kind: "group", group, name: recordName.subarray(1), lastId, read: read === 0 ? undefined : read - 1 };
  }
  const group = new DataView(recordName.buffer, recordName.byteOffset).getUint32(1);
  const rest = recordName.subarray(6);
  if (recordName[5] === Part.consumers)
    return { kind: "consumer", group, name: rest, consumer: input.u32(), seenMs: input.u64(), activeMs: input.u64() };
  return recordName[5] === Part.pending ? { kind: "pending", group, id: rest, ...pendingFrom(value) } : undefined;
}

/** Returns the name of the record whose value is a consumer's name. */
export const consumerNameRecord = (group: number, consumer: number): Uint8Array => inGroup(group, Part.names, consumer);

export const isConsumerNameRecord = (recordName: Uint8Array): boolean =>
  recordName[0] === OF_GROUPS && recordName[5] === Part.names;
