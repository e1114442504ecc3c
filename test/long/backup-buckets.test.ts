/** Backups to a bucket that is behind an HTTP proxy, or that has a lifecycle rule. */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { SherdProcess } from "@sherd/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { awsEnvironment } from "../../packages/server/src/transfer/objects/testing/environment.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { MockBucket, MockHttpProxy } from "../harness/mock-bucket.ts";

let cluster: TestCluster;
let url = "";

beforeAll(async () => {
  cluster = await TestCluster.shared();
  const port = cluster.node("node-1").respPort;
  url = `127.0.0.1:${port}`;
  const node = await RespConnection.open({ host: "127.0.0.1", port });
  // From 2 MiB on, the SDK sends an upload in another way, with `Expect: 100-continue`.
  await node.call(["SET", "key", randomBytes(3 * 1024 * 1024)]);
  node.destroy();
});
afterAll(() => cluster.dispose());

async function backUp(env: Record<string, string>, ...flags: readonly string[]) {
  const runner = ["env", ...Object.entries(env).map((pair) => pair.join("="))];
  const child = new SherdProcess(["backup", "s3://bucket/daily", "--url", url, ...flags], runner);
  const { code } = await child.exited;
  return { code, output: child.output };
}

async function behindProxy(scheme: string) {
  const [bucket, proxy] = [new MockBucket(), new MockHttpProxy()];
  const { cert, key, ca } = await (await TestAuthority.create()).issue("store");
  const port = await bucket.listen(
    scheme === "https" ? { cert: readFileSync(cert), key: readFileSync(key) } : undefined,
  );
  const address = `127.0.0.1:${await proxy.listen(port, "me:se@cret")}`;
  const token = join(newDirectory(), "token");
  writeFileSync(token, "token");
  const variable = `${scheme.toUpperCase()}_PROXY`;
  const env = {
    ...awsEnvironment(port),
    AWS_ENDPOINT_URL: `${scheme}://127.0.0.1:${port}`,
    AWS_ACCESS_KEY_ID: "",
    AWS_SECRET_ACCESS_KEY: "",
    AWS_ROLE_ARN: "arn:aws:iam::111122223333:role/backup",
    AWS_WEB_IDENTITY_TOKEN_FILE: token,
    NODE_EXTRA_CA_CERTS: ca,
    no_proxy: "",
    NO_PROXY: "",
    [variable]: `me:se%40cret@${address}`,
  };
  return { bucket, proxy, address, variable, env };
}

const SCHEMES = ["http", "https"];

test.each(SCHEMES)("all requests to an %s store go through the proxy, also that for a role", async (scheme) => {
  const { bucket, proxy, env } = await behindProxy(scheme);
  expect(await backUp(env)).toMatchObject({ code: 0, output: expect.stringContaining("verified") });
  expect(bucket.rolesAssumed).toBe(1);
  expect(bucket.sources.filter((port) => !proxy.sources.has(port))).toEqual([]);
});

test.each(SCHEMES)("NO_PROXY exempts an %s store", async (scheme) => {
  const { proxy, env } = await behindProxy(scheme);
  expect(await backUp({ ...env, NO_PROXY: "example.com, 127.0.0.0/8" })).toMatchObject({ code: 0 });
  expect(proxy.sources.size).toBe(0);
});

test.each(SCHEMES)("a refusal on the way to an %s store names the proxy, but not its password", async (scheme) => {
  const { bucket, address, variable, env } = await behindProxy(scheme);
  const { code, output } = await backUp({ ...env, [variable]: `http://me:mistyped@${address}` });
  expect(output).toContain(`through the HTTP proxy ${address}`);
  expect(output).toContain("407");
  expect(output).not.toContain("mistyped");
  expect([code, bucket.sources]).toEqual([2, []]);
});

test.each(SCHEMES)("a SOCKS proxy for an %s store is refused, unless NO_PROXY exempts the store", async (scheme) => {
  const { address, variable, env } = await behindProxy(scheme);
  const socks = { ...env, [variable]: `socks5://${address}` };
  expect(await backUp(socks)).toEqual({ code: 2, output: expect.stringContaining("is not the URL of an HTTP proxy") });
  expect(await backUp({ ...socks, NO_PROXY: "127.0.0.1" })).toMatchObject({ code: 0 });
});

test("--keep fails while backups in Glacier keep it from applying its limit", async () => {
  const bucket = new MockBucket();
  const env = awsEnvironment(await bucket.listen());
  const backups = (): string[] => [...bucket.objects.keys()].filter((key) => !key.endsWith(".sha256")).sort();
  expect(await backUp(env, "--keep", "2")).toMatchObject({ code: 0 });
  bucket.glacier.add(backups()[0] as string);
  expect(await backUp(env, "--keep", "2")).toMatchObject({ code: 0 });
  expect(await backUp(env, "--keep", "2")).toMatchObject({
    code: 1,
    output: expect.stringContaining("1 of the older ones cannot be read"),
  });
  expect(backups()).toHaveLength(3);
  bucket.glacier.clear();
  expect(await backUp(env, "--keep", "2")).toMatchObject({ code: 0 });
  expect(backups()).toHaveLength(2);
});
