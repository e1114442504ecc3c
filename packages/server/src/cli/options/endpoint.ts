import { SherdError } from "../../core/base/index.ts";
import { RESP_PORT_DEFAULT } from "../../remote/address.ts";

/** A server address or URL from the command line, parsed. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly tls?: true;
  readonly user?: string;
  readonly password?: string;
  readonly database?: number;
}

const PORT_MAX = 65_535;
const HOST_AND_PORT = /^(?:\[([\da-fA-F:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/;
/** The credentials end at the last `@`, so a password may contain one. */
const REDIS_URL = /^redis(s?):\/\/(?:([^:]*)(?::(.*))?@)?([^/@]*)(?:\/(\d{1,9})?)?$/is;

/**
 * Parses `host`, `host:port`, `[address]:port` or `redis[s]://[user][:password@]host[:port][/database]`.
 * Errors name the option and do not repeat its text, which may contain a password.
 */
export function parseEndpoint(text: string, option: string): Endpoint {
  const invalid = (problem: string): SherdError => new SherdError("SHERD_CONFIG_INVALID", `${option} ${problem}.`);
  const [, secure, user, password, server = text, database] = REDIS_URL.exec(text) ?? [];
  const [, ipv6, host = ipv6, portText] = HOST_AND_PORT.exec(server) ?? [];
  if (host === undefined) {
    throw invalid("must be host:port or a URL such as redis://user:password@host:6379/0, without query parameters");
  }
  const port = portText === undefined ? RESP_PORT_DEFAULT : Number(portText);
  if (port < 1 || port > PORT_MAX) throw invalid(`must have a port from 1 to ${PORT_MAX}`);
  const decoded = (part: string): string => {
    try {
      return decodeURIComponent(part);
    } catch {
      throw invalid("has an invalid percent escape in its user or password. Write a percent sign as %25");
    }
  };
  return {
    host,
    port,
    ...(secure ? { tls: true } : {}),
    ...(user ? { user: decoded(user) } : {}),
    ...(password ? { password: decoded(password) } : {}),
    ...(database === undefined ? {} : { database: Number(database) }),
  };
}
