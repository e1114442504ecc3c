/** `sherd proxy` on the sockets of a service manager. */
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { freePorts } from "@sherd/testkit";
import { test as anywhere, expect, onTestFinished } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { ActivatedProxy } from "../harness/activated-proxy.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { clusterForFile } from "../harness/file-cluster.ts";
import { newNamespace } from "../harness/network/namespace.ts";
import { askRaw, startTestProxy } from "../harness/proxy.ts";

const test = anywhere.runIf(process.platform === "linux");
const ONE_NODE = { nodes: 1, preset: "redis" } as const;
const WAIT = { timeout: 30_000 };
const cluster = clusterForFile(ONE_NODE);

const proxyFor = ({ firstNode }: TestCluster): string[] => [
  "proxy",
  "--url",
  `redis://127.0.0.1:${firstNode.respPort}`,
];

async function activate(args: readonly string[] = [], runner: readonly string[] = []) {
  const tcp = { host: "127.0.0.1", port: (await freePorts(1))[0] as number };
  const unix = { path: join(newDirectory(), "redis.sock") };
  return { tcp, unix, proxy: new ActivatedProxy([tcp, unix], [...proxyFor(cluster()), ...args], runner) };
}

test("clients that connect for each request see no error while the proxy restarts", async () => {
  const { proxy, tcp, unix } = await activate();
  await proxy.logged(`listening on 127.0.0.1:${tcp.port} (descriptor 3 of test.socket), a Unix socket`);
  const { ino, mode } = statSync(unix.path);
  const wrong: unknown[] = [];
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  let requests = 0;
  const clients = [tcp, tcp, tcp, unix, unix, unix].map(async (address, client) => {
    for (let count = 1; !stop.signal.aborted; count += 1) {
      const reply = await askRaw(address, "SELECT 1", "EXISTS other", `INCR visits:${client}`).catch(String);
      if (reply !== `:${count}`) return void wrong.push({ address, count, reply });
      requests += 1;
    }
  });
  for (let run = 1; run <= 4; run += 1) {
    if (run > 1) proxy.signal("SIGTERM");
    await proxy.logged("listening on", run);
    const wanted = requests + 50;
    await expect.poll(() => requests >= wanted || wrong.length > 0, WAIT).toBe(true);
  }
  stop.abort();
  await Promise.all(clients);
  expect(wrong).toEqual([]);
  expect(statSync(unix.path)).toMatchObject({ ino, mode });
});

test("a client that stays is disconnected, and a new one waits for the next proxy, also after a crash", async () => {
  const { proxy, tcp, unix } = await activate();
  await proxy.logged("listening on");
  const pooled = connect({ ...tcp, allowHalfOpen: true });
  onTestFinished(() => void pooled.destroy());
  pooled.write("PING\r\n");
  await once(pooled, "data");
  proxy.signal("SIGTERM");
  await once(pooled, "end");
  expect(await askRaw(tcp, "INCR visits")).toBe(":1");
  await proxy.logged("listening on", 2);
  const pids = proxy.manager.stdout;
  proxy.signal("SIGKILL");
  await expect.poll(() => proxy.manager.stdout, WAIT).not.toBe(pids);
  expect(await askRaw(unix, "INCR visits")).toBe(":2");
});

test("TLS applies to an inherited TCP socket, where a handshake may begin after the shutdown has", async () => {
  const { cert, key, ca } = await (await TestAuthority.create()).issue("proxy");
  const { proxy, tcp, unix } = await activate(["--tls-cert", cert, "--tls-key", key]);
  await proxy.logged("listening on");
  expect(await askRaw(unix, "INCR visits")).toBe(":1");
  const socket = connect(tcp);
  await once(socket, "connect");
  // Connections are accepted in order, so this refusal also shows that the proxy has accepted the first one.
  expect(await text(connect(tcp).end("PING\r\n"))).not.toContain("PONG");
  proxy.signal("SIGTERM");
  await proxy.logged("stopping because of SIGTERM");
  const secure = connectTls({ socket, host: tcp.host, ca: readFileSync(ca) });
  secure.write("INCR visits\r\nQUIT\r\n");
  let replies = "";
  secure.setEncoding("utf8").on("data", (chunk: string) => (replies += chunk));
  await expect.poll(() => replies, WAIT).toBe(":2\r\n+OK\r\n");
});

test("an inherited socket beyond loopback needs protection", async (context) => {
  // Nothing outside the namespace can reach its ports.
  const runner = await newNamespace(context);
  const inside = await TestCluster.start({ ...ONE_NODE, runner: () => runner });
  const { manager } = new ActivatedProxy([{ host: "0.0.0.0", port: 6001 }], proxyFor(inside), runner);
  expect(await manager.exited).toMatchObject({ code: 3 });
  expect(manager.output).toContain("SHERD_INSECURE: The proxy would listen on 0.0.0.0:6001");
});

test.for([
  { args: ["--listen", "127.0.0.1:0"], count: "2", error: "--listen cannot be used with the sockets" },
  { args: ["--socket-mode", "600"], count: "2", error: "SocketMode=" },
  { args: [], count: "3", error: "descriptor 5 is not a listening TCP or Unix socket" },
  { args: [], count: "17", error: "LISTEN_FDS must be a number of sockets up to 16" },
])("it refuses to start with: $error", async ({ args, count, error }) => {
  const { manager } = (await activate(args, ["env", `LISTEN_FDS=${count}`])).proxy;
  expect(await manager.exited).toMatchObject({ code: 3 });
  expect(manager.output).toContain(error);
});

test("the sockets of another process are ignored", async () => {
  const proxy = await startTestProxy(cluster(), { runner: ["env", "LISTEN_FDS=1", `LISTEN_PID=${process.pid}`] });
  expect(await askRaw(proxy, "PING")).toBe("+PONG");
  expect(proxy.output).toContain("LISTEN_PID does not name this process");
});
