import { SherdError } from "../../core/base/index.ts";
import { nearest } from "../settings/nearest.ts";
import { LISTEN_ADDRESSES_MAX } from "./limits.ts";
import { LOG_LEVELS, type ProxyLogLevel } from "./log.ts";

/** The options of `sherd proxy` (docs/run/proxy.md). */
export interface ProxySettings {
  /** The RESP ports of one or more nodes, such as `redis://db1,db2,db3`. The proxy finds the other nodes itself. */
  readonly url: string;
  /** The nodes of a standby, to which the proxy moves when it is promoted. */
  readonly standbyUrl?: string;
  /** The PEM file with the standby's own CA certificates. `ca`, `cert` and `key` then apply only to the nodes of `url`. */
  readonly standbyCa?: string;
  /** The credentials for the proxy's own probes, instead of those in the URLs. Clients always log in as themselves. */
  readonly user?: string;
  readonly password?: string;
  /** Connects to nodes with TLS. It is implied by `rediss://`, `ca` and `cert`. */
  readonly tls?: boolean;
  /** The PEM file with the CA certificates for verifying nodes. */
  readonly ca?: string;
  /** The PEM files with the certificate that the proxy presents to nodes, and with its key. */
  readonly cert?: string;
  readonly key?: string;
  /** One or more addresses for clients: `host:port`, or `unix:PATH`. The port 0 picks a free port. */
  readonly listen?: string | readonly string[];
  /** The permissions of Unix sockets. The default is 0o600. */
  readonly socketMode?: number;
  /** The `host:port` for `/healthz`, `/readyz` and `/metrics`. By default there is none. */
  readonly httpListen?: string;
  /** The password that `/metrics` requires. */
  readonly httpPassword?: string;
  /** The PEM files with the certificate of the proxy's TCP ports, which then accept only TLS, and with its key. */
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  /** The PEM file with the CA certificates for verifying clients. */
  readonly tlsCa?: string;
  /** Whether clients must present a certificate. The default is `require` if `tlsCa` is set. */
  readonly tlsClientAuth?: "no" | "optional" | "require";
  /** Allows listening beyond loopback without passwords or client certificates. */
  readonly insecure?: boolean;
  readonly maxClients?: number;
  /** The limit on the commands and replies that the proxy holds for all clients together. */
  readonly bufferMib?: number;
  /** How long a command may wait for a node that can serve it, before it fails. */
  readonly maxPauseSeconds?: number;
  /** With `no`, all commands go through one node, instead of straight to the shards' leaders. The default is `yes`. */
  readonly routing?: "yes" | "no";
  /**
   * Replaces the cluster's `ordered-pipelines` for the proxy's clients. Their pipelined commands for different shards may
   * then take effect in any order, which lets a shared connection use all shards at once.
   */
  readonly orderedPipelines?: "no" | "slot";
  readonly logLevel?: ProxyLogLevel;
}

export type ProxySettingName = keyof ProxySettings;

/** The inclusive ranges of the numeric settings. */
export const RANGES = {
  socketMode: [0, 0o777],
  maxClients: [1, 1_000_000],
  bufferMib: [1, 65_536],
  maxPauseSeconds: [1, 3_600],
} as const;

export const CLIENT_AUTH_CHOICES = ["no", "optional", "require"] as const;
export const ROUTING_CHOICES = ["yes", "no"] as const;
export const ORDER_CHOICES = ["no", "slot"] as const;

interface Rule {
  readonly expected: string;
  holds(value: unknown): boolean;
}

const TEXT: Rule = {
  expected: "a string that is not empty",
  holds: (value) => typeof value === "string" && value !== "",
};
const SWITCH: Rule = { expected: "true or false", holds: (value) => typeof value === "boolean" };
const ADDRESSES: Rule = {
  expected: `1 to ${LISTEN_ADDRESSES_MAX} addresses`,
  holds(value) {
    const items = [value].flat();
    return items.length >= 1 && items.length <= LISTEN_ADDRESSES_MAX && items.every((item) => TEXT.holds(item));
  },
};
const integer = ([min, max]: readonly [number, number]): Rule => ({
  expected: `an integer from ${min} to ${max}`,
  holds: (value) => Number.isInteger(value) && (value as number) >= min && (value as number) <= max,
});
const choice = (choices: readonly string[]): Rule => ({
  expected: `one of ${choices.join(", ")}`,
  holds: (value) => choices.includes(value as string),
});

/** The settings of nodes are checked with zod, which would add several MiB to every proxy. */
const RULES: Readonly<Record<ProxySettingName, Rule>> = {
  url: TEXT,
  standbyUrl: TEXT,
  standbyCa: TEXT,
  user: TEXT,
  password: TEXT,
  tls: SWITCH,
  ca: TEXT,
  cert: TEXT,
  key: TEXT,
  listen: ADDRESSES,
  socketMode: integer(RANGES.socketMode),
  httpListen: TEXT,
  httpPassword: TEXT,
  tlsCert: TEXT,
  tlsKey: TEXT,
  tlsCa: TEXT,
  tlsClientAuth: choice(CLIENT_AUTH_CHOICES),
  insecure: SWITCH,
  maxClients: integer(RANGES.maxClients),
  bufferMib: integer(RANGES.bufferMib),
  maxPauseSeconds: integer(RANGES.maxPauseSeconds),
  routing: choice(ROUTING_CHOICES),
  orderedPipelines: choice(ORDER_CHOICES),
  logLevel: choice(LOG_LEVELS),
};

/** Returns the name under which the user has given a setting: a flag, a variable, or the option of `startProxy`. */
export type Label = (name: ProxySettingName) => string;

/** Throws SHERD_CONFIG_INVALID for an unknown name or a wrong type. The message repeats no value, which may be secret. */
export function checkProxySettings(given: object, label: Label): ProxySettings {
  const values = Object.entries(given).filter(([, value]) => value !== undefined);
  const names = Object.keys(RULES) as ProxySettingName[];
  const problems = values.flatMap(([name, value]) => {
    const known = names.find((one) => one === name);
    if (known !== undefined)
      return RULES[known].holds(value) ? [] : [`${label(known)} must be ${RULES[known].expected}.`];
    const meant = nearest(name, names);
    return [`${name} is not an option of the proxy${meant === undefined ? "." : `; did you mean ${meant}?`}`];
  });
  if (!values.some(([name]) => name === "url"))
    problems.push(`${label("url")} is not set: it must name nodes of the cluster, as in redis://db1,db2,db3.`);
  if (problems.length > 0) throw new SherdError("SHERD_CONFIG_INVALID", problems.join(" "));
  return Object.fromEntries(values) as unknown as ProxySettings;
}
