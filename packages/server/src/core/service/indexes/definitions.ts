/** Reads and changes the definitions of indexes. Every shard with slots has them, and the coordinator changes them. */

import { latin1, latin1Bytes, type Slot, slot as toSlot } from "../../base/index.ts";
import type { User } from "../../execution/acl/index.ts";
import {
  type CommandSpec,
  type ErrorReply,
  err,
  indexCatalog,
  type Reply,
  StoredIndex,
  searchCommands,
  searchError,
  word,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { DEFINITION_BYTES_MAX, NAME_BYTES_MAX } from "../../search/index.ts";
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

const bulksOf = (list: Reply | undefined): Uint8Array[] =>
  list?.type === "array" ? list.items.flatMap((item) => (item.type === "bulk" ? [item.bytes] : [])) : [];

/** This read takes no lock and writes no log entry. `done` gets undefined if no index has this name or alias. */
export function findIndex(
  node: NodeApi,
  name: Uint8Array,
  done: (found: StoredIndex | ErrorReply | undefined) => void,
): void {
  if (name.length > NAME_BYTES_MAX) return done(undefined);
  sendToShard(LINEARIZABLE, node, indexCatalog.describe, nearestSlot(node), [name], (reply) => {
    if (reply.type !== "array") return done(reply.type === "error" ? reply : undefined);
    const [args, aliases] = reply.items;
    done(
      new StoredIndex(
        bulksOf(args),
        bulksOf(aliases).map((alias) => latin1(alias)),
      ),
    );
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

/** The coordinator checks the user's key patterns, because only it knows which definition it changes. */
function patternsOf(user: User | undefined): Uint8Array[] {
  const patterns = user?.keys?.filter(({ read }) => read).map(({ text }) => text) ?? (user === undefined ? [] : ["*"]);
  return patterns.map((text) => latin1Bytes(text));
}

export const dropCommand = (name: Uint8Array, user: User | undefined): ShardCommand => ({
  spec: indexCatalog.drop,
  args: [name, ...patternsOf(user)],
});

const ALIAS_COMMANDS: ReadonlyMap<CommandSpec, CommandSpec> = new Map([
  [searchCommands.aliasAdd, indexCatalog.aliasAdd],
  [searchCommands.aliasUpdate, indexCatalog.aliasUpdate],
  [searchCommands.aliasDelete, indexCatalog.aliasDelete],
]);
const NO_INITIAL_SCAN = err("the option SKIPINITIALSCAN of FT.ALTER is not supported");
const NO_SCHEMA = searchError("ALTER must be followed by SCHEMA");
const UNKNOWN_ACTION = searchError("Unknown action passed to ALTER SCHEMA");
const LARGE_ALTERATION = err(`too many bytes in the definition of an index; the limit is ${DEFINITION_BYTES_MAX}`);

/** Returns the coordinator's command for FT.ALTER or a command for aliases. The caller must have checked the arity. */
export function amendCommand(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  user: User | undefined,
): ShardCommand | ErrorReply {
  const ofAlias = ALIAS_COMMANDS.get(spec);
  if (ofAlias !== undefined) return { spec: ofAlias, args: [...args, ...patternsOf(user)] };
  const [name, schema, action, ...fields] = args as [Uint8Array, Uint8Array, Uint8Array, ...Uint8Array[]];
  if (word(schema) !== "schema") return word(schema) === "skipinitialscan" ? NO_INITIAL_SCAN : NO_SCHEMA;
  if (word(action) !== "add") return UNKNOWN_ACTION;
  if (fields.reduce((bytes, { length }) => bytes + length + 1, 0) > DEFINITION_BYTES_MAX) return LARGE_ALTERATION;
  return { spec: indexCatalog.alter, args: [name, latin1Bytes(String(fields.length)), ...fields, ...patternsOf(user)] };
}
