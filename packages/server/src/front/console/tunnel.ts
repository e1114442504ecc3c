import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { type ServerOptions, type WebSocket, WebSocketServer } from "ws";
import type { ClientSocket, Connections } from "../../core/service/connection/index.ts";
import { socketAddress } from "../resp/socket.ts";
import { type Admitted, Refused } from "./service.ts";

/** An open page has up to two. The limit leaves most HTTP connections to health checks and metrics. */
export const TUNNELS_MAX = 256;
/** The page sends a large command in several messages, so that the connection's own limits on input apply. */
const MESSAGE_BYTES_MAX = 256 * 1024;
const PROTOCOL = "resp";

const TOO_MANY = new Refused(503, `The console already has ${TUNNELS_MAX} connections to this node.`);

/** WebSockets that carry RESP. Each is a client like one on the RESP port, with the same rules and limits. */
export class Tunnels {
  readonly #connections: Connections;
  readonly #server: WebSocketServer;

  constructor(connections: Connections) {
    this.#connections = connections;
    const options: ServerOptions = {
      noServer: true,
      maxPayload: MESSAGE_BYTES_MAX,
      // Browsers send no pings, and the replies to them would be buffered without a limit.
      autoPong: false,
      handleProtocols: () => PROTOCOL,
    };
    this.#server = new WebSocketServer(options);
  }

  open(message: IncomingMessage, socket: Duplex, head: Buffer, admitted: Admitted): Refused | undefined {
    if (this.#server.clients.size >= TUNNELS_MAX) return TOO_MANY;
    const { tcpKeepaliveSeconds } = this.#connections.settings;
    message.socket.setKeepAlive(tcpKeepaliveSeconds > 0, tcpKeepaliveSeconds * 1_000);
    this.#server.handleUpgrade(message, socket, head, (webSocket) => this.#accept(webSocket, message, admitted));
    return undefined;
  }

  #accept(webSocket: WebSocket, { socket }: IncomingMessage, admitted: Admitted): void {
    // The `close` event follows the error and does the cleanup.
    webSocket.on("error", () => {});
    const onSent = (): void => {
      if (webSocket.bufferedAmount === 0) connection?.onDrain();
    };
    const client: ClientSocket = {
      remoteAddress: socketAddress(socket.remoteAddress, socket.remotePort),
      localAddress: socketAddress(socket.localAddress, socket.localPort),
      get pendingBytes() {
        return webSocket.bufferedAmount;
      },
      write(bytes) {
        // The copy lets the caller reuse its buffer, which is usually much larger than the reply.
        webSocket.send(Buffer.from(bytes), onSent);
        return true;
      },
      pause: () => webSocket.pause(),
      resume: () => webSocket.resume(),
      close: () => webSocket.close(),
      destroy: () => webSocket.terminate(),
    };
    const connection = this.#connections.open(client, false);
    if (connection === undefined) return webSocket.close(1013, "max number of clients reached");
    connection.needsPassword = admitted.needsPassword;
    connection.user = admitted.user;
    webSocket.on("message", (bytes: Buffer) => connection.onData(new Uint8Array(bytes)));
    webSocket.on("close", () => connection.onClose());
  }
}
