import { type GroupId, hashSlotOf, META_GROUP, type NodeId, SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import {
  type ClusterMap,
  type CurrentMap,
  encodeMapWithSecret,
  firstLayoutOf,
  isSuccessorOf,
  layoutOf,
  type NodeInfo,
  type OwnedSlots,
} from "../../replication/cluster/index.ts";
import { encodeMapMessage, encodeMapRequest } from "../../replication/messages/index.ts";

/**
 * A node that has just started or stalled hears of a newer map from all peers at once. It asks only this many of them,
 * and asks others if no map has arrived after FETCH_RETRY_MS.
 */
const FETCH_SOURCES_MAX = 4;
const FETCH_RETRY_MS = 250;

/**
 * This node's copy of the cluster map, with a table from each slot to its shard. A node that hosts a replica of the
 * meta group gets new maps by applying that group's log. Any node also fetches the map from a peer whose leader hints
 * show a newer version.
 */
export class LocalMap implements CurrentMap {
  readonly #self: NodeInfo;
  readonly #links: Pick<PeerLinks, "send">;
  readonly #listeners: ((map: ClusterMap) => void)[] = [];
  /** The shard of each slot. The meta group (0) owns no slots, so its id means that the owner is unknown. */
  readonly #owners: Uint32Array = new Uint32Array(SLOT_COUNT);
  readonly #firstOwners: Uint32Array = new Uint32Array(SLOT_COUNT);
  /** The epoch of each slot's owner. It is 1 at first, and increases with every handover to another shard. */
  readonly #epochs: Uint32Array = new Uint32Array(SLOT_COUNT);
  /** See `NodeApi.ownerChanges`. */
  ownerChanges = 0;
  #current: ClusterMap;
  /** Addresses from handshakes. They override the map's until the meta group has recorded them. */
  readonly #handshakeInfo: Map<NodeId, NodeInfo> = new Map();
  readonly #env: Pick<Env, "monotonicMs">;
  /** The peers that have been asked for a newer map since `#askedSinceMs`. */
  readonly #asked: Set<NodeId> = new Set();
  #askedSinceMs = 0;
  /** The meta group's leader sends each map to nearly all nodes, so it encodes the map only once. */
  #encoded: { readonly map: ClusterMap; readonly message: Uint8Array } | undefined;

  constructor(self: NodeInfo, map: ClusterMap, links: Pick<PeerLinks, "send">, env: Pick<Env, "monotonicMs">) {
    this.#env = env;
    this.#self = self;
    this.#links = links;
    this.#current = map;
    this.#indexSlots();
    // Without a quorum, the meta group cannot record that this node has moved, but the operator's commands must find it.
    this.onHandshake(self);
  }

  get current(): ClusterMap {
    return this.#current;
  }

  /**
   * See `NodeApi.mapIsCurrent`. A node's boot counter counts its starts, and only the meta group writes it into the
   * map. A map with this node's current boot counter was therefore committed after this process started.
   */
  get isCurrent(): boolean {
    const known = this.#current.nodes.get(this.#self.id);
    return known !== undefined && known.bootCounter >= this.#self.bootCounter;
  }

  /** Registers a listener for newer maps. Listeners are called in the order of their registration. */
  onChange(listener: (map: ClusterMap) => void): void {
    this.#listeners.push(listener);
  }

  shardOf(slot: Slot): GroupId | undefined {
    const group = this.#owners[hashSlotOf(slot)] as GroupId;
    return group === META_GROUP ? undefined : group;
  }

  /** Returns the shard that owned the slot when the cluster was created. The result never changes. */
  firstShardOf(slot: Slot): GroupId | undefined {
    const group = this.#firstOwners[hashSlotOf(slot)] as GroupId;
    return group === META_GROUP ? undefined : group;
  }

  /**
   * Records the owner of a range of slots, unless an owner with the same or a higher epoch is known. The new owner's
   * node calls this before the map shows the handover. Otherwise it would redirect clients to the former owner's node,
   * which may redirect them back.
   */
  learnOwner({ from, to, group, epoch }: OwnedSlots): void {
    let isChanged = false;
    for (let slot = from; slot <= to; slot += 1) {
      if ((this.#epochs[slot] as number) >= epoch) continue;
      isChanged ||= epoch > 1;
      this.#epochs[slot] = epoch;
      this.#owners[slot] = group;
    }
    if (isChanged) this.ownerChanges += 1;
  }

  update(newer: ClusterMap): void {
    if (newer.version <= this.#current.version) return;
    // A meta replica that replays its log produces old maps again. Keep the newer users, so that a user whose access
    // was revoked cannot authenticate in the meantime.
    const { users } = this.#current;
    const map = users !== undefined && usersVersionOf(newer) < users.version ? { ...newer, users } : newer;
    this.#current = map;
    this.#asked.clear();
    this.#indexSlots();
    for (const listener of this.#listeners) listener(map);
    for (const info of this.#handshakeInfo.values()) this.#useHandshakeAddresses(info);
  }

  /** Records the addresses that a node reported in a handshake. */
  onHandshake(info: NodeInfo): void {
    const before = this.#handshakeInfo.get(info.id);
    if (before !== undefined && before.bootCounter >= info.bootCounter) return;
    this.#handshakeInfo.set(info.id, info);
    this.#useHandshakeAddresses(info);
  }

  /** Asks the node for its map, if `version`, which that node has, is newer than the local one. */
  fetchIfNewer(node: NodeId, version: number): void {
    if (version <= this.#current.version) return;
    const nowMs = this.#env.monotonicMs();
    if (nowMs - this.#askedSinceMs >= FETCH_RETRY_MS) this.#asked.clear();
    if (this.#asked.size === 0) this.#askedSinceMs = nowMs;
    if (this.#asked.size >= FETCH_SOURCES_MAX && !this.#asked.has(node)) return;
    this.#asked.add(node);
    this.#links.send(node, encodeMapRequest());
  }

  sendTo(node: NodeId): void {
    const map = this.#current;
    if (this.#encoded?.map !== map) this.#encoded = { map, message: encodeMapMessage(encodeMapWithSecret(map)) };
    this.#links.send(node, this.#encoded.message.slice());
  }

  receive(map: ClusterMap): void {
    if (isSuccessorOf(map, this.#current)) this.update(map);
  }

  #useHandshakeAddresses(info: NodeInfo): void {
    const known = this.#current.nodes.get(info.id);
    if (known === undefined || known.bootCounter >= info.bootCounter) return;
    const nodes = new Map(this.#current.nodes);
    // Keep the map's boot counter, because the meta group has not recorded the newer one yet.
    nodes.set(info.id, { ...known, addresses: info.addresses });
    this.#current = { ...this.#current, nodes };
  }

  #indexSlots(): void {
    for (const { from, to, group } of firstLayoutOf(this.#current)) this.#firstOwners.fill(group, from, to + 1);
    for (const range of layoutOf(this.#current)) this.learnOwner(range);
  }
}

/** Version 0 stands for the users from the node's settings, which are newer than no users at all. */
const usersVersionOf = ({ users }: ClusterMap): number => users?.version ?? -1;
