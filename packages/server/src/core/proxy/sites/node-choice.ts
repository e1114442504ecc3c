import { coverageProbe } from "../../base/index.ts";
import type { NodeView } from "../../execution/commands/index.ts";
import { type Address, addressText } from "../wire/index.ts";
import type { Probe } from "./probe.ts";

/** A node is left after this long without an answer, or without a leader that another node reaches. */
export const PATIENCE_MS = 1_000;
/** Each move doubles the patience up to this, and each CALM_MS without one halves it. */
const PATIENCE_MS_MAX = 4 * PATIENCE_MS;
const CALM_MS = 15_000;
/** A node that has been silent for this long gets no hedged requests. */
const RESPONSIVE_MS = 100;
/** A search for a spare node goes on for this long after one was last needed. */
const SPARE_KEPT_MS = 1_000;
/** The search for another node begins earlier, so that its answers are there in time. */
const SEARCH_AFTER_MS = PATIENCE_MS / 2;
/** A search waits this long for all answers, before it chooses among the first. */
const COLLECT_MS = 40;
/** The first choice among several shards' nodes waits longer, because the seeds would otherwise get all proxies. */
const FIRST_COLLECT_MS = 500;
/** An address that has failed is tried again after this time. */
const REDIAL_MS = 100;
/** A connection to a host that was unreachable may never open, so it is replaced after this time. */
export const SILENT_REDIAL_MS = 3_000;

/** How good a node is for clients. */
const Rank = { unusable: 0, notServing: 1, limited: 2, healthy: 3 } as const;

export interface ChoiceOwner {
  readonly addresses: ReadonlyMap<string, Address>;
  readonly hasSeveralShards: boolean;
  openProbe(address: Address, earlierFailure?: string): Probe;
  /** Whether the node belongs to the site's cluster. */
  accepts(view: NodeView): boolean;
  random32(): number;
  /** `isGraceful` says that the previous node still answers, so that its requests in flight may complete. */
  onChoice(previous: Probe | undefined, isGraceful: boolean): void;
}

/** Chooses the node of one site. While that node is healthy and no request is slow, it is the only one that is probed. */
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
  #patienceMs: number = PATIENCE_MS;
  #calmMs = 0;
  /** The address of the node that the proxy has left within the last CALM_MS. */
  #left: string | undefined;
  /** The address of the node that `spare` has returned last, and for how long the search still goes on for it. */
  #spare: string | undefined;
  #spareNeededMs = 0;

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

  /** The node in use answers promptly, and reaches all leaders. */
  get isHealthy(): boolean {
    return this.#rankOf(this.current) === Rank.healthy && this.silentMs < RESPONSIVE_MS;
  }

  /**
   * Returns the probe of another node that answers. It starts a search, so a later call may find one if this one does not.
   * With `mayLackLeader`, the node may be waiting for an election.
   */
  spare(mayLackLeader: boolean): Probe | undefined {
    this.#spareNeededMs = SPARE_KEPT_MS;
    const usable = [...this.candidates.values()].filter(
      (probe) =>
        this.#rankOf(probe) >= (mayLackLeader ? Rank.limited : Rank.healthy) &&
        probe.silentMs < RESPONSIVE_MS &&
        probe.view?.nodeId !== this.current?.view?.nodeId,
    );
    const best = usable.length === 0 ? undefined : this.#bestOf(usable);
    this.#spare = best?.name ?? this.#spare;
    return best;
  }

  /** Returns the latest answer of the node in use, or of a spare one. */
  viewOf(address: Address): NodeView | undefined {
    const name = addressText(address);
    return (name === this.current?.name ? this.current : this.candidates.get(name))?.view;
  }

  /** Keeps probing a spare node, and returns its probe while it serves. */
  keepSpare(name: string): Probe | undefined {
    this.#spareNeededMs = SPARE_KEPT_MS;
    this.#spare = name;
    const probe = this.candidates.get(name);
    return this.#rankOf(probe) >= Rank.limited ? probe : undefined;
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
    const rank = this.#rankOf(this.current);
    const isDoubtful = rank < Rank.limited || Math.max(this.silentMs, this.#unhealthyMs) >= SEARCH_AFTER_MS;
    if (!isDoubtful && this.#spareNeededMs <= 0) return this.endSearch();
    this.#search();
    if (rank >= Rank.limited && this.#unhealthyMs < PATIENCE_MS) return;
    const probes = [...this.candidates.values()];
    const isComplete = probes.every(({ view, failure }) => view !== undefined || failure !== undefined);
    if (!isComplete && this.#searchedMs < COLLECT_MS) return;
    const expectsMore = (!isComplete && this.#owner.hasSeveralShards) || probes.some(({ isLoggingIn }) => isLoggingIn);
    if (this.current === undefined && expectsMore && this.#searchedMs < FIRST_COLLECT_MS) return;
    if (this.#awaitsSameNode) return;
    const best = this.#bestOf(probes);
    if (best !== undefined && this.#rankOf(best) > rank && !this.#waitsRatherThanUse(best))
      this.#use(best, rank !== Rank.unusable);
  }

  /** A move closes subscribers and sends all requests again, which makes an overload worse. */
  #waitsRatherThanUse({ name, view }: Probe): boolean {
    const { current } = this;
    if (current?.view === undefined || current.failure !== undefined || !this.#owner.accepts(current.view))
      return false;
    if (this.#rankOf(current) === Rank.notServing) return false;
    if (view?.busyNodes?.includes(current.view.nodeId) === true) return true;
    const patienceMs = name === this.#left ? PATIENCE_MS_MAX : this.#patienceMs;
    return Math.max(this.silentMs, this.#unhealthyMs) < patienceMs;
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
    this.#spare = undefined;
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
   * Among nodes of one rank, it prefers in this order: the node in use, one that the proxy has not just left, the spare
   * node, one with room for connections, and one with replicas. With one shard it prefers the leader, which forwards
   * nothing. The rest is random, so that many proxies spread over a large cluster.
   */
  #bestOf(probes: readonly Probe[]): Probe | undefined {
    const scoreOf = (probe: Probe): number => {
      const { name, view } = probe;
      const merits = [
        name === this.current?.name,
        name !== this.#left,
        name === this.#spare,
        (view?.room ?? "ample") === "ample",
        view?.hasReplicas !== false,
        (view?.shardsLed ?? 0) > 0 && !(this.#owner.hasSeveralShards && view?.lanes !== undefined),
      ];
      return merits.reduce((score, merit) => 2 * score + Number(merit), this.#rankOf(probe));
    };
    const highest = Math.max(...probes.map(scoreOf));
    const best = probes.filter((probe) => scoreOf(probe) === highest);
    return best[this.#owner.random32() % best.length];
  }

  #use(probe: Probe, isGraceful: boolean): void {
    const previous = this.current;
    // If only the probe's connection was closed, the clients' connections are intact. After silence they may not be.
    const isSameNode = previous?.name === probe.name && previous.silentMs < PATIENCE_MS;
    if (previous !== undefined && previous.silentMs >= PATIENCE_MS) coverageProbe("proxy: silent node left");
    if (previous !== undefined && previous.failure === undefined) {
      this.#patienceMs = Math.min(PATIENCE_MS_MAX, 2 * this.#patienceMs);
      this.#calmMs = 0;
      this.#left = previous.name;
    }
    previous?.close("another node is in a better state");
    this.candidates.delete(probe.name);
    this.endSearch();
    this.current = probe;
    this.#unhealthyMs = 0;
    if (!isSameNode) this.#owner.onChoice(previous, isGraceful);
  }
}
