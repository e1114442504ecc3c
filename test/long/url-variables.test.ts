/** Variables name a cluster for every protocol, and `sherd status` passes dead nodes. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { sherd } from "@sherd/testkit";
import { afterEach, expect, test, vi } from "vitest";
import { register as registerAcl } from "../../packages/server/src/cli/acl.ts";
import { register as registerEvents } from "../../packages/server/src/cli/events.ts";
import { register as registerKv } from "../../packages/server/src/cli/kv.ts";
import { register as registerStatus } from "../../packages/server/src/cli/status.ts";
import { type CliResult, runCli } from "../../packages/server/src/cli/testing/run-cli.ts";
import { register as registerWait } from "../../packages/server/src/cli/wait.ts";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { TestCluster } from "../harness/cluster.ts";
import { flagsOf } from "../harness/tls-cluster.ts";

afterEach(() => vi.unstubAllEnvs());

const run = (...args: string[]): Promise<CliResult> =>
  runCli((program) => {
    for (const register of [registerAcl, registerEvents, registerKv, registerStatus, registerWait]) register(program);
  }, args);

async function json(...args: string[]): Promise<unknown> {
  const { out, err } = await run(...args, "--json");
  expect(out, err).not.toBe("");
  return JSON.parse(out);
}

test("variables name a cluster with TLS and passwords for every protocol, and errors name their cause", async () => {
  const authority = await TestAuthority.create();
  const [server, client] = [await authority.issue("node"), await authority.issue("client", { usage: "client" })];
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, args: () => flagsOf(server) });
  const { host, respPort, clusterPort, httpPort, grpcPort } = cluster.firstNode;
  const stranger = await (await TestAuthority.create("stranger")).issue("client");
  const expired = await authority.issue("old", { notBeforeMs: Date.UTC(2020, 0), notAfterMs: Date.UTC(2021, 0) });
  for (const url of [`${host}:${respPort}`, `http://${host}:${httpPort}`]) {
    const errorOf = async (...flags: string[]) => (await run("status", "--url", url, ...flags)).err;
    expect(await errorOf()).toContain("uses TLS, but the connection was made without");
    expect(await errorOf("--tls")).toContain("unknown CA (CN=test authority)");
    expect(await errorOf("--tls-ca", client.ca)).toContain("requires a client certificate, and none was given");
    expect(await errorOf(...flagsOf({ ...stranger, ca: client.ca }))).toContain("rejected the client certificate");
    expect(await errorOf(...flagsOf(expired))).toContain("the client certificate expired at 2021-01-01");
  }

  vi.stubEnv("SHERD_CLIENT_CA", client.ca);
  vi.stubEnv("SHERD_CLIENT_CERT", client.cert);
  vi.stubEnv("SHERD_CLIENT_KEY", client.key);
  // 127.1 is another spelling of 127.0.0.1, which the certificate does not have.
  expect((await run("status", "--url", `127.1:${respPort}`)).err).toContain("certificate is not for 127.1, but for");
  expect((await run("status", "--url", `${host}:${grpcPort}`)).err).toContain("Pass the node's RESP port");
  vi.stubEnv("SHERD_URL", `sherds://${host}:${clusterPort}`);
  const users = join(cluster.directory, "users.acl");
  writeFileSync(users, "user default on >secret ~* &* +@all\nuser app on >pw ~* +get\n");
  expect(await json("acl", "load", users, "--passwords", "replace")).toEqual({ loaded: ["default", "app"] });
  expect((await run("status")).err).toMatch(/^SHERD_NOT_ADMITTED: .*No password was given/);
  expect((await run("status", "--password", "typo")).err).toMatch(/^SHERD_NOT_ADMITTED: (?!.*typo).*were refused/);

  for (const url of [`https://:secret@${host}:${httpPort}`, `sherds://:secret@${host}:${clusterPort}`]) {
    vi.stubEnv("SHERD_URL", url);
    expect(await json("wait")).toEqual({ ok: true, waitingFor: [] });
    expect(await json("put", "k", "v", "--protocol", "grpc")).toEqual({ key: "k", bytes: 1 });
    expect(await json("get", "k")).toEqual({ key: "k", exists: true, encoding: "utf8", value: "v" });
    expect(await json("delete", "k")).toEqual({ key: "k", existed: true });
    expect(await json("events", "--count", "1")).toMatchObject({ node: "node-1" });
  }
  const asApp = ["--user", "app", "--password", "pw", "--protocol", "grpc"];
  expect(await json("get", "k", ...asApp)).toEqual({ key: "k", exists: false });
});

test("status passes dead nodes, and finds the HTTP port of one that restarted without a quorum", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  vi.stubEnv("SHERD_URL", cluster.file.nodes.map(({ host, respPort }) => `${host}:${respPort}`).join());
  await cluster.killAll();
  cluster.spawn("node-3");
  const { host, httpPort } = cluster.node("node-3");
  const isUp = () => fetch(`http://${host}:${httpPort}/healthz`).then(({ ok }) => ok, String);
  await expect.poll(isUp, { timeout: 60_000 }).toBe(true);
  expect(await sherd("status")).toEqual({ code: 1, output: expect.stringMatching(/node-3 +not ready/) });

  await cluster.killRunning();
  expect((await run("status")).err).toMatch(/None of the 3 nodes can be used:\n( .* was refused.*\n){3}/);
});
