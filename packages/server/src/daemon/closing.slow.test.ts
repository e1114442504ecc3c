import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { startNode } from "./compose.ts";
import type { RunningNode } from "./node-config.ts";
import { freePort, HOST, OneNode } from "./testing/one-node.ts";
import { withTimeout } from "./timeout.ts";

/** Far longer than closing takes, so that only a real hang times out. */
const STUCK_MS = 60_000;

let one: OneNode;
beforeEach(async () => {
  one = await OneNode.create();
});
afterEach(() => one.dispose());

/** Closes the node. On a timeout, the failure names the component that hangs. */
async function close(node: RunningNode): Promise<void> {
  const ended = await withTimeout(STUCK_MS, node.close());
  expect([ended, node.closing]).toEqual(["done", undefined]);
}

test("a node can be closed at any time after its start, and starts again", async () => {
  for (let turns = 0; turns <= 512; turns = turns === 0 ? 1 : turns * 4) {
    const node = await startNode(one.config({}));
    for (let turn = 0; turn < turns; turn += 1) await nextTurn();
    await close(node);
  }
  const node = await startNode(one.config({}));
  await node.ready;
  await close(node);
});

/** Connects a client that sends `words` and then neither reads nor closes its socket. */
async function hangingClient(port: number, words: string): Promise<Socket> {
  const socket = connect({ port, host: HOST, allowHalfOpen: true }).pause();
  socket.on("error", () => {});
  await once(socket, "connect");
  if (words !== "") await new Promise((resolve) => socket.write(words, resolve));
  return socket;
}

const HTTP2_PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const HTTP2_SETTINGS = "\0\0\0\x04\0\0\0\0\0";

test("hung clients do not prevent a node from closing", async () => {
  const [respPort, clusterPort, grpcPort, httpPort, peerPort] = await Promise.all(Array.from({ length: 5 }, freePort));
  const ports = { respPort, clusterPort, grpcPort, httpPort, peerPort } as Record<string, number>;
  const node = await startNode(one.config(ports));
  await node.ready;
  const clients: Promise<Socket>[] = [];
  for (const port of Object.values(ports)) clients.push(hangingClient(port, ""));
  clients.push(hangingClient(ports["respPort"]!, "*2\r\n$3\r\nGET\r\n"));
  clients.push(hangingClient(ports["httpPort"]!, "GET /readyz HTTP/1.1\r\nHo"));
  for (const words of [HTTP2_PREFACE, HTTP2_PREFACE + HTTP2_SETTINGS]) {
    clients.push(hangingClient(ports["grpcPort"]!, words));
  }
  const sockets = await Promise.all(clients);
  await close(node);
  for (const socket of sockets) socket.destroy();
});
