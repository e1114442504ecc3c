import { type ErrorReply, errorReply, maySetTtl } from "../../execution/commands/index.ts";
import type { Request } from "../replica/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";

/** Returns the error with which a leader rejects a request that would run at a wrong time. The client may retry. */
export function timeErrorFor(
  { clock, name }: RoutingDependencies,
  { spec }: Request,
  args: readonly Uint8Array[],
): ErrorReply | undefined {
  // Log time may be as old as the last entry before the start. A TTL that was counted from it would end early.
  if (!clock.isKnown && maySetTtl("relative", spec, args)) {
    return errorReply(
      "CLUSTERDOWN",
      `Node ${name} cannot set a TTL or run a script until a majority of the nodes' clocks agrees. See \`sherd status\`.`,
    );
  }
  return undefined;
}
