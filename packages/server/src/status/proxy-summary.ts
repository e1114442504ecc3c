import { type KnownProxy, PROXY_SILENCE_MS_MAX, type ProxyList } from "../core/service/connection/index.ts";

/** The proxies that the nodes have heard from. Those that need attention come first in the list. */
export interface ProxySummary extends ProxyList {
  /** `clients` and `versions` cover the connected proxies, and `timedOut` all. A version of null is unknown. */
  readonly totals: Readonly<Record<"connected" | "gone" | "clients" | "timedOut", number>>;
  readonly versions: readonly { readonly version: string | null; readonly proxies: number }[];
  /** False if a node has not replied. */
  readonly isComplete: boolean;
}

/** Merges the lists of all nodes. A node that has given none is undefined. Returns undefined if there is no proxy. */
export function summarizeProxies(lists: readonly (ProxyList | undefined)[]): ProxySummary | undefined {
  const newestFirst = lists.flatMap((one) => one?.list ?? []).sort((left, right) => left.heardAgoMs - right.heardAgoMs);
  if (newestFirst.length === 0) return undefined;
  const byId = new Map<string, KnownProxy>();
  for (const proxy of newestFirst) {
    const newest = byId.get(proxy.id) ?? proxy;
    byId.set(proxy.id, { ...newest, isConnected: newest.isConnected || proxy.isConnected });
  }
  const list = withoutReplaced([...byId.values()]).sort(byUrgency);
  const connected = list.filter(({ isConnected }) => isConnected);
  const versions = new Map<string | null, number>();
  for (const { version = null } of connected) versions.set(version, (versions.get(version) ?? 0) + 1);
  return {
    list,
    omitted: Math.max(...lists.map((one) => one?.omitted ?? 0)),
    totals: {
      connected: connected.length,
      gone: list.length - connected.length,
      clients: connected.reduce((sum, { clients = 0 }) => sum + clients, 0),
      timedOut: list.reduce((sum, { timedOut = 0 }) => sum + timedOut, 0),
    },
    versions: Array.from(versions, ([version, proxies]) => ({ version, proxies })).sort(
      (left, right) => right.proxies - left.proxies,
    ),
    isComplete: !lists.includes(undefined),
  };
}

/** A restart keeps this. An earlier release tells only its address. */
const placeOf = ({ address, host, listen }: KnownProxy): string =>
  host === undefined ? address : JSON.stringify([host, listen]);

/** Leaves out each proxy that is gone, if another has started in its place since. */
function withoutReplaced(proxies: readonly KnownProxy[]): KnownProxy[] {
  const startedAgoMs = ({ heardAgoMs, uptimeMs = 0 }: KnownProxy): number => heardAgoMs + uptimeMs;
  const latest = new Map<string, KnownProxy>();
  for (const proxy of proxies.toSorted((left, right) => startedAgoMs(right) - startedAgoMs(left)))
    for (const place of [placeOf(proxy), proxy.address]) latest.set(place, proxy);
  return proxies.filter((proxy) => {
    const successor = latest.get(placeOf(proxy)) as KnownProxy;
    // The two may have overlapped, and the nodes have replied at different times.
    return (
      proxy.isConnected || successor === proxy || startedAgoMs(successor) > proxy.heardAgoMs + PROXY_SILENCE_MS_MAX
    );
  });
}

const rankOf = ({ timedOut = 0, version, isConnected }: KnownProxy): number =>
  4 * Number(timedOut > 0) + 2 * Number(version === undefined) + Number(!isConnected);

/** The last criteria keep the rows in their places from one report to the next. */
function byUrgency(left: KnownProxy, right: KnownProxy): number {
  const nameOf = (proxy: KnownProxy): string => `${placeOf(proxy)} ${proxy.id}`;
  const byTimeouts = (right.timedOut ?? 0) - (left.timedOut ?? 0);
  return rankOf(right) - rankOf(left) || byTimeouts || (nameOf(left) < nameOf(right) ? -1 : 1);
}
