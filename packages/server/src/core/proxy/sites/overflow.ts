import type { NodeView } from "../../execution/commands/index.ts";
import { IDLE_MS, PATIENCE_MS, RETRY_MS_MAX } from "../timing.ts";
import type { Peer } from "./peer.ts";
import type { Target } from "./target.ts";

const ROOM = { none: 0, little: 1, ample: 2 } as const;

interface Home {
  /** `Peer.losses` when the home began. */
  readonly losses: number;
  /** For how long no client has used the node, and for how long it has lacked a leader that the proxy's node reaches. */
  idleMs: number;
  limitedMs: number;
}

/** Gives clients a home on other nodes while the proxy's node is full. A client then stays there. */
export class Overflow {
  readonly #homes: Map<Target, Home> = new Map();
  /** The recent refusals by node id. Each counts until a later view says otherwise. */
  readonly #refusals: Map<string, { readonly view: NodeView | undefined; leftMs: number }> = new Map();
  readonly #random32: () => number;

  constructor(random32: () => number) {
    this.#random32 = random32;
  }

  get isEmpty(): boolean {
    return this.#homes.size === 0;
  }

  /** Returns undefined unless the target is one of these homes. It stays one only if its clients keep calling this. */
  use(target: Target | undefined): Peer | undefined {
    const home = target && this.#homes.get(target);
    if (home !== undefined) home.idleMs = 0;
    return home && target?.peer;
  }

  /** Returns the node for a new connection, which is `preferred` unless that is full. Moving earlier would break CLIENT TRACKING REDIRECT. */
  homeInsteadOf(preferred: Target): Target {
    const { view } = preferred.peer.probe;
    const room = this.#roomOf(view);
    if (view === undefined || room > ROOM.none) return preferred;
    const peers = this.#peersOf(preferred).filter((peer) => !isLimited(peer.view, view));
    const most = Math.max(room, ...peers.map((peer) => this.#roomOf(peer.view)));
    if (most === room) return preferred;
    const best = peers.filter((peer) => this.#roomOf(peer.view) === most);
    const peer = best[this.#random32() % best.length] as Peer;
    const { nodeId } = peer.view as NodeView;
    for (const target of this.#homes.keys()) if (target.peer === peer && target.nodeId === nodeId) return target;
    const target = { site: preferred.site, peer, nodeId };
    this.#homes.set(target, { losses: peer.losses, idleMs: 0, limitedMs: 0 });
    return target;
  }

  /** The node has refused a connection because of `maxclients`. Returns whether another node may have room. */
  onFull(target: Target): boolean {
    this.#refusals.set(target.nodeId, { view: target.peer.probe.view, leftMs: RETRY_MS_MAX });
    const hasRoom = (view: NodeView | undefined): boolean => view?.nodeId !== target.nodeId && this.#roomOf(view) > 0;
    if (hasRoom(target.site.choice.current?.view)) return true;
    return this.#peersOf(target).some(({ isPending, view }) => isPending || hasRoom(view));
  }

  /** Returns true if a home has ended. The caller must then close its clients' connections. */
  tick(elapsedMs: number): boolean {
    for (const [nodeId, refusal] of this.#refusals) {
      refusal.leftMs -= elapsedMs;
      if (refusal.leftMs <= 0) this.#refusals.delete(nodeId);
    }
    const { size } = this.#homes;
    for (const [target, home] of this.#homes) {
      const { peer } = target;
      const { peers, choice } = target.site;
      home.idleMs += elapsedMs;
      home.limitedMs = isLimited(peer.view, choice.current?.view) ? home.limitedMs + elapsedMs : 0;
      // As for the proxy's node, a move closes subscribers, so it needs a better node and spares one that is only busy.
      const hasFailed = Math.max(peer.downMs, home.limitedMs) >= PATIENCE_MS && choice.isServing && !peers.isBusy(peer);
      const isCutOff = peer.losses !== home.losses || peers.use(peer.name) !== peer;
      if (hasFailed || isCutOff || home.idleMs >= IDLE_MS) this.#homes.delete(target);
    }
    return this.#homes.size < size;
  }

  clear(): void {
    this.#homes.clear();
  }

  #peersOf({ site, peer }: Target): Peer[] {
    const skipped = [peer.name, site.choice.current?.name];
    return [...site.addresses.keys()].flatMap((name) => (skipped.includes(name) ? [] : (site.peers.use(name) ?? [])));
  }

  #roomOf(view: NodeView | undefined): number {
    return view === undefined || this.#refusals.get(view.nodeId)?.view === view ? ROOM.none : ROOM[view.room];
  }
}

const isLimited = (view: NodeView | undefined, other: NodeView | undefined): boolean =>
  view !== undefined && other !== undefined && view.shardsWithoutLeader > other.shardsWithoutLeader;
