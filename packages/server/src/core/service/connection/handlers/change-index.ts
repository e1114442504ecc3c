import {
  AsyncReply,
  type CommandSpec,
  changesIndex,
  deletesDocuments,
  dropsIndex,
  type NodeHandler,
  type NodeHandlers,
  type Reply,
  searchCommands,
} from "../../../execution/commands/index.ts";
import { checkReadOnly } from "../../keyspace/index.ts";
import { checkPermission, checkPrefixes } from "../checks/index.ts";
import type { Client, SharedState } from "../state/index.ts";

const handlerOf =
  (spec: CommandSpec, shared: SharedState): NodeHandler<Client> =>
  (args, client) => {
    const deletes = shared.indexes.refusal(client.database) ?? (dropsIndex(spec) && deletesDocuments(spec, args));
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
    const done = (reply: Reply): void => asyncReply.complete(reply);
    if (dropsIndex(spec)) shared.indexes.drop(args[0] as Uint8Array, deletes, caller, done);
    else shared.indexes.amend(spec, args, caller, done);
    return asyncReply;
  };

/** Returns the handlers of the commands that change an index or an alias. Most others are requests (`IndexRequest`). */
export const changeIndexHandlers = (shared: SharedState): NodeHandlers<Client> =>
  Object.fromEntries(
    Object.values(searchCommands)
      .filter(changesIndex)
      .map((spec) => [spec.name, handlerOf(spec, shared)]),
  );
