import type { Server, Socket } from "node:net";

/** As `maxConnections`, this refuses every connection. For Node 20, a 0 would mean that there is no limit. */
const REFUSE_ALL = -1;

interface PortLimits {
  /** The port may exceed the shared limit by this many sockets, to tell their clients why they are refused. */
  readonly refusalsMax: number;
  readonly connectionsMax: number;
}

/**
 * A limit on the sockets of several ports together. A socket counts for as long as it holds a file descriptor, so also
 * during a TLS handshake and a lingering close.
 */
export class SocketLimit {
  readonly #max: number;
  readonly #refusalsMax: number;
  readonly #ports: Map<Server, PortLimits> = new Map();
  #open = 0;

  constructor(max: number, refusalsMax: number) {
    this.#max = max;
    this.#refusalsMax = refusalsMax;
  }

  /** If this is true, a port that replies must refuse the socket that it has just accepted. */
  get isExceeded(): boolean {
    return this.#open > this.#max;
  }

  /** Call this before the server listens. The server's own `maxConnections` stays in effect. */
  apply(server: Server, beyondLimit: "replies" | "closes"): void {
    this.#ports.set(server, {
      refusalsMax: beyondLimit === "replies" ? this.#refusalsMax : 0,
      connectionsMax: server.maxConnections || Number.POSITIVE_INFINITY,
    });
    server.once("close", () => this.#ports.delete(server));
    server.prependListener("connection", (socket: Socket) => socket.once("close", this.#hold()));
    this.#updatePorts();
  }

  /** Counts an outgoing socket until the result is called, which must happen once. Returns undefined at the limit. */
  reserve(): (() => void) | undefined {
    return this.#open < this.#max ? this.#hold() : undefined;
  }

  #hold(): () => void {
    this.#open += 1;
    this.#updatePorts();
    return () => {
      this.#open -= 1;
      this.#updatePorts();
    };
  }

  #updatePorts(): void {
    for (const [server, { refusalsMax, connectionsMax }] of this.#ports)
      server.maxConnections = this.#open < this.#max + refusalsMax ? connectionsMax : REFUSE_ALL;
  }
}
