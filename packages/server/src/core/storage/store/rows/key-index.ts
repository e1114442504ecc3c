import { type KeyspaceId, SLOT_COUNT } from "../../../base/index.ts";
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
  readonly keyspaceId: KeyspaceId;
  /** True if the rows are B+tree pages rather than keys. */
  readonly hasPages: boolean;
  readonly table: KeyTable;
  /** The index is complete for all slots below this one, so a key of those slots that it lacks does not exist. */
  knownBelow: number;
  /** True while the index is loaded from the engine. Deleted keys need a tombstone until the scan has passed them. */
  scanning = false;
  /** True if keys were left out because of the size limit. */
  incomplete = false;
  /** The flush number at which the generation was cleared or dropped. Its rows are garbage from that flush on. */
  droppedIn: number = NOT_DROPPED;

  /** Pass `known` if the engine has no rows under this id, which makes the empty index complete. */
  constructor(number: number, keyspaceId: KeyspaceId, memory: TableMemory, known: boolean, hasPages: boolean) {
    this.number = number;
    this.keyspaceId = keyspaceId;
    this.hasPages = hasPages;
    this.table = new KeyTable(memory);
    this.knownBelow = known ? SLOT_COUNT : 0;
  }

  get dropped(): boolean {
    return this.droppedIn !== NOT_DROPPED;
  }

  /**
   * Records that a key of the engine was left out. This also cancels a running scan, which could not complete the
   * index.
   */
  markIncomplete(): void {
    this.knownBelow = 0;
    this.scanning = false;
    this.incomplete = true;
  }
}
