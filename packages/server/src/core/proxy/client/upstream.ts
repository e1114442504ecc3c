import { encodeCommand } from "@sherd/client/protocol";
import { coverageProbe, latin1Bytes } from "../../base/index.ts";
import type { ConnectionState } from "../../execution/commands/index.ts";
import type { Target } from "../sites/index.ts";
import { type Frame, isError, isRetryable, jsonOf, Link, type LinkHandler, lineOf, startsWith } from "../wire/index.ts";
import type { Shared, Task, Waiter } from "./context.ts";
import { Exchange } from "./exchange.ts";
import type { Output } from "./output.ts";
import { Pause } from "./pause.ts";

/** A connection that has not opened after this time is replaced. */
const OPEN_MS_MAX = 10_000;
const INVALIDATE_ALL = latin1Bytes(">2\r\n$10\r\ninvalidate\r\n_\r\n");
const TCP_ADDRESS = /^([\d.]{7,15}|\[[\w:.%]{2,64}\]):\d{1,5}$/;

/** What the connection needs of its client. */
export interface UpstreamOwner extends Waiter {
  readonly output: Output;
  /** Writes the output, and applies backpressure. */
  flush(): void;
  /** The client must be disconnected as soon as no write of it is in doubt. */
  dismiss(why: string): void;
  onState(state: ConnectionState): void;
}

/** One client's connection to the proxy's node. After a loss, `connect` opens another with the same state. */
export class Upstream implements LinkHandler {
  readonly pause: Pause;
  /** The state of the connection after the client's last command that changed it. Undefined before the first connection. */
  state: ConnectionState | undefined;
  /** The AUTH command for the client's user. */
  login: Uint8Array | undefined;
  link: Link | undefined;
  /** The node to which `link` leads. */
  target: Target | undefined;
  /** The first key that the client watches. */
  watchedKey: Uint8Array | undefined;
  /** A connection that had some of the watched keys is gone. */
  isWatchLost = false;
  /** A node has closed the connection, or the client caches. It must then reconnect without waiting for a command. */
  needsConnection = true;
  /** The client may have cached a reply that no node tracks. */
  isCacheInDoubt = false;
  /** The client's state cannot be restored, so no command may be sent any more. */
  #isUnusable = false;
  #isReady = false;
  #exchange: Exchange | undefined;
  readonly #shared: Shared;
  readonly #owner: UpstreamOwner;
  readonly #token: string;
  readonly #via: Uint8Array;

  constructor(shared: Shared, owner: UpstreamOwner, address: string) {
    this.#shared = shared;
    this.#owner = owner;
    this.pause = new Pause(shared, owner);
    this.#token = Array.from({ length: 3 }, () => shared.env.random32().toString(36).padStart(7, "0")).join("");
    const options = [
      ...(TCP_ADDRESS.test(address) ? ["ADDRESS", address] : []),
      ...(shared.requiresPassword ? ["PASSWORD"] : []),
    ];
    this.#via = encodeCommand(["SHERD.VIA", this.#token, ...options]);
  }

  get isInFlight(): boolean {
    return this.#exchange !== undefined;
  }

  get bufferedBytes(): number {
    return (this.link?.bufferedBytes ?? 0) + (this.#exchange?.heldBytes ?? 0);
  }

  /** Whether the connection is usable, and leads to the proxy's current node. */
  get isCurrent(): boolean {
    return this.#isReady && this.target === this.#shared.sites.target;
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
    this.link?.add(bytes);
  }

  /**
   * Writes the commands, and waits for `count` replies or the loss of the connection. With `readsState`, it then asks for
   * the connection's state, which the caller must pass to `adopt` if it keeps the commands' effects.
   */
  *exchange(count: number, readsState = false, take?: (reply: Frame) => void): Task<Exchange> {
    const { link } = this;
    const exchange = new Exchange(count, readsState ? this.#token : undefined, take);
    if (readsState) link?.add(this.#via);
    link?.flush();
    this.#exchange = exchange;
    while (!exchange.isComplete && link?.isClosed === false) yield;
    this.#exchange = undefined;
    return exchange;
  }

  adopt(state: ConnectionState): void {
    this.state = state;
    this.#owner.onState(state);
  }

  /** Waits before the next attempt, like `Pause.backOff`. `error` is the node's reply, if there was one. */
  *retry(error?: Frame): Task<boolean> {
    // CLIENT CACHING applied to the first attempt only.
    this.isCacheInDoubt = true;
    this.pause.lastError = error ?? this.pause.lastError;
    return yield* this.pause.backOff();
  }

  forgetWatches(): void {
    this.watchedKey = undefined;
    this.isWatchLost = false;
  }

  /** The client's data or state is lost, so none of its commands may be sent any more. */
  abandon(why: string): void {
    this.#isUnusable = true;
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
    this.link = undefined;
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
    const { env, sites } = this.#shared;
    const { target } = sites;
    if (target === undefined || this.#isUnusable) return;
    const link = new Link(target.site.network, target.address, this);
    const restore = (this.state?.restore ?? []).map((words) => encodeCommand(words.map(latin1Bytes)));
    const commands = [this.#via, ...(this.login === undefined ? [] : [this.login]), ...restore];
    const exchange = new Exchange(commands.length, undefined, undefined);
    this.link = link;
    this.target = target;
    this.#exchange = exchange;
    for (const command of commands) link.add(command);
    for (const untilMs = env.monotonicMs() + OPEN_MS_MAX; !exchange.isComplete && !link.isClosed; yield) {
      if (link.isOpen) continue;
      this.pause.wakeAtTick();
      if (env.monotonicMs() > untilMs) link.close();
    }
    this.#exchange = undefined;
    const [first, ...others] = exchange.replies;
    const state = first && jsonOf<ConnectionState>(first);
    if (state === undefined) return first && this.#onRefused(first);
    if (state.clusterId !== target.site.view?.clusterId || (state.isDemoted && sites.hasStandby)) return;
    if (state.nodeId !== target.nodeId && target === sites.target) target.site.choice.markBalanced();
    if (state.wasClosed) this.#owner.dismiss("the node has closed it, as for CLIENT KILL or a timeout");
    const error = others.find(isError);
    if (error !== undefined && !isRetryable(error, false))
      return this.abandon(`its state cannot be restored: ${lineOf(error)}`);
    this.pause.lastError = error ?? this.pause.lastError;
    if (error !== undefined || link.isClosed) return;
    if (this.state === undefined) this.adopt(state);
    else coverageProbe("proxy: connection restored");
    this.#isReady = true;
    this.needsConnection = false;
    // With BCAST, the client may have cached values of other connections during the gap.
    this.#clearCache();
  }

  /** A new client is refused as the node has refused it. One that has a state keeps trying. */
  #onRefused(reply: Frame): void {
    const { log, env } = this.#shared;
    if (isError(reply))
      log.log(env.monotonicMs(), "warn", "refused", "a node refuses connections", { error: lineOf(reply) });
    if (this.state !== undefined || !startsWith(reply, "-ERR max number of clients")) return;
    this.#owner.output.push(reply);
    this.abandon("the node has too many clients");
  }

  // --- Events of the link

  onFrame(frame: Frame): void {
    const exchange = this.#exchange;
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
