import type { ServerOpts, Socket } from "node:net";
import { createServer, type Server, type TLSSocket, type TlsOptions } from "node:tls";
import { RateLimitedLog } from "../../core/base/index.ts";
import { SERVER_AUTH, usagesOf } from "./flaws.ts";
import type { HandshakeQueue } from "./handshake-queue.ts";
import type { TlsIdentity } from "./identity.ts";
import { TLS_HANDSHAKE_MS_MAX, TLS_HANDSHAKES_MAX, TLS_QUEUED_HANDSHAKES_MAX } from "./limits.ts";
import { tlsFailureText } from "./trial-handshake.ts";
import { WaitingSocket, type WaitOptions } from "./waiting-socket.ts";

/**
 * The policy for client certificates.
 * - `no`: none is requested.
 * - `optional`: a certificate is not required, but one that is presented must be valid.
 * - `require`: a valid certificate is required.
 * - `peer`: like `require`, and the certificate must also be valid for servers, because nodes act in both roles.
 */
export type ClientAuth = "no" | "optional" | "require" | "peer";

/** The TLS configuration of a port. */
export interface TlsPort {
  readonly identity: TlsIdentity;
  readonly clientAuth: ClientAuth;
  /** Without a queue, each handshake starts when its connection is accepted. */
  readonly queue?: HandshakeQueue;
}

export interface TlsServer {
  readonly server: Server;
  /** Aborts the handshakes in flight, which would otherwise keep a closing server open. */
  endHandshakes(): void;
}

interface Failure {
  readonly kind: string;
  readonly why: string;
}

const TIMED_OUT: Failure = {
  kind: "TIMEOUT",
  why: `a TLS handshake did not complete within ${TLS_HANDSHAKE_MS_MAX} ms`,
};
const CLIENT_LEFT: Failure = {
  kind: "CLOSED",
  why: "a client left during the TLS handshake; perhaps it does not trust our certificate",
};

/** OpenSSL's error codes for a client that sent plain text to a TLS port. */
const PLAIN_TEXT = new Set(["ERR_SSL_WRONG_VERSION_NUMBER", "ERR_SSL_HTTP_REQUEST", "ERR_SSL_PACKET_LENGTH_TOO_LONG"]);

/** Options for servers that set up TLS themselves, such as HTTPS. Such a server must be passed to `guardTlsServer`. */
export function tlsServerOptions({ identity, clientAuth }: TlsPort): TlsOptions {
  return {
    ...identity.certificate.options,
    handshakeTimeout: TLS_HANDSHAKE_MS_MAX,
    requestCert: clientAuth !== "no",
    rejectUnauthorized: clientAuth === "require" || clientAuth === "peer",
  };
}

/**
 * Creates a server that passes on connections once their handshake has completed. `what` names the port in log
 * messages.
 */
export function createTlsServer(
  port: TlsPort,
  what: string,
  options: ServerOpts & Pick<TlsOptions, "ALPNProtocols">,
  onSecure: (socket: TLSSocket) => void,
): TlsServer {
  const { allowHalfOpen = false, ...rest } = options;
  const server = createServer({ ...rest, ...tlsServerOptions(port) });
  const endHandshakes = guardTlsServer(server, port, what);
  server.on("secureConnection", (socket) => {
    // `guardTlsServer` rejected the connection, or the client has already left.
    if (socket.destroyed) return;
    // Set only now: a client that half-closes during the handshake would otherwise count as in flight until the
    // timeout.
    socket.allowHalfOpen = allowHalfOpen;
    onSecure(socket);
  });
  return { server, endHandshakes };
}

/**
 * Limits a server's handshakes, logs failed ones, performs the certificate checks that Node omits, and installs
 * reloaded certificates. Returns `TlsServer.endHandshakes`. Other `secureConnection` listeners may receive a destroyed
 * socket. The server must be new, so that its only `connection` listener is the one with which Node starts a handshake.
 */
export function guardTlsServer(
  server: Server,
  { identity, clientAuth, queue }: TlsPort,
  what: string,
  silenceMsMax: number = TLS_HANDSHAKE_MS_MAX,
): () => void {
  const { counts, inFlightByAddress } = identity;
  /**
   * Handshakes in flight, keyed by both addresses, because `secureConnection` reports another socket object than
   * `connection`.
   */
  const inFlight = new Map<string, { readonly socket: Socket; readonly waiting: WaitingSocket | undefined }>();
  const inFlightMax = queue === undefined ? TLS_HANDSHAKES_MAX : TLS_QUEUED_HANDSHAKES_MAX;
  const ended = (key: string, address: string): void => {
    const waiting = inFlight.get(key)?.waiting;
    if (!inFlight.delete(key)) return;
    if (waiting !== undefined) queue?.remove(waiting);
    counts.handshakesInFlight -= 1;
    const left = (inFlightByAddress.get(address) as number) - 1;
    if (left === 0) inFlightByAddress.delete(address);
    else inFlightByAddress.set(address, left);
  };
  const fail = failureReporter(identity, what);
  const onOpen = connectionCounter(identity);
  const start = takeHandshakeStart(server);
  const onFailure: WaitOptions["onFailure"] = (code, address) =>
    fail(code === "ECONNRESET" ? CLIENT_LEFT : TIMED_OUT, address);
  const waitOptions = queue && { queue, portName: what, silenceMsMax, start, onFailure };

  server.on("connection", (socket: Socket) => {
    const address = addressOf(socket);
    const key = ends(socket);
    // An earlier connection with the same key has been reset, but its `close` event has not arrived yet. In particular,
    // all connections that were reset before they were accepted have the same key, because they have no address.
    ended(key, address);
    const ofAddress = inFlightByAddress.get(address) ?? 0;
    const tooMany = tooManyInFlight(counts.handshakesInFlight, ofAddress, inFlightMax);
    if (tooMany !== undefined) {
      fail({ kind: "TOO_MANY", why: `a connection was closed, ${tooMany}` }, socket.remoteAddress);
      socket.destroy();
      return;
    }
    const waiting = waitOptions && new WaitingSocket(socket, address, waitOptions);
    if (waiting === undefined) start(socket);
    inFlight.set(key, { socket, waiting });
    counts.handshakesInFlight += 1;
    inFlightByAddress.set(address, ofAddress + 1);
    socket.once("close", () => {
      if (inFlight.get(key)?.socket === socket) ended(key, address);
      else if (waiting !== undefined) queue?.remove(waiting);
    });
  });
  server.prependListener("secureConnection", (socket: TLSSocket) => {
    ended(ends(socket), addressOf(socket));
    // A client may disconnect at any time. The socket's user learns of that from the `close` event.
    socket.on("error", () => {});
    const refusal = refusalOf(socket, clientAuth);
    if (refusal === undefined) {
      counts.handshakes += 1;
      if (!socket.destroyed) onOpen(socket);
      return;
    }
    fail({ kind: "CERTIFICATE", why: `the certificate of a client is refused: ${refusal}` }, socket.remoteAddress);
    socket.destroy();
  });
  server.on("tlsClientError", (error: NodeJS.ErrnoException, socket: TLSSocket) => {
    fail(describe(error, socket), socket.remoteAddress);
    // Node reports a handshake timeout, but leaves the connection open.
    socket.destroy();
  });
  const unsubscribe = identity.onChange((certificate) => server.setSecureContext(certificate.options));
  server.once("close", unsubscribe);
  return () => {
    for (const { socket } of inFlight.values()) socket.destroy();
  };
}

/** Stops the server from starting a handshake for each connection, and returns a function that starts one. */
function takeHandshakeStart(server: Server): (socket: Socket) => void {
  const [start] = server.listeners("connection") as [(this: Server, socket: Socket) => void];
  server.off("connection", start);
  return (socket) => start.call(server, socket);
}

/** Returns a function that counts a connection until it closes. */
function connectionCounter(identity: TlsIdentity): (socket: TLSSocket) => void {
  const onClose = (): void => {
    identity.connections -= 1;
  };
  return (socket) => {
    identity.connections += 1;
    socket.on("close", onClose);
  };
}

/** Returns a function that counts a failed handshake, and logs it at a limited rate. */
function failureReporter(identity: TlsIdentity, what: string): (failure: Failure, remote: string | undefined) => void {
  const warnings = new RateLimitedLog(identity);
  return ({ kind, why }, remote) => {
    identity.counts.failedHandshakes += 1;
    warnings.log(performance.now(), "warn", kind, `${what}: ${why}`, { code: "SHERD_TLS_HANDSHAKE", remote, kind });
  };
}

function tooManyInFlight(all: number, ofAddress: number, max: number): string | undefined {
  if (all >= max) return `${max} TLS handshakes are in progress`;
  return ofAddress < max / 2 ? undefined : `${max / 2} TLS handshakes from its address are in progress`;
}

/** A socket that is already closed has no address. */
const addressOf = ({ remoteAddress = "?" }: Socket): string => remoteAddress;
const ends = (socket: Socket): string => `${socket.localAddress} ${socket.remoteAddress} ${socket.remotePort}`;

/** Returns the reason to reject a client certificate that passed Node's own checks, if there is one. */
function refusalOf(socket: TLSSocket, clientAuth: ClientAuth): string | undefined {
  if (clientAuth === "no" || clientAuth === "require") return undefined;
  const shown = socket.getPeerX509Certificate();
  if (clientAuth === "optional") {
    return shown === undefined || socket.authorized ? undefined : `${socket.authorizationError}`;
  }
  const usage = shown === undefined ? undefined : usagesOf(shown);
  return usage === undefined || usage.includes(SERVER_AUTH)
    ? undefined
    : "it is for clients only (extended key usage), so a node cannot use it";
}

function describe(error: NodeJS.ErrnoException, socket: TLSSocket): Failure {
  const { code } = error;
  if (code !== undefined && PLAIN_TEXT.has(code)) {
    return {
      kind: "PLAIN_TEXT",
      why: "a client spoke plain text, and this port speaks TLS; its connection was closed",
    };
  }
  // Node closes the connection for an invalid certificate and reports only the close. The cause is in
  // `authorizationError`, which is typed as an Error but holds a code, or null.
  const refusal = socket.authorizationError as unknown;
  if (typeof refusal === "string") {
    return { kind: "CERTIFICATE", why: `the certificate of a client is refused: ${refusal}` };
  }
  if (code === "ERR_TLS_HANDSHAKE_TIMEOUT") return TIMED_OUT;
  if (code === "ECONNRESET") return CLIENT_LEFT;
  return { kind: "PROTOCOL", why: `a TLS handshake failed: ${tlsFailureText(error)}` };
}
