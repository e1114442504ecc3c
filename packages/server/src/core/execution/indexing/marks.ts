import { assert, ByteReader, ByteWriter, concatBytes, type Slot } from "../../base/index.ts";
import { BytesTable, hashOf, IntegerList } from "../../segments/index.ts";
import type { IndexRoot } from "../../storage/store/index.ts";

/** A row of the journal is named by this and its position in the journal. */
const JOURNAL_ROW = "journal:";
const JOURNAL_ROW_BYTES_MAX: number = 512 * 1024;
/** This is added to the slot of a key that may have a live document. */
const MAY_BE_INDEXED: number = 1 << 16;

/** The cost of indexing a document of a few hundred bytes. A larger one weighs as much as several marks. */
const SMALL_DOCUMENT_COST = 4_096;
const AVERAGED_DOCUMENTS = 32;

/** A set of changed keys. */
export class MarkedKeys {
  readonly keys: BytesTable = new BytesTable();
  readonly slots: IntegerList = new IntegerList();
  /** A scan has run since the first of the keys was marked, and may have indexed any of them. */
  overlapsScan = false;

  slotAt(index: number): Slot {
    return (this.slots.at(index) % MAY_BE_INDEXED) as Slot;
  }

  mayBeIndexed(index: number): boolean {
    return this.overlapsScan || this.slots.at(index) >= MAY_BE_INDEXED;
  }
}

/** A point in the series of all marks. */
export interface JournalPosition {
  readonly bytes: number;
  readonly marks: number;
}

/**
 * The keys that have changed since the index last read them. Each mark is also appended to the *journal*, which flushes
 * store until segments on disk have its key. An entry of the journal has the u16 slot, the u16 length and the key.
 */
export class Marks {
  /** The keys that the next round will read. */
  open: MarkedKeys = new MarkedKeys();
  /** The keys of the running round. */
  #taken: MarkedKeys | undefined;
  readonly #seed: number;
  #count = 0;
  #averageCost = 0;
  /** The end of the journal that no flush has stored, and its position. */
  #unstored: ByteWriter = new ByteWriter(0);
  #unstoredFrom = 0;
  /** The positions [from, to) of the journal's rows. */
  #rows: (readonly [from: number, to: number])[] = [];

  constructor(seed: number) {
    this.#seed = seed;
  }

  get size(): number {
    return this.open.keys.size;
  }

  /** The size, weighted by the cost of the latest documents. One mark weighs at most `weightMax`. */
  weightOf(weightMax: number): number {
    return this.size * Math.min(Math.max(1, this.#averageCost / SMALL_DOCUMENT_COST), weightMax);
  }

  /** Call this with the cost of each key that a round has indexed. */
  onIndexed(cost: number): void {
    this.#averageCost += (cost - this.#averageCost) / AVERAGED_DOCUMENTS;
  }

  get end(): JournalPosition {
    return { bytes: this.#unstoredFrom + this.#unstored.length, marks: this.#count };
  }

  /**
   * `existed` is false if the key had no row before this change. It then has no document, because its deletion was
   * marked, unless the running round has read the key after that. Such a key needs no lookup in the segments.
   */
  add(slot: Slot, key: Uint8Array, existed: boolean): void {
    if (!this.#addToSet(slot, key, existed)) return;
    this.#unstored.u16(slot);
    this.#unstored.u16(key.length);
    this.#unstored.bytes(key);
  }

  #addToSet(slot: Slot, key: Uint8Array, existed: boolean): boolean {
    const { keys, slots } = this.open;
    const hash = hashOf(this.#seed, key, 0, key.length);
    if (keys.add(hash, key, 0, key.length) < slots.length) return false;
    const mayBeIndexed = existed || this.#taken?.keys.has(hash, key, 0, key.length) === true;
    slots.push(mayBeIndexed ? slot + MAY_BE_INDEXED : slot);
    this.#count += 1;
    return true;
  }

  /** The caller must read each key later, and then call `endRound`. */
  beginRound(): MarkedKeys {
    assert(this.#taken === undefined, "an index runs one round at a time");
    this.#taken = this.open;
    this.open = new MarkedKeys();
    return this.#taken;
  }

  endRound(): void {
    this.#taken = undefined;
  }

  /** Segments on disk have all keys that were marked before this position. */
  forgetBefore({ bytes }: JournalPosition): void {
    if (bytes <= this.#unstoredFrom) return;
    assert(bytes <= this.end.bytes, "segments cover only keys that have been marked");
    const rest = this.#unstored.view(bytes - this.#unstoredFrom);
    this.#unstored = new ByteWriter(rest.length);
    this.#unstored.bytes(rest);
    this.#unstoredFrom = bytes;
  }

  /** Makes the root have the journal from the position `from` on. */
  store(root: IndexRoot, from: number): void {
    for (const [start, end] of this.#rows) if (end <= from) root.delete(JOURNAL_ROW + start);
    this.#rows = this.#rows.filter(([, end]) => end > from);
    for (let at = 0; at < this.#unstored.length; at += JOURNAL_ROW_BYTES_MAX) {
      const bytes = this.#unstored.view(at, Math.min(this.#unstored.length, at + JOURNAL_ROW_BYTES_MAX));
      root.put(JOURNAL_ROW + (this.#unstoredFrom + at), bytes);
      this.#rows.push([this.#unstoredFrom + at, this.#unstoredFrom + at + bytes.length]);
    }
    this.#unstoredFrom += this.#unstored.length;
    if (this.#unstored.length > 0) this.#unstored = new ByteWriter(0);
  }

  /** Marks the keys of a stored journal, which `store` has written with the same `from`. */
  load(rows: ReadonlyMap<string, Uint8Array>, from: number): void {
    const stored = [...rows]
      .filter(([name]) => name.startsWith(JOURNAL_ROW))
      .map(([name, bytes]) => ({ start: Number(name.slice(JOURNAL_ROW.length)), bytes }))
      .sort((one, other) => one.start - other.start);
    this.#rows = stored.map(({ start, bytes }) => [start, start + bytes.length]);
    const first = stored[0]?.start ?? from;
    const journal = concatBytes(stored.map(({ bytes }) => bytes));
    this.#unstoredFrom = this.#rows.at(-1)?.[1] ?? from;
    assert(first <= from && first + journal.length === this.#unstoredFrom, "the journal of an index has no gap");
    for (const input = new ByteReader(journal, from - first); input.remaining > 0; )
      this.#addToSet(input.u16() as Slot, input.take(input.u16()), true);
  }
}
