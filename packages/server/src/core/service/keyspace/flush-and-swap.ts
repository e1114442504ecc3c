import { inAnySlots } from "../../base/index.ts";
import {
  AsyncReply,
  databaseNamed,
  err,
  NOT_AN_INTEGER,
  OK,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../execution/commands/index.ts";
import { FLUSH, SWAP } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { failureOf } from "./failure.ts";
import type { ShardOperations } from "./shard-operations.ts";
import { type KeyspaceClient, shardsOf, slotsFor } from "./shards.ts";

/** Handles FLUSHALL if `isWhole` is true, and FLUSHDB otherwise. */
export function flush(
  [mode, ...rest]: readonly Uint8Array[],
  client: KeyspaceClient,
  node: NodeApi,
  operations: ShardOperations,
  isWhole: boolean,
): Reply | AsyncReply {
  if (rest.length > 0 || (mode !== undefined && !["async", "sync"].includes(word(mode)))) return SYNTAX_ERROR;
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

function oneOf(arg: Uint8Array | undefined, place: "first" | "second"): number | Reply {
  const database = arg === undefined ? NOT_AN_INTEGER : databaseNamed(arg);
  return database === NOT_AN_INTEGER ? err(`invalid ${place} DB index`) : database;
}

/** Handles SWAPDB. No row moves: each shard swaps two entries of its database mapping. */
export function swap(
  args: readonly Uint8Array[],
  client: KeyspaceClient,
  node: NodeApi,
  operations: ShardOperations,
): Reply | AsyncReply {
  if (client.redirect) return NOT_ON_CLUSTER_PORT;
  const [one, other] = [oneOf(args[0], "first"), oneOf(args[1], "second")];
  if (typeof one !== "number") return one;
  if (typeof other !== "number") return other;
  if (one === other) return OK;
  const later = new AsyncReply();
  operations.send(client, SWAP, [Uint8Array.of(one, other)], shardsOf(slotsFor(client, node)), (replies) => {
    const advice = "Sending the command again would undo the swap on those shards.";
    later.complete(failureOf(SWAP, replies, "some shards have swapped their keys", advice) ?? OK);
  });
  return later;
}
