import { encodeCommand } from "@sherd/client/protocol";
import { errorKindOf, type Frame, lineOf, startsWith } from "../wire/index.ts";

const WITHOUT_MARKERS = "-ERR wrong number of arguments for 'sherd.cancelslot'";

/** The question whether a write has run before its cancellation, and with what reply. */
export class Inquiry {
  /** The cancellation is over. */
  isDone = false;
  /** The reply that the session stores, `cancelled` if the write will never run, or undefined if the reply cannot tell. */
  outcome: Frame | "cancelled" | undefined;
  readonly #marker: string;
  readonly #resp: 2 | 3;
  /** A node below format level 10 has refused the marker. A cancellation without one stores 0, so all later ones go without it too. */
  #isUnmarked = false;

  /** `marker` must be random. `resp` is the protocol of the write's client. */
  constructor(marker: string, resp: 2 | 3) {
    this.#marker = marker;
    this.#resp = resp;
  }

  /** Returns what to send instead of the plain SHERD.CANCELSLOT with these words. */
  commandsFor(words: readonly string[]): Uint8Array[] {
    const marker = this.#isUnmarked ? [] : [this.#marker];
    return [encodeCommand(["HELLO", `${this.#resp}`]), encodeCommand([...words, ...marker])];
  }

  /** Takes a reply that has come from the session. Returns false if the cancellation must be sent again. */
  onReply(reply: Frame): boolean {
    if (!this.#isUnmarked && startsWith(reply, WITHOUT_MARKERS)) {
      this.#isUnmarked = true;
      return false;
    }
    if (errorKindOf(reply) === "NOGROUP" && lineOf(reply).includes(this.#marker)) this.outcome = "cancelled";
    else if (!(this.#isUnmarked && startsWith(reply, ":0\r"))) this.outcome = reply;
    return true;
  }
}
