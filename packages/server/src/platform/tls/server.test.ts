import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect } from "node:net";
import { connect as connectTls, createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { HandshakeQueue } from "./handshake-queue.ts";
import { TlsIdentity } from "./identity.ts";
import { TLS_HANDSHAKE_MS_MAX } from "./limits.ts";
import { guardTlsServer, tlsServerOptions } from "./server.ts";
import { TestAuthority } from "./testing/authority.ts";

const HOST = "127.0.0.1";

async function listen(handshakeTimeout: number, isQueued: boolean): Promise<{ identity: TlsIdentity; port: number }> {
  const files = await (await TestAuthority.create()).issue("node");
  const identity = await TlsIdentity.open({ files, use: "server", name: "client ports", log: () => {} });
  const tls = { identity, clientAuth: "no", ...(isQueued && { queue: new HandshakeQueue() }) } as const;
  const server = createServer({ ...tlsServerOptions(tls), handshakeTimeout });
  const endHandshakes = guardTlsServer(server, tls, "test port", handshakeTimeout);
  onTestFinished(() => {
    endHandshakes();
    server.close();
    identity.close();
  });
  await once(server.listen(0, HOST), "listening");
  return { identity, port: (server.address() as AddressInfo).port };
}

test.each([false, true])(
  "a handshake that times out is closed, and no longer counts as in flight (queued: %s)",
  async (isQueued) => {
    const { identity, port } = await listen(50, isQueued);
    await once(connect(port, HOST).resume(), "close");
    // This client stops after the first byte of a handshake.
    const stalled = connect(port, HOST).resume();
    stalled.write(Uint8Array.of(0x16));
    await once(stalled, "close");
    await expect.poll(() => identity.facts).toMatchObject({ failedHandshakes: 2, handshakesInFlight: 0 });
  },
);

test.each([false, true])(
  "connections that were reset before the server accepted them do not stay in flight (queued: %s)",
  async (isQueued) => {
    const { identity, port } = await listen(TLS_HANDSHAKE_MS_MAX, isQueued);
    // Some health checks reset their connections. This process is blocked meanwhile, so the connections queue up.
    const resetFive = `for (let i = 0; i < 5; i += 1) {
    const socket = require("node:net").connect(${port}, "${HOST}", () => socket.resetAndDestroy());
  }`;
    execFileSync(process.execPath, ["-e", resetFive]);
    await expect.poll(() => identity.facts).toMatchObject({ failedHandshakes: 5, handshakesInFlight: 0 });
    expect([...identity.inFlightByAddress]).toEqual([]);
  },
);

test("a connection is counted from its handshake until it closes", async () => {
  const { identity, port } = await listen(TLS_HANDSHAKE_MS_MAX, true);
  const socket = connectTls({ host: HOST, port, rejectUnauthorized: false }).resume();
  await expect.poll(() => identity.connections).toBe(1);
  socket.end();
  await expect.poll(() => identity.connections).toBe(0);
});
