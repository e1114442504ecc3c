import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { FakeServer } from "../../../client/src/testing/fake-server.ts";
import { SherdError } from "../core/base/index.ts";
import { TestAuthority } from "../platform/tls/testing/authority.ts";
import { diagnosed } from "./diagnosis.ts";
import { openConnection, openRespTarget } from "./resp.ts";
import { replyOf } from "./types.ts";

test.each([
  ["ENOTFOUND", "the host name could not be resolved"],
  ["EHOSTUNREACH", "there is no route to the host"],
  ["ABORT_ERR", "timed out without a reply"],
])("%s is explained, and the error keeps its code and cause", async (code, text) => {
  const cause = new Error("outer", { cause: Object.assign(new Error("inner"), { code }) });
  const open = () => Promise.reject(new SherdError("SHERD_MACHINE_UNREACHABLE", "It failed.", { cause }));
  await expect(diagnosed({ host: "db.invalid", port: 1 }, open)).rejects.toMatchObject({
    code: "SHERD_MACHINE_UNREACHABLE",
    detail: expect.stringContaining(`db.invalid:1: ${text}`),
    cause,
  });
});

test("an expired server certificate is reported with its date", async () => {
  const authority = await TestAuthority.create();
  const expired = await authority.make("node", { notBeforeMs: Date.UTC(2020, 0), notAfterMs: Date.UTC(2021, 0) });
  await using server = createServer(expired, (socket) => socket.on("error", () => socket.destroy()).resume());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  await expect(openConnection({ host: "127.0.0.1", port, tls: { ca: Buffer.from(authority.text) } })).rejects.toThrow(
    "the server's certificate expired at 2021-01-01T00:00:00.000Z",
  );
});

test.for([undefined, { username: "u", password: "p" }])(
  "maxclients is named with the login %j",
  async (credentials) => {
    const server = await FakeServer.start(() => "-ERR max number of clients reached\r\n");
    onTestFinished(() => server.stop());
    await expect(openConnection({ host: "127.0.0.1", port: server.port, credentials })).rejects.toThrow(
      /^SHERD_UNREACHABLE.*max number of clients.*raise maxclients/,
    );
  },
);

test("a redirection to another server is reported once, while the command is retried", async () => {
  const other = await FakeServer.start(() => "-ERR This instance has cluster support disabled\r\n");
  onTestFinished(() => other.stop());
  const named = await FakeServer.start(([name]) =>
    name === "GET" ? `-MOVED 0 127.0.0.1:${other.port}\r\n` : "+OK\r\n",
  );
  onTestFinished(() => named.stop());
  const warnings: string[] = [];
  const target = await openRespTarget({ protocol: "resp", host: "127.0.0.1", port: named.port }, (text) =>
    warnings.push(text),
  );
  const reply = replyOf((done) => target.get(new Uint8Array(), done));
  await expect.poll(() => other.accepted, { timeout: 5_000 }).toBeGreaterThan(2);
  target.close();
  await reply;
  expect(warnings).toEqual([expect.stringMatching(/another server replies.*name the RESP port/)]);
});
