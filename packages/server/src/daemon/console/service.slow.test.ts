import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { encodeCommand } from "@sherd/client/protocol";
import { expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import { SlotLoad } from "../../core/replication/replica/index.ts";
import { type FakeNodeOptions } from "../../core/service/connection/testing/fake-node.ts";
import { world } from "../../core/service/connection/testing/world.ts";
import { type ConsoleMode, ConsolePolicy, History, Reporter } from "../../core/service/console/index.ts";
import { consoleRoutes, startHttp } from "../../front/index.ts";
import { InputThrottle } from "../../front/resp/input-throttle.ts";
import { platformSecrets } from "../../platform/secrets.ts";
import type { ClusterView, Session } from "./api.ts";
import { ReportCollector } from "./report-collector.ts";
import { NodeConsole } from "./service.ts";

type Headers = Record<string, string>;
const DATA_ROUTES = ["load", "hotKeys", "slowCommands", "clients", "events", "commands", "plan?action=drain&node=x"];
const ROUTES = ["session", "status", "history", ...DATA_ROUTES];
/** A client on another host, behind a proxy on this one. */
const REMOTE = { "x-forwarded-for": "192.0.2.1" };
const as = (credentials: string): Headers => ({ "sherd-authorization": `Basic ${btoa(credentials)}` });

async function start(users: readonly string[] = [], mode: ConsoleMode = "protected", options: FakeNodeOptions = {}) {
  const { node, connections, client: admin } = world(options, { secrets: platformSecrets, debugCommand: "local" });
  for (const user of users) expect(admin.ask("ACL", "SETUSER", ...user.split(" "))).toBe("OK");
  const directory = mkdtempSync(join(tmpdir(), "sherd-console-"));
  writeFileSync(join(directory, "index.html"), "the page");
  const slotLoad = new SlotLoad();
  const history = new History({ node, slotLoad, statistics: connections.statistics, calls: new Map() });
  const collector = new ReportCollector(
    node,
    { ask: () => "down" },
    new Reporter({ node, slotLoad, connections, history }),
  );
  const events = { collect: () => Promise.resolve({ events: [], missing: [] }) };
  const service = new NodeConsole(connections, new ConsolePolicy({ mode, hosts: ["db.example"] }), collector, events);
  const further = consoleRoutes(service, connections, pathToFileURL(`${directory}/`));
  const front = await startHttp(node, { host: "127.0.0.1", port: 0, access: connections.access, further });
  onTestFinished(async () => {
    await front.close();
    rmSync(directory, { recursive: true });
  });
  const ask = async (path: string, headers: Headers = {}) => {
    const request = get({ host: "127.0.0.1", port: front.port, path, headers, agent: false });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
  /** Returns the status of a refusal, or a function that runs a command. */
  const tunnel = async (headers: Headers = {}, credentials?: string) => {
    const offered = credentials === undefined ? [] : [`basic.${Buffer.from(credentials).toString("base64url")}`];
    const socket = new WebSocket(`ws://127.0.0.1:${front.port}/console/api/resp`, ["resp", ...offered], { headers });
    const refusal = await new Promise<number | undefined>((resolve) => {
      socket.on("open", () => resolve(undefined));
      socket.on("unexpected-response", (_, response) => resolve(response.resume().statusCode));
    });
    const call = async (line: string): Promise<string> => {
      socket.send(encodeCommand(line.split(" ")));
      return String((await once(socket, "message"))[0]).trim();
    };
    return { refusal, call, socket };
  };
  const statuses = (routes: readonly string[], headers: Headers = {}) =>
    Promise.all(routes.map(async (route) => (await ask(`/console/api/${route}`, headers)).status));
  const json = async <Reply>(route: string, headers: Headers = {}) =>
    JSON.parse((await ask(`/console/api/${route}`, headers)).body) as Reply;
  return { node, admin, connections, front, port: front.port, ask, tunnel, statuses, json };
}

const all = (routes: readonly string[], status: number): number[] => routes.map(() => status);

test("without users, a page on this host gets everything, under a strict policy and without CORS", async () => {
  const { ask, statuses, tunnel, port } = await start();
  const page = await ask("/");
  expect(page).toMatchObject({ status: 200, body: "the page", headers: { "x-content-type-options": "nosniff" } });
  expect(page.headers["content-security-policy"]).toMatch(/^default-src 'none'; .*frame-ancestors 'none'/);
  expect(page.headers["content-security-policy"]).not.toMatch(/unsafe|\*|data:/);
  expect(Object.keys(page.headers).filter((name) => name.startsWith("access-control"))).toEqual([]);
  const own = { origin: `http://127.0.0.1:${port}`, "sec-fetch-site": "same-origin" };
  expect(await statuses(ROUTES, own)).toEqual(all(ROUTES, 200));
  const { call } = await tunnel(own);
  expect([await call("SET a 1"), await call("GET a")]).toEqual(["+OK", "$1\r\n1"]);
});

test("only the console's own files are served, and a missing build is explained", async () => {
  const { ask } = await start();
  for (const path of ["/console/../package.json", "/console/index.html", "/console/api/nothing", "/nothing"]) {
    expect((await ask(path)).status, path).toBe(404);
  }
  expect(await ask("/console/app.js")).toMatchObject({ status: 503, body: expect.stringContaining("npm run build") });
  expect((await ask("/console/api/history?after=soon")).status).toBe(400);
});

test("another web page gets nothing, and cannot try passwords", async () => {
  const { statuses, tunnel, admin, port } = await start(["alice on >pw +@all"]);
  for (const foreign of [
    { origin: "http://other.example" },
    { origin: `http://127.0.0.1:${port + 1}` },
    { origin: "null" },
    { "sec-fetch-site": "cross-site" },
    { "sec-fetch-site": "same-site" },
  ]) {
    expect(await statuses(ROUTES, { ...foreign, ...as("alice:guess") })).toEqual(all(ROUTES, 403));
    expect((await tunnel(foreign)).refusal).toBe(403);
  }
  expect(admin.ask("ACL", "LOG")).toEqual([]);
});

test("a name that was rebound to the node gets nothing from the console, and the old routes ignore the name", async () => {
  const { ask, statuses, tunnel, port } = await start();
  const rebound = { host: `other.example:${port}`, origin: `http://other.example:${port}` };
  expect(await ask("/", rebound)).toMatchObject({ status: 403, body: expect.stringContaining("consoleHosts") });
  expect(await statuses(ROUTES, rebound)).toEqual(all(ROUTES, 403));
  expect((await tunnel(rebound)).refusal).toBe(403);
  expect((await ask("/", { host: "DB.example" })).status).toBe(200);
  expect((await ask("/status", rebound)).status).toBe(200);
});

test("from another host, more than the status needs a password, unless the operator allows it", async () => {
  const { statuses, tunnel, json } = await start(["alice on >pw ~* +@all", "bob on nopass ~* +@all"]);
  for (const unauthenticated of [{}, as("default:anything"), as("bob:anything")]) {
    expect(await statuses(["status", "history"], { ...REMOTE, ...unauthenticated })).toEqual([200, 200]);
    expect(await statuses(DATA_ROUTES, { ...REMOTE, ...unauthenticated })).toEqual(all(DATA_ROUTES, 403));
  }
  expect([(await tunnel(REMOTE)).refusal, (await tunnel(REMOTE, "bob:x")).refusal]).toEqual([403, 403]);
  const { refusals } = await json<Session>("session", REMOTE);
  expect(Object.keys(refusals).sort()).toEqual(["clients", "commands", "events", "hotKeys", "load", "slowCommands"]);
  expect(await statuses(ROUTES, { ...REMOTE, ...as("alice:pw") })).toEqual(all(ROUTES, 200));
  expect(await (await tunnel(REMOTE, "alice:pw")).call("ACL WHOAMI")).toContain("alice");
  expect(await (await start([], "yes")).statuses(ROUTES, REMOTE)).toEqual(all(ROUTES, 200));
});

test("from another host, a restricted user cannot become one without a password", async () => {
  const { tunnel, admin } = await start(["metrics on >pw +info"]);
  const { call } = await tunnel(REMOTE, "metrics:pw");
  for (const line of ["AUTH default x", "HELLO 2 AUTH default x"]) expect(await call(line)).toMatch(/^-WRONGPASS/);
  expect([await call("RESET"), await call("GET a")]).toEqual(["+RESET", "-NOAUTH Authentication required."]);
  admin.ask("ACL", "SETUSER", "other");
  expect(await call("GET a")).toMatch(/^-NOAUTH/);
});

test("from another host, a user that loses its password is disconnected", async () => {
  const { tunnel, admin } = await start(["alice on >pw &* +@all"]);
  const { call, socket } = await tunnel(REMOTE, "alice:pw");
  expect(await call("SUBSCRIBE news")).toContain("subscribe");
  admin.ask("ACL", "SETUSER", "alice", "nopass");
  await once(socket, "close");
});

test("the removal of a password closes only the WebSockets that have used it", async () => {
  const { tunnel, admin } = await start(["alice on >old >new +@all"]);
  const [old, current] = [await tunnel({}, "alice:old"), await tunnel({}, "alice:new")];
  admin.ask("ACL", "SETUSER", "alice", "<old");
  expect(admin.ask("CLIENT", "KILL", "PASSWORD", "REMOVED")).toBe(1);
  await once(old.socket, "close");
  expect(await current.call("PING")).toBe("+PONG");
});

test("with a password set, every request needs it, and a wrong one is logged", async () => {
  const { ask, statuses, tunnel, admin } = await start(["default resetpass >secret"], "yes");
  expect(await statuses(ROUTES)).toEqual(all(ROUTES, 401));
  expect(await statuses(ROUTES, as("default:wrong"))).toEqual(all(ROUTES, 401));
  // A browser adds this header by itself, so it proves nothing about the page.
  expect(await statuses(["status"], { authorization: `Basic ${btoa("default:secret")}` })).toEqual([401]);
  expect([(await tunnel()).refusal, (await tunnel({}, "default:wrong")).refusal]).toEqual([401, 401]);
  expect(JSON.stringify(admin.ask("ACL", "LOG"))).toContain("auth");
  expect(await statuses(ROUTES, as("default:secret"))).toEqual(all(ROUTES, 200));
  expect((await ask("/")).status).toBe(200);
});

test("the current ACL rules apply to each route and each command", async () => {
  const { statuses, tunnel, admin, json } = await start(["alice on >pw ~app:* +info +get"]);
  const alice = as("alice:pw");
  expect(await statuses(ROUTES, alice)).toEqual([200, 200, 200, 403, 403, 403, 403, 403, 200, 403]);
  expect((await json<Session>("session", alice)).refusals.hotKeys).toBe("This needs permission to run MONITOR.");
  const { call, socket } = await tunnel({}, "alice:pw");
  expect(await call("GET app:1")).toBe("$-1");
  expect([await call("GET other"), await call("SET app:1 x")]).toEqual(
    Array(2).fill(expect.stringMatching(/^-NOPERM/)),
  );
  admin.ask("ACL", "SETUSER", "alice", "-info", "-get", "+slowlog|get");
  expect(await statuses(["status", "slowCommands"], alice)).toEqual([403, 200]);
  expect(await call("GET app:1")).toMatch(/^-NOPERM/);
  admin.ask("ACL", "DELUSER", "alice");
  await once(socket, "close");
  expect(await statuses(["session"], alice)).toEqual([401]);
});

test("the session lists only the cluster actions that the user may take", async () => {
  const { admin, json } = await start(["alice on >pw ~* +info +@read"]);
  const actions = async () => (await json<Session>("session", as("alice:pw"))).actions;
  expect(await actions()).toEqual([]);
  admin.ask("ACL", "SETUSER", "alice", "+cluster|drain-node", "+cluster|rebalance");
  expect(await actions()).toEqual(["drain-node", "rebalance"]);
  admin.ask("ACL", "SETUSER", "alice", "+cluster");
  expect(await actions()).toHaveLength(7);
  // The default user has no password, so it may send no commands through a proxy.
  expect((await json<Session>("session", { "x-forwarded-for": "192.0.2.1" })).actions).toEqual([]);
});

test("a node that has not loaded the current users shows its status, but no data", async () => {
  const { statuses, tunnel } = await start([], "protected", { mapIsCurrent: false });
  expect(await statuses(["session", "status"])).toEqual([200, 200]);
  expect(await statuses(DATA_ROUTES)).toEqual(all(DATA_ROUTES, 503));
  expect((await tunnel()).refusal).toBe(503);
});

test("a closed or abused WebSocket frees its client", async () => {
  const { tunnel, connections } = await start();
  const [closed, abused] = [await tunnel(), await tunnel()];
  expect(connections.size).toBe(3);
  closed.socket.terminate();
  abused.socket.send(new Uint8Array(300_000));
  await expect.poll(() => connections.size).toBe(1);
});

test("DEBUG for local clients is refused to one behind a proxy on this host", async () => {
  const { tunnel } = await start([], "yes");
  const debug = async (headers: Headers) => (await tunnel(headers)).call("DEBUG SET-ACTIVE-EXPIRE 1");
  expect(await debug({})).toBe("+OK");
  for (const proxied of [REMOTE, { host: "db.example" }]) expect(await debug(proxied)).toContain("not allowed");
});

test("the input of a WebSocket is throttled, also if its messages are small", async () => {
  const arrived = vi.spyOn(InputThrottle.prototype, "countInput");
  onTestFinished(() => arrived.mockRestore());
  const { socket, call } = await (await start()).tunnel();
  const bytes = encodeCommand(["SET", "a", new Uint8Array(400_000)]);
  for (let at = 0; at < bytes.length; at += 1_000) socket.send(bytes.subarray(at, at + 1_000));
  expect(String((await once(socket, "message"))[0])).toBe("+OK\r\n");
  const chunks = arrived.mock.calls.map(([, length]) => length);
  expect(chunks.reduce((sum, length) => sum + length)).toBeGreaterThan(bytes.length);
  expect(Math.max(...chunks)).toBeGreaterThan(8 * 1024);
  const throttled = arrived.mock.calls[0]?.[0];
  throttled?.throttle();
  const reply = call("PING");
  expect(await Promise.race([reply, sleep(50, "no reply")])).toBe("no reply");
  throttled?.unthrottle();
  expect(await reply).toBe("+PONG");
});

test("a node that stops answers the commands in flight, and then closes its WebSockets", async () => {
  const { tunnel, front, node } = await start([], "protected", { manual: true });
  const [busy, idle] = [await tunnel(), await tunnel()];
  const reply = busy.call("SET a 1");
  await expect.poll(() => node.waiting.length).toBe(1);
  const closed = front.close();
  // 1005 is an orderly close without a reason. A destroyed socket gives 1006.
  expect((await once(idle.socket, "close"))[0]).toBe(1005);
  node.answerAll();
  node.iterate();
  expect(await reply).toBe("+OK");
  await closed;
});

test("a request that offers another protocol is answered as before", async () => {
  const { ask } = await start();
  const offer = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "" };
  expect(await ask("/healthz", offer)).toMatchObject({ status: 200, body: "ok\n" });
  expect(JSON.parse((await ask("/status?usage", offer)).body)).toMatchObject({ ready: true });
});

test("an offer of another protocol behind a pipelined request ends only its connection", async () => {
  const { ask, port } = await start();
  const request = "GET /healthz HTTP/1.1\r\nhost: x\r\n";
  const socket = connect(port, "127.0.0.1").resume();
  socket.write(`${request}\r\n${request}connection: upgrade\r\nupgrade: h2c\r\n\r\n`);
  await once(socket, "close");
  expect((await ask("/healthz")).status).toBe(200);
});

test("the status names the nodes that do not reply, and the plan the reason for a refusal", async () => {
  const { json } = await start([], "protected", { nodes: [{ clusterPort: 1 }, { clusterPort: 2 }] });
  const { nodes, findings } = await json<ClusterView>("status");
  expect(nodes.map(({ state }) => state)).toEqual(["ready", "unreachable"]);
  expect(findings.map(({ text }) => text)).toContain(
    `${nodes[1]?.name} does not answer: fake has no connection to it.`,
  );
  expect(await json("clients")).toMatchObject({ missing: [nodes[1]?.name], reports: [{ report: { count: 1 } }] });
  expect(await json("plan?action=drain&node=x")).toEqual({ obstacle: "no node of the cluster is called x" });
});
