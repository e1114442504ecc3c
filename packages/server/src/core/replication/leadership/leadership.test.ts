import { expect, test } from "vitest";
import { type GroupId, groupId, type NodeId, nodeId, replicaId } from "../../base/index.ts";
import type { RaftCore } from "../../raft/index.ts";
import type { ClusterMap } from "../cluster/index.ts";
import type { Replica } from "../replica/index.ts";
import { LeaderEligibility } from "./leader-eligibility.ts";
import { Leadership, type LeadershipDependencies } from "./leadership.ts";
import { Traffic } from "./traffic.ts";

const G: GroupId = groupId(1);
const nodes: readonly NodeId[] = [1, 2, 3].map((number) => nodeId(number.toString(16).padStart(40, "0")));

interface World {
  readonly replica: { leader: number; electing: boolean };
  readonly up: Set<NodeId>;
  readonly eligibility: LeaderEligibility;
  readonly campaigns: GroupId[];
  readonly leadership: Leadership;
}

const steadyHints = (isUp: (node: NodeId) => boolean): LeadershipDependencies["hints"] => ({
  isUp,
  isSteady: () => true,
  isIneligible: () => false,
  isOverloaded: () => false,
  isVoteOnly: () => false,
  indexStateOf: () => undefined,
  applyLagMsOf: () => 0,
});

/** One node of a group with three members: the preferred leader, or another node chosen by position. */
function preferred(leaves?: true, place = 0, lagsMs: readonly number[] = [0, 0, 0]): World {
  const replica = {
    applyLagMs: lagsMs[place],
    group: G,
    id: replicaId(place + 1),
    leader: 0,
    electing: false,
    serves: true,
  };
  const up = new Set<NodeId>();
  const campaigns: GroupId[] = [];
  const eligibility = new LeaderEligibility({ isDisputed: false });
  const members = nodes.map((node, at) => ({ node, replica: replicaId(at + 1), ...(at === 0 && { leaves }) }));
  const leadership = new Leadership({
    self: nodes[place] as NodeId,
    raft: {
      campaign: (group: GroupId) => campaigns.push(group),
      forgetLeader: () => {
        replica.leader = 0;
      },
    } as unknown as RaftCore,
    map: { current: { shards: [{ group: G, replicas: members }] } as unknown as ClusterMap },
    replicas: new Map([[G, replica as unknown as Replica]]),
    eligibility,
    diskReports: new Map(),
    hints: {
      ...steadyHints((node) => node === nodes[place] || up.has(node)),
      applyLagMsOf: (node) => lagsMs[nodes.indexOf(node)]!,
    },
    traffic: new Traffic(),
  });
  return { replica, up, eligibility, campaigns, leadership };
}

test("the preferred replica campaigns as soon as a majority is reachable, and stops once there is a leader", () => {
  const { replica, up, campaigns, leadership } = preferred();
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([]);
  up.add(nodes[1] as NodeId);
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([G]);
  replica.leader = 1;
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([G]);
});

test("a leaving replica does not campaign, and the next one is preferred", () => {
  const { up, campaigns, leadership } = preferred(true);
  up.add(nodes[1] as NodeId);
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([]);
});

test("the preferred replica does not campaign during a leadership transfer to another replica", () => {
  const { replica, up, campaigns, leadership } = preferred();
  up.add(nodes[1] as NodeId);
  // The target of the transfer is campaigning: there is a new term and no leader.
  replica.electing = true;
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([]);
  replica.electing = false;
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([G]);
});

test("an ineligible node does not campaign, even if the map prefers it", () => {
  const { up, eligibility, campaigns, leadership } = preferred();
  up.add(nodes[1] as NodeId);
  eligibility.diskFull = true;
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([]);
  eligibility.diskFull = false;
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([G]);
});

test("when a leader exits and no other node is eligible, they campaign one after the other", () => {
  const ticksOf = (place: number): number => {
    const { replica, up, eligibility, campaigns, leadership } = preferred(undefined, place);
    for (const node of nodes.slice(0, 2)) up.add(node);
    eligibility.diskFull = true;
    replica.leader = 3;
    leadership.nodeGone(nodes[2] as NodeId);
    for (let ticks = 0; ; ticks += 1) {
      if (campaigns.length > 0) return ticks;
      leadership.tick(1, 0);
    }
  };
  expect(new Set([ticksOf(0), ticksOf(1)])).toEqual(new Set([2, 3]));
});

test.each([
  [[0, 9_000, 0], 0],
  [[9_000, 0, 0], 1],
  [[2_000, 9_000, 0], 0],
  [[9_000, 2_000, 0], 1],
])("with the lags %j, replica %i campaigns first", (lagsMs, first) => {
  const ranks = [0, 1].map((place) => {
    const { replica, up, leadership } = preferred(undefined, place, lagsMs);
    for (const node of nodes) up.add(node);
    return leadership.rankOf(replica as Replica, nodes[2] as NodeId);
  });
  expect(ranks[first]).toBeLessThan(ranks[1 - first]!);
});

test("a preferred replica that lags in applying does not campaign early", () => {
  const { up, campaigns, leadership } = preferred(undefined, 0, [5_000, 0, 0]);
  up.add(nodes[1] as NodeId);
  leadership.campaignWherePreferred();
  expect(campaigns).toEqual([]);
});

interface Work {
  readonly hasFollower?: true;
  readonly linksUnhealthy?: true;
  readonly isAdvancing?: true;
  readonly lacksLinks?: true;
  readonly diskUnhealthy?: true;
  readonly sendsSnapshot?: true;
  readonly needsThisLeader?: true;
  readonly isStaging?: true;
  readonly isExportingSlots?: true;
  readonly isCoordinator?: true;
  readonly isResharding?: true;
}

test.each<[string, Work, boolean]>([
  ["is idle", {}, true],
  ["sends a snapshot", { sendsSnapshot: true }, false],
  ["has a peer that catches up after its copy", { needsThisLeader: true }, false],
  ["stages a large write", { isStaging: true }, false],
  ["is the source of a move", { isResharding: true, isExportingSlots: true }, false],
  ["has a peer that catches up", { hasFollower: true }, false],
  ["has such a peer, but poor links", { hasFollower: true, linksUnhealthy: true }, true],
  ["has a stalled snapshot and poor links", { sendsSnapshot: true, linksUnhealthy: true }, true],
  ["sends a copy over poor links", { isAdvancing: true, linksUnhealthy: true }, false],
  ["sends a copy, but lacks links", { isAdvancing: true, linksUnhealthy: true, lacksLinks: true }, true],
  ["stages a large write over poor links", { isStaging: true, linksUnhealthy: true }, true],
  ["sends a snapshot after its disk has recovered", { sendsSnapshot: true, diskUnhealthy: true }, false],
  ["coordinates a move", { isResharding: true, isCoordinator: true }, false],
  ["takes no part in a move", { isResharding: true }, true],
  ["was the source of a move that has ended", { isExportingSlots: true }, true],
  ["coordinates while no slots move", { isCoordinator: true }, true],
])("a leader that %s: whether it returns the leadership to the preferred replica", (_name, work, isReturned) => {
  const replicas = nodes.map((node, at) => ({ node, replica: replicaId(at + 1) }));
  const map = {
    shards: [{ group: G, replicas }],
    ...(work.isCoordinator && { coordinator: G }),
    ...(work.isResharding && { reshard: { target: [] } }),
  };
  const leader = {
    group: G,
    id: replicaId(2),
    leads: true,
    serves: true,
    applied: 7,
    stateMachine: { applied: { confState: { voters: [1, 2, 3] } } },
    transfers: { running: work.sendsSnapshot, pins: { following: work.hasFollower ? [{}] : [] }, outgoing: work },
    requests: work,
  };
  const targets: number[] = [];
  const raft = {
    progress: () => [{ peer: 1, recentActive: true, matched: 7 }],
    transferLeader: (_group: GroupId, to: number) => targets.push(to),
  };
  new Leadership({
    self: nodes[1] as NodeId,
    raft: raft as unknown as RaftCore,
    map: { current: map as unknown as ClusterMap },
    replicas: new Map([[G, leader as unknown as Replica]]),
    eligibility: Object.assign(new LeaderEligibility({ isDisputed: false }), {
      diskUnhealthy: work.diskUnhealthy === true,
      linksUnhealthy: work.linksUnhealthy === true,
      peersWithMoreLinks: work.lacksLinks ? [nodes[0]] : [],
    }),
    diskReports: new Map(),
    hints: steadyHints(() => true),
    traffic: new Traffic(),
  }).tick(0, 0);
  expect(targets).toEqual(isReturned ? [1] : []);
});

test("a learner is not asked to lead, even if it is preferred and has the longest log", () => {
  const replicas = nodes.map((node, at) => ({ node, replica: replicaId(at + 1) }));
  const leader = {
    group: G,
    id: 2,
    leads: true,
    applied: 7,
    stateMachine: { applied: { confState: { voters: [2, 3] } } },
    transfers: { pins: { following: [] }, outgoing: {} },
    requests: {},
  };
  const targets: number[] = [];
  const leadership = new Leadership({
    self: nodes[1],
    raft: {
      progress: () => [1, 3].map((peer) => ({ peer, recentActive: true, matched: 10 - peer })),
      transferLeader: (_group: GroupId, to: number) => targets.push(to),
    },
    map: { current: { shards: [{ group: G, replicas }] } },
    replicas: new Map([[G, leader]]),
    eligibility: new LeaderEligibility({ isDisputed: false }),
    hints: steadyHints(() => true),
    traffic: new Traffic(),
  } as unknown as LeadershipDependencies);
  leadership.tick(0, 0);
  leadership.transferAll();
  expect(targets).toEqual([3]);
});

test.each([
  [899, []],
  [900, [1]],
])("a laggard with 900 entries hands over only to a voter that has them all, which has %i", (matched, expected) => {
  const replicas = nodes.map((node, at) => ({ node, replica: replicaId(at + 1) }));
  const leader = {
    group: G,
    id: 2,
    leadsWithOldEntries: true,
    applyLagMs: 5_000,
    applied: 7,
    lastIndex: 900,
    stateMachine: { applied: { confState: { voters: [1, 2, 3] } } },
  };
  const targets: number[] = [];
  new Leadership({
    self: nodes[1],
    raft: {
      progress: () => [{ peer: 1, recentActive: true, matched }],
      transferLeader: (_group: GroupId, to: number) => targets.push(to),
    },
    map: { current: { shards: [{ group: G, replicas }] } },
    replicas: new Map([[G, leader]]),
    eligibility: new LeaderEligibility({ isDisputed: false }),
    hints: steadyHints(() => true),
    traffic: new Traffic(),
  } as unknown as LeadershipDependencies).tick(1, 0);
  expect(targets).toEqual(expected);
});
