import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { askCluster } from "../../packages/server/src/cli/admin/ask-status.ts";
import { nodeForMapChanges } from "../../packages/server/src/cli/admin/client.ts";
import { TestCluster } from "../harness/cluster.ts";

const POLLING = { timeout: 30_000, interval: 200 };

async function serve(listener: RequestListener): Promise<number> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

test("an operator who reaches only one node sees all nodes and their links", async () => {
  const cluster = await TestCluster.start({ shards: 2 });
  const get = (path = "") => fetch(`http://127.0.0.1:${cluster.node("node-2").httpPort}${path}`);
  const firewall = await serve(({ socket }) => socket.destroy());
  const tunnel = await serve(({ url }, response) => {
    void get(url).then(async (reply) => {
      const text = (await reply.text()).replaceAll(/"httpPort": \d+/g, `"httpPort": ${firewall}`);
      response.writeHead(reply.status).end(text);
    });
  });
  const status = () => askCluster("127.0.0.1", tunnel);
  const hidden = { state: "ready", askedThrough: "node-2" };
  const link = { state: "direct", roundTripMs: expect.any(Number) };
  await expect.poll(status, POLLING).toMatchObject({
    ok: true,
    nodes: [hidden, { askedThrough: undefined }, hidden],
    network: { links: [link, link, link] },
    survival: [{ survives: true }, {}],
  });
  const healthy = await status();
  expect(nodeForMapChanges(healthy)?.name).toBe("node-2");
  await expect
    .poll(async () => (await get("/metrics")).text(), POLLING)
    .toMatch(/^sherd_peer_round_trip_seconds\{peer="node-3"\} \d/m);
  expect((await get("/status?peer=nobody")).status).toBe(404);

  process.kill(cluster.process("node-3").pid, "SIGKILL");
  await expect.poll(status, POLLING).toMatchObject({
    nodes: [hidden, {}, { state: "unreachable", isRunning: false }],
    network: { links: [link] },
  });
  expect((await get(`/status?peer=${healthy.nodes[2]?.id}`)).status).toBe(502);
  await expect.poll(() => cluster.log("node-2"), POLLING).toMatch(/node-2 lost the connection to .*node-3/);
});
