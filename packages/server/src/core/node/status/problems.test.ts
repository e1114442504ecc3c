import { expect, test } from "vitest";
import { clusterId, groupId, index, LEVEL_NEWEST, type NodeId, nodeId, replicaId, term } from "../../base/index.ts";
import { Role } from "../../raft/index.ts";
import { type ClusterMap, emptyMap, membershipOf } from "../../replication/cluster/index.ts";
import { idleStatusModel } from "../testing/status-model.ts";
import type { NodeObservations, ReplicaState } from "./model.ts";
import { findProblems } from "./problems.ts";

const SELF = nodeId("a".repeat(40));
const PEER = nodeId("b".repeat(40));

/** Two shards, each with a replica on both nodes. */
const MAP: ClusterMap = {
  ...emptyMap(clusterId("c".repeat(40))),
  shards: [1, 2].map((shard) => ({
    group: groupId(shard),
    slots: [],
    epoch: 1,
    replicas: [SELF, PEER].map((node, at) => ({ node, replica: replicaId(10 * shard + at) })),
  })),
};

const follower = (shard: number, changes: Partial<ReplicaState> = {}): ReplicaState => ({
  isCoordinator: false,
  locksHeldMs: 0,
  group: groupId(shard),
  replica: replicaId(10 * shard),
  role: Role.follower,
  term: term(1),
  level: LEVEL_NEWEST,
  leader: PEER,
  applied: index(1),
  commit: index(1),
  lastIndex: index(1),
  keys: 0,
  behind: 0,
  stopped: undefined,
  damaged: undefined,
  isCatchingUp: false,
  leaderChanges: 0,
  sessions: 0,
  snapshots: { sent: 0, failed: 0, installed: 0 },
  ...changes,
});

/** Returns the problems of a node that is healthy except for `changes`. Those that make it unready start with `!`. */
function problemsWith(changes: Partial<NodeObservations>): string[] {
  const node = { ...idleStatusModel(SELF, MAP), replicas: [follower(1), follower(2)], ...changes };
  return findProblems(node).map(({ kind, unready, text }) => `${unready ? "!" : ""}${kind}: ${text}`);
}

test("a healthy node has no problems", () => {
  expect(problemsWith({})).toEqual([]);
});

test("a new shard without slots leaves the node ready, unless it is the coordinator's", () => {
  const map = { ...MAP, shards: MAP.shards.slice(0, 1), slotlessShards: MAP.shards.slice(1) };
  const electing = { leaderlessGroups: [groupId(2)] };
  const notCreated = { replicas: [follower(1)] };
  for (const state of [electing, notCreated]) {
    expect(problemsWith({ ...state, map })).toEqual([expect.stringMatching(/^(no-leader|catching-up)/)]);
    expect(problemsWith({ ...state, map: { ...map, coordinator: groupId(2) } })[0]).toMatch(/^!/);
  }
  expect(problemsWith({ map, leaderlessGroups: [groupId(1), groupId(2)] })[0]).toMatch(/^!no-leader/);
});

test("a replica that lags leaves the node ready, and one that is catching up does not", () => {
  const lagging = follower(1, { behind: 5 });
  expect(problemsWith({ replicas: [lagging, follower(2)] })).toEqual(["behind: behind in shard 1: 5 entries behind"]);
  expect(problemsWith({ replicas: [lagging, follower(2, { isCatchingUp: true, behind: 2 })] })).toEqual([
    "!catching-up: catching up in shard 2: 7 entries behind",
  ]);
});

test("a replica that lags in applying makes the node unready, also while its shard has no leader", () => {
  const replicas = [follower(1, { applyLagMs: 11_200 }), follower(2, { applyLagMs: 700 })];
  const lag = "!apply-lag: lags in applying in shards 1, 2: the stored entries need about 12 s";
  expect(problemsWith({ replicas })).toEqual([lag]);
  expect(problemsWith({ replicas, leaderlessGroups: [groupId(1)] })).toContain(lag);
  expect(problemsWith({ replicas: [follower(1, { applyLagMs: 2_000, refusesAppends: true }), follower(2)] })).toEqual([
    expect.stringMatching(/shard 1: .* 2 s, and the write-ahead log has no room for more$/),
  ]);
});

test("a replica that is stopped or has no leader is not also reported as catching up", () => {
  const replicas = [follower(1, { isCatchingUp: true }), follower(2, { isCatchingUp: true, stopped: "bad checksum" })];
  expect(problemsWith({ replicas, leaderlessGroups: [groupId(1)] })).toEqual([
    "!no-leader: no leader can be reached for shard 1",
    "!replica-stopped: the replica of shard 2 has stopped: bad checksum",
  ]);
});

test("an assigned replica that does not exist yet counts as catching up, unless it waits at the barrier", () => {
  const replicas = [follower(1)];
  expect(problemsWith({ replicas })).toEqual(["!catching-up: catching up in shard 2"]);
  expect(problemsWith({ replicas, bootstrapWaitsFor: [PEER] })).toEqual([expect.stringMatching(/^!not-met: /)]);
});

test("a corrupt replica names the unreachable members that its rebuild waits for", () => {
  const peers = [
    { node: PEER, name: "b", up: false, droppedMessages: 0 },
    { node: nodeId("d".repeat(40)), name: "d", up: false, droppedMessages: 0 },
  ];
  expect(problemsWith({ peers, replicas: [follower(1, { damaged: "bad row" }), follower(2)] })).toEqual([
    expect.stringMatching(/^replica-damaged: .* will be rebuilt when b can be reached: bad row$/),
    "node-unreachable: not connected to b, d",
  ]);
});

test("a leader reports a batch that has held its locks for long, and says whether the coordinator is down", () => {
  const locked = (locksHeldMs: number, role: Role): Partial<NodeObservations> => ({
    map: { ...MAP, coordinator: groupId(3) },
    replicas: [follower(1, { locksHeldMs, role }), follower(2)],
  });
  expect([problemsWith(locked(9_000, Role.leader)), problemsWith(locked(60_000, Role.follower))]).toEqual([[], []]);
  expect(problemsWith(locked(12_000, Role.leader))).toEqual([
    expect.stringMatching(/^batch-stuck: .* in shard 1 for 12 s.*can reach this node/),
  ]);
  expect(problemsWith({ ...locked(12_000, Role.leader), leaderlessGroups: [groupId(3)] })).toEqual([
    "!no-leader: no leader can be reached for the coordinator",
    expect.stringMatching(/^batch-stuck: .*start a majority of the coordinator's replicas$/),
  ]);
});

test("a learner that has caught up says which node it waits for, and is ready only if its group merely grows", () => {
  const [c, d, e] = ["c", "d", "e"].map((letter) => nodeId(letter.repeat(40))) as [NodeId, NodeId, NodeId];
  const peers = Object.entries({ b: PEER, c, d, e }).map(([name, node]) => ({ name, node, up: node !== e }));
  const voters = [PEER, c, d].map((node, at) => ({ node, replica: replicaId(11 + at) }));
  const learner = follower(1, { isLearner: true, voterSets: [voters.map(({ replica }) => replica)] });
  const problems = (members: object[], changes: Partial<ReplicaState> = {}, copies = 5): string[] => {
    const shards = [{ ...MAP.shards[0], replicas: [{ node: SELF, replica: learner.replica }, ...members] }];
    const map = { ...MAP, shards, membership: { ...membershipOf(MAP), copies, areCopiesChosen: true } };
    const observed = { map, peers, replicas: [{ ...learner, ...changes }] } as unknown as NodeObservations;
    return problemsWith(observed).filter((text) => !text.startsWith("node-unreachable"));
  };
  const waiting = [expect.stringMatching(/^learner-waiting: caught up in shard 1, and waiting for e, /)];
  expect(problems(voters)).toEqual(waiting);
  expect(problems([...voters, { node: e, replica: replicaId(14) }])).toEqual(waiting);
  const unready = ["!catching-up: catching up in shard 1"];
  expect(problems(voters, { isCatchingUp: true })).toEqual(unready);
  expect(problems(voters, {}, 3)).toEqual(unready);
  for (const gone of [{ leaves: true }, { damaged: true }])
    expect(problems([{ ...voters[0], ...gone }, ...voters.slice(1)])).toEqual(unready);
});
