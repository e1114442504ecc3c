import { expect, test } from "vitest";
import type { AgentAddress } from "../../daemon/agent/index.ts";
import { FakeAgents } from "../testing/fake-agents.ts";
import { ClusterCreation } from "./create-cluster.ts";
import type { AgentClient } from "./options.ts";
import { readdress } from "./readdress.ts";

const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];

test("the nodes of a host with a new address are stopped and updated, and other nodes keep running", async () => {
  const fakes = new FakeAgents(HOSTS);
  await (await ClusterCreation.plan(fakes.request, fakes.creationRequest())).create(() => false);
  // The same host now has another address.
  fakes.parts.set("10.0.0.9", fakes.parts.get("10.0.0.2") as never);
  const machines = ["10.0.0.1", "10.0.0.9", "10.0.0.3"].map((host): AgentAddress => ({ host, port: 7940 }));
  const moved = await readdress(fakes.request, machines, "demo");
  expect(moved.map(({ machine, report }) => [machine.host, report.name])).toEqual([["10.0.0.9", "node-2"]]);
  expect(fakes.states()).toEqual(["ready", "stopped", "ready", "stopped"]);
  expect(fakes.parts.get("10.0.0.9")?.get("demo")?.nodes.get("node-2")?.addresses.host).toBe("10.0.0.9");
  expect(await readdress(fakes.request, machines, "demo")).toEqual([]);
  await expect(readdress(fakes.request, machines, "other")).rejects.toThrow("SHERD_MACHINE_NO_NODE");
});

test("a failed attempt leaves no node stopped, and the next attempt completes the change", async () => {
  const fakes = new FakeAgents(HOSTS);
  await (await ClusterCreation.plan(fakes.request, fakes.creationRequest())).create(() => false);
  fakes.parts.set("10.0.0.8", fakes.parts.get("10.0.0.1") as never);
  fakes.parts.set("10.0.0.9", fakes.parts.get("10.0.0.2") as never);
  const machines = ["10.0.0.8", "10.0.0.9", "10.0.0.3"].map((host): AgentAddress => ({ host, port: 7940 }));
  for (const failing of ["10.0.0.3", "10.0.0.9"]) {
    const told: string[] = [];
    const request: AgentClient = (machine, call, what) => {
      if (call === "readdress") told.push(machine.host);
      if (call === "readdress" && machine.host === failing) throw new Error(`${failing} does not answer`);
      return fakes.request(machine, call, what);
    };
    await expect(readdress(request, machines, "demo")).rejects.toThrow(`${failing} does not answer`);
    expect([told[0], told.at(-1)]).toEqual(["10.0.0.3", failing]);
    expect(new Set(fakes.states())).toEqual(new Set(["ready"]));
  }
  const moved = await readdress(fakes.request, machines, "demo");
  expect(moved.map(({ machine }) => machine.host)).toEqual(["10.0.0.9"]);
});
