import { REQUEST_MS_MAX } from "../../base/index.ts";
import { type ConnectionState, WAITS_FOR_NODE } from "../../execution/commands/index.ts";
import { HEDGE_AFTER_MS, KEEPALIVE_MS, PATIENCE_MS, PROBE_MS, RETRY_MS_MAX, SLOW_MS } from "../timing.ts";
import type { Peer } from "./peer.ts";
import type { Peers } from "./peers.ts";
import type { ConnectionCheck } from "./probe.ts";

/** A connection is dead after this many answers in a row say that the node has nothing to do for it. */
const IDLE_ANSWERS_MIN = 6;
/** The deadline if no probe reaches the node, as behind a load balancer. It is longer than the node's timeouts, and than WAIT. */
const UNCONFIRMED_MS_MAX = 75_000;

/**
 * A time in which a request gets no bytes, on a client's own connection or on a lane. No timeout fits both GET and KEYS,
 * so the proxy asks the node over its probe whether it is working on the request. If it is not, the request or its reply
 * has been lost. This is the only judge of whether a request may be hedged, and of whether its connection is dead.
 */
export class Silence implements ConnectionCheck {
  ms = 0;
  readonly #peers: Peers;
  readonly #node: Peer;
  readonly #isBlocked: boolean;
  readonly #idleAnswersMax: number;
  #checkAtMs: number;
  #progressAtMs = 0;
  /** The node's latest answer. */
  #answer: number | undefined;
  #idleAnswers = 0;

  /** The time until the connection counts as lost doubles with each of the `reprieves`, in case the path is only slow. */
  constructor(peers: Peers, node: Peer, isBlocked: boolean, reprieves: number) {
    this.#peers = peers;
    this.#node = node;
    this.#isBlocked = isBlocked;
    this.#idleAnswersMax = IDLE_ANSWERS_MIN * 2 ** reprieves;
    this.#checkAtMs = isBlocked ? PROBE_MS : SLOW_MS;
  }

  /** The node has said that it works on the request, it still answers, and nothing shows that it is cut off. */
  get isInProgress(): boolean {
    return this.#isWorking && this.#node.isResponsive && this.#node.sinceOvertakenMs >= RETRY_MS_MAX;
  }

  /**
   * The node cannot answer during a long command, so its peers speak for it. That excuse ends, because they also report
   * a node that runs one such command after the other, and that only the proxy cannot reach.
   */
  get isNodeBusy(): boolean {
    return this.#node.silentMs < REQUEST_MS_MAX && this.#peers.isBusy(this.#node);
  }

  /** The node has said that it has nothing to do for the connection, so the fault is not the node's. */
  get isNodeIdle(): boolean {
    return this.#idleAnswers > 0;
  }

  get isLost(): boolean {
    return this.#idleAnswers >= this.#idleAnswersMax;
  }

  get isPastDeadline(): boolean {
    return this.isLost || this.ms - this.#progressAtMs >= UNCONFIRMED_MS_MAX;
  }

  get #isWorking(): boolean {
    return this.#answer === WAITS_FOR_NODE;
  }

  /** Whether nothing but time speaks against a hedge. The caller should prepare one, and send it at HEDGE_AFTER_MS. */
  allowsHedge(isCostly: boolean): boolean {
    const node = this.#node;
    // A node that completes slow requests is overloaded, and hedges would add to that.
    if (this.ms < SLOW_MS || node.sinceSlowReplyMs < (this.#isWorking ? PATIENCE_MS : HEDGE_AFTER_MS)) return false;
    if (!isCostly || this.isNodeIdle) return true;
    return !(this.isInProgress && node.isHealthy) && !this.isNodeBusy;
  }

  /** `connection` is undefined during the handshake. */
  tick(elapsedMs: number, connection: ConnectionState | undefined): void {
    this.ms += elapsedMs;
    if (connection === undefined || this.ms < this.#checkAtMs) return;
    this.#checkAtMs = this.ms + KEEPALIVE_MS;
    this.#node.probe.check(connection, this);
  }

  onAnswer(answer: number): void {
    const hasProgress = answer === WAITS_FOR_NODE || answer !== this.#answer;
    this.#answer = answer;
    if (hasProgress) this.#progressAtMs = this.ms;
    this.#idleAnswers = (hasProgress ? 0 : this.#idleAnswers) + (this.#isWorking ? 0 : 1);
    this.#checkAtMs = this.ms + (this.#isBlocked && this.#isWorking ? KEEPALIVE_MS : PROBE_MS);
  }

  /** The request's result has ended the silence. */
  onResult(): void {
    if (this.ms >= SLOW_MS && !this.#isBlocked) this.#node.sinceSlowReplyMs = 0;
  }

  /** A hedge has won. */
  onOvertaken(): void {
    if (this.#isWorking) this.#node.sinceOvertakenMs = 0;
  }
}
