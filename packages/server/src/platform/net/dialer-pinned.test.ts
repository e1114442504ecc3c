import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { PinnedCertificate, type TlsFiles } from "../tls/index.ts";
import { TestAuthority } from "../tls/testing/authority.ts";
import { Dialer } from "./dialer.ts";

/** Starts a server that records its first input, on an address that no test certificate lists. */
async function serve({ cert, key }: TlsFiles): Promise<{ port: number; received: string[] }> {
  const received: string[] = [];
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (socket) => {
    socket.on("error", () => {});
    socket.once("data", (chunk: Buffer) => {
      received.push(chunk.toString());
      socket.end();
    });
  });
  await once(server.listen(0, "127.0.0.9"), "listening");
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, received };
}

test("only a server with the pinned certificate, or one that it has replaced, gets the password", async () => {
  const authority = await TestAuthority.create();
  const files = await authority.issue("node");
  const [own, other] = [await serve(files), await serve(await authority.issue("other"))];
  const log: string[] = [];
  const pinned = new PinnedCertificate(files.cert);
  const dialer = new Dialer({ log: (_, text) => void log.push(text), tls: {}, pinned, keepaliveMs: 1_000 });
  const greet = ({ port }: { readonly port: number }) =>
    new Promise<void>((onClose) => {
      const onOpen = () => void connection.write(Buffer.from("secret"));
      const connection = dialer.dial("127.0.0.9", port, {
        onOpen,
        onData() {},
        onDrain() {},
        onClose: () => onClose(),
      });
    });

  await greet(own);
  await greet(other);
  expect(log).toEqual([expect.stringContaining(`not the one in ${files.cert}`)]);
  await authority.replace(files, "node");
  const renewed = await serve(files);
  await greet(renewed);
  await greet(own);
  expect([own, other, renewed].map(({ received }) => received)).toEqual([["secret", "secret"], [], ["secret"]]);
});
