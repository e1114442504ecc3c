import type { ConnectionState, LaneState } from "../../execution/commands/index.ts";
import type { Target } from "../sites/index.ts";
import { type Frame, isError, Link, type LinkHandler } from "../wire/index.ts";
import type { Shared } from "./context.ts";
import type { Exchange } from "./exchange.ts";
import type { Greeting } from "./greeting.ts";

/**
 * A hedged request: a second attempt of an exchange, through another node, while the first is still in flight. It wins
 * if it gets a result first, and its connection then becomes the client's.
 */
export class Hedge implements LinkHandler {
  readonly target: Target;
  readonly link: Link;
  /** The reply to the handshake's SHERD.VIA. Once it is defined, the request has been sent. */
  greeted: ConnectionState | undefined;
  laneState: LaneState | undefined;
  /** The replies to the handshake, and after that those to the request. */
  replies: Frame[] = [];
  heldBytes = 0;
  readonly #shared: Shared;
  readonly #greeting: Greeting;
  readonly #exchange: Exchange;
  readonly #onEnd: (hasWon: boolean) => void;
  #preludeLeft = 0;

  constructor(
    shared: Shared,
    target: Target,
    greeting: Greeting,
    exchange: Exchange,
    onEnd: (hasWon: boolean) => void,
  ) {
    this.#shared = shared;
    this.target = target;
    this.#greeting = greeting;
    this.#exchange = exchange;
    this.#onEnd = onEnd;
    this.link = new Link(target.site.network, target.peer.address, this);
    for (const command of greeting.commands) this.link.add(command);
  }

  onFrame(frame: Frame): void {
    if (this.#preludeLeft > 0) {
      this.#preludeLeft -= 1;
      if (isError(frame)) this.#onEnd(false);
      return;
    }
    this.replies.push(frame);
    this.heldBytes += frame.length;
    if (this.greeted === undefined) {
      if (this.replies.length === this.#greeting.commands.length) this.#onGreeted();
    } else if (this.replies.length === this.#exchange.decidingCount) this.#onEnd(this.#exchange.isResult(this.replies));
  }

  onClose(): void {
    this.#onEnd(false);
  }

  #onGreeted(): void {
    const { link, replies } = this;
    const exchange = this.#exchange;
    const state = this.#greeting.stateIn(replies, this.target, this.#shared.sites);
    if (state === undefined || state.wasClosed || replies.some(isError)) return this.#onEnd(false);
    this.greeted = state;
    this.laneState = this.#greeting.laneStateIn(replies);
    if (exchange.options.isHandshake === true) return this.#onEnd(true);
    const prelude = exchange.options.prelude?.() ?? [];
    this.#preludeLeft = prelude.length;
    this.replies = [];
    exchange.otherAttempts = [...exchange.otherAttempts, this.replies];
    for (const bytes of [...prelude, ...exchange.unanswered]) link.add(bytes);
    link.flush();
  }
}
