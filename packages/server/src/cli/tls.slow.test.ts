import { expect, onTestFinished, test } from "vitest";
import { SherdError } from "../core/base/index.ts";
import { Connections } from "../core/service/connection/index.ts";
import { FakeNode } from "../core/service/connection/testing/fake-node.ts";
import { processServerInfo, startGrpc, startHttp, startResp } from "../front/index.ts";
import type { Front } from "../front/listen.ts";
import { TlsIdentity, type TlsPort } from "../platform/tls/index.ts";
import { type IssuedFiles, TestAuthority } from "../platform/tls/testing/authority.ts";
import { register as registerCheck } from "./check.ts";
import { register as registerKv } from "./kv.ts";
import { clientTls } from "./options/tls-options.ts";
import { describeReady } from "./start.ts";
import { register as registerStatus } from "./status.ts";
import { runCli } from "./testing/run-cli.ts";

const HOST = "127.0.0.1";

/** Starts a fake node that requires client certificates, and creates a certificate for the client. */
async function serve({ plain = false } = {}): Promise<{
  resp: number;
  grpc: number;
  http: number;
  flags: string[];
  client: IssuedFiles;
  logged: unknown[];
}> {
  const logged: unknown[] = [];
  const authority = await TestAuthority.create();
  const identity = await TlsIdentity.open({
    files: await authority.issue("server"),
    use: "server",
    name: "test",
    log: (...line) => void logged.push(line),
  });
  const tls: TlsPort = { identity, clientAuth: "require" };
  const node = new FakeNode();
  const where = { host: HOST, port: 0, ...(!plain && { tls }) };
  const resp = await startResp(new Connections(node, processServerInfo("0.1.0")), { ...where, redirect: false });
  const fronts: Front[] = [resp, await startGrpc(node, where), await startHttp(node, where)];
  const [grpc, http] = [fronts[1]?.port as number, fronts[2]?.port as number];
  const { map } = new FakeNode({ nodes: [{ clusterPort: resp.port }] });
  const nodes = [...map.nodes].map(
    ([id, info]) => [id, { ...info, addresses: { ...info.addresses, httpPort: http } }] as const,
  );
  node.map = { ...map, nodes: new Map(nodes) };
  onTestFinished(async () => {
    identity.close();
    await Promise.all(fronts.map((front) => front.close()));
  });
  const client = await authority.issue("client", { usage: "client" });
  return {
    resp: resp.port,
    grpc,
    http,
    client,
    logged,
    flags: ["--tls", "--ca", client.ca, "--cert", client.cert, "--key", client.key],
  };
}

test.each(["resp", "grpc"] as const)(
  "put and get work over TLS with %s, and fail without a certificate",
  async (protocol) => {
    const ports = await serve();
    const where = ["--protocol", protocol, "--port", `${ports[protocol]}`];
    expect(await runCli(registerKv, ["put", "k", "v", ...where, ...ports.flags])).toMatchObject({ code: 0, err: "" });
    expect(await runCli(registerKv, ["get", "k", ...where, ...ports.flags])).toEqual({ code: 0, out: "v", err: "" });
    const nameless = await runCli(registerKv, ["get", "k", ...where, "--ca", ports.client.ca]);
    expect(nameless).toMatchObject({ code: 2, out: "" });
    expect(nameless.err).toContain("requires a client certificate");
    const plain = await runCli(registerKv, ["get", "k", ...where]);
    expect(plain).toMatchObject({ code: 2, out: "" });
    expect(plain.err).toBe(
      `${new SherdError("SHERD_TLS_MISMATCH", `127.0.0.1:${ports[protocol]} uses TLS, but the connection was made without TLS.`).message}\n`,
    );
  },
);

test.each(["resp", "grpc", "http"] as const)("TLS on a plaintext port is reported with advice: %s", async (port) => {
  const ports = await serve({ plain: true });
  const where =
    port === "http"
      ? ["status", "--http-port", `${ports.http}`]
      : ["get", "k", "--protocol", port, "--port", `${ports[port]}`];
  const { code, err } = await runCli(port === "http" ? registerStatus : registerKv, [...where, "--tls"]);
  expect(code).toBe(2);
  expect(err).toBe(
    `${new SherdError("SHERD_TLS_MISMATCH", `127.0.0.1:${ports[port]} does not use TLS, but the connection was made with TLS.`).message}\n`,
  );
});

test.each([
  ["get k --port", "http", registerKv],
  ["get k --port", "grpc", registerKv],
  ["status --http-port", "resp", registerStatus],
] as const)("%s with the %s port of a TLS node leaves nothing in the node's log", async (command, port, register) => {
  const ports = await serve();
  ports.logged.length = 0;
  const result = await runCli(register, [...command.split(" "), `${ports[port]}`, ...ports.flags]);
  expect(result).toMatchObject({ code: 2, err: expect.stringContaining("SHERD_UNREACHABLE") });
  expect(ports.logged).toEqual([]);
});

test("status and check work over TLS", async () => {
  const ports = await serve();
  const status = await runCli(registerStatus, ["status", "--http-port", `${ports.http}`, "--json", ...ports.flags]);
  expect(status.err).toBe("");
  expect(JSON.parse(status.out)).toMatchObject({ nodes: [{ state: "ready" }] });
  const plain = await runCli(registerStatus, ["status", "--http-port", `${ports.http}`]);
  expect(plain).toMatchObject({ code: 2, err: expect.stringContaining(`127.0.0.1:${ports.http} uses TLS`) });
  const check = await runCli(registerCheck, ["check", "--port", `${ports.resp}`, "--iterations", "20", ...ports.flags]);
  expect(check).toMatchObject({ code: 0, out: expect.stringContaining("40 replies match") });
});

test("mismatched certificate files are reported before connecting", async () => {
  const { client } = await serve();
  const other = await (await TestAuthority.create()).issue("other");
  expect(clientTls({})).toBeUndefined();
  expect(clientTls({ tls: true })).toEqual({});
  expect(() => clientTls({ cert: client.cert })).toThrow(
    "SHERD_CONFIG_INVALID: --cert and --key must be used together",
  );
  expect(() => clientTls({ ca: "/no/such.pem" })).toThrow("SHERD_TLS_CERTIFICATE: /no/such.pem: ENOENT");
  expect(() => clientTls({ cert: client.cert, key: other.key })).toThrow(
    /SHERD_TLS_CERTIFICATE: .*other\.key: .*mismatch/,
  );
});

test("certificate files work in every encoding and with any line endings", async () => {
  const authority = await TestAuthority.create();
  const ca = authority.write("saved.pem", Buffer.from(`\ufeff${authority.text.replaceAll("\n", "\r\n")}`, "utf16le"));
  expect(clientTls({ ca })?.ca?.toString()).toBe(authority.text);
});

test("the examples that `sherd start` prints use TLS if the ports do", () => {
  const node = { name: "node-1", host: HOST, respPort: 1, clusterPort: 2, grpcPort: 3, peerPort: 4, httpPort: 5 };
  const file = { cluster: "c".repeat(40), shards: 1, replicas: 1, nodes: [node] };
  const said = (clientAuth: "no" | "require", ca?: string): string =>
    describeReady(file, new Set(["node-1"]), 1, "sherd", { files: { cert: "c", key: "k", ca }, clientAuth });
  expect(said("no", "ca.pem")).toContain("redis-cli -h 127.0.0.1 -p 1 --tls --cacert ca.pem set greeting hello");
  expect(said("require", "ca.pem")).toContain(
    "sherd status --host 127.0.0.1 --http-port 5 --tls --ca ca.pem --cert CERT --key KEY",
  );
  expect(said("no")).toContain("HTTP https://127.0.0.1:5");
});
