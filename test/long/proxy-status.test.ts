/** `sherd status` lists real proxies. */
import { once } from "node:events";
import { connect } from "node:net";
import { hostname } from "node:os";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { VERSION } from "../../packages/server/src/daemon/version.ts";
import type { ClusterStatus } from "../../packages/server/src/status/status-summary.ts";
import { TestCluster } from "../harness/cluster.ts";
import { askRaw, startTestProxy, timeOutOnce } from "../harness/proxy.ts";

const WAIT = { timeout: 30_000 };

test("a proxy is shown with its clients and their timeouts, then as gone, and once after its restart", async () => {
  const cluster = await TestCluster.start({ preset: "redis" });
  const url = `127.0.0.1:${cluster.firstNode.respPort}`;
  const text = async (): Promise<string> => (await sherd("status", "--url", url)).output;
  const rows = async () =>
    (JSON.parse((await sherd("status", "--json", "--url", url)).output) as ClusterStatus).proxies?.list;
  expect(await text()).not.toContain("PROXY");

  const proxy = await startTestProxy(cluster);
  const row = { host: hostname(), address: "127.0.0.1", listen: `127.0.0.1:${proxy.port}`, version: VERSION };
  await expect.poll(rows, WAIT).toMatchObject([{ ...row, isConnected: true, clients: 0, timedOut: 0 }]);

  const client = await RespConnection.open({ host: proxy.host, port: proxy.port });
  onTestFinished(() => client.destroy());
  await timeOutOnce(proxy);
  await expect.poll(text, WAIT).toMatch(new RegExp(`:${proxy.port} +${VERSION} +1 +1, last \\d+s ago +now\n`));

  await proxy.signal("SIGKILL");
  await expect.poll(text, WAIT).toMatch(/ - +1, last \d+s ago +\d+s ago, GONE\n/);
  await startTestProxy(cluster, { port: proxy.port });
  await expect.poll(rows, WAIT).toMatchObject([{ ...row, isConnected: true, timedOut: 0 }]);
});

test("a client is counted if a stalled proxy sees its reply before its close", async () => {
  const cluster = await TestCluster.start({ nodes: 1, preset: "redis" });
  const proxy = await startTestProxy(cluster, { http: true });
  const node = { host: cluster.firstNode.host, port: cluster.firstNode.respPort };
  const client = connect(proxy.port, proxy.host);
  onTestFinished(() => void client.destroy());
  const metrics = async (): Promise<string> => (await fetch(`http://${proxy.host}:${proxy.httpPort}/metrics`)).text();
  client.write("INCR jobs\r\n");
  await once(client, "data");
  await askRaw(node, "CLIENT PAUSE 30000 WRITE");
  client.write("INCR jobs\r\n");
  await expect.poll(metrics, WAIT).toMatch(/^sherd_proxy_longest_wait_seconds [1-9]/m);
  process.kill(proxy.pid, "SIGSTOP");
  await askRaw(node, "CLIENT UNPAUSE");
  await expect.poll(() => askRaw(node, "INCRBY jobs 0"), WAIT).toBe(":2");
  await once(client.destroy(), "close");
  process.kill(proxy.pid, "SIGCONT");
  await expect.poll(metrics, WAIT).toMatch(/^sherd_proxy_abandoned_requests_total 1$/m);
});
