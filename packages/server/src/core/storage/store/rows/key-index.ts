import { type PrefixId, SLOT_COUNT } from "../../../base/index.ts";
import { KeyTable } from "./key-table.ts";
import type { TableMemory } from "./table-memory.ts";

const NOT_DROPPED: number = Number.MAX_SAFE_INTEGER;

/**
 * The index of all keys in one generation of a database, including the keys whose rows are only in the engine. A second
 * index of the same kind holds the generation's B+tree pages.
 */
export class KeyIndex {
  /** Each row in memory refers to its index by this number. */
  readonly number: number;
  /** The id under which the engine stores the rows. */
  readonly prefix: PrefixId;
  /** True if the rows are B+tree pages rather than keys. */
  readonly hasPages: boolean;
  readonly table: KeyTable;
  /** The index is complete for all slots below this one, so a key of those slots that it lacks does not exist. */
  completeBelowSlot: number;
  /** True while the index is loaded from the engine. Deleted keys need a tombstone until the scan has passed them. */
  isLoading = false;
  /** True if keys were left out because of the size limit. */
  hasOmittedKeys = false;
  /** The flush number at which the generation was cleared or dropped. Its rows are garbage from that flush on. */
  droppedInFlush: number = NOT_DROPPED;

  /** Pass `known` if the engine has no rows under this id, which makes the empty index complete. */
  constructor(number: number, prefix: PrefixId, memory: TableMemory, isComplete: boolean, hasPages: boolean) {
    this.number = number;
    this.prefix = prefix;
    this.hasPages = hasPages;
    this.table = new KeyTable(memory);
    this.completeBelowSlot = isComplete ? SLOT_COUNT : 0;
  }

  get dropped(): boolean {
    return this.droppedInFlush !== NOT_DROPPED;
  }

  /**
   * Records that a key of the engine was left out. This also cancels a running scan, which could not complete the
   * index.
   */
  markIncomplete(): void {
    this.completeBelowSlot = 0;
    this.isLoading = false;
    this.hasOmittedKeys = true;
  }
}
