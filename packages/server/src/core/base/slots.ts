/**
 * A command travels with one integer of type `Slot`, which says where its keys are. That integer has three parts:
 *
 * - Bits 0 to 13 are the hash slot of the command's first key.
 * - Bit 14 is MULTI_SLOT_FLAG.
 * - The bits from 15 on are the database number (see SELECT).
 *
 * For most commands, the flag and the database number are 0, so the integer is just the hash slot.
 */

import { SLOT_COUNT, type Slot, slot as toSlot } from "./ids.ts";

/** Set if the command's keys may be in different hash slots. Each key's slot must then be computed from the key. */
const MULTI_SLOT_FLAG: number = SLOT_COUNT;
/** The bit position of the database number. */
const DATABASE_SHIFT = 15;
/** The number of databases, which is the default of Redis. */
export const DATABASES = 16;

export const withMultiSlotFlag = (slot: Slot): Slot => toSlot(slot | MULTI_SLOT_FLAG);

export const hasMultiSlotFlag = (slot: Slot): boolean => (slot & MULTI_SLOT_FLAG) !== 0;

/** Returns the plain hash slot (0 to 16383), without the flag and the database number. */
export const hashSlotOf = (slot: Slot): Slot => toSlot(slot & (SLOT_COUNT - 1));

export const databaseOf = (slot: Slot): number => slot >>> DATABASE_SHIFT;

/** Returns the slot with its database number replaced. */
export const withDatabaseNumber = (database: number, slot: Slot): Slot =>
  toSlot((database << DATABASE_SHIFT) | (slot & (2 * SLOT_COUNT - 1)));

/** A range of hash slots. Both bounds are inclusive, as in Redis. */
export interface SlotRange {
  readonly from: number;
  readonly to: number;
}

export const isInRange = ({ from, to }: SlotRange, slot: Slot): boolean =>
  hashSlotOf(slot) >= from && hashSlotOf(slot) <= to;
