import { latin1 } from "sherd/core/base";

const WATCH = /\$5\r\nwatch\r\n/i;
const WATCH_LOST = /WATCH-LOST\r\n\$\d+\r\n(.*)\r\n/g;
const ERROR = /^-/m;

/**
 * Follows one connection from a proxy to a node, and reports each key whose WATCH the proxy has a reason to call lost:
 * it was sent on another connection, or the node has replied with an error since.
 */
export class LostWatches {
  readonly #report: (key: string) => void;
  #isWatching = false;

  constructor(report: (key: string) => void) {
    this.#report = report;
  }

  onRequests(bytes: Uint8Array): void {
    const text = latin1(bytes);
    if (WATCH.test(text)) this.#isWatching = true;
    if (!this.#isWatching) for (const [, key = ""] of text.matchAll(WATCH_LOST)) this.#report(key);
  }

  onReplies(bytes: Uint8Array): void {
    if (this.#isWatching && ERROR.test(latin1(bytes))) this.#isWatching = false;
  }
}
