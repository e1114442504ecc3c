import { type ProxyReport, reportText } from "../execution/commands/index.ts";
import type { ProxyCounts, ProxyEnv, ProxyOptions } from "./options.ts";

/** Returns the function that describes the proxy to a node. Every probe calls it, so it must not visit the clients. */
export function reporterOf(
  env: Pick<ProxyEnv, "monotonicMs">,
  { id, host, listen, version, caSha256 }: ProxyOptions["identity"],
  counts: ProxyCounts,
  clients: { readonly size: number },
  missesOtherSite: () => boolean,
): () => string {
  const startedMs = env.monotonicMs();
  const identity = { id, host: reportText(host), listen: reportText(listen), version };
  return () => {
    const nowMs = env.monotonicMs();
    const report: ProxyReport = {
      ...identity,
      uptimeMs: Math.round(nowMs - startedMs),
      clients: clients.size,
      timedOut: counts.timedOut,
      timedOutAgoMs: counts.timedOut === 0 ? undefined : Math.round(nowMs - counts.lastTimedOutMs),
      caSha256: caSha256?.(),
      ...(missesOtherSite() && { missesOtherSite: true }),
    };
    return JSON.stringify(report);
  };
}
