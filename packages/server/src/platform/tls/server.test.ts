import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect } from "node:net";
import { connect as connectTls, createServer } from "node:tls";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { HandshakeQueue } from "./handshake-queue.ts";
import { TlsIdentity } from "./identity.ts";
import { TLS_HANDSHAKE_MS_MAX } from "./limits.ts";
import { type ClientAuth, guardTlsServer, tlsServerOptions } from "./server.ts";
import { TestAuthority } from "./testing/authority.ts";

const HOST = "127.0.0.1";

async function listen(
  handshakeTimeout: number,
  isQueued: boolean,
  { clientAuth = "no", nowMs }: { clientAuth?: ClientAuth; nowMs?: () => number } = {},
): Promise<{ identity: TlsIdentity; port: number }> {
  const files = await (await TestAuthority.create()).issue("node");
  const identity = await TlsIdentity.open({ files, use: "server", name: "client ports", log: () => {} });
  const tls = { identity, clientAuth, ...(isQueued && { queue: new HandshakeQueue(nowMs) }) };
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

test("a client without a certificate gets the alert, also if it answers before the server's loop has turned", async () => {
  // The queue reads its clock after each handshake, so this stands for the other handshakes of a slice.
  const slowClock = (): number => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
    return 0;
  };
  const { port } = await listen(TLS_HANDSHAKE_MS_MAX, true, { clientAuth: "require", nowMs: slowClock });
  const printError = `require("node:tls")
    .connect({ port: ${port}, host: "${HOST}", rejectUnauthorized: false })
    .resume()
    .on("error", ({ code }) => console.log(code));`;
  const { stdout } = await promisify(execFile)(process.execPath, ["-e", printError]);
  expect(stdout).toContain("ALERT_CERTIFICATE_REQUIRED");
});
