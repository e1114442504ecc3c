import { coverageProbe } from "../../../base/index.ts";
import type { ReplyMemory } from "../../../execution/admission/index.ts";
import { type Reply, replyMemoryBytes } from "../../../execution/commands/index.ts";
import { ReplyStream, type ReplyWriter } from "../../../execution/resp/index.ts";
import type { ClientSocket } from "./client-socket.ts";

interface Streamed {
  /** The output that precedes the reply and has not been sent. */
  readonly before: Uint8Array[];
  readonly stream: ReplyStream;
  readonly bytes: number;
}

/**
 * Streams one connection's large replies to its socket, in order. The next piece is encoded only when the socket has
 * sent most of the previous one. The caller must not write any later output to the socket until `isEmpty` is true.
 */
export class StreamedReplies {
  /** The size of the replies, which count in full until their last piece has been sent. */
  bytes = 0;
  /** The number of pieces that have been sent. It tells a slow client from one that has stalled. */
  pieces = 0;
  readonly #queue: Streamed[] = [];
  readonly #socket: Pick<ClientSocket, "write" | "pendingBytes">;
  readonly #memory: ReplyMemory;

  constructor(socket: Pick<ClientSocket, "write" | "pendingBytes">, memory: ReplyMemory) {
    this.#socket = socket;
    this.#memory = memory;
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0;
  }

  /**
   * Whether a piece is left and the socket has room for it. If the socket is full, its drain event says when to go on.
   */
  get maySend(): boolean {
    return this.#queue.length > 0 && this.#socket.pendingBytes < this.#memory.limits.pieceBytes;
  }

  /** Adds a reply. The output that is already in `out` is taken from there, and sent before the reply. */
  add(reply: Reply, out: ReplyWriter): void {
    coverageProbe("connection: large reply streamed");
    const before: Uint8Array[] = [];
    let total = replyMemoryBytes(reply);
    out.sendTo((part) => {
      before.push(part);
      total += part.length;
      return false;
    });
    this.#queue.push({
      before,
      stream: new ReplyStream(reply, out.resp, this.#memory.limits.pieceBytes),
      bytes: total,
    });
    this.bytes += total;
    this.#memory.take("client", total);
  }

  /** Sends one piece if the socket has room for it, and returns the number of bytes sent. */
  sendPiece(): number {
    if (!this.maySend) return 0;
    const { before, stream } = this.#queue[0] as Streamed;
    let sent = 0;
    const send = (part: Uint8Array): boolean => {
      sent += part.length;
      return this.#socket.write(part);
    };
    for (const part of before.splice(0)) send(part);
    this.pieces += 1;
    if (stream.sendPiece(send)) this.#removeFirst();
    return sent;
  }

  /** Discards the replies, because the connection has closed. */
  clear(): void {
    while (this.#queue.length > 0) this.#removeFirst();
  }

  #removeFirst(): void {
    const { bytes } = this.#queue.shift() as Streamed;
    this.bytes -= bytes;
    this.#memory.release("client", bytes);
  }
}
