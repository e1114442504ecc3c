import { coverageProbe, REQUEST_MS_MAX } from "../../base/index.ts";
import type { ConnectionState } from "../../execution/commands/index.ts";
import { Silence, type Target } from "../sites/index.ts";
import { HEDGE_AFTER_MS, ROUND_TRIP_MS } from "../timing.ts";
import type { Link } from "../wire/index.ts";
import type { Shared, Waiter } from "./context.ts";
import type { Exchange } from "./exchange.ts";
import { Greeting, type Identity } from "./greeting.ts";
import { Hedge } from "./hedge.ts";
import type { Pause } from "./pause.ts";

/** A larger request is costly to send twice. */
const SMALL_JOB_BYTES_MAX = 256 * 1024;
/** A large request is hedged later, by the time that it would take at this rate. */
const SLOWEST_BYTES_PER_MS = 2_000;

/** The connection whose exchange is watched. */
export interface Watched extends Identity {
  readonly link: Link | undefined;
  readonly target: Target | undefined;
  /** The reply to the SHERD.VIA with which `link` was opened. */
  readonly greeted: ConnectionState | undefined;
  readonly pause: Pause;
  /** For how long the node had already left the request without a reply on a lane. */
  readonly earlierSilenceMs: number;
  readonly isPinned: boolean;
  /** The size of the commands that a hedge may have to send. */
  readonly jobBytes: number;
  onHedgeWon(hedge: Hedge): void;
  /** `isPrecaution` says that the connection may be intact: a blocked client waits at a node that cannot be asked. */
  onDeadline(silentMs: number, isPrecaution: boolean): void;
}

/** Gives one exchange its deadline, and hedges it. Only an exchange that is in flight at a tick gets a watchdog. */
export class Watchdog {
  hedge: Hedge | undefined;
  readonly #shared: Shared;
  readonly #client: Waiter;
  readonly #upstream: Watched;
  readonly #exchange: Exchange;
  readonly #earlierTimeouts: number;
  #silence: Silence | undefined;
  /** `Link.activity` when the silence began. */
  #activity = 0;
  #hedges = 0;
  /** The time until the current hedge may be given up, or the next one may start. */
  #backOffMs = 0;

  constructor(shared: Shared, client: Waiter, upstream: Watched, exchange: Exchange, earlierTimeouts: number) {
    this.#shared = shared;
    this.#client = client;
    this.#upstream = upstream;
    this.#exchange = exchange;
    this.#earlierTimeouts = earlierTimeouts;
  }

  /** The first attempt has been refused, which says nothing about a hedge that has been sent. */
  get awaitsHedge(): boolean {
    const exchange = this.#exchange;
    return this.hedge?.greeted !== undefined && this.#backOffMs > 0 && !exchange.isResult(exchange.replies);
  }

  tick(elapsedMs: number): void {
    const { link, target, greeted } = this.#upstream;
    const exchange = this.#exchange;
    const silence = this.#silence;
    this.#backOffMs -= elapsedMs;
    if (exchange.isComplete || link === undefined || target === undefined) return this.#client.resume();
    if (silence === undefined || this.#activity !== link.activity || link.isPaused) {
      this.#activity = link.activity;
      this.#silence = new Silence(target.site.peers, target.peer, this.#client.isBlocked, this.#earlierTimeouts);
      // A node that is cut off still queues a transaction's commands, so those replies do not end the earlier silence.
      if (this.#hedges === 0) this.#silence.ms = this.#upstream.earlierSilenceMs;
      return;
    }
    silence.tick(elapsedMs, greeted);
    if (silence.isPastDeadline || (exchange.options.isHandshake === true && silence.ms >= REQUEST_MS_MAX))
      return this.#upstream.onDeadline(silence.ms, this.#client.isBlocked && !silence.isLost);
    // A node in a long command may still make an offer to the abandoned wait, which keeps those entries from the new one.
    if (greeted !== undefined && !silence.isNodeBusy && this.#shouldWaitElsewhere(target))
      return this.#upstream.onDeadline(silence.ms, true);
    if (this.#mayHedge(silence)) this.#hedgeIfDue(silence, target);
  }

  /** Call this before the first attempt's frame is handled. */
  onFrame(): void {
    // A hedge may have read older data than the reply that the client is about to get.
    if (this.#exchange.options.take !== undefined) this.endHedge();
  }

  /** Call this when the exchange has ended in any way. */
  end(): void {
    const exchange = this.#exchange;
    if (exchange.isComplete && exchange.isResult(exchange.replies)) this.#silence?.onResult();
    this.endHedge();
  }

  endHedge(): void {
    if (this.hedge === undefined) return;
    this.hedge.link.close();
    this.hedge = undefined;
    this.#shared.hedges.end(false);
  }

  /** A blocking wait is not hedged, and its client may time out before the proxy's patience ends. */
  #shouldWaitElsewhere(target: Target): boolean {
    const { sites } = this.#shared;
    if (!this.#client.isBlocked || target !== sites.target || !target.site.choice.isSilent) return false;
    return !this.#upstream.isPinned && (sites.detour ?? sites.alternativeTo(target, true)) !== undefined;
  }

  #mayHedge(silence: Silence): boolean {
    if (this.#exchange.options.hedging === undefined || this.#backOffMs > 0 || this.#upstream.isPinned) return false;
    return this.#shared.hedges.isAvailable && silence.allowsHedge(this.#isCostly);
  }

  /** If a hedge is waiting too, the shard is probably slow, and a third attempt would add to that. */
  get #isCostly(): boolean {
    const isLarge = this.#upstream.jobBytes > SMALL_JOB_BYTES_MAX;
    return this.#exchange.options.hedging === "costly" || isLarge || this.hedge !== undefined;
  }

  #hedgeIfDue(silence: Silence, from: Target): void {
    const { sites, hedges, counts } = this.#shared;
    // Without a quorum, further attempts would only wait on nodes, where they outlast their client.
    const mayAwaitLeader = this.#hedges === 0 && !this.#upstream.pause.isActive;
    // The leader that the node lacks may be another shard's, so a request in progress needs a better node.
    const needsBetter = this.#isCostly && silence.isInProgress;
    // Asking early starts the search for the other node.
    const target = sites.alternativeTo(from, mayAwaitLeader && !needsBetter);
    const dueMs = HEDGE_AFTER_MS + Math.floor(this.#upstream.jobBytes / SLOWEST_BYTES_PER_MS);
    if (target === undefined || silence.ms < dueMs || this.#client.abandonIfTimedOut()) return;
    this.endHedge();
    hedges.begin();
    counts.hedges += 1;
    this.#hedges += 1;
    this.#backOffMs = dueMs * 2 ** this.#hedges;
    const greeting = new Greeting(this.#upstream, this.#shared.orderedPipelines);
    this.hedge = new Hedge(this.#shared, target, greeting, this.#exchange, (hasWon) => this.#onHedgeEnd(hasWon));
  }

  #onHedgeEnd(hasWon: boolean): void {
    if (!hasWon) {
      this.endHedge();
      this.#backOffMs = ROUND_TRIP_MS * 2 ** this.#hedges;
      return this.#client.resume();
    }
    coverageProbe("proxy: hedge won");
    const { hedges, counts, sites } = this.#shared;
    const hedge = this.hedge as Hedge;
    this.hedge = undefined;
    this.#silence?.onOvertaken();
    this.#silence = undefined;
    hedges.end(true);
    counts.hedgesWon += 1;
    sites.onHedgeWon(hedge.target);
    this.#upstream.onHedgeWon(hedge);
  }
}
