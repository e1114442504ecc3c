import { SLOT_COUNT, type Slot, slot as toSlot } from "./ids.ts";

/**
 * Every command is accompanied by the hash slot of its first key. The bits above the hash slot hold a flag and the
 * database number, and are all zero for most commands.
 */

/** Flags a command whose keys may be in any slots of the shard. The slot of each key is then computed from the key. */
const MULTI_SLOT_FLAG: number = SLOT_COUNT;
/** The bit position of the database number. */
const DATABASE_SHIFT = 15;
/** The number of databases, which is the default of Redis. */
export const DATABASES = 16;

/** Returns the slot with the `MULTI_SLOT_FLAG` flag set. */
export const withMultiSlotFlag = (slot: Slot): Slot => toSlot(slot | MULTI_SLOT_FLAG);

export const hasMultiSlotFlag = (slot: Slot): boolean => (slot & MULTI_SLOT_FLAG) !== 0;

/** Returns the plain hash slot (0 to 16383), without the flag and the database number. */
export const hashSlotOf = (slot: Slot): Slot => toSlot(slot & (SLOT_COUNT - 1));

export const databaseOf = (slot: Slot): number => slot >>> DATABASE_SHIFT;

/** Returns the slot with its database number replaced. */
export const withDatabaseNumber = (database: number, slot: Slot): Slot =>
  toSlot((database << DATABASE_SHIFT) | (slot & (2 * SLOT_COUNT - 1)));

/** Hash slots. Both bounds are inclusive, as in Redis. */
export interface SlotRange {
  readonly from: number;
  readonly to: number;
}

export const isInRange = ({ from, to }: SlotRange, slot: Slot): boolean =>
  hashSlotOf(slot) >= from && hashSlotOf(slot) <= to;
