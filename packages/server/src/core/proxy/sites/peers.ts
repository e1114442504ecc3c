import type { Network } from "../../env/index.ts";
import type { NodeView } from "../../execution/commands/index.ts";
import type { Address } from "../wire/index.ts";
import { PATIENCE_MS, SILENT_REDIAL_MS } from "./node-choice.ts";
import { Probe, type ProbeOwner } from "./probe.ts";

/** A node is no longer probed after this long without a use. */
export const PEER_IDLE_MS = 60_000;
/** The delay before a failed probe is replaced doubles up to this, because the proxy may have no route to the node. */
const REDIAL_MS_FIRST = 20;
const REDIAL_MS_MAX = 2_000;

export interface PeerOwner extends Pick<ProbeOwner, "knownVersion" | "epoch"> {
  readonly network: Pick<Network, "dial">;
  readonly addresses: ReadonlyMap<string, Address>;
  /** The AUTH command for probes, if the proxy has one. */
  readonly login: Uint8Array | undefined;
  accepts(view: NodeView): boolean;
}

/** A node that the proxy uses besides its own. It has a probe of its own, because it can fail by itself. */
export class Peer implements ProbeOwner {
  probe: Probe;
  /** For how long the node has not been known to serve, and for how long nobody has asked for it. */
  downMs = 0;
  idleMs = 0;
  readonly #owner: PeerOwner;
  #redialMs: number = REDIAL_MS_FIRST;
  #refusedLogin: Uint8Array | undefined;

  constructor(owner: PeerOwner, address: Address) {
    this.#owner = owner;
    this.probe = new Probe(owner.network, address, this);
  }

  /** The latest answer, if it is recent and from a node of the site that serves. */
  get view(): NodeView | undefined {
    const { view, failure, silentMs } = this.probe;
    if (view === undefined || failure !== undefined || silentMs >= PATIENCE_MS) return undefined;
    return view.notServing.length === 0 && view.isMapCurrent && this.#owner.accepts(view) ? view : undefined;
  }

  get isDown(): boolean {
    return this.downMs >= PATIENCE_MS;
  }

  /** The first question may still get its answer. */
  get isPending(): boolean {
    const { view, failure, earlierFailure } = this.probe;
    return (view ?? failure ?? earlierFailure) === undefined && !this.isDown;
  }

  tick(elapsedMs: number): void {
    const { probe } = this;
    probe.tick(elapsedMs);
    this.idleMs += elapsedMs;
    this.downMs = this.view === undefined ? Math.max(this.downMs + elapsedMs, probe.silentMs) : 0;
    if (probe.failure === undefined ? probe.silentMs < SILENT_REDIAL_MS : probe.idleMs < this.#redialMs) return;
    probe.close();
    this.#redialMs = Math.min(REDIAL_MS_MAX, 2 * this.#redialMs);
    this.probe = new Probe(this.#owner.network, probe.address, this, probe.failure);
  }

  // --- For the probe

  get knownVersion(): number {
    return this.#owner.knownVersion;
  }

  get epoch(): number {
    return this.#owner.epoch;
  }

  /** A crowded node closes a probe that has not logged in, and may have no room for the next one. */
  onView(probe: Probe, view: NodeView): void {
    this.#redialMs = REDIAL_MS_FIRST;
    if (!view.needsPassword || view.room === "ample" || probe.login !== undefined) return;
    const { login } = this.#owner;
    if (login !== undefined && login !== this.#refusedLogin && this.view !== undefined) probe.ask(login);
  }

  onLoginRefused(login: Uint8Array): void {
    this.#refusedLogin = login;
  }
}

/** The peers of one site, by address. */
export class Peers {
  readonly #owner: PeerOwner;
  readonly #peers: Map<string, Peer> = new Map();

  constructor(owner: PeerOwner) {
    this.#owner = owner;
  }

  /** Starts or keeps probing the node. Returns undefined if the address is not one of the site's. */
  use(name: string): Peer | undefined {
    let peer = this.#peers.get(name);
    if (peer === undefined) {
      const address = this.#owner.addresses.get(name);
      if (address === undefined) return undefined;
      peer = new Peer(this.#owner, address);
      this.#peers.set(name, peer);
    }
    peer.idleMs = 0;
    return peer;
  }

  tick(elapsedMs: number): void {
    for (const [name, peer] of this.#peers) {
      peer.tick(elapsedMs);
      if (peer.idleMs < PEER_IDLE_MS && this.#owner.addresses.has(name)) continue;
      peer.probe.close();
      this.#peers.delete(name);
    }
  }

  close(): void {
    for (const { probe } of this.#peers.values()) probe.close();
    this.#peers.clear();
  }
}
