import { slot } from "../../base/index.ts";
import {
  AsyncReply,
  type CommandSpec,
  type NodeHandler,
  type NodeHandlers,
  type Reply,
  suspensionSteps,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { ALL_SHARDS } from "./scripts.ts";

const handlerOf =
  (spec: CommandSpec, node: NodeApi): NodeHandler<unknown> =>
  (args) => {
    const asyncReply = new AsyncReply();
    const complete = (reply: Reply): void => asyncReply.complete(reply);
    node.coordinate({ ...ALL_SHARDS, spec, args, slot: slot(0), complete });
    return asyncReply;
  };

/** Returns the handlers of SHERD.EXPIRY, which covers the whole cluster on both ports. */
export const suspensionHandlers = (node: NodeApi): NodeHandlers<unknown> =>
  Object.fromEntries(Object.values(suspensionSteps).map((spec) => [spec.name, handlerOf(spec, node)]));
