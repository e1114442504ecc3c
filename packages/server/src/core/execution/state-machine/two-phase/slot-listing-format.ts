/** The fields with which a `lock` lists the keys of some slots (docs/formats/cross-shard.md). */

import { type ByteReader, type ByteWriter, latin1, latin1Bytes, ShortInput, SLOT_COUNT } from "../../../base/index.ts";
import type { SlotKeys, SlotListing, SlotsToList } from "../listed-slots.ts";
import { readDatabase, readList, readOptional, writeList, writeOptional } from "./wire.ts";

export function writeSlotsToList(out: ByteWriter, { database, from, end }: SlotsToList): void {
  out.u8(database);
  out.u16(from);
  out.u16(end);
}

export function readSlotsToList(input: ByteReader): SlotsToList {
  const [database, from, end] = [readDatabase(input), input.u16(), input.u16()];
  if (from >= end || end > SLOT_COUNT) throw new ShortInput(`${from} to ${end} is not a range of slots.`);
  return { database, from, end };
}

function writeSlotKeys(out: ByteWriter, { names, lengths, expiries }: SlotKeys): void {
  out.block(latin1Bytes(names));
  writeList(out, lengths, (_, length) => out.u16(length));
  writeList(out, expiries, (_, expiresAtMs) => out.u64(expiresAtMs));
}

const readSlotKeys = (input: ByteReader): SlotKeys => ({
  names: latin1(input.block()),
  lengths: readList(input, () => input.u16()),
  expiries: readList(input, () => input.u64()),
});

export const writeSlotListing = (out: ByteWriter, listing: SlotListing): void =>
  writeList(out, listing, (_, keys) => writeOptional(out, keys ?? undefined, writeSlotKeys));

export const readSlotListing = (input: ByteReader): SlotListing =>
  readList(input, () => readOptional(input, readSlotKeys) ?? null);
