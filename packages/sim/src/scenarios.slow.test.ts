import { clusterSettingsOf } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import { readWithoutRound } from "./bugs/raft-bugs.ts";
import { checkKey } from "./checkers/index.ts";
import { replaceMethods } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

test("a leader that lost several entries to another leader accepts writes when it leads again", () => {
  const scenario = new Scenario(1n);
  const old = scenario.leader();
  scenario.isolate(old);
  const lost = [1, 2, 3].map(() => {
    const operation = scenario.send(old, "set", "k", true);
    // Each write gets its own iteration, and therefore its own entry.
    scenario.runFor(3);
    return operation;
  });
  scenario.waitUntil("another leads", () => scenario.leaders().some((host) => host !== old));
  scenario.waitUntil("the old one has stepped down", () => !scenario.leaders().includes(old));
  scenario.cluster.network.heal();
  scenario.waitUntil(
    "the old one is told",
    () => old.node?.leaderOf(scenario.group)?.node === scenario.leader().info.id,
  );
  scenario.transferLeader(old);
  const write = scenario.send(old, "set", "k");
  scenario.waitUntil("the write is answered", () => write.outcome !== "open");
  expect(write.outcome).toBe("done");
  // The new leader's entries have replaced these writes, so they had no effect and MOVED is correct.
  scenario.waitUntil("the lost ones are answered", () => lost.every(({ outcome }) => outcome !== "open"));
  const read = scenario.send(old, "get", "k");
  scenario.waitUntil("the read is answered", () => read.outcome !== "open");
  expect(checkKey(scenario.cluster.recorder.of("k"))).toEqual({ linearizable: true });
});

test("a paused leader that resumes after its successor's election serves no stale read", () => {
  const scenario = new Scenario(2n);
  const old = scenario.leader();
  const before = scenario.send(old, "set", "k");
  scenario.waitUntil("it is written", () => before.outcome === "done");
  old.process?.pause();
  scenario.waitUntil("another leads", () => scenario.leaders().some((host) => host !== old));
  const next = scenario.leaders().find((host) => host !== old)!;
  const overwritten = scenario.send(next, "set", "k");
  scenario.waitUntil("it is written again", () => overwritten.outcome === "done");
  const stale = scenario.send(old, "get", "k");
  old.process?.resume();
  scenario.waitUntil("the read is answered", () => stale.outcome !== "open");
  expect(checkKey(scenario.cluster.recorder.of("k"))).toEqual({ linearizable: true });
  expect(stale).toMatchObject({ outcome: "done", result: (overwritten as { value?: string }).value });
});

test.for([
  { what: "serves no stale read", sabotage: undefined, linearizable: true },
  { what: "exposes the bug read-without-round", sabotage: readWithoutRound, linearizable: false },
])("without leases, a leader that has not heard of its successor $what", ({ sabotage, linearizable }) => {
  const scenario = new Scenario(2n, { sabotage });
  const { network, recorder } = scenario.cluster;
  const old = scenario.leader();
  expect(clusterSettingsOf(old.node!.map).readLeases).toBe(false);
  const before = scenario.send(old, "set", "k");
  scenario.waitUntil("it is written", () => before.outcome === "done");
  scenario.isolate(old);
  // With a slow clock, it does not notice in time that it has lost its quorum.
  old.setClockRate(0.1);
  scenario.waitUntil("another leads", () => scenario.leaders().some((host) => host !== old));
  const overwritten = scenario.send(scenario.leaders().find((host) => host !== old)!, "set", "k");
  scenario.waitUntil("it is written again", () => overwritten.outcome === "done");
  expect(scenario.leaders().includes(old)).toBe(true);
  const read = scenario.send(old, "get", "k");
  scenario.runFor(100);
  old.setClockRate(1);
  network.heal();
  scenario.waitUntil("the read is answered", () => read.outcome === "done");
  expect(checkKey(recorder.of("k")).linearizable).toBe(linearizable);
});

test("acknowledged writes survive a power failure of all nodes under load", () => {
  const scenario = new Scenario(3n);
  const leader = scenario.leader();
  const writes = Array.from({ length: 50 }, (_, at) => {
    scenario.runFor(0.4);
    return scenario.send(leader, "set", `k${at}`);
  });
  scenario.waitUntil("some are answered", () => writes.filter(({ outcome }) => outcome === "done").length >= 40);
  const acknowledged = writes.filter(({ outcome }) => outcome === "done");
  for (const host of scenario.cluster.hosts) host.process?.crash("power");
  for (const write of writes) if (write.outcome === "open") scenario.cluster.recorder.end(write, "unknown");
  scenario.cluster.start();
  scenario.waitUntil("a leader", () => scenario.leaders().length === 1);
  for (const write of acknowledged) {
    const read = scenario.send(scenario.leader(), "get", write.key);
    scenario.waitUntil("it is read", () => read.outcome === "done");
    expect(read).toMatchObject({ result: (write as { value?: string }).value });
  }
});

test("a later process of a node reuses no request id of a forwarded command", () => {
  const FORWARD = 3;
  const used = new Map<string, unknown>();
  const scenario = new Scenario(5n, {
    sabotage: {
      links: (links, { process }) =>
        replaceMethods(links, {
          send(to, message) {
            const id = `${process.name} ${Buffer.from(message.subarray(1, 9)).toString("hex")}`;
            if (message[0] === FORWARD) {
              expect(used.get(id) ?? process).toBe(process);
              used.set(id, process);
            }
            links.send(to, message);
          },
        }),
    },
  });
  const [other] = scenario.others(scenario.leader());
  for (let boot = 1; boot <= 3; boot += 1) {
    const write = scenario.send(other!, "set", "k");
    scenario.waitUntil("it is written", () => write.outcome === "done");
    other!.process?.crash("process");
    other!.start();
    scenario.waitUntil("it serves", () => other!.node !== undefined);
  }
  expect(new Set(used.values()).size).toBeGreaterThanOrEqual(3);
});

test("writes of one connection keep their order when their node loses its leadership between them", () => {
  const scenario = new Scenario(4n);
  const old = scenario.leader();
  scenario.isolate(old);
  const first = scenario.send(old, "set", "k");
  scenario.runFor(3);
  scenario.waitUntil("another leads", () => scenario.leaders().some((host) => host !== old));
  scenario.waitUntil("the old one has stepped down", () => !scenario.leaders().includes(old));
  const second = scenario.send(old, "set", "k");
  scenario.cluster.network.heal();
  scenario.waitUntil("both are answered", () => first.outcome !== "open" && second.outcome !== "open");
  expect([first.outcome, second.outcome]).toEqual(["done", "done"]);
  const read = scenario.send(scenario.leader(), "get", "k");
  scenario.waitUntil("the read is answered", () => read.outcome !== "open");
  expect(read).toMatchObject({ result: (second as { value?: string }).value });
});

test("slow disks on all nodes do not make leaderships rotate, and most writes get a prompt reply", () => {
  const outcomes = [6n, 7n, 8n].flatMap((seed) => {
    const scenario = new Scenario(seed);
    const { hosts } = scenario.cluster;
    // A WAL write takes up to 800 ms. After one of more than 500 ms, a node transfers its leaderships.
    for (const { disk } of hosts) disk.slowFactor = 800;
    return Array.from({ length: 12 }, (_, at) => {
      const write = scenario.send(hosts[at % hosts.length]!, "set", `k${at}`);
      scenario.runFor(1_500);
      return write.outcome;
    });
  });
  expect(outcomes.filter((outcome) => outcome === "done").length).toBeGreaterThan(24);
});
