import type { CommandSpec } from "../../types.ts";

/**
 * A hash table that finds a command by a case-insensitive name inside a larger buffer. It is consulted for every
 * command, so it hashes and compares the bytes in place instead of allocating a string.
 */
export class NameIndex {
  readonly #buckets: readonly (readonly { readonly name: string; readonly spec: CommandSpec }[])[];
  readonly #mask: number;

  constructor(specs: readonly CommandSpec[]) {
    let size = 16;
    while (size < specs.length * 4) size *= 2;
    this.#mask = size - 1;
    const buckets: { name: string; spec: CommandSpec }[][] = Array.from({ length: size }, () => []);
    for (const spec of specs) {
      const name = spec.name.slice(spec.name.indexOf("|") + 1);
      let hash = name.length;
      for (let i = 0; i < name.length; i += 1) hash = addToHash(hash, name.charCodeAt(i));
      buckets[hash & this.#mask]?.push({ name, spec });
    }
    this.#buckets = buckets;
  }

  find(bytes: Uint8Array, from: number, to: number): CommandSpec | undefined {
    let hash = to - from;
    for (let i = from; i < to; i += 1) hash = addToHash(hash, toLowerCase(bytes[i] as number));
    const bucket = this.#buckets[hash & this.#mask] as readonly { name: string; spec: CommandSpec }[];
    for (let n = 0; n < bucket.length; n += 1) {
      const entry = bucket[n] as { name: string; spec: CommandSpec };
      if (isName(entry.name, bytes, from, to)) return entry.spec;
    }
    return undefined;
  }
}

const addToHash = (hash: number, byte: number): number => (Math.imul(hash, 31) + byte) | 0;

const toLowerCase = (byte: number): number => (byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte);

function isName(name: string, bytes: Uint8Array, from: number, to: number): boolean {
  if (name.length !== to - from) return false;
  for (let i = 0; i < name.length; i += 1) {
    if (name.charCodeAt(i) !== toLowerCase(bytes[from + i] as number)) return false;
  }
  return true;
}
