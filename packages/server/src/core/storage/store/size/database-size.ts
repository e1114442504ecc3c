import { ByteReader, ByteWriter, SLOT_COUNT, type SlotRange } from "../../../base/index.ts";

/** Roughly what the engine stores for a row besides its name and payload. The stored sizes depend on this number. */
const ROW_BYTES = 32;

/** What a key or a page adds to the size of the data. */
export const logicalBytesOf = (nameLength: number, payloadLength: number): number =>
  ROW_BYTES + nameLength + payloadLength;

/** A shard has only some of the slots, so their counters are allocated in blocks. */
const BLOCK_BITS = 7;
const BLOCK_SLOTS = 1 << BLOCK_BITS;

/** The first byte of a system row with valid counts. Each entry after it is a slot (u16) and its bytes (u64). */
const IS_COUNTED = 1;
const ENTRY_BYTES = 10;

/**
 * - `counted`: the counters include every row.
 * - `counting`: they include all changes, but only a part of the rows that existed when the count began.
 * - `unknown`: they mean nothing.
 */
export type SizeState = "counted" | "counting" | "unknown";

/** The logical bytes in each slot of one database. */
export class DatabaseSize {
  state: SizeState;
  total = 0;
  /** The database's system row is outdated. */
  isDirty = true;
  /** The slots that still include replaced rows, with the number of those rows (see `ReplacedRows`). */
  readonly pendingSlots: Map<number, number> = new Map();
  readonly #blocks: (Float64Array | undefined)[] = new Array<undefined>(SLOT_COUNT / BLOCK_SLOTS).fill(undefined);

  constructor(state: SizeState) {
    this.state = state;
  }

  add(slot: number, bytes: number): void {
    this.isDirty = true;
    // Many writes keep the length of their row, and the slot's counter is rarely in the CPU cache.
    if (bytes === 0) return;
    const block = this.#blocks[slot >> BLOCK_BITS] ?? this.#addBlock(slot);
    const at = slot & (BLOCK_SLOTS - 1);
    block[at] = (block[at] as number) + bytes;
    this.total += bytes;
  }

  #addBlock(slot: number): Float64Array {
    const block = new Float64Array(BLOCK_SLOTS);
    this.#blocks[slot >> BLOCK_BITS] = block;
    return block;
  }

  bytesIn({ from, to }: SlotRange): number {
    let bytes = 0;
    for (let slot = from; slot <= to; slot += 1)
      bytes += this.#blocks[slot >> BLOCK_BITS]?.[slot & (BLOCK_SLOTS - 1)] ?? 0;
    return bytes;
  }

  invalidate(): void {
    this.state = "unknown";
    this.isDirty = true;
  }

  encode(): Uint8Array {
    // Only corruption can make a count negative. The database is then counted again.
    if (this.state === "counted" && this.#blocks.some((block) => block?.some((bytes) => bytes < 0))) this.invalidate();
    if (this.state !== "counted") return Uint8Array.of(0);
    const out = new ByteWriter();
    out.u8(IS_COUNTED);
    for (const [number, block] of this.#blocks.entries()) {
      for (let at = 0; block !== undefined && at < BLOCK_SLOTS; at += 1) {
        if (block[at] === 0) continue;
        out.u16(number * BLOCK_SLOTS + at);
        out.u64(block[at] as number);
      }
    }
    return out.copy();
  }

  static decode(row: Uint8Array | undefined): DatabaseSize {
    if (row?.[0] !== IS_COUNTED) return new DatabaseSize("unknown");
    const size = new DatabaseSize("counted");
    for (const input = new ByteReader(row.subarray(1)); input.remaining > 0; ) size.add(input.u16(), input.u64());
    size.isDirty = false;
    return size;
  }
}

export function invalidateRow(row: Uint8Array): void {
  row[0] = 0;
}

/** Corrects a result of `DatabaseSize.encode` in place. */
export function subtractInRow(row: Uint8Array, slot: number, bytes: number): void {
  const view = new DataView(row.buffer, row.byteOffset + 1, row.length - 1);
  for (let [low, high] = [0, view.byteLength / ENTRY_BYTES]; low < high; ) {
    const middle = (low + high) >> 1;
    const at = middle * ENTRY_BYTES;
    const found = view.getUint16(at, true);
    if (found < slot) low = middle + 1;
    else if (found > slot) high = middle;
    else {
      const rest = view.getBigUint64(at + 2, true) - BigInt(bytes);
      if (rest < 0n) break;
      return view.setBigUint64(at + 2, rest, true);
    }
  }
  invalidateRow(row);
}
