import { DISK_RESERVE_BYTES, SeededRandom } from "sherd/core/base";
import { expect, test } from "vitest";
import type { SimHost } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";

/** Keys and their acknowledged writes. */
function write(scenario: Scenario, at: SimHost, keys: readonly string[]): Map<string, string> {
  const written = new Map<string, string>();
  for (const key of keys) {
    const operation = scenario.send(at, "set", key);
    scenario.waitUntil(`${key} is written`, () => operation.outcome === "done");
    written.set(key, (operation as { value?: string }).value ?? "");
  }
  return written;
}

function expectToRead(scenario: Scenario, at: SimHost, written: ReadonlyMap<string, string>): void {
  for (const [key, value] of written) {
    const read = scenario.send(at, "get", key);
    scenario.waitUntil(`${key} is read`, () => read.outcome === "done");
    expect(read).toMatchObject({ result: value });
  }
}

const KEYS = ["a", "b", "c", "d"];

test("a leader whose disk hangs transfers its leadership, and exits if the disk never responds", () => {
  const scenario = new Scenario(1n);
  const old = scenario.leader();
  const written = write(scenario, old, KEYS);
  const started = scenario.world.nowMs;
  old.disk.hang();
  // The node keeps leading until its next write shows that its disk is slow.
  const stuck = scenario.send(old, "set", "late");
  scenario.waitUntil("another leads", () => scenario.leaders().some((host) => host !== old));
  expect(scenario.world.nowMs - started).toBeLessThan(3_000);
  const next = scenario.leaders().find((host) => host !== old)!;
  expectToRead(scenario, next, written);
  write(scenario, next, ["e"]);
  expect(old.alive).toBe(true);
  scenario.runFor(12_000);
  expect(old.alive).toBe(false);
  expect(scenario.world.coverage.of("node exited: SHERD_DISK_HANGS")).toBe(1);
  scenario.cluster.recorder.end(stuck, "unknown");
});

test("a briefly slow disk causes no exit", () => {
  const scenario = new Scenario(2n);
  const old = scenario.leader();
  old.disk.hang();
  const slow = scenario.send(old, "set", "k");
  scenario.runFor(300);
  old.resumeDisk();
  scenario.waitUntil("it is written", () => slow.outcome === "done");
  expect(scenario.leader()).toBe(old);
});

test("a node with an emptied disk is refused under its old name, and nothing is lost", () => {
  const scenario = new Scenario(3n);
  const leader = scenario.leader();
  const written = write(scenario, leader, KEYS);
  const [emptied] = scenario.others(leader);
  emptied!.process?.crash("power");
  emptied!.emptyDisk();
  emptied!.mayHaveLostData = true;
  emptied!.start();
  scenario.waitUntil("it is refused", () => !emptied!.alive);
  expect(emptied!.refusal?.code).toBe("SHERD_DATA_EMPTIED");
  expectToRead(scenario, leader, written);
});

test("a node with a wiped disk does not help to elect a leader that lacks acknowledged writes", () => {
  const scenario = new Scenario(4n);
  const leader = scenario.leader();
  const [emptied, behind] = scenario.others(leader) as [SimHost, SimHost];
  scenario.isolate(behind);
  const written = write(scenario, leader, KEYS);
  emptied.process?.crash("power");
  emptied.emptyDisk();
  emptied.mayHaveLostData = true;
  leader.process?.crash("process");
  scenario.cluster.network.heal();
  emptied.start();
  // The node could form a quorum with the replica that lacks the writes.
  scenario.waitUntil("it is refused", () => !emptied.alive);
  expect(emptied.refusal?.code).toBe("SHERD_DATA_EMPTIED");
  scenario.runFor(5_000);
  expect(scenario.leaders()).toEqual([]);
  leader.start();
  scenario.waitUntil("a majority serves", () => scenario.leaders().length === 1);
  expectToRead(scenario, scenario.leader(), written);
});

test("all nodes move at once, find each other by their seeds, and keep acknowledged writes", () => {
  const scenario = new Scenario(5n);
  const { hosts } = scenario.cluster;
  const written = write(scenario, scenario.leader(), KEYS);
  for (const host of hosts) host.process?.crash("power");
  for (const host of hosts) host.moveTo(`${host.name}-elsewhere`);
  for (const [at, host] of hosts.entries()) {
    const next = hosts[(at + 1) % hosts.length]!;
    host.seeds = [`${next.info.addresses.host}:${next.info.addresses.peerPort}`];
    host.start();
  }
  scenario.waitUntil("a leader", () => scenario.leaders().length === 1);
  expectToRead(scenario, scenario.leader(), written);
  const moved = (): boolean =>
    hosts.every(({ node }) =>
      [...(node?.map.nodes.values() ?? [])].every(({ addresses }) => addresses.host.endsWith("-elsewhere")),
    );
  scenario.waitUntil("all know where all are", moved);
});

test("two nodes that swap addresses are not mistaken for each other", () => {
  const scenario = new Scenario(6n);
  const written = write(scenario, scenario.leader(), KEYS);
  const [left, right] = scenario.cluster.hosts as [SimHost, SimHost];
  const names = [left, right].map(({ info }) => info.addresses.host) as [string, string];
  for (const host of [left, right]) host.process?.crash("process");
  left.moveTo(names[1]);
  right.moveTo(names[0]);
  left.start();
  right.start();
  scenario.waitUntil("a leader", () => scenario.leaders().length === 1);
  for (const host of scenario.cluster.hosts) expectToRead(scenario, host, written);
});

test("leaderships leave a nearly full disk, and if all are nearly full no data is accepted until space is freed", () => {
  const scenario = new Scenario(7n);
  const old = scenario.leader();
  // The free space is below the reserve, but enough to continue.
  const fill = ({ disk }: SimHost): void => {
    disk.capacityBytes = disk.usedBytes() + DISK_RESERVE_BYTES - 1;
  };
  fill(old);
  scenario.waitUntil("another leads", () => scenario.leaders().length === 1 && scenario.leader() !== old);
  const written = write(scenario, old, KEYS);
  for (const host of scenario.others(old)) fill(host);
  scenario.waitUntil("all know", () => scenario.cluster.hosts.every(({ node }) => node?.diskFull === true));
  const refused = scenario.send(scenario.leader(), "set", "k");
  scenario.waitUntil("it is refused", () => refused.outcome === "refused");
  for (const { disk } of scenario.cluster.hosts) disk.capacityBytes = Number.POSITIVE_INFINITY;
  scenario.waitUntil("there is room", () => scenario.cluster.hosts.every(({ node }) => node?.diskFull === false));
  expectToRead(scenario, old, written);
  write(scenario, old, ["k"]);
});

test("a node with a corrupt record in the middle of its WAL refuses to start, and the others keep everything", () => {
  const scenario = new Scenario(8n);
  const leader = scenario.leader();
  const written = write(scenario, leader, KEYS);
  const [corrupted] = scenario.others(leader);
  corrupted!.mayHaveLostData = true;
  const random = new SeededRandom(7);
  corrupted!.process?.crash("process");
  for (let bit = 0; bit < 30; bit += 1) corrupted!.disk.corruption.flipBit(() => random.u32());
  corrupted!.start();
  expect(corrupted!.alive).toBe(false);
  expect(corrupted!.refusal?.code).toBe("SHERD_LOG_DAMAGED");
  expectToRead(scenario, leader, written);
});
