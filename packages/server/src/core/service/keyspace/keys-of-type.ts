import { utf8Bytes, withMultiSlotFlag } from "../../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  type ErrorReply,
  type Reply,
  slotOfKey,
  TransactionEncoder,
  transactions,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type KeyspaceClient, sendToShard } from "./shards.ts";

const TYPE = commandByName(utf8Bytes("type")) as CommandSpec;

type Keys = readonly Uint8Array[];
type Done = (keys: Keys | ErrorReply) => void;

/**
 * Filters keys by the type of their values. The keys must belong to one shard. `done` may be called synchronously.
 */
export function keysOfType(client: KeyspaceClient, node: NodeApi, keys: Keys, type: string, done: Done): void {
  const [first] = keys;
  if (first === undefined) return done(keys);
  const slot = slotOfKey(first);
  const asked = new TransactionEncoder();
  for (const key of keys) asked.add(TYPE.opcode, [key]);
  const at = keys.every((key) => slotOfKey(key) === slot) ? slot : withMultiSlotFlag(slot);
  sendToShard(client, node, transactions.read, at, [asked.finish([])], (reply) =>
    done(reply.type === "error" ? reply : ofType(keys, reply, type)),
  );
}

function ofType(keys: Keys, reply: Reply, type: string): Keys {
  const types = reply.type === "array" ? reply.items : [];
  return keys.filter((_, at) => {
    const found = types[at];
    return found?.type === "simple" && found.text.toLowerCase() === type;
  });
}
