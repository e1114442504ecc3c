import type { GroupId, NodeId } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { GroupHint } from "../../replication/messages/index.ts";

export interface ListersDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs" | "wallMs">;
  /** A client may use a topology for this long. */
  readonly retentionMs: number;
  isUp(node: NodeId): boolean;
  /** Whether the group is a shard with slots, so that a topology names its leader. */
  isListed(group: GroupId): boolean;
  /** Whether the cluster has just been created. Its empty shards then get their leaders as listers. */
  isNew(): boolean;
}

/** A connection of a cluster client. */
export interface Asker {
  /** The time at which the connection was opened, in milliseconds since 1970. Without it, the topology is current. */
  readonly openedMs?: number;
}

type ShardHint = Pick<GroupHint, "group" | "term" | "keys">;

/**
 * Decides which node reports each shard in KEYS and DBSIZE on the cluster port. That node is the shard's *lister*.
 *
 * A cluster client adds up the replies of the masters of its topology, which may be old, and the nodes cannot know it.
 * The sum is right if the listers are among those masters, and do not change between the replies. A shard therefore
 * keeps its lister when its leader moves, for as long as the lister is a master of any shard. Otherwise it gets the node
 * that has been a master for longest. A leader becomes the lister once all valid topologies name it.
 *
 * Only the leader decides, and sends the result with its hints, so the nodes agree although their histories differ.
 */
export class Listers {
  readonly #deps: ListersDependencies;
  readonly #listers: Map<GroupId, { readonly node: NodeId; readonly term: number }> = new Map();
  /** The last known leader of each shard. An election does not change it until there is a winner. */
  readonly #leaders: Map<GroupId, { readonly node: NodeId; readonly sinceMs: number }> = new Map();
  /** The nodes in `#leaders`, in the order in which they became masters. */
  readonly #masters: Set<NodeId> = new Set();
  /** For each node, the last time at which a topology had this node as a master, but not that one. */
  readonly #omittedMs: Map<NodeId, number> = new Map();
  #wasMasterMs: number = Number.NEGATIVE_INFINITY;
  /** The time at which each connection last got a topology. */
  readonly #informedMs: WeakMap<Asker, number> = new WeakMap();

  constructor(deps: ListersDependencies) {
    this.#deps = deps;
  }

  /** Returns undefined until the shard's leader has named a lister that is a master. */
  listerOf(group: GroupId): NodeId | undefined {
    const node = this.#listers.get(group)?.node;
    return node !== undefined && this.#isMaster(node) ? node : undefined;
  }

  /** Whether the asker's topology may lack a lister, so that the sum of its replies would lack keys. */
  mayMissLister(asker: Asker): boolean {
    const { self, env, retentionMs } = this.#deps;
    if (asker.openedMs === undefined) return false;
    const nowMs = env.monotonicMs();
    // A client that connects to a master is taken to have a current topology. One that asks another node has an old one.
    const openedMs = this.#masters.has(self) ? nowMs - (env.wallMs() - asker.openedMs) : Number.NEGATIVE_INFINITY;
    const informedMs = Math.max(nowMs - retentionMs, openedMs, this.#informedMs.get(asker) ?? openedMs);
    return [...this.#listers.values()].some(({ node }) => (this.#omittedMs.get(node) ?? informedMs) > informedMs);
  }

  /** Call this for each topology that a client gets. It may name this node for a shard that has no leader. */
  onTopology(masters: ReadonlySet<NodeId>, asker: Asker | undefined): void {
    const nowMs = this.#deps.env.monotonicMs();
    if (asker !== undefined) this.#informedMs.set(asker, nowMs);
    if (!masters.has(this.#deps.self) || this.#deps.isNew()) return;
    for (const node of this.#masters) if (!masters.has(node)) this.#omittedMs.set(node, nowMs);
  }

  /** Returns true if this node must send its hints, because a shard that it leads needs another lister. */
  onLeader(group: GroupId, node: NodeId): boolean {
    const { self, env, isListed } = this.#deps;
    const previous = this.#leaders.get(group)?.node;
    if (previous === node || !isListed(group)) return false;
    const nowMs = env.monotonicMs();
    if (this.#masters.has(self)) this.#wasMasterMs = nowMs;
    // The first leader that this node hears of may have been a master all along.
    if (previous !== undefined && node !== self && !this.#masters.has(node))
      this.#omittedMs.set(node, this.#wasMasterMs);
    this.#leaders.set(group, { node, sinceMs: nowMs });
    this.#masters.add(node);
    this.#dropFormerMasters();
    return [...this.#leaders].some(([led, leader]) => leader.node === self && this.listerOf(led) === undefined);
  }

  /** Chooses the listers of the shards that this node leads. Returns those that are other nodes. */
  choose(hints: readonly ShardHint[]): Map<GroupId, NodeId> {
    const { self, isListed } = this.#deps;
    const shards = hints.filter(({ group }) => isListed(group));
    for (const { group } of shards) this.onLeader(group, self);
    return new Map(shards.map((hint) => [hint.group, this.#choose(hint)] as const).filter(([, node]) => node !== self));
  }

  #choose(hint: ShardHint): NodeId {
    const { self, env, retentionMs, isNew } = this.#deps;
    const ledMs = env.monotonicMs() - (this.#leaders.get(hint.group)?.sinceMs as number);
    const node =
      ledMs >= retentionMs || (hint.keys === 0 && isNew())
        ? self
        : (this.listerOf(hint.group) ?? [...this.#masters].find((master) => this.#isMaster(master)) ?? self);
    this.#listers.set(hint.group, { node, term: hint.term });
    return node;
  }

  /** Records the choice of another node that leads the shard. Returns the same as `onLeader`. */
  onHint(hint: ShardHint, leader: NodeId, node: NodeId): boolean {
    if (!this.#deps.isListed(hint.group) || hint.term < (this.#listers.get(hint.group)?.term ?? 0)) return false;
    this.#listers.set(hint.group, { node, term: hint.term });
    const needsHints = this.onLeader(hint.group, leader);
    if (hint.keys === 0 && this.#deps.isNew()) this.#omittedMs.delete(node);
    return needsHints;
  }

  /** Forgets the shards that have lost their slots, and the nodes that have left. */
  onMap(nodes: Pick<ReadonlySet<NodeId>, "has">): void {
    for (const records of [this.#leaders, this.#listers])
      for (const group of records.keys()) if (!this.#deps.isListed(group)) records.delete(group);
    for (const node of this.#omittedMs.keys()) if (!nodes.has(node)) this.#omittedMs.delete(node);
    this.#dropFormerMasters();
  }

  #isMaster(node: NodeId): boolean {
    return this.#masters.has(node) && this.#deps.isUp(node);
  }

  #dropFormerMasters(): void {
    const current = new Set([...this.#leaders.values()].map(({ node }) => node));
    for (const node of this.#masters) if (!current.has(node)) this.#masters.delete(node);
  }
}
