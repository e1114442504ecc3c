import { expect, test } from "vitest";
import { ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

/** Returns how long a write takes after the fault. */
function pauseAfter(fault: (run: ProxyScenario) => void): number {
  const run = new ProxyScenario();
  const client = run.connect();
  client.ask("INCR n");
  const [node, fromMs] = [run.node, run.site.world.nowMs];
  expect(node).toBe(run.site.scenario.leader());
  fault(run);
  expect(client.ask("INCR n")).toEqual(["2"]);
  const pauseMs = run.site.world.nowMs - fromMs;
  run.site.waitUntil("a move", () => run.node !== node, { msMax: 4_000 - pauseMs });
  return pauseMs;
}

test("the proxy leaves a leader that is killed, hangs or is cut off", () => {
  expect(pauseAfter(({ node }) => node.process!.crash("process"))).toBeLessThan(500);
  expect(pauseAfter(({ node }) => node.process!.pause())).toBeLessThan(900);
  expect(pauseAfter(({ node, site }) => site.scenario.isolate(node))).toBeLessThan(1_500);
});

test("the proxy stays with a slow node if no other answers", () => {
  const run = new ProxyScenario();
  const subscriber = run.connect();
  subscriber.ask("SUBSCRIBE c");
  const { node } = run;
  for (const host of run.site.hosts) host.process!.pause();
  run.runFor(5_000);
  expect(run.proxy.status.isReady).toBe(false);
  node.process!.resume();
  run.runFor(100);
  expect([run.node, subscriber.isClosed]).toEqual([node, false]);
});

test("the proxy finds the other nodes with a client's credentials", () => {
  const site = new ProxiedSite(1);
  site.direct().ask("ACL SETUSER default >pw");
  site.scenario.runFor(500);
  const run = new ProxyScenario(site, { site: { network: site.network, seeds: site.seeds.slice(0, 1) } });
  expect(run.proxy.status).toMatchObject({ isReady: true, nodesKnown: 0, clusterNeedsPassword: true });
  const client = run.connect();
  client.ask("AUTH pw", "INCR n");
  run.runFor(300);
  expect(run.proxy.status.nodesKnown).toBe(3);
  run.killNode();
  expect(client.ask("INCR n")).toEqual(["2"]);
  // A node that is short of connections closes those that have not authenticated.
  expect(site.wires.find(({ sent, isClosed }) => !isClosed && sent.includes("SHERD.VIEW"))!.sent).toContain("AUTH");
});

test("a node that is too old is not used, and the proxy names the step to take", () => {
  const site = new ProxiedSite(1);
  let upgraded: unknown;
  site.editReply = (text, { host }) => (host === upgraded ? text : text.replace('"takesReports"', '"takesNothing"'));
  const run = new ProxyScenario(site);
  const client = run.connect();
  client.send("INCR n");
  run.runFor(3_000);
  expect(run.log).toContainEqual(expect.stringContaining("0.10.0 or later; upgrade older nodes before their proxies"));
  expect(site.wires.filter(({ sent }) => sent.includes("SHERD.VIA"))).toEqual([]);
  upgraded = site.hosts[1];
  expect([client.take(1), run.node.name]).toEqual([["1"], site.hosts[1]!.name]);
});

test("an address that leads to another cluster is not used, unless all seeds do", () => {
  const site = new ProxiedSite(1);
  const other = new ProxiedSite(1, {}, site);
  const run = new ProxyScenario(site);
  const client = run.connect();
  client.ask("SET k 1");
  for (const host of site.hosts) host.process!.crash("process");
  site.resolved = [other.hosts[0]!, ...site.hosts.slice(1)];
  run.runFor(3_000);
  expect([run.proxy.status.problem, client.isClosed]).toEqual([
    expect.stringContaining("belongs to the cluster bbbb"),
    false,
  ]);
  site.resolved = other.hosts;
  run.runFor(1_000);
  expect([client.isClosed, run.connect().ask("GET k")]).toEqual([true, ["nil"]]);
});

test("seeds of two clusters are refused at the start", () => {
  const site = new ProxiedSite(1);
  site.resolved = [new ProxiedSite(1, {}, site).hosts[0]!, ...site.hosts.slice(1)];
  expect(new ProxyScenario(site, {}, 3_000).proxy.status.problem).toContain("belongs to the cluster");
});

test("an address with several nodes behind it is left for that of one node", () => {
  const site = new ProxiedSite(1);
  let dials = 0;
  const dial: ProxiedSite["network"]["dial"] = (host, port, handler) =>
    site.network.dial(host === "balancer" ? `n${(dials++ % 3) + 1}` : host, port, handler);
  const run = new ProxyScenario(site, { site: { network: { dial }, seeds: [{ host: "balancer", port: 6379 }] } });
  run.connect().ask("PING");
  run.runFor(2_000);
  expect(run.proxy.status.node).toMatch(/^n\d/);
});

function startSites() {
  const primary = new ProxiedSite(1);
  const standby = new ProxiedSite(1, {}, primary);
  const becomeStandby = (site: ProxiedSite): void =>
    expect(site.direct().ask("SHERD.STANDBY BEGIN", "SHERD.STANDBY REPORT 1")).toEqual(["OK", "OK"]);
  const promote = (site: ProxiedSite): void => expect(site.direct().ask("CONFIG SET read-only no")).toEqual(["OK"]);
  becomeStandby(standby);
  const run = new ProxyScenario(primary, { standby });
  return { run, primary, standby, becomeStandby, promote };
}

test.each([true, false])("a planned switch holds writes and blocked clients (demoted: %s)", (demotes) => {
  const { run, primary, standby, becomeStandby, promote } = startSites();
  const [client, worker, admin] = [run.connect(), run.connect(), primary.direct()];
  client.ask("SELECT 2", "SET k a");
  worker.send("SELECT 2", "BLPOP jobs 0");
  admin.ask("SHERD.STANDBY FENCE");
  run.runFor(200);
  client.send("MULTI", "RPUSH jobs job", "EXEC", "SET k b");
  run.runFor(3_000);
  expect([client.replies, worker.replies]).toEqual([[], ["OK"]]);
  promote(standby);
  if (demotes) admin.ask("SHERD.STANDBY DEMOTE");
  expect([client.take(4), worker.take(2)]).toEqual([
    ["OK", "QUEUED", "[1]", "OK"],
    ["OK", "[jobs job]"],
  ]);
  expect(standby.direct().ask("SELECT 2", "GET k")).toEqual(["OK", "b"]);
  // The switch back.
  becomeStandby(primary);
  standby.direct().ask("SHERD.STANDBY FENCE");
  run.runFor(500);
  promote(primary);
  expect([client.ask("SET k c"), primary.direct().ask("SELECT 2", "GET k")]).toEqual([["OK"], ["OK", "c"]]);
  expect(run.proxy.counts).toMatchObject({ siteChanges: 2, closedClients: 0, indeterminate: 0 });
});

test("a write in doubt is not repeated at the other site", () => {
  const { run, primary, standby, promote } = startSites();
  const client = run.connect();
  primary.loseReply("INCR", () => client.send("INCR n"));
  primary.direct().ask("SHERD.STANDBY FENCE", "SHERD.STANDBY DEMOTE");
  promote(standby);
  expect(client.take(1)[0]).toMatch(/^-INDETERMINATE .*another site/);
  expect(client.ask("GET n")).toEqual(["nil"]);
});

test("after a lost site, clients are closed, and the proxy never returns to it", () => {
  const { run, primary, standby, promote } = startSites();
  const client = run.connect();
  client.ask("SET k lost");
  for (const host of primary.hosts) host.process!.crash("process");
  client.send("GET k");
  run.runFor(3_000);
  expect(client.replies).toEqual([]);
  promote(standby);
  run.runFor(1_000);
  expect([client.isClosed, client.replies, run.connect().ask("GET k")]).toEqual([true, [], ["nil"]]);
  for (const host of primary.hosts) host.start();
  run.runFor(5_000);
  expect(run.log.join("\n")).toContain("both sites are writable");
  expect(new ProxyScenario(primary, { standby }, 3_000).proxy.status.problem).toContain("serves neither");
  for (const host of standby.hosts) host.process!.crash("process");
  run.runFor(5_000);
  expect(run.proxy.status).toMatchObject({ site: "standby", isReady: false });
});

test("a standby that the proxy cannot reach is reported, and named as the cause after a handover", () => {
  const { run, primary, standby } = startSites();
  const isReported = () => primary.hosts.some((host) => host.connections?.proxies.list().list[0]?.missesOtherSite);
  run.runFor(3_000);
  expect(isReported()).toBe(false);
  for (const host of standby.hosts) host.process!.crash("process");
  run.runFor(4_000);
  expect(isReported()).toBe(true);
  expect(run.log.join("\n")).toContain("would not follow its promotion");
  primary.direct().ask("SHERD.STANDBY FENCE", "SHERD.STANDBY DEMOTE");
  run.runFor(1_000);
  expect(run.proxy.status.problem).toMatch(/handed over, and the other cannot be reached: .*refuses connections/);
  for (const host of standby.hosts) host.start();
  run.runFor(8_000);
  expect([isReported(), run.proxy.status.problem]).toEqual([false, expect.stringContaining("is not promoted yet")]);
});

test("the proxy logs in again when a promotion has brought its user", () => {
  const { primary, standby } = startSites();
  const admin = standby.direct();
  admin.ask("ACL SETUSER default >other");
  standby.scenario.runFor(500);
  const credentials = { user: "proxy", password: "pw" };
  const run = new ProxyScenario(primary, { standby: { network: standby.network, seeds: standby.seeds, credentials } });
  run.runFor(1_000);
  expect(run.log.join("\n")).toContain("refuses the proxy's own user");
  primary.direct().ask("SHERD.STANDBY FENCE", "SHERD.STANDBY DEMOTE");
  expect(admin.ask("ACL SETUSER proxy on >pw", "CONFIG SET read-only no")).toEqual(["OK", "OK"]);
  run.runFor(1_000);
  expect(run.proxy.status).toMatchObject({ site: "standby", nodesKnown: 3 });
});

test("a proxy that starts while the primary is down waits for a promotion", () => {
  const { primary, standby, promote } = startSites();
  for (const host of primary.hosts) host.process!.crash("process");
  const run = new ProxyScenario(primary, { standby }, 3_000);
  expect(run.proxy.status).toMatchObject({ isReady: false, problem: expect.stringContaining("not promoted") });
  promote(standby);
  expect(run.connect().ask("INCR n")).toEqual(["1"]);
});

test("the loss of the probe's connection alone does not move the proxy, even from a slow node", () => {
  const run = new ProxyScenario();
  const subscriber = run.connect();
  subscriber.ask("SUBSCRIBE c");
  const { node } = run;
  node.process!.pause();
  run.site.wires.find(({ sent, isClosed }) => !isClosed && sent.includes("SHERD.VIEW"))!.break();
  run.runFor(300);
  node.process!.resume();
  run.runFor(500);
  expect([run.node, subscriber.isClosed]).toEqual([node, false]);
});
