import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { createServer as createHttpServer, request } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { checkClusterFile } from "../../planning/cluster-file.ts";
import { TlsIdentity, type TlsPort } from "../../platform/tls/index.ts";
import { type IssuedFiles, TestAuthority } from "../../platform/tls/testing/authority.ts";
import { sendHttpRequest } from "../http-request.ts";
import { type AgentAddress, requestAgent } from "./client.ts";
import { HostAgent } from "./host-agent.ts";
import { type AgentCalls, REQUEST_BYTES_MAX, requestSchemas } from "./protocol.ts";
import { AgentGuard, CHALLENGE_HEADER, type ChallengeReply, Exchange, newNonce, PROOF_HEADER } from "./secret.ts";
import { openAgentService } from "./service.ts";

const HOST = "127.0.0.1";
const file = checkClusterFile(
  { cluster: "d".repeat(40), shards: 1, replicas: 1, nodes: [{ name: "n1", host: HOST }] },
  "the test's cluster",
);

async function service(
  tls?: TlsPort,
  guarded?: { secret?: string; hasPassword: boolean },
): Promise<{ address: AgentAddress; storage: string; said: string[] }> {
  const parent = mkdtempSync(join(tmpdir(), "sherd-service-"));
  const storage = join(parent, "storage");
  const said: string[] = [];
  const machine = await HostAgent.open({
    storage,
    nodeCommand: ["/nothing/is/started"],
    environment: () => ({}),
    checkSettings: async () => {},
    print: () => {},
  });
  const front = await openAgentService(machine, {
    host: HOST,
    port: 0,
    tls,
    guard: guarded && new AgentGuard({ storage, secret: guarded.secret, hasPassword: () => guarded.hasPassword }),
    print: (line) => said.push(line),
    onShutdown: () => {},
  });
  onTestFinished(async () => {
    await front.close();
    await machine.close();
    rmSync(parent, { recursive: true });
  });
  return { address: { host: HOST, port: front.port }, storage, said };
}

const post = (address: AgentAddress, path: string, body: string, headers: Record<string, string> = {}) =>
  sendHttpRequest({ ...address, path, post: body, headers, timeoutMs: 20_000, replyBytesMax: 10_000 });

test("names that would escape the storage directory are rejected", async () => {
  const { address, storage } = await service();
  for (const location of ["../demo", "..", ".", "", "a/b", "a\\b", "/tmp/x", ".hidden", "a\0b", "a".repeat(64)]) {
    await expect(requestAgent(address, "add", { location, file, nodes: ["n1"] })).rejects.toThrow(
      "SHERD_MACHINE_REFUSED",
    );
    await expect(requestAgent(address, "remove", { location, data: true })).rejects.toThrow("SHERD_MACHINE_REFUSED");
    await expect(requestAgent(address, "logs", { location: "demo", name: location })).rejects.toThrow(
      "SHERD_MACHINE_REFUSED",
    );
  }
  expect(readdirSync(storage)).toEqual(["lock"]);
  expect(readdirSync(join(storage, ".."))).toEqual(["storage"]);
});

test("browser, oversized, truncated and unknown requests are rejected", async () => {
  const { address, said } = await service();
  expect(await post(address, "/list", "{}")).toMatchObject({ status: 200 });
  expect(await post(address, "/list", "{}", { origin: "http://evil.example" })).toMatchObject({ status: 403 });
  expect(await post(address, "/list", "{}", { origin: "null" })).toMatchObject({ status: 403 });
  expect(await post(address, "/list", `"${"a".repeat(REQUEST_BYTES_MAX)}"`)).toMatchObject({ status: 413 });
  expect(await post(address, "/list", "{")).toMatchObject({ status: 400 });
  expect(await post(address, "/stop", '{"location":"demo","name":"n1","signal":"SIGKILL"}')).toMatchObject({
    status: 400,
  });
  expect(await post(address, "/constructor", "{}")).toMatchObject({ status: 404 });
  const get = { ...address, path: "/list", timeoutMs: 20_000, replyBytesMax: 10_000 };
  expect(await sendHttpRequest(get)).toMatchObject({ status: 405 });
  expect(said).toEqual([]);
});

test("errors keep their code over HTTP, and changes are logged with the client's address", async () => {
  const { address, said } = await service();
  const nodeRef: AgentCalls["stop"]["request"] = { location: "demo", name: "n1" };
  await expect(requestAgent(address, "stop", nodeRef)).rejects.toMatchObject({ code: "SHERD_MACHINE_NO_NODE" });
  expect(said).toEqual(["127.0.0.1 requests: stop demo/n1"]);
});

test("the agent shuts down even if the client disconnects before the nodes have stopped", async () => {
  let stopped: (nodes: number) => void = () => {};
  const machine = {
    list: async () => ({ id: "m", version: "", clusters: [] }),
    stopAll: () =>
      new Promise<number>((resolve) => {
        stopped = resolve;
      }),
  };
  const asker = new AbortController();
  const gone = new Promise<void>((resolve) => asker.signal.addEventListener("abort", () => resolve()));
  let end: () => void = () => {};
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const print = (): void => asker.abort();
  const front = await openAgentService(machine as unknown as HostAgent, {
    host: HOST,
    port: 0,
    print,
    onShutdown: end,
  });
  onTestFinished(() => front.close());
  const address = { host: HOST, port: front.port };
  const asking = request({ ...address, path: "/shutdown", method: "POST", agent: false, signal: asker.signal });
  asking.on("error", () => {}).end('{"nodes":true}');
  await gone;
  // Once these requests are answered, the service has seen the other connection close.
  for (let times = 0; times < 2; times += 1) await requestAgent(address, "list", {});
  stopped(3);
  await ended;
});

test("the errors distinguish an unreachable agent from another HTTP server", async () => {
  const silent = createServer((socket) => socket.destroy());
  const other = createHttpServer((_, response) => response.end("<p>hello</p>"));
  const addresses = await Promise.all(
    [silent, other].map(async (server): Promise<AgentAddress> => {
      await new Promise<void>((resolve) => server.listen(0, HOST, resolve));
      onTestFinished(() => void server.close());
      return { host: HOST, port: (server.address() as AddressInfo).port };
    }),
  );
  for (const address of addresses) {
    const named = `SHERD_MACHINE_UNREACHABLE: ${HOST}:${address.port}: `;
    await expect(requestAgent(address, "list", {})).rejects.toThrow(named);
  }
});

test("with TLS, only clients with a node certificate are accepted", async () => {
  const authority = await TestAuthority.create();
  const server = await authority.issue("machine");
  const identity = await TlsIdentity.open({ files: server, use: "node", name: "machine", log: () => {} });
  onTestFinished(() => identity.close());
  const { address } = await service({ identity, clientAuth: "peer" });
  const shown = ({ cert, key }: IssuedFiles) => ({
    ca: authority.text,
    cert: readFileSync(cert),
    key: readFileSync(key),
  });
  const operator = shown(await authority.issue("operator"));
  expect(await requestAgent(address, "list", {}, operator)).toMatchObject({ clusters: [] });
  const client = shown(await authority.issue("client", { usage: "client" }));
  await expect(requestAgent(address, "list", {}, client)).rejects.toThrow("SHERD_MACHINE_UNREACHABLE");
  await expect(requestAgent(address, "list", {}, { ca: authority.text })).rejects.toThrow("SHERD_MACHINE_UNREACHABLE");
  await expect(requestAgent(address, "list", {})).rejects.toThrow("SHERD_MACHINE_UNREACHABLE");
});

test("once a cluster has a password, requests need the secret, which only the agent's account can read", async () => {
  const guarded = { hasPassword: false };
  const { address, storage, said } = await service(undefined, guarded);
  expect((await post(address, "/list", "{}")).status).toBe(200);
  guarded.hasPassword = true;
  for (const call of Object.keys(requestSchemas)) expect((await post(address, `/${call}`, "{}")).status).toBe(401);
  expect(said).toEqual([]);
  expect(await requestAgent(address, "list", {})).toMatchObject({ clusters: [] });
  await expect(requestAgent(address, "stop", { location: "a", name: "b" })).rejects.toThrow("SHERD_MACHINE_NO_NODE");
  expect(statSync(join(storage, ".secret")).mode & 0o777).toBe(0o600);
  rmSync(join(storage, ".secret"));
  await expect(requestAgent(address, "list", {})).rejects.toThrow("SHERD_MACHINE_SECRET");
});

test("with a given secret, both sides must prove it, and a signature serves one request", async () => {
  const secret = "s".repeat(32);
  const { address } = await service(undefined, { secret, hasPassword: false });
  const impostor = await service();
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(requestAgent(address, "list", {})).rejects.toThrow("SHERD_MACHINE_SECRET");
  vi.stubEnv("SHERD_MACHINE_SECRET", "x".repeat(32));
  await expect(requestAgent(address, "list", {})).rejects.toThrow("another secret");
  vi.stubEnv("SHERD_MACHINE_SECRET", secret);
  expect(await requestAgent(address, "list", {})).toMatchObject({ clusters: [] });
  await expect(requestAgent(impostor.address, "shutdown", { nodes: false })).rejects.toThrow("no challenge");
  expect(impostor.said).toEqual([]);

  const signedList = async (): Promise<Record<string, string>> => {
    const nonce = newNonce();
    const reply = await post(address, "/challenge", JSON.stringify({ nonce }));
    expect(reply.text).not.toContain(secret);
    const { challenge } = JSON.parse(reply.text) as ChallengeReply;
    const proof = new Exchange(secret, nonce, challenge).sign("request", "/list", "{}");
    return { [CHALLENGE_HEADER]: challenge, [PROOF_HEADER]: proof };
  };
  const headers = await signedList();
  for (const status of [200, 401]) expect((await post(address, "/list", "{}", headers)).status).toBe(status);
  expect((await post(address, "/shutdown", "{}", await signedList())).status).toBe(401);
  expect((await post(address, "/list", "{ }", await signedList())).status).toBe(401);
});
