import { isConflict, needsCoordinator, observing, type Reply } from "../../execution/commands/index.ts";
import type { NodeApi, Request } from "../../node/index.ts";

const OBSERVING: ReadonlySet<unknown> = new Set(Object.values(observing));

/**
 * Runs a request on its shard. If the shard escalates the request, because a key stays locked or has moved, the
 * coordinator runs it instead. Other requests can overtake it on the way, so this function is for callers that keep no
 * order among their requests. A connection uses `EscalatedRequests` instead.
 *
 * The coordinator cannot run an internal command such as CLEAR_KEYS, or a read that reports positions in a shard's log.
 * For those, the caller gets the shard's NEEDS_COORDINATOR reply.
 */
export function executeOrCoordinate(
  node: Pick<NodeApi, "execute" | "coordinate" | "lockConflicts">,
  request: Request,
  onShardReply?: (reply: Reply) => void,
): void {
  let retries = 0;
  const complete = (reply: Reply): void => {
    onShardReply?.(reply);
    if (!needsCoordinator(reply) || request.spec.run === undefined || OBSERVING.has(request.spec))
      return request.complete(reply);
    if (!isConflict(reply)) return node.coordinate(request);
    node.lockConflicts.resolve(request.slot, retries, (mayRetry) => {
      retries += 1;
      if (mayRetry) node.execute({ ...request, complete });
      else node.coordinate(request, "escalated");
    });
  };
  node.execute({ ...request, complete });
}
