import { utf8Bytes } from "../../base/index.ts";
import {
  AsyncReply,
  type CommandSpec,
  commandByName,
  isWrite,
  type NodeHandlers,
  OK,
  REPLY_MEMORY_FULL,
  type Reply,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { isAtomicFor, type KeyspaceClient, MUST_WAIT, ReplyReservation } from "../keyspace/index.ts";
import { AtomicRead } from "./atomic-read.ts";
import { AtomicReadOrder } from "./atomic-read-order.ts";
import {
  inKeyOrder,
  type Parts,
  type PartsResult,
  type Replies,
  sendParts,
  splitByShard,
  sumOf,
} from "./split-command.ts";

/** Combines the replies of the parts, none of which is an error. */
type Join = (parts: Parts, replies: Replies) => Reply;

const sum: Join = (_, replies) => sumOf(replies);

/** A client that has sent READONLY accepts stale values from any replica, so its read need not be atomic. */
export const isAtomicRead = (spec: CommandSpec, client: KeyspaceClient, node: NodeApi): boolean =>
  !isWrite(spec) && !client.allowStale && isAtomicFor(client, node);

/** This table must list every command for which `isDivisible` is true. */
const JOINS: Readonly<Record<string, Join>> = {
  del: sum,
  exists: sum,
  mget: inKeyOrder,
  mset: () => OK,
  touch: sum,
  unlink: sum,
};

function scatterGather(
  spec: CommandSpec,
  join: Join,
  args: readonly Uint8Array[],
  client: KeyspaceClient,
  node: NodeApi,
): Reply | AsyncReply {
  const parts = splitByShard(spec, args, node);
  if ("type" in parts) return parts;
  const asyncReply = new AsyncReply();
  if (isAtomicRead(spec, client, node)) {
    const complete = (reply: Reply): void => asyncReply.complete(reply);
    const order = new AtomicReadOrder(asyncReply, () => asyncReply.recheck?.());
    new AtomicRead({ spec, args, complete }, client.database ?? 0, node, order).start();
    return asyncReply;
  }
  if (isWrite(spec)) for (const group of parts.keys()) client.recordWrite?.(group);
  const reservation = new ReplyReservation(node.admission.replies);
  const start = (): void => {
    const denied = asyncReply.recheck?.();
    if (denied === undefined) sendParts(spec, parts, () => client, node, reservation, done);
    else done(denied);
  };
  const done = (result: PartsResult): void => {
    if (result === MUST_WAIT) {
      return reservation.wait({
        isUnwanted: () => asyncReply.isClientGone,
        mayBeUnwanted: () => asyncReply.isHalfClosed,
        start,
        giveUp: () => done(REPLY_MEMORY_FULL),
      });
    }
    reservation.release();
    asyncReply.complete("type" in result ? result : join(parts, result));
  };
  start();
  return asyncReply;
}

/**
 * Returns the handlers that split a multi-key command by shard, and combine the replies. A split write is atomic only
 * within each shard. A write that must be atomic as a whole goes to the coordinator instead.
 */
export const scatterGatherHandlers = (node: NodeApi): NodeHandlers<KeyspaceClient> =>
  Object.fromEntries(
    Object.entries(JOINS).map(([name, join]) => {
      const spec = commandByName(utf8Bytes(name)) as CommandSpec;
      return [name, (args, client) => scatterGather(spec, join, args, client, node)];
    }),
  );
