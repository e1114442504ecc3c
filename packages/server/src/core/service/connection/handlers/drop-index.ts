import {
  AsyncReply,
  type CommandSpec,
  deletesDocuments,
  type NodeHandler,
  type NodeHandlers,
  searchCommands,
} from "../../../execution/commands/index.ts";
import { checkReadOnly } from "../../keyspace/index.ts";
import { checkPermission, checkPrefixes } from "../checks/index.ts";
import type { Client, SharedState } from "../state/index.ts";

const handlerOf =
  (spec: CommandSpec, shared: SharedState): NodeHandler<Client> =>
  (args, client) => {
    const deletes = shared.indexes.refusal(client.database) ?? deletesDocuments(spec, args);
    if (typeof deletes !== "boolean") return deletes;
    const asyncReply = new AsyncReply();
    const caller = {
      client,
      resp: client.resp,
      isUnwanted: () => client.closed,
      mayBeUnwanted: () => client.isHalfClosed,
      isRestricted: () => client.user?.keys !== undefined,
      checkPrefixes: (prefixes: readonly string[], writes: boolean) => checkPrefixes(client, shared, prefixes, writes),
      recheck: () => checkPermission(client, shared, spec, args) ?? checkReadOnly(client, shared.node, spec, args),
    };
    shared.indexes.drop(args[0] as Uint8Array, deletes, caller, (reply) => asyncReply.complete(reply));
    return asyncReply;
  };

/** Returns the handlers of FT.DROPINDEX and FT.DROP. The other FT commands are requests (`IndexRequest`). */
export const dropIndexHandlers = (shared: SharedState): NodeHandlers<Client> =>
  Object.fromEntries(
    [searchCommands.dropIndex, searchCommands.drop].map((spec) => [spec.name, handlerOf(spec, shared)]),
  );
