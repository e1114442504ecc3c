/** The fields with which a `lock` lists the keys of some slots (docs/formats/cross-shard.md). */

import { type ByteReader, type ByteWriter, latin1, latin1Bytes, ShortInput, SLOT_COUNT } from "../../../base/index.ts";
import { NO_SLOT_KEYS, type SlotKeys, type SlotListing, type SlotsToList } from "../keyspace/listed-slots.ts";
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

/** Empty slots are left out. A page of a small database has all slots, and most belong to other shards. */
export function writeSlotListing(out: ByteWriter, listing: SlotListing): void {
  const occupied: number[] = [];
  for (let at = 0; at < listing.length; at += 1) if (listing[at] !== NO_SLOT_KEYS) occupied.push(at);
  out.u16(listing.length);
  writeList(out, occupied, (_, at) => {
    out.u16(at);
    writeOptional(out, listing[at] ?? undefined, writeSlotKeys);
  });
}

export function readSlotListing(input: ByteReader): SlotListing {
  const listing = new Array<SlotKeys | null>(input.u16()).fill(NO_SLOT_KEYS);
  for (const [at, keys] of readList(input, () => [input.u16(), readOptional(input, readSlotKeys)] as const)) {
    if (at >= listing.length) throw new ShortInput(`A listing of ${listing.length} slots has no position ${at}.`);
    listing[at] = keys ?? null;
  }
  return listing;
}
