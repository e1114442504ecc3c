import { expect, test } from "vitest";
import type { MachineAddress } from "../../daemon/machine/index.ts";
import { FakeMachines } from "../testing/fake-machines.ts";
import { type Growing, grow } from "./growing.ts";
import { ClusterMaking } from "./making.ts";

const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"];

/** Creates five hosts, and a cluster on the first three that also has a node on an unlisted host. */
async function three(): Promise<{ fakes: FakeMachines; growing: Growing }> {
  const fakes = new FakeMachines(HOSTS);
  const machines = fakes.machines.slice(0, 3);
  await (await ClusterMaking.plan(fakes.ask, fakes.wanted({ machines }))).make(() => false);
  const names = ["node-1", "node-2", "node-3", "node-7"];
  const cluster: Growing["cluster"] = async ({ report: { addresses } }) => ({
    names,
    joining: { join: `${addresses.host}:${addresses.peerPort}`, token: "secret" },
  });
  return { fakes, growing: { machines: fakes.machines, location: "demo", cluster } };
}

test("each host without a node gets one with a new name, and a second run changes nothing", async () => {
  const { fakes, growing } = await three();
  const added = await grow(fakes.ask, growing);
  expect(added.map(({ machine, report }) => [machine.host, report.name, report.addresses.respPort])).toEqual([
    ["10.0.0.4", "node-8", 6379],
    ["10.0.0.5", "node-9", 6379],
  ]);
  expect(fakes.states()).toEqual(["ready", "ready", "ready", "ready", "ready"]);
  expect(await grow(fakes.ask, growing)).toEqual([]);
});

test("a node that an interrupted attempt created is started by the next attempt", async () => {
  const { fakes, growing } = await three();
  fakes.started = { state: "refused", problem: "no token" };
  await expect(grow(fakes.ask, growing)).rejects.toThrow("is refused: no token");
  fakes.started = { state: "ready", begun: true };
  expect((await grow(fakes.ask, growing)).map(({ report }) => report.name)).toEqual(["node-8", "node-9"]);
  expect(fakes.states()).toEqual(["ready", "ready", "ready", "ready", "ready"]);
});

test("growing fails if no listed host has a node of the cluster", async () => {
  const { fakes, growing } = await three();
  const machines = [fakes.machines[3] as MachineAddress];
  await expect(grow(fakes.ask, { ...growing, machines })).rejects.toThrow("SHERD_MACHINE_NO_NODE");
});
