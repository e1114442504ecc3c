import {
  DATABASES,
  type GroupId,
  type Index,
  LEVEL_FIRST,
  NO_REPLICA,
  type NodeId,
  type Term,
  index as toIndex,
} from "../base/index.ts";
import { type ClusterMap, type CurrentMap, hostsOf, nodeOf } from "../cluster/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type { Log } from "../log/index.ts";
import { type DatabaseHint, encodeHints, type GroupHint, type Hints } from "../messages/index.ts";
import type { RaftCore } from "../raft/index.ts";
import type { Replica } from "../replica/index.ts";
import type { Upgrade } from "../upgrade/index.ts";
import { Calm } from "./calm.ts";
import { CatchUp } from "./catch-up.ts";
import { ClockWatch } from "./clock-watch.ts";
import { Fitness } from "./fitness.ts";

/** A node must have been connected for so long before it is given leaderships. */
const STEADY_MS = 2_000;

/** Who leads a group, as far as it is known. */
export interface LeaderHint {
  readonly node: NodeId;
  readonly term: Term;
  /** Keys of the group, when the hint was given. */
  readonly keys: number;
  /** The same by database. Only set for a group without a serving replica here, and only if its leader tells. */
  readonly databases?: readonly DatabaseHint[] | undefined;
}

/** The databases in which a replica has keys. */
export function databasesOf({ machine }: Pick<Replica, "machine">): DatabaseHint[] {
  const databases: DatabaseHint[] = [];
  if (machine.keyspace.keys === 0) return databases;
  for (let database = 0; database < DATABASES; database += 1) {
    const { keys, expiring } = machine.keyspace.database(database);
    if (keys > 0) databases.push({ database, keys, expiring });
  }
  return databases;
}

/** What this node knows by itself, and what it reaches others by. */
export interface Surroundings {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs" | "wallMs">;
  readonly links: PeerLinks;
  readonly raft: Pick<RaftCore, "progress">;
  readonly log: Pick<Log, "last">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly upgrade: Pick<Upgrade, "levels">;
}

/**
 * What nodes tell each other beside Raft: who leads which group (for those that do not host it), how far its slowest
 * member is (so that the others keep its entries too), where its log ends, which map they have, what their clocks
 * say, which levels they speak, and that they should not lead.
 * Hints: every one may be lost or late, and none decides anything that must be right.
 */
export class LeaderHints {
  readonly #at: Surroundings;
  /** The leader of a group that has no replica here, or none that serves, became known. */
  readonly #leaderFound: (group: GroupId) => void;
  readonly #leaders: Map<GroupId, LeaderHint> = new Map();
  readonly #draining: Set<NodeId> = new Set();
  readonly #abstains: Map<NodeId, readonly GroupId[]> = new Map();
  readonly clock: ClockWatch = new ClockWatch();
  readonly fitness: Fitness = new Fitness(this.clock);
  readonly catchUp: CatchUp = new CatchUp();
  readonly calm: Calm = new Calm();
  readonly #upSinceMs: Map<NodeId, number> = new Map();
  /** Of the map below. */
  #hosts: ReadonlySet<NodeId> = new Set();
  #hostsOf: ClusterMap | undefined;

  constructor(at: Surroundings, leaderFound: (group: GroupId) => void) {
    this.#at = at;
    this.#leaderFound = leaderFound;
  }

  /** This node, or one that it is connected with. */
  isUp(node: NodeId): boolean {
    return node === this.#at.self || this.#at.links.isUp(node);
  }

  /** By the replica here, if one runs; else by what was heard. */
  leaderOf(group: GroupId): LeaderHint | undefined {
    const replica = this.#at.replicas.get(group);
    if (replica === undefined || !replica.serves) return this.#leaders.get(group);
    const node = replica.leader === NO_REPLICA ? undefined : nodeOf(this.#at.map.current, group, replica.leader);
    return node === undefined ? undefined : { node, term: replica.term, keys: replica.machine.keyspace.keys };
  }

  /** The node that leads the group, if it is known and can be reached. */
  reachableLeader(group: GroupId): NodeId | undefined {
    const leader = this.leaderOf(group);
    return leader !== undefined && this.isUp(leader.node) ? leader.node : undefined;
  }

  /** Connected for a while and not about to stop: leaderships may be given to it. */
  isSteady(node: NodeId): boolean {
    const since = this.#upSinceMs.get(node);
    return since !== undefined && !this.#draining.has(node) && this.#at.env.monotonicMs() - since >= STEADY_MS;
  }

  /** It said that it should not lead. */
  isYielding(node: NodeId): boolean {
    return this.#draining.has(node);
  }

  /** It said that its replica of the group does not serve: it would not take over either. */
  abstains(node: NodeId, group: GroupId): boolean {
    if (node === this.#at.self) return this.#at.replicas.get(group)?.serves === false;
    return this.#abstains.get(node)?.includes(group) === true;
  }

  linkUp(node: NodeId): void {
    this.#upSinceMs.set(node, this.#at.env.monotonicMs());
  }

  linkDown(node: NodeId): void {
    this.#upSinceMs.delete(node);
    this.#draining.delete(node);
    this.#abstains.delete(node);
    this.clock.forget(node);
    this.calm.forget(node);
    for (const replica of this.#at.replicas.values()) {
      if (nodeOf(this.#at.map.current, replica.group, replica.leader) === node)
        replica.leaderHeardMs = Number.NEGATIVE_INFINITY;
    }
    for (const [group, hint] of this.#leaders) if (hint.node === node) this.#leaders.delete(group);
  }

  tick(nowMs: number): void {
    const { self, map, upgrade } = this.#at;
    if (this.#hostsOf !== map.current) {
      this.#hostsOf = map.current;
      this.#hosts = hostsOf(map.current);
    }
    this.fitness.tick(nowMs);
    this.calm.tick(this.#hosts, self, upgrade.levels.inForce > LEVEL_FIRST, nowMs);
  }

  /** Tells all nodes that are connected. */
  send(): void {
    const { self, env, links, log } = this.#at;
    const groups: GroupHint[] = [];
    const abstains: GroupId[] = [];
    for (const replica of this.#at.replicas.values()) {
      if (!replica.serves) abstains.push(replica.group);
      if (!replica.leads) continue;
      replica.heldByAll = this.#heldByAll(replica);
      replica.release();
      const { group, term, id, heldByAll } = replica;
      const { keys } = replica.machine.keyspace;
      groups.push({ group, term, leader: id, heldByAll, keys, last: log.last(group), databases: databasesOf(replica) });
    }
    const map = this.#at.map.current;
    const draining = this.fitness.yields;
    const { levels } = this.#at.upgrade;
    const wallMs = env.wallMs();
    const message = encodeHints({ mapVersion: map.version, draining, groups, wallMs, abstains, levels });
    for (const node of map.nodes.keys()) {
      // A copy for each: a link takes over what it is given.
      if (node !== self && links.isUp(node)) links.send(node, message.slice());
    }
  }

  /** The highest index that every member holds: entries above it are kept for those that are behind. */
  #heldByAll(replica: Replica): Index {
    let held = replica.applied as number;
    for (const peer of this.#at.raft.progress(replica.group)) {
      if (peer.peer !== replica.id) held = Math.min(held, peer.matched);
    }
    return toIndex(held);
  }

  receive(from: NodeId, hints: Hints): void {
    if (hints.draining) this.#draining.add(from);
    else this.#draining.delete(from);
    if (hints.wallMs !== undefined) this.clock.heard(from, hints.wallMs, this.#at.env.wallMs());
    if (hints.abstains === undefined) this.#abstains.delete(from);
    else this.#abstains.set(from, hints.abstains);
    const nowMs = this.#at.env.monotonicMs();
    this.calm.heard(from, nowMs);
    for (const hint of hints.groups) this.#receive(from, hint, nowMs);
  }

  #receive(from: NodeId, hint: GroupHint, nowMs: number): void {
    const replica = this.#at.replicas.get(hint.group);
    // One that does not serve has no word on where its group is led: requests must find the way there.
    if (replica !== undefined && replica.stopped === undefined) {
      // The first one may be here before the replica knows whom it follows.
      if (hint.term >= replica.term) this.catchUp.heard(hint.group, hint.last);
      if (replica.leader === hint.leader && replica.term === hint.term) {
        replica.heldByAll = hint.heldByAll;
        replica.leaderHeardMs = nowMs;
        replica.release();
      }
      if (replica.serves) return;
    }
    const knownTerm: Term | undefined = this.#leaders.get(hint.group)?.term;
    if (knownTerm !== undefined && knownTerm > hint.term) return;
    this.#leaders.set(hint.group, { node: from, term: hint.term, keys: hint.keys, databases: hint.databases });
    this.#leaderFound(hint.group);
  }
}
