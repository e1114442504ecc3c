import { expect, test, vi } from "vitest";
import type { AgentAddress } from "../../daemon/agent/index.ts";
import { DEFAULT_PORTS } from "../../planning/cluster-file.ts";
import { FakeAgents } from "../testing/fake-agents.ts";
import { ClusterCreation } from "./create-cluster.ts";
import { type GrowRequest, grow, type Member } from "./grow-cluster.ts";

const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"];

const member = (name: string, host: string, state: Member["state"], leaving?: Member["leaving"]): Member => ({
  name,
  addresses: { host, ...DEFAULT_PORTS, respPort: 6400 },
  state,
  leaving,
});

/** Creates five hosts, and a cluster on the first three that also has a node on an unlisted host. */
async function three(...further: Member[]): Promise<{ fakes: FakeAgents; growing: GrowRequest }> {
  const fakes = new FakeAgents(HOSTS);
  const machines = fakes.machines.slice(0, 3);
  await (await ClusterCreation.plan(fakes.request, fakes.creationRequest({ machines }))).create(() => false);
  const members = [...[1, 2, 3, 7].map((n) => member(`node-${n}`, `10.0.0.${n}`, "ready")), ...further];
  const cluster: GrowRequest["cluster"] = async ({ report: { addresses } }) => ({
    members,
    joining: { join: `${addresses.host}:${addresses.peerPort}`, token: "secret" },
  });
  return { fakes, growing: { machines: fakes.machines, location: "demo", cluster, warn: vi.fn() } };
}

test("each host without a node gets one with a new name, and a second run changes nothing", async () => {
  const { fakes, growing } = await three();
  const added = await grow(fakes.request, growing);
  expect(added.map(({ machine, report }) => [machine.host, report.name, report.addresses.respPort])).toEqual([
    ["10.0.0.4", "node-8", 6379],
    ["10.0.0.5", "node-9", 6379],
  ]);
  expect(fakes.states()).toEqual(["ready", "ready", "ready", "ready", "ready"]);
  expect(await grow(fakes.request, growing)).toEqual([]);
});

test("a node that an interrupted attempt created is started by the next attempt", async () => {
  const { fakes, growing } = await three();
  fakes.started = { state: "refused", problem: "no token" };
  await expect(grow(fakes.request, growing)).rejects.toThrow("has refused to start: no token");
  fakes.started = { state: "ready", begun: true };
  expect((await grow(fakes.request, growing)).map(({ report }) => report.name)).toEqual(["node-8", "node-9"]);
  expect(fakes.states()).toEqual(["ready", "ready", "ready", "ready", "ready"]);
});

test("growing fails if no listed host has a node of the cluster", async () => {
  const { fakes, growing } = await three();
  const machines = [fakes.machines[3] as AgentAddress];
  await expect(grow(fakes.request, { ...growing, machines })).rejects.toThrow("SHERD_MACHINE_NO_NODE");
});

test("a host at the address of a node that is being replaced gets that node's name and ports", async () => {
  const { fakes, growing } = await three(
    member("node-4 (replaced)", "10.0.0.4", "unreachable", "replacing"),
    member("node-4", "10.0.0.4", "unreachable", "replacing"),
    member("node-5", "10.0.0.5", "unreachable"),
  );
  const added = await grow(fakes.request, growing);
  expect(added.map(({ machine, report }) => [machine.host, report.name, report.addresses.respPort])).toEqual([
    ["10.0.0.4", "node-4", 6400],
    ["10.0.0.5", "node-8", 6379],
  ]);
  expect(growing.warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("sherd cluster remove node-5"));
});

test("existing and new hosts are filled up, and an interrupted attempt's names are not used again", async () => {
  const { fakes, growing } = await three();
  const wanted = { ...growing, machines: fakes.machines.slice(2, 4), nodesPerHost: 3, zones: ["x", "y"] };
  fakes.refusing = "node-10";
  await expect(grow(fakes.request, wanted)).rejects.toThrow("taken");
  fakes.refusing = undefined;
  expect(await grow(fakes.request, wanted)).toHaveLength(5);
  expect(fakes.joined.map(({ name, host, respPort, zone }) => `${name} ${host}:${respPort} ${zone}`)).toEqual([
    "node-8 10.0.0.3:6380 x",
    "node-9 10.0.0.3:6381 x",
    "node-10 10.0.0.4:6379 y",
    "node-11 10.0.0.4:6380 y",
    "node-12 10.0.0.4:6381 y",
  ]);
  expect(await grow(fakes.request, wanted)).toEqual([]);
});

test("a replaced host gets all its nodes and its zone back, also after an interruption", async () => {
  const lost = ["node-4", "node-5", "node-6"].map((name) => ({
    ...member(name, "10.0.0.4", "unreachable", "replacing"),
    zone: "x",
  }));
  const { fakes, growing } = await three(...lost);
  const wanted = { ...growing, machines: fakes.machines.slice(0, 4) };
  fakes.refusing = "node-6";
  await expect(grow(fakes.request, wanted)).rejects.toThrow("taken");
  fakes.refusing = undefined;
  await grow(fakes.request, wanted);
  expect(fakes.joined).toMatchObject(lost.map(({ name, zone }) => ({ name, zone })));
});

test("no host gets nodes beyond the limit", async () => {
  const { fakes, growing } = await three();
  await expect(grow(fakes.request, { ...growing, nodesPerHost: 60 })).rejects.toThrow("the limit is 256");
  expect(fakes.joined).toEqual([]);
});

test.for([3, 4])("a zone for a host that gets no node is not dropped silently (%i hosts)", async (count) => {
  const { fakes, growing } = await three();
  const machines = fakes.machines.slice(0, count);
  await grow(fakes.request, { ...growing, machines, zones: machines.map(() => "x") });
  expect(growing.warn).toHaveBeenCalledWith(expect.stringContaining("--zones has no effect on 10.0.0.3"));
});
