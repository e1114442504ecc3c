import { keySlot } from "@sherd/client/protocol";
import {
  assert,
  DATABASES,
  databaseOf,
  hasMultiSlotFlag,
  type Slot,
  slot as toSlot,
  withDatabaseNumber,
} from "../../../../base/index.ts";
import type { CommandContext, CommandSpec } from "../../types.ts";
import { MULTI_SHARD } from "../spec/tips.ts";

export const slotOfKey = (key: Uint8Array): Slot => toSlot(keySlot(key));

/**
 * Returns the slot of one of a command's keys. `slot` is the command's slot. Unless it has the multi-slot flag, all of
 * the command's keys are in it.
 */
export const slotFor = (slot: Slot, key: Uint8Array): Slot =>
  hasMultiSlotFlag(slot) ? withDatabaseNumber(databaseOf(slot), slotOfKey(key)) : slot;

/** Returns true if the command may be split into one command per shard, as MSET may. A split write is not atomic. */
export const isDivisible = ({ tips }: CommandSpec): boolean => tips?.includes(MULTI_SHARD) === true;

/**
 * Returns the number by which clients know the slot's database. After SWAPDB it can differ from the physical database
 * number that the slot holds.
 */
export function selectedDatabase(context: CommandContext, slot: Slot): number {
  for (let database = 0; ; database += 1) {
    assert(database < DATABASES, "every stored database has a number for clients");
    if (context.slotIn(database, slot) === slot) return database;
  }
}
