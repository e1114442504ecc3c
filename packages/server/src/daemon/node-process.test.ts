import { EventEmitter } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Server } from "node:net";
import { tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, expect, test, vi } from "vitest";
import { LARGE_MEMORY_BUDGET, LEVEL_NEWEST, NODES_MAX, nodeId, SEEDS_MAX, SherdError } from "../core/base/index.ts";
import type { NodeStatus, Problem } from "../core/node/index.ts";
import { checkClusterFile, formatClusterFile } from "../planning/cluster-file.ts";
import { LEADERSHIP_TRANSFER_MS_MAX } from "./limits.ts";
import type { NodeConfig, RunningNode } from "./node-config.ts";
import { type NodeLog, openNodeLog } from "./node-log.ts";
import { checkNodeOptions, type HostProcess, type NodeMessage, type NodeOptions, runNode } from "./node-process.ts";
import { EXIT_REFUSED } from "./supervision.ts";

class Exit extends Error {}

/** A fake process that receives events and records its exit. Its `exit` returns, unless no code may run after it. */
class FakeProcess extends EventEmitter implements HostProcess {
  readonly sent: string[] = [];
  connected: boolean | undefined;
  exitThrows = false;
  #end: (code: number) => void = () => {};
  readonly ended: Promise<number> = new Promise((resolve) => {
    this.#end = resolve;
  });
  warnings: readonly string[] | undefined;
  readonly send = (message: NodeMessage): void => {
    this.sent.push(message.kind);
    if (message.kind === "ready") this.warnings = message.warnings;
  };
  exit(code: number): never {
    this.#end(code);
    if (this.exitThrows) throw new Exit(`exit ${code}`);
    return undefined as never;
  }
}

class FakeNode implements RunningNode {
  readonly calls: string[] = [];
  ready: Promise<void> = Promise.resolve();
  transferFinishes = true;
  problems: readonly Problem[] = [];
  status(): NodeStatus {
    const { problems } = this;
    return {
      id: nodeId("a".repeat(40)),
      name: "a",
      ready: true,
      mapVersion: 1,
      levels: { newest: LEVEL_NEWEST, marked: LEVEL_NEWEST, least: LEVEL_NEWEST, without: [], inForce: LEVEL_NEWEST },
      groups: [],
      peers: [],
      numbers: {},
      problems,
    };
  }
  delayStop(): Promise<void> {
    this.calls.push("delayStop");
    return Promise.resolve();
  }
  transferLeadership(): Promise<void> {
    this.calls.push("transferLeadership");
    return this.transferFinishes ? Promise.resolve() : new Promise(() => {});
  }
  readonly certificates = {};
  reloadCertificates(): Promise<void> {
    this.calls.push("reloadCertificates");
    return Promise.resolve();
  }
  close(): Promise<void> {
    this.calls.push("close");
    return Promise.resolve();
  }
}

const parent = mkdtempSync(join(tmpdir(), "sherd-node-"));
let root: string;
let host: FakeProcess;
let node: FakeNode;
let config: NodeConfig | undefined;
const startFake = (given: NodeConfig): Promise<RunningNode> => {
  config = given;
  return Promise.resolve(node);
};

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  root = mkdtempSync(join(parent, "test-"));
  host = new FakeProcess();
  node = new FakeNode();
  config = undefined;
  const file = {
    cluster: "e".repeat(40),
    shards: 5,
    replicas: 3,
    nodes: ["a", "b", "c"].map((name, at) => ({ name, host: `127.0.0.${at + 1}` })),
  };
  writeFileSync(join(root, "cluster.json"), formatClusterFile(checkClusterFile(file, "test")));
});
afterEach(() => {
  vi.useRealTimers();
});
/** A real process leaves its log file to the system when it exits. This process lives on, and must close the logs. */
const logs: NodeLog[] = [];
afterAll(async () => {
  await Promise.all(logs.map((log) => log.close()));
  rmSync(parent, { recursive: true });
});

const options = (given: Partial<NodeOptions> = {}): NodeOptions => ({
  clusterFile: join(root, "cluster.json"),
  name: "a",
  data: root,
  addresses: {},
  listenHost: undefined,
  seeds: [],
  budget: LARGE_MEMORY_BUDGET,
  logLevel: "info",
  supervised: true,
  ...given,
});

const run = (given: Partial<NodeOptions> = {}, start = startFake): Promise<void> =>
  runNode(options(given), start, host, (where) => {
    const log = openNodeLog(where);
    logs.push(log);
    return log;
  });

const log = (): string => readFileSync(join(root, "a", "logs", "node.log"), "utf8");

test("the options override a node's addresses in the file, and the other nodes become seeds", async () => {
  await run({ addresses: { host: "127.0.0.9", grpcPort: 9_000 }, seeds: ["10.0.0.7:7100"] });
  expect(config?.addresses).toMatchObject({ host: "127.0.0.9", grpcPort: 9_000, respPort: 6_379 });
  expect(config?.listenHost).toBe("127.0.0.9");
  expect(config?.seeds).toEqual(["10.0.0.7:7100", "127.0.0.2:7100", "127.0.0.3:7100"]);
  expect(config?.bootCounter).toBe(1);
  const runFile = JSON.parse(readFileSync(join(root, "a", "run.json"), "utf8"));
  expect(runFile).toMatchObject({ pid: process.pid, addresses: config?.addresses });
});

test("labels come from the file unless they are set, and the nodes of a machine divide only the default budget", async () => {
  const nodes = ["a", "b"].map((name, at) => ({ name, host: `127.0.0.${at + 1}`, machine: "m", zone: "z" }));
  writeFileSync(join(root, "cluster.json"), JSON.stringify({ cluster: "e".repeat(40), shards: 1, replicas: 1, nodes }));
  await run({ defaultBudget: { cacheMib: undefined } });
  expect(config).toMatchObject({ machine: "m", zone: "z" });
  expect(config?.budget).not.toBe(LARGE_MEMORY_BUDGET);
  expect(config?.budget.totalBytes).toBeLessThanOrEqual(totalmem() / 4);
  await run({ name: "b", machine: "n", zone: "y" });
  expect(config).toMatchObject({ machine: "n", zone: "y", budget: LARGE_MEMORY_BUDGET });
});

test.each<[string, Partial<NodeOptions>, RegExp]>([
  ["a host with a space", { addresses: { host: "a b" } }, /^--host "a b": a host name or an IP address\.$/],
  ["a host that nobody can reach", { addresses: { host: "::" } }, /^--host "::": an address that other hosts/],
  [
    "a host that is too long",
    { addresses: { host: "h".repeat(254) } },
    /^--host "h{64}\.\.\.": at most 253 characters\.$/,
  ],
  ["an address to listen on that is none", { listenHost: "eth0/1" }, /^--listen "eth0\/1": a host name/],
  ["a seed that is none", { seeds: ["10.0.0.1:7100", "ho st:7100"] }, /^--seeds "ho st": a host name/],
  [
    "too many seeds",
    { seeds: Array.from({ length: 65 }, (_, at) => `h${at}:1`) },
    /^--seeds lists 65 addresses, but the limit is 64/,
  ],
])("the error for %s names the option", (_, given, detail) => {
  try {
    checkNodeOptions(options(given));
  } catch (error) {
    expect(error).toMatchObject({ code: "SHERD_CONFIG_INVALID", detail: expect.stringMatching(detail) });
    return;
  }
  expect.unreachable("nothing was refused");
});

test("invalid options exit the node permanently before anything is written", async () => {
  await run({ addresses: { host: "a b" } });
  expect(await host.ended).toBe(EXIT_REFUSED);
  expect(config).toBeUndefined();
  expect(readdirSync(root)).toEqual(["cluster.json"]);
});

test("a node listens on all addresses on request, and uses the given seeds", async () => {
  await run({ listenHost: "::", seeds: ["[fe80::1]:7100", "other.example:7100"] });
  expect(config?.listenHost).toBe("::");
  expect(config?.seeds.slice(0, 2)).toEqual(["[fe80::1]:7100", "other.example:7100"]);
});

test("a node starts from a file with more nodes than the limit for seeds", async () => {
  const nodes = Array.from({ length: NODES_MAX }, (_, at) => ({ name: `n${at}`, host: `10.0.0.${at}` }));
  const file = { cluster: "e".repeat(40), shards: 5, replicas: 3, nodes };
  writeFileSync(join(root, "cluster.json"), formatClusterFile(checkClusterFile(file, "test")));
  await run({ name: "n7", listenHost: "127.0.0.1", seeds: ["10.0.1.1:7100"] });
  expect(config?.seeds).toHaveLength(SEEDS_MAX);
  expect(config?.seeds[0]).toBe("10.0.1.1:7100");
});

test("the launcher receives the listening, ready and heartbeat messages", async () => {
  await run();
  expect(host.sent).toEqual(["listening", "ready"]);
  vi.advanceTimersByTime(3_000);
  expect(host.sent).toEqual(["listening", "ready", "heartbeat", "heartbeat", "heartbeat"]);
});

test("SIGTERM transfers leadership, closes the node, releases the directory and exits cleanly", async () => {
  await run();
  host.emit("SIGTERM", "SIGTERM");
  expect(await host.ended).toBe(0);
  expect(node.calls).toEqual(["transferLeadership", "close"]);
  expect(readdirSync(join(root, "a", "lock"))).toEqual([]);
  expect(log()).toContain("a has stopped");
});

test("with stopWaitSeconds, a node waits before it transfers leadership", async () => {
  await run({ stopWaitMs: 1_000 });
  host.emit("SIGTERM", "SIGTERM");
  expect(await host.ended).toBe(0);
  expect(node.calls).toEqual(["delayStop", "transferLeadership", "close"]);
});

test("SIGHUP reloads the certificates with TLS, and stops the node without TLS", async () => {
  const files = { cert: "c.pem", key: "c.key", ca: "ca.pem" };
  await run({ tls: { peers: files }, supervised: false });
  expect(config?.tls).toEqual({ peers: files });
  host.emit("SIGHUP", "SIGHUP");
  expect(node.calls).toEqual(["reloadCertificates"]);
  host.emit("SIGTERM", "SIGTERM");
  expect(await host.ended).toBe(0);

  host = new FakeProcess();
  await run({ name: "b", supervised: false });
  host.emit("SIGHUP", "SIGHUP");
  expect(await host.ended).toBe(0);
});

test("a leadership transfer that does not finish times out", async () => {
  node.transferFinishes = false;
  await run();
  const before = performance.now();
  host.emit("SIGTERM", "SIGTERM");
  expect(await host.ended).toBe(0);
  expect(performance.now() - before).toBeGreaterThanOrEqual(LEADERSHIP_TRANSFER_MS_MAX - 50);
  expect(node.calls).toEqual(["transferLeadership", "close"]);
});

test.each([
  ["message", { kind: "stop" }],
  ["disconnect", undefined],
])("when all nodes stop (%s), leadership is not transferred", async (event, argument) => {
  await run();
  host.emit(event, argument);
  expect(await host.ended).toBe(0);
  expect(node.calls).toEqual(["close"]);
});

test("a node exits if its launcher died before the node listened", async () => {
  host.connected = false;
  host.exitThrows = true;
  await expect(run()).rejects.toThrow(Exit);
  expect(await host.ended).toBe(0);
  expect(config).toBeUndefined();
});

test("the launcher is warned about ignored settings, but not about transient problems", async () => {
  node.problems = [
    { kind: "setting-ignored", unready: false, text: "requirePass is not in force" },
    { kind: "node-unreachable", unready: false, text: "not connected with b" },
  ];
  await run();
  expect(host.warnings).toEqual(["requirePass is not in force"]);
});

test("a supervised node leaves Ctrl-C to the launcher", async () => {
  await run();
  host.emit("SIGINT", "SIGINT");
  host.emit("message", { kind: "stop" });
  await host.ended;
  expect(log()).not.toContain("because of SIGINT");
});

test("a status request that arrives during a restart is answered after it", async () => {
  let starts = 0;
  await run({}, (given) => {
    starts += 1;
    if (starts === 2) host.emit("message", { kind: "status", id: 1 });
    return startFake(given);
  });
  config?.restart();
  await vi.waitFor(() => expect(host.sent.filter((kind) => kind === "ready")).toHaveLength(2), 10_000);
  expect(host.sent).toContain("status");
});

test("an unhandled exception is logged and exits the process immediately", async () => {
  await run();
  host.emit("uncaughtException", new Error("a broken promise to itself"));
  expect(await host.ended).toBe(1);
  expect(log()).toContain("a broken promise to itself");
  expect(node.calls).toEqual([]);
});

test.each([
  ["damage", new SherdError("SHERD_LOG_DAMAGED", "log/0001 at 4096."), 3],
  ["a port that is not free yet", new SherdError("SHERD_ADDRESS_IN_USE", "127.0.0.1:6379."), 1],
  ["a bug", new Error("undefined is not a function"), 1],
])("after a start fails with %s, the exit code says whether to retry", async (_, error, code) => {
  await run({}, () => Promise.reject(error));
  expect(await host.ended).toBe(code);
  expect(log()).toContain(error.message);
});

/** Makes the next attempt to listen fail, as it does on a host in that state. */
const failListening = (code: string) =>
  vi.spyOn(Server.prototype, "listen").mockImplementationOnce(function (this: Server) {
    this.emit("error", Object.assign(new Error(code), { code }));
    return this;
  });

test.each(["EADDRNOTAVAIL", "ENOTFOUND", "EAI_AGAIN"])("%s allows a restart, and counts no boot", async (code) => {
  using _ = failListening(code);
  await run();
  expect(config).toBeUndefined();
  expect(await host.ended).toBe(1);
  expect(existsSync(join(root, options({}).name))).toBe(false);
});

test("without IPv6, listening on all addresses uses IPv4", async () => {
  using _ = failListening("EAFNOSUPPORT");
  await run({ listenHost: "::" });
  expect(config?.listenHost).toBe("0.0.0.0");
});

test("a rejection before the log is open exits with EXIT_REFUSED", async () => {
  await run({ name: "z" });
  expect(await host.ended).toBe(3);
  expect(existsSync(join(root, "z"))).toBe(false);
});

test("the log is appended to at the next start", async () => {
  await run();
  host.emit("message", { kind: "stop" });
  await host.ended;
  const first = log();
  host = new FakeProcess();
  await run();
  host.emit("message", { kind: "stop" });
  await host.ended;
  expect(config?.bootCounter).toBe(2);
  expect(log().startsWith(first)).toBe(true);
  expect(log().length).toBeGreaterThan(first.length);
});
