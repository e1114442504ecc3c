import { latin1 } from "../../base/index.ts";
import type { ConnectionState } from "../../execution/commands/index.ts";
import { type Frame, isError, isOwnError, jsonOf, startsWith } from "../wire/index.ts";

const NONE: readonly never[] = [];

export interface ExchangeOptions {
  /** The connection's state follows the replies. The caller must pass it to `adopt` if it keeps the commands' effects. */
  readonly readsState?: boolean;
  /** Gets each reply as it arrives. Each command must have been sent in one piece. */
  readonly take?: (reply: Frame) => void;
  /**
   * The commands may be sent through two nodes at once. `costly` ones are not while a healthy node works on them.
   * The caller must consider `otherAttempts` if they write.
   */
  readonly hedging?: "cheap" | "costly" | undefined;
  /** Returns the commands that another connection needs before these, such as the start of their transaction. */
  readonly prelude?: (() => readonly Uint8Array[]) | undefined;
  readonly isHandshake?: boolean;
}

/** The replies to the commands of one write to a node. */
export class Exchange {
  /** The replies that have arrived, unless `take` gets them. There are fewer than expected if the connection was lost. */
  replies: Frame[] = [];
  /** The replies, so far, of the attempts that have lost a race with a hedge. Those without one may still run. */
  otherAttempts: readonly (readonly Frame[])[] = NONE;
  /** What has arrived between the last expected reply and the state: confirmations of subscriptions, and messages. */
  readonly extras: Frame[] = [];
  /** The reply to the SHERD.VIA that ends the exchange, if there is one. */
  state: ConnectionState | undefined;
  heldBytes = 0;
  readonly options: ExchangeOptions;
  readonly #request: readonly Uint8Array[];
  readonly #count: number;
  readonly #token: string;
  #repliesLeft: number;

  /** `request` has `count` commands, not counting the SHERD.VIA with this `token` that reads the state. */
  constructor(request: readonly Uint8Array[], count: number, token: string, options: ExchangeOptions) {
    this.#request = request;
    this.#count = count;
    this.#repliesLeft = count;
    this.#token = token;
    this.options = options;
  }

  /** What a hedge must send. */
  get unanswered(): readonly Uint8Array[] {
    return this.options.take === undefined ? this.#request : this.#request.slice(this.#count - this.#repliesLeft);
  }

  /** The number of replies after which a hedge has won or lost. */
  get decidingCount(): number {
    return this.options.take === undefined ? this.#count + Number(this.options.readsState === true) : 1;
  }

  /** Whether these replies hold for all attempts. A refusal says nothing about the others. */
  isResult(replies: readonly Frame[]): boolean {
    const error = replies.find(isError);
    return error === undefined || (replies.length === 1 && this.options.prelude === undefined && isOwnError(error));
  }

  /** Sets the first attempt's replies aside. The caller must then add those of the hedge that has won. */
  restartWith(winner: readonly Frame[]): void {
    this.otherAttempts = [...this.otherAttempts.filter((replies) => replies !== winner), this.replies];
    this.#repliesLeft += this.replies.length;
    this.replies = [];
    this.state = undefined;
  }

  get isComplete(): boolean {
    return this.#repliesLeft === 0 && (this.options.readsState !== true || this.state !== undefined);
  }

  /** Returns false if the frame is a message that the client can have at once. `known` is the last known state. */
  add(frame: Frame, known: ConnectionState | undefined): boolean {
    if (this.#repliesLeft > 0) {
      if (isMessage(frame, known)) return false;
      this.#repliesLeft -= 1;
      if (this.options.take !== undefined) {
        this.options.take(frame);
        return true;
      }
      this.replies.push(frame);
    } else if (startsWith(frame, "$") && startsWith(frame, `{"token":"${this.#token}"`, frame.indexOf(LF) + 1)) {
      this.state = jsonOf<ConnectionState>(frame);
    } else this.extras.push(frame);
    this.heldBytes += frame.length;
    return true;
  }
}

const LF = 0x0a;
const PUSH = 0x3e;
const MONITOR_LINE = /^\+\d+\.\d{6} \[/;
const MONITOR_PREFIX_BYTES = 32;

/** Whether a frame is output that no command has asked for. */
function isMessage(frame: Frame, state: ConnectionState | undefined): boolean {
  if (frame[0] === PUSH) return true;
  if (state === undefined) return false;
  // The only array with which a subscribed RESP2 connection replies is that of PING.
  if (state.isSubscribed && state.resp === 2 && startsWith(frame, "*")) return !startsWith(frame, "*2\r\n$4\r\npong");
  return state.isMonitor && MONITOR_LINE.test(latin1(frame.subarray(0, MONITOR_PREFIX_BYTES)));
}
