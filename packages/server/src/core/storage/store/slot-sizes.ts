import { type PrefixId, SLOT_COUNT, type Slot, type SlotRange } from "../../base/index.ts";
import type { Engine, KeyBounds } from "../../env/index.ts";
import { KEY_HEADER_BYTES, PAGE_SLOT_OFFSET, RowClass, rowKey } from "./engine-format.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";
import { DELETED, keyBytesAt, kindIn, slotIn, Word } from "./rows/row-layout.ts";
import type { Keyspace, KeyspaceSlots, SlotSizeEstimator } from "./types.ts";

/** The key ranges in one request to the engine, which serves no reads while it works on it. */
const RANGES_AT_ONCE = 256;
/** What the engine stores per row besides the key and the payload. */
const ROW_OVERHEAD_BYTES = KEY_HEADER_BYTES + 22;

/** A range of slots, and the bytes that have been found in it. */
interface Measured extends SlotRange {
  bytes: number;
}

/** A database, and the ranges that were requested for its keyspace. */
interface DatabaseRanges {
  readonly database: MemoryDatabase;
  readonly ranges: readonly Measured[];
}

/** Ranges to look up in one section of the engine: either the keys or the pages of one database. */
interface Section {
  readonly prefix: PrefixId;
  /** What the engine's keys add to the slot: 0 for keys, and PAGE_SLOT_OFFSET for pages. */
  readonly slotOffset: number;
  readonly ranges: readonly Measured[];
}

/**
 * Estimates the bytes in ranges of slots, over all databases. It adds the unflushed rows to the engine's estimate. That
 * takes a pass over the memtable, so the requests that arrive during one measurement share the next one.
 */
export class SlotSizes implements SlotSizeEstimator {
  readonly #engine: Pick<Engine, "rangeSizes">;
  readonly #rows: MemoryRows;
  readonly #keyspaces: () => readonly MemoryKeyspace[];
  readonly #waiting: { readonly ranges: readonly KeyspaceSlots[]; readonly done: (bytes: number[]) => void }[] = [];
  #isRunning = false;

  constructor(engine: Pick<Engine, "rangeSizes">, rows: MemoryRows, keyspaces: () => readonly MemoryKeyspace[]) {
    this.#engine = engine;
    this.#rows = rows;
    this.#keyspaces = keyspaces;
  }

  measure(ranges: readonly KeyspaceSlots[], done: (bytes: number[]) => void): void {
    this.#waiting.push({ ranges, done });
    if (!this.#isRunning) this.#run();
  }

  #run(): void {
    const requests = this.#waiting.splice(0);
    this.#isRunning = requests.length > 0;
    if (!this.#isRunning) return;
    const byKeyspace = new Map<Keyspace, Measured[]>(this.#keyspaces().map((keyspace) => [keyspace, []]));
    const results = requests.map(({ ranges, done }) => {
      const measured = ranges.map(({ keyspace, from, to }) => {
        const range = { from, to, bytes: 0 };
        byKeyspace.get(keyspace)?.push(range);
        return range;
      });
      return { measured, done };
    });
    const databases = this.#keyspaces().flatMap((keyspace) => {
      const ranges = byKeyspace.get(keyspace) as Measured[];
      return ranges.length === 0 ? [] : keyspace.databases.all.map((database) => ({ database, ranges }));
    });
    this.#addUnflushed(databases);
    const sections = databases.flatMap(({ database: { prefix }, ranges }) =>
      [0, PAGE_SLOT_OFFSET].map((slotOffset) => ({ prefix, slotOffset, ranges })),
    );
    this.#skipEmpty(sections, (remaining) =>
      this.#addStored(remaining, () => {
        for (const { measured, done } of results) done(measured.map(({ bytes }) => bytes));
        this.#run();
      }),
    );
  }

  #addUnflushed(databases: readonly DatabaseRanges[]): void {
    const bytesBySlot = new Map<KeyIndex, Map<number, number>>();
    for (const { database } of databases) {
      const slots = new Map<number, number>();
      bytesBySlot.set(database.keyIndex, slots).set(database.pageIndex, slots);
    }
    this.#rows.eachUnflushed((keyIndex, { words }, at) => {
      const flags = words[at + Word.flags] as number;
      const slots = bytesBySlot.get(keyIndex);
      if (slots === undefined || kindIn(flags) === DELETED) return;
      const bytes = ROW_OVERHEAD_BYTES + keyBytesAt(words, at) + (words[at + Word.length] as number);
      slots.set(slotIn(flags), (slots.get(slotIn(flags)) ?? 0) + bytes);
    });
    for (const { database, ranges } of databases) {
      const slots = bytesBySlot.get(database.keyIndex) as Map<number, number>;
      if (slots.size === 0) continue;
      for (const range of ranges) {
        for (let slot = range.from; slot <= range.to; slot += 1) range.bytes += slots.get(slot) ?? 0;
      }
    }
  }

  /**
   * Many sections are empty: a database with small values has no pages. For a section with many ranges, one lookup over
   * all of them therefore decides whether they are looked up one by one. `done` gets the sections that remain.
   */
  #skipEmpty(sections: readonly Section[], done: (remaining: readonly Section[]) => void): void {
    const spans = new Map<Section, Measured>();
    for (const section of sections) {
      if (section.ranges.length > RANGES_AT_ONCE) spans.set(section, spanOf(section.ranges));
    }
    if (spans.size === 0) return done(sections);
    this.#addStored(
      Array.from(spans, ([section, span]) => ({ ...section, ranges: [span] })),
      () => done(sections.filter((section) => spans.get(section)?.bytes !== 0)),
    );
  }

  /** Adds the engine's estimate to each range. */
  #addStored(sections: readonly Section[], done: () => void): void {
    const lookups = lookupsOf(sections);
    const askEngine = (): void => {
      const asked: Lookup[] = [];
      while (asked.length < RANGES_AT_ONCE) {
        const { value } = lookups.next();
        if (value === undefined) break;
        asked.push(value);
      }
      this.#engine.rangeSizes(asked, (sizes) => {
        for (const [at, { range }] of asked.entries()) range.bytes += sizes[at] as number;
        if (asked.length === RANGES_AT_ONCE) askEngine();
        else done();
      });
    };
    askEngine();
  }
}

/** Returns the smallest range that contains all the given ones. */
function spanOf(ranges: readonly SlotRange[]): Measured {
  return {
    from: ranges.reduce((first, { from }) => Math.min(first, from), SLOT_COUNT),
    to: ranges.reduce((last, { to }) => Math.max(last, to), 0),
    bytes: 0,
  };
}

/** The engine's keys that bound a range in one section. */
interface Lookup extends KeyBounds {
  readonly range: Measured;
}

function* lookupsOf(sections: readonly Section[]): Generator<Lookup, undefined> {
  for (const { prefix, slotOffset, ranges } of sections) {
    const startOf = (slot: number): Uint8Array => rowKey(prefix, (slot + slotOffset) as Slot, RowClass.primary, "");
    for (const range of ranges) yield { range, from: startOf(range.from), to: startOf(range.to + 1) };
  }
}
