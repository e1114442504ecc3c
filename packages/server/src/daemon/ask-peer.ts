import type { NodeId } from "../core/base/index.ts";
import type { NodeStatus, PeerQueries, QueryFailure } from "../core/node/index.ts";
import { STATUS_TIMEOUT_MS } from "./limits.ts";

export type NoReplyReason = QueryFailure | "late";

/** Sends a monitoring query to another node, and waits for at most STATUS_TIMEOUT_MS. The reply is not validated. */
export function askPeer<Reply>(
  queries: Pick<PeerQueries, "ask">,
  node: NodeId,
  query: unknown,
): Promise<Reply | NoReplyReason> {
  return new Promise((resolve) => {
    const withdraw = queries.ask(node, query, (result) => {
      clearTimeout(timer);
      resolve("reply" in result ? (result.reply as Reply) : result.failure);
    });
    if (typeof withdraw === "string") return resolve(withdraw);
    const timer = setTimeout(() => {
      withdraw();
      resolve("late");
    }, STATUS_TIMEOUT_MS).unref();
  });
}

type StatusResult = Promise<NodeStatus | NoReplyReason>;

/** Returns a function that fetches a peer's status. Concurrent calls share a query, so one per peer is in flight at most. */
export function peerStatusFetcher(queries: Pick<PeerQueries, "ask">): (node: NodeId) => StatusResult {
  const inFlight = new Map<NodeId, StatusResult>();
  return (node) => {
    const result =
      inFlight.get(node) ??
      askPeer<NodeStatus>(queries, node, { topic: "status", afterMs: 0 }).finally(() => inFlight.delete(node));
    inFlight.set(node, result);
    return result;
  };
}
