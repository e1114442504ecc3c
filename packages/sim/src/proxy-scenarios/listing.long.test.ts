import { expect, test } from "vitest";
import { PROXY_LISTED_MS } from "../../../server/src/core/service/connection/state/known-proxies.ts";
import { summarizeProxies } from "../../../server/src/status/proxy-summary.ts";
import { ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

const summaryOf = ({ hosts }: ProxiedSite) =>
  summarizeProxies(hosts.map((host) => (host.alive ? host.connections?.proxies.list() : undefined)));

/** Returns the rows after the next probes. */
function listed(site: ProxiedSite) {
  site.scenario.runFor(600);
  return summaryOf(site)?.list ?? [];
}

test("a proxy is listed once: while idle, with clients on several shards, and after a failover", () => {
  const run = new ProxyScenario(new ProxiedSite(3));
  const { site } = run;
  const row = { host: "app", address: "10.0.0.7", listen: "127.0.0.1:6379", version: "1.2.3", isConnected: true };
  expect(listed(site)).toMatchObject([{ ...row, clients: 0, timedOut: 0, timedOutAgoMs: undefined }]);
  for (const key of ["a", "b", "c"]) run.connect().ask(`SET ${key} 1`, `GET ${key}`);
  expect(listed(site)).toMatchObject([{ ...row, clients: 3 }]);
  expect(summaryOf(site)).toMatchObject({ totals: { connected: 1, gone: 0, clients: 3 }, isComplete: true });
  run.killNode();
  expect(listed(site)).toMatchObject([{ ...row, clients: 3 }]);
  expect(summaryOf(site)?.isComplete).toBe(false);
});

test("a restart replaces the row, and a proxy beside it keeps its own", () => {
  const site = new ProxiedSite(1);
  const identity = { id: "other", host: "app", listen: "127.0.0.1:6380", version: "1.2.3" };
  new ProxyScenario(site, { identity }, 600).close();
  for (let start = 0; start < 3; start += 1) new ProxyScenario(site, {}, 600).close();
  expect(listed(site).map(({ id, isConnected }) => [id, isConnected])).toEqual([
    ["proxy-4", false],
    ["other", false],
  ]);
  const run = new ProxyScenario(site);
  expect(listed(run.site).map(({ id, isConnected }) => [id, isConnected])).toEqual([
    ["other", false],
    ["proxy-5", true],
  ]);
});

test("a proxy whose host dies is gone after 5 s, and leaves the list later", () => {
  const run = new ProxyScenario(new ProxiedSite(1), {}, 600);
  const { site } = run;
  // No node learns that the connections are closed.
  for (const wire of site.wires) wire.delayed = [];
  run.close();
  expect(listed(site)).toMatchObject([{ isConnected: true }]);
  run.runFor(4_500);
  expect(listed(site)).toMatchObject([{ isConnected: false }]);
  run.runFor(PROXY_LISTED_MS - 10_000);
  expect(listed(site)).toHaveLength(1);
  run.runFor(5_000);
  expect(listed(site)).toEqual([]);
});

test("a proxy without a password is listed once a client has logged in, whatever that user may do", () => {
  const site = new ProxiedSite(1);
  const admin = site.direct();
  admin.ask("ACL SETUSER app on >secret -@all", "ACL SETUSER default resetpass >admin");
  site.scenario.runFor(500);
  const run = new ProxyScenario(site);
  expect(listed(site)).toEqual([]);
  expect(run.connect().ask("AUTH app secret")).toEqual(["OK"]);
  expect(listed(site)).toMatchObject([{ version: "1.2.3", clients: 1 }]);
  for (const host of site.hosts) expect(site.direct(host).ask("AUTH admin", "ACL LOG")).toEqual(["OK", "[]"]);
});

test.each([
  ["a write", "SET old 1", 1_000, 1],
  ["a write with a short timeout", "SET old 1", 50, 1],
  ["a read", "GET old", 280, 1],
  ["a write whose client never waits", "SET old 1", 0, 0],
  ["a blocking pop", "BLPOP old 0", 1_000, 0],
])("a client that leaves during %s (%s, %i ms) counts as %i that timed out", (_name, line, waitMs, timedOut) => {
  const run = new ProxyScenario();
  const { site } = run;
  for (const { clocks } of site.hosts) clocks.isExact = true;
  const client = run.connect();
  client.ask("PING");
  if (!line.startsWith("BLPOP"))
    site.onWrite = (wire, text) => {
      if (text.includes("old")) wire.delayed = [];
    };
  client.send(line);
  run.runFor(waitMs);
  client.events!.onEnd();
  run.runFor(2_000);
  const [row] = listed(site);
  expect(row?.timedOut).toBe(timedOut);
  if (timedOut > 0) expect(row!.timedOutAgoMs! + row!.heardAgoMs).toBeCloseTo(2_600, -2);
});

test.each([
  { waitMs: 280, reads: false, leavesAfterMs: 0, counted: 1 },
  { waitMs: 280, reads: true, leavesAfterMs: 0, counted: 0 },
  { waitMs: 50, reads: false, leavesAfterMs: 0, counted: 0 },
  { waitMs: 280, reads: false, leavesAfterMs: 2_000, counted: 0 },
])("a client whose close is seen after its reply was written: %j", ({ waitMs, reads, leavesAfterMs, counted }) => {
  const run = new ProxyScenario();
  const client = run.connect();
  client.ask("SET k first");
  client.isReading = reads;
  const wire = run.site.delayRequest("RPUSH", () => client.send("RPUSH jobs 1"));
  run.runFor(waitMs);
  wire.deliver();
  expect(client.take(1)).toEqual(["1"]);
  run.runFor(leavesAfterMs);
  client.events!.onEnd();
  expect(run.proxy.counts).toMatchObject({ timedOut: counted, abandoned: counted });
  expect(run.proxy.counts.abandonedWaitMs >= 200).toBe(counted > 0);
  expect(run.log.filter((line) => line.includes('"command":"rpush"'))).toHaveLength(counted);
});
