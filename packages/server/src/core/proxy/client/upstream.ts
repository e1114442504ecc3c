import { encodeCommand } from "@sherd/client/protocol";
import { coverageProbe, latin1Bytes } from "../../base/index.ts";
import { type ConnectionState, type LaneState, noEffectError } from "../../execution/commands/index.ts";
import type { Target } from "../sites/index.ts";
import {
  errorFrame,
  errorKindOf,
  type Frame,
  isError,
  isFullNode,
  isRetryable,
  Link,
  type LinkHandler,
  lineOf,
  newToken,
} from "../wire/index.ts";
import type { Shared, Task, Waiter } from "./context.ts";
import { Exchange, type ExchangeOptions } from "./exchange.ts";
import { Greeting } from "./greeting.ts";
import type { Hedge } from "./hedge.ts";
import type { Input } from "./input.ts";
import { NextCommandState } from "./next-command-state.ts";
import type { Output } from "./output.ts";
import { Pause } from "./pause.ts";
import { Watchdog, type Watched } from "./watchdog.ts";

const HANDSHAKE: ExchangeOptions = { isHandshake: true, hedging: "cheap" };
const UNHEDGED: ExchangeOptions = {};
const INVALIDATE_ALL = latin1Bytes(">2\r\n$10\r\ninvalidate\r\n_\r\n");
const TCP_ADDRESS = /^([\d.]{7,15}|\[[\w:.%]{2,64}\]):\d{1,5}$/;
const OUTDATED_NODE = errorFrame(
  noEffectError("CLUSTERDOWN", "The proxy's node has an outdated cluster map, and the command had no effect"),
);

const hasOlderMap = (state: ConnectionState, other: ConnectionState): boolean =>
  state.clusterId === other.clusterId && state.mapVersion < other.mapVersion;

/** What the connection needs of its client. */
export interface UpstreamOwner extends Waiter {
  readonly input: Input;
  readonly output: Output;
  /** Writes the output, and applies backpressure. */
  flush(): void;
  /** The client must be disconnected as soon as no write of it is in doubt. */
  dismiss(why: string): void;
  onState(state: ConnectionState): void;
}

/** One client's connection to the proxy's node. After a loss, `connect` opens another with the same state. */
export class Upstream implements LinkHandler, Watched {
  readonly token: string;
  readonly via: Uint8Array;
  readonly pause: Pause;
  readonly nextCommand: NextCommandState = new NextCommandState();
  /** The state of the connection after the client's last command that changed it. Undefined before the first connection. */
  state: ConnectionState | undefined;
  /** The AUTH command for the client's user. */
  login: Uint8Array | undefined;
  link: Link | undefined;
  /** The node to which `link` leads. */
  target: Target | undefined;
  greeted: ConnectionState | undefined;
  /** Unlike `state`, this comes from the current connection, which may have lost the client's user. */
  laneState: LaneState | undefined;
  earlierSilenceMs = 0;
  hasWritten = false;
  /** The first key that the client watches. */
  watchedKey: Uint8Array | undefined;
  /** A connection that had some of the watched keys is gone. */
  isWatchLost = false;
  /** A node has closed the connection, or the client caches. It must then reconnect without waiting for a command. */
  needsConnection = true;
  /** The client may have cached a reply that no node tracks. */
  isCacheInDoubt = false;
  /** Why the client's state is lost. Once this is set, no command may be sent any more. */
  abandonedBecause: string | undefined;
  /** Once a node has refused the client's password, this is the reply of every command that has not run. */
  notRun: Frame | undefined;
  #isReady = false;
  #exchange: Exchange | undefined;
  #watchdog: Watchdog | undefined;
  /** The commands for the next exchange. */
  #request: Uint8Array[] = [];
  /** The number of exchanges in a row that have met their deadline. */
  #timeouts = 0;
  readonly #shared: Shared;
  readonly #owner: UpstreamOwner;

  constructor(shared: Shared, owner: UpstreamOwner, address: string) {
    this.#shared = shared;
    this.#owner = owner;
    this.pause = new Pause(shared, owner);
    this.token = newToken(shared.env);
    const options = [
      ...(TCP_ADDRESS.test(address) ? ["ADDRESS", address] : []),
      ...(shared.requiresPassword ? ["PASSWORD"] : []),
    ];
    this.via = encodeCommand(["SHERD.VIA", this.token, ...options]);
  }

  get isInFlight(): boolean {
    return this.#exchange !== undefined;
  }

  get #isUnusable(): boolean {
    return this.abandonedBecause !== undefined;
  }

  get bufferedBytes(): number {
    const hedge = this.#watchdog?.hedge;
    const hedgeBytes = hedge === undefined ? 0 : hedge.heldBytes + hedge.link.bufferedBytes;
    return (this.link?.bufferedBytes ?? 0) + (this.#exchange?.heldBytes ?? 0) + hedgeBytes;
  }

  get jobBytes(): number {
    return this.#owner.input.takenBytes;
  }

  /** The client may use only the proxy's node, because of its current commands, or state that it would lose elsewhere. */
  get isPinned(): boolean {
    const { state } = this;
    if (this.#owner.input.isPinned || this.watchedKey !== undefined || this.#isUnusable) return true;
    return state !== undefined && (state.isTracking || state.closesAtGap || state.restore === null);
  }

  /** Whether the connection is usable, and leads to a node that the client may use. */
  get isCurrent(): boolean {
    return this.#isReady && this.#hasCurrentTarget;
  }

  get #hasCurrentTarget(): boolean {
    const { target, detour, overflow } = this.#shared.sites;
    if (this.target === target || overflow.use(this.target) !== undefined) return true;
    return detour !== undefined && this.target === detour && !this.isPinned;
  }

  /** Waits until commands can be sent. Returns false after the longest pause, at `untilMs`, or if the state is lost. */
  *connect(untilMs?: number): Task<boolean> {
    while (!this.isCurrent) {
      this.drop();
      yield* this.#shared.handshakes.run(this.#owner, () => this.#open());
      if (this.isCurrent) break;
      if (this.#isUnusable || !(yield* this.pause.backOff(untilMs))) return false;
    }
    return true;
  }

  /** Adds a command to the next exchange. `connect` must have succeeded, without a yield since. */
  send(bytes: Uint8Array): void {
    this.#request.push(bytes);
  }

  /**
   * Writes the commands, and waits for `count` replies, the loss of the connection, or the deadline. If a hedge wins,
   * `link` and `target` have changed afterwards.
   */
  *exchange(count: number, options: ExchangeOptions = UNHEDGED): Task<Exchange> {
    const request = this.#request;
    this.#request = [];
    if (options.readsState === true) request.push(this.via);
    const exchange = new Exchange(request, count, this.token, options);
    if (options !== HANDSHAKE) this.nextCommand.onExchange(this.link);
    for (const bytes of request) this.link?.add(bytes);
    this.link?.flush();
    this.#exchange = exchange;
    try {
      while (this.link?.isClosed === false && (!exchange.isComplete || this.#watchdog?.awaitsHedge === true)) yield;
    } finally {
      this.#watchdog?.end();
      this.#watchdog = undefined;
      this.#exchange = undefined;
      this.earlierSilenceMs = 0;
    }
    if (exchange.isComplete && options !== HANDSHAKE) this.#timeouts = 0;
    return exchange;
  }

  tick(elapsedMs: number): void {
    if (this.#exchange === undefined) return;
    this.#watchdog ??= new Watchdog(this.#shared, this.#owner, this, this.#exchange, this.#timeouts);
    this.#watchdog.tick(elapsedMs);
  }

  /** Closes the connections that lead to a former node. With `mayFinish`, an exchange in flight may complete first. */
  leaveFormerNode(mayFinish: boolean): void {
    if (this.#watchdog?.hedge?.target.site !== this.#shared.sites.target?.site) this.#watchdog?.endHedge();
    if (!this.#hasCurrentTarget && !(mayFinish && this.isInFlight)) this.drop();
  }

  adopt(state: ConnectionState): void {
    this.state = state;
    this.laneState = state.lane;
    this.#owner.onState(state);
  }

  /** Waits before the next attempt, like `Pause.backOff`. `error` is the node's reply, if there was one. */
  *retry(error?: Frame): Task<boolean> {
    this.nextCommand.onFailure();
    // The failed attempt may have left the state of a later CLIENT CACHING on the connection.
    this.isCacheInDoubt = true;
    this.pause.lastError = error ?? this.pause.lastError;
    const mayContinue = yield* this.pause.backOff();
    if (this.target !== this.#shared.sites.route && !this.isPinned) this.drop();
    return mayContinue;
  }

  forgetWatches(): void {
    this.watchedKey = undefined;
    this.isWatchLost = false;
  }

  /** The client's data or state is lost, so none of its commands may be sent any more. */
  abandon(why: string): void {
    this.abandonedBecause = why;
    this.pause.onAbandoned(why);
    this.#owner.dismiss(why);
  }

  /** Call this after the replies that the client may have cached. */
  clearCacheIfInDoubt(): void {
    if (this.isCacheInDoubt) this.#clearCache();
    this.isCacheInDoubt = false;
  }

  /** The node does not answer, so its invalidations may not arrive either. The connection itself may still recover. */
  onSilence(): void {
    this.#clearCache();
    if (this.state?.isTracking === true && this.state.closesAtGap)
      this.#owner.dismiss("it may miss invalidations while its node does not answer");
  }

  #clearCache(): void {
    const { state } = this;
    if (state?.isTracking === true && state.resp === 3 && !state.closesAtGap) this.#owner.output.push(INVALIDATE_ALL);
  }

  /** Closes the connection. The caller must resume the client if an exchange is in flight. */
  drop(): void {
    const { link, state } = this;
    const wasReady = this.#isReady;
    link?.close();
    this.nextCommand.onFailure();
    this.link = undefined;
    this.greeted = undefined;
    this.laneState = undefined;
    this.#isReady = false;
    if (!wasReady || state === undefined) return;
    this.isWatchLost = this.watchedKey !== undefined;
    this.isCacheInDoubt = true;
    this.needsConnection ||= state.isTracking;
    this.#clearCache();
    if (state.restore === null) this.abandon("its state was lost with its connection to the node");
    else if (state.closesAtGap) this.#owner.dismiss("it may have missed messages while it had no node");
  }

  /** A node that is not the expected one must not get any command, so the handshake is never pipelined with them. */
  *#open(): Task {
    const { sites, orderedPipelines } = this.#shared;
    const preferred = this.isPinned ? sites.target : sites.route;
    if (preferred === undefined || this.#isUnusable) return;
    const dialed = sites.overflow.homeInsteadOf(preferred);
    const greeting = new Greeting(this, orderedPipelines);
    this.link = new Link(dialed.site.network, dialed.peer.address, this);
    this.target = dialed;
    for (const command of greeting.commands) this.send(command);
    const { replies } = yield* this.exchange(greeting.commands.length, HANDSHAKE);
    const { target } = this;
    const state = greeting.stateIn(replies, target, sites);
    if (state === undefined) return replies[0] && this.#onRefused(replies[0], target);
    if (state.nodeId !== target.nodeId && target === sites.target) target.site.balanced.add(target.peer.name);
    if (state.wasClosed) this.#owner.dismiss("the node has closed it, as for CLIENT KILL or a timeout");
    const error = replies.find(isError);
    if (error !== undefined) return this.#onStateRefused(error, state);
    if (this.link?.isClosed !== false) return;
    this.greeted = state;
    if (this.state === undefined) this.adopt(state);
    else coverageProbe("proxy: connection restored");
    this.laneState = greeting.laneStateIn(replies);
    this.#isReady = true;
    this.needsConnection = false;
    // With BCAST, the client may have cached values of other connections during the gap.
    this.#clearCache();
  }

  /** A node with an outdated map may lack the client's user, or the format level that one of its options needs. */
  #onStateRefused(error: Frame, refusing: ConnectionState): void {
    if (isRetryable(error, false)) this.pause.lastError = error;
    else if (this.state !== undefined && hasOlderMap(refusing, this.state)) this.pause.lastError = OUTDATED_NODE;
    else {
      this.abandon(`its state cannot be restored: ${lineOf(error)}`);
      if (errorKindOf(error) === "WRONGPASS") this.notRun = this.pause.lastError;
    }
  }

  /** A new client is refused if all nodes are full. One that has a state keeps trying. */
  #onRefused(reply: Frame, target: Target): void {
    const { log, env, sites } = this.#shared;
    if (isError(reply)) {
      const fields = { address: target.peer.name, error: lineOf(reply) };
      log.log(env.monotonicMs(), "warn", "refused", "a node refuses connections", fields);
    }
    if (!isFullNode(reply) || sites.overflow.onFull(target) || this.state !== undefined) return;
    this.#owner.output.push(reply);
    this.abandon("all nodes have too many clients");
  }

  // --- Events of the watchdog

  onHedgeWon({ link, target, greeted, laneState, replies }: Hedge): void {
    this.link?.close();
    this.link = link;
    this.target = target;
    this.greeted = greeted;
    this.laneState = laneState;
    link.handler = this;
    this.#exchange?.restartWith(replies);
    for (const reply of replies) this.onFrame(reply);
  }

  onDeadline(silentMs: number, isPrecaution: boolean): void {
    if (isPrecaution) return this.onClose();
    const { log, env, counts } = this.#shared;
    this.#timeouts += 1;
    counts.timeouts += 1;
    const message =
      "a connection to a node is replaced, because a request or its reply was lost; a firewall may have dropped it";
    log.log(env.monotonicMs(), "warn", "deadline", message, {
      address: this.target?.peer.name,
      silentMs: Math.round(silentMs),
    });
    this.onClose();
  }

  // --- Events of the link

  onFrame(frame: Frame): void {
    const exchange = this.#exchange;
    this.#watchdog?.onFrame();
    if (this.nextCommand.takes(frame)) return;
    // The frames of a handshake belong to a connection that has no subscriptions yet.
    if (exchange?.add(frame, this.#isReady ? this.state : undefined) !== true) this.#owner.output.push(frame);
    else if (exchange.isComplete) this.#owner.resume();
  }

  onFramesEnd(): void {
    this.#owner.flush();
  }

  onClose(): void {
    this.needsConnection = true;
    this.drop();
    this.#owner.resume();
  }
}
