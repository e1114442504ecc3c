import { NODES_MAX, type NodeId } from "../base/index.ts";
import { isWorseConnected } from "./connectivity.ts";
import type { Link } from "./link.ts";
import { isDialedDirectly, isRelay, type RelayRequest, type Routes } from "./relay-codec.ts";
import type { PeerAddress } from "./stream.ts";

/** Tells the peers which nodes this one cannot dial, and finds relays from what they tell in turn. */
export class RouteTable {
  readonly #links: ReadonlyMap<NodeId, Link>;
  readonly #isMember: (node: NodeId) => boolean;
  /** It is replaced at each change, so that a stream can tell whether it has sent the current one. */
  #own: Routes = new Map();

  constructor(links: ReadonlyMap<NodeId, Link>, isMember: (node: NodeId) => boolean) {
    this.#links = links;
    this.#isMember = isMember;
  }

  /** Call every tick. It sends nothing unless a route has changed or a stream is new. */
  announce(): void {
    if (this.#hasChanged()) {
      const routes = [...this.#links].flatMap(([node, { route }]) =>
        route === "direct" ? [] : [[node, route] as const],
      );
      this.#own = new Map(routes.slice(0, NODES_MAX));
    }
    // A peer that can dial this node can use it as a relay, even if no link of the cluster is up yet.
    for (const link of this.#links.values()) (link.up ? link.controlStream : link.incoming)?.sendRoutes(this.#own);
  }

  #hasChanged(): boolean {
    for (const { node, route } of this.#links.values()) if (route !== (this.#own.get(node) ?? "direct")) return true;
    return false;
  }

  /** Returns the links to the nodes that can relay to `target`. A node whose event loop is blocked cannot. */
  relaysTo(target: NodeId): Link[] {
    return [...this.#links.values()].filter(({ node, up, route, controlStream, outgoing }) => {
      const stream = up ? controlStream : outgoing;
      if (node === target || stream?.peerRoutes === undefined || stream.blockedNotices > 0) return false;
      return isDialedDirectly(route) && isDialedDirectly(stream.peerRoutes.get(target)) && this.#isMember(node);
    });
  }

  /** See `PeerLinks.hasBetterConnectedPeer`. */
  hasBetterConnectedPeer(): boolean {
    return this.#own.size > 0 && isWorseConnected(this.#missingOf(this.#own), new Map(this.#missingOfPeers()));
  }

  peersWithMoreLinks(): NodeId[] {
    const own = this.#missingOf(this.#own);
    return this.#missingOfPeers().flatMap(([node, missing]) => (missing.length < own.length ? [node] : []));
  }

  #missingOfPeers(): (readonly [NodeId, NodeId[]])[] {
    return [...this.#links.values()].flatMap(({ node, up, controlStream }) => {
      const routes = controlStream?.peerRoutes;
      return up && routes !== undefined && this.#isMember(node) ? [[node, this.#missingOf(routes)] as const] : [];
    });
  }

  #missingOf(routes: Routes): NodeId[] {
    return [...routes].filter(([node, route]) => !isRelay(route) && this.#isMember(node)).map(([node]) => node);
  }

  /** Returns the address at which this node reaches the request's target, or undefined if it must not relay. */
  addressFor({ from, directory, to }: RelayRequest): PeerAddress | undefined {
    const isFromPeer = this.#links.get(from)?.incoming?.peer?.directory === directory;
    if (!isFromPeer || !this.#isMember(from) || !this.#isMember(to) || from === to) return undefined;
    const link = this.#links.get(to);
    return link !== undefined && isDialedDirectly(link.route) ? link.outgoing?.target : undefined;
  }
}
