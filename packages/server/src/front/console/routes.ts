import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import type { Connections } from "../../core/service/connection/index.ts";
import type { ExtraRoutes } from "../http/index.ts";
import { CONSOLE_DIRECTORY, ConsoleFiles } from "./files.ts";
import { type ConsoleRequest, type ConsoleService, Refused } from "./service.ts";
import type { Tunnels } from "./tunnel.ts";

const API = "/console/api/";
const TUNNEL = "/console/api/resp";

/** The page may load only its own files, may not be framed, and cannot turn a string into markup or code. */
const HEADERS = {
  "content-security-policy": [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join("; "),
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "cache-control": "no-store",
} as const;

/**
 * The page sends the credentials in a header of its own. A browser may add `Authorization` to a request by itself, and
 * would answer a challenge with its own dialog.
 */
const CREDENTIALS_HEADER = "sherd-authorization";
/** A page cannot set headers of a WebSocket, so it offers the credentials as a subprotocol, in base64url. */
const CREDENTIALS_PROTOCOL = /(?:^|,)\s*basic\.([\w-]+)/;
const PROXY_HEADERS = ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-real-ip", "via"];

const NOT_BUILT = new Refused(503, "The console is missing from this build of sherd. `npm run build` creates it.");
const FAILED = new Refused(500, "The request failed. See the node's log.");

/** Serves the console at `/` and below `/console/`. */
export function consoleRoutes(
  service: ConsoleService,
  connections: Connections,
  directory: URL = CONSOLE_DIRECTORY,
): ExtraRoutes {
  const files = new ConsoleFiles(directory);
  let tunnels: Promise<Tunnels> | undefined;

  async function serve(message: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    const request = requestOf(message, message.headers[CREDENTIALS_HEADER]?.toString());
    if (path.startsWith(API)) {
      const query = new URLSearchParams(message.url?.slice(path.length));
      const answer = await service.answer(request, path.slice(API.length), query);
      if (answer instanceof Refused) refuse(response, answer);
      else send(response, 200, "application/json", JSON.stringify(answer));
      return;
    }
    const file = service.admitToFiles(request) ?? (await files.get(path));
    if (file === undefined) refuse(response, new Refused(404, "The console has no such file."));
    else if (file === "missing") refuse(response, NOT_BUILT);
    else if (file instanceof Refused) refuse(response, file);
    else send(response, 200, file.type, file.bytes);
  }

  async function upgrade(message: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const encoded = CREDENTIALS_PROTOCOL.exec(message.headers["sec-websocket-protocol"] ?? "")?.[1];
    // The library is loaded on demand, which keeps it out of the node's start. The user is checked after that wait.
    tunnels ??= import("./tunnel.ts").then((module) => new module.Tunnels(connections));
    const loaded = await tunnels;
    const admitted = service.admitToCommands(requestOf(message, encoded && `Basic ${encoded}`));
    const refused = admitted instanceof Refused ? admitted : loaded.open(message, socket, head, admitted);
    if (refused !== undefined) refuseUpgrade(socket, refused);
  }

  return {
    onRequest(message, response, path) {
      if (path !== "/" && !path.startsWith("/console/")) return false;
      serve(message, response, path).catch((error: unknown) => {
        service.onError(error);
        refuse(response, FAILED);
      });
      return true;
    },
    onUpgrade(message, socket, head) {
      if (message.url !== TUNNEL) return false;
      upgrade(message, socket, head).catch((error: unknown) => {
        service.onError(error);
        socket.destroy();
      });
      return true;
    },
    onClose() {
      // A failure to load the library was reported with the request that needed it.
      void tunnels?.then(
        (loaded) => loaded.drain(),
        () => {},
      );
    },
  };
}

function requestOf({ headers, socket }: IncomingMessage, authorization: string | undefined): ConsoleRequest {
  const { encrypted, authorized } = socket as Partial<TLSSocket>;
  return {
    host: headers.host,
    origin: headers.origin,
    fetchSite: headers["sec-fetch-site"]?.toString(),
    address: socket.remoteAddress ?? "?",
    port: socket.remotePort ?? 0,
    isProxied: PROXY_HEADERS.some((name) => name in headers),
    isTls: encrypted === true,
    // A resumed TLS session counts as authorized even if it began without a certificate.
    hasCertificate: authorized === true && (socket as TLSSocket).getPeerX509Certificate() !== undefined,
    authorization,
    key: headers["sherd-key"]?.toString(),
  };
}

function refuse(response: ServerResponse, { status, text }: Refused): void {
  // Closing the connection slows down password guessing.
  if (status === 401) response.setHeader("connection", "close");
  send(response, status, "text/plain", `${text}\n`);
}

function refuseUpgrade(socket: Duplex, { status, text }: Refused): void {
  const headers = { ...HEADERS, connection: "close", "content-type": "text/plain; charset=utf-8" };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join("")}\r\n${text}\n`, () => socket.destroy());
}

function send(response: ServerResponse, status: number, type: string, body: string | Uint8Array): void {
  response.writeHead(status, { ...HEADERS, "content-type": `${type}; charset=utf-8` });
  response.end(body);
}
