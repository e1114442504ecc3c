import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { type ServerOptions, type WebSocket, WebSocketServer } from "ws";
import type { ClientSocket, Connection, Connections } from "../../core/service/connection/index.ts";
import { LingeringSockets } from "../lingering-close.ts";
import { CLOSE_SERVE_MS } from "../listen.ts";
import { InputThrottle, ThrottledInput } from "../resp/input-throttle.ts";
import { socketAddress } from "../resp/socket.ts";
import { type Admitted, Refused } from "./service.ts";

/** A browser tab opens up to four WebSockets. This limit leaves most HTTP connections to health checks and metrics. */
const TUNNELS_MAX = 256;
/** The browser splits a large command into several messages, so that the connection's own limits on input apply. */
const MESSAGE_BYTES_MAX = 256 * 1024;
const PROTOCOL = "resp";

const TOO_MANY = new Refused(503, `The console already has ${TUNNELS_MAX} connections to this node.`);

/**
 * WebSockets that carry RESP. Each is a `Connection` with the ACL rules and the limits on memory of any client. As on
 * the RESP port, input is throttled, and commands in flight get their replies before the node stops.
 */
export class Tunnels {
  readonly #open = new Set<Connection>();
  readonly #throttle = new InputThrottle();
  readonly #lingering = new LingeringSockets();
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

  /** Closes each WebSocket once it is idle. The HTTP port destroys those that remain after its grace period. */
  drain(): void {
    for (const connection of this.#open) connection.beginShutdown();
    setTimeout(() => {
      for (const connection of this.#open) connection.onShutdownDeadline();
    }, CLOSE_SERVE_MS).unref();
  }

  #accept(webSocket: WebSocket, { socket }: IncomingMessage, admitted: Admitted): void {
    // The `close` event follows the error and does the cleanup.
    webSocket.on("error", () => {});
    const client = new WebClientSocket(webSocket, socket, admitted.isRemote, this.#lingering);
    const connection = this.#connections.open(client, false);
    if (connection === undefined) {
      webSocket.close(1013, "max number of clients reached");
      this.#lingering.add(socket);
      return;
    }
    this.#open.add(connection);
    connection.knowsSherd = true;
    connection.needsPassword = admitted.needsPassword;
    connection.user = admitted.user;
    connection.passwordHash = admitted.passwordHash;
    client.onDrain = () => connection.onDrain();
    // The socket's chunks are counted, because one chunk can hold many small messages.
    socket.on("data", ({ length }: Buffer) => this.#throttle.countInput(client, length));
    webSocket.on("message", (bytes: Buffer) => connection.onData(new Uint8Array(bytes)));
    webSocket.on("close", () => {
      this.#open.delete(connection);
      connection.onClose();
    });
  }
}

/** Adapts a WebSocket to `ClientSocket`. */
class WebClientSocket extends ThrottledInput implements ClientSocket {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly isRemote: boolean;
  onDrain: (() => void) | undefined;
  readonly #webSocket: WebSocket;
  readonly #linger: () => void;
  #unsentMessages = 0;
  #isClosing = false;

  constructor(webSocket: WebSocket, socket: Socket, isRemote: boolean, lingering: LingeringSockets) {
    super(webSocket);
    this.#webSocket = webSocket;
    this.#linger = () => lingering.add(socket);
    this.remoteAddress = socketAddress(socket.remoteAddress, socket.remotePort);
    this.localAddress = socketAddress(socket.localAddress, socket.localPort);
    this.isRemote = isRemote;
  }

  get pendingBytes(): number {
    return this.#webSocket.bufferedAmount;
  }

  write(bytes: Uint8Array): boolean {
    this.#unsentMessages += 1;
    // The copy lets the caller reuse its buffer, which is usually much larger than the reply.
    this.#webSocket.send(Buffer.from(bytes), () => {
      this.#unsentMessages -= 1;
      if (this.#unsentMessages > 0) return;
      if (this.#isClosing) this.#finish();
      else this.onDrain?.();
    });
    return true;
  }

  close(): void {
    this.#isClosing = true;
    if (this.#unsentMessages === 0) this.#finish();
  }

  destroy(): void {
    this.#webSocket.terminate();
  }

  /** Without the lingering close, the library would wait 30 s for a client that does not answer the close frame. */
  #finish(): void {
    if (this.#webSocket.readyState !== this.#webSocket.OPEN) return;
    this.#webSocket.close();
    this.#linger();
  }
}
