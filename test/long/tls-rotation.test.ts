/** Nodes serve load while their certificates are replaced, and refuse unsafe settings. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect as connectPlain } from "node:net";
import { connect, type SecureContextOptions } from "node:tls";
import { SherdProcess, sherd } from "@sherd/testkit";
import { Cluster } from "ioredis";
import { expect, test } from "vitest";
import { sendHttpRequest } from "../../packages/server/src/daemon/http-request.ts";
import { type IssuedFiles, TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import type { TestCluster } from "../harness/cluster.ts";
import { Load } from "../harness/load.ts";
import { flagsOf, NODES, place } from "../harness/tls-cluster.ts";
import { eventually } from "../harness/wait.ts";

const fingerprintOf = (cluster: TestCluster, name: string, tls: SecureContextOptions): Promise<string> =>
  new Promise((resolve, reject) => {
    const { host, respPort } = cluster.node(name);
    const socket = connect({ host, port: respPort, ...tls }, () => {
      resolve(socket.getPeerX509Certificate()?.fingerprint256 ?? "none");
      socket.end().resume();
    });
    socket.on("error", reject);
  });

test("three nodes serve load while all their certificates are replaced, and reject unauthenticated clients", async () => {
  const { cluster, authority, files, client, tls } = await place();
  await cluster.startAll();
  await cluster.awaitPropagation();
  // The nodes take seconds to notice their new certificates, and a light load suffices meanwhile.
  const load = new Load(cluster, 4, 100);
  load.start();
  await load.acknowledge(200);

  // Every node gets a new certificate, one of them by the signal and the others when they notice.
  const before = await Promise.all(NODES.map((name) => fingerprintOf(cluster, name, tls)));
  for (const name of NODES) await authority.replace(files.get(name) as IssuedFiles, name);
  process.kill(cluster.process("node-1").pid, "SIGHUP");
  for (const [at, name] of NODES.entries()) {
    await eventually(`a new certificate of ${name}`, 90_000, async () =>
      (await fingerprintOf(cluster, name, tls)) === before[at] ? undefined : true,
    );
  }
  // A restart forces new peer connections, on which both sides present their new certificates.
  await cluster.terminate("node-2");
  await cluster.start("node-2");
  await load.everyShardWrites([1, 2, 3]);
  await load.stop();
  await load.verify(cluster.connect());
  expect(load.violations).toEqual([]);
  expect([...load.errors.keys()].filter((kind) => kind !== "SHERD_CLIENT_LOST")).toEqual([]);

  await foreignClients(cluster, client, tls);
  await plainText(cluster);
  await expiringAuthority(cluster, authority, client, tls);
});

async function expiringAuthority(
  cluster: TestCluster,
  keyOf: TestAuthority,
  client: IssuedFiles,
  tls: SecureContextOptions,
): Promise<void> {
  const seconds = Math.floor(Date.now() / 1_000) + 86_400;
  const { text } = await TestAuthority.create("test authority", undefined, { keyOf, notAfterMs: seconds * 1_000 });
  writeFileSync(client.ca, text);
  for (const name of NODES) process.kill(cluster.process(name).pid, "SIGHUP");
  const { host, httpPort: port } = cluster.node("node-1");
  const loaded = `SHA-256 ${createHash("sha256").update(text).digest("hex").slice(0, 12)} on ${NODES.join(", ")}.`;
  const status = await eventually("the new CA file on all ports", 60_000, async () => {
    const { output } = await sherd("status", "--http-port", `${port}`, ...flagsOf(client));
    return output.includes(`clients: ${loaded}`) && output.includes(`peers: ${loaded}`) ? output : undefined;
  });
  expect(status).toContain(`expires soon: "CN=test authority" in ${client.ca}`);
  const metrics = await sendHttpRequest({
    host,
    port,
    path: "/metrics",
    tls,
    timeoutMs: 30_000,
    replyBytesMax: 2 ** 22,
  });
  expect(metrics.text).toContain(`sherd_tls_certificate_expiry_timestamp_seconds{ports="peers"} ${seconds}`);
  expect(metrics.text).toContain('sherd_tls_first_to_expire_info{ports="peers",subject="CN=test authority"');
}

async function foreignClients(cluster: TestCluster, client: IssuedFiles, tls: SecureContextOptions): Promise<void> {
  const { host, clusterPort, respPort, grpcPort, httpPort } = cluster.node("node-3");
  const io = new Cluster([{ host, port: clusterPort }], { redisOptions: { tls } });
  for (let n = 0; n < 30; n += 1) await io.set(`io${n}`, `${n}`);
  for (let n = 0; n < 30; n += 1) expect(await io.get(`io${n}`)).toBe(`${n}`);
  io.disconnect();
  const secure = ["--cacert", client.ca, "--cert", client.cert, "--key", client.key];
  const cli = spawnSync("redis-cli", ["--tls", ...secure, "-c", "-p", `${clusterPort}`, "get", "io7"], {
    encoding: "utf8",
  });
  if (cli.error === undefined) expect(cli.stdout).toBe("7\n");
  else console.warn("SKIPPED: redis-cli is not installed here");

  const flags = ["--tls", "--ca", client.ca, "--cert", client.cert, "--key", client.key];
  expect(await sherd("get", "io7", "--port", `${respPort}`, ...flags)).toEqual({ code: 0, output: "7" });
  expect(await sherd("get", "io7", "--protocol", "grpc", "--port", `${grpcPort}`, ...flags)).toEqual({
    code: 0,
    output: "7",
  });
  expect(await sherd("status", "--http-port", `${httpPort}`, ...flags)).toMatchObject({ code: 0 });
  const nameless = await sherd("get", "io7", "--port", `${respPort}`, "--ca", client.ca);
  expect([nameless.code, nameless.output]).toEqual([2, expect.stringMatching(/SHERD_/)]);
}

async function plainText(cluster: TestCluster): Promise<void> {
  const { host, respPort, grpcPort, httpPort, peerPort } = cluster.node("node-1");
  for (const port of [respPort, grpcPort, httpPort, peerPort]) {
    const socket = connectPlain(port, host);
    const closed = once(socket.resume(), "close");
    socket.write("*1\r\n$4\r\nPING\r\n");
    await closed;
  }
  // The connection closes before the log line is written.
  await eventually("the reason in the log", 60_000, () =>
    cluster.log("node-1").includes("peer port: a client spoke plain text, and this port speaks TLS") ? true : undefined,
  );
}

test("a node refuses to start and says what to do if it is exposed without authentication, or its certificate is invalid", async () => {
  const { cluster, authority } = await place();
  const common = ["node", "--cluster", cluster.clusterFile, "--name", "node-1", "--data", cluster.data];
  const refused = async (...args: string[]): Promise<string> => {
    const child = new SherdProcess([...common, ...args]);
    expect(await child.exited).toEqual({ code: 3, signal: null });
    return child.output;
  };
  expect(await refused("--listen", "0.0.0.0")).toMatch(
    /SHERD_INSECURE: This node would listen on 0\.0\.0\.0.*--insecure/,
  );
  const { cert, key } = await authority.issue("alone");
  expect(await refused("--listen", "0.0.0.0", "--tls-cert", cert, "--tls-key", key)).toMatch(
    /SHERD_INSECURE: .*the peer port has no TLS/,
  );
  const expired = await authority.issue("expired", { notAfterMs: Date.now() - 1_000 });
  expect(await refused(...flagsOf(expired))).toMatch(
    /SHERD_TLS_CERTIFICATE: .*expired\.pem: the certificate expired on/,
  );
  const rootless = await (await TestAuthority.create("issuing", authority)).issue("node");
  expect(await refused(...flagsOf(rootless))).toMatch(/SHERD_TLS_CERTIFICATE: .*"CN=issuing" is not a root CA/);
  expect(await refused("--tls-cert", cert)).toMatch(/SHERD_CONFIG_INVALID: tlsCert is set, but not tlsKey/);
});
