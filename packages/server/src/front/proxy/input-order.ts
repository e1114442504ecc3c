import type { ProxyClient } from "../../core/proxy/index.ts";

/** New connections postpone the held input by at most this many turns in a row. */
const POSTPONED_TURNS_MAX = 4;

/** The events of one client that core has not seen. */
interface Held {
  readonly chunks: Uint8Array[];
  /** The number of chunks that were read before the current turn. */
  dueCount: number;
  ending: "onEnd" | "onClose" | undefined;
}

/**
 * Lets core see that a client has disconnected before it sees input that another client has sent afterwards. libuv reports
 * sockets in any order, and the end of one only in the turn after its last data. So input waits for one more turn of the
 * event loop, and clients that have ended by then go first.
 */
export class InputOrder {
  /** In the order of their first chunks. */
  readonly #held: Map<ProxyClient, Held> = new Map();
  #isScheduled = false;
  /** A connection has been accepted in this turn. Its input is read only in the next. */
  #hasAccepted = false;
  #postponedTurns = 0;

  /** Call this when the client's connection has just been accepted. */
  wrap(client: ProxyClient): ProxyClient {
    this.#hasAccepted = true;
    this.#schedule();
    return {
      onData: (chunk) => this.#hold(client, chunk),
      onDrain: () => client.onDrain(),
      onEnd: () => this.#end(client, "onEnd"),
      onClose: () => this.#end(client, "onClose"),
    };
  }

  #hold(client: ProxyClient, chunk: Uint8Array): void {
    const held = this.#held.get(client);
    if (held === undefined) this.#held.set(client, { chunks: [chunk], dueCount: 0, ending: undefined });
    else held.chunks.push(chunk);
    this.#schedule();
  }

  #end(client: ProxyClient, ending: "onEnd" | "onClose"): void {
    const held = this.#held.get(client);
    if (held === undefined) client[ending]();
    else if (held.ending !== "onClose") held.ending = ending;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    const postpones = this.#hasAccepted && this.#held.size > 0 && this.#postponedTurns < POSTPONED_TURNS_MAX;
    this.#isScheduled = false;
    this.#hasAccepted = false;
    if (postpones) {
      this.#postponedTurns += 1;
      for (const held of this.#held.values()) held.dueCount = 0;
    } else this.#deliver();
    if (this.#held.size > 0) this.#schedule();
    else this.#postponedTurns = 0;
  };

  #deliver(): void {
    for (const [client, { chunks, ending }] of this.#held) {
      if (ending === undefined) continue;
      this.#held.delete(client);
      for (const chunk of chunks) client.onData(chunk);
      client[ending]();
    }
    for (const [client, held] of this.#held) {
      if (held.dueCount > 0) this.#postponedTurns = 0;
      for (; held.dueCount > 0; held.dueCount -= 1) client.onData(held.chunks.shift() as Uint8Array);
      held.dueCount = held.chunks.length;
      if (held.dueCount === 0) this.#held.delete(client);
    }
  }
}
