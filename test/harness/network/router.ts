import { deepStrictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";

export const HOSTS: readonly string[] = ["node-1", "node-2", "node-3", "node-4", "node-5", "node-6"];

/** This range is reserved for benchmarking (RFC 2544). */
const subnetOf = (host: string): string => `198.18.${HOSTS.indexOf(host) + 1}`;
export const addressOf = (host: string): string => `${subnetOf(host)}.2`;

function run(line: string): void {
  const [program, ...args] = line.split(" ");
  execFileSync(program as string, args);
}

// These functions describe packets for `Router.drop`, in the syntax of nftables.
export const sentBy = (host: string): string => `ip saddr ${addressOf(host)}`;
export const sentTo = (host: string): string => `ip daddr ${addressOf(host)}`;
export const between = (one: string, other: string): string[] => [
  `${sentBy(one)} ${sentTo(other)}`,
  `${sentBy(other)} ${sentTo(one)}`,
];
export const withPeers = (host: string): string[] => HOSTS.flatMap((other) => between(host, other));

/**
 * Makes this process's network namespace the router between hosts that each have a namespace of their own. Clients run
 * on the router. There is no route to the outside.
 */
export class Router {
  constructor(hosts: readonly string[]) {
    deepStrictEqual(Object.keys(networkInterfaces()), [], "The router must run in new namespaces. Use runScenario.");
    // The names of the hosts' namespaces are private to this mount namespace, and disappear with it.
    run("mount --mkdir --types tmpfs none /run/netns");
    run("ip link set lo up");
    writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
    run("nft add table ip faults");
    run("nft add chain ip faults drops { type filter hook prerouting priority 0 ; }");
    for (const host of hosts) this.#add(host);
  }

  /** Returns the command that runs a program on a host. */
  runner(host: string): string[] {
    return ["nsenter", `--net=/run/netns/${host}`, "--"];
  }

  /** Silently drops the matching packets that arrive from the hosts, until `heal` is called. */
  drop(...matches: readonly string[]): void {
    run(`nft ${matches.map((match) => `add rule ip faults drops ${match} drop`).join(" ; ")}`);
  }

  heal(): void {
    run("nft flush chain ip faults drops");
  }

  /** Gives a host a network stack that knows none of its old connections. Its processes must have exited. */
  reboot(host: string): void {
    run(`ip link delete ${host}`);
    run(`ip netns delete ${host}`);
    this.#add(host);
  }

  #add(host: string): void {
    const gateway = `${subnetOf(host)}.1`;
    run(`ip netns add ${host}`);
    run(`ip link add ${host} up type veth peer name eth0 netns ${host}`);
    run(`ip address add ${gateway}/24 dev ${host}`);
    run(`ip -n ${host} address add ${addressOf(host)}/24 dev eth0`);
    for (const device of ["lo", "eth0"]) run(`ip -n ${host} link set ${device} up`);
    run(`ip -n ${host} route add 198.18.0.0/16 via ${gateway}`);
  }
}
