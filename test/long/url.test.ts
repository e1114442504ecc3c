/** `--url` works through tunnels, with a node of 0.4.0, and past a silent node (needs npm). */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { historyHasRelease, releasedSherd } from "../harness/released.ts";

const PUT_OVER_GRPC = ["put", "k", "v", "--protocol", "grpc"];

async function tunnel(from: { host: string; port: number }, to: { host: string; port: number }): Promise<string> {
  const server = createServer((socket) => pipeline(socket, connect(to), socket, () => socket.destroy()));
  await once(server.listen(from), "listening");
  onTestFinished(() => void server.close());
  return `${from.host}:${(server.address() as AddressInfo).port}`;
}

test("a tunnel leads to the node's other ports, and never to another cluster", async () => {
  const { host, respPort, httpPort } = (await TestCluster.start({ nodes: 1, shards: 1 })).firstNode;
  const resp = await tunnel({ host, port: 0 }, { host, port: respPort });
  const http = await tunnel({ host, port: 0 }, { host, port: httpPort });
  expect(await sherd(...PUT_OVER_GRPC, "--url", resp)).toEqual({ code: 0, output: "" });
  expect(await sherd("get", "k", "--url", `http://${http}`)).toEqual({ code: 0, output: "v" });

  const other = (await TestCluster.start({ nodes: 1, shards: 1 })).firstNode;
  const mixed = await tunnel({ host: "127.0.0.2", port: respPort }, { host, port: respPort });
  await tunnel({ host: "127.0.0.2", port: httpPort }, { host, port: other.httpPort });
  expect(await sherd("status", "--url", mixed)).toEqual({
    code: 2,
    output: expect.stringContaining("another cluster"),
  });
});

test("a tunnel that keeps the number of the HTTP port never leads a write to another server", async () => {
  const { host, respPort, httpPort } = (await TestCluster.start({ nodes: 1, shards: 1 })).firstNode;
  const other = (await TestCluster.start({ nodes: 1, shards: 1 })).firstNode;
  const http = await tunnel({ host: "127.0.0.2", port: httpPort }, { host, port: httpPort });
  await tunnel({ host: "127.0.0.2", port: respPort }, { host, port: other.respPort });
  expect(await sherd("put", "k", "v", "--url", `http://${http}`)).toEqual({
    code: 2,
    output: expect.stringContaining("another server"),
  });
  expect(await sherd("get", "k", "--url", `${host}:${other.respPort}`)).toMatchObject({ code: 1 });
});

test.runIf(await historyHasRelease())("the ports of a 0.4.0 node are found if they are the usual ones", async () => {
  const cli = await releasedSherd("0.4.0");
  const cluster = await TestCluster.create({ nodes: 1, shards: 1, cli: () => cli });
  // The ports are fixed, so the node gets a loopback address that no other test uses.
  const node = { ...cluster.firstNode, host: "127.0.69.1", respPort: 6379 + 200, httpPort: 7080 + 200 };
  cluster.writeFile({ ...cluster.file, nodes: [node] });
  await cluster.startAll();
  expect(await sherd("status", "--url", `${node.host}:${node.respPort}`)).toMatchObject({ code: 0 });
  expect(await sherd(...PUT_OVER_GRPC, "--url", `${node.host}:${node.respPort}`)).toEqual({ code: 0, output: "" });
  expect(await sherd("get", "k", "--url", `http://${node.host}:${node.httpPort}`)).toEqual({ code: 0, output: "v" });
  expect(await sherd("status", "--url", `${node.host}:${node.clusterPort}`)).toEqual({
    code: 2,
    output: expect.stringMatching(/runs sherd 0\.4\.0, which does not announce .* --url http:/),
  });
});

test("a silent node is passed over, and is reported as a timeout if it is the only one", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  const addresses = cluster.file.nodes.map(({ host, respPort }) => `${host}:${respPort}`);
  process.kill(cluster.process("node-1").pid, "SIGSTOP");
  expect(await sherd("wait", "--url", addresses.join())).toMatchObject({ code: 0 });
  expect(await sherd("put", "k", "v", "--url", addresses.join())).toEqual({ code: 0, output: "" });
  expect((await sherd("status", "--url", addresses[0] as string)).output).toContain("timed out without a reply");
});
