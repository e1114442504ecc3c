import { type GroupId, type NodeId, type SlotRange, SlotSet } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { GroupHint } from "../../replication/messages/index.ts";

/**
 * A client that opens its connections as it goes must ask all masters within this time. A node refuses all listings for
 * as long after its share has changed, so a longer time would prolong every failover.
 */
export const SUM_MS_MAX = 5_000;

export interface ListersDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs">;
  /** A client may use a topology for this long. */
  readonly retentionMs: number;
  isUp(node: NodeId): boolean;
  /** Whether the group is a shard with slots, so that a topology names its leader. */
  isListed(group: GroupId): boolean;
  slotsOf(group: GroupId): readonly SlotRange[];
  /** Whether the cluster has just been created. Its empty shards then get their leaders as listers. */
  isNew(): boolean;
}

/** A connection of a cluster client. */
export interface Asker {
  /** The monotonic time at which the connection was opened. Without it, the topology is current. */
  readonly connectedMs?: number;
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
 *
 * A node's *share* is the slots of the shards that it lists. If a slot passes to another share between two replies, the
 * node that replies later has seen its own share change. It refuses, whatever caused the change (`mayStraddleChange`).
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
  /** The shards that have got their first slots, and whose leader is not known yet. */
  readonly #added: Set<GroupId> = new Set();
  #share: SlotSet = new SlotSet();
  #shareChangedMs: number;
  /** The time of each connection's latest call of `mayStraddleChange`. */
  readonly #askedMs: WeakMap<Asker, number> = new WeakMap();

  constructor(deps: ListersDependencies, hasRestarted: boolean) {
    this.#deps = deps;
    // A restarted node does not know its former share.
    this.#shareChangedMs = hasRestarted ? deps.env.monotonicMs() : Number.NEGATIVE_INFINITY;
  }

  /** Returns undefined until the shard's leader has named a lister that is a master. */
  listerOf(group: GroupId): NodeId | undefined {
    const node = this.#listers.get(group)?.node;
    return node !== undefined && this.#isMaster(node) ? node : undefined;
  }

  /** Whether the asker's topology may lack a lister, so that the sum of its replies would lack keys. */
  mayMissLister(asker: Asker): boolean {
    const { self, env, retentionMs } = this.#deps;
    if (asker.connectedMs === undefined) return false;
    const nowMs = env.monotonicMs();
    // A client that connects to a master is taken to have a current topology. One that asks another node has an old one.
    const openedMs = this.#masters.has(self) ? asker.connectedMs : Number.NEGATIVE_INFINITY;
    const informedMs = Math.max(nowMs - retentionMs, openedMs, this.#informedMs.get(asker) ?? openedMs);
    // Equal times count, because the asker's own topology may be the one that omitted the lister.
    return [...this.#listers.values()].some(
      ({ node }) => (this.#omittedMs.get(node) ?? Number.NEGATIVE_INFINITY) >= informedMs,
    );
  }

  /**
   * Whether this node's share may have changed since the asker got another master's reply for the same sum. That sum
   * began after the connection's previous listing, or else after it was opened or within `SUM_MS_MAX`. Call this once
   * for each listing, and refuse the listing if it returns true.
   */
  mayStraddleChange(asker: Asker): boolean {
    const { env, retentionMs } = this.#deps;
    const nowMs = env.monotonicMs();
    const beganMs = Math.min(nowMs - SUM_MS_MAX, this.#askedMs.get(asker) ?? asker.connectedMs ?? nowMs);
    this.#askedMs.set(asker, nowMs);
    return this.#shareChangedMs >= Math.max(beganMs, nowMs - retentionMs);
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
    // The first leader that this node hears of may have been a master all along, unless the shard is new.
    const isChange = this.#added.delete(group) || previous !== undefined;
    if (isChange && node !== self && !this.#masters.has(node)) this.#omittedMs.set(node, this.#wasMasterMs);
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
    this.#setLister(hint, node);
    return node;
  }

  #setLister({ group, term, keys }: ShardHint, node: NodeId): void {
    const previous = this.#listers.get(group)?.node;
    this.#listers.set(group, { node, term });
    if (node === previous) return;
    // The empty shards of a new cluster add nothing to any sum.
    if (keys === 0 && this.#deps.isNew()) this.#share = this.#currentShare();
    else this.#updateShare();
  }

  #currentShare(): SlotSet {
    const { self, slotsOf } = this.#deps;
    return new SlotSet([...this.#listers].flatMap(([group, { node }]) => (node === self ? slotsOf(group) : [])));
  }

  #updateShare(): void {
    const share = this.#currentShare();
    if (!share.equals(this.#share)) this.#shareChangedMs = this.#deps.env.monotonicMs();
    this.#share = share;
  }

  /** Records the choice of another node that leads the shard. Returns the same as `onLeader`. */
  onHint(hint: ShardHint, leader: NodeId, node: NodeId): boolean {
    if (!this.#deps.isListed(hint.group) || hint.term < (this.#listers.get(hint.group)?.term ?? 0)) return false;
    this.#setLister(hint, node);
    const needsHints = this.onLeader(hint.group, leader);
    if (hint.keys === 0 && this.#deps.isNew()) this.#omittedMs.delete(node);
    return needsHints;
  }

  /** Forgets the shards that have lost their slots, and the nodes that have left. `added` have got their first slots. */
  onMap(nodes: Pick<ReadonlySet<NodeId>, "has">, added: readonly GroupId[]): void {
    for (const group of added) this.#added.add(group);
    for (const records of [this.#leaders, this.#listers, this.#added])
      for (const group of records.keys()) if (!this.#deps.isListed(group)) records.delete(group);
    for (const node of this.#omittedMs.keys()) if (!nodes.has(node)) this.#omittedMs.delete(node);
    this.#dropFormerMasters();
    this.#updateShare();
  }

  #isMaster(node: NodeId): boolean {
    return this.#masters.has(node) && this.#deps.isUp(node);
  }

  #dropFormerMasters(): void {
    const current = new Set([...this.#leaders.values()].map(({ node }) => node));
    for (const node of this.#masters) if (!current.has(node)) this.#masters.delete(node);
  }
}
