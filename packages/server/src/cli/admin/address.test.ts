import { once } from "node:events";
import { connect } from "node:net";
import { Worker } from "node:worker_threads";
import { Command } from "commander";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { FakeServer, OK } from "../../../../client/src/testing/fake-server.ts";
import { ACCESS_VARIABLES, URL_VARIABLE } from "../../daemon/client-variables.ts";
import { resolveSettings } from "../../daemon/settings/index.ts";
import { TestAuthority } from "../../platform/tls/testing/authority.ts";
import { register } from "../kv.ts";
import { addTlsOptions } from "../options/tls-options.ts";
import { checkUnusedOptions } from "../options/unused-options.ts";
import { runCli } from "../testing/run-cli.ts";
import { resolveCluster, resolveSide } from "./address.ts";
import { Seed } from "./seed.ts";

afterEach(() => vi.unstubAllEnvs());

async function serve(handler: Parameters<typeof FakeServer.start>[0] = () => OK): Promise<FakeServer> {
  const server = await FakeServer.start(handler);
  onTestFinished(() => server.stop());
  return server;
}

const listOf = (...servers: FakeServer[]): string => servers.map(({ port }) => `127.0.0.1:${port}`).join();
const put = (...args: string[]) => runCli(register, ["put", "k", "v", ...args]);

test("the default port of --host depends on the protocol", async () => {
  expect(await resolveCluster({ host: "h" }, "reads").target()).toMatchObject({ port: 6379 });
  expect(await resolveCluster({ host: "h", protocol: "grpc" }, "reads").target()).toMatchObject({ port: 7000 });
  expect(await resolveCluster({ port: 5, protocol: "grpc" }, "reads").target()).toMatchObject({ port: 5 });
});

test.each([{ host: "other" }, { port: 1 }, { httpPort: 1 }, { url: "other" }])(
  "%o replaces all of SHERD_URL",
  async (flags) => {
    vi.stubEnv("SHERD_URL", "sherds://me:secret@prod/3");
    const { host, port: _, ...rest } = await resolveCluster(flags, "reads").resp();
    expect(host).not.toBe("prod");
    expect(rest).toEqual({});
  },
);

test("a password comes from the flag, then from the URL, and then from the variable", () => {
  vi.stubEnv("SHERD_PASSWORD", "variable");
  const given = [{ url: "redis://:url@h", password: "flag" }, { url: "redis://:url@h" }, { url: "h" }];
  expect(given.map((flags) => resolveCluster(flags, "reads").credentials?.password)).toEqual([
    "flag",
    "url",
    "variable",
  ]);
  expect(resolveSide({ from: "a", to: "b" }, "from").credentials).toBeUndefined();
});

test("a command names the cluster that SHERD_URL has chosen if it changes it", async () => {
  const server = await serve(([name]) => (name === "GET" ? "$-1\r\n" : OK));
  vi.stubEnv("SHERD_URL", `redis://me:secret@${listOf(server)}/3`);
  expect(await put()).toEqual({ code: 0, out: "", err: `Using the cluster at ${listOf(server)}/3, from SHERD_URL.\n` });
  expect(server.commands.slice(-3)).toEqual(["AUTH me secret", "SELECT 3", "SET k v"]);
  expect(await runCli(register, ["get", "k"])).toEqual({ code: 1, out: "", err: "" });
  expect(await put("--url", listOf(server))).toEqual({ code: 0, out: "", err: "" });
  expect((await put("--help")).out).toMatch(/^(?!.*secret).*SHERD_URL/s);
  expect((await put("--url", listOf(server), "--port", `${server.port}`)).err).toContain("cannot be used with");
});

test("a node that is loading is skipped, but a write without a reply is not sent again", async () => {
  const loading = await serve(() => "-LOADING not yet\r\n");
  const dying = await serve(([name], connection) => {
    if (name !== "SET") return OK;
    connection.close();
    return undefined;
  });
  const spare = await serve();
  expect(await put("--url", listOf(loading, dying, spare))).toMatchObject({ code: 2 });
  expect(dying.commands.filter((command) => command.startsWith("SET"))).toHaveLength(1);
  expect(spare.commands).toEqual([]);
});

/** Returns a port that ignores new connections, as a dead host does, because its queue is full and nothing accepts. */
async function silentPort(): Promise<number> {
  const program = `const server = require("node:net").createServer().listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
    require("node:worker_threads").parentPort.postMessage(server.address().port);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });`;
  const worker = new Worker(program, { eval: true, execArgv: [] });
  const [port] = (await once(worker, "message")) as [number];
  const queued = [connect(port, "127.0.0.1"), connect(port, "127.0.0.1")];
  onTestFinished(async () => {
    for (const socket of queued) socket.destroy();
    await worker.terminate();
  });
  await Promise.all(queued.map((socket) => once(socket, "connect")));
  return port;
}

test.runIf(process.platform === "linux")("a host that is gone is not asked while another one listens", async () => {
  const [dead, live] = [await silentPort(), await serve()];
  const asked = vi.spyOn(Seed.prototype, "resp");
  onTestFinished(() => asked.mockRestore());
  expect(await put("--url", `127.0.0.1:${dead},${listOf(live)}`)).toMatchObject({ code: 0 });
  expect(asked.mock.contexts.map((seed) => (seed as Seed).address.port)).toEqual([live.port]);
});

test("a refused password goes to no second node, and is not shown even if the server repeats it", async () => {
  const first = await serve(() => "-ERR unknown command 'AUTH', with args beginning with: 'default' 'secret'\r\n");
  const second = await serve();
  expect((await put("--url", `redis://:secret@${listOf(first, second)}`)).err).toMatch(
    /^SHERD_NOT_ADMITTED(?!.*secret)/s,
  );
  expect(second.commands).toEqual([]);
});

test("certificate variables turn TLS on, unless a flag replaces them", async () => {
  const [one, other] = [await TestAuthority.create(), await TestAuthority.create()];
  vi.stubEnv("SHERD_CLIENT_CA", `${one.ca}\r`);
  expect(resolveCluster({}, "reads").tls?.ca?.toString().trim()).toBe(one.text.trim());
  expect(resolveCluster({ ca: other.ca }, "reads").tls?.ca?.toString().trim()).toBe(other.text.trim());
  expect(resolveSide({ from: "a", to: "b" }, "to").tls).toBeUndefined();
  expect(await put("--url", listOf(await serve()), "--no-tls")).toMatchObject({ code: 0 });
  expect(() => resolveCluster({ url: "sherds://h", tls: false }, "reads")).toThrow("--no-tls cannot");
});

test("--tls-ca also works below a command that has this option itself", () => {
  const parent = new Command().option("--tls-ca <file>");
  const child = addTlsOptions(parent.command("list")).action(() => {});
  checkUnusedOptions(parent).parse(["list", "--tls-ca", "ca.pem", "--tls-key", "a.key"], { from: "user" });
  expect(child.opts()).toMatchObject({ ca: "ca.pem", key: "a.key" });
});

test.each(["node", "start", "machine"] as const)("sherd %s ignores the variables of clients", (command) => {
  const names = [URL_VARIABLE, ...Object.values(ACCESS_VARIABLES).flatMap((variables) => Object.values(variables))];
  const environment = Object.fromEntries(names.map((name) => [name, "text"]));
  expect(resolveSettings({ command, flags: {}, environment })).toEqual(
    resolveSettings({ command, flags: {}, environment: {} }),
  );
});

test("an empty --host is refused, because an unset variable must not select the local cluster", async () => {
  const server = await serve();
  expect(await put("--host", "", "--port", `${server.port}`)).toMatchObject({
    code: 2,
    err: expect.stringContaining("--host is empty"),
  });
});
