import { needsCoordinator, observing, type Reply } from "../../execution/commands/index.ts";
import type { NodeApi, Request } from "../../node/index.ts";

const OBSERVING: ReadonlySet<unknown> = new Set(Object.values(observing));

/**
 * Runs a request on its shard, or on the coordinator if the shard escalates it. Other requests can overtake it on the
 * way, so this is for callers that keep no order among their requests. A connection uses `EscalatedRequests` instead.
 *
 * The coordinator cannot run a log operation such as FLUSH, or a read that reports positions in a shard's log. Their
 * callers get the escalation.
 */
export function executeOrCoordinate(
  node: Pick<NodeApi, "execute" | "coordinate">,
  request: Request,
  onShardReply?: (reply: Reply) => void,
): void {
  const complete = (reply: Reply): void => {
    onShardReply?.(reply);
    if (needsCoordinator(reply) && request.spec.run !== undefined && !OBSERVING.has(request.spec))
      node.coordinate(request);
    else request.complete(reply);
  };
  node.execute({ ...request, complete });
}
