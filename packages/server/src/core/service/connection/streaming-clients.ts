import { REPLY_STALL_MS_MAX } from "../../execution/admission/index.ts";
import type { Client, SharedState } from "./state/index.ts";

const STALLED = `a client was closed because it has not read its large reply for ${REPLY_STALL_MS_MAX / 1000} s`;
const TOO_MUCH =
  "a client was closed because the large replies of all clients exceeded the limit, and this client had the most";

/** When a client was last seen to make progress. */
interface Progress {
  readonly pieces: number;
  readonly sinceMs: number;
}

/**
 * Bounds the memory of large replies. It closes a client that has stopped reading its large reply. If all large replies
 * together exceed the hard limit, it also closes the clients that have the most.
 */
export class StreamingClients {
  readonly #onClosed: () => void;
  readonly #shared: SharedState;
  #progress: Map<Client, Progress> = new Map();

  constructor(shared: SharedState, onClosed: () => void) {
    this.#onClosed = onClosed;
    this.#shared = shared;
  }

  check(nowMs: number): void {
    const before = this.#progress;
    if (before.size > 0) this.#progress = new Map();
    const holders: Client[] = [];
    for (const client of this.#shared.all) {
      const { streamed, largeBytes } = client.replies;
      if (largeBytes === 0) continue;
      const last = before.get(client);
      const progress = last?.pieces === streamed.pieces ? last : { pieces: streamed.pieces, sinceMs: nowMs };
      if (!streamed.isEmpty) this.#progress.set(client, progress);
      if (nowMs - progress.sinceMs >= REPLY_STALL_MS_MAX) this.#close(client, STALLED);
      else holders.push(client);
    }
    this.#closeBeyondLimit(holders);
  }

  /** Only the replies of writes can exceed the limit, because a read waits until there is memory for its reply. */
  #closeBeyondLimit(holders: Client[]): void {
    let bytes = holders.reduce((sum, { replies }) => sum + replies.largeBytes, 0);
    for (const client of holders.sort((left, right) => right.replies.largeBytes - left.replies.largeBytes)) {
      if (bytes <= this.#shared.replyMemory.hardBytesMax) return;
      bytes -= client.replies.largeBytes;
      this.#close(client, TOO_MUCH);
    }
  }

  #close(client: Client, message: string): void {
    this.#onClosed();
    const { publicId, name, socket, replies } = client;
    const fields = { client: publicId, name, remote: socket.remoteAddress, replyBytes: replies.largeBytes };
    this.#shared.node.warnRateLimited(message, message, fields);
    client.kill();
  }
}
