import { type GroupId, type NodeId, ROUTING_QUEUE_BYTES_MAX } from "../../base/index.ts";
import { coordinatorOf } from "../cluster/index.ts";
import { FULL_LINK_VALID_MS } from "../leadership/index.ts";
import { MessageTag } from "../messages/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";

/** A link is full when a message has waited in its queue for this long. */
const FULL_WAIT_MS = 100;
/** A node with a full link reports it this often, which is well within the shortest timer that resends. */
const REPORT_PERIOD_MS = 250;
const REPORT = Uint8Array.of(MessageTag.linkFull);
const NEVER = Number.NEGATIVE_INFINITY;

type Dependencies = Pick<RoutingDependencies, "self" | "env" | "links" | "map" | "hints" | "replicas">;

/**
 * Tells a message that waits for a full link from one that is lost. A forwarded request can wait in three queues: on
 * its way to the leader, as an entry on its way to a follower, and as a reply. Its sender sees only the first, so a
 * node with a full link reports that to all its peers.
 */
export class FullLinks {
  readonly #deps: Dependencies;
  /** When the link to each node, or any link of that node, was last known to be full. This node is included. */
  readonly #fullMs: Map<NodeId, number> = new Map();
  /** For each link with queued messages, a position in its queue whose wait is being measured. */
  readonly #samples: Map<NodeId, { readonly mark: number; readonly takenMs: number }> = new Map();
  #anyFullMs = NEVER;
  #reportedMs = NEVER;
  #tickMs = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /**
   * Returns the latest time at which a request to the node, or its reply, may have been waiting for a link. Timers that
   * resend count from then.
   */
  queuedUntilMs(node: NodeId, group?: GroupId): number {
    // The coordinator in turn waits for the leaders of the shards.
    const isCoordinator = group !== undefined && group === coordinatorOf(this.#deps.map.current);
    return isCoordinator ? this.#anyFullMs : (this.#fullMs.get(node) ?? NEVER);
  }

  /** Whether requests to the group, or to any group, may be waiting for a link. Without a leader they are not. */
  delays(group?: GroupId): boolean {
    if (group === undefined) return this.#tickMs - this.#anyFullMs < FULL_LINK_VALID_MS;
    const leader = this.#deps.hints.reachableLeader(group);
    if (leader === undefined) return false;
    // Reads of locked keys wait for the coordinator.
    if (this.#deps.replicas.get(group)?.stateMachine.lockingBatch !== undefined) return this.delays();
    return this.#tickMs - this.queuedUntilMs(leader, group) < FULL_LINK_VALID_MS;
  }

  onReport(from: NodeId): void {
    this.#noteFull(from, this.#deps.env.monotonicMs());
  }

  onLinkDown(node: NodeId): void {
    this.#fullMs.delete(node);
    this.#samples.delete(node);
  }

  tick(nowMs: number): void {
    const { self, map } = this.#deps;
    for (const node of map.current.nodes.keys()) {
      if (node === self || !this.#isFull(node, nowMs)) continue;
      this.#noteFull(node, nowMs);
      this.#noteFull(self, nowMs);
      if (nowMs - this.#reportedMs >= REPORT_PERIOD_MS) this.#report(nowMs);
    }
    this.#tickMs = nowMs;
  }

  /** A link whose peer has vanished also counts as full, until the transport closes it for its silence. */
  #isFull(node: NodeId, nowMs: number): boolean {
    const { links } = this.#deps;
    const sample = this.#samples.get(node);
    if (sample !== undefined && !links.hasSent(node, sample.mark)) return nowMs - sample.takenMs >= FULL_WAIT_MS;
    const mark = links.sendMark(node);
    if (links.hasSent(node, mark)) this.#samples.delete(node);
    else this.#samples.set(node, { mark, takenMs: nowMs });
    return false;
  }

  #noteFull(node: NodeId, nowMs: number): void {
    this.#fullMs.set(node, nowMs);
    this.#anyFullMs = nowMs;
  }

  #report(nowMs: number): void {
    const { self, links, map } = this.#deps;
    this.#reportedMs = nowMs;
    for (const node of map.current.nodes.keys()) if (node !== self) links.send(node, REPORT, ROUTING_QUEUE_BYTES_MAX);
  }
}
