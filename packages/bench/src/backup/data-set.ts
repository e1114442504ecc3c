import { createCipheriv } from "node:crypto";
import { closeSync, openSync, writeFileSync } from "node:fs";

/**
 * Writes an export of about this size, and returns its number of keys. By bytes, a half is strings of 200 bytes, a quarter
 * hashes with 10 fields, and a quarter sorted sets with 2,000 members. The values are hex digits, which compress by half.
 */
export function writeDataSet(path: string, mib: number): number {
  const noise = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16));
  const text = (characters: number): string => noise.update(Buffer.alloc(characters / 2)).toString("hex");
  const pairs = (count: number, pair: (at: number) => string[]): string[] =>
    Array.from({ length: count }, (_, at) => pair(at)).flat();
  const kinds = [
    { count: 2_300, fields: () => ({ value: text(200) }) },
    { count: 450, fields: () => ({ type: "hash", value: pairs(10, (at) => [`field-${at}`, text(40)]) }) },
    { count: 4, fields: () => ({ type: "zset", value: pairs(2_000, (at) => [text(24), String(at)]) }) },
  ];
  const file = openSync(path, "w");
  let keys = 0;
  writeFileSync(file, '{"format":"sherd-export","version":1}\n');
  for (let written = 0; written < mib; written += 1) {
    const lines = kinds.flatMap(({ count, fields }) =>
      Array.from({ length: count }, () => `${JSON.stringify({ key: `key:${keys++}`, ...fields() })}\n`),
    );
    writeFileSync(file, lines.join(""));
  }
  writeFileSync(file, `{"keys":${keys}}\n`);
  closeSync(file);
  return keys;
}
