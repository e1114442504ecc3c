import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import {
  type ClusterFileNode,
  checkClusterFile,
  DEFAULT_PORTS,
  formatClusterFile,
  portsFrom,
  readClusterFile,
} from "../../planning/cluster-file.ts";
import { bundle } from "../../platform/disk/testing/bundle.ts";
import { bootstrapEvidence } from "../earlier-bootstrap.ts";
import { HostAgent } from "./host-agent.ts";
import { HostedNode } from "./hosted-node.ts";
import type { NodeReport, NodeState } from "./protocol.ts";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

/** The agent checks that the ports are free, so they are below those that `freePorts` gives to other tests. */
const PORT_SHIFT = 4_000;
const file = checkClusterFile(
  {
    cluster: "d".repeat(40),
    shards: 1,
    replicas: 1,
    nodes: [1, 2].map((n) => ({ name: `n${n}`, host: "127.0.0.1", ...portsFrom(DEFAULT_PORTS, PORT_SHIFT + n) })),
  },
  "the test's cluster",
);
const n1 = { location: "demo", name: "n1" };

let built: string;
let program: string;
let storage: string;
let said: string[];
/** The join tokens that the nodes were started with. */
let tokens: (string | undefined)[];
let machine: HostAgent;
beforeAll(async () => {
  built = mkdtempSync(join(tmpdir(), "sherd-fake-node-"));
  program = await bundle(new URL("./testing/fake-node.ts", import.meta.url), built);
});
afterAll(() => rmSync(built, { recursive: true }));

const open = (missedPollsMax = 60): Promise<HostAgent> =>
  HostAgent.open({
    storage,
    nodeCommand: [process.execPath, program],
    environment: (_, token) => {
      tokens.push(token);
      return process.env;
    },
    checkSettings: async () => {},
    print: (line) => said.push(line),
    limits: { missedPollsMax, missedPollsStartingMax: 120 },
  });

beforeEach(async () => {
  storage = mkdtempSync(join(tmpdir(), "sherd-machine-"));
  said = [];
  tokens = [];
  machine = await open();
  await machine.add({ location: "demo", file, nodes: ["n1"] });
});
afterEach(async () => {
  for (const { location, nodes } of (await machine.list()).clusters) {
    for (const { name } of nodes) await machine.kill({ location, name });
  }
  await machine.close();
  rmSync(storage, { recursive: true });
});

const behave = (behaviour: string): void => writeFileSync(join(storage, "demo", "data", "behaviour"), behaviour);
const report = async (): Promise<NodeReport> => (await machine.list()).clusters[0]?.nodes[0] as NodeReport;
const becomes = async (state: NodeState): Promise<NodeReport> => {
  await expect.poll(async () => (await report()).state, { timeout: 60_000, interval: 20 }).toBe(state);
  return report();
};

test("a node is restarted after a crash, but not after stop or kill", async () => {
  expect(await report()).toMatchObject({ state: "stopped", begun: false });
  await machine.start(n1);
  const { pid } = await becomes("ready");
  process.kill(pid as number, "SIGKILL");
  await expect
    .poll(async () => (await report()).pid !== pid && (await report()).state, { timeout: 60_000 })
    .toBe("ready");
  expect(said).toContain("demo/n1 was killed by SIGKILL; restarting it now");
  expect(await machine.stop(n1)).toMatchObject({ state: "stopped", pid: undefined });
  await machine.start(n1);
  await becomes("ready");
  expect(await machine.kill(n1)).toMatchObject({ state: "stopped", begun: true });
  expect((await machine.logs(n1)).text).toBe("the fake log\n");
});

test("only the creation permits the nodes to form their cluster, also in a location of an older agent", async () => {
  const [clusterFile, data] = [join(storage, "demo", "cluster.json"), join(storage, "demo", "data")];
  const refusal = (): string | undefined => bootstrapEvidence(readClusterFile(clusterFile), { data });
  expect(refusal()).toBeUndefined();
  rmSync(data, { recursive: true });
  expect(refusal()).toContain("has no permit");
  await machine.close();
  writeFileSync(clusterFile, formatClusterFile(file));
  machine = await open();
  expect(await machine.add({ location: "demo", file, nodes: ["n1"] })).toEqual({ made: false });
  expect(refusal()).toContain("has no permit");
});

test("the next agent adopts a running process, detects that it hangs, stops it, and notices its exit", async () => {
  await machine.start(n1);
  const { pid } = await becomes("ready");
  await machine.close();
  machine = await open();
  await machine.startDesired();
  expect(await becomes("ready")).toMatchObject({ pid });

  process.kill(pid as number, "SIGSTOP");
  await becomes("hangs");
  await machine.kill(n1);
  await machine.start(n1);
  const second = (await becomes("ready")).pid as number;
  await machine.close();
  machine = await open();
  await machine.startDesired();
  process.kill(second, "SIGKILL");
  await expect
    .poll(async () => (await report()).pid !== second && (await report()).state, { timeout: 60_000 })
    .toBe("ready");
});

test("a hung node is killed after a timeout and restarted", async () => {
  await machine.close();
  machine = await open(3);
  await machine.start(n1);
  const { pid } = await becomes("ready");
  process.kill(pid as number, "SIGSTOP");
  await expect
    .poll(async () => (await report()).pid !== pid && (await report()).state, { timeout: 60_000 })
    .toBe("ready");
  expect(said).toContain("demo/n1 has not responded for 3 s; killing it");
});

test("status requests do not shorten the timeout for a hung node", async () => {
  const data = join(storage, "demo", "data");
  const node = new HostedNode({
    label: "alone",
    node: () => ({ ...(file.nodes[0] as ClusterFileNode), name: "alone" }),
    directory: join(data, "alone"),
    output: join(storage, "alone.err"),
    command: () => [process.execPath, program, "--name", "alone", "--data", data],
    environment: () => process.env,
    print: (line) => said.push(line),
    limits: { missedPollsMax: 2, missedPollsStartingMax: 2 },
  });
  onTestFinished(() => node.kill());
  await node.start();
  await expect.poll(() => node.refresh().then(() => node.report().state), { timeout: 60_000 }).toBe("ready");
  process.kill(node.report().pid as number, "SIGSTOP");
  for (let asked = 0; asked < 5; asked += 1) await node.refresh();
  expect(said).toEqual([]);
  for (let looked = 0; looked < 3; looked += 1) await node.watch();
  expect(said).toEqual(["alone has not responded for 2 s; killing it"]);
});

test("the desired state survives the agent: a stopped node stays stopped, and one that was shut down restarts", async () => {
  await machine.start(n1);
  await becomes("ready");
  expect(await machine.stopAll()).toBe(1);
  await machine.close();
  machine = await open();
  await machine.startDesired();
  await becomes("ready");
  await machine.stop(n1);
  await machine.close();
  machine = await open();
  await machine.startDesired();
  expect(await report()).toMatchObject({ state: "stopped" });
});

test("stopping all nodes cancels the restart of a node that has no process at that moment", async () => {
  behave("crash");
  await machine.start(n1);
  await expect.poll(() => said.at(-1), { timeout: 60_000, interval: 5 }).toContain("restarting it in");
  await machine.stopAll();
  expect(await report()).toMatchObject({ state: "stopped" });
});

test("a node that was removed from its cluster is reported as removed, not as a failure", async () => {
  behave("removed");
  await machine.start(n1);
  expect(await becomes("refused")).toMatchObject({ removed: true });
  expect(said.at(-1)).toBe("demo/n1 was removed from the cluster and stays stopped");
});

test("a node that refuses to start stays down, a crashing node is restarted, and both report the cause", async () => {
  behave("refuse");
  await machine.start(n1);
  expect(await becomes("refused")).toMatchObject({ problem: "exited with code 3: the fake log is damaged" });
  expect(said.slice(-2)).toEqual([
    "demo/n1 exited with code 3: the fake log is damaged",
    "demo/n1 will not be restarted until the problem is fixed",
  ]);
  behave("crash");
  await machine.start(n1);
  await expect.poll(async () => (await report()).failures, { timeout: 60_000 }).toBeGreaterThan(2);
  expect(await report()).toMatchObject({ problem: "exited with code 1" });
  behave("serve");
  await becomes("ready");
});

test("adding the same cluster again is a no-op, and another cluster or an existing file is rejected", async () => {
  expect(await machine.add({ location: "demo", file, nodes: ["n1"] })).toEqual({ made: false });
  await expect(machine.add({ location: "demo", file, nodes: ["n2"] })).rejects.toThrow("SHERD_LOCATION_TAKEN");
  await expect(machine.add({ location: "lock", file, nodes: ["n2"] })).rejects.toThrow("SHERD_LOCATION_TAKEN");
  await expect(machine.add({ location: "other", file, nodes: ["n3"] })).rejects.toThrow("SHERD_MACHINE_REFUSED");
  expect((await machine.list()).clusters).toHaveLength(1);
});

test("a running node is not removed, and data is deleted only on an explicit request", async () => {
  await machine.start(n1);
  await becomes("ready");
  await expect(machine.remove({ location: "demo", data: true })).rejects.toThrow("demo/n1 is ready");
  await machine.stop(n1);
  await expect(machine.remove({ location: "demo", data: false })).rejects.toThrow("demo/n1 holds data");
  expect(existsSync(join(storage, "demo", "data", "n1"))).toBe(true);
  await machine.remove({ location: "demo", data: true });
  expect(readdirSync(storage)).toEqual(["lock"]);
  await expect(machine.start(n1)).rejects.toThrow("SHERD_MACHINE_NO_NODE");
});

test("a joining node gets its join options at every start, and can be removed separately", async () => {
  const node = { ...(file.nodes[1] as ClusterFileNode), name: "n9" };
  const joining = { join: "127.0.0.1:7100", token: "secret" };
  const n9 = { location: "demo", name: "n9" };
  expect(await machine.join({ location: "demo", node, joining })).toEqual({ made: true });
  await machine.close();
  machine = await open();
  expect(await machine.join({ location: "demo", node, joining })).toEqual({ made: false });
  await expect(machine.join({ location: "demo", node: { ...node, respPort: 1 }, joining })).rejects.toThrow(
    "n9 already exists",
  );
  await machine.start(n9);
  await expect.poll(async () => (await machine.list()).clusters[0]?.nodes[1]?.state, { timeout: 60_000 }).toBe("ready");
  const told = JSON.parse(readFileSync(join(storage, "demo", "data", "n9", "told.json"), "utf8")) as object;
  expect(told).toMatchObject({ join: joining.join, host: node.host, "peer-port": `${node.peerPort}` });
  expect(tokens).toContain("secret");
  await machine.stop(n9);
  await machine.remove({ ...n9, data: true });
  expect(existsSync(join(storage, "demo", "data", "n9"))).toBe(false);
  expect((await machine.list()).clusters[0]?.nodes.map(({ name }) => name)).toEqual(["n1"]);
});

test("readdress updates the hosts of stopped nodes and the addresses of their peers", async () => {
  const node = { host: "127.0.0.1", ...portsFrom(DEFAULT_PORTS, PORT_SHIFT + 9), name: "n9" };
  await machine.join({ location: "demo", node, joining: { join: "127.0.0.1:7100" } });
  const nodes = [...file.nodes, node].map((one) => ({ ...one, host: "127.0.0.7" }));
  await machine.start(n1);
  await becomes("ready");
  await expect(machine.readdress({ location: "demo", nodes })).rejects.toThrow("demo/n1 is running");
  await machine.stop(n1);
  await machine.readdress({ location: "demo", nodes });
  await machine.start({ location: "demo", name: "n9" });
  await expect.poll(async () => (await machine.list()).clusters[0]?.nodes[1]?.state, { timeout: 60_000 }).toBe("ready");
  const told = JSON.parse(readFileSync(join(storage, "demo", "data", "n9", "told.json"), "utf8")) as object;
  // The node is pointed at n2, which another agent runs, and not at n1 beside it.
  expect(told).toMatchObject({ host: "127.0.0.7", join: `127.0.0.7:${file.nodes[1]?.peerPort}` });
  await machine.close();
  machine = await open();
  const [cluster] = (await machine.list()).clusters;
  expect(cluster?.file?.nodes.map(({ host }) => host)).toEqual(["127.0.0.7", "127.0.0.7"]);
  expect(cluster?.nodes.map(({ addresses }) => addresses.host)).toEqual(["127.0.0.7", "127.0.0.7"]);
});

test("a second agent on the same directory is rejected", async () => {
  await expect(open()).rejects.toThrow("SHERD_DATA_IN_USE");
});

test("the standard error of a running node is cut down to its last lines", async () => {
  await machine.start(n1);
  await becomes("ready");
  const output = join(storage, "demo", "n1.err");
  appendFileSync(output, `${"a warning\n".repeat(1_100_000)}the last one\n`);
  await expect.poll(() => statSync(output).size, { timeout: 15_000 }).toBeLessThan(100_000);
  expect(readFileSync(output, "utf8")).toMatch(/^(a warning\n)+the last one\n$/);
});
