import { SLOT_COUNT, type SpaceId } from "../../base/index.ts";
import { KeyTable } from "./key-table.ts";
import type { TableMemory } from "./table-memory.ts";

export const NOT_DROPPED: number = Number.MAX_SAFE_INTEGER;

/** The keys of one generation of a space: those in memory, and those that only the engine has. */
export class KeyIndex {
  /** Stands in its rows. */
  readonly number: number;
  /** Under which its rows lie in the engine. */
  readonly keyspaceId: SpaceId;
  /** Its rows are pages of values, not keys. */
  readonly hasPages: boolean;
  readonly table: KeyTable;
  /** In slots below this one every key that the engine has is in the table, so one that is not there does not exist. */
  knownBelow: number;
  /** The engine's keys are being read: what was deleted meanwhile must be remembered until they have been passed. */
  scanning = false;
  /** Keys that the engine has were left out of the table, which had no room. */
  incomplete = false;
  /** The generation in which the space went, or was cleared: its rows are nobody's from then on. */
  droppedIn: number = NOT_DROPPED;

  /** `known`: the engine has no row of it yet. */
  constructor(number: number, keyspaceId: SpaceId, memory: TableMemory, known: boolean, hasPages: boolean) {
    this.number = number;
    this.keyspaceId = keyspaceId;
    this.hasPages = hasPages;
    this.table = new KeyTable(memory);
    this.knownBelow = known ? SLOT_COUNT : 0;
  }

  get dropped(): boolean {
    return this.droppedIn !== NOT_DROPPED;
  }

  /** A key that the engine has is not in the table: no scan that began before can say any more that all are there. */
  markIncomplete(): void {
    this.knownBelow = 0;
    this.scanning = false;
    this.incomplete = true;
  }
}
