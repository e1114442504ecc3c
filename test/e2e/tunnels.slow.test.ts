import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { clusterForFile } from "../harness/file-cluster.ts";

const named = clusterForFile({ nodes: 1, shards: 1 });
const bystander = clusterForFile({ nodes: 1, shards: 1 });

async function tunnel(from: { host: string; port: number }, to: { host: string; port: number }): Promise<string> {
  const server = createServer((socket) => pipeline(socket, connect(to), socket, () => socket.destroy()));
  await once(server.listen(from), "listening");
  onTestFinished(() => void server.close());
  return `${from.host}:${(server.address() as AddressInfo).port}`;
}

test("a tunnel leads to the node's other ports, and never to another cluster", async () => {
  const { host, respPort, httpPort } = named().firstNode;
  const resp = await tunnel({ host, port: 0 }, { host, port: respPort });
  const http = await tunnel({ host, port: 0 }, { host, port: httpPort });
  expect(await sherd("put", "k", "v", "--protocol", "grpc", "--url", resp)).toEqual({ code: 0, output: "" });
  expect(await sherd("get", "k", "--url", `http://${http}`)).toEqual({ code: 0, output: "v" });

  const other = bystander().firstNode;
  const mixed = await tunnel({ host: "127.0.0.2", port: respPort }, { host, port: respPort });
  await tunnel({ host: "127.0.0.2", port: httpPort }, { host, port: other.httpPort });
  expect(await sherd("status", "--url", mixed)).toEqual({
    code: 2,
    output: expect.stringContaining("another cluster"),
  });
});

test("a tunnel that keeps the number of the HTTP port never leads a write to another server", async () => {
  const { host, respPort, httpPort } = named().firstNode;
  const other = bystander().firstNode;
  const http = await tunnel({ host: "127.0.0.2", port: httpPort }, { host, port: httpPort });
  await tunnel({ host: "127.0.0.2", port: respPort }, { host, port: other.respPort });
  expect(await sherd("put", "k", "v", "--url", `http://${http}`)).toEqual({
    code: 2,
    output: expect.stringContaining("another server"),
  });
  expect(await sherd("get", "k", "--url", `${host}:${other.respPort}`)).toMatchObject({ code: 1 });
});
