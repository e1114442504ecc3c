import { slot as toSlot, withDatabaseNumber, withMultiSlotFlag } from "../../base/index.ts";
import {
  AsyncReply,
  type CommandSpec,
  checkFlushMode,
  databasesToSwap,
  type ErrorReply,
  err,
  errorReply,
  INDETERMINATE,
  indexCatalog,
  noEffectError,
  OK,
  type Reply,
  wholeKeyspace,
} from "../../execution/commands/index.ts";
import { CLEAR_KEYS } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { combinedError } from "./combined-error.ts";
import { recordCoordinatedWrite } from "./coordination.ts";
import { slotsToClear } from "./listing.ts";
import type { ShardOperations } from "./shard-operations.ts";
import { type KeyspaceClient, NO_MAP, oneSlotPerShard } from "./shards.ts";

/** Runs the command on the coordinator, which changes all shards atomically. */
function coordinate(spec: CommandSpec, args: readonly Uint8Array[], client: KeyspaceClient, node: NodeApi): AsyncReply {
  const asyncReply = new AsyncReply();
  const slot = withDatabaseNumber(client.database ?? 0, toSlot(0));
  recordCoordinatedWrite(
    client,
    node,
    node.map.shards.map(({ group }) => group),
  );
  node.coordinate({
    spec,
    args,
    slot,
    redirect: false,
    allowStale: false,
    complete: (reply) => asyncReply.complete(reply),
  });
  return asyncReply;
}

/** Keys would survive if their slot moved from a shard that has not been cleared yet to one that already has. */
const SLOTS_ARE_MOVING = noEffectError(
  "TRYAGAIN",
  "Slots are moving between shards, so nodes cannot be cleared one by one. Send the command to the RESP port of any node, or wait until the move ends",
);

const indexesNotDropped = ({ kind, text }: ErrorReply): Reply =>
  errorReply(
    INDETERMINATE.kind,
    `the keys are deleted, but dropping the indexes failed with: ${kind} ${text}. Send the command again.`,
  );

/**
 * Handles FLUSHALL if `allDatabases` is true, and FLUSHDB otherwise. The coordinator clears all shards atomically. On
 * the cluster port, each shard is cleared separately. Indexes are then dropped afterwards, so that a restore to just
 * before the flush has them.
 */
export function clearKeys(
  args: readonly Uint8Array[],
  client: KeyspaceClient,
  node: NodeApi,
  operations: ShardOperations,
  allDatabases: boolean,
): Reply | AsyncReply {
  const error = checkFlushMode(args);
  if (error !== undefined) return error;
  if (node.map.shards.length === 0) return NO_MAP;
  if (!client.redirect) return coordinate(wholeKeyspace[allDatabases ? "flushall" : "flushdb"], [], client, node);
  if (node.map.reshard !== undefined) return SLOTS_ARE_MOVING;
  const asyncReply = new AsyncReply();
  // This node also clears the shards that it has recently led, and those without a leader. The node that becomes
  // their leader may have skipped them already.
  const shards = oneSlotPerShard(slotsToClear(client, node));
  // For CLEAR_KEYS, the multi-slot flag means that the shard clears only the database of the slot.
  if (!allDatabases) for (const [group, slot] of shards) shards.set(group, withMultiSlotFlag(slot));
  operations.send(client, shards, (replies) => {
    const advice = "Send the command again to clear all shards.";
    const failure = combinedError(CLEAR_KEYS, replies, "some shards are empty", advice);
    const hasIndexes = [...replies.values()].some(({ type }) => type === "integer");
    if (failure !== undefined || !hasIndexes) return asyncReply.complete(failure ?? OK);
    coordinate(indexCatalog.dropAll, [], client, node).observe((reply) =>
      asyncReply.complete(reply.type === "error" ? indexesNotDropped(reply) : OK),
    );
  });
  return asyncReply;
}

const NOT_ON_CLUSTER_PORT = err(
  "SWAPDB is not allowed in cluster mode: cluster clients may send it to one node or to every node. Send it to the RESP port of any node",
);

/** Handles SWAPDB. No row moves: each shard only changes its mapping from database numbers to stored databases. */
export function swapDatabases(args: readonly Uint8Array[], client: KeyspaceClient, node: NodeApi): Reply | AsyncReply {
  if (client.redirect) return NOT_ON_CLUSTER_PORT;
  const pair = databasesToSwap(args);
  if ("type" in pair) return pair;
  if (pair[0] === pair[1]) return OK;
  return coordinate(wholeKeyspace.swapdb, args, client, node);
}
