import { once } from "node:events";
import { connect } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { FakeNode } from "../../core/service/connection/testing/fake-node.ts";
import { KNOWN_MAP_HEADER, mapTagOf } from "../known-map.ts";
import type { Front } from "../listen.ts";
import { startHttp } from "./index.ts";
import { HTTP_CONNECTIONS_MAX } from "./server.ts";

let node: FakeNode;
let front: Front;
beforeEach(async () => {
  node = new FakeNode({ shards: 2 });
  front = await startHttp(node, { host: "127.0.0.1", port: 0 });
});
afterEach(async () => front.close());

const ask = (path: string, method = "GET"): Promise<Response> =>
  fetch(`http://127.0.0.1:${front.port}${path}`, { method });

test("/healthz reports that the process is alive, and /readyz that the node is ready", async () => {
  expect((await ask("/healthz")).status).toBe(200);
  expect((await ask("/readyz")).status).toBe(200);
  node.ready = false;
  node.problems = [
    { kind: "catching-up", unready: true, text: "catching up in shard 1: 12 entries behind" },
    { kind: "disk-low", unready: false, text: "the disk is nearly full" },
  ];
  expect((await ask("/healthz")).status).toBe(200);
  const response = await ask("/readyz?verbose");
  expect([response.status, await response.text()]).toEqual([503, "not ready: catching-up (see /status for details)\n"]);
  expect(((await (await ask("/status")).json()) as { problems: unknown }).problems).toEqual(node.problems);
});

test("/servingz can pass on a node that is not ready, and names its reasons when it fails", async () => {
  node.ready = false;
  expect((await ask("/servingz")).status).toBe(200);
  node.isCutOff = true;
  const response = await ask("/servingz");
  expect([response.status, await response.text()]).toEqual([503, "not serving: cut-off (see /status for details)\n"]);
});

test("/status returns the node's state and its map", async () => {
  const response = await ask("/status");
  expect(response.headers.get("content-type")).toBe("application/json; charset=utf-8");
  const status = (await response.json()) as Record<string, unknown>;
  expect(status).toMatchObject({
    id: node.id,
    ready: true,
    keys: 0,
    map: {
      version: 1,
      nodes: [{ id: node.id, addresses: { clusterPort: 7379 } }],
      shards: [
        { group: 1, leader: { node: node.id, term: 1 } },
        { group: 2, slots: [{ from: 8192, to: 16383 }] },
      ],
    },
  });
});

test("other paths and methods are rejected with an explanation", async () => {
  expect((await ask("/nothing")).status).toBe(404);
  const post = await ask("/status", "POST");
  expect([post.status, post.headers.get("allow")]).toEqual([405, "GET, HEAD"]);
  expect((await ask("/healthz", "HEAD")).status).toBe(200);
});

test("connections beyond the limit are closed, and existing ones are still served", async () => {
  const sockets = Array.from({ length: HTTP_CONNECTIONS_MAX }, () => connect(front.port, "127.0.0.1"));
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  const beyond = connect(front.port, "127.0.0.1").resume();
  await once(beyond, "close");
  const first = sockets[0] as (typeof sockets)[0];
  first.write("GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n");
  expect(String((await once(first, "data"))[0])).toMatch(/^HTTP\/1.1 200 /);
  for (const socket of sockets) socket.destroy();
});

test("a port that is in use gives an error with a code and the port", async () => {
  await expect(startHttp(node, { host: "127.0.0.1", port: front.port })).rejects.toMatchObject({
    code: "SHERD_ADDRESS_IN_USE",
    detail: `The HTTP port 127.0.0.1:${front.port} is taken.`,
  });
});

test("a failure to collect metrics gives a 500 and a warning in the node's log", async () => {
  const metrics = { contentType: "text/plain", text: () => Promise.reject(new Error("a collector threw")) };
  const other = await startHttp(node, { host: "127.0.0.1", port: 0, metrics });
  try {
    const response = await fetch(`http://127.0.0.1:${other.port}/metrics`);
    expect([response.status, await response.text()]).toEqual([
      500,
      "the metrics could not be collected; see the node's log\n",
    ]);
    expect(node.warnings).toMatchObject([{ key: "metrics", error: "Error: a collector threw" }]);
    expect((await fetch(`http://127.0.0.1:${other.port}/healthz`)).status).toBe(200);
  } finally {
    await other.close();
  }
});

test("/status leaves out the map only for a client that has the same one", async () => {
  const askWith = async (version: number): Promise<unknown> => {
    const headers = { [KNOWN_MAP_HEADER]: mapTagOf({ ...node.map, version }) };
    return (await fetch(`http://127.0.0.1:${front.port}/status`, { headers })).json();
  };
  expect(await askWith(node.map.version)).not.toHaveProperty("map");
  expect(await askWith(node.map.version - 1)).toHaveProperty("map");
});
