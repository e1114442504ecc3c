import type { Slot } from "../../base/index.ts";
import type { Engine, KeyBounds } from "../../env/index.ts";
import { KEY_HEADER_BYTES, PAGE_SLOT_OFFSET, RowClass, rowKey } from "./engine-format.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { KeyIndex } from "./rows/key-index.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";
import { DELETED, keyBytesAt, kindIn, slotIn, Word } from "./rows/row-layout.ts";
import type { KeyspaceSlots, SlotSizeEstimator } from "./types.ts";

/** The key ranges in one request to the engine, which serves no reads while it works on it. */
const RANGES_AT_ONCE = 256;
/** What the engine stores per row besides the key and the payload. */
const ROW_OVERHEAD_BYTES = KEY_HEADER_BYTES + 22;

/** One range of a request, and the bytes that have been found in it. */
interface Measured extends KeyspaceSlots {
  bytes: number;
}

/**
 * Estimates the bytes in ranges of slots, over all databases. It adds the unflushed rows to the engine's estimate. That
 * takes a pass over the memtable, so the requests that arrive during one measurement share the next one.
 */
export class SlotSizes implements SlotSizeEstimator {
  readonly #engine: Pick<Engine, "rangeSizes">;
  readonly #rows: MemoryRows;
  readonly #keyspaces: () => readonly MemoryKeyspace[];
  readonly #waiting: { readonly ranges: readonly Measured[]; readonly done: (bytes: number[]) => void }[] = [];
  #isRunning = false;

  constructor(engine: Pick<Engine, "rangeSizes">, rows: MemoryRows, keyspaces: () => readonly MemoryKeyspace[]) {
    this.#engine = engine;
    this.#rows = rows;
    this.#keyspaces = keyspaces;
  }

  measure(ranges: readonly KeyspaceSlots[], done: (bytes: number[]) => void): void {
    this.#waiting.push({ ranges: ranges.map((range) => ({ ...range, bytes: 0 })), done });
    if (!this.#isRunning) this.#run();
  }

  #run(): void {
    const requests = this.#waiting.splice(0);
    this.#isRunning = requests.length > 0;
    if (!this.#isRunning) return;
    const ranges = requests.flatMap((request) => request.ranges);
    this.#addUnflushed(ranges);
    this.#addStored(ranges, 0, () => {
      for (const request of requests) request.done(request.ranges.map(({ bytes }) => bytes));
      this.#run();
    });
  }

  #databasesOf({ keyspace }: KeyspaceSlots): readonly MemoryDatabase[] {
    return this.#keyspaces().find((live) => live === keyspace)?.databases.all ?? [];
  }

  #addUnflushed(ranges: readonly Measured[]): void {
    const bySlot = new Map<KeyIndex, Map<number, number>>();
    this.#rows.eachUnflushed((keyIndex, { words }, at) => {
      const flags = words[at + Word.flags] as number;
      if (kindIn(flags) === DELETED) return;
      let slots = bySlot.get(keyIndex);
      if (slots === undefined) {
        slots = new Map();
        bySlot.set(keyIndex, slots);
      }
      const bytes = ROW_OVERHEAD_BYTES + keyBytesAt(words, at) + (words[at + Word.length] as number);
      slots.set(slotIn(flags), (slots.get(slotIn(flags)) ?? 0) + bytes);
    });
    for (const range of ranges) {
      for (const { keyIndex, pageIndex } of this.#databasesOf(range)) {
        for (const slots of [bySlot.get(keyIndex), bySlot.get(pageIndex)]) {
          if (slots === undefined) continue;
          for (let slot = range.from; slot <= range.to; slot += 1) range.bytes += slots.get(slot) ?? 0;
        }
      }
    }
  }

  #addStored(ranges: readonly Measured[], first: number, done: () => void): void {
    const asked: (KeyBounds & { readonly range: Measured })[] = [];
    let next = first;
    for (; next < ranges.length && asked.length < RANGES_AT_ONCE; next += 1) {
      const range = ranges[next] as Measured;
      for (const { prefix } of this.#databasesOf(range)) {
        const start = (slot: number): Uint8Array => rowKey(prefix, slot as Slot, RowClass.primary, "");
        for (const offset of [0, PAGE_SLOT_OFFSET]) {
          asked.push({ range, from: start(range.from + offset), to: start(range.to + 1 + offset) });
        }
      }
    }
    this.#engine.rangeSizes(asked, (sizes) => {
      for (const [at, { range }] of asked.entries()) range.bytes += sizes[at] as number;
      if (next < ranges.length) this.#addStored(ranges, next, done);
      else done();
    });
  }
}
