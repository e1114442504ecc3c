import { type ClusterSettings, preferredLeader } from "sherd/core/replication/cluster";
import { describe, expect, test } from "vitest";
import { leaseFromReply, successorDoesNotWait } from "./bugs/read-bugs.ts";
import { checkKey, type Operation } from "./checkers/index.ts";
import type { Sabotage, SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

const KEY = "key";

function scenarioWith(settings: Partial<ClusterSettings>, sabotage?: Sabotage): Scenario {
  const scenario = new Scenario(3n, { sabotage });
  change(scenario, settings);
  return scenario;
}

function change(scenario: Scenario, settings: Partial<ClusterSettings>): void {
  const { process, node } = scenario.leader();
  process?.run(() => node?.changeSettings(settings, (reply) => expect(reply.type).toBe("simple")));
  scenario.runFor(1_500);
}

function ask(scenario: Scenario, host: SimHost, kind: Operation["kind"], redirect = false): void {
  const operation = scenario.send(host, kind, KEY, redirect);
  scenario.waitUntil(`${kind} at ${host.name}`, () => operation.outcome === "done");
}

/** Counts the ReadIndex rounds that the leader begins while `body` runs. */
function roundsOf(scenario: Scenario, counter: { rounds: number }, body: () => void): number {
  scenario.runFor(100);
  const before = counter.rounds;
  body();
  return counter.rounds - before;
}

function countingRounds(): { rounds: number } & Sabotage {
  const counter = {
    rounds: 0,
    raft(core: Parameters<NonNullable<Sabotage["raft"]>>[0]) {
      const readIndex = core.readIndex.bind(core);
      core.readIndex = (...args) => {
        counter.rounds += 1;
        readIndex(...args);
      };
      return core;
    },
  };
  return counter;
}

test("a forwarded read needs no round, and a local one needs none only while leases are on", () => {
  const counter = countingRounds();
  const scenario = scenarioWith({ leadersFollowTraffic: false }, counter);
  const leader = scenario.leader();
  const rounds = (host: SimHost): number =>
    roundsOf(scenario, counter, () => {
      for (let left = 20; left > 0; left -= 1) ask(scenario, host, "get");
    });
  expect(rounds(scenario.others(leader)[0]!)).toBe(0);
  expect(rounds(leader)).toBe(20);
  change(scenario, { readLeases: true });
  expect(rounds(leader)).toBeLessThan(10);
  change(scenario, { readLeases: false });
  expect(rounds(leader)).toBe(20);
  expect(leader.node?.replicaOf(scenario.group)?.stateMachine.allowsLeases).toBe(false);
});

describe("a leader that does not know that it has been replaced", () => {
  /** The leader gets a lease from a round whose replies take `replyMs`, and its successor is written to meanwhile. */
  function run(replyMs: number, sabotage?: Sabotage): void {
    const restore = sabotage?.patch?.();
    try {
      const scenario = scenarioWith({ readLeases: true });
      const { network, recorder } = scenario.cluster;
      const old = scenario.leader();
      const [heir, third] = scenario.others(old) as [SimHost, SimHost];
      ask(scenario, old, "set");
      scenario.runFor(100);
      for (const { info } of [heir, third]) network.slow(info.id, old.info.id, replyMs, Number.POSITIVE_INFINITY);
      const read = scenario.send(old, "get", KEY);
      scenario.runFor(10);
      old.process?.run(() => {
        old.node?.raft.transferLeader(scenario.group, heir.node!.replicaOf(scenario.group)!.id);
        old.node?.requestIteration();
      });
      scenario.waitUntil("the lease", () => read.outcome === "done");
      for (const { info } of [heir, third]) network.block(info.id, old.info.id);
      scenario.waitUntil("a second leader", () => scenario.leaders().length === 2);
      ask(scenario, heir, "set");
      scenario.send(old, "get", KEY);
      scenario.runFor(10);
      if (checkKey(recorder.of(KEY)).linearizable !== true) throw new Error("a stale read");
    } finally {
      restore?.();
    }
  }

  test("serves no stale read under its lease", () => {
    run(0);
    run(40);
  });

  test("would serve one if its successor did not wait, or if the lease began with the reply", () => {
    expect(() => run(0, successorDoesNotWait)).toThrow(/stale read|applies nothing/);
    expect(() => run(40, leaseFromReply)).toThrow(/stale read|leadership is confirmed/);
  });
});

test("a leader follows plain clients, stays under a mixed load, and returns when the traffic ends", () => {
  const scenario = new Scenario(3n);
  const home = scenario.leader();
  const [one, other] = scenario.others(home) as [SimHost, SimHost];
  expect(preferredLeader(scenario.cluster.plan, scenario.group)?.node).toBe(home.info.id);
  /** Sends 60 reads a second through each of the hosts, and returns the leaders that were seen. */
  const load = (seconds: number, plain: readonly SimHost[], redirected: readonly SimHost[] = []): string[] => {
    const leaders = new Set<string>();
    for (let left = seconds * 10; left > 0; left -= 1) {
      for (let reads = 6; reads > 0; reads -= 1) {
        for (const host of plain) scenario.send(host, "get", KEY);
        for (const host of redirected) scenario.send(host, "get", KEY, true);
      }
      scenario.runFor(100);
      for (const { name } of scenario.leaders()) leaders.add(name);
    }
    return [...leaders];
  };
  expect(load(5, [one, other])).toEqual([home.name]);
  expect(load(5, [one], [home])).toEqual([home.name]);
  expect(load(5, [one])).toEqual([home.name, one.name]);
  expect(load(5, [one, one, other])).toEqual([one.name]);
  expect(load(14, [])).toEqual([one.name, home.name]);
  change(scenario, { leadersFollowTraffic: false });
  expect(load(5, [one])).toEqual([home.name]);
});
