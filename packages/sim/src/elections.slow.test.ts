import type { PeerLinks } from "sherd/core/env";
import { Role } from "sherd/core/raft";
import { MessageTag } from "sherd/core/replication/messages";
import { expect, test } from "vitest";
import { seedsFrom } from "../../server/src/core/base/testing/scale.ts";
import { reliableNetwork } from "./network/index.ts";
import type { SimHost } from "./node/index.ts";
import { ElectionScenario, type LeaderFault } from "./testing/election-scenario.ts";

/** Common clients give up after a second, and a proxy needs some of that. */
const PAUSE_MS_MAX = 900;

const followersOf = (scenario: ElectionScenario) => scenario.others(scenario.leader()) as [SimHost, SimHost];

test.for<LeaderFault & { faults: number }>([
  { kind: "hang", shard: "active", writesAtMs: [0, 300], faults: 25 },
  { kind: "cut", shard: "active", writesAtMs: [0, 300], faults: 5 },
  { kind: "hang", shard: "idle", writesAtMs: [0], faults: 5 },
  { kind: "hang", shard: "idle", writesAtMs: [300], faults: 5 },
  { kind: "cut", shard: "idle", writesAtMs: [300], faults: 5 },
])(
  "the pause after a $kind of an $shard shard's leader, with writes at $writesAtMs ms",
  async (fault, { annotate }) => {
    const pausesMs = seedsFrom(1n, 1).flatMap((seed) => {
      const scenario = new ElectionScenario(seed);
      return Array.from({ length: fault.faults }, () => Math.round(Math.max(...scenario.pausesMs(fault))));
    });
    pausesMs.sort((left, right) => left - right);
    const [median, p99, longest] = [0.5, 0.99, 1].map((share) => pausesMs[Math.ceil(share * pausesMs.length) - 1]);
    await annotate(`${pausesMs.length} faults: median ${median} ms, p99 ${p99} ms, longest ${longest} ms`);
    expect(p99).toBeLessThan(PAUSE_MS_MAX);
  },
);

test.each([0, 1] as const)("the election does not wait for follower %i, which lacks an entry", (lagging) => {
  const scenario = new ElectionScenario(1n);
  for (let hangs = 0; hangs < 4; hangs += 1) {
    const leader = scenario.prepare("active");
    const followers = followersOf(scenario);
    scenario.cluster.network.block(leader.info.id, followers[lagging].info.id);
    scenario.writeMs([leader], [0]);
    leader.process?.pause();
    expect(scenario.writeMs(followers, [0])[0]).toBeLessThan(PAUSE_MS_MAX);
    leader.process?.resume();
    scenario.cluster.network.heal();
    scenario.runFor(1_000);
  }
});

test("a split vote is repeated without another election timeout", () => {
  const scenario = new ElectionScenario(1n, { network: reliableNetwork(1, 1) });
  const leader = scenario.prepare("active");
  const [followers, { group }, { lostInGroup }] = [followersOf(scenario), scenario, scenario.cluster.network];
  const bothAre = (role: Role) => () => followers.every(({ node }) => node?.replicaOf(group)?.role === role);
  leader.process?.pause();
  lostInGroup.set(group, "messages");
  scenario.waitUntil("both ask for pre-votes", bothAre(Role.preCandidate));
  lostInGroup.clear();
  for (const { process, node } of followers)
    process?.run(() => {
      node?.raft.campaign(group);
      node?.env.requestIteration();
    });
  scenario.waitUntil("the vote is split", bothAre(Role.candidate));
  expect(scenario.writeMs(followers, [0])[0]).toBeLessThan(200);
});

test("followers whose link is still relayed by the hung leader return to their direct path", () => {
  const transports: PeerLinks[] = [];
  const links = (transport: PeerLinks): PeerLinks => {
    transports.push(transport);
    return transport;
  };
  const scenario = new ElectionScenario(1n, { sabotage: { links } });
  const [[first, second], { network }] = [followersOf(scenario), scenario.cluster];
  network.block(first.info.id, second.info.id);
  network.block(second.info.id, first.info.id);
  scenario.runFor(9_000);
  network.heal();
  scenario.runFor(2_000);
  const leader = scenario.prepare("active");
  expect(transports.map((transport) => transport.healthOf(second.info.id)?.relay)).toContain(leader.info.id);
  leader.process?.pause();
  expect(scenario.writeMs([first, second], [0])[0]).toBeLessThan(PAUSE_MS_MAX);
});

test("stalls of less than half a second begin no election", () => {
  const scenario = new ElectionScenario(1n);
  expect(Array.from({ length: 20 }, () => scenario.electsAfterStall("active", 490))).not.toContain(true);
});

test("a shard that only gets reads keeps a leader that stalls for a second", () => {
  const scenario = new ElectionScenario(1n);
  const [leader, { term }] = [scenario.prepare("idle"), scenario];
  leader.process?.pause();
  scenario.send(followersOf(scenario)[0], "get", "k");
  scenario.runFor(1_000);
  leader.process?.resume();
  scenario.runFor(1_000);
  expect(scenario.term).toBe(term);
});

test("one follower that cannot reach an idle leader does not depose it", () => {
  const scenario = new ElectionScenario(1n);
  for (let cuts = 0; cuts < 4; cuts += 1) {
    const [leader, [follower], { term }] = [scenario.prepare("idle"), followersOf(scenario), scenario];
    scenario.cluster.network.block(leader.info.id, follower.info.id);
    scenario.cluster.network.block(follower.info.id, leader.info.id);
    scenario.send(follower, "set", "k");
    scenario.runFor(2_500);
    expect(scenario.term).toBe(term);
    scenario.cluster.network.heal();
  }
});

test("an idle follower that has heard from the leader's node later than the candidate does not restart its wait", () => {
  const scenario = new ElectionScenario(1n);
  const [leader, [candidate, voter]] = [scenario.prepare("idle"), followersOf(scenario)];
  leader.process?.pause();
  scenario.world.after(100, () =>
    voter.process?.run(() =>
      voter.node?.components.peerEvents.onMessage(leader.info.id, Uint8Array.of(MessageTag.mapRequest)),
    ),
  );
  expect(scenario.writeMs([candidate], [0])[0]).toBeLessThan(PAUSE_MS_MAX);
});
