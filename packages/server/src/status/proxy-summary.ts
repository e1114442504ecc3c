import { type KnownProxy, PROXY_SILENCE_MS_MAX, type ProxyList } from "../core/service/connection/index.ts";

/** The proxies that the nodes have heard from. Those that need attention come first in the list. */
export interface ProxySummary extends ProxyList {
  /** `clients` and `versions` cover the connected proxies, and `timedOut` all. */
  readonly totals: Readonly<Record<"connected" | "gone" | "clients" | "timedOut", number>>;
  readonly versions: readonly { readonly version: string; readonly proxies: number }[];
  /** False if a node has not replied. */
  readonly isComplete: boolean;
}

/** Merges the lists of all nodes. A node that has given none is undefined. Returns undefined if there is no proxy. */
export function summarizeProxies(lists: readonly (ProxyList | undefined)[]): ProxySummary | undefined {
  // A node of 0.10.0 also lists connections that have sent no report.
  const reported = lists.flatMap((one) => one?.list ?? []).filter((proxy) => Object.hasOwn(proxy, "version"));
  const newestFirst = reported.sort((left, right) => left.heardAgoMs - right.heardAgoMs);
  if (newestFirst.length === 0) return undefined;
  const byId = new Map<string, KnownProxy>();
  for (const proxy of newestFirst) {
    const newest = byId.get(proxy.id) ?? proxy;
    byId.set(proxy.id, { ...newest, isConnected: newest.isConnected || proxy.isConnected });
  }
  const list = withoutReplaced([...byId.values()]).sort(byUrgency);
  const connected = list.filter(({ isConnected }) => isConnected);
  const versions = new Map<string, number>();
  for (const { version } of connected) versions.set(version, (versions.get(version) ?? 0) + 1);
  return {
    list,
    omitted: Math.max(...lists.map((one) => one?.omitted ?? 0)),
    totals: {
      connected: connected.length,
      gone: list.length - connected.length,
      clients: connected.reduce((sum, { clients }) => sum + clients, 0),
      timedOut: list.reduce((sum, { timedOut }) => sum + timedOut, 0),
    },
    versions: Array.from(versions, ([version, proxies]) => ({ version, proxies })).sort(
      (left, right) => right.proxies - left.proxies,
    ),
    isComplete: !lists.includes(undefined),
  };
}

/** A restart keeps this. */
const placeOf = ({ host, listen }: KnownProxy): string => JSON.stringify([host, listen]);

/** Leaves out each proxy that is gone, if another has started in its place since. */
function withoutReplaced(proxies: readonly KnownProxy[]): KnownProxy[] {
  const startedAgoMs = ({ heardAgoMs, uptimeMs }: KnownProxy): number => heardAgoMs + uptimeMs;
  const latest = new Map<string, KnownProxy>();
  for (const proxy of proxies.toSorted((left, right) => startedAgoMs(right) - startedAgoMs(left)))
    latest.set(placeOf(proxy), proxy);
  return proxies.filter((proxy) => {
    const successor = latest.get(placeOf(proxy)) as KnownProxy;
    // The two may have overlapped, and the nodes have replied at different times.
    return (
      proxy.isConnected || successor === proxy || startedAgoMs(successor) > proxy.heardAgoMs + PROXY_SILENCE_MS_MAX
    );
  });
}

const rankOf = ({ timedOut, isConnected }: KnownProxy): number => 2 * Number(timedOut > 0) + Number(!isConnected);

/** The last criteria keep the rows in their places from one report to the next. */
function byUrgency(left: KnownProxy, right: KnownProxy): number {
  const nameOf = (proxy: KnownProxy): string => `${placeOf(proxy)} ${proxy.id}`;
  const byTimeouts = right.timedOut - left.timedOut;
  return rankOf(right) - rankOf(left) || byTimeouts || (nameOf(left) < nameOf(right) ? -1 : 1);
}
