import { assert, type GroupId, type Slot, utf8Bytes } from "../../base/index.ts";
import {
  AsyncReply,
  array,
  type CommandSpec,
  commandByName,
  integer,
  isWrite,
  keysOf,
  NIL,
  type NodeHandlers,
  OK,
  type Reply,
  replyBytes,
  SLOT_NOT_SERVED,
  slotOfKey,
  validateCommand,
  valuesTooLong,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { CollectedReply, failureOf, type KeyspaceClient, sendToShard } from "../keyspace/index.ts";

/** The part of a command that one shard executes. */
interface Part {
  /** The result of validation, which also tells the shard whether the keys span several slots. */
  slot: Slot;
  readonly args: Uint8Array[];
  /** The positions of this part's keys among the keys of the whole command. */
  readonly positions: number[];
}

type Parts = ReadonlyMap<GroupId, Part>;
type Replies = ReadonlyMap<GroupId, Reply>;
/** Combines the replies of the parts, none of which is an error. */
type Join = (parts: Parts, replies: Replies) => Reply;

function sum(_: Parts, replies: Replies): Reply {
  let total = 0;
  for (const reply of replies.values()) if (reply.type === "integer") total += Number(reply.value);
  return integer(total);
}

function inKeyOrder(parts: Parts, replies: Replies): Reply {
  const items: Reply[] = [];
  for (const [group, { positions }] of parts) {
    const reply = replies.get(group);
    assert(reply?.type === "array", "a shard answers with a value for each key");
    for (const [at, position] of positions.entries()) items[position] = reply.items[at] ?? NIL;
  }
  return array(items);
}

/** There is one entry for each command that the command table marks as divisible. */
const JOINS: Readonly<Record<string, Join>> = {
  del: sum,
  exists: sum,
  mget: inKeyOrder,
  mset: () => OK,
  touch: sum,
  unlink: sum,
};

/** Groups the keys by shard. Returns an error, before anything has been executed, if a part is invalid. */
function partsOf(spec: CommandSpec, args: readonly Uint8Array[], node: NodeApi): Parts | Reply {
  const { step } = spec.keys;
  const parts = new Map<GroupId, Part>();
  for (const [position, key] of keysOf(spec, args).entries()) {
    const slot = slotOfKey(key);
    const group = node.shardOf(slot);
    if (group === undefined) return SLOT_NOT_SERVED;
    const part = parts.get(group) ?? { slot, args: [], positions: [] };
    parts.set(group, part);
    for (let at = position * step; at < (position + 1) * step; at += 1) part.args.push(args[at] as Uint8Array);
    part.positions.push(position);
  }
  for (const part of parts.values()) {
    const admitted = validateCommand(spec, part.args, (slot) => node.shardOf(slot), undefined, node.requestLimits);
    if (typeof admitted !== "number") return admitted;
    part.slot = admitted;
  }
  return parts;
}

function scatterGather(
  spec: CommandSpec,
  join: Join,
  args: readonly Uint8Array[],
  client: KeyspaceClient,
  node: NodeApi,
): Reply | AsyncReply {
  const parts = partsOf(spec, args, node);
  if ("type" in parts) return parts;
  const later = new AsyncReply();
  const replies = new Map<GroupId, Reply>();
  const memory = new CollectedReply(node.admission.replies);
  for (const [group, part] of parts) {
    if (isWrite(spec)) client.wrote?.(group);
    sendToShard(client, node, spec, part.slot, part.args, (reply) => {
      if (later.reply !== undefined) return;
      const refusal = memory.grow(replyBytes(reply), valuesTooLong);
      replies.set(group, reply);
      if (refusal === undefined && replies.size < parts.size) return;
      memory.end();
      if (refusal !== undefined) return later.complete(refusal);
      const failure = failureOf(
        spec,
        replies,
        "some shards have done their part",
        "Send the command again to complete it.",
      );
      later.complete(failure ?? join(parts, replies));
    });
  }
  return later;
}

/**
 * Returns the handlers for multi-key commands whose keys span several shards. These commands are atomic only within
 * each shard.
 */
export const scatterGatherHandlers = (node: NodeApi): NodeHandlers<KeyspaceClient> =>
  Object.fromEntries(
    Object.entries(JOINS).map(([name, join]) => {
      const spec = commandByName(utf8Bytes(name)) as CommandSpec;
      return [name, (args, client) => scatterGather(spec, join, args, client, node)];
    }),
  );
