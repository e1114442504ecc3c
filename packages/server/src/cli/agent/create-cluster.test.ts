import { expect, test } from "vitest";
import { type AgentAddress, shardsStoppedBy } from "../../daemon/agent/index.ts";
import { FakeAgents } from "../testing/fake-agents.ts";
import { ClusterCreation } from "./create-cluster.ts";

const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];
const go = () => false;

test("every host gets the same file and its own node, and a second run changes nothing", async () => {
  const fakes = new FakeAgents(HOSTS);
  const creation = await ClusterCreation.plan(fakes.request, fakes.creationRequest());
  await creation.create(go);
  expect(fakes.states()).toEqual(["ready", "ready", "ready"]);
  const again = await ClusterCreation.plan(fakes.request, fakes.creationRequest());
  expect(again.file).toBe(creation.file);
  await again.create(go);
  await expect(ClusterCreation.plan(fakes.request, fakes.creationRequest({ shards: 6 }))).rejects.toThrow(
    "SHERD_LOCATION_TAKEN",
  );
});

test("if one host rejects the cluster, the other hosts are rolled back", async () => {
  const fakes = new FakeAgents(HOSTS);
  fakes.refusing = "10.0.0.2";
  const creation = await ClusterCreation.plan(fakes.request, fakes.creationRequest());
  await expect(creation.create(go)).rejects.toThrow("10.0.0.2: taken");
  expect(await creation.undo()).toBe("demo was removed from 10.0.0.1:7940, 10.0.0.3:7940.");
  expect(fakes.states()).toEqual([undefined, undefined, undefined]);
});

test("nodes that refuse to start are stopped and removed, unless they may hold data", async () => {
  const fakes = new FakeAgents(HOSTS);
  fakes.started = { state: "refused", problem: "no certificate" };
  const creation = await ClusterCreation.plan(fakes.request, fakes.creationRequest());
  await expect(creation.create(go)).rejects.toThrow("has refused to start: no certificate");
  expect(await creation.undo()).toContain("was removed from");
  expect(fakes.states()).toEqual([undefined, undefined, undefined]);

  fakes.started = { state: "refused", begun: true };
  const second = await ClusterCreation.plan(fakes.request, fakes.creationRequest());
  await expect(second.create(go)).rejects.toThrow("SHERD_MACHINE_REFUSED");
  expect(await second.undo()).toContain("left unchanged");
  expect(fakes.states()).toEqual(["refused", "refused", "refused"]);
});

test("an interrupted attempt is completed by the next one, with the same file", async () => {
  const fakes = new FakeAgents(HOSTS);
  const first = await ClusterCreation.plan(fakes.request, fakes.creationRequest());
  await fakes.request(fakes.machines[1] as AgentAddress, "add", {
    location: "demo",
    file: first.file,
    nodes: ["node-2"],
  });
  const next = await ClusterCreation.plan(fakes.request, fakes.creationRequest());
  expect(next.file).toBe(first.file);
  await next.create(go);
  expect(fakes.states()).toEqual(["ready", "ready", "ready"]);
});

test("Ctrl-C aborts the creation and rolls it back", async () => {
  const fakes = new FakeAgents(HOSTS);
  const creation = await ClusterCreation.plan(fakes.request, fakes.creationRequest());
  await expect(creation.create(() => true)).rejects.toThrow("SHERD_INTERRUPTED");
  await creation.undo();
  expect(fakes.states()).toEqual([undefined, undefined, undefined]);
});

test("two addresses of one host are rejected, and so is loopback mixed with other addresses", async () => {
  const fakes = new FakeAgents(HOSTS);
  const machines = [HOSTS[0], HOSTS[1], HOSTS[0]].map((host, at) => ({ host: host as string, port: 7940 + at }));
  await expect(ClusterCreation.plan(fakes.request, fakes.creationRequest({ machines }))).rejects.toThrow(
    "are the same host",
  );
  const mixed = new FakeAgents([...HOSTS, "127.0.0.1"]);
  await expect(ClusterCreation.plan(mixed.request, mixed.creationRequest())).rejects.toThrow(
    "127.0.0.1 is a loopback address",
  );
});

test("creating a cluster again with one more host points to grow, and not to deleting the data", async () => {
  const fakes = new FakeAgents([...HOSTS, "10.0.0.4"]);
  const machines = fakes.machines.slice(0, 3);
  await (await ClusterCreation.plan(fakes.request, fakes.creationRequest({ machines }))).create(go);
  const again = ClusterCreation.plan(fakes.request, fakes.creationRequest());
  await expect(again).rejects.toThrow("sherd cluster grow");
  await expect(again).rejects.not.toThrow("--delete-data");
});

test("several nodes per host get the labels of their host, and no host has a quorum", async () => {
  const fakes = new FakeAgents(HOSTS);
  fakes.labels.set("10.0.0.2", { machine: "db2", zone: "y" });
  const plan = (zones: string[]) =>
    ClusterCreation.plan(fakes.request, fakes.creationRequest({ nodesPerHost: 4, shards: 18, zones }));
  const { file } = await plan(["x", "y", "z"]);
  expect(file.nodes).toHaveLength(12);
  expect([...new Set(file.nodes.map(({ machine, zone }) => `${machine} ${zone}`))]).toEqual([
    "10.0.0.1 x",
    "db2 y",
    "10.0.0.3 z",
  ]);
  expect(shardsStoppedBy(file).size).toBe(0);
  await expect(plan(["x", "z", "y"])).rejects.toThrow("10.0.0.2:7940 is in the zone y");
});
