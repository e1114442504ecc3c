import { expect } from "vitest";
import {
  bootCounter,
  clusterId,
  type GroupId,
  groupId,
  META_GROUP,
  type NodeId,
  nodeId,
  type ReplicaId,
  replicaId,
  term,
} from "../../../base/index.ts";
import type { GroupReport } from "../cluster-view.ts";
import { type GroupStep, nextSteps } from "../controller.ts";
import { changeMembers, placementsOf } from "../membership.ts";
import { MembershipDraft } from "../membership-draft.ts";
import type { ClusterMap, NodeInfo } from "../types.ts";

export const nodeNamed = (number: number): NodeInfo => ({
  id: nodeId(number.toString(16).padStart(40, "0")),
  name: `n${number}`,
  addresses: { host: "h", peerPort: 1, respPort: 2, clusterPort: 3, grpcPort: 4, httpPort: 5 },
  bootCounter: bootCounter(1),
  directory: undefined,
});

/** A model of the Raft groups. Each accepts a step only for its current configuration. */
export class Model {
  map: ClusterMap;
  readonly down: Set<NodeId> = new Set();
  readonly damaged: Set<ReplicaId> = new Set();
  /** Nodes whose replicas reply, but have not caught up. */
  readonly lagging: Set<NodeId> = new Set();
  readonly groups: Map<GroupId, { voters: ReplicaId[]; learners: ReplicaId[]; leader: ReplicaId; changes: number }>;
  /** Removed replicas. None may return. */
  readonly gone: Set<ReplicaId> = new Set();
  /** How long the nodes that are down have been unreachable. */
  awayMs = 0;
  /** Replicas that have received a snapshot. */
  made = 0;
  areMachinesStable = true;
  readonly newNodes: Set<NodeId> = new Set();
  #version = 0;

  constructor(nodes: number, shards: number, copies: number, metaReplicas: number = nodes >= 3 ? 3 : 1) {
    const infos = Array.from({ length: nodes }, (_, at) => nodeNamed(at + 1));
    let last = 0;
    const members = (first: number, count: number) =>
      Array.from({ length: count }, (_, at) => {
        last += 1;
        return { replica: replicaId(last), node: (infos[(first + at) % nodes] as NodeInfo).id };
      });
    this.map = {
      clusterId: clusterId("c".repeat(40)),
      version: 0,
      nodes: new Map(infos.map((info) => [info.id, info])),
      metaReplicas: members(0, metaReplicas),
      shards: Array.from({ length: shards }, (_, at) => ({
        group: groupId(at + 1),
        slots: [],
        replicas: members(at, Math.min(copies, nodes)),
        epoch: 1,
      })),
    };
    this.groups = new Map(
      placementsOf(this.map).map(({ group, replicas }) => {
        const voters = replicas.map(({ replica }) => replica);
        return [group, { voters, learners: [], leader: voters[0] as ReplicaId, changes: 0 }];
      }),
    );
  }

  operator(make: (draft: MembershipDraft) => void): void {
    const draft = new MembershipDraft(this.map);
    make(draft);
    this.#apply(draft);
  }

  #apply({ change }: Pick<MembershipDraft, "change">): void {
    this.#version += 1;
    if (change !== undefined) this.map = changeMembers(this.map, change, this.#version);
  }

  nodeOf(group: GroupId, replica: ReplicaId): NodeId | undefined {
    const members = placementsOf(this.map).find((one) => one.group === group)?.replicas;
    return members?.find((one) => one.replica === replica)?.node;
  }

  #works = (group: GroupId, replica: ReplicaId): boolean => {
    const node = this.nodeOf(group, replica);
    return node !== undefined && !this.down.has(node);
  };

  /** Runs the controller once. `taken` decides which steps are delivered. Returns false if there was nothing to do. */
  turn(taken: () => boolean): boolean {
    const reports = new Map<GroupId, GroupReport>();
    for (const [group, state] of this.groups) {
      const active = [...state.voters, ...state.learners].filter((replica) => this.#works(group, replica));
      const leads = (one: ReplicaId): boolean => active.includes(one) && !this.damaged.has(one);
      if (!leads(state.leader)) state.leader = state.voters.find(leads) as ReplicaId;
      const caughtUp = active.filter((replica) => !this.lagging.has(this.nodeOf(group, replica) as NodeId));
      reports.set(group, { group, term: term(1), joint: false, active, caughtUp, ...state });
    }
    const unreachableMs = (node: NodeId): number => (this.down.has(node) ? this.awayMs : 0);
    const isUp = (node: NodeId): boolean => !this.down.has(node);
    const steps = nextSteps(this.map, {
      reports,
      corrupt: this.damaged,
      areMachinesStable: this.areMachinesStable,
      newNodes: this.newNodes,
      isUp,
      unreachableMs,
    });
    if (steps.map !== undefined && taken()) this.#apply({ change: steps.map });
    for (const step of steps.groups) if (taken()) this.#step(step);
    return steps.map !== undefined || steps.groups.length > 0;
  }

  #step(step: GroupStep): void {
    const state = this.groups.get(step.group);
    if (state === undefined || state.changes !== step.mark.changes) return;
    if (step.kind === "transfer") {
      expect(this.#works(step.group, step.to)).toBe(true);
      expect(this.damaged).not.toContain(step.to);
      state.leader = step.to;
      return;
    }
    const { addLearner, promote, remove } = step.change;
    expect(remove).not.toBe(state.leader);
    state.changes += 1;
    if (addLearner !== undefined) {
      this.made += 1;
      state.learners.push(addLearner);
    }
    if (promote !== undefined) state.voters.push(promote);
    state.learners = state.learners.filter((one) => one !== promote && one !== remove);
    state.voters = state.voters.filter((one) => one !== remove);
    if (remove !== undefined) this.gone.add(remove);
    for (const one of [addLearner, promote]) if (one !== undefined) expect(this.gone).not.toContain(one);
    const working = state.voters.filter((one) => this.#works(step.group, one)).length;
    expect(working * 2).toBeGreaterThan(state.voters.length);
  }

  /** Corrupts the replica, provided that other replicas of its group have the rows. */
  damage(group: GroupId, at: number): void {
    const voters = this.groups.get(group)?.voters ?? [];
    const chosen = voters[at % voters.length] as ReplicaId;
    if (voters.some((one) => one !== chosen && !this.damaged.has(one))) this.damaged.add(chosen);
  }

  /** True if every group has a quorum and a possible leader without the node. */
  canLose(node: NodeId): boolean {
    return [...this.groups].every(([group, { voters }]) => {
      const left = voters.filter((one) => this.nodeOf(group, one) !== node);
      return left.length * 2 > voters.length && left.some((one) => !this.damaged.has(one));
    });
  }

  /** Runs until the controller has nothing to do. */
  converge(taken: () => boolean = () => true): void {
    for (let turns = 0; this.turn(taken); turns += 1) expect(turns).toBeLessThan(2_000);
  }

  /** Every group has `copies` voters on different nodes, and the map and the group agree about them. */
  expectFullyReplicated(copies: number): void {
    const members = new Set(this.map.nodes.keys());
    for (const { group, replicas } of placementsOf(this.map)) {
      const state = this.groups.get(group);
      expect(state?.learners).toEqual([]);
      expect(new Set(state?.voters)).toEqual(new Set(replicas.map(({ replica }) => replica)));
      for (const { replica } of replicas) expect(this.damaged).not.toContain(replica);
      const nodes = new Set(replicas.map(({ node }) => node));
      expect(nodes.size).toBe(replicas.length);
      expect(replicas.filter(({ leaves }) => leaves)).toEqual([]);
      for (const node of nodes) expect(members.has(node)).toBe(true);
      if (group !== META_GROUP) expect(replicas.length).toBe(copies);
    }
  }
}
