/** Fields that the messages of two-phase commit share (docs/formats/cross-shard.md). */

import {
  ByteReader,
  ByteWriter,
  DATABASES,
  databaseOf,
  hasMultiSlotFlag,
  ShortInput,
  type Slot,
  smallCopy,
  slot as toSlot,
} from "../../../base/index.ts";

/** Identifies one attempt to commit a cross-shard batch. Ids increase, also when the coordinator's leader changes. */
export interface BatchId {
  /** The Raft term in which the coordinator leads its group. */
  readonly term: number;
  readonly counter: number;
}

/** This id is lower than that of any batch. */
export const NO_BATCH: BatchId = { term: 0, counter: 0 };

export const compareBatchIds = (left: BatchId, right: BatchId): number =>
  left.term - right.term || left.counter - right.counter;

export function writeBatchId(out: ByteWriter, { term, counter }: BatchId): void {
  out.u64(term);
  out.u64(counter);
}

export const readBatchId = (input: ByteReader): BatchId => ({ term: input.u64(), counter: input.u64() });

/** A key with its hash slot and its logical database, which is the number that clients use. */
export interface SlotKey {
  readonly slot: Slot;
  readonly key: Uint8Array;
}

export function writeSlotKey(out: ByteWriter, { slot, key }: SlotKey): void {
  out.u32(slot);
  out.block(key);
}

export function readSlot(input: ByteReader): Slot {
  const slot = input.u32() as Slot;
  if (databaseOf(slot) >= DATABASES || hasMultiSlotFlag(slot)) throw new ShortInput(`${slot} is not a slot.`);
  return toSlot(slot);
}

export function readDatabase(input: ByteReader): number {
  const database = input.u8();
  if (database >= DATABASES) throw new ShortInput(`${database} is not a database.`);
  return database;
}

/** Writes a u32 count followed by the items. */
export function writeList<Item>(
  out: ByteWriter,
  items: readonly Item[],
  write: (out: ByteWriter, item: Item) => void,
): void {
  out.u32(items.length);
  for (const item of items) write(out, item);
}

export function readList<Item>(input: ByteReader, read: (input: ByteReader) => Item): Item[] {
  const items: Item[] = [];
  for (let left = input.u32(); left > 0; left -= 1) items.push(read(input));
  return items;
}

/** Reads a list that ends the input, and so needs no count. */
export function readBatchIdsToEnd(input: ByteReader): BatchId[] {
  const batches: BatchId[] = [];
  while (input.remaining > 0) batches.push(readBatchId(input));
  return batches;
}

export const writeFlag = (out: ByteWriter, flag: boolean): void => out.u8(flag ? 1 : 0);
export const readFlag = (input: ByteReader): boolean => input.u8() === 1;

export function writeOptional<Item>(
  out: ByteWriter,
  item: Item | undefined,
  write: (out: ByteWriter, item: Item) => void,
): void {
  writeFlag(out, item !== undefined);
  if (item !== undefined) write(out, item);
}

export const readOptional = <Item>(input: ByteReader, read: (input: ByteReader) => Item): Item | undefined =>
  readFlag(input) ? read(input) : undefined;

/** Writes a flag, followed by a block if the bytes exist. */
export function writeOptionalBlock(out: ByteWriter, bytes: Uint8Array | null): void {
  writeFlag(out, bytes !== null);
  if (bytes !== null) out.block(bytes);
}

export const readOptionalBlock = (input: ByteReader): Uint8Array | null => (readFlag(input) ? input.block() : null);

/** A B+tree page with its number. The bytes are null for a page that does not exist, or that is deleted. */
export type NumberedPage = readonly [number: number, bytes: Uint8Array | null];

/** The number, the flag and the length of a page. */
const PAGE_FIELDS_BYTES = 9;

export function writePages(out: ByteWriter, pages: readonly NumberedPage[]): void {
  // The buffer grows once, because doubling it would copy a large value again.
  out.rewind(out.skip(pages.reduce((sum, [, bytes]) => sum + PAGE_FIELDS_BYTES + (bytes?.length ?? 0), 0)));
  writeList(out, pages, (_, [number, bytes]) => {
    out.u32(number);
    writeOptionalBlock(out, bytes);
  });
}

export const readPage = (input: ByteReader): NumberedPage => [input.u32(), readOptionalBlock(input)];

/**
 * Converts a message to bytes and back. `decode` returns views of its input, and throws `ShortInput` if the input is
 * malformed.
 */
export interface Codec<Message> {
  encode(message: Message): Uint8Array;
  decode(bytes: Uint8Array): Message;
}

/** A message up to this size is encoded in a reused buffer and then copied. A larger one keeps its buffer. */
const REUSED_BYTES: number = 16 * 1024;
let spareWriter: ByteWriter | undefined;

export const codec = <Message>(
  write: (out: ByteWriter, message: Message) => void,
  read: (input: ByteReader) => Message,
): Codec<Message> => ({
  encode(message) {
    const out = spareWriter ?? new ByteWriter(REUSED_BYTES);
    spareWriter = undefined;
    out.reset();
    write(out, message);
    if (out.raw.length > REUSED_BYTES) return out.view();
    spareWriter = out;
    return smallCopy(out.view());
  },
  decode: (bytes) => read(new ByteReader(bytes)),
});
