import {
  type GroupId,
  hashSlotOf,
  inAnySlots,
  KEY_BYTES_MAX,
  LEVEL_2,
  LEVEL_3,
  type Level,
  type Slot,
  slot as toSlot,
} from "../base/index.ts";
import { crossShard, crossSlot, keyTooLong, wrongArity } from "./errors.ts";
import { slotOfKey } from "./slots.ts";
import type { CommandSpec, KeyPositions, Reply } from "./types.ts";

const ALL_ARGUMENTS = { first: 1, last: -1, step: 1 } as const;

/** Whether so many arguments (without the name) are allowed. */
export const arityFits = (spec: CommandSpec, args: number): boolean =>
  spec.arity >= 0 ? args + 1 === spec.arity : args + 1 >= -spec.arity;

/** Place of the last key in `args` (which lacks the name). */
export const lastKey = ({ last }: KeyPositions, args: number): number => (last < 0 ? args + last : last - 1);

/** What the arguments at these positions are. */
export function keysAt(positions: KeyPositions, args: readonly Uint8Array[]): Uint8Array[] {
  const keys: Uint8Array[] = [];
  if (positions.first === 0) return keys;
  const last = lastKey(positions, args.length);
  for (let at = positions.first - 1; at <= last; at += positions.step) keys.push(args[at] as Uint8Array);
  return keys;
}

/** The keys of a command whose arity fits. */
export const keysOf = (spec: CommandSpec, args: readonly Uint8Array[]): readonly Uint8Array[] =>
  spec.keysIn === undefined ? keysAt(spec.keys, args) : spec.keysIn(args);

/** The channels (or patterns of them) that a command whose arity fits names. */
export function channelsOf({ channels }: CommandSpec, args: readonly Uint8Array[]): readonly Uint8Array[] {
  if (channels === undefined) return [];
  return args.slice(channels.first - 1, channels.last < 0 ? undefined : channels.last);
}

/**
 * The shard of a slot; undefined: none has it. Who gives it says that the keys of a command may lie in any slots of one shard: all
 * clients but those that look for the shard by themselves, to whom Redis Cluster promises that it is one slot.
 */
export type ShardOf = (slot: Slot) => GroupId | undefined;

/** A key, and the slot that it is in. */
export interface KeyPlace {
  readonly key: Uint8Array;
  readonly slot: Slot;
}

/** Why one command cannot have both keys; undefined: it can. */
export function apart(first: KeyPlace, other: KeyPlace, shardOf: ShardOf | undefined): Reply | undefined {
  if (hashSlotOf(other.slot) === hashSlotOf(first.slot)) return undefined;
  if (shardOf === undefined) return crossSlot(first.key, first.slot, other.key, other.slot);
  const [shard, otherShard] = [shardOf(first.slot), shardOf(other.slot)];
  return shard === otherShard ? undefined : crossShard(first.key, shard, other.key, otherShard);
}

/** Where a script without keys runs. */
const SLOT_WITHOUT_KEYS: Slot = toSlot(0);

/** The slot of the first of these keys; or why the command cannot have all of them. */
function slotOfAll(args: readonly Uint8Array[], positions: KeyPositions, shardOf: ShardOf | undefined): Slot | Reply {
  const first = args[positions.first - 1];
  if (first === undefined) return SLOT_WITHOUT_KEYS;
  if (first.length > KEY_BYTES_MAX) return keyTooLong(first.length);
  const slot = slotOfKey(first);
  const last = lastKey(positions, args.length);
  let isSpread = false;
  for (let at = positions.first - 1 + positions.step; at <= last; at += positions.step) {
    const key = args[at] as Uint8Array;
    if (key.length > KEY_BYTES_MAX) return keyTooLong(key.length);
    const other = slotOfKey(key);
    if (other === slot) continue;
    const refusal = apart({ key: first, slot }, { key, slot: other }, shardOf);
    if (refusal !== undefined) return refusal;
    isSpread = true;
  }
  return isSpread ? inAnySlots(slot) : slot;
}

/** Why no state could make these arguments valid, by the rules of this level. */
export function checkArguments(spec: CommandSpec, args: readonly Uint8Array[], level: Level): Reply | undefined {
  return ((level >= LEVEL_3 ? spec.checkFromLevel3 : undefined) ?? spec.check)?.(args);
}

/**
 * What every front asks before it gives a command with keys to the node: number of arguments, the command's own check,
 * key lengths, one slot or shard. The first key's slot, or the error to answer with: nothing has happened then.
 * Fronts pass the newest `level`. The default accepts all that a node of an older release may have admitted and forwarded.
 */
export function admit(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  shardOf?: ShardOf,
  level: Level = LEVEL_2,
): Slot | Reply {
  if (!arityFits(spec, args.length)) return wrongArity(spec.name);
  if (spec.check !== undefined) {
    const refusal = checkArguments(spec, args, level);
    if (refusal !== undefined) return refusal;
  }
  return spec.keysIn === undefined
    ? slotOfAll(args, spec.keys, shardOf)
    : slotOfAll(spec.keysIn(args), ALL_ARGUMENTS, shardOf);
}
