import type { ConnectionOptions } from "node:tls";
import { Client } from "./client.ts";
import { type Codec, textCodec } from "./codec.ts";
import { CommandTable } from "./commands.ts";
import type { Hooks } from "./hooks.ts";
import { isHost } from "./host.ts";
import { CALL_TIMEOUT_MS, CLIENT_CONNECT_TIMEOUT_MS, CLIENT_INFLIGHT_MAX, CLIENT_REPLY_TIMEOUT_MS } from "./limits.ts";
import { OptionNames } from "./options.ts";
import { Requests } from "./requests.ts";
import { Router } from "./routing/index.ts";
import { type Address, parseAddress } from "./slot-map.ts";
import { StaleReads } from "./stale-reads.ts";
import { splitUrl } from "./url.ts";

/** The options that {@link connect} takes beside a URL. They take precedence over the parts of the URL. */
export interface ClientOptions<V = string> {
  /** The ACL user to authenticate as. The default is `default`. */
  readonly username?: string | undefined;
  /** The user's password. Without a password, the client does not authenticate. */
  readonly password?: string | undefined;
  /** The database number, from 0 to 15. The default is 0. */
  readonly database?: number | undefined;
  /** Enables TLS. The options are passed to `tls.connect`; `{}` uses Node's default certificate authorities. */
  readonly tls?: ConnectionOptions | undefined;
  /** Encodes and decodes values. The default is `textCodec`. `Client.as` derives a client with another codec. */
  readonly codec?: Codec<V>;
  /**
   * The default timeout of a call, including its retries, in milliseconds. The default is 15,000. `connect` waits as
   * long for a slow node, but gives each address at least one second.
   */
  readonly timeoutMs?: number;
  /** Callbacks for tracing and metrics. */
  readonly hooks?: Hooks;
  /** If true, a plain array as an argument of `command` is a `TypeError`. Otherwise it is taken for bytes. */
  readonly strict?: boolean | undefined;
}

/** The options of {@link connect} without a URL. */
export interface ConnectOptions<V = string> extends ClientOptions<V> {
  /** `host:port` of the RESP port or cluster port of one or more nodes. The client discovers the other nodes. */
  readonly addresses: readonly string[];
}

const CLIENT_NAMES = {
  username: true,
  password: true,
  database: true,
  tls: true,
  codec: true,
  timeoutMs: true,
  hooks: true,
  strict: true,
} as const;
const CLIENT_OPTIONS = new OptionNames<ClientOptions<unknown>>("ClientOptions", { ...CLIENT_NAMES });
const CONNECT_OPTIONS = new OptionNames<ConnectOptions<unknown>>("ConnectOptions", {
  addresses: true,
  ...CLIENT_NAMES,
});
const HOOKS = new OptionNames<Hooks>("Hooks", { onCall: true });

const DEFAULT_PORTS = { sherd: 7_379, redis: 6_379 } as const;
const ADDRESS_ADVICE = "Use host:port, such as 10.0.0.1:7379, or pass a URL as the first argument of connect.";

/**
 * Connects to a cluster and fetches its slot map.
 *
 * @param url - A URL of the form `sherd://user:password@host:port,host:port/database`. Only one host is
 *   required, and the default port is 7379. With `redis://` or `valkey://` it is 6379. An added `s`, as in
 *   `sherds://`, enables TLS.
 * @throws `ClientError` with the code SHERD_CLIENT_NO_SLOTS if no node is reachable, or accepts the credentials and
 *   the database number. If a node has rejected the credentials, the error's `cause` is a `Denied`.
 * @throws `RangeError` if the URL or an address is malformed.
 * @example
 * ```ts
 * await using client = await connect("sherd://127.0.0.1:7379");
 * await client.put("greeting", "hello");
 * ```
 */
export function connect(url: string | URL): Promise<Client>;
/**
 * Connects to the cluster of a URL, with further options.
 *
 * @example
 * ```ts
 * const client = await connect("sherds://app@db1,db2", { password, tls: { ca } });
 * ```
 */
export function connect<V = string>(url: string | URL, options: ClientOptions<V> | undefined): Promise<Client<V>>;
/**
 * Connects to a cluster with the given options, and fetches its slot map.
 *
 * @throws `ClientError` with the code SHERD_CLIENT_NO_SLOTS if no node is reachable, or accepts the credentials and
 *   the database number. If a node has rejected the credentials, the error's `cause` is a `Denied`.
 * @throws `RangeError` if `addresses` is empty or an address is malformed.
 * @example
 * ```ts
 * const client = await connect({ addresses: ["10.0.0.1:7379", "10.0.0.2:7379"], codec: bytesCodec });
 * ```
 */
export function connect<V = string>(where: ConnectOptions<V>): Promise<Client<V>>;
export async function connect<V>(where: string | URL | ConnectOptions<V>, more?: ClientOptions<V>): Promise<Client<V>> {
  const isUrl = typeof where === "string" || where instanceof URL;
  // JavaScript lets a caller pass two objects. Ignoring the second could drop `tls`.
  const options = isUrl ? withUrl(String(where), more) : more === undefined ? where : { ...where, ...more };
  if (!isUrl) CONNECT_OPTIONS.check(where);
  CLIENT_OPTIONS.check(more);
  HOOKS.check(options.hooks);
  const seeds = seedsOf(options.addresses);
  const timeoutMs = options.timeoutMs ?? CALL_TIMEOUT_MS;
  const router = new Router(seeds, {
    tls: options.tls,
    username: options.username,
    password: options.password,
    database: options.database,
    connectTimeoutMs: CLIENT_CONNECT_TIMEOUT_MS,
    replyTimeoutMs: CLIENT_REPLY_TIMEOUT_MS,
    graceMs: timeoutMs,
    inflightMax: CLIENT_INFLIGHT_MAX,
  });
  try {
    await router.nodes.refresh();
  } catch (error) {
    router.destroy();
    throw error;
  }
  const requests = new Requests(router, timeoutMs, options.hooks ?? {}, options.strict === true);
  const shared = { requests, commands: new CommandTable(requests), stale: new StaleReads(requests) };
  return new Client(shared, options.codec ?? (textCodec as Codec<unknown> as Codec<V>));
}

/**
 * The messages quote nothing, because any part of a malformed address may be a password. An entry with a port but an
 * invalid host is like an unreachable node, so it fails the call only if no other entry is left.
 */
function seedsOf(addresses: readonly unknown[]): Address[] {
  if (!Array.isArray(addresses) || addresses.length === 0)
    throw new RangeError(`\`addresses\` must contain at least one address. ${ADDRESS_ADVICE}`);
  const invalid = (at: number): string => `\`addresses[${at}]\` is not a valid address. ${ADDRESS_ADVICE}`;
  const parsed = addresses.map((text) => (typeof text === "string" ? addressOf(text) : undefined));
  if (parsed.includes(undefined)) throw new RangeError(invalid(parsed.indexOf(undefined)));
  const seeds = parsed.filter(hasHost);
  if (seeds.length === 0) throw new RangeError(invalid(0));
  if (seeds.length < parsed.length)
    process.emitWarning(invalid(parsed.findIndex((one) => !hasHost(one))), { code: "SHERD_CLIENT_INVALID_ADDRESS" });
  return seeds;
}

const addressOf = (text: string): Address | undefined =>
  parseAddress(text.trim().replace(/^\[(.*)\]/, "$1"), "127.0.0.1");

const hasHost = (address: Address | undefined): address is Address => address !== undefined && isHost(address.host);

function withUrl<V>(url: string, options: ClientOptions<V> | undefined): ConnectOptions<V> {
  const parts = splitUrl(url);
  if (typeof parts === "string") throw new RangeError(`The URL ${parts}.`);
  const { scheme, tls, servers, username, password, database } = parts;
  const malformed = "The URL must have the form sherd://user:password@host:port,host:port/database.";
  if (scheme === "http") throw new RangeError(malformed);
  const addresses = servers.map((server) => (/:\d+$/.test(server) ? server : `${server}:${DEFAULT_PORTS[scheme]}`));
  // A server such as `user:password` lacks its `@host`, so the others may be parts of the password.
  const hasPassword = servers.some((server) => /^[^:]*:\d*[^:\d][^:]*$/.test(server));
  if (hasPassword || !addresses.map(addressOf).some(hasHost)) throw new RangeError(malformed);
  return {
    ...options,
    addresses,
    username: options?.username ?? username,
    password: options?.password ?? password,
    database: options?.database ?? database,
    tls: options?.tls ?? (tls ? {} : undefined),
  };
}
