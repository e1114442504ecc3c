import { utf8Bytes } from "../../base/index.ts";
import type { FullCompactionAction } from "../../env/index.ts";
import { AsyncReply, bulk, err, type NodeHandlers, type Reply } from "../../execution/commands/index.ts";
import type { AdminSources, Caller } from "./sources.ts";

const NO_ENGINE = err("this node cannot compact its storage engine");

export function compactHandlers({ serverInfo: { controlFullCompaction } }: AdminSources): NodeHandlers<Caller> {
  const handlerOf = (action: FullCompactionAction) => (): Reply | AsyncReply => {
    if (controlFullCompaction === undefined) return NO_ENGINE;
    const reply = new AsyncReply();
    controlFullCompaction(action, (status) => reply.complete(bulk(utf8Bytes(JSON.stringify(status)))));
    return reply;
  };
  return {
    "sherd.compact|start": handlerOf("start"),
    "sherd.compact|status": handlerOf("status"),
    "sherd.compact|stop": handlerOf("stop"),
  };
}
