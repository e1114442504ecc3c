/** The console lists proxies, their clients' timeouts, and a fleet of them (needs Debian's `chromium`). */

import { RespConnection } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { checkLayout, expectText } from "../harness/browser.ts";
import { TestCluster } from "../harness/cluster.ts";
import { callerOf, card, go, MARKUP, open, useBrowser } from "../harness/console.ts";
import { startTestProxy, timeOutOnce } from "../harness/proxy.ts";

useBrowser();

test("a proxy appears, shows a timeout and its end, and what proxies report stays text", async () => {
  const cluster = await TestCluster.start({ preset: "redis" });
  const page = await open(cluster, "cluster");
  await expectText(card(page, "Nodes"), "node-3");
  const proxies = card(page, "Proxies");
  expect(await proxies.count()).toBe(0);
  const proxy = await startTestProxy(cluster);
  await expectText(proxies, new RegExp(`connected\\s+127.0.0.1\\s+127.0.0.1:${proxy.port}\\s+\\d\\S+\\s+0\\s+0\\s`));
  await timeOutOnce(proxy);
  await expectText(proxies, /1\s+last \d+ s ago/);
  await checkLayout(page, "proxies");
  await proxy.signal("SIGKILL");
  await expectText(proxies, /0 connected[^]*gone/);

  for (let at = 0; at < 120; at += 1) {
    const probe = await RespConnection.open({ host: "127.0.0.1", port: cluster.node("node-2").respPort });
    onTestFinished(() => probe.destroy());
    const report = { id: `${at}`, host: MARKUP, listen: `${at}`, version: "1", uptimeMs: 1, clients: 1, timedOut: 0 };
    await probe.call(["SHERD.VIEW", "-1", "", JSON.stringify(report)]);
  }
  await expectText(proxies, "These are 100 of 121.");
  await expectText(proxies, MARKUP);
  expect(await proxies.locator("img, script").count()).toBe(0);
  await checkLayout(page, "many-proxies");
});

test("a proxy's client gets the credit for its commands, and a write that the proxy repeats is one event", async () => {
  const cluster = await TestCluster.start({ preset: "redis" });
  const { host, port } = await startTestProxy(cluster);
  const client = await RespConnection.open({ host, port });
  onTestFinished(() => client.destroy());
  const call = callerOf(client);
  await call("CLIENT", "SETNAME", "checkout");
  for (let at = 0; at < 200; at += 1) await call("INCR", "visits");
  const page = await open(cluster, "activity");
  await expectText(card(page, "Clients"), /checkout\s+\S+\s+2\d\d\s/);
  expect(await card(page, "Clients").innerText()).not.toContain("sherd-lane");
  // The pause makes the proxy send the write through a second node.
  await call("CLIENT", "PAUSE", "1500", "WRITE");
  await call("FT.CREATE", "notes", "SCHEMA", "topic", "TAG");
  await go(page, "Events");
  await expectText(card(page, "Events"), "FT.CREATE");
  expect((await card(page, "Events").innerText()).match(/FT\.CREATE.*(\s+\d+ times)?/g)).toEqual([
    expect.not.stringContaining("times"),
  ]);
});
