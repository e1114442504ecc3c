/** Parses and checks the hosts of a setup. */
import { isIP, isIPv6 } from "node:net";
import { checkHost } from "../planning/cluster-file.ts";
import type { NamedHost } from "../planning/host-layout.ts";
import { invalid } from "./names.ts";

/** Gives each address one spelling, so that duplicates are found. */
function canonical(text: string, option: string): string {
  const host = text.replace(/^\[(.*)\]$/, "$1").toLowerCase();
  checkHost(host, option, "reach");
  if (isIPv6(host)) {
    const address = new URL(`http://[${host}]`).hostname.slice(1, -1);
    checkHost(address, option, "reach");
    if (address.startsWith("::ffff:")) throw invalid(`${option}: write ${text} as an IPv4 address.`);
    return address;
  }
  // Resolvers read a name that ends in a number, such as 10.1 or 010.0.0.1, as some IPv4 address.
  const isName = /^\w[\w-]*(\.\w[\w-]*)*$/.test(host) && !/(^|\.)(\d+|0x[\da-f]*)$/.test(host);
  if (isIP(host) === 0 && !isName) throw invalid(`${option}: ${text} is neither a host name nor an IP address.`);
  return host;
}

/** Parses a list such as `a=10.0.0.1,db2.example.com`. A bare host is also its node's name. */
export function parseHosts(text: string, option: string): NamedHost[] {
  return text.split(",").map((part) => {
    const words = part.split("=").map((word) => word.trim());
    if (words.length > 2 || words.includes(""))
      throw invalid(`${option}: expected NAME=HOST or HOST, such as a=10.0.0.1, but found ${JSON.stringify(part)}.`);
    const [first, second] = words as [string, string?];
    const host = canonical(second ?? first, option);
    if (second !== undefined) return { name: first, host };
    return { name: isIPv6(host) ? `ip-${host.replaceAll(":", "-")}` : host, host };
  });
}

export const isLoopbackHost = (host: string): boolean => /^(127(\.\d+){3}|::1|(.+\.)?localhost)$/.test(host);

/** Throws SHERD_CONFIG_INVALID unless every node has a host of its own that all others can reach. */
export function checkHosts(hosts: readonly NamedHost[], option: string): void {
  for (const one of hosts) {
    const first = hosts.find(({ host }) => host === one.host) as NamedHost;
    if (first === one) continue;
    throw invalid(
      `${option}: ${first.name} and ${one.name} both have the host ${one.host}. Give each node a host of its own, or run \`sherd start\` for a cluster on one host.`,
    );
  }
  const local = hosts.find(({ host }) => isLoopbackHost(host));
  const remote = hosts.find(({ host }) => !isLoopbackHost(host));
  if (local === undefined || remote === undefined) return;
  throw invalid(
    `${option}: ${remote.name} could not reach ${local.name}, because ${local.host} is a loopback address. Give every host the address at which the others reach it.`,
  );
}
