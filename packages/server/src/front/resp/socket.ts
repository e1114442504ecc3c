import type { Socket } from "node:net";
import type { ClientSocket } from "../../core/service/connection/index.ts";
import { SocketWriter } from "../../platform/net/index.ts";
import type { ThrottledSocket } from "./input-throttle.ts";

export const socketAddress = (host: string | undefined, port: number | undefined): string =>
  host === undefined ? "?" : host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** Adapts a TCP socket to `ClientSocket`. */
export class TcpClientSocket implements ClientSocket, ThrottledSocket {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly #socket: Socket;
  readonly #writer: SocketWriter;
  /** True while the `Connection` has paused reading. */
  #paused = false;
  /** True while the port's `InputThrottle` has paused reading. */
  #deferred = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#writer = new SocketWriter(socket);
    this.remoteAddress = socketAddress(socket.remoteAddress, socket.remotePort);
    this.localAddress = socketAddress(socket.localAddress, socket.localPort);
  }

  get pendingBytes(): number {
    return this.#socket.writableLength;
  }

  write(bytes: Uint8Array): boolean {
    return this.#writer.write(bytes);
  }

  pause(): void {
    this.#paused = true;
    this.#socket.pause();
  }

  resume(): void {
    this.#paused = false;
    if (!this.#deferred) this.#socket.resume();
  }

  defer(): void {
    this.#deferred = true;
    this.#socket.pause();
  }

  undefer(): void {
    this.#deferred = false;
    if (!this.#paused) this.#socket.resume();
  }

  close(): void {
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}
