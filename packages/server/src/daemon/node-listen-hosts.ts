import { chooseListenHosts, type ListenChoice, type ListenRequest } from "./listen-hosts.ts";
import { type Addresses, localAddressesOf } from "./local-addresses.ts";
import { usableListenHost } from "./ports.ts";

/** Returns the addresses that all ports of a node bind. `listen` is the setting. Throws SHERD_CONFIG_INVALID. */
export async function listenHostsOf(
  listen: string | undefined,
  request: ListenRequest,
  warn: (text: string) => void,
): Promise<Addresses> {
  const { hosts, warning }: ListenChoice =
    listen === undefined ? await chooseListenHosts(request) : { hosts: [listen] };
  if (warning !== undefined) warn(warning);
  const local = await Promise.all(hosts.map((host) => localAddressesOf(host, warn)));
  const [first = hosts[0], ...others] = new Set(local.flat());
  return [await usableListenHost(first), ...others];
}
