import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer, type NetConnectOpts, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { acceptSlices } from "../platform/accept-slices.ts";
import { listen } from "./listen.ts";
import { listenOnPath } from "./unix-socket.ts";

const HOST = "127.0.0.1";

async function onPath(server: Server): Promise<NetConnectOpts> {
  const directory = mkdtempSync(join(tmpdir(), "sherd-listen-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "socket");
  await listenOnPath(server, path, 0o600);
  return { path };
}

test.each([
  ["a port", async (server: Server) => ({ host: HOST, port: await listen(server, "test", { host: HOST, port: 0 }) })],
  ["a Unix socket", onPath],
])("a connection to %s starts a time slice for further ones", async (_, open) => {
  const server = createServer((socket) => socket.destroy());
  const address = await open(server);
  await new Promise<void>((resolve) => acceptSlices.runBetween(resolve));
  const client = connect(address);
  await once(server, "connection");
  expect(acceptSlices.isRunning).toBe(true);
  client.destroy();
  await once(server.close(), "close");
});
