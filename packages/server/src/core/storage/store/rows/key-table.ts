import { SLOT_COUNT } from "../../../base/index.ts";
import { ENTRY_WORDS, LOG2_MAX, LOG2_MIN, type TableMemory } from "./table-memory.ts";

/** `KeyTable.#roots` is allocated in arrays for this many partitions, so a shard with few slots needs little memory. */
const ROOTS_PER_ARRAY = 256;
/** The header of an empty table. See `KeyTable.#count`. */
const NO_ENTRIES = 4;

/**
 * The directory of extendible hashing, for a partition with too many keys for one table. The upper bits of a hash code
 * select the table.
 */
interface Directory {
  /** Shifting a hash code right by this gives its index in `tables`. */
  shift: number;
  /** The tables. An element is 0 if its table became empty and was freed. */
  tables: Int32Array;
  /** The local depth of each table: the number of upper bits that all of its hash codes share. */
  depths: Uint8Array;
}

/**
 * The hash table of one key index. It maps hash codes to 32-bit values (`key-entry.ts`), and leaves the comparison of
 * keys to its caller. The two lowest bits of a hash code must be 01. Lookups ignore bit 1, so the caller may use it as
 * a flag.
 *
 * The caller assigns each key to one of SLOT_COUNT partitions. Each partition has its own small table, with open
 * addressing and linear probing. A table doubles until it has 2,048 entries, and then splits in two (extendible
 * hashing). No insertion therefore moves more entries than that, however the keys are distributed. A table that is
 * mostly empty is halved.
 *
 * The tables are in `TableMemory`. A variable named `table` is a reference into that memory, or 0 for none.
 */
export class KeyTable {
  /**
   * The memory that holds the table of the last `seek`. The entry at offset `at` has its hash code in `words[at]` and
   * its value in `words[at + 1]`. This is valid until the next `seek`, `add` or `remove`.
   */
  words: Int32Array = new Int32Array(0);
  /** The offset of that table in `words`. */
  #base = 0;
  /** The capacity of that table minus 1, or 0 if the last `seek` found no table. */
  #mask = 0;
  /** The number of entries in all tables. */
  size = 0;
  readonly #memory: TableMemory;
  /** For each partition: its table, 0 if it has none, or the bitwise complement of its directory's number. */
  readonly #roots: (Int32Array | undefined)[] = new Array<Int32Array | undefined>(SLOT_COUNT / ROOTS_PER_ARRAY).fill(
    undefined,
  );
  readonly #directories: Directory[] = [];

  constructor(memory: TableMemory) {
    this.#memory = memory;
  }

  /** Returns the offset in `words` of the first entry with this hash code, or -1. */
  seek(partition: number, hashCode: number): number {
    const table = this.tableOf(partition, hashCode);
    if (table === 0) {
      this.#mask = 0;
      return -1;
    }
    this.words = this.#memory.words(table);
    this.#base = table & 0xffff;
    this.#mask = (1 << this.#memory.log2Of(table)) - 1;
    return this.#probe(hashCode, (hashCode >>> 2) & this.#mask);
  }

  /** Returns the next entry with this hash code after the one at `at`, or -1. */
  next(hashCode: number, at: number): number {
    return this.#probe(hashCode, ((at - this.#base) / ENTRY_WORDS + 1) & this.#mask);
  }

  #probe(hashCode: number, from: number): number {
    const { words } = this;
    const base = this.#base;
    const mask = this.#mask;
    for (let i = from; ; i = (i + 1) & mask) {
      const at = base + i * ENTRY_WORDS;
      const word = words[at] as number;
      if (word === 0) return -1;
      if ((word & ~2) === hashCode) return at;
    }
  }

  /** Adds an entry, even if the hash code is already present, and returns its offset in `words`. */
  add(partition: number, hashCode: number): number {
    this.seek(partition, hashCode);
    while (this.#mask === 0 || this.#mustGrow()) {
      this.#grow(partition, hashCode);
      this.seek(partition, hashCode);
    }
    this.size += 1;
    (this.words as Int32Array)[this.#base] = (this.words[this.#base] as number) + 4;
    return insert(this.words, this.#base, this.#mask, hashCode);
  }

  /**
   * All tables fill at about the same rate. At the memory's limit they accept a higher load, because otherwise a few more
   * cached rows could double them all.
   */
  #mustGrow(): boolean {
    const capacity = this.#mask + 1;
    const count = this.#count();
    return count >= (capacity * 3) >> 2 && (!this.#memory.isFull || count >= (capacity * 7) >> 3);
  }

  /**
   * Entry 0 of a table is a header with the number of used entries, including itself. The number is shifted left by 2,
   * so that probing takes it neither for an empty entry nor for a hash code.
   */
  #count(): number {
    return (this.words[this.#base] as number) >> 2;
  }

  /**
   * Removes the entry that `seek` or `next` found. Later entries move up (backward-shift deletion), so there are no
   * tombstones. A table is freed with its last entry.
   */
  remove(partition: number, found: number): void {
    const { words } = this;
    const hashCode = words[found] as number;
    const base = this.#base;
    const mask = this.#mask;
    this.size -= 1;
    words[base] = (words[base] as number) - 4;
    if (words[base] === NO_ENTRIES) {
      this.#memory.release(this.tableOf(partition, hashCode));
      return this.#setTable(partition, hashCode, 0);
    }
    let hole = (found - base) / ENTRY_WORDS;
    for (let i = (hole + 1) & mask; ; i = (i + 1) & mask) {
      const from = base + i * ENTRY_WORDS;
      const word = words[from] as number;
      if (word === 0) break;
      if (i === 0 || ((i - (word >>> 2)) & mask) < ((i - hole) & mask)) continue;
      const to = base + hole * ENTRY_WORDS;
      words[to] = word;
      words[to + 1] = words[from + 1] as number;
      hole = i;
    }
    words.fill(0, base + hole * ENTRY_WORDS, base + (hole + 1) * ENTRY_WORDS);
    if (this.#count() > ((mask + 1) * 3) >> 4) return;
    const old = this.tableOf(partition, hashCode);
    this.#resize(partition, hashCode, old, this.#memory.log2Of(old) - 1);
  }

  /**
   * Replaces the value of each entry of a partition with the result of `update`, or removes the entry if that is 0.
   * Returns the number of visited entries.
   */
  updateAll(partition: number, update: (hashCode: number, value: number) => number): number {
    const root = this.#roots[partition >>> 8]?.[partition & 0xff] ?? 0;
    if (root === 0) return 0;
    let visited = 0;
    const removed: number[] = [];
    for (const table of root > 0 ? [root] : new Set((this.#directories[~root] as Directory).tables)) {
      if (table === 0) continue;
      const words = this.#memory.words(table);
      const end = (table & 0xffff) + (ENTRY_WORDS << this.#memory.log2Of(table));
      for (let at = (table & 0xffff) + ENTRY_WORDS; at < end; at += ENTRY_WORDS) {
        const hashCode = (words[at] as number) & ~2;
        if (hashCode === 0) continue;
        visited += 1;
        words[at + 1] = update(hashCode, words[at + 1] as number);
        if (words[at + 1] === 0) removed.push(hashCode);
      }
    }
    // A removal moves other entries, so it cannot be part of the loop above.
    for (const hashCode of removed) {
      let at = this.seek(partition, hashCode);
      while (this.words[at + 1] !== 0) at = this.next(hashCode, at);
      this.remove(partition, at);
    }
    return visited;
  }

  /** Frees all tables. */
  clear(): void {
    for (const roots of this.#roots) {
      if (roots === undefined) continue;
      for (const root of roots) if (root > 0) this.#memory.release(root);
    }
    for (const { tables } of this.#directories) {
      for (const table of new Set(tables)) if (table !== 0) this.#memory.release(table);
    }
    this.#roots.fill(undefined);
    this.#directories.length = 0;
    this.#mask = 0;
    this.size = 0;
  }

  #grow(partition: number, hashCode: number): void {
    const memory = this.#memory;
    const old = this.tableOf(partition, hashCode);
    const log2 = old === 0 ? LOG2_MIN - 1 : memory.log2Of(old);
    if (log2 < LOG2_MAX) return this.#resize(partition, hashCode, old, log2 + 1);
    this.#split(this.#directoryOf(partition, old), old, hashCode);
    memory.release(old);
  }

  #resize(partition: number, hashCode: number, old: number, log2: number): void {
    const table = this.#newTable(log2);
    this.#setTable(partition, hashCode, table);
    if (old === 0) return;
    this.#move(old, table, table, 0);
    this.#memory.release(old);
  }

  #newTable(log2: number): number {
    const table = this.#memory.allocate(log2);
    this.#memory.words(table)[table & 0xffff] = NO_ENTRIES;
    return table;
  }

  /** Returns the table for a hash code, or 0 if there is none. */
  tableOf(partition: number, hashCode: number): number {
    const roots = this.#roots[partition >>> 8];
    const root = roots === undefined ? 0 : (roots[partition & 0xff] as number);
    if (root >= 0) return root;
    const { tables, shift } = this.#directories[~root] as Directory;
    return tables[hashCode >>> shift] as number;
  }

  #setTable(partition: number, hashCode: number, table: number): void {
    let roots = this.#roots[partition >>> 8];
    if (roots === undefined) {
      roots = new Int32Array(ROOTS_PER_ARRAY);
      this.#roots[partition >>> 8] = roots;
    }
    const root = roots[partition & 0xff] as number;
    if (root >= 0) roots[partition & 0xff] = table;
    else {
      const directory = this.#directories[~root] as Directory;
      const { from, to } = directoryRangeOf(directory, hashCode);
      directory.tables.fill(table, from, to);
    }
  }

  /** Returns the partition's directory. If there is none, this creates one for `table`, the partition's only table. */
  #directoryOf(partition: number, table: number): Directory {
    const roots = this.#roots[partition >>> 8] as Int32Array;
    const root = roots[partition & 0xff] as number;
    if (root < 0) return this.#directories[~root] as Directory;
    const directory = { shift: 31, tables: Int32Array.of(table, table), depths: new Uint8Array(2) };
    roots[partition & 0xff] = ~(this.#directories.push(directory) - 1);
    return directory;
  }

  /** Splits a full table by the next bit of the hash codes, and doubles the directory if necessary. */
  #split(directory: Directory, old: number, hashCode: number): void {
    const depth = directory.depths[hashCode >>> directory.shift] as number;
    if (32 - directory.shift === depth) {
      const { tables, depths } = directory;
      directory.shift -= 1;
      directory.tables = Int32Array.from({ length: tables.length * 2 }, (_, at) => tables[at >> 1] as number);
      directory.depths = Uint8Array.from({ length: tables.length * 2 }, (_, at) => depths[at >> 1] as number);
    }
    const [zero, one] = [this.#newTable(LOG2_MAX), this.#newTable(LOG2_MAX)];
    this.#move(old, zero, one, 31 - depth);
    const { from, to } = directoryRangeOf(directory, hashCode);
    const middle = (from + to) / 2;
    directory.tables.fill(zero, from, middle);
    directory.tables.fill(one, middle, to);
    directory.depths.fill(depth + 1, from, to);
  }

  /** Moves all entries of `old` to `zero` or `one`, depending on the given bit of their hash code. */
  #move(old: number, zero: number, one: number, bit: number): void {
    const from = this.#memory.words(old);
    const start = old & 0xffff;
    const end = start + (ENTRY_WORDS << this.#memory.log2Of(old));
    for (let at = start + ENTRY_WORDS; at < end; at += ENTRY_WORDS) {
      const word = from[at] as number;
      if (word === 0) continue;
      const table = ((word >>> bit) & 1) === 0 ? zero : one;
      const words = this.#memory.words(table);
      const base = table & 0xffff;
      words[base] = (words[base] as number) + 4;
      const to = insert(words, base, (1 << this.#memory.log2Of(table)) - 1, word);
      words[to + 1] = from[at + 1] as number;
    }
  }
}

/** Returns the range of directory elements that point to the table of this hash code. */
function directoryRangeOf(
  { shift, depths }: Directory,
  hashCode: number,
): { readonly from: number; readonly to: number } {
  const at = hashCode >>> shift;
  const count = 2 ** (32 - shift - (depths[at] as number));
  const from = at - (at % count);
  return { from, to: from + count };
}

function insert(words: Int32Array, base: number, mask: number, hashCode: number): number {
  let i = (hashCode >>> 2) & mask;
  while (words[base + i * ENTRY_WORDS] !== 0) i = (i + 1) & mask;
  const at = base + i * ENTRY_WORDS;
  words[at] = hashCode;
  return at;
}
