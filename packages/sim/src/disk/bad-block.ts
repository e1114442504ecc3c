/** The unit in which a disk loses data that was durable. */
export const BLOCK_BYTES = 4_096;

/** What a bad block reads as. Old contents are those of an earlier time, as after a lost write. */
export const BAD_CONTENTS = ["garbage", "zeros", "old contents"] as const;
export type BadContents = (typeof BAD_CONTENTS)[number];

/** Returns the bytes of a bad block. `old` is cut or padded with zeros to the length. */
export function badBlock(contents: BadContents, length: number, old: Uint8Array, random32: () => number): Uint8Array {
  const bytes = new Uint8Array(length);
  if (contents === "garbage") for (let at = 0; at < length; at += 1) bytes[at] = random32();
  if (contents === "old contents") bytes.set(old.subarray(0, length));
  return bytes;
}
