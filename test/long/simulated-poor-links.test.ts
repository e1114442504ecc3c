/** Leaders leave nodes with unstable or slow links, and stay on nodes whose links are only full. */
import { META_GROUP } from "sherd/core/base";
import { admitNode, drainNode, emptyMap } from "sherd/core/replication/cluster";
import { BusyNodes } from "sherd/core/replication/leadership";
import { decodeMessage, MessageTag } from "sherd/core/replication/messages";
import { RouteTable } from "sherd/core/transport";
import { expect, onTestFinished, test, vi } from "vitest";
import { patched } from "../../packages/sim/src/bugs/cross-shard-bugs.ts";
import { replaceMethods, type SimHost } from "../../packages/sim/src/node/index.ts";
import { POOR_LINKS, SITUATIONS } from "../../packages/sim/src/poor-links/index.ts";
import { runSeed } from "../../packages/sim/src/run.ts";
import { ask } from "../../packages/sim/src/testing/ask.ts";
import { Scenario } from "../../packages/sim/src/testing/scenario.ts";

const stateOf = ({ node }: SimHost) => node!.inspect().networkHealth.state;

function newScenario(spares = 0): Scenario {
  const scenario = new Scenario(2_000n, { spares });
  for (const { clocks } of scenario.cluster.hosts) clocks.isExact = true;
  return scenario;
}

function slowDown(
  { cluster }: Scenario,
  { info }: SimHost,
  addedMs: number,
  bytesPerMs = Number.POSITIVE_INFINITY,
): void {
  for (const other of [...cluster.hosts, ...cluster.spares]) {
    cluster.network.slow(info.id, other.info.id, addedMs, bytesPerMs);
    cluster.network.slow(other.info.id, info.id, addedMs, bytesPerMs);
  }
}

// The first seven situations are the control runs of the deliberate bugs.
test.each(SITUATIONS.slice(7))("%s", (situation) => {
  const seed = BigInt(SITUATIONS.indexOf(situation) + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 2, profile: POOR_LINKS }).violation).toBeUndefined();
});

/** Returns the number of elections while the followers send bulk data to the leader, in bursts that delay all else. */
function electionsWithLateResponses(): number {
  const scenario = newScenario();
  const { network, elections } = scenario.cluster;
  const leader = scenario.leader();
  scenario.runFor(5_000);
  const before = elections.length;
  for (const follower of scenario.others(leader)) {
    network.slow(follower.info.id, leader.info.id, 0, 100);
    for (let at = 0; at < 10; at += 1) scenario.send(follower, "set", `key:${at}`, false, 100_000);
  }
  scenario.runFor(15_000);
  return elections.length - before;
}

test("a leader stays although the responses to its heartbeats wait behind bulk data", () => {
  expect(electionsWithLateResponses()).toBe(0);
});

test("a deliberate bug is found: the quorum check ignores the peers' full links", () => {
  onTestFinished(patched(BusyNodes, () => ({ onFullLink() {} })).patch!());
  expect(electionsWithLateResponses()).toBeGreaterThan(0);
});

/** Whether a leader that gets no Raft messages is replaced in 6 s, while all nodes keep reporting full links. */
function replacesDeafLeader(): boolean {
  let deaf: SimHost | undefined;
  const scenario = new Scenario(2_000n, {
    sabotage: {
      links: (links) =>
        replaceMethods(links, {
          hasSent: (to, mark) => deaf === undefined && links.hasSent(to, mark),
          send(to, message, ...rest) {
            if (to !== deaf?.info.id || decodeMessage(message).tag !== MessageTag.raft)
              links.send(to, message, ...rest);
          },
        }),
    },
  });
  deaf = scenario.leader();
  scenario.send(deaf, "set", "key");
  scenario.runFor(6_000);
  return scenario.leaders().length === 1 && scenario.leader() !== deaf;
}

test("full links do not keep a deaf leader in office", () => {
  expect(replacesDeafLeader()).toBe(true);
});

test("a deliberate bug is found: arriving bytes alone count as heartbeats", () => {
  const bug = patched(BusyNodes, (original) => ({
    substituteLateHeartbeats(replica, nowMs) {
      for (const last of replica.lastMessages.values()) last.ageTicks %= 5;
      original.substituteLateHeartbeats.call(this, replica, nowMs);
    },
  }));
  onTestFinished(bug.patch!());
  expect(replacesDeafLeader()).toBe(false);
});

test("all sentinels of an idle cluster stop naming a distant node", () => {
  const scenario = newScenario();
  const { hosts } = scenario.cluster;
  const named = () => new Set(hosts.map((_, at) => ask(scenario, at, "sentinel get-master-addr-by-name mymaster")));
  scenario.runFor(5_000);
  const before = named();
  slowDown(scenario, hosts.find(({ node }) => node!.replicaOf(META_GROUP)!.leads)!, 30);
  scenario.runFor(20_000);
  expect(named().size).toBe(1);
  expect(named()).not.toEqual(before);
});

test("the clients of a distant node attract no leader, and still wait for only one round trip", () => {
  const scenario = newScenario();
  const distant = scenario.leader();
  slowDown(scenario, distant, 30);
  const before = scenario.cluster.elections.length;
  for (let round = 0; round < 300; round += 1) {
    const writes = Array.from({ length: 8 }, (_, at) => scenario.send(distant, "set", `key:${at}`));
    scenario.runFor(100);
    if (round < 200) continue;
    expect(scenario.leader().name).not.toBe(distant.name);
    expect(writes.filter(({ outcome }) => outcome !== "done")).toEqual([]);
  }
  expect(scenario.cluster.elections.length - before).toBeLessThanOrEqual([...distant.node!.replicas()].length);
});

test("a leader whose own writes fill its links does not blame them", () => {
  const scenario = newScenario();
  const leader = scenario.leader();
  scenario.runFor(5_000);
  slowDown(scenario, leader, 0, 300);
  // The first write fills the queues, and the others keep them full.
  scenario.send(leader, "set", "key", false, 30_000);
  for (let round = 0; round < 1_000; round += 1) {
    scenario.runFor(20);
    scenario.send(leader, "set", "key", false, 5_900);
  }
  expect(Math.min(...leader.node!.inspect().peers.map(({ link }) => link?.roundTripMs ?? 0))).toBeGreaterThan(30);
  expect(stateOf(leader)).toBe("ok");
});

test("a leader that lacks a link says so, and gives way even to a node that is only a fallback", () => {
  const scenario = newScenario();
  const { hosts, network } = scenario.cluster;
  const distant = scenario.leader();
  slowDown(scenario, distant, 30);
  scenario.runFor(20_000);
  const leader = scenario.leader();
  const other = hosts.find((host) => host !== leader && host !== distant)!;
  // Among three nodes, the links differ only if the third cannot relay.
  const noRelay = vi.spyOn(RouteTable.prototype, "relaysTo").mockReturnValue([]);
  const stillSlow = vi.spyOn(distant.node!.components.networkMonitor, "peerQuorumMs").mockReturnValue(1);
  onTestFinished(() => {
    for (const spy of [noRelay, stillSlow]) spy.mockRestore();
  });
  network.block(leader.info.id, other.info.id);
  scenario.runFor(12_000);
  expect(leader.node!.inspect().problems).toContainEqual(expect.objectContaining({ kind: "network-partial" }));
  expect([scenario.leader().name, stateOf(distant)]).toEqual([distant.name, "slow"]);
  network.heal();
  scenario.runFor(4_000);
  expect(stateOf(leader)).toBe("ok");
});

test("a leader can be drained while the preferred replica is distant", () => {
  const scenario = newScenario(1);
  const distant = scenario.leader();
  slowDown(scenario, distant, 30);
  scenario.runFor(20_000);
  expect(stateOf(distant)).toBe("slow");
  const leader = scenario.leader();
  const [joining] = scenario.cluster.spares as [SimHost];
  scenario.changeMembers(leader, (draft) =>
    admitNode(draft, joining.info, { certified: true, tokenHash: undefined, nowMs: 0 }),
  );
  scenario.waitUntil("the new node is in the map", () => leader.node!.map.nodes.has(joining.info.id));
  joining.plan = emptyMap(leader.node!.map.clusterId);
  joining.start();
  scenario.changeMembers(leader, (draft) => drainNode(draft, leader.name, "removed"));
  scenario.runFor(30_000);
  expect(joining.node!.map.nodes.has(leader.info.id)).toBe(false);
});
