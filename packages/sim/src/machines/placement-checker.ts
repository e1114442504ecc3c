import { type GroupId, META_GROUP, type ReplicaId } from "sherd/core/base";
import { type ClusterMap, MOVES_PER_NODE_MAX, membersOf, placementsOf } from "sherd/core/replication/cluster";
import type { SimHost } from "../node/index.ts";
import { Violation } from "../world/index.ts";

/** Checks the voters in the groups' Raft configurations against the machines on which the nodes really run. */
export class PlacementChecker {
  /** The newest map that any node has had. */
  map: ClusterMap;
  /** The wanted sizes of the shards and of the meta group. */
  replicas = 3;
  metaReplicas = 3;
  readonly #hosts: readonly SimHost[];
  readonly #machines = new Map<ReplicaId, string | undefined>();
  readonly #latest = new Map<GroupId, { readonly index: number; readonly voters: readonly ReplicaId[] }>();

  constructor(hosts: readonly SimHost[], plan: ClusterMap) {
    this.#hosts = hosts;
    this.map = plan;
    this.#learn(plan);
  }

  get areMachinesDeclared(): boolean {
    return [...this.map.nodes.values()].every(({ machine }) => machine !== undefined);
  }

  /** Every group has the wanted number of voters, each on its own machine, and those are all its replicas. */
  get isSpread(): boolean {
    return placementsOf(this.map).every(({ group, replicas }) => {
      const voters = this.#latest.get(group)?.voters ?? [];
      const wanted = group === META_GROUP ? this.metaReplicas : this.replicas;
      return replicas.length === wanted && new Set(voters.map((voter) => this.#machines.get(voter))).size === wanted;
    });
  }

  describe(): string {
    return [...this.#latest].map(([group, { voters }]) => this.#describe(group, voters)).join("; ");
  }

  check(): void {
    const nodes = this.#hosts.flatMap(({ node }) => node ?? []);
    for (const { map } of nodes) if (map.version > this.map.version) this.#learn(map);
    for (const { group, stateMachine } of nodes.flatMap((node) => [...node.replicas()])) {
      const { index, confState } = stateMachine.applied;
      const before = this.#latest.get(group);
      if (index <= (before?.index ?? 0)) continue;
      this.#latest.set(group, { index, voters: confState.voters });
      if (this.areMachinesDeclared) this.#checkChange(group, before?.voters ?? [], confState.voters);
    }
  }

  /** Returns the most moves that one node takes part in. The limit holds only while no node is leaving. */
  checkMoves(): number {
    const ends = placementsOf(this.map).flatMap(({ replicas }) => {
      const newest = Math.max(...replicas.map(({ replica }) => replica));
      return replicas.length > 3 ? replicas.filter(({ replica, leaves }) => leaves === true || replica === newest) : [];
    });
    const most = Math.max(...this.#hosts.map(({ info }) => ends.filter(({ node }) => node === info.id).length));
    if (most > MOVES_PER_NODE_MAX)
      throw new Violation("no node exceeds its limit of moves", `a node has ${most} moves`);
    return most;
  }

  #checkChange(group: GroupId, before: readonly ReplicaId[], after: readonly ReplicaId[]): void {
    // A leader that moves within its machine may vote beside its successor until it has handed the leadership over.
    const staying = after.filter(
      (voter) => !membersOf(this.map, group).some(({ replica, leaves }) => replica === voter && leaves),
    );
    for (const added of after.filter((voter) => !before.includes(voter))) {
      const count = (voters: readonly ReplicaId[]): number =>
        voters.filter((voter) => this.#machines.get(voter) === this.#machines.get(added)).length;
      if (count(staying) > Math.max(1, count(before)))
        throw new Violation("no machine gets a second voter", this.#describe(group, after));
    }
  }

  #learn(map: ClusterMap): void {
    this.map = map;
    for (const { replica, node } of placementsOf(map).flatMap(({ replicas }) => replicas))
      this.#machines.set(replica, this.#hosts.find(({ info }) => info.id === node)?.info.machine);
  }

  #describe(group: GroupId, voters: readonly ReplicaId[]): string {
    return `group ${group} has voters on ${voters.map((voter) => this.#machines.get(voter)).join()}`;
  }
}
