import type { Places } from "../../tree/index.ts";
import { array, bulk, REPLY_OVERHEAD_BYTES } from "../replies.ts";
import type { Reply } from "../types.ts";
import { packer } from "../values/packer.ts";
import type { Batch } from "./batch.ts";
import { type EntryId, idReply, packId } from "./id.ts";

/** An entry's value in the tree: each field and value behind its length, 7 bits a byte, the lowest first. */
const MORE = 0x80;

function bytesOfLength(length: number): number {
  let bytes = 1;
  for (let left = length; left >= MORE; left = Math.floor(left / MORE)) bytes += 1;
  return bytes;
}

/** For short entries: a `Tree` copies what it is given, and a small change is made before the next one is noted. */
const scratch = new Uint8Array(4096);
const { buffer: scratchBuffer } = scratch;

/** Fields and values, in turn. Valid until the next ones are encoded. */
export function encodeFields(fields: readonly Uint8Array[]): Uint8Array {
  let bytes = 0;
  for (const { length } of fields) bytes += bytesOfLength(length) + length;
  const out = bytes <= scratch.length ? new Uint8Array(scratchBuffer, 0, bytes) : new Uint8Array(bytes);
  let at = 0;
  for (const field of fields) {
    let left = field.length;
    for (; left >= MORE; left = Math.floor(left / MORE), at += 1) out[at] = (left % MORE) | MORE;
    out[at] = left;
    out.set(field, at + 1);
    at += 1 + field.length;
  }
  return out;
}

/** Behind the length that `lengthAt` read. */
let behind = 0;

function lengthAt(page: Uint8Array, at: number): number {
  let byte = page[at] as number;
  let length = byte % MORE;
  behind = at + 1;
  for (let unit = MORE; byte >= MORE; unit *= MORE, behind += 1) {
    byte = page[behind] as number;
    length += (byte % MORE) * unit;
  }
  return length;
}

function fieldsOf(value: Uint8Array): Reply[] {
  const fields: Reply[] = [];
  for (let at = 0; at < value.length; ) {
    const end = lengthAt(value, at) + behind;
    fields.push(bulk(value.subarray(behind, end)));
    at = end;
  }
  return fields;
}

/** An entry as commands answer with it. */
export const entryReply = (id: EntryId, value: Uint8Array): Reply => array([idReply(id), array(fieldsOf(value))]);

/** Of an entry's reply beside its fields: two arrays, and an id. */
const ENTRY_BYTES = 4 * REPLY_OVERHEAD_BYTES;

/** Packs the entry at the place; false: the batch that it belongs to has no room for it. */
export function packEntry(entries: Places, batch?: Batch): boolean {
  const isHere = entries.locate();
  const { page, keyFrom } = entries;
  const value = isHere ? page : entries.value;
  const from = isHere ? entries.valueFrom : 0;
  const end = isHere ? entries.end : value.length;
  let fields = 0;
  for (let at = from; at < end; fields += 1) at = lengthAt(value, at) + behind;
  if (batch?.take(ENTRY_BYTES + fields * REPLY_OVERHEAD_BYTES + end - from) === false) return false;
  packer.array(2);
  packId(page, keyFrom);
  packer.array(fields);
  for (let at = from; at < end; ) {
    const last = lengthAt(value, at) + behind;
    packer.from(value, behind, last);
    at = last;
  }
  return true;
}

/** The same of an entry that a consumer has, and that was deleted. */
export function packDeleted(id: EntryId, batch: Batch): boolean {
  if (!batch.take(ENTRY_BYTES)) return false;
  packer.array(2);
  packId(id, 0);
  packer.nilArray();
  return true;
}
