import { expect, test } from "vitest";
import type { MachineAddress } from "../../daemon/machine/index.ts";
import { FakeMachines } from "../testing/fake-machines.ts";
import { ClusterMaking } from "./making.ts";

const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];
const go = () => false;

test("every host gets the same file and its own node, and a second run changes nothing", async () => {
  const fakes = new FakeMachines(HOSTS);
  const making = await ClusterMaking.plan(fakes.ask, fakes.wanted());
  await making.make(go);
  expect(fakes.states()).toEqual(["ready", "ready", "ready"]);
  const again = await ClusterMaking.plan(fakes.ask, fakes.wanted());
  expect(again.file).toBe(making.file);
  await again.make(go);
  await expect(ClusterMaking.plan(fakes.ask, fakes.wanted({ shards: 6 }))).rejects.toThrow("SHERD_LOCATION_TAKEN");
});

test("if one host rejects the cluster, the other hosts are rolled back", async () => {
  const fakes = new FakeMachines(HOSTS);
  fakes.refusing = "10.0.0.2";
  const making = await ClusterMaking.plan(fakes.ask, fakes.wanted());
  await expect(making.make(go)).rejects.toThrow("10.0.0.2: taken");
  expect(await making.undo()).toBe("demo was removed from 10.0.0.1:7940, 10.0.0.3:7940.");
  expect(fakes.states()).toEqual([undefined, undefined, undefined]);
});

test("nodes that refuse to start are stopped and removed, unless they may hold data", async () => {
  const fakes = new FakeMachines(HOSTS);
  fakes.started = { state: "refused", problem: "no certificate" };
  const making = await ClusterMaking.plan(fakes.ask, fakes.wanted());
  await expect(making.make(go)).rejects.toThrow("is refused: no certificate");
  expect(await making.undo()).toContain("was removed from");
  expect(fakes.states()).toEqual([undefined, undefined, undefined]);

  fakes.started = { state: "refused", begun: true };
  const second = await ClusterMaking.plan(fakes.ask, fakes.wanted());
  await expect(second.make(go)).rejects.toThrow("SHERD_MACHINE_REFUSED");
  expect(await second.undo()).toContain("left unchanged");
  expect(fakes.states()).toEqual(["refused", "refused", "refused"]);
});

test("an interrupted attempt is completed by the next one, with the same file", async () => {
  const fakes = new FakeMachines(HOSTS);
  const first = await ClusterMaking.plan(fakes.ask, fakes.wanted());
  await fakes.ask(fakes.machines[1] as MachineAddress, "add", {
    location: "demo",
    file: first.file,
    nodes: ["node-2"],
  });
  const next = await ClusterMaking.plan(fakes.ask, fakes.wanted());
  expect(next.file).toBe(first.file);
  await next.make(go);
  expect(fakes.states()).toEqual(["ready", "ready", "ready"]);
});

test("Ctrl-C aborts the creation and rolls it back", async () => {
  const fakes = new FakeMachines(HOSTS);
  const making = await ClusterMaking.plan(fakes.ask, fakes.wanted());
  await expect(making.make(() => true)).rejects.toThrow("SHERD_INTERRUPTED");
  await making.undo();
  expect(fakes.states()).toEqual([undefined, undefined, undefined]);
});

test("two addresses of one host are rejected, and so is loopback mixed with other addresses", async () => {
  const fakes = new FakeMachines(HOSTS);
  const machines = [HOSTS[0], HOSTS[1], HOSTS[0]].map((host, at) => ({ host: host as string, port: 7940 + at }));
  await expect(ClusterMaking.plan(fakes.ask, fakes.wanted({ machines }))).rejects.toThrow("are the same host");
  const mixed = new FakeMachines([...HOSTS, "127.0.0.1"]);
  await expect(ClusterMaking.plan(mixed.ask, mixed.wanted())).rejects.toThrow("127.0.0.1 is a loopback address");
});
