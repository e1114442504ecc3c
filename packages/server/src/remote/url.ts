import { splitUrl, type UrlParts } from "@sherd/client";
import { NODES_MAX, SherdError } from "../core/base/index.ts";
import { CLUSTER_PORT_DEFAULT, HTTP_PORT_DEFAULT, RESP_PORT_DEFAULT } from "./address.ts";

/** The nodes that a URL or a list of addresses names, and how to connect to them. */
export interface ClusterUrl {
  /** The protocol of the named ports. */
  readonly protocol: "resp" | "http";
  /** At least one node. */
  readonly nodes: readonly { readonly host: string; readonly port: number }[];
  readonly tls?: true;
  readonly user?: string;
  readonly password?: string;
  readonly database?: number;
}

const DEFAULT_PORTS = { sherd: CLUSTER_PORT_DEFAULT, redis: RESP_PORT_DEFAULT, http: HTTP_PORT_DEFAULT } as const;
const PORT_MAX = 65_535;
const HOST_AND_PORT = /^(?:\[([\da-fA-F:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/;

/**
 * Parses `host[:port],...` or `scheme://[user][:password@]host[:port],...[/database]`. Errors name `source`, which is
 * an option or a variable, and do not repeat the text, which may contain a password.
 */
export function parseClusterUrl(text: string, source: string): ClusterUrl {
  const invalid = (problem: string): SherdError => new SherdError("SHERD_CONFIG_INVALID", `${source} ${problem}.`);
  const parts: Partial<UrlParts> | string = text.includes("://") ? splitUrl(text) : {};
  if (typeof parts === "string") throw invalid(parts);
  const { scheme = "redis", tls, username: user, password, servers = text.split(","), database } = parts;
  const nodes = servers.map((server) => {
    const [, ipv6, host = ipv6, portText] = HOST_AND_PORT.exec(server.trim()) ?? [];
    if (host === undefined) {
      throw invalid(
        "must be host:port or a URL such as redis://user:password@host:6379/0, without query parameters. The schemes are sherd, redis, valkey and http, with an added s for TLS",
      );
    }
    const port = portText === undefined ? DEFAULT_PORTS[scheme] : Number(portText);
    if (port < 1 || port > PORT_MAX) throw invalid(`must have a port from 1 to ${PORT_MAX}`);
    return { host, port };
  });
  if (nodes.length > NODES_MAX) throw invalid(`may list at most ${NODES_MAX} nodes`);
  return {
    protocol: scheme === "http" ? "http" : "resp",
    nodes,
    ...(tls ? { tls: true } : {}),
    ...(user ? { user } : {}),
    ...(password ? { password } : {}),
    ...(database === undefined ? {} : { database }),
  };
}
