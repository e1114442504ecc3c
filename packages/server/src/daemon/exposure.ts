import { lookup } from "node:dns/promises";
import { BlockList, isIP } from "node:net";
import { SherdError } from "../core/base/index.ts";
import { DEFAULT_USER, hasPasswords } from "../core/execution/acl/index.ts";
import type { ClusterMap, UserInfo } from "../core/replication/cluster/index.ts";
import type { TlsSettings } from "./tls.ts";

const loopback = new BlockList();
loopback.addSubnet("127.0.0.0", 8, "ipv4");
loopback.addAddress("::1", "ipv6");

export interface Exposure {
  readonly listenHost: string;
  readonly furtherListenHosts?: readonly string[];
  readonly tls?: TlsSettings | undefined;
  /** True if clients must authenticate with a password. */
  readonly passwords?: boolean | undefined;
  /** True if the operator has declared the network trusted. */
  readonly insecure?: boolean | undefined;
}

/**
 * Throws SHERD_INSECURE if the node would listen on a non-loopback address without protection. Client ports need
 * passwords or client certificates. The peer port needs certificates, because a peer can read and write all data
 * regardless of ACLs.
 */
export async function checkExposure(exposure: Exposure): Promise<void> {
  const { tls, passwords, insecure } = exposure;
  const clientsOpen = !requiresCertificates(tls) && passwords !== true;
  const peersOpen = tls?.peers === undefined;
  if (insecure === true || (!clientsOpen && !peersOpen)) return;
  const host = await exposedHostOf(exposure);
  if (host === undefined) return;
  const open: string[] = [];
  if (clientsOpen)
    open.push("clients need neither a password (requirePass or aclFile) nor a certificate (tlsClientAuth: require)");
  if (peersOpen) open.push("the peer port has no TLS (peerTlsCert, peerTlsKey and peerTlsCa, or tlsCa with tlsCert)");
  throw new SherdError(
    "SHERD_INSECURE",
    `This node would listen on ${host}, which other hosts can reach, but ${open.join(", and ")}.`,
  );
}

/** TLS identifies a client only if it must present a certificate. */
const requiresCertificates = (tls: TlsSettings | undefined): boolean => tls?.clients?.clientAuth === "require";

/** Whether only passwords keep other hosts out. Such a node admits no user without one, even if the cluster gets one later. */
export const reliesOnPasswords = async (exposure: Exposure): Promise<boolean> =>
  exposure.insecure !== true && !requiresCertificates(exposure.tls) && (await exposedHostOf(exposure)) !== undefined;

const exposedHostOf = ({ listenHost, furtherListenHosts = [] }: Exposure): Promise<string | undefined> =>
  firstBeyondLoopback([listenHost, ...furtherListenHosts]);

/** Returns the first of the hosts that other machines can reach. */
export async function firstBeyondLoopback(hosts: readonly string[]): Promise<string | undefined> {
  for (const host of hosts) if (!(await isLoopback(host))) return host;
  return undefined;
}

/**
 * Whether a node that starts from `map` counts as having passwords. Of the stored users, only the default user counts,
 * so that one ACL SETUSER cannot keep every node from restarting. The node locks the others if they lack a password.
 */
export function startsWithPasswords(
  { users, nodes }: ClusterMap,
  { users: configured, tls }: { readonly users?: readonly UserInfo[]; readonly tls?: TlsSettings },
): boolean {
  // A node that joins has yet to learn the cluster's users.
  if (users === undefined) return nodes.size === 0 && tls?.clients !== undefined;
  const list = users.version === 0 ? users.list : users.list.filter(({ name }) => name === DEFAULT_USER);
  return hasPasswords(list, configured);
}

/** Returns whether all addresses of `host` are loopback addresses. Returns false if the name does not resolve. */
export async function isLoopback(host: string): Promise<boolean> {
  const addresses = isIP(host) === 0 ? await lookup(host, { all: true }).catch(() => []) : [{ address: host }];
  return (
    addresses.length > 0 &&
    addresses.every(({ address }) => loopback.check(address, isIP(address) === 6 ? "ipv6" : "ipv4"))
  );
}
