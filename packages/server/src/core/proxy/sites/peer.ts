import type { Network } from "../../env/index.ts";
import type { NodeView } from "../../execution/commands/index.ts";
import { HEDGE_AFTER_MS, PATIENCE_MS, RETRY_MS, RETRY_MS_MAX, retryDelayMs, SLOW_MS } from "../timing.ts";
import { type Address, addressText } from "../wire/index.ts";
import { Probe, type ProbeOwner } from "./probe.ts";

/** How good a node is for clients. A `limited` one serves, but lacks a shard's leader or is behind a load balancer. */
export const Rank = { unusable: 0, notServing: 1, limited: 2, healthy: 3 } as const;

export interface PeerOwner extends Pick<ProbeOwner, "knownVersion" | "epoch" | "report"> {
  readonly network: Pick<Network, "dial">;
  readonly addresses: ReadonlyMap<string, Address>;
  /** The addresses that lead to several nodes, as a load balancer's does. A probe says little about them. */
  readonly balanced: ReadonlySet<string>;
  /** The AUTH command for probes, if the proxy has one. */
  readonly login: Uint8Array | undefined;
  /** Whether the node belongs to the site's cluster. */
  accepts(view: NodeView): boolean;
  onView(peer: Peer, view: NodeView): void;
  onFailure(): void;
  onLoginRefused(peer: Peer, login: Uint8Array, error: string): void;
}

/** What the proxy knows about the node at one address. It keeps a probe there, and replaces one that fails. */
export class Peer implements ProbeOwner {
  readonly address: Address;
  readonly name: string;
  /** It may have failed, until its successor answers. */
  probe: Probe;
  /** The number of probes that were lost without a reset. The other connections of that time may be dead too. */
  losses = 0;
  /** For how long the node has not been known to serve, and for how long nobody has used it. */
  downMs = 0;
  idleMs: number = Number.POSITIVE_INFINITY;
  /** For how long it has completed no slow request, and no other node has answered one that it was holding. */
  sinceSlowReplyMs: number = Number.POSITIVE_INFINITY;
  sinceOvertakenMs: number = Number.POSITIVE_INFINITY;
  readonly #owner: PeerOwner;
  /** A silent probe stays open beside its successor, because only the two together tell a hang from a dead connection. */
  #successor: Probe | undefined;
  /** The number of probes that have failed since the last answer, and why the last one has. */
  #failures = 0;
  #failure: string | undefined;
  #silentMs = 0;
  #isAsked = true;
  #refusedLogin: Uint8Array | undefined;

  constructor(owner: PeerOwner, address: Address) {
    this.#owner = owner;
    this.address = address;
    this.name = addressText(address);
    this.probe = new Probe(owner.network, address, this);
  }

  /** The probe is open, and a node of the site has answered on it. */
  get isConnected(): boolean {
    const { view, failure } = this.probe;
    return view !== undefined && failure === undefined && this.#owner.accepts(view);
  }

  /** For how long no node of the site has answered here. */
  get silentMs(): number {
    return this.isConnected ? this.probe.silentMs : this.#silentMs;
  }

  get rank(): number {
    if (!this.isConnected || this.probe.silentMs >= PATIENCE_MS) return Rank.unusable;
    const view = this.probe.view as NodeView;
    if (view.notServing.length > 0 || !view.isMapCurrent) return Rank.notServing;
    return view.shardsWithoutLeader > 0 || this.#owner.balanced.has(this.name) ? Rank.limited : Rank.healthy;
  }

  /** The latest answer, if it is recent and from a node of the site that serves. */
  get view(): NodeView | undefined {
    return this.rank >= Rank.limited ? this.probe.view : undefined;
  }

  get isResponsive(): boolean {
    return this.silentMs < SLOW_MS;
  }

  /** The node answers promptly, and reaches all leaders. */
  get isHealthy(): boolean {
    return this.rank === Rank.healthy && this.isResponsive;
  }

  get isDown(): boolean {
    return this.downMs >= PATIENCE_MS;
  }

  /** The first question, that of `refresh`, or the first after a closed probe may still get its answer. */
  get isPending(): boolean {
    return this.#isAsked && this.silentMs < PATIENCE_MS;
  }

  /** Why the node cannot be used. */
  get problem(): string {
    const { view, failure, silentMs } = this.probe;
    if (failure !== undefined && (this.#successor?.silentMs ?? 0) < PATIENCE_MS) return this.#failure ?? failure;
    if (view === undefined || failure !== undefined || silentMs >= PATIENCE_MS) return "it does not answer";
    if (!this.isConnected) return `it belongs to the cluster ${view.clusterId}, and other addresses to another`;
    return `it reports ${view.notServing.join(", ") || "an outdated map"}`;
  }

  /** Asks the node now, so that no choice rests on an answer from before a fault. */
  refresh(): void {
    this.#isAsked ||= this.probe.failure === undefined;
    this.probe.ask();
  }

  /** Outside a search, the delay between probes that fail grows, because the proxy may have no route to the node. */
  tick(elapsedMs: number, isSearching: boolean): void {
    this.#silentMs = this.silentMs + elapsedMs;
    this.idleMs += elapsedMs;
    this.sinceSlowReplyMs += elapsedMs;
    this.sinceOvertakenMs += elapsedMs;
    this.probe.tick(elapsedMs);
    this.#successor?.tick(elapsedMs);
    this.#replaceProbeIfOver();
    this.downMs = this.view === undefined ? Math.max(this.downMs + elapsedMs, this.silentMs) : 0;
    const { probe } = this;
    const last = this.#successor ?? probe;
    if (probe.failure === undefined && probe.silentMs < HEDGE_AFTER_MS) this.#dropSuccessor();
    else if (last.failure !== undefined) {
      if (last.idleMs >= (isSearching ? RETRY_MS : retryDelayMs(this.#failures))) this.#redial();
    }
    // A connection to a host that was unreachable may never open.
    else if (last.silentMs >= RETRY_MS_MAX || (last === probe && probe.view !== undefined)) this.#redial();
  }

  close(): void {
    this.probe.close();
    this.#dropSuccessor();
  }

  #redial(): void {
    this.#dropSuccessor();
    this.#successor = new Probe(this.#owner.network, this.address, this);
  }

  #dropSuccessor(): void {
    this.#successor?.close();
    this.#successor = undefined;
  }

  #replaceProbeIfOver(): void {
    const { probe } = this;
    const next = this.#successor;
    if (next?.view === undefined || next.failure !== undefined || next.silentMs >= SLOW_MS) return;
    if (probe.silentMs >= PATIENCE_MS) this.losses += 1;
    else if (probe.failure === undefined) return;
    probe.close();
    this.probe = next;
    this.#successor = undefined;
    this.onView(next, next.view);
  }

  // --- For the probes

  get knownVersion(): number {
    return this.#owner.knownVersion;
  }

  get epoch(): number {
    return this.#owner.epoch;
  }

  report(): string {
    return this.#owner.report();
  }

  onView(probe: Probe, view: NodeView): void {
    if (probe !== this.probe) return this.#replaceProbeIfOver();
    this.#isAsked = false;
    this.#failures = 0;
    // A crowded node closes a probe that has not logged in, and may have no room for the next one.
    const isAtRisk = view.needsPassword && view.room !== "ample" && probe.login === undefined;
    const { login } = this.#owner;
    if (isAtRisk && login !== undefined && login !== this.#refusedLogin && this.view !== undefined) probe.ask(login);
    this.#owner.onView(this, view);
  }

  /** The node may have closed only this connection. If it has died, it refuses the next one at once. */
  onFailure(probe: Probe): void {
    this.#failures += 1;
    this.#failure = probe.failure;
    this.#isAsked = probe === this.probe && probe.view !== undefined;
    if (this.#isAsked) this.#redial();
    this.#owner.onFailure();
  }

  onLoginRefused(login: Uint8Array, error: string): void {
    this.#refusedLogin = login;
    this.#owner.onLoginRefused(this, login, error);
  }
}
