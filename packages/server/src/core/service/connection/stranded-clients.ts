import { noEffectError } from "../../execution/commands/index.ts";
import { InFlightRequest } from "./requests/index.ts";
import type { Client, SharedState } from "./state/index.ts";

/** The interval of the check. It also paces a client that keeps coming back, because it knows no other node. */
const CHECK_MS = 1_000;

const CUT_OFF = noEffectError("CLUSTERDOWN", "This node reaches no shard's leader; connect to another node");

function isStranded(client: Client): boolean {
  // No client can tell a node that is cut off from a quiet channel or an empty queue.
  if (client.blockedBy !== undefined || (client.subscriber?.total ?? 0) > 0) return true;
  // PUBLISH reaches no other node from here, and the subscribers have left.
  if (client.lastCommand?.name === "publish") return true;
  // Cluster clients look for another node after an error, and the operator's tools mean this very node.
  if (client.redirect || client.knowsSherd) return false;
  const { wasRefused, first } = client.replies;
  return !client.allowStale && (wasRefused || first instanceof InFlightRequest);
}

/**
 * Implements `closeWhenCutOff`. While the node is cut off, it closes the connections that need the other nodes, because
 * a client asks Sentinel or a load balancer for a node only when it connects.
 */
export class StrandedClients {
  readonly #shared: SharedState;
  #checkedMs = 0;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  tick(nowMs: number): void {
    const { node, serverInfo } = this.#shared;
    if (serverInfo.closeWhenCutOff !== true || nowMs - this.#checkedMs < CHECK_MS) return;
    this.#checkedMs = nowMs;
    const { isCutOff } = node;
    let connections = 0;
    for (const client of this.#shared.all) {
      if (isCutOff && isStranded(client) && client.dismiss(CUT_OFF)) connections += 1;
      client.replies.wasRefused = false;
    }
    if (connections === 0) return;
    const message = "this node reaches no shard's leader, so it closes the connections that need one (closeWhenCutOff)";
    node.warnRateLimited("cut off", message, { connections });
  }
}
