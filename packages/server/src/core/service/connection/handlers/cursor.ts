import { type NodeHandlers, searchCommands } from "../../../execution/commands/index.ts";
import { replyFormOf } from "../../indexes/index.ts";
import { checkPrefixes } from "../checks/index.ts";
import type { Client, SharedState } from "../state/index.ts";

/** FT.CURSOR is not an `IndexRequest`, because those can be repeated, and a repeated READ would skip rows. */
export const cursorHandlers = (shared: SharedState): NodeHandlers<Client> => ({
  [searchCommands.cursor.name]: (args, client) =>
    shared.indexes.refusal(client.database) ??
    shared.indexes.cursorCommands.run(args, {
      resp: replyFormOf(client),
      isRestricted: () => client.user?.keys !== undefined,
      checkPrefixes: (prefixes, writes) => checkPrefixes(client, shared, prefixes, writes),
    }),
});
