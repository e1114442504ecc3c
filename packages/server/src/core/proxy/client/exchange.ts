import { latin1 } from "../../base/index.ts";
import type { ConnectionState } from "../../execution/commands/index.ts";
import { type Frame, jsonOf, startsWith } from "../wire/index.ts";

/** The replies to the commands of one write to a node. */
export class Exchange {
  /** The replies that have arrived, unless `take` gets them. There are fewer than expected if the connection was lost. */
  readonly replies: Frame[] = [];
  /** What has arrived between the last expected reply and the state: confirmations of subscriptions, and messages. */
  readonly extras: Frame[] = [];
  /** The reply to the SHERD.VIA that ends the exchange, if there is one. */
  state: ConnectionState | undefined;
  heldBytes = 0;
  #repliesLeft: number;
  /** The start of the state's JSON, while that is awaited. */
  #statePrefix: string | undefined;
  readonly #take: ((reply: Frame) => void) | undefined;

  /** With `token`, the connection's state follows the `count` replies. */
  constructor(count: number, token: string | undefined, take: ((reply: Frame) => void) | undefined) {
    this.#repliesLeft = count;
    this.#statePrefix = token && `{"token":"${token}"`;
    this.#take = take;
  }

  get isComplete(): boolean {
    return this.#repliesLeft === 0 && this.#statePrefix === undefined;
  }

  /** Returns false if the frame is a message that the client can have at once. `known` is the last known state. */
  add(frame: Frame, known: ConnectionState | undefined): boolean {
    if (this.#repliesLeft > 0) {
      if (isMessage(frame, known)) return false;
      this.#repliesLeft -= 1;
      if (this.#take !== undefined) {
        this.#take(frame);
        return true;
      }
      this.replies.push(frame);
    } else if (startsWith(frame, "$") && startsWith(frame, this.#statePrefix as string, frame.indexOf(LF) + 1)) {
      this.state = jsonOf<ConnectionState>(frame);
      this.#statePrefix = undefined;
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
