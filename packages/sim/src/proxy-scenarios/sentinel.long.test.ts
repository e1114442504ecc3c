import { META_GROUP } from "sherd/core/base";
import { allCommands } from "sherd/core/execution/commands";
import { expect, test } from "vitest";
import { ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

const QUERIES = (allCommands.find(({ name }) => name === "sentinel")?.subcommands ?? [])
  .map(({ syntax }) => syntax.replace(" name", " mymaster"))
  .filter((line) => line !== "SENTINEL HELP");

test.each([2, 3])("no reply of SENTINEL names a node, in RESP%i", (resp) => {
  const run = new ProxyScenario();
  const client = run.connect();
  client.ask(`HELLO ${resp}`);
  expect(QUERIES.length).toBeGreaterThan(10);
  client.received = "";
  for (const reply of client.ask(...QUERIES)) expect(reply).not.toMatch(/^-/);
  for (const { name, info } of run.site.hosts) expect(client.received).not.toMatch(new RegExp(`${name}|${info.id}`));

  client.received = "";
  client.ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster");
  expect(client.received).toBe("*2\r\n$9\r\n127.0.0.1\r\n$4\r\n6379\r\n");
  client.received = "";
  client.ask("SENTINEL MASTER mymaster");
  expect(client.received).toMatch(resp === 2 ? /^\*20\r\n/ : /^%10\r\n/);
  expect(client.received).toContain("$2\r\nip\r\n$9\r\n127.0.0.1\r\n$4\r\nport\r\n$4\r\n6379\r\n");
});

test("another master's name gets nil or an error, and a listening name replaces the address", () => {
  const client = new ProxyScenario(new ProxiedSite(1), { namedAddresses: [{ host: "db.test", port: 6379 }] }).connect();
  client.ask("SENTINEL GET-MASTER-ADDR-BY-NAME other", "SENTINEL MASTER other", "SENTINEL MASTERS");
  expect(client.received).toMatch(/^\*-1\r\n-ERR No such master.*\r\nip\r\n\$7\r\ndb\.test\r\n/s);
});

test("a client of the proxy is not sent to a node when the master changes, but gets what is published", () => {
  const run = new ProxyScenario();
  const { site } = run;
  const [proxied, direct] = [run.connect(), site.hosts.map((host) => site.direct(host))];
  for (const client of [proxied, ...direct]) client.ask("PSUBSCRIBE *");
  const leader = site.scenario.leaderOf(META_GROUP);
  const next = site.hosts.find((host) => host !== leader)!.node!.replicaOf(META_GROUP)!;
  leader.process?.run(() => leader.node?.raft.transferLeader(META_GROUP, next.id));
  site.waitUntil("a new master", () => direct.every(({ received }) => received.includes("+switch-master")));
  site.direct().ask("PUBLISH +switch-master own");
  expect(proxied.take(1)).toEqual([expect.stringContaining("own")]);
  expect(proxied.received).not.toContain("mymaster");
});
