import { expect, test } from "vitest";
import type { MachineAddress } from "../../daemon/machine/index.ts";
import { FakeMachines } from "../testing/fake-machines.ts";
import { ClusterMaking } from "./making.ts";
import type { Ask } from "./options.ts";
import { readdress } from "./readdressing.ts";

const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];

test("the nodes of a host with a new address are stopped and updated, and other nodes keep running", async () => {
  const fakes = new FakeMachines(HOSTS);
  await (await ClusterMaking.plan(fakes.ask, fakes.wanted())).make(() => false);
  // The same host now has another address.
  fakes.parts.set("10.0.0.9", fakes.parts.get("10.0.0.2") as never);
  const machines = ["10.0.0.1", "10.0.0.9", "10.0.0.3"].map((host): MachineAddress => ({ host, port: 7940 }));
  const moved = await readdress(fakes.ask, machines, "demo");
  expect(moved.map(({ machine, report }) => [machine.host, report.name])).toEqual([["10.0.0.9", "node-2"]]);
  expect(fakes.states()).toEqual(["ready", "stopped", "ready", "stopped"]);
  expect(fakes.parts.get("10.0.0.9")?.get("demo")?.nodes.get("node-2")?.addresses.host).toBe("10.0.0.9");
  expect(await readdress(fakes.ask, machines, "demo")).toEqual([]);
  await expect(readdress(fakes.ask, machines, "other")).rejects.toThrow("SHERD_MACHINE_NO_NODE");
});

test("a failed attempt leaves no node stopped, and the next attempt completes the change", async () => {
  const fakes = new FakeMachines(HOSTS);
  await (await ClusterMaking.plan(fakes.ask, fakes.wanted())).make(() => false);
  fakes.parts.set("10.0.0.8", fakes.parts.get("10.0.0.1") as never);
  fakes.parts.set("10.0.0.9", fakes.parts.get("10.0.0.2") as never);
  const machines = ["10.0.0.8", "10.0.0.9", "10.0.0.3"].map((host): MachineAddress => ({ host, port: 7940 }));
  for (const failing of ["10.0.0.3", "10.0.0.9"]) {
    const told: string[] = [];
    const ask: Ask = (machine, call, what) => {
      if (call === "readdress") told.push(machine.host);
      if (call === "readdress" && machine.host === failing) throw new Error(`${failing} does not answer`);
      return fakes.ask(machine, call, what);
    };
    await expect(readdress(ask, machines, "demo")).rejects.toThrow(`${failing} does not answer`);
    expect([told[0], told.at(-1)]).toEqual(["10.0.0.3", failing]);
    expect(new Set(fakes.states())).toEqual(new Set(["ready"]));
  }
  const moved = await readdress(fakes.ask, machines, "demo");
  expect(moved.map(({ machine }) => machine.host)).toEqual(["10.0.0.9"]);
});
