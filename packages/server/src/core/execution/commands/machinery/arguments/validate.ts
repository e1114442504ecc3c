/**
 * Validates a command and finds its slot, without looking at any data. This runs on the client's node, again on the
 * node that a command is forwarded to, and for every command that a script calls.
 */

import {
  type GroupId,
  hashSlotOf,
  KEY_BYTES_MAX,
  LEVEL_NEWEST,
  LEVEL_SERVED_MIN,
  type Level,
  type RequestLimits,
  requestLimitsAt,
  rulesAt,
  type Slot,
  slot as toSlot,
  withMultiSlotFlag,
} from "../../../../base/index.ts";
import type { CommandSpec, KeyPositions, Reply } from "../../types.ts";
import { crossShard, crossSlot, keyTooLong, wrongArity } from "../replies/errors.ts";
import { slotWithDerivedKeys } from "./derived-keys.ts";
import { slotOfKey } from "./slots.ts";

const ALL_ARGUMENTS = { first: 1, last: -1, step: 1 } as const;

/** Returns true if the command accepts this number of arguments, not counting its name. */
export const arityFits = (spec: CommandSpec, argCount: number): boolean =>
  spec.arity >= 0 ? argCount + 1 === spec.arity : argCount + 1 >= -spec.arity;

/** Returns the index of the last key in a list of `argCount` arguments, which excludes the command name. */
export const lastKeyIndex = ({ last }: KeyPositions, argCount: number): number =>
  last < 0 ? argCount + last : last - 1;

/** Returns the arguments at the given positions. */
export function keysAt(positions: KeyPositions, args: readonly Uint8Array[]): Uint8Array[] {
  const keys: Uint8Array[] = [];
  if (positions.first === 0) return keys;
  const last = lastKeyIndex(positions, args.length);
  for (let at = positions.first - 1; at <= last; at += positions.step) keys.push(args[at] as Uint8Array);
  return keys;
}

/** Returns the arguments that a command declares as keys, which decide its slot. The arity must have been checked. */
export const declaredKeysOf = (
  spec: Pick<CommandSpec, "keys" | "keysIn">,
  args: readonly Uint8Array[],
): readonly Uint8Array[] => (spec.keysIn === undefined ? keysAt(spec.keys, args) : spec.keysIn(args));

const exceedsKeyLimit = ({ length }: Uint8Array): boolean => length > KEY_BYTES_MAX;

/**
 * Returns the keys of a command, without the entries of a script's KEYS that are too long to name a row. The caller must
 * have checked the arity.
 */
export function keysOf(
  spec: Pick<CommandSpec, "keys" | "keysIn" | "hasUndeclaredKeys" | "commandsIn">,
  args: readonly Uint8Array[],
): readonly Uint8Array[] {
  const keys = declaredKeysOf(spec, args);
  return hasDataInKeys(spec, args, keys) ? keys.filter((key) => !exceedsKeyLimit(key)) : keys;
}

/** True if some of the declared `keys` are too long, and all of those belong to scripts. */
function hasDataInKeys(
  { hasUndeclaredKeys, commandsIn }: Pick<CommandSpec, "hasUndeclaredKeys" | "commandsIn">,
  args: readonly Uint8Array[],
  keys: readonly Uint8Array[],
): boolean {
  if (commandsIn === undefined) return hasUndeclaredKeys === true && keys.some(exceedsKeyLimit);
  if (!keys.some(exceedsKeyLimit)) return false;
  let others = keys.filter(exceedsKeyLimit).length;
  for (const part of commandsIn(args)) {
    if (part.spec.hasUndeclaredKeys === true)
      others -= declaredKeysOf(part.spec, part.args).filter(exceedsKeyLimit).length;
  }
  return others === 0;
}

/** Returns the channels or patterns that a command names. The caller must have checked the arity. */
export function channelsOf({ channels }: CommandSpec, args: readonly Uint8Array[]): readonly Uint8Array[] {
  if (channels === undefined) return [];
  return args.slice(channels.first - 1, channels.last < 0 ? undefined : channels.last);
}

/**
 * Maps a slot to its shard, or to undefined if no shard owns it. Passing this function to `validateCommand` allows a
 * command's keys to be in any slots of one shard. Without it they must be in one slot, which is the rule for Redis
 * Cluster clients.
 */
export type ShardOf = (slot: Slot) => GroupId | undefined;

/** A key and its slot. */
export interface KeyLocation {
  readonly key: Uint8Array;
  readonly slot: Slot;
}

/** Returns a CROSSSLOT error if one command cannot use both keys. */
export function crossKeyError(first: KeyLocation, other: KeyLocation, shardOf: ShardOf | undefined): Reply | undefined {
  if (hashSlotOf(other.slot) === hashSlotOf(first.slot)) return undefined;
  if (shardOf === undefined) return crossSlot(first.key, first.slot, other.key, other.slot);
  const [shard, otherShard] = [shardOf(first.slot), shardOf(other.slot)];
  return shard === otherShard ? undefined : crossShard(first.key, shard, other.key, otherShard);
}

/** A script without keys runs on the shard of this slot. */
const SLOT_WITHOUT_KEYS: Slot = toSlot(0);

/**
 * Returns the slot of the first key, or an error if a key is too long or the keys cannot be used together. If the keys
 * are in several slots of one shard, the result has the multi-slot flag.
 */
function slotOfKeys(
  args: readonly Uint8Array[],
  positions: KeyPositions,
  shardOf: ShardOf | undefined,
  keyBytesMax: number,
): Slot | Reply {
  const first = args[positions.first - 1];
  if (first === undefined) return SLOT_WITHOUT_KEYS;
  if (first.length > keyBytesMax) return keyTooLong(first.length, keyBytesMax);
  const slot = slotOfKey(first);
  const last = lastKeyIndex(positions, args.length);
  let spansSlots = false;
  for (let at = positions.first - 1 + positions.step; at <= last; at += positions.step) {
    const key = args[at] as Uint8Array;
    if (key.length > keyBytesMax) return keyTooLong(key.length, keyBytesMax);
    const other = slotOfKey(key);
    if (other === slot) continue;
    const error = crossKeyError({ key: first, slot }, { key, slot: other }, shardOf);
    if (error !== undefined) return error;
    spansSlots = true;
  }
  return spansSlots ? withMultiSlotFlag(slot) : slot;
}

/**
 * Runs the command's own argument check with the rules of `level`, and returns its error, if any. Without `level`, it
 * accepts whatever the rules of a served level accept.
 *
 * `limits` are the request limits of the cluster. During an upgrade they have the rules of a lower level, which must
 * then accept the arguments too.
 */
export function checkArguments(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  level?: Level,
  limits?: RequestLimits,
): Reply | undefined {
  const { check } = spec;
  if (check === undefined) return undefined;
  const rules = rulesAt(level ?? LEVEL_NEWEST);
  const clusterError = limits === undefined || limits.rules === rules ? undefined : check(args, limits.rules);
  if (clusterError !== undefined) return clusterError;
  const error = check(args, rules);
  if (error === undefined || level !== undefined) return error;
  return check(args, rulesAt(LEVEL_SERVED_MIN)) === undefined ? undefined : error;
}

/**
 * Validates a command: its arity, its own argument check, the lengths of its keys, and that all keys share a slot or a
 * shard. Returns the slot of the first key, or the error to reply with.
 *
 * For a command from a client, pass the newest format level as `level`. Omit it for a forwarded command, so that
 * everything is accepted that a node of the last release may have validated.
 */
export function validateCommand(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  shardOf?: ShardOf,
  level?: Level,
  limits: RequestLimits | undefined = level === undefined ? undefined : requestLimitsAt(level),
): Slot | Reply {
  if (!arityFits(spec, args.length)) return wrongArity(spec.name);
  const error = checkArguments(spec, args, level, limits);
  if (error !== undefined) return error;
  const keyBytesMax = limits?.keyBytesMax ?? KEY_BYTES_MAX;
  if (spec.keysIn === undefined) return slotOfKeys(args, spec.keys, shardOf, keyBytesMax);
  const keys = spec.keysIn(args);
  const hasData = limits?.rules.allowsDataInScriptKeys !== false && hasDataInKeys(spec, args, keys);
  const slot = slotOfKeys(keys, ALL_ARGUMENTS, shardOf, hasData ? Number.POSITIVE_INFINITY : keyBytesMax);
  if (spec.derivedKeysIn === undefined || typeof slot !== "number") return slot;
  return slotWithDerivedKeys(slot, spec.derivedKeysIn(args), shardOf);
}
