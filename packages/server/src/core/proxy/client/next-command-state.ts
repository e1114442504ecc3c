import { latin1 } from "../../base/index.ts";
import { word } from "../../execution/commands/index.ts";
import { type Command, type Frame, type Link, startsWith } from "../wire/index.ts";

const CLIENT = /^\*\d+\r\n\$6\r\nclient\r\n/i;
const NAME_BYTES_MAX = 32;

/**
 * The state that a node applies to a connection's next command, which is that of CLIENT CACHING. The proxy sends commands
 * of its own, and repeats others, so it sets this state again before each exchange until the client's command has its reply.
 */
export class NextCommandState {
  /** The command that has set the state. */
  #setter: Uint8Array | undefined;
  /** The connection that has the state, because nothing has been sent on it since. */
  #link: Link | undefined;
  /** The setter has been sent again, and its reply is the next one. */
  #awaitsReply = false;
  /** The number of exchanges that have begun with the state. */
  exchanges = 0;

  get isSet(): boolean {
    return this.#setter !== undefined;
  }

  /** Call this for each of the client's commands, in order. As in Redis, the state outlasts other CLIENT commands. */
  onCommand({ spec, args, bytes }: Command, reply: Frame | undefined, link: Link | undefined): void {
    const isOk = (): boolean => reply !== undefined && startsWith(reply, "+OK");
    if (spec?.name === "client|caching" && isOk()) [this.#setter, this.#link] = [bytes.slice(), link];
    else if (this.#setter === undefined) return;
    else if (spec?.name === "client|tracking" && word(args[1] as Uint8Array) === "off" && isOk())
      this.#setter = undefined;
    else if (!CLIENT.test(latin1(bytes.subarray(0, NAME_BYTES_MAX)))) this.#setter = undefined;
  }

  /** Call this before the commands of an exchange are added to the connection, unless it is a handshake. */
  onExchange(link: Link | undefined): void {
    if (this.#setter === undefined) return;
    this.exchanges += 1;
    this.#awaitsReply = link !== this.#link;
    if (this.#awaitsReply) link?.add(this.#setter);
    this.#link = undefined;
  }

  /** An exchange has failed, so the node may have used the state, or may never reply. */
  onFailure(): void {
    this.#link = undefined;
    this.#awaitsReply = false;
  }

  /** Returns true if the frame is the reply to the setter, which the client must not get. */
  takes(frame: Frame): boolean {
    if (!this.#awaitsReply || !(startsWith(frame, "+OK") || startsWith(frame, "-"))) return false;
    this.#awaitsReply = false;
    return true;
  }
}
