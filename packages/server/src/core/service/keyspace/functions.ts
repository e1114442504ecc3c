import { NEWEST_RULES, type Slot } from "../../base/index.ts";
import {
  AsyncReply,
  type CommandSpec,
  functions,
  isWrite,
  type NodeHandler,
  type NodeHandlers,
  type Reply,
  repetitionArgument,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { recordCoordinatedWrite } from "./coordination.ts";
import { ALL_SHARDS, NOT_BUSY } from "./scripts.ts";
import { type KeyspaceClient, sendToShard } from "./shards.ts";

/**
 * Converts a client's arguments into those of the internal command. With `mayRepeat`, a write succeeds even if it has
 * already been done, because cluster clients send it to every node.
 */
export const functionArguments = (
  spec: CommandSpec,
  args: readonly Uint8Array[],
  mayRepeat: boolean,
): readonly Uint8Array[] => (isWrite(spec) ? [repetitionArgument(mayRepeat), ...args] : args);

/**
 * Every shard has a copy of all libraries. The coordinator changes all copies, and the shard of slot 0 serves reads.
 */
const handlerOf =
  (spec: CommandSpec, node: NodeApi): NodeHandler<KeyspaceClient> =>
  (given, client) => {
    const args = functionArguments(spec, given, client.redirect);
    try {
      const invalid = spec.check?.(args, NEWEST_RULES);
      if (invalid !== undefined) return invalid;
    } catch (error) {
      return node.exceptions.contain(error, "arguments", spec.name);
    }
    const asyncReply = new AsyncReply();
    const complete = (reply: Reply): void => asyncReply.complete(reply);
    if (isWrite(spec)) {
      const shards = node.map.shards.map(({ group }) => group);
      recordCoordinatedWrite(client, node, shards);
      node.coordinate({ ...ALL_SHARDS, spec, args, slot: 0 as Slot, complete });
    } else sendToShard(ALL_SHARDS, node, spec, 0 as Slot, args, complete);
    return asyncReply;
  };

/** Returns the handlers of FUNCTION, which covers the whole cluster on both ports. */
export const functionHandlers = (node: NodeApi): NodeHandlers<KeyspaceClient> => ({
  ...Object.fromEntries(Object.values(functions).map((spec) => [spec.name, handlerOf(spec, node)])),
  "function|kill": () => NOT_BUSY,
});
