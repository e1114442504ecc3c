/** A crowd of workers connects at once with TLS, and each gets one job. */
import { once } from "node:events";
import { connect as connectPlain } from "node:net";
import { connect, createSecureContext, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { TLS_HANDSHAKES_MAX } from "../../packages/server/src/platform/tls/index.ts";
import { NODES, place } from "../harness/tls-cluster.ts";

/** More clients than one address may have started handshakes, and than a key has offers at a time. */
const CROWD = TLS_HANDSHAKES_MAX / 2 + 100;

async function call(socket: TLSSocket, line: string): Promise<string> {
  socket.write(`${line}\r\n`);
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) return String(chunk);
  return "closed";
}

test("a crowd that connects at once with TLS is not refused, and each of its workers gets one job", async () => {
  const { cluster, tls } = await place();
  await cluster.startAll();
  const { host, respPort: port } = cluster.node(NODES[0]);
  const secureContext = createSecureContext(tls);
  const sockets = Array.from({ length: CROWD + 1 }, () => connectPlain(port, host));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  // All connections are open before the first handshake begins.
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  const clients = sockets.map((socket) => connect({ socket, host, secureContext }));
  expect(new Set(await Promise.all(clients.map((client) => call(client, "PING"))))).toEqual(new Set(["+PONG\r\n"]));

  await cluster.awaitPropagation();
  const [producer, ...workers] = clients as [TLSSocket, ...TLSSocket[]];
  const replies = Promise.all(workers.map((worker) => call(worker, "BRPOP jobs 0")));
  await expect.poll(() => call(producer, "INFO clients"), { timeout: 30_000 }).toContain(`blocked_clients:${CROWD}\r`);
  const jobs = workers.map((_, at) => `job-${at}`);
  expect(await call(producer, `LPUSH jobs ${jobs.join(" ")}`)).toBe(`:${CROWD}\r\n`);
  expect((await replies).map((reply) => /job-\d+/.exec(reply)?.[0] ?? reply).sort()).toEqual(jobs.sort());
});
