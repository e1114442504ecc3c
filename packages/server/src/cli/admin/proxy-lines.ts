import { reportText } from "../../core/execution/commands/index.ts";
import type { KnownProxy } from "../../core/service/connection/index.ts";
import type { ProxySummary } from "../../status/proxy-summary.ts";
import { countOf, formatNumber } from "../../terminal/output.ts";
import { table } from "../../terminal/text-table.ts";
import { describeDuration } from "../cluster/reshard-text.ts";

/** `--json` has all. */
const PROXIES_SHOWN_MAX = 10;
const VERSIONS_SHOWN_MAX = 4;

const TIMEOUT_ADVICE =
  "Clients of proxies have timed out, so writes that they resent may have run twice. Raise their timeouts (docs/run/proxy.md#timeouts).";

const ago = (ms: number): string => `${describeDuration(ms / 1_000)} ago`;

function rowOf(proxy: KnownProxy): string[] {
  const { host, address, listen, version, isConnected, heardAgoMs, clients, timedOut, timedOutAgoMs } = proxy;
  const last = timedOutAgoMs === undefined ? "" : `, last ${ago(timedOutAgoMs + heardAgoMs)}`;
  return [
    ...[host, address, listen, version].map(reportText),
    isConnected ? formatNumber(clients) : "-",
    formatNumber(timedOut) + last,
    isConnected ? (heardAgoMs < 1_000 ? "now" : ago(heardAgoMs)) : `${ago(heardAgoMs)}, GONE`,
  ];
}

function totalOf({ list, totals, versions }: ProxySummary): string {
  const shown = versions
    .slice(0, VERSIONS_SHOWN_MAX)
    .map(({ version, proxies }) => `${formatNumber(proxies)} of version ${reportText(version)}`);
  const others = versions.length > shown.length ? ", and others" : "";
  const connected = `${formatNumber(totals.connected)} are connected`;
  const details =
    shown.length === 0 ? "" : ` (${shown.join(", ")}${others}), with ${countOf(totals.clients, "client")}`;
  return `These are ${PROXIES_SHOWN_MAX} of ${formatNumber(list.length)} proxies; --json has all. ${connected}${details}.`;
}

function otherSiteWarning(list: readonly KnownProxy[]): string[] {
  const missing = list.filter(({ isConnected, missesOtherSite }) => isConnected && missesOtherSite);
  const [first] = missing;
  if (first === undefined) return [];
  const others = missing.length === 1 ? "" : ` and ${formatNumber(missing.length - 1)} more`;
  return [
    `WARNING: The proxy on ${reportText(first.host)}${others} cannot reach the other site, and would not follow its promotion. A proxy's log has the cause (docs/guide/standby.md#the-proxies).`,
  ];
}

/** Returns the table of proxies and an empty line, or nothing if there is no proxy. */
export function proxyLines(proxies: ProxySummary | undefined): string[] {
  if (proxies === undefined) return [];
  const { list, omitted, totals, isComplete } = proxies;
  return [
    ...table([
      ["PROXY", "ADDRESS", "LISTENS ON", "VERSION", "CLIENTS", "TIMED OUT", "HEARD FROM"],
      ...list.slice(0, PROXIES_SHOWN_MAX).map(rowOf),
    ]),
    ...(list.length > PROXIES_SHOWN_MAX ? [totalOf(proxies)] : []),
    ...(omitted > 0 ? [`A node has omitted ${formatNumber(omitted)} more, because its list is full.`] : []),
    ...(isComplete ? [] : ["Proxies may be missing, because a node has not replied."]),
    ...(totals.timedOut > 0 ? [TIMEOUT_ADVICE] : []),
    ...otherSiteWarning(list),
    "",
  ];
}
