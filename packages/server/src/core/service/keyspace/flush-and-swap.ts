import { inAnySlots, inDatabase, slot as toSlot } from "../../base/index.ts";
import {
  AsyncReply,
  type CommandSpec,
  checkFlushMode,
  databasesToSwap,
  err,
  errorReply,
  OK,
  type Reply,
  wholeKeyspace,
} from "../../execution/commands/index.ts";
import { FLUSH, SWAP } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { mayCoordinate, recordCoordinatedWrite } from "./coordination.ts";
import { failureOf } from "./failure.ts";
import type { ShardOperations } from "./shard-operations.ts";
import { type KeyspaceClient, shardsOf, slotsFor } from "./shards.ts";

/** Runs the command on the coordinator, which changes all shards atomically. */
function coordinate(spec: CommandSpec, args: readonly Uint8Array[], client: KeyspaceClient, node: NodeApi): AsyncReply {
  const later = new AsyncReply();
  const slot = inDatabase(client.database ?? 0, toSlot(0));
  recordCoordinatedWrite(
    client,
    node,
    node.map.shards.map(({ group }) => group),
  );
  node.coordinate({ spec, args, slot, redirect: false, stale: false, complete: (reply) => later.complete(reply) });
  return later;
}

/** Keys would survive if their slot moved from a shard that is flushed later to one that was flushed earlier. */
const SLOTS_ARE_MOVING = errorReply(
  "TRYAGAIN",
  "Slots are moving between shards, so nodes cannot be flushed one by one. Send the command to the RESP port of any node, or wait until the move ends",
);

/**
 * Handles FLUSHALL if `isWhole` is true, and FLUSHDB otherwise. Without the coordinator, each shard flushes by itself.
 */
export function flush(
  args: readonly Uint8Array[],
  client: KeyspaceClient,
  node: NodeApi,
  operations: ShardOperations,
  isWhole: boolean,
): Reply | AsyncReply {
  const refusal = checkFlushMode(args);
  if (refusal !== undefined) return refusal;
  if (mayCoordinate(client, node)) return coordinate(wholeKeyspace[isWhole ? "flushall" : "flushdb"], [], client, node);
  if (node.map.reshard !== undefined) return SLOTS_ARE_MOVING;
  const later = new AsyncReply();
  // A shard without a leader is flushed from here, whichever node becomes its leader: that node may already have
  // skipped it.
  const shards = shardsOf(slotsFor(client, node));
  // The any-slots flag tells the shard to flush only one database.
  if (!isWhole) for (const [group, slot] of shards) shards.set(group, inAnySlots(slot));
  operations.send(client, FLUSH, [], shards, (replies) => {
    later.complete(
      failureOf(FLUSH, replies, "some shards are empty", "Send the command again to flush all shards.") ?? OK,
    );
  });
  return later;
}

const NOT_ON_CLUSTER_PORT = err(
  "SWAPDB is not allowed in cluster mode: cluster clients may send it to one node or to every node. Send it to the RESP port of any node",
);

/** Handles SWAPDB. No row moves: each shard swaps two entries of its database mapping. */
export function swap(
  args: readonly Uint8Array[],
  client: KeyspaceClient,
  node: NodeApi,
  operations: ShardOperations,
): Reply | AsyncReply {
  if (client.redirect) return NOT_ON_CLUSTER_PORT;
  const pair = databasesToSwap(args);
  if ("type" in pair) return pair;
  if (pair[0] === pair[1]) return OK;
  if (mayCoordinate(client, node)) return coordinate(wholeKeyspace.swapdb, args, client, node);
  const later = new AsyncReply();
  operations.send(client, SWAP, [Uint8Array.from(pair)], shardsOf(slotsFor(client, node)), (replies) => {
    const advice = "Sending the command again would undo the swap on those shards.";
    later.complete(failureOf(SWAP, replies, "some shards have swapped their keys", advice) ?? OK);
  });
  return later;
}
