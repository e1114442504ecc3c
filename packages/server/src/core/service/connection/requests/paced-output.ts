import { SHARED_BYTES_MIN, SOCKET_WINDOW_BYTES_MIN, type SubscriberOutputLimits } from "../../pubsub/index.ts";
import type { ClientSocket } from "./client-socket.ts";

export type OutputMemory = Pick<SubscriberOutputLimits, "socketWindowBytes" | "retain" | "release">;

/**
 * The way from a connection to its socket. While the connection sends messages, a full socket gets only a window of
 * them, and the rest waits here. A socket with TLS copies what it is given, whereas this queue refers to the buffers that
 * all receivers share, and has each counted once.
 */
export class PacedOutput {
  /** Must be true while messages are written, and for as long as output is queued. */
  isPaced = false;
  /** The output that waits because the socket is full. */
  queuedBytes = 0;
  readonly #socket: ClientSocket;
  readonly #memory: OutputMemory;
  /** The queue is `#older` from its end to its start, followed by `#newer`. */
  #older: Uint8Array[] = [];
  #newer: Uint8Array[] = [];
  /** The bytes of the first buffer that the socket has been given. */
  #offset = 0;

  constructor(socket: ClientSocket, memory: OutputMemory) {
    this.#socket = socket;
    this.#memory = memory;
  }

  /** The bytes written that the kernel has not accepted yet. */
  get pendingBytes(): number {
    return this.#socket.pendingBytes + this.queuedBytes;
  }

  /** See `ClientSocket.write`. */
  write(bytes: Uint8Array): boolean {
    if (!this.isPaced) return this.#socket.write(bytes);
    if (this.queuedBytes === 0 && this.#socket.pendingBytes + bytes.length <= SOCKET_WINDOW_BYTES_MIN)
      return this.#socket.write(bytes);
    const kept = bytes.length < SHARED_BYTES_MIN ? bytes.slice() : bytes;
    this.#newer.push(kept);
    this.queuedBytes += kept.length;
    this.#memory.retain(kept);
    this.fillSocket();
    return kept !== bytes;
  }

  /** Discards the output, because the connection has closed. */
  clear(): void {
    for (const bytes of [...this.#older, ...this.#newer]) this.#memory.release(bytes);
    this.#older = [];
    this.#newer = [];
    this.#offset = 0;
    this.queuedBytes = 0;
  }

  /** Gives the socket as much of the queue as its window allows. Call this when the socket has drained. */
  fillSocket(): void {
    const windowBytes = this.#memory.socketWindowBytes;
    while (this.queuedBytes > 0 && this.#socket.pendingBytes < windowBytes) {
      if (this.#older.length === 0) [this.#older, this.#newer] = [this.#newer.reverse(), this.#older];
      const first = this.#older.at(-1) as Uint8Array;
      const piece = first.subarray(this.#offset, this.#offset + windowBytes - this.#socket.pendingBytes);
      this.queuedBytes -= piece.length;
      this.#offset += piece.length;
      if (this.#offset === first.length) {
        this.#older.pop();
        this.#offset = 0;
        this.#memory.release(first);
      }
      this.#socket.write(piece);
    }
  }
}
