/** Finds out which protocol a port speaks, to explain why a connection has failed. */

import type { X509Certificate } from "node:crypto";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { withServerName } from "@sherd/client";
import type { ClientTls } from "./address.ts";

interface PortAddress {
  readonly host: string;
  readonly port: number;
  readonly tls?: ClientTls | undefined;
}

/** The probe timeout can be short: the port either responded a moment ago or is unreachable. */
const PROBE_MS = 2_000;
/** Every client port responds to this: RESP with a reply, HTTP with an error, and HTTP/2 with its SETTINGS frame. */
const PROBE = "*1\r\n$4\r\nPING\r\n";

/** Sends PING, and returns the first bytes that arrive. Returns undefined if the port is closed or does not respond. */
function responseToPing({ host, port, tls }: PortAddress): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const socket =
      tls === undefined ? connect({ host, port }) : connectTls({ host, port, ...withServerName(tls, host) });
    const done = (response: Buffer | undefined): void => {
      socket.destroy();
      resolve(response);
    };
    socket.setTimeout(PROBE_MS, () => done(undefined));
    socket.on("data", done);
    socket.on("error", () => done(undefined));
    socket.on("close", () => done(undefined));
    socket.write(PROBE);
  });
}

export type Protocol = "RESP" | "HTTP" | "gRPC";

/** The first byte of a TLS handshake record and of a TLS alert record. */
const TLS_RECORDS: readonly unknown[] = [0x16, 0x15];
/** The types of the frames with which an HTTP/2 server can start: SETTINGS and GOAWAY. They follow a 3-byte length. */
const HTTP2_FRAMES: readonly unknown[] = [4, 7];

/** Returns undefined if the port is closed, does not respond, or responds to plain text with TLS. */
export async function protocolAt(address: PortAddress): Promise<Protocol | "another protocol" | undefined> {
  const response = await responseToPing(address);
  if (response === undefined || TLS_RECORDS.includes(response[0])) return undefined;
  const text = response.toString("latin1");
  // A RESP port replies with +PONG, or with an error such as -NOAUTH.
  if (/^[+-]/.test(text)) return "RESP";
  if (text.startsWith("HTTP/")) return "HTTP";
  return response[0] === 0 && HTTP2_FRAMES.includes(response[3]) ? "gRPC" : "another protocol";
}

export interface Handshake {
  usesTls: boolean;
  /** The server closed the connection right after the handshake, which is how Node rejects a client certificate. */
  isDropped: boolean;
  /** The code of the socket's error, such as a TLS alert. */
  errorCode?: string | undefined;
  certificate?: X509Certificate | undefined;
  /** The code that says why the server's certificate failed the verification. */
  distrust?: string | undefined;
}

/**
 * Performs a TLS handshake. Nothing is sent after it, so an untrusted server is only reported. The probe presents the
 * user's certificate and closes in an orderly way, because a node logs every handshake that fails.
 */
export function tryHandshake({ host, port, tls }: PortAddress): Promise<Handshake> {
  return new Promise((resolve) => {
    const socket = connectTls({ host, port, ...withServerName(tls ?? {}, host), rejectUnauthorized: false });
    const handshake: Handshake = { usesTls: false, isDropped: false };
    const leave = (): void => {
      handshake.isDropped = false;
      socket.end();
    };
    const timer = setTimeout(() => {
      handshake.isDropped = false;
      if (!handshake.usesTls) handshake.errorCode = "ETIMEDOUT";
      socket.destroy();
    }, PROBE_MS);
    socket.on("secureConnect", () => {
      handshake.usesTls = true;
      handshake.certificate = socket.getPeerX509Certificate();
      // `authorizationError` is typed as an Error, but holds a code.
      if (!socket.authorized) handshake.distrust = String(socket.authorizationError);
      // In TLS 1.3, the server's verdict on the client comes after the client has finished the handshake.
      if (tls !== undefined && socket.authorized) handshake.isDropped = true;
      else leave();
    });
    socket.on("data", leave);
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      // An alert also proves TLS. The server may require a client certificate or another protocol version.
      handshake.usesTls ||= code?.includes("ALERT") === true;
      handshake.errorCode ??= code;
      socket.destroy();
    });
    socket.on("close", () => {
      clearTimeout(timer);
      resolve(handshake);
    });
  });
}
