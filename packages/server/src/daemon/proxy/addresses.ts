import { resolve } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import type { ClientAddress, InheritedSocket } from "../../front/proxy/index.ts";
import { userPath } from "../../platform/user-path.ts";
import { addressText, HOST_DEFAULT } from "../../remote/address.ts";

export type TcpAddress = Extract<ClientAddress, { readonly port: number }>;

const HOST_AND_PORT = /^(?:(?:\[([\da-fA-F:.]+)\]|([\w.-]+)):)?(\d{1,5})$/;
const PORT_MAX = 65_535;
const UNIX_PREFIX = "unix:";

/** Parses `host:port`, or a port alone, which is on loopback. `source` is the name of the option, for the error. */
export function parseTcpAddress(text: string, source: string, alternative = ""): TcpAddress {
  const [, ipv6, host = ipv6 ?? HOST_DEFAULT, port] = HOST_AND_PORT.exec(text) ?? [];
  if (port !== undefined && Number(port) <= PORT_MAX) return { host, port: Number(port) };
  // The text is not repeated, because it may be a URL with a password.
  const detail = `${source} must be an address such as 127.0.0.1:6379 or [::1]:6379${alternative}.`;
  throw new SherdError("SHERD_CONFIG_INVALID", detail);
}

/** Like `parseTcpAddress`, but it also accepts `unix:PATH`, or an absolute path alone. */
export function parseClientAddress(text: string, source: string): ClientAddress {
  const path = text.startsWith("/") ? text : /^unix:(.+)$/.exec(text)?.[1];
  return path === undefined
    ? parseTcpAddress(text, source, `, or ${UNIX_PREFIX}PATH`)
    : { path: resolve(userPath(path)) };
}

export const clientAddressText = (address: ClientAddress): string =>
  "path" in address ? UNIX_PREFIX + address.path : addressText(address);

export const inheritedAddressText = ({ tcp }: InheritedSocket): string =>
  tcp === undefined ? "a Unix socket" : addressText(tcp);

export const inheritedSocketText = (socket: InheritedSocket): string =>
  `${inheritedAddressText(socket)} (${socket.label})`;

/** Returns a host at which a client on this machine reaches a port that listens on `host`. */
export const reachableHost = (host: string): string => (host === "0.0.0.0" || host === "::" ? HOST_DEFAULT : host);
