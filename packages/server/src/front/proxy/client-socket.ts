import type { Socket } from "node:net";
import type { ProxySocket } from "../../core/proxy/index.ts";
import { TcpClientSocket } from "../resp/socket.ts";
import type { SocketWork } from "../resp/socket-work.ts";

const NOTHING = new Uint8Array(0);

/**
 * The socket of a proxy's client. A client may close while its socket is paused, and its unread writes would then run after
 * those that it has sent since on a new connection. The replies in between have reset such a connection, but the kernel
 * reports that only after the unread input, or to a write. So an empty write precedes the end of each pause.
 */
export class ProxyClientSocket extends TcpClientSocket implements ProxySocket {
  readonly #socket: Socket;
  #resumption: NodeJS.Immediate | undefined;

  constructor(socket: Socket, work: SocketWork) {
    super(socket, work);
    this.#socket = socket;
  }

  /**
   * Output that arrives after the client's close resets a TCP connection, which an empty write reveals. A reset without a
   * close proves nothing, and neither does one after the end of TLS, because Jedis resets every connection. A Unix socket
   * is reset only if it has unread output.
   */
  hasLostOutput(): boolean {
    const socket = this.#socket;
    const isUnix = this.remoteAddress === "?";
    if (!isUnix && !("encrypted" in socket) && socket.readableEnded && socket.writable) socket.write(NOTHING);
    const { code } = (socket.errored ?? {}) as NodeJS.ErrnoException;
    return code === "EPIPE" || (isUnix && code === "ECONNRESET");
  }

  override pause(): void {
    clearImmediate(this.#resumption);
    super.pause();
  }

  override resume(): void {
    if (this.#socket.writable) this.#socket.write(NOTHING);
    this.#resumption = setImmediate(() => {
      if (!this.#socket.destroyed) super.resume();
    });
  }
}
