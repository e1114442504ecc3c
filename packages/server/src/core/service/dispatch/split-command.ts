import {
  assert,
  type GroupId,
  hashSlotOf,
  type Slot,
  withDatabaseNumber,
  withMultiSlotFlag,
} from "../../base/index.ts";
import {
  array,
  type CommandSpec,
  integer,
  isWrite,
  keysOf,
  NIL,
  type Reply,
  replyBytes,
  SLOT_NOT_SERVED,
  slotOfKey,
  validateCommand,
  valuesTooLong,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import {
  combinedError,
  type KeyspaceClient,
  type MUST_WAIT,
  type ReplyReservation,
  sendToShard,
} from "../keyspace/index.ts";

/** The part of a command that one shard executes. */
interface Part {
  /** The slot of the part's first key. It has the multi-slot flag if the part's keys are in several slots. */
  slot: Slot;
  readonly args: Uint8Array[];
  /** The positions of this part's keys among the keys of the whole command. */
  readonly positions: number[];
}

export type Parts = ReadonlyMap<GroupId, Part>;
export type Replies = ReadonlyMap<GroupId, Reply>;
export type PartsResult = Replies | Reply | typeof MUST_WAIT;

/** Groups the keys by shard. Returns an error if a slot has no owner. */
export function groupByShard(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  database: number,
  node: NodeApi,
): Parts | Reply {
  const { step } = spec.keys;
  const parts = new Map<GroupId, Part>();
  for (const [position, key] of keysOf(spec, args).entries()) {
    const slot = slotOfKey(key);
    const group = node.shardOf(slot);
    if (group === undefined) return SLOT_NOT_SERVED;
    const part = parts.get(group) ?? { slot: withDatabaseNumber(database, slot), args: [], positions: [] };
    if (part.args.length === 0) parts.set(group, part);
    else if (hashSlotOf(part.slot) !== slot) part.slot = withMultiSlotFlag(part.slot);
    for (let at = position * step; at < (position + 1) * step; at += 1) part.args.push(args[at] as Uint8Array);
    part.positions.push(position);
  }
  return parts;
}

/** Like `groupByShard`, but also returns an error, before anything has been executed, if a part is invalid. */
export function splitByShard(spec: CommandSpec, args: readonly Uint8Array[], node: NodeApi): Parts | Reply {
  const parts = groupByShard(spec, args, 0, node);
  if ("type" in parts) return parts;
  for (const part of parts.values()) {
    const validated = validateCommand(spec, part.args, (slot) => node.shardOf(slot), undefined, node.requestLimits);
    if (typeof validated !== "number") return validated;
  }
  return parts;
}

/**
 * Sends every shard its part, and calls `done` once. `done` gets all replies if none is an error, and otherwise one
 * error or MUST_WAIT. The replies count against `reservation`, if there is one, which the caller must release. If
 * `mayKeep` returns false for the size of a reply, NIL takes its place.
 */
export function sendParts(
  spec: CommandSpec,
  parts: Parts,
  clientOf: (group: GroupId) => KeyspaceClient,
  node: NodeApi,
  reservation: ReplyReservation | undefined,
  done: (result: PartsResult) => void,
  mayKeep?: (bytes: number) => boolean,
): void {
  const replies = new Map<GroupId, Reply>();
  let tooLarge: Reply | typeof MUST_WAIT | undefined;
  for (const [group, part] of parts) {
    sendToShard(clientOf(group), node, spec, part.slot, part.args, (received) => {
      if (tooLarge !== undefined) return;
      const bytes = replyBytes(received);
      const isKept = received.type === "error" || mayKeep?.(bytes) !== false;
      // The replies of writes are small, and an error about their memory would deny that the write has run.
      if (isKept && !isWrite(spec)) tooLarge = reservation?.grow(bytes, valuesTooLong);
      if (tooLarge !== undefined) {
        replies.clear();
        return done(tooLarge);
      }
      replies.set(group, isKept ? received : NIL);
      if (replies.size < parts.size) return;
      done(
        combinedError(spec, replies, "some shards have done their part", "Send the command again to complete it.") ??
          replies,
      );
    });
  }
}

/** Adds up replies that are counts. */
export function sumOf(replies: Replies): Reply {
  let total = 0;
  for (const reply of replies.values()) if (reply.type === "integer") total += Number(reply.value);
  return integer(total);
}

/** Joins replies that have one item for each key. */
export function inKeyOrder(parts: Parts, replies: Replies): Reply {
  const items: Reply[] = [];
  for (const [group, { positions }] of parts) {
    const reply = replies.get(group);
    assert(reply?.type === "array", "a shard answers with a value for each key");
    for (const [at, position] of positions.entries()) items[position] = reply.items[at] ?? NIL;
  }
  return array(items);
}
