import { createPrivateKey } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { RespConnection } from "@sherd/client";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { FakeServer } from "../../../../client/src/testing/fake-server.ts";
import { TestAuthority } from "../../platform/tls/testing/authority.ts";
import { clientTls } from "./tls-options.ts";

afterEach(() => void vi.restoreAllMocks());

test("a running command connects with the renewed certificate and CA", async () => {
  const [before, after] = [await TestAuthority.create("before"), await TestAuthority.create("after")];
  const files = await before.issue("client");
  const server = await FakeServer.start(() => "+PONG\r\n", 0, {
    ...(await after.make("node")),
    ca: after.text,
    requestCert: true,
  });
  onTestFinished(() => server.stop());
  const address = { host: "127.0.0.1", port: server.port, resp: 2 as const, tls: clientTls(files) };
  await expect(RespConnection.open(address)).rejects.toThrow(/certificate/);

  await after.replace(files, "client");
  writeFileSync(files.ca, after.text);
  const connection = await RespConnection.open(address);
  expect(await connection.call(["PING"])).toBe("PONG");
  connection.destroy();
});

test("files that are only partly renewed are reported once, and the earlier ones stay in use", async () => {
  const authority = await TestAuthority.create();
  const files = await authority.issue("client");
  const [tls, earlier, renewed] = [clientTls(files), readFileSync(files.cert, "utf8"), await authority.make("client")];
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);

  writeFileSync(files.cert, renewed.cert);
  for (let connection = 0; connection < 3; connection += 1) {
    expect(tls?.cert?.toString().trim()).toBe(earlier.trim());
    await Promise.resolve();
  }
  expect(write.mock.calls).toEqual([[expect.stringContaining(files.cert)]]);

  writeFileSync(files.key, renewed.key);
  expect(tls?.cert?.toString().trim()).toBe(renewed.cert.trim());
});

test("an unusable file is named with its cause", async () => {
  const authority = await TestAuthority.create();
  const [files, other] = [await authority.issue("client"), await authority.issue("other")];
  expect(() => clientTls({ ca: files.key })).toThrow(`${files.key}: the CA file contains no certificate`);
  expect(() => clientTls({ ...files, key: other.key })).toThrow(`this key and the certificate ${files.cert}`);
  const key = createPrivateKey(readFileSync(files.key));
  writeFileSync(files.key, key.export({ type: "pkcs8", format: "pem", cipher: "aes-128-cbc", passphrase: "secret" }));
  expect(() => clientTls(files)).toThrow(`${files.key}: the key is encrypted`);
});

test("renewed files that no server would accept do not replace files that work", async () => {
  const authority = await TestAuthority.create();
  const files = await authority.issue("client");
  const tls = clientTls(files);
  const earlier = { ...tls };
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  const expectRefusal = (why: string): void => {
    expect({ ...tls }).toEqual(earlier);
    expect(write).toHaveBeenLastCalledWith(expect.stringContaining(why));
  };
  writeFileSync(files.ca, (await TestAuthority.create("old", undefined, { notAfterMs: Date.now() - 1_000 })).text);
  expectRefusal('"CN=old" expired');
  writeFileSync(files.ca, (await TestAuthority.create("issuing", authority)).text);
  expectRefusal("is not a root CA");
  writeFileSync(files.ca, authority.text);
  await authority.replace(files, "client", { notBeforeMs: Date.now() + 3_600_000 });
  expectRefusal("is not valid before");
  await authority.replace(files, "client", { usage: "server" });
  expectRefusal("is not for clients");
});
