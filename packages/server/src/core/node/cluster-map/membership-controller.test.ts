import { expect, test } from "vitest";
import {
  clusterId,
  type GroupId,
  groupId,
  index,
  META_GROUP,
  type NodeId,
  nodeId,
  replicaId,
  term,
} from "../../base/index.ts";
import type { PeerLinks } from "../../env/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import type { PeerProgress, RaftCore } from "../../raft/index.ts";
import {
  type ClusterMap,
  type GroupReport,
  type MembersChange,
  membershipOf,
} from "../../replication/cluster/index.ts";
import { decodeMessage, type MembersMessage, MessageTag } from "../../replication/messages/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import { MembershipController } from "./membership-controller.ts";

const [SELF, SECOND, THIRD, FOURTH] = ["a", "b", "c", "d"].map((digit) => nodeId(digit.repeat(40))) as [
  NodeId,
  NodeId,
  NodeId,
  NodeId,
];
const SHARD = groupId(1);
const LOOK_MS = 500;

/** A map in which the shard's fourth replica replaces its third, whose node is leaving. */
function mapOf(): ClusterMap {
  const nodes = [SELF, SECOND, THIRD, FOURTH];
  const replicas = nodes.map((node, at) => ({ replica: replicaId(at + 1), node }));
  const map = {
    clusterId: clusterId("c".repeat(40)),
    version: 1,
    nodes: new Map(nodes.map((id) => [id, { id }])),
    metaReplicas: [{ replica: replicaId(9), node: SELF }],
    shards: [{ group: SHARD, slots: [], epoch: 1, replicas }],
  } as unknown as ClusterMap;
  const leaving = [{ node: THIRD, why: "removed" } as const];
  return { ...map, membership: { ...membershipOf(map), copies: 3, leaving } };
}

const reportOf = (changes: number, voters: readonly number[], learners: readonly number[] = []): GroupReport => ({
  group: SHARD,
  leader: replicaId(2),
  term: term(5),
  changes,
  voters: voters.map(replicaId),
  learners: learners.map(replicaId),
  joint: false,
  active: [...voters, ...learners].map(replicaId),
  caughtUp: [...voters, ...learners].map(replicaId),
});

class World {
  nowMs = 0;
  readonly down: Set<NodeId> = new Set();
  metaLeader: NodeId = SELF;
  readonly lagging: Set<NodeId> = new Set();
  readonly proposed: { readonly change: MembersChange; readonly complete: (reply: Reply) => void }[] = [];
  readonly sent: MembersMessage[] = [];
  /** The followers' progress, as the local leaders see it. */
  progress: readonly PeerProgress[] = [];
  readonly woken: GroupId[] = [];
  /** The number of configuration changes that local leaders were ordered to make. */
  reconfigured = 0;
  readonly replicas: Map<GroupId, Replica> = new Map();
  readonly members: MembershipController;

  constructor() {
    const links: Pick<PeerLinks, "send"> = {
      send: (_to, bytes) => {
        const message = decodeMessage(bytes);
        if (message.tag === MessageTag.members) this.sent.push(message.members);
      },
    };
    this.members = new MembershipController({
      self: SELF,
      env: { monotonicMs: () => this.nowMs, log: () => undefined, requestIteration: () => undefined },
      raft: { progress: () => this.progress, wake: (group: GroupId) => this.woken.push(group) } as unknown as RaftCore,
      log: { last: () => index(1) },
      links,
      map: { current: mapOf() },
      replicas: this.replicas,
      diskReports: new Map(),
      hints: {
        isVoteOnly: () => false,
        applyLagMsOf: (node) => (this.lagging.has(node) ? 5_000 : 0),
        indexStateOf: () => undefined,
        reachableLeader: () => this.metaLeader,
        isUp: (node) => !this.down.has(node),
      },
      propose: (change, complete) => void this.proposed.push({ change, complete }),
    });
  }

  /** Adds a local leader. `applied` is the term of the last entry that it has applied. */
  lead(group: GroupId, applied = 5): void {
    const confState = { voters: [replicaId(1)], learners: [], votersOutgoing: [] };
    const stateMachine = { applied: { term: term(applied), confState } };
    const reconfigure = (): void => void (this.reconfigured += 1);
    const replica = {
      group,
      id: replicaId(1),
      leads: true,
      term: term(5),
      removals: { isPending: false },
      configurations: 0,
      stateMachine,
      reconfigure,
    };
    this.replicas.set(group, replica as unknown as Replica);
  }

  /** Ticks for this long, and delivers the same report on each tick. */
  hear(report: GroupReport, forMs: number): void {
    for (const untilMs = this.nowMs + forMs; this.nowMs < untilMs; this.nowMs += LOOK_MS) {
      this.members.receive({ reports: [report] });
      this.members.tick();
    }
  }
}

test("a new meta leader does not drop a voter because of a delayed report", () => {
  const world = new World();
  world.lead(META_GROUP);
  world.down.add(FOURTH);
  world.hear(reportOf(0, [1, 2, 3]), LOOK_MS);
  world.hear(reportOf(2, [1, 2, 4]), 10_000);
  expect(world.proposed.length).toBeGreaterThan(0);
  for (const { change } of world.proposed) expect(change.membership.removed).not.toContain(replicaId(4));
});

test("no replica is promoted while a change of the map could remove it", () => {
  const world = new World();
  world.lead(META_GROUP);
  world.down.add(FOURTH);
  world.hear(reportOf(0, [1, 2, 3]), 5_000);
  expect(world.proposed.map(({ change }) => change.membership.removed)).toEqual([[replicaId(4)]]);
  world.down.clear();
  world.hear(reportOf(1, [1, 2, 3], [4]), 5_000);
  expect(world.sent).toEqual([]);
  // The proposal loses a conflict, so the map keeps the replica.
  world.proposed[0]?.complete({ type: "error", kind: "CONFLICT", text: "2" });
  world.hear(reportOf(1, [1, 2, 3], [4]), LOOK_MS);
  expect(world.sent).toMatchObject([{ step: { change: { promote: 4, remove: 3 } } }]);
});

test("a new leader sends no report until it has applied an entry of its own term", () => {
  const world = new World();
  world.lead(META_GROUP);
  world.lead(SHARD, 4);
  for (; world.nowMs < 10_000; world.nowMs += LOOK_MS) world.members.tick();
  expect(world.reconfigured).toBe(0);
  world.lead(SHARD);
  world.members.tick();
  expect(world.reconfigured).toBe(1);
});

test("a quiescent group with inactive followers is woken, so that its members can change", () => {
  const world = new World();
  world.lead(SHARD);
  const of = (recentActive: boolean): PeerProgress => ({
    peer: replicaId(2),
    matched: index(1),
    next: index(2),
    recentActive,
    state: "replicate",
  });
  world.progress = [of(false)];
  world.members.tick();
  expect(world.woken).toEqual([SHARD]);
  world.progress = [of(true)];
  world.members.tick();
  expect(world.woken).toEqual([SHARD]);
});

test("a follower that has all entries but lags in applying them is not reported as caught up", () => {
  const world = new World();
  world.lead(SHARD);
  const progress = { matched: index(1), next: index(2), recentActive: true, state: "replicate" } as const;
  world.progress = [2, 4].map((peer) => ({ ...progress, peer: replicaId(peer) }));
  world.metaLeader = SECOND;
  world.lagging.add(FOURTH);
  for (; world.nowMs < 4 * LOOK_MS; world.nowMs += LOOK_MS) world.members.tick();
  expect(world.sent.at(-1)?.reports).toMatchObject([{ active: [2, 4], caughtUp: [2] }]);
});
