import type { User } from "../../execution/acl/index.ts";

/**
 * - `no`: the console is not served.
 * - `protected`: from other hosts, only users with a password or a certificate get more than the cluster's status.
 * - `yes`: everyone gets what the ACL rules allow, as on the RESP port.
 */
export type ConsoleMode = "no" | "protected" | "yes";

export interface ConsoleSettings {
  readonly mode: ConsoleMode;
  /** The host names under which the console may be opened, besides `localhost` and IP addresses. */
  readonly hosts: readonly string[];
}

/** What an HTTP request tells about its sender. */
export interface Visitor {
  /** The headers Host, Origin and Sec-Fetch-Site. */
  readonly host: string | undefined;
  readonly origin: string | undefined;
  readonly fetchSite: string | undefined;
  /** The IP address at the other end of the socket. */
  readonly address: string;
  /** True if the request has a header that proxies add. */
  readonly isProxied: boolean;
  readonly isTls: boolean;
  /** True if the client has presented a certificate of the configured CA. */
  readonly hasCertificate: boolean;
}

const HOST = /^(\[[0-9a-f:.]+\]|[a-z0-9._-]+?)\.?(?::\d{1,5})?$/;
const IP_ADDRESS = /^(\[.*\]|\d{1,3}(\.\d{1,3}){3})$/;
const LOOPBACK = /^(localhost|\[::1\]|::1|(::ffff:)?127(\.\d{1,3}){3})$/;

const nameIn = (host: string | undefined): string | undefined => HOST.exec(host?.toLowerCase() ?? "")?.[1];

/** Protects the console against other web pages, and against unauthenticated clients of the HTTP port. */
export class ConsolePolicy {
  readonly #mode: ConsoleMode;
  readonly #names: ReadonlySet<string | undefined>;

  constructor({ mode, hosts }: ConsoleSettings) {
    this.#mode = mode;
    this.#names = new Set(["localhost", ...hosts.map(nameIn)]);
  }

  /**
   * Returns an error message if the Host header is not a known name of this node. This check defeats DNS rebinding, in
   * which a foreign web page lets its own name resolve to this node's address. An IP address cannot be rebound.
   */
  hostRefusalOf({ host }: Visitor): string | undefined {
    const name = nameIn(host);
    if (name === undefined) return "The request has no valid Host header.";
    if (IP_ADDRESS.test(name) || this.#names.has(name)) return undefined;
    return `The console is not served under the name ${name}. Use an IP address, or add the name to the setting consoleHosts.`;
  }

  /**
   * Returns an error message if a web page of another origin has sent the request. A browser always sends Origin or
   * Sec-Fetch-Site with such a request.
   */
  originRefusalOf({ host = "", origin, fetchSite, isTls }: Visitor): string | undefined {
    // A proxy may have terminated TLS, so a secure origin is also valid on a plain connection.
    const own = (isTls ? ["https"] : ["http", "https"]).map((scheme) => `${scheme}://${host.toLowerCase()}`);
    const isForeign =
      (origin !== undefined && !own.includes(origin.toLowerCase())) ||
      (fetchSite !== undefined && fetchSite !== "same-origin" && fetchSite !== "none");
    return isForeign
      ? "The request comes from another web page. If a proxy forwards it, the proxy must keep the Host header."
      : undefined;
  }

  /**
   * Whether the visitor needs a password for more than the cluster's status. A firewall may admit more hosts to the
   * HTTP port than to the RESP port, so reaching it is not enough.
   */
  needsPassword(visitor: Visitor): boolean {
    return this.#mode !== "yes" && !visitor.hasCertificate && !isOnThisHost(visitor);
  }

  /** Returns an error message if the user may see only the cluster's status. */
  dataRefusalOf(user: User, visitor: Visitor): string | undefined {
    if (!user.nopass || !this.needsPassword(visitor)) return undefined;
    return "From another host, a user without a password sees only the cluster's status. Sign in as a user with a password, open the console on the node's host, or start the node with --console yes.";
  }
}

/** A proxy on this host also connects from a loopback address, but for a client elsewhere. */
export const isOnThisHost = ({ address, host, isProxied }: Visitor): boolean =>
  !isProxied && LOOPBACK.test(address) && LOOPBACK.test(nameIn(host) ?? "");
