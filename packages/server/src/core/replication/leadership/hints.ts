import {
  DATABASES,
  type GroupId,
  type Level,
  NO_REPLICA,
  type NodeId,
  type Term,
  index as toIndex,
} from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import type { RaftCore } from "../../raft/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import { type CurrentMap, nodeOf } from "../cluster/index.ts";
import { type DatabaseHint, encodeHints, type GroupHint, type Hints, type IndexState } from "../messages/index.ts";
import type { Replica } from "../replica/index.ts";
import type { Upgrade } from "../upgrade/index.ts";
import type { CatchUp } from "./catch-up.ts";
import type { ClusterClock } from "./cluster-clock.ts";
import type { ExecutionLoad } from "./execution-load.ts";
import type { LeaderEligibility } from "./leader-eligibility.ts";
import { HINT_TIMEOUT_MS, type Quiescence } from "./quiescence.ts";

/** A node must have been connected for this long before leadership is transferred to it. */
const STEADY_MS = 2_000;
/**
 * Up to this size of the cluster, a new link makes a node send its hints to all peers, which spreads the news of a start
 * sooner. The number of those messages grows with the cube of the nodes that start together.
 */
const EAGER_NODES_MAX = 12;

/** The last known leader of a group. */
export interface LeaderHint {
  readonly node: NodeId;
  readonly term: Term;
  /** The number of keys in the group when the hint was sent. */
  readonly keys: number;
  /** The key counts by database. Set only if this node knows the leader from its hints. */
  readonly databases?: readonly DatabaseHint[] | undefined;
}

/** The databases in which a replica has keys. */
export function databasesOf({ stateMachine }: Pick<Replica, "stateMachine">): DatabaseHint[] {
  const databases: DatabaseHint[] = [];
  if (stateMachine.keyspace.keys === 0) return databases;
  for (let database = 0; database < DATABASES; database += 1) {
    const { keys, expiring } = stateMachine.keyspace.database(database);
    if (keys > 0) databases.push({ database, keys, expiring });
  }
  return databases;
}

/** Whether Raft has told the replica of no leader in that term or a later one. */
const lacksLeaderOf = (replica: Replica, term: Term): boolean =>
  replica.leader === NO_REPLICA ? term >= replica.term : term > replica.term && !replica.leads;

/** The parts of the node that `LeaderHints` depends on. */
export interface LeaderHintsDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs" | "wallMs" | "log">;
  readonly links: PeerLinks;
  readonly raft: Pick<RaftCore, "progress">;
  readonly log: Pick<Log, "first" | "last">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly upgrade: Pick<Upgrade, "levels" | "hashSeeds">;
  readonly clock: ClusterClock;
  readonly eligibility: LeaderEligibility;
  readonly executionLoad: ExecutionLoad;
  readonly catchUp: CatchUp;
  readonly quiescence: Quiescence;
  /** The nodes that report the shards' keys on the cluster port (`node/listing-scope/listers.ts`). */
  readonly listers?: () => {
    choose(hints: readonly GroupHint[]): ReadonlyMap<GroupId, NodeId>;
    /** Returns true if this node must send its own hints. */
    onHint(hint: GroupHint, leader: NodeId, lister: NodeId): boolean;
  };
}

/**
 * The hints that nodes exchange outside Raft:
 * - each group's leader, for nodes that do not host the group
 * - the match index of the group's slowest member, so that followers also keep the entries that it lacks
 * - the leader's last log index, and its group's format level
 * - whether each replica with indexes can answer searches
 * - which replicas lag in applying, and by how much
 * - which node reports each shard's keys on the cluster port, if that is not its leader
 * - the node's map version, clock and format levels, and whether it is eligible to lead and has the capacity
 *
 * Any hint may be lost or delayed, so correctness never depends on one.
 */
export class LeaderHints {
  readonly #deps: LeaderHintsDependencies;
  /** Called when a hint names the leader of a group, and no local replica knows that leader. */
  readonly #leaderFound: (group: GroupId) => void;
  readonly #leaders: Map<GroupId, LeaderHint> = new Map();
  /** When each of those hints arrived. */
  readonly #heardMs: Map<GroupId, number> = new Map();
  readonly #levels: Map<GroupId, Level> = new Map();
  readonly #ineligible: Set<NodeId> = new Set();
  readonly #overloaded: Set<NodeId> = new Set();
  readonly #voteOnlyGroups: Map<NodeId, readonly GroupId[]> = new Map();
  readonly #indexStates: Map<NodeId, ReadonlyMap<GroupId, IndexState>> = new Map();
  readonly #applyLagsMs: Map<NodeId, ReadonlyMap<GroupId, number>> = new Map();
  readonly #upSinceMs: Map<NodeId, number> = new Map();

  constructor(deps: LeaderHintsDependencies, leaderFound: (group: GroupId) => void) {
    this.#deps = deps;
    this.#leaderFound = leaderFound;
  }

  /** True for this node and for every connected node. */
  isUp(node: NodeId): boolean {
    return node === this.#deps.self || this.#deps.links.isUp(node);
  }

  /** Returns the leader according to the local replica, or according to the hints if they know better. */
  leaderOf(group: GroupId): LeaderHint | undefined {
    const replica = this.#deps.replicas.get(group);
    const hint = this.#leaders.get(group);
    if (replica === undefined || !replica.serves) return hint;
    if (hint !== undefined && lacksLeaderOf(replica, hint.term) && this.#hasRecentHint(group)) return hint;
    if (replica.leader === NO_REPLICA) return undefined;
    const node = nodeOf(this.#deps.map.current, group, replica.leader);
    return node === undefined ? undefined : { node, term: replica.term, keys: replica.stateMachine.keyspace.keys };
  }

  /** The highest format level that another node has reported for the group, or 0. */
  reportedLevelOf(group: GroupId): Level {
    return this.#levels.get(group) ?? 0;
  }

  /** Returns the node that leads the group, if it is known and reachable. */
  reachableLeader(group: GroupId): NodeId | undefined {
    const leader = this.leaderOf(group);
    return leader !== undefined && this.isUp(leader.node) ? leader.node : undefined;
  }

  /**
   * Whether the group has a reachable leader that still sends hints. A leader that has stepped down stops sending them.
   */
  hasActiveLeader(group: GroupId): boolean {
    const isRecent = this.#hasRecentHint(group);
    return (this.#deps.replicas.get(group)?.serves === true || isRecent) && this.reachableLeader(group) !== undefined;
  }

  /** The time since a hint last named a leader of the group that no local replica knew. */
  hintAgeMs(group: GroupId): number {
    return this.#deps.env.monotonicMs() - (this.#heardMs.get(group) ?? Number.NEGATIVE_INFINITY);
  }

  #hasRecentHint(group: GroupId): boolean {
    return this.hintAgeMs(group) <= HINT_TIMEOUT_MS;
  }

  /**
   * True if the node has been connected for a while and is eligible to lead, so that leadership may be transferred to
   * it.
   */
  isSteady(node: NodeId): boolean {
    const since = this.#upSinceMs.get(node);
    return since !== undefined && !this.#ineligible.has(node) && this.#deps.env.monotonicMs() - since >= STEADY_MS;
  }

  /** True if the node has reported that it should not lead. */
  isIneligible(node: NodeId): boolean {
    return this.#ineligible.has(node);
  }

  /** True if no leadership should be transferred to the node because of its clients' traffic (see `ExecutionLoad`). */
  isOverloaded(node: NodeId): boolean {
    return node === this.#deps.self ? this.#deps.executionLoad.isOverloaded : this.#overloaded.has(node);
  }

  /** True if the node's replica of the group only votes, and so cannot take over leadership. */
  isVoteOnly(node: NodeId, group: GroupId): boolean {
    if (node === this.#deps.self) return this.#deps.replicas.get(group)?.serves === false;
    return this.#voteOnlyGroups.get(node)?.includes(group) === true;
  }

  /** See `Replica.applyLagMs`. It is 0 for a node that has not reported a lag. */
  applyLagMsOf(node: NodeId, group: GroupId): number {
    if (node === this.#deps.self) return this.#deps.replicas.get(group)?.applyLagMs ?? 0;
    return this.#applyLagsMs.get(node)?.get(group) ?? 0;
  }

  hasIndexes(group: GroupId): boolean {
    for (const states of this.#indexStates.values()) if (states.has(group)) return true;
    return this.indexStateOf(this.#deps.self, group) !== undefined;
  }

  /** The state of the indexes of the node's replica. It is undefined if that has none, or has not received them yet. */
  indexStateOf(node: NodeId, group: GroupId): IndexState | undefined {
    if (node !== this.#deps.self) return this.#indexStates.get(node)?.get(group);
    const replica = this.#deps.replicas.get(group);
    const state = replica?.serves === true ? replica.indexes?.state : undefined;
    // The snapshot replaces the indexes, and the leader may hear of its end before the next hints.
    return state === "ready" && replica?.transfers.isReceiving === true ? "building" : state;
  }

  /** Sends the hints to the new peer at once. */
  linkUp(node: NodeId): void {
    this.#upSinceMs.set(node, this.#deps.env.monotonicMs());
    const { nodes } = this.#deps.map.current;
    if (nodes.size <= EAGER_NODES_MAX) this.send();
    else if (nodes.has(node)) this.send([node]);
  }

  linkDown(node: NodeId): void {
    this.#upSinceMs.delete(node);
    this.#ineligible.delete(node);
    this.#overloaded.delete(node);
    this.#voteOnlyGroups.delete(node);
    this.#indexStates.delete(node);
    this.#applyLagsMs.delete(node);
    this.#deps.clock.forget(node);
    this.#deps.quiescence.forget(node);
    for (const replica of this.#deps.replicas.values()) {
      if (nodeOf(this.#deps.map.current, replica.group, replica.leader) === node)
        replica.leaderHeardMs = Number.NEGATIVE_INFINITY;
    }
    for (const [group, hint] of this.#leaders) if (hint.node === node) this.#leaders.delete(group);
  }

  /** Updates the state that this node reports in its hints, and the state that it derives from its peers' hints. */
  tick(nowMs: number): void {
    const { self, env, map, eligibility, executionLoad, quiescence } = this.#deps;
    eligibility.tick(nowMs);
    const wasOverloaded = executionLoad.isOverloaded;
    executionLoad.tick(nowMs);
    if (executionLoad.isOverloaded && !wasOverloaded)
      env.log("info", "commands take most of this node's time: its clients attract no leaders for a while");
    quiescence.tick(map.current, self, nowMs);
  }

  /** Sends this node's hints to those of the nodes that are connected. */
  send(nodes: Iterable<NodeId> = this.#deps.map.current.nodes.keys()): void {
    const { self, env, links, log, eligibility, executionLoad } = this.#deps;
    const groups: GroupHint[] = [];
    const voteOnlyGroups: GroupId[] = [];
    let indexStates: Map<GroupId, IndexState> | undefined;
    let applyLagsMs: Map<GroupId, number> | undefined;
    for (const replica of this.#deps.replicas.values()) {
      if (!replica.serves) voteOnlyGroups.push(replica.group);
      if (replica.applyLagMs > 0) applyLagsMs = (applyLagsMs ?? new Map()).set(replica.group, replica.applyLagMs);
      const indexState = this.indexStateOf(self, replica.group);
      if (indexState !== undefined) indexStates = (indexStates ?? new Map()).set(replica.group, indexState);
      if (!replica.leads) continue;
      this.#updateMatchIndexes(replica);
      replica.release();
      const { group, term, id, retainedAfter } = replica;
      const { keyspace, level } = replica.stateMachine;
      const databases = databasesOf(replica);
      groups.push({
        group,
        term,
        leader: id,
        minMatchIndex: retainedAfter,
        keys: keyspace.keys,
        last: log.last(group),
        databases,
        level,
      });
    }
    const map = this.#deps.map.current;
    const { isIneligible } = eligibility;
    const { levels, hashSeeds } = this.#deps.upgrade;
    const wallMs = env.wallMs();
    const state = { mapVersion: map.version, isIneligible, isOverloaded: executionLoad.isOverloaded, wallMs };
    const ofReplicas = { voteOnlyGroups, ...(indexStates && { indexStates }), ...(applyLagsMs && { applyLagsMs }) };
    const listers = this.#deps.listers?.().choose(groups);
    const hints = { ...state, ...ofReplicas, groups, levels, hashSeeds, ...(listers?.size && { listers }) };
    const message = encodeHints(hints);
    for (const node of nodes) {
      if (node === self || !links.isUp(node)) continue;
      const clockOffsetMs = this.#deps.clock.offsetToReport(node);
      // Each link gets its own copy of the message.
      links.send(node, clockOffsetMs === undefined ? message.slice() : encodeHints({ ...hints, clockOffsetMs }));
    }
  }

  /**
   * Both indexes are at most the applied index. No entries are kept for a peer that waits for a snapshot. Its next index
   * shows that, whereas a match index of 0 may only mean that the peer has not answered this leader yet.
   */
  #updateMatchIndexes(replica: Replica): void {
    const first = this.#deps.log.first(replica.group);
    const { copying } = replica.transfers.pins;
    let lowest: number = replica.applied;
    let lowestServed = lowest;
    for (const { peer, matched, next } of this.#deps.raft.progress(replica.group)) {
      if (peer === replica.id) continue;
      lowest = Math.min(lowest, matched);
      const pin = copying.find((other) => other.peer === peer);
      if (pin !== undefined) lowestServed = Math.min(lowestServed, pin.from - 1);
      else if (next >= first) lowestServed = Math.min(lowestServed, matched);
    }
    replica.minMatchIndex = toIndex(lowest);
    replica.retainedAfter = toIndex(lowestServed);
  }

  receive(from: NodeId, hints: Hints): void {
    if (hints.isIneligible) this.#ineligible.add(from);
    else this.#ineligible.delete(from);
    if (hints.isOverloaded === true) this.#overloaded.add(from);
    else this.#overloaded.delete(from);
    this.#voteOnlyGroups.set(from, hints.voteOnlyGroups);
    if (hints.indexStates === undefined) this.#indexStates.delete(from);
    else this.#indexStates.set(from, hints.indexStates);
    if (hints.applyLagsMs === undefined) this.#applyLagsMs.delete(from);
    else this.#applyLagsMs.set(from, hints.applyLagsMs);
    const nowMs = this.#deps.env.monotonicMs();
    this.#deps.clock.heard(from, hints.wallMs, nowMs, hints.clockOffsetMs);
    this.#deps.quiescence.heard(from, nowMs);
    let mustSend = false;
    for (const hint of hints.groups) {
      if (this.#deps.listers?.().onHint(hint, from, hints.listers?.get(hint.group) ?? from) === true) mustSend = true;
      this.#receive(from, hint, nowMs);
    }
    if (mustSend) this.send();
  }

  #receive(from: NodeId, hint: GroupHint, nowMs: number): void {
    const replica = this.#deps.replicas.get(hint.group);
    this.#levels.set(hint.group, Math.max(hint.level, this.reportedLevelOf(hint.group)));
    if (replica !== undefined && replica.stopped === undefined) {
      // The first hint may arrive before the replica knows its leader.
      if (hint.term >= replica.term) this.#deps.catchUp.heard(hint.group, hint.last);
      if (replica.leader === hint.leader && replica.term === hint.term) {
        replica.minMatchIndex = hint.minMatchIndex;
        replica.retainedAfter = hint.minMatchIndex;
        replica.leaderHeardMs = nowMs;
        replica.release();
      }
      // A replica that serves learns its leader from Raft, except while the membership changes. The map lists a replica
      // before the Raft configuration does, and drops it later. No leader contacts the replica during those times.
      // A removed replica may not know that, so this applies to every cluster whose membership has ever changed.
      const mayBeUnconfigured = this.#deps.map.current.membership !== undefined && lacksLeaderOf(replica, hint.term);
      if (replica.serves && !mayBeUnconfigured) return;
      // A replica that has stopped at a command may not follow the leader, but must learn that the leader has passed it.
      if (replica.commandStop !== undefined) {
        replica.minMatchIndex = hint.minMatchIndex;
        replica.retainedAfter = hint.minMatchIndex;
      }
    }
    const knownTerm: Term | undefined = this.#leaders.get(hint.group)?.term;
    if (knownTerm !== undefined && knownTerm > hint.term) return;
    this.#leaders.set(hint.group, { node: from, term: hint.term, keys: hint.keys, databases: hint.databases });
    this.#heardMs.set(hint.group, nowMs);
    this.#leaderFound(hint.group);
  }
}
