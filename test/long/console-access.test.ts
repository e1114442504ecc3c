/** The console obeys ACL rules, works over TLS, and refuses other web pages (needs Debian's `chromium`). */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage, request } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { sendHttpRequest } from "../../packages/server/src/daemon/http-request.ts";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { checkLayout, expectText } from "../harness/browser.ts";
import { TestCluster } from "../harness/cluster.ts";
import { blankPage, card, confirm, enter, go, open, openUrl, press, useBrowser } from "../harness/console.ts";
import { flagsOf } from "../harness/tls-cluster.ts";
import { ADMIN, dial, startWithUsers } from "../harness/users.ts";

useBrowser();

test("another web page can neither read the console nor open its WebSocket", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const server = createServer((_, response) => response.end("another page")).listen(0, "127.0.0.1");
  await once(server, "listening");
  const page = await blankPage();
  onTestFinished(async () => {
    await page.close();
    server.close();
  });
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
  const api = `//127.0.0.1:${cluster.firstNode.httpPort}/console/api`;
  expect(await page.evaluate(`fetch("${api}/status").then(() => "read", () => "refused")`)).toBe("refused");
  const socket = `Object.assign(new WebSocket("ws:${api}/resp", "resp"), { onopen: () => done("open"), onerror: () => done("refused") })`;
  expect(await page.evaluate(`new Promise((done) => ${socket})`)).toBe("refused");
});

test("users sign in, get what their rules allow, and an administrator drains, fills and removes a node", async () => {
  const cluster = await startWithUsers(4);
  const admin = await dial(cluster, "node-1", ADMIN);
  await admin.call(["ACL", "SETUSER", "reader", "on", ">pä:ss", "~public:*", "+@read", "+info"]);
  await admin.call(["MSET", "public:a", "visible", "secret:b", "hidden"]);
  const page = await open(cluster, "data");
  const signIn = async (user: string, password: string): Promise<void> => {
    await page.getByLabel("User").fill(user);
    await enter(page, "Password", password);
  };
  await signIn("reader", "wrong");
  await expectText(page.getByRole("alert"), "is wrong");
  await checkLayout(page, "sign-in");
  await signIn("reader", "pä:ss");
  await page.getByRole("link", { name: /secret:b\s*no access/ }).click();
  await expectText(card(page, "Value"), "NOPERM");
  await page.getByRole("link", { name: /public:a/ }).click();
  await expectText(card(page, "Value"), "visible");
  const offered = () =>
    expect.poll(() => page.getByRole("button", { name: /^(Edit|Delete|Set TTL|New key)/ }).allInnerTexts(), {
      timeout: 30_000,
    });
  await offered().toEqual([]);
  await expectText(card(page, "Value"), "your user may not run WATCH, MULTI, EXEC, SET, EXPIRE, UNLINK on this key");
  await expectText(card(page, "Keys"), "your user may not create keys");
  await checkLayout(page, "data-read-only");
  for (const [rules, buttons] of [
    ["+@write", []],
    ["+@transaction", ["New key", "Set TTL", "Delete key", "Edit"]],
    ["resetkeys %R~public:* ~own:*", ["New key"]],
  ] as const) {
    await admin.call(["ACL", "SETUSER", "reader", ...rules.split(" ")]);
    await press(page, "Refresh");
    await offered().toEqual(buttons);
  }
  await go(page, "Cluster");
  await expectText(card(page, "Nodes"), "node-4");
  expect(await page.getByRole("button", { name: /^(Drain|Remove|Rebalance|Reshard)/ }).count()).toBe(0);
  await expectText(card(page, "Nodes"), "Actions are hidden, because your user may not");
  await checkLayout(page, "cluster-read-only");
  await go(page, "Activity");
  await expectText(card(page, "Hot keys"), "This needs permission to run MONITOR.");
  await go(page, "Events");
  await expectText(page.locator("main"), "This needs permission to run SHERD.EVENTS.");
  expect(await page.evaluate("[localStorage.length, sessionStorage.length, document.cookie]")).toEqual([0, 0, ""]);
  await admin.call(["ACL", "DELUSER", "reader"]);
  await signIn(ADMIN.username, ADMIN.password);
  await go(page, "Cluster");
  await press(page, "Drain node-4");
  await expectText(page.getByRole("dialog"), /node-4 hands over \d replicas/);
  await checkLayout(page, "drain");
  await confirm(page, "Drain");
  const nodes = () => expect.poll(() => card(page, "Nodes").innerText(), { timeout: 120_000 });
  await nodes().toMatch(/node-4\s+ready\s+drained/);
  await press(page, "Fill node-4");
  await confirm(page, "Fill");
  // The two numbers count the groups that the node leads and its replicas.
  await nodes().toMatch(/node-4\s+ready\s+[\d.:]+\s+\S+ \(assumed\)\s+\d\s+[1-9]/);
  await press(page, "Remove node-4");
  await expectText(page.getByRole("dialog"), "leaves the cluster for good");
  await confirm(page, "Remove");
  await nodes().not.toContain("node-4");
  await go(page, "Events");
  await expectText(card(page, "Events"), /node-4 has left.*CLUSTER REMOVE-NODE \S+\s+done\s+admin/s);
  await checkLayout(page, "events-members");
});

test("a user without INFO learns how to get it, and then sees the nodes' versions", async () => {
  const cluster = await startWithUsers(3);
  const admin = await dial(cluster, "node-1", ADMIN);
  await admin.call(["ACL", "SETUSER", "<b>app", "on", ">secret", "~*", "+@read"]);
  await admin.call(["SET", "greeting", "hello"]);
  const page = await open(cluster);
  const signIn = async (): Promise<void> => {
    await page.getByLabel("User").fill("<b>app");
    await enter(page, "Password", "secret");
  };
  await signIn();
  await expectText(page.locator("main"), "ACL SETUSER <b>app +info");
  await checkLayout(page, "no-info");
  await go(page, "browse keys");
  await page.getByRole("link", { name: /^greeting/ }).waitFor();
  await go(page, "Cluster");
  await expectText(page.locator("main"), "need permission to run INFO");
  await admin.call(["ACL", "SETUSER", "<b>app", "+info"]);
  await press(page, "Sign out");
  await signIn();
  await expectText(card(page, "Nodes"), /Version[^]*\s\d+\.\d+\.\d+\s*$/);
});

test("the console works over TLS, where a client certificate counts like a password", async () => {
  const authority = await TestAuthority.create();
  const [own, client] = [await authority.issue("node-1"), await authority.issue("client", { usage: "client" })];
  const args = (): string[] => [...flagsOf(own), "--tls-client-auth", "optional"];
  const { host, httpPort: port } = (await TestCluster.start({ nodes: 1, shards: 1, args })).firstNode;
  const page = await openUrl(`https://${host}:${port}/#/commands`);
  await enter(page, "Command", "ping");
  await expectText(page.getByRole("log"), "PONG");
  const remote = { host, port, path: "/console/api/clients", headers: { "x-forwarded-for": "192.0.2.1" } };
  const statusWith = async (files: object): Promise<number> => {
    const tls = { ca: authority.text, ...files };
    return (await sendHttpRequest({ ...remote, tls, timeoutMs: 10_000, replyBytesMax: 100_000 })).status;
  };
  expect(await statusWith({})).toBe(403);
  expect(await statusWith({ cert: readFileSync(client.cert), key: readFileSync(client.key) })).toBe(200);
});

/** Starts an HTTP proxy that ends TLS and does what the manual asks for. Returns its port. */
async function startHttpProxy(port: number): Promise<number> {
  const files = await (await TestAuthority.create()).issue("proxy");
  const headersOf = ({ headers }: IncomingMessage) => ({ ...headers, "x-forwarded-for": "192.0.2.1" });
  const server = createTlsServer({ cert: readFileSync(files.cert), key: readFileSync(files.key) }, (from, to) => {
    const options = { host: "127.0.0.1", port, path: from.url, method: from.method, headers: headersOf(from) };
    const forwarded = request(options, (reply) => reply.pipe(to.writeHead(reply.statusCode ?? 502, reply.headers)));
    from.pipe(forwarded).on("error", (error) => to.destroy(error));
  });
  server.on("upgrade", (from: IncomingMessage, socket) => {
    const node = connect(port, "127.0.0.1");
    const lines = Object.entries(headersOf(from)).map(([name, value]) => `${name}: ${String(value)}\r\n`);
    node.write(`GET ${from.url} HTTP/1.1\r\n${lines.join("")}\r\n`);
    pipeline(socket, node, socket, () => node.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test("behind an HTTP proxy that ends TLS, a visitor needs a password, and can then edit keys", async () => {
  // Chromium resolves every name below `localhost` to the loopback address.
  const args = (): string[] => ["--console-hosts", "sherd.localhost"];
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, args });
  const client = await dial(cluster, "node-1");
  await client.call("ACL SETUSER editor on >secret ~* +@read +@write +@transaction +info".split(" "));
  await client.call(["SET", "greeting", "hello"]);
  const page = await openUrl(`https://sherd.localhost:${await startHttpProxy(cluster.firstNode.httpPort)}/#/cluster`);
  await expectText(card(page, "Nodes"), /a user without a password sees only[^]*node-1/);
  await press(page, "Sign in");
  await page.getByLabel("User").fill("editor");
  await enter(page, "Password", "secret");
  await go(page, "Data");
  await page.getByRole("link", { name: /^greeting/ }).click();
  await press(page, "Edit");
  await confirm(page, "Save", { Value: "through the proxy" });
  await expectText(card(page, "Value").locator("pre"), "through the proxy");
});
