/** Reads and changes the definitions of indexes. Every shard with slots has them, and the coordinator changes them. */

import { latin1Bytes, type Slot, slot as toSlot } from "../../base/index.ts";
import type { User } from "../../execution/acl/index.ts";
import { type ErrorReply, indexCatalog, type Reply, StoredIndex } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type IndexDefinition, NAME_BYTES_MAX } from "../../search/index.ts";
import type { ShardCommand } from "../dispatch/index.ts";
import { type KeyspaceClient, recordCoordinatedWrite, sendToShard } from "../keyspace/index.ts";

const LINEARIZABLE: KeyspaceClient = { redirect: false, allowStale: false };

/** Returns a slot of a shard that this node leads, or else of one whose leader it can reach. */
function nearestSlot(node: NodeApi): Slot {
  let reachable: number | undefined;
  for (const { group, slots } of node.map.shards) {
    const [leader, first] = [node.leaderOf(group)?.node, slots[0]];
    if (leader === undefined || first === undefined) continue;
    if (leader === node.id) return toSlot(first.from);
    if (node.isUp(leader)) reachable ??= first.from;
  }
  return toSlot(reachable ?? 0);
}

export const listIndexes = (node: NodeApi, done: (reply: Reply) => void): void =>
  sendToShard(LINEARIZABLE, node, indexCatalog.list, nearestSlot(node), [], done);

/** This read takes no lock and writes no log entry. `done` gets undefined if there is no such index. */
export function findIndex(
  node: NodeApi,
  name: Uint8Array,
  done: (found: IndexDefinition | ErrorReply | undefined) => void,
): void {
  if (name.length > NAME_BYTES_MAX) return done(undefined);
  sendToShard(LINEARIZABLE, node, indexCatalog.describe, nearestSlot(node), [name], (reply) => {
    if (reply.type !== "array") return done(reply.type === "error" ? reply : undefined);
    done(new StoredIndex(reply.items.flatMap((item) => (item.type === "bulk" ? [item.bytes] : []))));
  });
}

export function changeIndexes(
  node: NodeApi,
  client: KeyspaceClient,
  { spec, args }: ShardCommand,
  complete: (reply: Reply) => void,
): void {
  const shards = node.map.shards.map(({ group }) => group);
  recordCoordinatedWrite(client, node, shards);
  node.coordinate({ ...LINEARIZABLE, spec, args, slot: toSlot(0), complete });
}

/** The coordinator checks the user's key patterns, because only it knows which definition it drops. */
export function dropCommand(name: Uint8Array, user: User | undefined): ShardCommand {
  const patterns = user?.keys?.filter(({ read }) => read).map(({ text }) => text) ?? (user === undefined ? [] : ["*"]);
  return { spec: indexCatalog.drop, args: [name, ...patterns.map((text) => latin1Bytes(text))] };
}
