import type { Socket } from "node:net";
import type { HandshakeQueue, QueuedHandshake } from "./handshake-queue.ts";

/** A socket that has sent this much is no longer read while it waits. A client's first message has about 2 KiB. */
const WAITING_BYTES_MAX = 4 * 1024;

export interface WaitOptions {
  readonly queue: HandshakeQueue;
  readonly portName: string;
  /** The client must send its first bytes within this time. */
  readonly silenceMsMax: number;
  /** Hands the socket to the TLS server. */
  start(socket: Socket): void;
  /** The socket has closed before its handshake started. */
  onFailure(code: "ECONNRESET" | "ERR_TLS_HANDSHAKE_TIMEOUT", address: string): void;
}

/**
 * An accepted socket whose handshake has not started. It joins the queue with its first bytes, so that the work which
 * they cause is done in a time slice. It is still read while it waits, so a client that gives up costs no signature.
 */
export class WaitingSocket implements QueuedHandshake {
  readonly portName: string;
  readonly address: string;
  readonly #socket: Socket;
  readonly #options: WaitOptions;
  readonly #silenceTimer: NodeJS.Timeout;
  #received: Buffer | undefined;
  #isTimedOut = false;

  constructor(socket: Socket, address: string, options: WaitOptions) {
    this.portName = options.portName;
    this.address = address;
    this.#socket = socket;
    this.#options = options;
    this.#silenceTimer = setTimeout(() => {
      this.#isTimedOut = true;
      socket.destroy();
    }, options.silenceMsMax);
    // The `close` event follows an error.
    socket.on("error", () => {});
    socket.on("data", this.#onData).on("end", this.#onEnd).on("close", this.#onClose);
  }

  start(): void {
    const socket = this.#socket;
    // Its `close` event is still to come.
    if (socket.destroyed) return;
    socket.pause().off("data", this.#onData).off("end", this.#onEnd).off("close", this.#onClose);
    socket.unshift(this.#received);
    this.#received = undefined;
    this.#options.start(socket);
  }

  readonly #onData = (chunk: Buffer): void => {
    const earlier = this.#received;
    this.#received = earlier === undefined ? chunk : Buffer.concat([earlier, chunk]);
    if (this.#received.length >= WAITING_BYTES_MAX) this.#socket.pause();
    if (earlier !== undefined) return;
    clearTimeout(this.#silenceTimer);
    this.#options.queue.add(this);
  };

  readonly #onEnd = (): void => void this.#socket.destroy();

  readonly #onClose = (): void => {
    clearTimeout(this.#silenceTimer);
    this.#options.onFailure(this.#isTimedOut ? "ERR_TLS_HANDSHAKE_TIMEOUT" : "ECONNRESET", this.address);
  };
}
