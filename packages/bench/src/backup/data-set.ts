import { createCipheriv } from "node:crypto";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { keySlot, SLOT_COUNT } from "@sherd/client";

const MIB = 2 ** 20;
/** What a line has besides its value. */
const LINE_OVERHEAD_BYTES = 32;

interface Kind {
  /** The keys in each MiB of the file. */
  readonly perMib: number;
  readonly fields: () => object;
}

/**
 * Writes an export of about this size, and returns its number of keys. As in a real export, the keys are in the order of
 * their slots. The values are hex digits, which compress by half.
 *
 * With `valueBytes`, all values are strings of that length. Otherwise, by bytes, a half is strings of 200 bytes, a quarter
 * hashes with 10 fields, and a quarter sorted sets with 2,000 members.
 */
export function writeDataSet(path: string, mib: number, valueBytes: number | undefined): number {
  const kinds = kindsOf(valueBytes);
  const keysPerMib = kinds.reduce((sum, { perMib }) => sum + perMib, 0);
  const keys = Math.ceil(mib * keysPerMib);
  const file = openSync(path, "w");
  let text = '{"format":"sherd-export","version":1}\n';
  for (const number of inSlotOrder(keys)) {
    let rank = number % keysPerMib;
    const { fields } = kinds.find(({ perMib }) => (rank -= perMib) < 0) as Kind;
    text += `${JSON.stringify({ key: `key:${number}`, ...fields() })}\n`;
    if (text.length < MIB) continue;
    writeFileSync(file, text);
    text = "";
  }
  writeFileSync(file, `${text}{"keys":${keys}}\n`);
  closeSync(file);
  return keys;
}

function kindsOf(valueBytes: number | undefined): Kind[] {
  const noise = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16));
  let digits = "";
  const text = (characters: number): string => {
    if (digits.length < characters) digits = noise.update(Buffer.alloc(Math.max(characters, 32_768))).toString("hex");
    const taken = digits.slice(0, characters);
    digits = digits.slice(characters);
    return taken;
  };
  const pairs = (count: number, pair: (at: number) => string[]): string[] => {
    const parts: string[] = [];
    for (let at = 0; at < count; at += 1) parts.push(...pair(at));
    return parts;
  };
  if (valueBytes !== undefined)
    return [{ perMib: MIB / (valueBytes + LINE_OVERHEAD_BYTES), fields: () => ({ value: text(valueBytes) }) }];
  return [
    { perMib: 2_300, fields: () => ({ value: text(200) }) },
    { perMib: 450, fields: () => ({ type: "hash", value: pairs(10, (at) => [`field-${at}`, text(40)]) }) },
    { perMib: 4, fields: () => ({ type: "zset", value: pairs(2_000, (at) => [text(24), String(at)]) }) },
  ];
}

function inSlotOrder(keys: number): number[] {
  const bySlot = Array.from({ length: SLOT_COUNT }, (): number[] => []);
  for (let number = 0; number < keys; number += 1) bySlot[keySlot(Buffer.from(`key:${number}`))]?.push(number);
  return bySlot.flat();
}
