import type { Socket } from "node:net";
import type { ClientSocket } from "../../core/service/connection/index.ts";
import { SocketWriter } from "../../platform/net/index.ts";
import { ThrottledInput } from "./input-throttle.ts";
import type { SocketWork } from "./socket-work.ts";

/** A port that listens on both families reports an IPv4 address with this prefix. */
const MAPPED_IPV4 = /^::ffff:(?=\d+\.)/;

export function socketAddress(reported: string | undefined, port: number | undefined): string {
  const host = reported?.replace(MAPPED_IPV4, "");
  return host === undefined ? "?" : host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Adapts a TCP socket to `ClientSocket`. */
export class TcpClientSocket extends ThrottledInput implements ClientSocket {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly #socket: Socket;
  readonly #writer: SocketWriter;
  readonly #work: SocketWork;

  constructor(socket: Socket, work: SocketWork) {
    super(socket);
    this.#work = work;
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

  close(): void {
    // The key is not the socket, because its waiting input must not be delivered during this call.
    if (this.#work.admit(this)) this.#socket.end();
    else this.#work.defer(this, () => this.#socket.end());
  }

  destroy(): void {
    this.#socket.destroy();
  }
}
