import type { MemoryFiles } from "./memory-files.ts";
import { PATH } from "./rows.ts";

/** The tags of a `VersionEdit`. */
export const TAG = { nextFile: 3, lastSequence: 4, deletedTable: 6, newTable: 7 } as const;

const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;
const FRAGMENT = { whole: 1, first: 2, middle: 3, last: 4 } as const;

const CRC_TABLE = Int32Array.from({ length: 256 }, (_, crc) => {
  for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f6_3b78 : 0);
  return crc;
});

function maskedCrc(bytes: Uint8Array): number {
  let crc = -1;
  for (const byte of bytes) crc = (CRC_TABLE[(crc ^ byte) & 0xff] as number) ^ (crc >>> 8);
  return (((~crc >>> 15) | (~crc << 17)) + 0xa282_ead8) >>> 0;
}

export const manifestOf = (files: MemoryFiles): string =>
  `${PATH}/${new TextDecoder().decode(files.contents.get(`${PATH}/CURRENT`) as Uint8Array).trim()}`;

/** The fields that add a table to the last LSM level. It has one key, which consists of the digits of its number. */
export function newTable(number: number): number[] {
  const key = [...Buffer.from(`${number}`), 1, 0, 0, 0, 0, 0, 0, 0];
  return [TAG.newTable, 6, number, 100, key.length, ...key, key.length, ...key];
}

function varints(fields: readonly number[]): Uint8Array {
  const bytes: number[] = [];
  for (let field of fields) {
    for (; field >= 128; field = Math.floor(field / 128)) bytes.push(128 + (field % 128));
    bytes.push(field);
  }
  return Uint8Array.from(bytes);
}

function fragment(bytes: Uint8Array, isFirst: boolean, isLast: boolean): Uint8Array {
  const framed = Buffer.concat([Buffer.alloc(HEADER_BYTES), bytes]);
  framed.writeUInt16LE(bytes.length, 4);
  if (isFirst) framed[6] = isLast ? FRAGMENT.whole : FRAGMENT.first;
  else framed[6] = isLast ? FRAGMENT.last : FRAGMENT.middle;
  framed.writeUInt32LE(maskedCrc(framed.subarray(6)));
  return framed;
}

/** Returns the manifest with more edits, in LevelDB's log format. Each edit is a list of varints. */
export function withEdits(manifest: Uint8Array, edits: readonly (readonly number[])[]): Uint8Array {
  const parts = [manifest];
  let size = manifest.length;
  const add = (part: Uint8Array): void => {
    parts.push(part);
    size += part.length;
  };
  const room = (): number => BLOCK_BYTES - (size % BLOCK_BYTES);
  for (const record of edits.map(varints)) {
    for (let at = 0, isFirst = true; at < record.length; isFirst = false) {
      if (room() < HEADER_BYTES) add(new Uint8Array(room()));
      const end = at + room() - HEADER_BYTES;
      add(fragment(record.subarray(at, end), isFirst, end >= record.length));
      at = end;
    }
  }
  return Buffer.concat(parts);
}
