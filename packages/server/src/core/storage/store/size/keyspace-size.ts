import { isInRange, type Slot, type SlotRange } from "../../../base/index.ts";
import type { SystemRows } from "../system-rows.ts";
import { DatabaseSize } from "./database-size.ts";

const ROW_PREFIX = "size:";

export interface MeasuredSize {
  /** It includes pages that wait for garbage collection. It is too low unless `isCounted`. */
  readonly bytes: number;
  /** The part of `bytes` that certainly belongs to existing keys. Only this part may cause evictions. */
  readonly certainBytes: number;
  readonly isCounted: boolean;
}

interface SizedDatabases {
  readonly all: readonly { readonly number: number; size: DatabaseSize }[];
}

/**
 * The logical bytes of one replica (docs/inside/store.md). Replicas learn their sizes at different times, so applying an
 * entry must not depend on them.
 */
export class KeyspaceSize {
  /** Until this is set, nothing is stored or read for the sizes, and they may become unknown. */
  isMaintained = false;
  readonly #databases: SizedDatabases;
  readonly #systemRows: SystemRows;

  constructor(databases: SizedDatabases, systemRows: SystemRows) {
    this.#databases = databases;
    this.#systemRows = systemRows;
  }

  /** Stores the sizes from now on, and has unknown ones counted. */
  maintain(): void {
    if (this.isMaintained) return;
    this.isMaintained = true;
    this.requestSave();
  }

  /** Changes a system row, so that even an idle keyspace is flushed. That flush calls `save`, which replaces the row. */
  requestSave(): void {
    for (const { number, size } of this.#databases.all)
      if (size.isDirty) this.#systemRows.put(ROW_PREFIX + number, Uint8Array.of(0));
  }

  /** The bytes in all slots, as far as they are known. */
  get bytes(): number {
    let bytes = 0;
    for (const { size } of this.#databases.all) if (size.state !== "unknown") bytes += Math.max(0, size.total);
    return bytes;
  }

  /** The number of replaced rows whose sizes are still being read. */
  get pendingRows(): number {
    let rows = 0;
    for (const { size } of this.#databases.all) for (const count of size.pendingSlots.values()) rows += count;
    return rows;
  }

  /** Leaves out the `foreign` slots. `uncertainSlotsOf` names the slots of a database that `certainBytes` leaves out. */
  measure(
    foreign: readonly SlotRange[] = [],
    uncertainSlotsOf: (database: number) => Iterable<number> | "all" = () => [],
  ): MeasuredSize {
    const result = { bytes: 0, certainBytes: 0, isCounted: true };
    for (const { number, size } of this.#databases.all) {
      result.isCounted &&= size.state === "counted";
      if (size.state === "unknown") continue;
      let bytes = foreign.reduce((rest, range) => rest - size.bytesIn(range), size.total);
      result.bytes += Math.max(0, bytes);
      const uncertain = uncertainSlotsOf(number);
      if (size.state !== "counted" || uncertain === "all") continue;
      for (const slot of new Set([...uncertain, ...size.pendingSlots.keys()]))
        if (!foreign.some((range) => isInRange(range, slot as Slot))) bytes -= size.bytesIn({ from: slot, to: slot });
      result.certainBytes += Math.max(0, bytes);
    }
    return result;
  }

  /** Call this once the system rows and all databases have been loaded, at a start or from a snapshot. */
  load(): void {
    this.isMaintained = this.#systemRows.names(ROW_PREFIX).length > 0;
    for (const database of this.#databases.all)
      database.size = DatabaseSize.decode(this.#systemRows.get(ROW_PREFIX + database.number));
  }

  /** Puts the changed sizes into the system rows for the flush that begins, and adds those rows to `saved`. */
  save(saved: Map<DatabaseSize, Uint8Array>): void {
    if (!this.isMaintained) return;
    for (const { number, size } of this.#databases.all) {
      if (!size.isDirty) continue;
      const row = size.encode();
      size.isDirty = false;
      this.#systemRows.put(ROW_PREFIX + number, row);
      saved.set(size, row);
    }
  }
}
