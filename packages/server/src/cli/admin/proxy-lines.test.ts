import { expect, test } from "vitest";
import type { KnownProxy } from "../../core/service/connection/index.ts";
import { summarizeProxies } from "../../status/proxy-summary.ts";
import { proxyLines } from "./proxy-lines.ts";

const proxy = (host: string, fields: Partial<KnownProxy> = {}): KnownProxy => ({
  id: host,
  host,
  address: "10.0.0.7",
  listen: "127.0.0.1:6379",
  version: "0.10.0",
  uptimeMs: 3_600_000,
  clients: 4,
  timedOut: 0,
  isConnected: true,
  heardAgoMs: 100,
  ...fields,
});

test("the table has the newest report of each proxy, as plain text", () => {
  const unreported = { id: "10.0.0.9", address: "10.0.0.9", isConnected: true, heardAgoMs: 2_000 } as KnownProxy;
  const first = [proxy("web", { clients: 1, heardAgoMs: 200 }), proxy("\u001b[2J"), unreported];
  const second = [
    proxy("web", { clients: 1_200, timedOut: 3, timedOutAgoMs: 240_000, isConnected: false }),
    proxy("jobs", { isConnected: false, heardAgoMs: 45_000 }),
  ];
  const lists = [{ list: first, omitted: 0 }, { list: second, omitted: 0 }, undefined];
  expect(proxyLines(summarizeProxies(lists))).toEqual([
    "PROXY  ADDRESS   LISTENS ON      VERSION  CLIENTS  TIMED OUT          HEARD FROM",
    "web    10.0.0.7  127.0.0.1:6379  0.10.0   1,200    3, last 4m 1s ago  now",
    "jobs   10.0.0.7  127.0.0.1:6379  0.10.0   -        0                  45s ago, GONE",
    "?[2J   10.0.0.7  127.0.0.1:6379  0.10.0   4        0                  now",
    "Proxies may be missing, because a node has not replied.",
    expect.stringContaining("Raise their timeouts"),
    "",
  ]);
  expect(proxyLines(summarizeProxies([{ list: [], omitted: 0 }, undefined]))).toEqual([]);
});

test("of a fleet, the text shows those that matter and the totals", () => {
  const list = Array.from({ length: 3_000 }, (_, at) => proxy(`pod-${at}`, at === 2_500 ? { timedOut: 1 } : {}));
  const lines = proxyLines(summarizeProxies([{ list, omitted: 7 }]));
  expect(lines[1]).toMatch(/^pod-2500 /);
  expect(lines.slice(11, 13)).toEqual([
    "These are 10 of 3,000 proxies; --json has all. 3,000 are connected (3,000 of version 0.10.0), with 12,000 clients.",
    "A node has omitted 7 more, because its list is full.",
  ]);
});

test("connected proxies that cannot reach the other site cause one warning", () => {
  const missing = (host: string, isConnected = true) => proxy(host, { missesOtherSite: true, isConnected });
  const warningsOf = (...list: KnownProxy[]) =>
    proxyLines(summarizeProxies([{ list, omitted: 0 }])).filter((line) => line.startsWith("WARNING"));
  expect(warningsOf(proxy("a"), missing("b", false))).toEqual([]);
  expect(warningsOf(proxy("a"), missing("b"), missing("c"))).toEqual([
    expect.stringContaining("The proxy on b and 1 more cannot reach the other site"),
  ]);
});
