/** `sherd status` lists real proxies. */
import { hostname } from "node:os";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { VERSION } from "../../packages/server/src/daemon/version.ts";
import type { ClusterStatus } from "../../packages/server/src/status/status-summary.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startTestProxy, timeOutOnce } from "../harness/proxy.ts";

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
  await expect.poll(text, WAIT).toMatch(new RegExp(`:${proxy.port} +${VERSION} +1 +1, last \\d+ s ago +now\n`));

  await proxy.signal("SIGKILL");
  await expect.poll(text, WAIT).toMatch(/ - +1, last \d+ s ago +\d+ s ago, GONE\n/);
  await startTestProxy(cluster, { port: proxy.port });
  await expect.poll(rows, WAIT).toMatchObject([{ ...row, isConnected: true, timedOut: 0 }]);
});
