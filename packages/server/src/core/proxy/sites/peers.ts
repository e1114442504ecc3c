import { IDLE_MS } from "../timing.ts";
import { Peer, type PeerOwner } from "./peer.ts";

/**
 * The table of one site's nodes, which owns all probes. It has the proxy's node, the leaders and homes in use, and all
 * other addresses during a *search*.
 */
export class Peers {
  /** The proxy's node. It stays in the table even if the map no longer has its address. */
  own: Peer | undefined;
  isSearching = false;
  readonly #owner: PeerOwner;
  readonly #peers: Map<string, Peer> = new Map();

  constructor(owner: PeerOwner) {
    this.#owner = owner;
  }

  get all(): Peer[] {
    return [...this.#peers.values()];
  }

  get(name: string): Peer | undefined {
    return this.#peers.get(name);
  }

  /** Starts or keeps probing the node. Returns undefined if the address is not one of the site's. */
  use(name: string): Peer | undefined {
    const peer = this.#open(name);
    if (peer !== undefined) peer.idleMs = 0;
    return peer;
  }

  /** Probes all addresses until `endSearch`. Call it again to include new ones. */
  search(): void {
    if (!this.isSearching) for (const peer of this.#peers.values()) peer.refresh();
    this.isSearching = true;
    for (const name of this.#owner.addresses.keys()) this.#open(name);
  }

  endSearch(): void {
    if (!this.isSearching) return;
    this.isSearching = false;
    this.#dropUnused();
  }

  /** Whether another node reports that this one runs a long command, and may be silent without having failed. */
  isBusy({ probe }: Peer): boolean {
    const nodeId = probe.view?.nodeId;
    if (nodeId === undefined || probe.failure !== undefined) return false;
    return this.all.some(({ view }) => view?.busyNodes.includes(nodeId) === true);
  }

  tick(elapsedMs: number): void {
    for (const peer of this.#peers.values()) peer.tick(elapsedMs, this.isSearching);
    this.#dropUnused();
  }

  close(): void {
    for (const peer of this.#peers.values()) peer.close();
    this.#peers.clear();
  }

  #open(name: string): Peer | undefined {
    let peer = this.#peers.get(name);
    const address = peer === undefined ? this.#owner.addresses.get(name) : undefined;
    if (address !== undefined) {
      peer = new Peer(this.#owner, address);
      this.#peers.set(name, peer);
    }
    return peer;
  }

  #dropUnused(): void {
    for (const [name, peer] of this.#peers) {
      const isWanted = (this.isSearching || peer.idleMs < IDLE_MS) && this.#owner.addresses.has(name);
      if (isWanted || peer === this.own) continue;
      peer.close();
      this.#peers.delete(name);
    }
  }
}
