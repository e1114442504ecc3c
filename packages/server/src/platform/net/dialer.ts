import { connect, type Socket } from "node:net";
import { connect as connectTls, createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { withServerName } from "@sherd/client";
import { RateLimitedLog } from "../../core/base/index.ts";
import type { Connection, ConnectionHandler, Env, Network } from "../../core/env/index.ts";
import { type PinnedCertificate, TLS_CHECK_MS, tlsFailureText } from "../tls/index.ts";
import { isTlsFailure, NodeConnection } from "./connection.ts";

export interface DialerOptions {
  readonly log: Env["log"];
  /** If set, connections use TLS and verify the server's name. The fields may change when the files are renewed. */
  readonly tls: Readonly<SecureContextOptions> | undefined;
  /** If set, a server must have this certificate, and neither its CA nor its name is verified. */
  readonly pinned?: PinnedCertificate | undefined;
  /** The idle time after which TCP keepalive probes start. */
  readonly keepaliveMs: number;
}

/** Connects to the client ports of nodes, and logs why an attempt has failed, which core cannot know. */
export class Dialer implements Pick<Network, "dial"> {
  readonly #options: DialerOptions;
  readonly #failures: RateLimitedLog;
  readonly #sockets = new Set<Socket>();
  /** Making a context costs about as much as a handshake, so one serves all connections for TLS_CHECK_MS. */
  #context: { readonly context: SecureContext; readonly madeMs: number } | undefined;

  constructor(options: DialerOptions) {
    this.#options = options;
    this.#failures = new RateLimitedLog(options);
  }

  dial(host: string, port: number, handler: ConnectionHandler): Connection {
    const { tls, keepaliveMs } = this.#options;
    const remote = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
    const socket = tls === undefined ? connect({ host, port }) : this.#connectTls(host, port, tls);
    const opening = tls === undefined ? "connect" : "secureConnect";
    let isOpen = false;
    this.#sockets.add(socket);
    socket.once("connect", () => socket.setNoDelay(true).setKeepAlive(true, keepaliveMs));
    socket.once(opening, () => {
      isOpen = !socket.destroyed;
    });
    socket.once("close", () => this.#sockets.delete(socket));
    socket.on("error", (error: NodeJS.ErrnoException) => {
      // With TLS 1.3, a node's rejection of the client certificate arrives after the connection has opened.
      if (!isOpen || isTlsFailure(error)) this.#logFailure(remote, error);
    });
    return new NodeConnection(socket, opening, () => handler, remote);
  }

  #connectTls(host: string, port: number, tls: SecureContextOptions): Socket {
    const { pinned } = this.#options;
    const options = { host, port, secureContext: this.#contextOf(tls), rejectUnauthorized: pinned === undefined };
    const socket = connectTls(withServerName(options, host));
    if (pinned === undefined) return socket;
    // This is the first listener, so nothing is written to a server that it refuses.
    return socket.once("secureConnect", () => {
      const refusal = pinned.check(socket.getPeerX509Certificate());
      if (refusal !== undefined) socket.destroy(refusal);
    });
  }

  /** Makes the next connection read the certificate files again. */
  reload(): void {
    this.#context = undefined;
  }

  /** Destroys all connections, including those that are still sending their last bytes. */
  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #contextOf(tls: SecureContextOptions): SecureContext {
    const nowMs = performance.now();
    if (this.#context === undefined || nowMs - this.#context.madeMs >= TLS_CHECK_MS)
      this.#context = { context: createSecureContext({ ...tls }), madeMs: nowMs };
    return this.#context.context;
  }

  #logFailure(remote: string, error: NodeJS.ErrnoException): void {
    const isTls = isTlsFailure(error);
    // A name with several addresses fails with one error for each, and has no message of its own.
    const causes = error instanceof AggregateError ? (error.errors as Error[]) : [error];
    const why = isTls ? tlsFailureText(error) : causes.map(({ message }) => message).join(", ");
    const fields = { code: isTls ? "SHERD_TLS_HANDSHAKE" : "SHERD_UNREACHABLE", remote, kind: error.code };
    const message = `no ${isTls ? "TLS " : ""}connection to the node at ${remote}: ${why}`;
    this.#failures.log(performance.now(), "warn", `${remote} ${error.code}`, message, fields);
  }
}
