import { coverageProbe } from "../../base/index.ts";
import type { NodeView } from "../../execution/commands/index.ts";
import { type Address } from "../wire/index.ts";
import type { Probe } from "./probe.ts";

/** A node is left after this long without an answer, or without a leader that another node reaches. */
export const PATIENCE_MS = 1_000;
/** The search for another node begins earlier, so that its answers are there in time. */
const SEARCH_AFTER_MS = PATIENCE_MS / 2;
/** A search waits this long for all answers, before it chooses among the first. */
const COLLECT_MS = 40;
/** An address that has failed is tried again after this time. */
const REDIAL_MS = 100;
/** A connection to a host that was unreachable may never open, so it is replaced after this time. */
const SILENT_REDIAL_MS = 3_000;

/** How good a node is for clients. */
const Rank = { unusable: 0, notServing: 1, limited: 2, healthy: 3 } as const;

export interface ChoiceOwner {
  readonly addresses: ReadonlyMap<string, Address>;
  openProbe(address: Address, earlierFailure?: string): Probe;
  /** Whether the node belongs to the site's cluster. */
  accepts(view: NodeView): boolean;
  random32(): number;
  /** `isGraceful` says that the previous node still answers, so that its requests in flight may complete. */
  onChoice(previous: Probe | undefined, isGraceful: boolean): void;
}

/** Chooses the node of one site. While that node is healthy, it is the only one that is probed. */
export class NodeChoice {
  /** The probe of the node in use. It may have failed, if no other node answers either. */
  current: Probe | undefined;
  /** The probes of a search, by address. */
  readonly candidates: Map<string, Probe> = new Map();
  /** The addresses that lead to several nodes, as a load balancer's does. A probe says little about them. */
  readonly #balanced: Set<string> = new Set();
  readonly #owner: ChoiceOwner;
  #searchedMs = 0;
  /** For how long the node in use has not been healthy. */
  #unhealthyMs = 0;

  constructor(owner: ChoiceOwner) {
    this.#owner = owner;
  }

  /** For how long the node in use has not answered. */
  get silentMs(): number {
    const { current } = this;
    if (current === undefined) return 0;
    return current.failure === undefined ? current.silentMs : current.silentMs + current.idleMs;
  }

  get isSilent(): boolean {
    return this.silentMs >= PATIENCE_MS;
  }

  get isServing(): boolean {
    return this.#rankOf(this.current) >= Rank.limited;
  }

  /** A client's connection to the node in use has reached another node. */
  markBalanced(): void {
    if (this.current !== undefined) this.#balanced.add(this.current.name);
  }

  tick(elapsedMs: number): void {
    const { current } = this;
    current?.tick(elapsedMs);
    for (const probe of this.candidates.values()) probe.tick(elapsedMs);
    this.#unhealthyMs = this.#rankOf(current) === Rank.healthy ? 0 : this.#unhealthyMs + elapsedMs;
    this.#searchedMs = this.candidates.size === 0 ? 0 : this.#searchedMs + elapsedMs;
    this.review();
  }

  /** Call this when a probe has answered or failed. */
  review(): void {
    const rank = this.#rankOf(this.current);
    const isDoubtful = rank < Rank.limited || Math.max(this.silentMs, this.#unhealthyMs) >= SEARCH_AFTER_MS;
    if (!isDoubtful) return this.endSearch();
    this.#search();
    if (rank >= Rank.limited && this.#unhealthyMs < PATIENCE_MS) return;
    const probes = [...this.candidates.values()];
    const isComplete = probes.every(({ view, failure }) => view !== undefined || failure !== undefined);
    if (!isComplete && this.#searchedMs < COLLECT_MS) return;
    if (this.#awaitsSameNode) return;
    const best = this.#bestOf(probes);
    if (best !== undefined && this.#rankOf(best) > rank) this.#use(best, rank !== Rank.unusable);
  }

  /** The node may have closed only the probe's connection. If it has died, it refuses the next one at once. */
  get #awaitsSameNode(): boolean {
    const { current } = this;
    const again = current?.failure === undefined ? undefined : this.candidates.get(current.name);
    return (
      again !== undefined && again.view === undefined && again.failure === undefined && this.silentMs < PATIENCE_MS
    );
  }

  /** Stops using the node, which has been silent for too long or belongs to a former cluster. */
  abandon(): void {
    const previous = this.current;
    previous?.close();
    this.current = undefined;
    if (previous !== undefined) this.#owner.onChoice(previous, false);
  }

  endSearch(): void {
    for (const probe of this.candidates.values()) probe.close();
    this.candidates.clear();
  }

  #search(): void {
    const { addresses } = this.#owner;
    for (const [name, probe] of Array.from(this.candidates)) {
      const isOver = probe.failure === undefined ? probe.silentMs >= SILENT_REDIAL_MS : probe.idleMs >= REDIAL_MS;
      if (!isOver && addresses.has(name)) continue;
      this.candidates.delete(name);
      if (addresses.has(name)) this.candidates.set(name, this.#owner.openProbe(probe.address, probe.failure));
      probe.close();
    }
    for (const [name, address] of addresses) {
      if (!this.candidates.has(name)) this.candidates.set(name, this.#owner.openProbe(address));
    }
  }

  #rankOf(probe: Probe | undefined): number {
    if (probe?.view === undefined || probe.failure !== undefined || probe.silentMs >= PATIENCE_MS) return Rank.unusable;
    const { view, name } = probe;
    if (!this.#owner.accepts(view)) return Rank.unusable;
    if (view.notServing.length > 0 || !view.isMapCurrent) return Rank.notServing;
    return view.shardsWithoutLeader > 0 || this.#balanced.has(name) ? Rank.limited : Rank.healthy;
  }

  /**
   * Among nodes of one rank, it prefers the node in use, and then one that leads a shard and so forwards less. The rest
   * is random, so that many proxies spread over a large cluster.
   */
  #bestOf(probes: readonly Probe[]): Probe | undefined {
    const scoreOf = (probe: Probe): number =>
      4 * this.#rankOf(probe) + (probe.name === this.current?.name ? 2 : 0) + Math.min(probe.view?.shardsLed ?? 0, 1);
    const highest = Math.max(...probes.map(scoreOf));
    const best = probes.filter((probe) => scoreOf(probe) === highest);
    return best[this.#owner.random32() % best.length];
  }

  #use(probe: Probe, isGraceful: boolean): void {
    const previous = this.current;
    // If only the probe's connection was closed, the clients' connections are intact. After silence they may not be.
    const isSameNode = previous?.name === probe.name && previous.silentMs < PATIENCE_MS;
    if (previous !== undefined && previous.silentMs >= PATIENCE_MS) coverageProbe("proxy: silent node left");
    previous?.close("another node is in a better state");
    this.candidates.delete(probe.name);
    this.endSearch();
    this.current = probe;
    this.#unhealthyMs = 0;
    if (!isSameNode) this.#owner.onChoice(previous, isGraceful);
  }
}
