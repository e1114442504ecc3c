import type { NodeId, ReplicaId } from "../../base/index.ts";
import type { Demand } from "./traffic.ts";

/** A voter on another connected node that has the group's rows. */
export interface Candidate {
  readonly node: NodeId;
  readonly replica: ReplicaId;
  /** A steady node is eligible, and has been connected for a while. A fallback is ineligible, but works. */
  readonly health: "steady" | "eligible" | "fallback" | "ineligible";
  readonly hasMoreLinks: boolean;
  /** The group has indexes, and the member cannot answer all their searches. */
  readonly lacksIndexes: boolean;
  /** Undefined if the member has not answered the leader recently. */
  readonly matched: number | undefined;
  /** The time that the member needs to apply its committed entries, or 0 if it could serve at once. */
  readonly applyLagMs: number;
}

/** What a leader knows about its group. */
export interface LeaderView {
  readonly self: NodeId;
  /**
   * - An ineligible leader can wait until its successor has caught up.
   * - A lagging one has just been elected, and serves nothing until it has applied its entries.
   * - A failing one must go at once, but serves better than a member that lags.
   * - A disabled one serves nothing, or is about to exit.
   */
  readonly health: "eligible" | "ineligible" | "lagging" | "failing" | "disabled";
  /** As for a candidate, but only once the other members have had the time to report the same. */
  readonly lacksIndexes: boolean;
  /** The index that a member must have in order to be current. */
  readonly applied: number;
  readonly candidates: readonly Candidate[];
  /** The members' nodes that are not leaving. The first is the preferred one. */
  readonly staying: readonly NodeId[];
  /** Those of them to which traffic may draw the leader. */
  readonly attracting: readonly NodeId[];
  /** The coordinator's node, if the group may gather there. */
  readonly coordinator: NodeId | undefined;
  readonly demand: Demand;
}

/**
 * Returns the member that should take over now, if any. Members rank by health, then indexes, then traffic, then preference.
 * A member that lags in applying takes over only from a disabled leader, and only if no other can.
 *
 * Leaders come to rest, because an unhealthy leader gives way only to better health or more links, a healthy one only to
 * a healthy member whose indexes are no worse, and the traffic that draws a leader to a node also keeps it there.
 */
export function chooseSuccessor(view: LeaderView): Candidate | undefined {
  const successor = choosePromptSuccessor(view);
  if (successor !== undefined || view.health !== "disabled") return successor;
  const laggards = view.candidates.filter(({ matched, health }) => matched !== undefined && health !== "ineligible");
  return laggards.sort((a, b) => a.applyLagMs - b.applyLagMs)[0];
}

/** Chooses among the members that can serve at once. */
function choosePromptSuccessor(view: LeaderView): Candidate | undefined {
  const { health, applied, candidates, staying } = view;
  const active = candidates.filter(({ matched, applyLagMs }) => matched !== undefined && applyLagMs === 0);
  active.sort((a, b) => (b.matched ?? 0) - (a.matched ?? 0));
  const fallbacks = active.filter((one) => one.health === "fallback");
  const isCurrent = (one: Candidate): boolean => active.includes(one) && (one.matched ?? 0) >= applied;
  if (health !== "eligible" && health !== "ineligible") {
    const eligible = active.filter((one) => one.health === "steady" || one.health === "eligible");
    // A member that lacks entries may lag even more once it has them.
    if (health === "lagging") return [...eligible, ...fallbacks].find(isCurrent);
    return eligible.find((one) => !one.lacksIndexes && isCurrent(one)) ?? eligible[0] ?? fallbacks[0];
  }
  const steady = candidates.filter((one) => one.health === "steady" && staying.includes(one.node));
  const ready = steady.filter(isCurrent);
  const best = bestOf(choicesOf(view, steady, ready), view);
  if (best === undefined) return fallbacks.find(({ hasMoreLinks }) => hasMoreLinks);
  return ready.find(({ node }) => node === best);
}

/** Returns the nodes among which traffic and preference decide. `ready` has the steady members that have caught up. */
function choicesOf({ self, health, lacksIndexes }: LeaderView, steady: Candidate[], ready: Candidate[]): NodeId[] {
  const nodesOf = (members: Candidate[]): NodeId[] => members.map(({ node }) => node);
  const withIndexes = (members: Candidate[]): NodeId[] => nodesOf(members.filter((one) => !one.lacksIndexes));
  if ((health !== "eligible" || lacksIndexes) && withIndexes(ready).length > 0) return withIndexes(ready);
  if (health !== "eligible") return nodesOf(ready);
  // A healthy leader waits for the best member to catch up, so that the leadership moves only once.
  const able = withIndexes(steady);
  return [self, ...(lacksIndexes && able.length === 0 ? nodesOf(steady) : able)];
}

/** Ranks equally healthy nodes. Without a reason for another node, the first one is best. */
function bestOf(nodes: NodeId[], { self, staying, attracting, coordinator, demand }: LeaderView): NodeId | undefined {
  const attracts = (node: NodeId | undefined): boolean => nodes.some((one) => one === node && attracting.includes(one));
  const gathers = demand.attractsToCoordinator && coordinator !== self && attracts(coordinator);
  if (demand.keepsLeader && attracts(self) && (demand.hasClearMajority || !gathers)) return self;
  if (attracts(demand.source)) return demand.source;
  if (gathers || (demand.keepsAtCoordinator && coordinator === self && attracts(self))) return coordinator;
  return nodes.find((node) => node === staying[0]) ?? nodes[0];
}
