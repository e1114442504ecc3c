import { utf8Bytes } from "../../base/index.ts";
import {
  AsyncReply,
  bulk,
  integer,
  NOT_AN_INTEGER,
  type NodeHandlers,
  OK,
  parseInt64,
  type Reply,
} from "../../execution/commands/index.ts";
import {
  acknowledgeMismatches,
  type ChangeComparison,
  comparisonOf,
  requestCheck,
} from "../../replication/cluster/index.ts";
import type { AdminSources, Caller } from "./sources.ts";

export function verifyHandlers({ node }: AdminSources): NodeHandlers<Caller> {
  /** `result` sees a map that has this change and all earlier ones. */
  const after = (change: ChangeComparison, result: () => Reply): AsyncReply => {
    const asyncReply = new AsyncReply();
    node.changeComparison(change, (reply) => asyncReply.complete(reply === OK ? result() : reply));
    return asyncReply;
  };
  return {
    "sherd.verify|start": () => after(requestCheck(node.timeMs ?? 0), () => integer(comparisonOf(node.map).request)),
    "sherd.verify|list": () =>
      after(
        (record) => record,
        () => bulk(utf8Bytes(JSON.stringify(comparisonOf(node.map).mismatches))),
      ),
    "sherd.verify|acknowledge": (args) => {
      const ids = args.map((id) => parseInt64(id));
      return ids.includes(undefined) ? NOT_AN_INTEGER : after(acknowledgeMismatches(ids.map(Number)), () => OK);
    },
  };
}
