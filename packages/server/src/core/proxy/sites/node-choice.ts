import { coverageProbe } from "../../base/index.ts";
import { HEDGE_AFTER_MS, PATIENCE_MS, ROUND_TRIP_MS } from "../timing.ts";
import { type Peer, Rank } from "./peer.ts";
import type { Peers } from "./peers.ts";

/** Each move doubles the patience up to this, and each CALM_MS without one halves it. */
const PATIENCE_MS_MAX = 4 * PATIENCE_MS;
const CALM_MS = 15_000;

export interface ChoiceOwner {
  readonly peers: Peers;
  readonly hasSeveralShards: boolean;
  random32(): number;
  /** `isGraceful` says that the previous node still answers, so that its requests in flight may complete. */
  onChoice(previous: Peer | undefined, isGraceful: boolean): void;
}

/** Chooses the node of one site from its peers. It has all of them probed while that node is in doubt, or a spare is needed. */
export class NodeChoice {
  readonly #owner: ChoiceOwner;
  /** `Peer.losses` when the node in use was chosen. */
  #losses = 0;
  /** For how long the node in use has not been healthy. */
  #unhealthyMs = 0;
  #patienceMs: number = PATIENCE_MS;
  #calmMs = 0;
  /** The address of the node that the proxy has left within the last CALM_MS. */
  #left: string | undefined;
  /** The node that `spare` has returned last, and for how long the search still goes on for it. */
  #spare: Peer | undefined;
  #spareNeededMs = 0;

  constructor(owner: ChoiceOwner) {
    this.#owner = owner;
  }

  /** The node in use. It may have failed, if no other node answers either. */
  get current(): Peer | undefined {
    return this.#owner.peers.own;
  }

  get isSilent(): boolean {
    return (this.current?.silentMs ?? 0) >= PATIENCE_MS;
  }

  get isServing(): boolean {
    return this.current?.view !== undefined;
  }

  /**
   * Returns another node that answers. It starts a search, so a later call may find one if this one does not. With
   * `mayLackLeader`, the node may be waiting for an election.
   */
  spare(mayLackLeader: boolean): Peer | undefined {
    const { peers } = this.#owner;
    this.#spareNeededMs = PATIENCE_MS;
    if (!peers.isSearching) peers.search();
    const rankMin = mayLackLeader ? Rank.limited : Rank.healthy;
    const nodeId = this.current?.probe.view?.nodeId;
    const best = this.#bestOf(
      peers.all.filter((peer) => peer.rank >= rankMin && peer.isResponsive && peer.view?.nodeId !== nodeId),
    );
    this.#spare = best ?? this.#spare;
    // Its view says whether the slow node is only busy.
    best?.probe.hurry();
    return best;
  }

  /** Keeps the search going, and prefers this node. */
  keepSpare(peer: Peer): void {
    this.#spareNeededMs = PATIENCE_MS;
    this.#spare = peer;
  }

  tick(elapsedMs: number): void {
    this.#unhealthyMs = this.current?.rank === Rank.healthy ? 0 : this.#unhealthyMs + elapsedMs;
    this.#spareNeededMs -= elapsedMs;
    this.#calmMs += elapsedMs;
    if (this.#calmMs >= CALM_MS) {
      this.#calmMs = 0;
      this.#left = undefined;
      this.#patienceMs = Math.max(PATIENCE_MS, this.#patienceMs / 2);
    }
    this.review();
  }

  /** Call this when a probe has answered or failed. */
  review(): void {
    const { current } = this;
    const { peers } = this.#owner;
    // After a lost probe, the node has to be chosen again, which replaces the clients' connections too.
    const isLost = current === undefined || current.losses !== this.#losses;
    const rank = isLost ? Rank.unusable : current.rank;
    const doubtMs = Math.max(current?.silentMs ?? 0, this.#unhealthyMs);
    if (rank >= Rank.limited && doubtMs < HEDGE_AFTER_MS && this.#spareNeededMs <= 0) return peers.endSearch();
    peers.search();
    if ((rank >= Rank.limited && this.#unhealthyMs < PATIENCE_MS) || this.#awaitsAnswers) return;
    const best = this.#bestOf(peers.all);
    if (best === undefined || best.rank <= rank) return;
    // A move closes subscribers and sends all requests again, which makes an overload worse.
    const mayRecover = !isLost && current.isConnected && rank !== Rank.notServing;
    const patienceMs = best.name === this.#left ? PATIENCE_MS_MAX : this.#patienceMs;
    if (mayRecover && (doubtMs < patienceMs || peers.isBusy(current))) return;
    this.#use(best, rank !== Rank.unusable);
  }

  /** Stops using the node, which has been silent for too long or belongs to a former cluster. */
  abandon(): void {
    const previous = this.current;
    this.#owner.peers.own = undefined;
    if (previous !== undefined) this.#owner.onChoice(previous, false);
  }

  get #awaitsAnswers(): boolean {
    const { current } = this;
    const { peers, hasSeveralShards } = this.#owner;
    if (current?.isPending === true && !current.isConnected) return true;
    return peers.all.some(({ isPending, probe, silentMs }) => {
      // The first choice among several shards' nodes waits longer, because the seeds would otherwise get all proxies.
      const waitsLonger = current === undefined && (probe.isLoggingIn || (isPending && hasSeveralShards));
      return waitsLonger ? silentMs < HEDGE_AFTER_MS : isPending && silentMs < ROUND_TRIP_MS;
    });
  }

  /**
   * Among nodes of one rank, it prefers in this order: the node in use, one that the proxy has not just left, the spare
   * node, one with room for connections, and one with replicas. With one shard it prefers the leader, which forwards
   * nothing. The rest is random, so that many proxies spread over a large cluster.
   */
  #bestOf(peers: readonly Peer[]): Peer | undefined {
    const scoreOf = (peer: Peer): number => {
      const { view } = peer.probe;
      const merits = [
        peer === this.current,
        peer.name !== this.#left,
        peer === this.#spare,
        (view?.room ?? "ample") === "ample",
        view?.hasReplicas !== false,
        (view?.shardsLed ?? 0) > 0 && !(this.#owner.hasSeveralShards && view?.lanes !== undefined),
      ];
      return merits.reduce((score, merit) => 2 * score + Number(merit), peer.rank);
    };
    const answered = peers.filter(({ isPending }) => !isPending);
    const highest = Math.max(...answered.map(scoreOf));
    const best = answered.filter((peer) => scoreOf(peer) === highest);
    return best.length === 0 ? undefined : best[this.#owner.random32() % best.length];
  }

  #use(peer: Peer, isGraceful: boolean): void {
    const previous = this.current;
    if (previous?.isConnected === true) {
      if (!isGraceful) coverageProbe("proxy: silent node left");
      this.#patienceMs = Math.min(PATIENCE_MS_MAX, 2 * this.#patienceMs);
      this.#calmMs = 0;
      this.#left = previous.name;
    }
    this.#owner.peers.own = peer;
    this.#owner.peers.endSearch();
    this.#losses = peer.losses;
    this.#unhealthyMs = 0;
    this.#owner.onChoice(previous, isGraceful);
  }
}
