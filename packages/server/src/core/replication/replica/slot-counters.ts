import { SLOT_COUNT, type Slot } from "../../base/index.ts";

/** The counters of a slot are adjacent, so that an update touches one CPU cache line. */
const COMMANDS = 0;
const RECENT_COMMANDS = 1;
const BYTES_IN = 2;
const BYTES_OUT = 3;
const FIELDS = 4;

/** The buffer of updates is small enough to stay in the CPU cache. */
const BUFFERED_UPDATES_MAX = 256;

export interface SlotCounts {
  readonly commands: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

/**
 * A table with the counters of every hash slot.
 *
 * The table has 512 KiB, so a command that updated it directly would usually wait for a CPU cache miss. Updates are
 * therefore buffered, and applied in a tight loop in which the misses overlap. Every read applies them first.
 */
export class SlotCounters {
  readonly #table: Float64Array = new Float64Array(SLOT_COUNT * FIELDS);
  /** For each buffered update, the index of a byte counter in the table, and the bytes to add to it. */
  readonly #indexes: Int32Array = new Int32Array(BUFFERED_UPDATES_MAX);
  readonly #bytes: Float64Array = new Float64Array(BUFFERED_UPDATES_MAX);
  #buffered = 0;

  addRequest(slot: Slot, bytes: number): void {
    this.#buffer(slot, BYTES_IN, bytes);
  }

  addReply(slot: Slot, bytes: number): void {
    this.#buffer(slot, BYTES_OUT, bytes);
  }

  add(slot: Slot, { commands, bytesIn, bytesOut }: SlotCounts): void {
    const [table, at] = [this.#table, slot * FIELDS];
    (table[at + COMMANDS] as number) += commands;
    (table[at + RECENT_COMMANDS] as number) += commands;
    (table[at + BYTES_IN] as number) += bytesIn;
    (table[at + BYTES_OUT] as number) += bytesOut;
  }

  #buffer(slot: Slot, field: number, bytes: number): void {
    const at = this.#buffered;
    this.#indexes[at] = (slot & (SLOT_COUNT - 1)) * FIELDS + field;
    this.#bytes[at] = bytes;
    this.#buffered = at + 1;
    if (this.#buffered === BUFFERED_UPDATES_MAX) this.#applyUpdates();
  }

  #applyUpdates(): void {
    const table = this.#table;
    for (let at = 0; at < this.#buffered; at += 1) {
      const index = this.#indexes[at] as number;
      (table[index] as number) += this.#bytes[at] as number;
      if (index % FIELDS !== BYTES_IN) continue;
      (table[index - BYTES_IN + COMMANDS] as number) += 1;
      (table[index - BYTES_IN + RECENT_COMMANDS] as number) += 1;
    }
    this.#buffered = 0;
  }

  countsOf(slot: number): SlotCounts {
    return {
      commands: this.#read(slot, COMMANDS),
      bytesIn: this.#read(slot, BYTES_IN),
      bytesOut: this.#read(slot, BYTES_OUT),
    };
  }

  commandsOf(slot: number): number {
    return this.#read(slot, COMMANDS);
  }

  /** The slot's commands, each weighted by the factors of all calls of `decay` since it arrived. */
  recentCommandsOf(slot: number): number {
    return this.#read(slot, RECENT_COMMANDS);
  }

  #read(slot: number, field: number): number {
    this.#applyUpdates();
    return this.#table[slot * FIELDS + field] as number;
  }

  decay(factor: number): void {
    this.#applyUpdates();
    const table = this.#table;
    for (let at = RECENT_COMMANDS; at < table.length; at += FIELDS) {
      const recent = table[at] as number;
      if (recent > 0) table[at] = recent < 0.01 ? 0 : recent * factor;
    }
  }
}
