import { rulesAt, SherdError, slot } from "../../base/index.ts";
import {
  AsyncReply,
  type CommandSpec,
  err,
  type NodeHandler,
  type NodeHandlers,
  type Reply,
  suspensionSteps,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { mayCoordinate } from "./coordination.ts";
import { ALL_SHARDS } from "./scripts.ts";

const NOT_UPGRADED = err(new SherdError("SHERD_LEVEL_NOT_YET", "Suspending expiry needs format level 4.").message);

const handlerOf =
  (spec: CommandSpec, node: NodeApi): NodeHandler<unknown> =>
  (args) => {
    // A new cluster can be ready one tick before this node's directory records the level.
    const { minPeerLevel, inForce } = node.inspect().levels;
    const isUpgraded = rulesAt(Math.max(minPeerLevel, inForce)).suspendsExpiry;
    if (!isUpgraded || !mayCoordinate(ALL_SHARDS, node)) return NOT_UPGRADED;
    const asyncReply = new AsyncReply();
    const complete = (reply: Reply): void => asyncReply.complete(reply);
    node.coordinate({ ...ALL_SHARDS, spec, args, slot: slot(0), complete });
    return asyncReply;
  };

/** Returns the handlers of SHERD.EXPIRY, which covers the whole cluster on both ports. */
export const suspensionHandlers = (node: NodeApi): NodeHandlers<unknown> =>
  Object.fromEntries(Object.values(suspensionSteps).map((spec) => [spec.name, handlerOf(spec, node)]));
