/** The process of `sherd proxy`: its ports, its protection, its limits and its shutdown. */
import { once } from "node:events";
import { existsSync, readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { connect as connectTls, type SecureContextOptions } from "node:tls";
import { RespConnection } from "@sherd/client";
import { freePorts, type ProxyProcess, SHERD_CLI, sherd } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { clusterForFile } from "../harness/file-cluster.ts";
import { start, temporaryData } from "../harness/launcher.ts";
import { newNamespace } from "../harness/network/namespace.ts";
import { askRaw, spawnProxy, startTestProxy } from "../harness/proxy.ts";
import { flagsOf } from "../harness/tls-cluster.ts";

const ONE_NODE = { nodes: 1, preset: "redis" } as const;
const WAIT = { timeout: 30_000 };
const cluster = clusterForFile(ONE_NODE);

async function open({ port }: { readonly port: number }, tls?: SecureContextOptions): Promise<RespConnection> {
  const connection = await RespConnection.open({ host: "127.0.0.1", port, tls });
  onTestFinished(() => connection.destroy());
  return connection;
}

async function get({ httpPort }: ProxyProcess, path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${httpPort}${path}`);
  return `${response.status} ${await response.text()}`;
}

const metric = async (proxy: ProxyProcess, name: string): Promise<number> =>
  Number(new RegExp(`^sherd_proxy_${name} (.+)$`, "m").exec(await get(proxy, "/metrics"))?.[1]);

test("it serves on a port and a Unix socket, also after it was killed", async () => {
  const path = join(newDirectory(), "redis.sock");
  const args = ["--listen", `unix:${path}`, "--socket-mode", "660"];
  const first = await startTestProxy(cluster(), { args });
  expect(await ask(await open(first), "INCR visits")).toBe(1);
  expect(await askRaw({ path }, "INCR visits")).toBe(":2");
  expect(statSync(path).mode & 0o777).toBe(0o660);

  const rival = await spawnProxy(cluster(), { args });
  expect(await rival.exited).toMatchObject({ code: 1 });
  expect(rival.output).toContain(`SHERD_ADDRESS_IN_USE: Another process listens on ${path}.`);
  expect(await askRaw({ path }, "INCR visits")).toBe(":3");

  await first.signal("SIGKILL");
  const second = await startTestProxy(cluster(), { args });
  expect(await askRaw({ path }, "INCR visits")).toBe(":4");
  expect(await second.signal("SIGTERM")).toEqual({ code: 0, signal: null });
  expect(existsSync(path)).toBe(false);
});

test("the connections on both sides have TCP keepalive", async () => {
  const proxy = await startTestProxy(cluster());
  await ask(await open(proxy), "SET key value");
  const hex = (port: number): string => `0100007F:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  // These are the timers of the established sockets with these ends, and 02 is that of keepalive.
  const timersOf = (local: string, remote: string): Set<string> =>
    new Set(readFileSync("/proc/net/tcp", "utf8").match(new RegExp(`(?<=: ${local} ${remote} 01 \\S+ )\\d\\d`, "g")));
  await expect.poll(() => timersOf(hex(proxy.port), "\\S+"), WAIT).toEqual(new Set(["02"]));
  await expect.poll(() => timersOf("\\S+", hex(cluster().firstNode.respPort)), WAIT).toEqual(new Set(["02"]));
});

test("--buffer-mib and --standby-url take effect", async () => {
  const [small, undecided] = await Promise.all([
    startTestProxy(cluster(), { http: true, args: ["--buffer-mib", "1"] }),
    spawnProxy(cluster(), { http: true, standby: cluster() }),
  ]);
  const socket = connect(small.port, small.host).on("error", () => socket.destroy());
  onTestFinished(() => void socket.destroy());
  socket.write(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3000000\r\n${"x".repeat(2_000_000)}`);
  await expect.poll(() => metric(small, "evicted_clients_total"), WAIT).toBe(1);
  await expect.poll(() => get(undecided, "/readyz"), WAIT).toMatch(/^503 not ready: both sites are writable/);
});

test("wrong options give the exit code 3, and name their variable but not its password", async () => {
  const env = { SHERD_URL: "redis://:secret@127.0.0.1:1/2" };
  const { code, output } = await run(process.execPath, [SHERD_CLI, "proxy", "--log-format", "json"], { env });
  expect(code).toBe(3);
  expect(JSON.parse(output)).toMatchObject({ level: "fatal", code: "SHERD_CONFIG_INVALID" });
  expect(output).toContain("SHERD_URL must not name a database");
  expect(output).not.toContain("secret");
  expect(await sherd("proxy")).toEqual({ code: 3, output: expect.stringContaining("--url is not set") });
});

test("SIGTERM under load loses and doubles nothing, and a blocked client does not delay it", async () => {
  let proxy = await startTestProxy(cluster());
  const { port } = proxy;
  const connectClient = (): Redis => {
    // ioredis sends its unanswered commands again, so a write whose reply is dropped would count twice.
    const redis = new Redis({ port, maxRetriesPerRequest: null, retryStrategy: () => 20 });
    onTestFinished(() => redis.disconnect());
    return redis.on("error", () => undefined);
  };
  const popped = connectClient().brpop("jobs", 0);
  const counts = [0, 0, 0, 0];
  let isRunning = true;
  const load = counts.map(async (_, at) => {
    const redis = connectClient();
    for (let sent = 0; isRunning; counts[at] = sent) {
      const expected = Array.from({ length: 1 + 10 * at }, () => ++sent);
      expect(await Promise.all(expected.map(() => redis.incr(`counter:${at}`)))).toEqual(expected);
    }
  });
  const progress = async (): Promise<void> => {
    const before = [...counts];
    const hasAdvanced = (): boolean => counts.every((count, at) => count > (before[at] as number) + 50);
    await Promise.race([expect.poll(hasAdvanced, WAIT).toBe(true), ...load]);
  };
  for (let restart = 0; restart < 3; restart += 1) {
    await progress();
    expect(await proxy.signal("SIGTERM")).toEqual({ code: 0, signal: null });
    proxy = await startTestProxy(cluster(), { port });
  }
  await progress();
  isRunning = false;
  await Promise.all(load);
  await ask(await open(proxy), "LPUSH jobs one");
  expect(await popped).toEqual(["jobs", "one"]);
});

test("clients beyond --max-clients or the limit on open files are refused and counted", async () => {
  const limits = [{ args: ["--max-clients", "6"] }, { runner: ["sh", "-c", 'ulimit -n 204; exec "$@"', "sh"] }];
  for (const limit of limits) {
    const proxy = await startTestProxy(cluster(), { ...limit, http: true });
    const clients = await Promise.all(Array.from({ length: 6 }, () => open(proxy)));
    for (const client of clients) expect(await ask(client, "GET key")).toBe(null);
    expect(await askRaw(proxy, "GET key")).toBe("-ERR max number of clients reached");
    const names = ["clients", "clients_max", "connections_rejected_total"];
    expect(await Promise.all(names.map((name) => metric(proxy, name)))).toEqual([6, 6, 1]);
    expect(proxy.output.includes("the limit of 204 open files allows 6 clients")).toBe("runner" in limit);
    clients[0]?.close();
    await expect.poll(() => askRaw(proxy, "GET key"), WAIT).toBe("$-1");
  }
});

test("it starts before the cluster, and its health checks, log and longest pause follow the node", async () => {
  const late = await TestCluster.create({ ...ONE_NODE, args: () => ["--require-pass", "hunter2"] });
  const args = ["--max-pause-seconds", "1", "--password", "hunter2", "--log-level", "debug"];
  const proxy = await spawnProxy(late, { http: true, args });
  await expect.poll(() => proxy.output, WAIT).toContain("listening on");
  expect(await get(proxy, "/healthz")).toBe("200 ok\n");
  expect(await get(proxy, "/readyz")).toMatch(/^503 not ready: /);
  await expect
    .poll(() => proxy.output, WAIT)
    .toContain(`no connection to the node at 127.0.0.1:${late.firstNode.respPort}`);

  await late.startAll();
  await proxy.ready;
  expect([await get(proxy, "/readyz"), await metric(proxy, "ready")]).toEqual(["200 ready\n", 1]);
  expect(await askRaw(proxy, "GET key")).toMatch(/^-NOAUTH/);
  const client = await open(proxy);
  await ask(client, "AUTH hunter2");
  expect(await ask(client, "SET key value")).toBe("OK");

  await late.killAll();
  await expect.poll(() => metric(proxy, "ready"), WAIT).toBe(0);
  expect(await get(proxy, "/readyz")).toMatch(/^503/);
  const sentMs = performance.now();
  await expect(ask(client, "GET key")).rejects.toThrow("CLUSTERDOWN");
  // The default would be a minute.
  expect(performance.now() - sentMs).toBeLessThan(WAIT.timeout);
  expect(await metric(proxy, "expired_total")).toBe(1);
  expect(await proxy.signal("SIGTERM")).toEqual({ code: 0, signal: null });
  expect(proxy.output).not.toContain("hunter2");
});

test("both sides use TLS with client certificates, and SIGHUP loads a new certificate", async () => {
  const [ofNodes, ofClients] = [await TestAuthority.create("nodes"), await TestAuthority.create("clients")];
  const [node, upstream] = [await ofNodes.issue("node"), await ofNodes.issue("proxy", { usage: "client" })];
  const [own, client] = [await ofClients.issue("first"), await ofClients.make("client", { usage: "client" })];
  const secure = await TestCluster.start({ ...ONE_NODE, args: () => flagsOf(node) });
  const identity = ["--cert", upstream.cert, "--key", upstream.key];
  const [proxy, misled] = await Promise.all([
    startTestProxy(secure, { args: [...flagsOf(own), "--ca", ofNodes.ca, ...identity] }),
    spawnProxy(secure, { args: ["--ca", ofClients.ca, ...identity] }),
  ]);
  await expect.poll(() => misled.output, WAIT).toMatch(/no TLS connection to the node at .*certificate/);

  const tls = { ca: readFileSync(ofClients.ca), ...client };
  const connection = await open(proxy, tls);
  const large = "x".repeat(3_000_000);
  await ask(connection, `SET key ${large}`);
  expect((await ask(connection, "GET key")) === large).toBe(true);
  for (const wrong of [undefined, { ca: tls.ca }, { ca: tls.ca, ...(await ofNodes.make("stranger")) }])
    await expect(open(proxy, wrong).then((refused) => ask(refused, "DEL key"))).rejects.toThrow();

  await ofClients.replace(own, "second");
  process.kill(proxy.pid, "SIGHUP");
  await expect.poll(() => proxy.output, WAIT).toContain("TLS certificate replaced");
  const socket = connectTls({ host: proxy.host, port: proxy.port, ...tls });
  onTestFinished(() => void socket.destroy());
  await once(socket, "secureConnect");
  expect(socket.getPeerCertificate().subject.CN).toBe("second");
  expect(await ask(connection, "DEL key")).toBe(1);
});

test("beyond loopback it needs client certificates, passwords or --insecure", async (context) => {
  // Nothing outside the namespace can reach its ports. The test connects through a Unix socket.
  const runner = await newNamespace(context);
  const inside = await TestCluster.create({ ...ONE_NODE, runner: () => runner });
  const listen = (name: string, port: number, ...more: string[]) => {
    const path = join(inside.directory, `${name}.sock`);
    return { path, runner, args: ["--listen", `0.0.0.0:${port}`, "--listen", path, ...more] };
  };
  const REFUSAL = "SHERD_INSECURE: The proxy would listen on 0.0.0.0:";
  // This proxy learns only after it has begun to listen that the cluster needs no password.
  const early = await spawnProxy(inside, listen("early", 6001));
  await expect.poll(() => early.output, WAIT).toContain("listening on");
  await inside.startAll();
  const open = await spawnProxy(inside, listen("open", 6002));
  for (const refused of [early, open]) {
    expect(await refused.exited).toMatchObject({ code: 3 });
    expect(refused.output).toContain(REFUSAL);
  }
  expect(open.output).not.toContain("listening on");

  const { cert, key, ca } = await (await TestAuthority.create()).issue("proxy");
  const tls = ["--tls-cert", cert, "--tls-key", key];
  const trusted = listen("trusted", 6003, "--insecure");
  const [encrypted] = await Promise.all([
    spawnProxy(inside, listen("tls", 6004, ...tls)),
    startTestProxy(inside, listen("certified", 6006, ...tls, "--tls-ca", ca)),
    startTestProxy(inside, trusted),
  ]);
  expect(await encrypted.exited).toMatchObject({ code: 3 });
  expect(encrypted.output).toContain(REFUSAL);

  expect(await askRaw(trusted, "ACL SETUSER default resetpass >secret")).toBe("+OK");
  const guarded = listen("guarded", 6005);
  await startTestProxy(inside, guarded);
  expect(await askRaw(guarded, "SET key value")).toMatch(/^-NOAUTH/);
  expect(await askRaw(guarded, "AUTH secret", "SET key value")).toBe("+OK");
  // A cluster that drops its password later does not open the proxy.
  expect(await askRaw(trusted, "AUTH secret", "ACL SETUSER default nopass")).toBe("+OK");
  expect(await askRaw(trusted, "EXISTS key")).toBe(":1");
  expect(await askRaw(guarded, "EXISTS key")).toMatch(/^-/);
});

test("`sherd start --proxy-port` shows, restarts and stops its proxy", async () => {
  const authority = await TestAuthority.create();
  const flags = [
    "--nodes",
    "1",
    "--preset",
    "redis",
    "--require-pass",
    "secret",
    ...flagsOf(await authority.issue("node")),
  ];
  const { launcher } = await start(temporaryData(), ...flags, "--proxy-port", "0");
  const port = Number(/^ {2}proxy +RESP 127\.0\.0\.1:(\d+) /m.exec(launcher.output)?.[1]);
  expect(launcher.output).toContain(`redis-cli -h 127.0.0.1 -p ${port} `);
  const tls = { ca: authority.text, ...(await authority.make("client")) };
  const count = async (): Promise<unknown> => {
    const connection = await open({ port }, tls);
    await ask(connection, "AUTH secret");
    return ask(connection, "INCR counter");
  };
  expect(await count()).toBe(1);

  const children = readFileSync(`/proc/${launcher.pid}/task/${launcher.pid}/children`, "utf8").trim().split(" ");
  const pid = children.find((child) => readFileSync(`/proc/${child}/cmdline`, "utf8").includes("\0proxy\0"));
  process.kill(Number(pid), "SIGKILL");
  await expect.poll(() => launcher.output, WAIT).toContain("proxy was killed by SIGKILL; restarting it now");
  await expect.poll(count, WAIT).toBe(2);

  expect(await launcher.signal("SIGTERM")).toEqual({ code: 0, signal: null });
  await expect(once(connect(port, "127.0.0.1"), "connect")).rejects.toThrow("ECONNREFUSED");

  const [taken] = await freePorts(1);
  const ports = ["--resp-port", `${taken}`, "--proxy-port", `${taken}`];
  const others = ["cluster", "grpc", "peer", "http"].flatMap((name) => [`--${name}-port`, "0"]);
  expect(await sherd("start", "--data", temporaryData(), "--nodes", "1", ...ports, ...others)).toEqual({
    code: 2,
    output: expect.stringContaining(`127.0.0.1:${taken} (--proxy-port) is a port of node-1.`),
  });
});
