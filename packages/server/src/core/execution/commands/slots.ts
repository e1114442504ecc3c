import { keySlot } from "@sherd/client/protocol";
import { databaseOf, inDatabase, isInAnySlots, type Slot, slot as toSlot } from "../../base/index.ts";
import { MULTI_SHARD } from "./tips.ts";
import type { CommandSpec } from "./types.ts";

export const slotOfKey = (key: Uint8Array): Slot => toSlot(keySlot(key));

/** Returns the slot of one key of a command that was dispatched with `slot`. */
export const slotFor = (slot: Slot, key: Uint8Array): Slot =>
  isInAnySlots(slot) ? inDatabase(databaseOf(slot), slotOfKey(key)) : slot;

/** Returns true if the command may be split across shards, such as MSET. A split write is not atomic. */
export const isDivisible = ({ tips }: CommandSpec): boolean => tips?.includes(MULTI_SHARD) === true;
