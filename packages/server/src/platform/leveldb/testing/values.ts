import { createHash } from "node:crypto";

/** Returns bytes that cannot be compressed, and that depend only on `seed`. */
export const noiseOf = (seed: string, bytes: number): Buffer =>
  createHash("shake128", { outputLength: bytes }).update(seed).digest();

/** Returns JSON records, of which LZ4 saves more than half. */
export function textOf(seed: string, bytes: number): Buffer {
  const ids = [...noiseOf(seed, Math.ceil(bytes / 40))];
  const records = ids.map((id) => ({ id, name: `user ${id % 7}`, isActive: id % 3 === 0 }));
  return Buffer.from(JSON.stringify(records).slice(0, bytes));
}
