import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server } from "node:net";
import { createServer as createTlsServer, type SecureContextOptions, type TlsOptions } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../tls/testing/authority.ts";
import { Dialer } from "./dialer.ts";

async function portOf(server: Server, host = "127.0.0.1"): Promise<number> {
  await once(server.listen(0, host), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** `attempt` resolves to the server's first bytes, or to the reason why the connection was closed. */
function newDialer(tls?: SecureContextOptions) {
  const lines: string[] = [];
  const dialer = new Dialer({ tls, keepaliveMs: 60_000, log: (_, message) => lines.push(message) });
  onTestFinished(() => dialer.close());
  const attempt = (host: string, port: number): Promise<string> =>
    new Promise((resolve) => {
      const onData = (bytes: Uint8Array): void => resolve(Buffer.from(bytes).toString());
      dialer.dial(host, port, { onOpen: () => {}, onDrain: () => {}, onData, onClose: resolve });
    });
  return { dialer, lines, attempt };
}

async function tlsServer(authority: TestAuthority, options: TlsOptions = {}): Promise<Server> {
  return createTlsServer({ ...(await authority.make("node")), ...options }, (socket) => {
    const { servername } = socket as { servername?: string | false };
    socket.on("error", () => socket.destroy()).end(`hello ${servername}`);
  });
}

test("a refused connection is logged once", async () => {
  const server = createServer();
  const port = await portOf(server);
  await once(server.close(), "close");
  const { lines, attempt } = newDialer();
  expect([await attempt("127.0.0.1", port), await attempt("127.0.0.1", port)]).toEqual(["refused", "refused"]);
  expect(lines).toEqual([`no connection to the node at 127.0.0.1:${port}: connect ECONNREFUSED 127.0.0.1:${port}`]);
});

test("TLS sends the server's name, and verifies it and the CA", async () => {
  const [authority, other] = [await TestAuthority.create(), await TestAuthority.create("other")];
  const { lines, attempt } = newDialer({ ca: authority.text });
  expect(await attempt("localhost", await portOf(await tlsServer(authority)))).toBe("hello localhost");
  expect(await attempt("127.0.0.2", await portOf(await tlsServer(authority), "127.0.0.2"))).toBe("failed");
  expect(await attempt("127.0.0.1", await portOf(await tlsServer(other)))).toBe("failed");
  expect(lines).toEqual([
    expect.stringMatching(/^no TLS connection to the node at 127.0.0.2:.*not in the cert's list/),
    expect.stringMatching(/^no TLS connection to the node at 127.0.0.1:.*unable to verify/),
  ]);
});

test("a missing client certificate is logged, and a new one is used after a reload", async () => {
  const authority = await TestAuthority.create();
  const port = await portOf(await tlsServer(authority, { ca: authority.text, requestCert: true }));
  const files: SecureContextOptions = { ca: authority.text };
  const { dialer, lines, attempt } = newDialer(files);
  expect(await attempt("127.0.0.1", port)).toBe("failed");
  expect(lines).toEqual([expect.stringContaining("certificate required")]);
  const { cert, key } = await authority.issue("proxy");
  Object.assign(files, { cert: readFileSync(cert), key: readFileSync(key) });
  dialer.reload();
  expect(await attempt("127.0.0.1", port)).toBe("hello false");
});
