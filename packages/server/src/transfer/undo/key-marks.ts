import { hash } from "node:crypto";
import { SherdError } from "../../core/base/index.ts";
import { formatNumber } from "../../terminal/output.ts";
import type { KeyName } from "../data/index.ts";

/** An entry has 96 bits: 88 of a hash, 4 for the database, 1 that says that it is used, and 3 for the marks. */
const WORDS = 3;
const MARKS = 0b111;
const USED = 0b1000;
const LOAD_MAX: number = 3 / 4;
const FIRST_ENTRIES = 1_024;
/** A table of this size takes 1.5 GiB, and holds 100 million keys. */
const ENTRIES_MAX: number = 2 ** 27;

/** Keeps three bits for each key, in a hash table of fingerprints with linear probing. It takes 16 to 32 bytes per key. */
export class KeyMarks {
  readonly #entriesMax: number;
  #table: Uint32Array = new Uint32Array(FIRST_ENTRIES * WORDS);
  #size = 0;

  constructor(entriesMax: number = ENTRIES_MAX) {
    this.#entriesMax = entriesMax;
  }

  get(name: KeyName): number {
    return this.#size === 0 ? 0 : this.update(name, (marks) => marks);
  }

  /** Returns the earlier marks. A key without marks takes no entry. */
  update({ database, key }: KeyName, change: (marks: number) => number): number {
    const digest = hash("sha256", key, "buffer");
    const [first, second] = [digest.readUInt32LE(0), digest.readUInt32LE(4)];
    const third = ((digest.readUInt32LE(8) << 8) | (database << 4) | USED) >>> 0;
    const at = this.#find(first, second, third);
    const stored = this.#table[at + 2] as number;
    const marks = change(stored & MARKS);
    if (marks === (stored & MARKS)) return marks;
    this.#table.set([first, second, third | marks], at);
    if (stored === 0) this.#size += 1;
    if (this.#size * WORDS > this.#table.length * LOAD_MAX) this.#grow();
    return stored & MARKS;
  }

  /** Returns the position of the fingerprint, or of the free entry that would take it. */
  #find(first: number, second: number, third: number): number {
    const table = this.#table;
    for (let at = (first % (table.length / WORDS)) * WORDS; ; at = (at + WORDS) % table.length) {
      const stored = table[at + 2] as number;
      if (stored === 0 || (table[at] === first && table[at + 1] === second && stored >>> 3 === third >>> 3)) return at;
    }
  }

  #grow(): void {
    const old = this.#table;
    if (old.length >= this.#entriesMax * WORDS) {
      const detail = `More than ${formatNumber(this.#entriesMax * LOAD_MAX)} of the selected keys have been written.`;
      throw new SherdError("SHERD_OPERATION_FAILED", detail, { advice: "Undo them in parts, with --match." });
    }
    this.#table = new Uint32Array(2 * old.length);
    for (let at = 0; at < old.length; at += WORDS) {
      if (old[at + 2] === 0) continue;
      const entry = old.subarray(at, at + WORDS);
      this.#table.set(entry, this.#find(entry[0] as number, entry[1] as number, entry[2] as number));
    }
  }
}
