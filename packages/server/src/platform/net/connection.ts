import type { Socket } from "node:net";
import type { CloseReason, Connection, ConnectionHandler } from "../../core/env/index.ts";
import { onBorrowedChunk } from "./chunks.ts";
import { SocketWriter } from "./socket-writer.ts";

/** How long data written before `close` may take to be sent. */
const LINGER_MS = 1_000;

/** When a connection counts as open: immediately if it was accepted, otherwise on this socket event. */
export type Opening = "accepted" | "connect" | "secureConnect";

/** Adapts a socket to core's `Connection`. */
export class NodeConnection implements Connection {
  readonly remote: string;
  readonly #socket: Socket;
  readonly #writer: SocketWriter;
  readonly #handler: ConnectionHandler;
  #reason: CloseReason;
  #isOpen: boolean;
  /** True once the handler must receive no more events. */
  #done = false;
  #full = false;
  readonly #written = (): void => {
    if (this.#done || !this.#full || this.#socket.writableLength > 0) return;
    this.#full = false;
    this.#handler.onDrain();
  };

  constructor(
    socket: Socket,
    opening: Opening,
    handler: (connection: Connection) => ConnectionHandler,
    remote: string,
  ) {
    this.remote = remote;
    this.#socket = socket;
    this.#writer = new SocketWriter(socket, this.#written);
    this.#isOpen = opening === "accepted";
    this.#reason = this.#isOpen ? "ended" : "failed";
    this.#handler = handler(this);
    if (opening !== "accepted") {
      socket.on(opening, () => {
        this.#isOpen = true;
        this.#reason = "ended";
        if (!this.#done) this.#handler.onOpen();
      });
    }
    onBorrowedChunk(socket, (chunk) => {
      if (!this.#done) this.#handler.onData(chunk);
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      // With TLS 1.3, the connection opens before the peer has verified this node's certificate, so a rejection arrives
      // later.
      if (this.#isOpen && isTlsFailure(error)) this.#reason = "failed";
      if (this.#reason !== "failed") return;
      if (isRefused(error)) this.#reason = "refused";
      // A reset before the open event means that the peer accepted the connection and was just closing.
      else if (error.code === "ECONNRESET") this.#reason = "ended";
    });
    // Report the peer's close at once, without waiting for pending writes to fail, so that failover can start.
    socket.on("end", () => this.#ended());
    socket.on("close", () => this.#ended());
  }

  write(bytes: Uint8Array): boolean {
    this.#full = !this.#writer.write(bytes);
    return !this.#full;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(): void {
    if (this.#done) return;
    this.#done = true;
    const socket = this.#socket;
    if (!this.#isOpen) {
      socket.destroy();
      return;
    }
    socket.destroySoon();
    const linger = setTimeout(() => socket.destroy(), LINGER_MS).unref();
    socket.once("close", () => clearTimeout(linger));
  }

  #ended(): void {
    if (this.#done) return;
    this.#done = true;
    this.#socket.destroy();
    this.#handler.onClose(this.#reason);
  }
}

/**
 * Connecting to a name with several addresses fails with one error per address. It counts as refused only if all
 * refused.
 */
function isRefused(error: NodeJS.ErrnoException): boolean {
  if (error instanceof AggregateError) return error.errors.length > 0 && error.errors.every(isRefused);
  return error.code === "ECONNREFUSED";
}

/** True for certificate and protocol errors. Network errors differ in having a system call or an errno code. */
export function isTlsFailure({ code, syscall }: NodeJS.ErrnoException): boolean {
  return code !== undefined && syscall === undefined && !/^E[A-Z]+$/.test(code);
}
