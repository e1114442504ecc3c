import {
  type GroupId,
  LEADER_WAIT_MS,
  LEVEL_1,
  type NodeId,
  ROUTING_QUEUE_BYTES_MAX,
  rulesAt,
} from "../../base/index.ts";
import { coordinatorOf } from "../cluster/index.ts";
import { FULL_LINK_VALID_MS, TimeoutExtension } from "../leadership/index.ts";
import { MessageTag } from "../messages/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";

/** A link is full when a message has waited in its queue for this long. */
const FULL_WAIT_MS = 100;
/** A node with a full link reports it this often, which is well within the shortest timer that resends. */
const REPORT_PERIOD_MS = 250;
const REPORT = Uint8Array.of(MessageTag.linkFull);
const NEVER = Number.NEGATIVE_INFINITY;

type Dependencies = Pick<RoutingDependencies, "self" | "env" | "links" | "map" | "hints" | "upgrade">;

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
  readonly #leaderlessSinceMs: Map<GroupId, number> = new Map();
  #anyFullMs = NEVER;
  #reportedMs = NEVER;
  #tickMs: number;
  readonly #extension: TimeoutExtension = new TimeoutExtension();

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#tickMs = deps.env.monotonicMs();
  }

  /** Whether the node sends and reads the reports of full links and of dropped replies. */
  exchangesReports(node: NodeId): boolean {
    return node === this.#deps.self || rulesAt(this.#deps.upgrade.levelOf(node) ?? LEVEL_1).reportsFullLinks;
  }

  /**
   * Returns the latest time at which a request to the node, or its reply, may have been waiting for a link. Timers that
   * resend count from then. An older release drops replies silently when its link is full, so its timers never wait.
   */
  queuedUntilMs(node: NodeId, group?: GroupId): number {
    if (!this.exchangesReports(node)) return NEVER;
    // The coordinator in turn waits for the leaders of the shards.
    const isCoordinator = group !== undefined && group === coordinatorOf(this.#deps.map.current);
    return isCoordinator ? this.#anyFullMs : (this.#fullMs.get(node) ?? NEVER);
  }

  /** Returns the time that is added to timeouts. A request to a group without a leader does not wait for a link. */
  timeoutExtensionMs(group?: GroupId): number {
    const { ms } = this.#extension;
    if (ms === 0 || group === undefined || this.#deps.hints.reachableLeader(group) !== undefined) return ms;
    // A change of leader must not fail the requests that have already waited for a link.
    const sinceMs = this.#leaderlessSinceMs.get(group) ?? this.#tickMs;
    this.#leaderlessSinceMs.set(group, sinceMs);
    return this.#tickMs - sinceMs < LEADER_WAIT_MS ? ms : 0;
  }

  onReport(from: NodeId): void {
    this.#noteFull(from, this.#deps.env.monotonicMs());
  }

  onLinkDown(node: NodeId): void {
    this.#fullMs.delete(node);
    this.#samples.delete(node);
  }

  tick(nowMs: number): void {
    const { self, map, hints } = this.#deps;
    for (const node of map.current.nodes.keys()) {
      if (node === self || !this.#isFull(node, nowMs)) continue;
      this.#noteFull(node, nowMs);
      this.#noteFull(self, nowMs);
      if (nowMs - this.#reportedMs >= REPORT_PERIOD_MS) this.#report(nowMs);
    }
    this.#extension.advance(nowMs - this.#tickMs, nowMs - this.#anyFullMs < FULL_LINK_VALID_MS);
    this.#tickMs = nowMs;
    for (const group of this.#leaderlessSinceMs.keys())
      if (this.#extension.ms === 0 || hints.reachableLeader(group) !== undefined) this.#leaderlessSinceMs.delete(group);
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
    for (const node of map.current.nodes.keys())
      if (node !== self && this.exchangesReports(node)) links.send(node, REPORT, ROUTING_QUEUE_BYTES_MAX);
  }
}
