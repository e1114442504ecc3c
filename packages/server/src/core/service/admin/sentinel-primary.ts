import { LEADER_WAIT_MS, META_GROUP, type NodeId, utf8Bytes } from "../../base/index.ts";
import { PRIMARY_NAME } from "../../execution/commands/index.ts";
import { type NodeApi, onDemotion } from "../../node/index.ts";
import type { NodeInfo } from "../../replication/cluster/index.ts";
import type { PubSub } from "../pubsub/index.ts";
import { MasterGuesses, type NamedNode } from "./sentinel-guesses.ts";

const SWITCH_CHANNEL = utf8Bytes("+switch-master");
const RESET_CHANNEL = utf8Bytes("+reset-master");

type Node = Pick<
  NodeApi,
  "id" | "map" | "nowMs" | "leaderOf" | "isUp" | "isCutOff" | "hasUnhealthyLinks" | "onTick" | "onMap"
>;

/** Which nodes report the role of a master on their RESP ports: all, or only the one that Sentinel names. */
export type ReportedRole = "all" | "elected";

interface Options {
  readonly closeWhenCutOff?: boolean | undefined;
  readonly reportedRole?: ReportedRole | undefined;
}

const addressOf = ({ addresses }: NamedNode): string => `${addresses.host} ${addresses.respPort}`;

/**
 * Chooses the node that Sentinel clients are told to use as their primary, and announces changes to this node's
 * subscribers.
 *
 * Any node could serve those clients, but some clients listen to all sentinels at once, so the nodes have to agree.
 * They all name the leader of the meta group, because that node is also known to reach a quorum. That leadership
 * moves away from a node whose disk or links are unhealthy, but does not return.
 *
 * A demoted cluster has no primary, and neither has a node that stays without a leader. They can only guess.
 */
export class SentinelPrimary {
  readonly #node: Node;
  readonly #pubsub: Pick<PubSub, "announce">;
  readonly #options: Options;
  /** The primary that subscribers know of. */
  #announced: NodeInfo | undefined;
  readonly #guesses: MasterGuesses;
  /** The addresses that have been named without a leader. Their clients must be told when there is one again. */
  readonly #namedMeanwhile = new Set<string>();
  /** Clients may be using this node because it has named itself, as the leader or during an election. */
  #hasNamedItself = false;
  /** The cluster has been demoted or a standby, so subscribers may be using another site until they are told. */
  #wasSecondSite = false;
  #leaderlessSinceMs: number | undefined;

  constructor(node: Node, pubsub: Pick<PubSub, "announce">, options: Options) {
    this.#options = options;
    this.#node = node;
    this.#pubsub = pubsub;
    this.#guesses = new MasterGuesses(node);
    node.onTick(() => void this.#followLeader());
    onDemotion(node, () => this.#announceReset());
  }

  /**
   * Returns the leader, or this node if it stands in for one. Otherwise there is only a `guess`. A client that keeps the
   * answer gets the last leader in place of a stand-in, which may be cut off and then could not correct itself.
   */
  choose(keepsAnswer = false): NodeInfo | undefined {
    const leader = this.#followLeader();
    if (leader !== undefined || !this.#standsIn) return leader;
    if (keepsAnswer && this.#announced !== undefined && this.#node.map.nodes.size > 1) return this.#announced;
    this.#hasNamedItself = true;
    return this.#remember(this.#node.map.nodes.get(this.#node.id));
  }

  /** Returns a node that is worth trying, and another one at the next call. */
  guess(): NamedNode | undefined {
    return this.#remember(this.#guesses.next());
  }

  /** Whether all nodes but the elected one report themselves as its replicas. */
  get isOnlyMaster(): boolean {
    return this.#options.reportedRole === "elected";
  }

  get isDemoted(): boolean {
    return this.#node.map.demotedAt !== undefined;
  }

  get elected(): NodeInfo | undefined {
    return this.#followLeader();
  }

  isReachable(id: NodeId): boolean {
    return id === this.#node.id || this.#node.isUp(id);
  }

  /** Any leader that such a node still knows is on its own side of the partition. */
  get #sendsClientsAway(): boolean {
    return this.#options.closeWhenCutOff === true && this.#node.isCutOff;
  }

  /**
   * During an election a node names itself, and queues commands until the election is over. If that takes too long, it
   * may be cut off from the quorum. A node with unhealthy links does not wait for that, because it often loses sight of
   * a leader that the others still have. Neither does a node that has known no leader since its start, or one that
   * reports itself as a replica.
   */
  get #standsIn(): boolean {
    const { map, nowMs, hasUnhealthyLinks } = this.#node;
    if (this.isDemoted) return false;
    if (map.nodes.size === 1) return true;
    if (this.#sendsClientsAway || hasUnhealthyLinks || this.#announced === undefined || this.isOnlyMaster) return false;
    return nowMs - (this.#leaderlessSinceMs as number) <= LEADER_WAIT_MS;
  }

  #remember<Named extends NamedNode>(named: Named | undefined): Named | undefined {
    if (named?.id !== undefined) this.#namedMeanwhile.add(addressOf(named));
    return named;
  }

  #followLeader(): NodeInfo | undefined {
    const node = this.#node;
    const id = this.#sendsClientsAway ? undefined : node.leaderOf(META_GROUP)?.node;
    const leader = id !== undefined && this.isReachable(id) ? node.map.nodes.get(id) : undefined;
    this.#leaderlessSinceMs = leader === undefined ? (this.#leaderlessSinceMs ?? node.nowMs) : undefined;
    const isSecondSite = this.isDemoted || node.map.standby !== undefined;
    this.#wasSecondSite ||= isSecondSite;
    if (leader === undefined && this.#hasNamedItself && !this.#standsIn) this.#announceReset();
    if (leader === undefined || this.isDemoted) return undefined;
    const isOpened = this.#wasSecondSite && !isSecondSite;
    if (isOpened || leader !== this.#announced || this.#namedMeanwhile.size > 0) this.#announce(leader, isOpened);
    this.#wasSecondSite = isSecondSite;
    this.#hasNamedItself = leader.id === node.id;
    this.#guesses.onMaster(leader.id);
    return leader;
  }

  /** A cluster that has been opened does not know the other site's primary, and gives its own as the former one. */
  #announce(leader: NodeInfo, isOpened: boolean): void {
    const current = addressOf(leader);
    const known = [...(this.#announced === undefined ? [] : [addressOf(this.#announced)]), ...this.#namedMeanwhile];
    const former = known.find((address) => address !== current);
    if (former !== undefined || isOpened)
      this.#pubsub.announce(SWITCH_CHANNEL, utf8Bytes(`${PRIMARY_NAME} ${former ?? current} ${current}`));
    this.#announced = leader;
    this.#namedMeanwhile.clear();
  }

  /**
   * Makes the clients that ask only after an event, as Lettuce does with `readFrom`, ask again. A guess is never
   * announced with `+switch-master`, because other clients would follow it and leave the real primary.
   */
  #announceReset(): void {
    const former = this.#announced ?? this.#node.map.nodes.get(this.#node.id);
    if (former !== undefined)
      this.#pubsub.announce(RESET_CHANNEL, utf8Bytes(`master ${PRIMARY_NAME} ${addressOf(former)}`));
    this.#hasNamedItself = false;
  }
}
