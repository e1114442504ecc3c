/** This test mostly waits, so it has its own file and runs beside the others. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { SAME_SIGNAL_MS } from "../../packages/server/src/daemon/limits.ts";
import { TestCluster } from "../harness/cluster.ts";
import { askRaw, startTestProxy } from "../harness/proxy.ts";

const WAIT = { timeout: 30_000 };

test("a proxy whose write cannot finish stops at its deadline, or at a second signal, and says so", async () => {
  const cluster = await TestCluster.start({ nodes: 1, preset: "redis" });
  const proxies = await Promise.all([startTestProxy(cluster, { http: true }), startTestProxy(cluster, { http: true })]);
  await cluster.killAll();
  const writes = proxies.map((proxy) => askRaw(proxy, "INCR counter"));
  for (const proxy of proxies) {
    const get = async (path: string): Promise<string> =>
      (await fetch(`http://${proxy.host}:${proxy.httpPort}${path}`)).text();
    await expect.poll(() => get("/metrics"), WAIT).toContain("sherd_proxy_paused_clients 1");
    process.kill(proxy.pid, "SIGTERM");
    await expect.poll(() => get("/readyz"), WAIT).toBe("not ready: the proxy is stopping\n");
    await expect(askRaw(proxy, "PING")).rejects.toThrow("ECONNREFUSED");
  }
  const [patient, hurried] = proxies;
  await sleep(2 * SAME_SIGNAL_MS);
  expect(await hurried.signal("SIGTERM")).toEqual({ code: 1, signal: null });
  expect(hurried.output).toContain("stopped immediately by a second SIGTERM");
  expect(await patient.exited).toEqual({ code: 1, signal: null });
  expect(patient.output).toContain("clients are cut off after 10 s");
  expect(await Promise.all(writes)).toEqual([undefined, undefined]);
});
