import type { NodeId, ReplicaId } from "../../base/index.ts";
import type { ConfState } from "../../raft/index.ts";
import { type ClusterMap, machineOf, type ReplicaInfo } from "../../replication/cluster/index.ts";
import type { LinkGraph } from "./link-graph.ts";

export type DomainKind = "node" | "machine" | "zone";

/** Why one failure would leave a group without a quorum. The names of these fields and values are public. */
export interface QuorumRisk {
  /**
   * - `placement`: the quorum depends on several replicas in one machine or zone, although the cluster spans others.
   * - `outage`: the group would survive if all its replicas were working.
   * - `lag`: a quorum would remain, but would serve nothing until one of its replicas had applied its entries.
   * - `network`: enough replicas would remain, but they could not reach each other.
   * - `size`: there are too few replicas, machines or zones, as in a cluster on one host.
   */
  readonly cause: "placement" | "outage" | "lag" | "network" | "size";
  /** The nodes, machines or zones that the group cannot lose. */
  readonly dependsOn: readonly string[];
}

export interface GroupVoters {
  readonly replicas: readonly ReplicaInfo[];
  /** See `voterSetsOf`. */
  readonly voterSets: readonly (readonly ReplicaId[])[];
  readonly links: LinkGraph;
  isWorking(node: NodeId): boolean;
  /** The node's replica lags in applying. It counts for a quorum, but could not serve as the leader. */
  lags(node: NodeId): boolean;
}

/** True if a working voter reaches a majority of each voter set without the lost nodes. */
export function hasConnectedQuorum(group: GroupVoters, isLost: (node: NodeId) => boolean = () => false): boolean {
  const voters = workingVotersOf(group).filter(({ node }) => !isLost(node));
  return voters.some((leader) => {
    const reached = voters.filter(({ node }) => group.links.connects(leader.node, node, isLost));
    return group.voterSets.every(
      (set) => 2 * reached.filter(({ replica }) => set.includes(replica)).length > set.length,
    );
  });
}

const workingVotersOf = (group: GroupVoters): ReplicaInfo[] =>
  group.replicas.filter(
    ({ replica, node }) => group.voterSets.some((set) => set.includes(replica)) && group.isWorking(node),
  );

/** A group needs a majority of each set. There are two in a joint configuration. */
export const voterSetsOf = ({ voters, votersOutgoing }: ConfState): (readonly ReplicaId[])[] =>
  [voters, votersOutgoing].filter(({ length }) => length > 0);

/**
 * With this many domains, a quorum in one of them deserves a warning. A second machine is usually meant to protect against
 * the loss of the first, but many regions have only two zones.
 */
const WARNED_DOMAINS_MIN: Readonly<Record<DomainKind, number>> = {
  node: Number.POSITIVE_INFINITY,
  machine: 2,
  zone: 3,
};

/** The cluster's nodes, machines or zones. Assumed machines count like declared ones, because this only reports. */
export class FailureDomains {
  readonly kind: DomainKind;
  readonly count: number;
  readonly #names: ReadonlyMap<NodeId | undefined, string>;

  /** Zones are left out if no node has one. */
  static allOf(map: ClusterMap): FailureDomains[] {
    const hasZones = [...map.nodes.values()].some(({ zone }) => zone !== undefined);
    const kinds: DomainKind[] = hasZones ? ["node", "machine", "zone"] : ["node", "machine"];
    return kinds.map((kind) => new FailureDomains(map, kind));
  }

  constructor(map: ClusterMap, kind: DomainKind) {
    this.kind = kind;
    this.#names = new Map(
      [...map.nodes.values()].map(({ id, name, zone }) => {
        const names = { node: name, machine: machineOf(map, id).name, zone: zone ?? `the zone of ${name}` };
        return [id, names[kind]];
      }),
    );
    this.count = new Set(this.#names.values()).size;
  }

  /** Returns undefined if the group keeps its quorum whichever one of these domains is lost. */
  riskOf(group: GroupVoters): QuorumRisk | undefined {
    const risk = this.#riskOfReplicas(group);
    const needed = this.#neededForLinks(group);
    const dependsOn = [...new Set([...(risk?.dependsOn ?? []), ...needed, ...this.#neededForLeader(group)])].sort();
    if (dependsOn.length === 0) return risk;
    return { cause: risk?.cause ?? (needed.length > 0 ? "network" : "lag"), dependsOn };
  }

  /** Returns the domains without which only voters that lag would remain. */
  #neededForLeader(group: GroupVoters): string[] {
    const nodes = workingVotersOf(group).map(({ node }) => node);
    const prompt = nodes.filter((node) => !group.lags(node));
    const domains = nodes.flatMap((node) => this.#names.get(node) ?? []);
    return domains.filter((lost) => prompt.every((node) => this.#names.get(node) === lost));
  }

  /** A group can depend on a relay that has none of its replicas. */
  #neededForLinks(group: GroupVoters): string[] {
    const nodes = workingVotersOf(group).map(({ node }) => node);
    if (nodes.every((one) => nodes.every((other) => group.links.isDirect(one, other)))) return [];
    const relays = nodes.flatMap((one) => nodes.flatMap((other) => group.links.relaysOf(one, other)));
    const domains = new Set([...nodes, ...relays].flatMap((node) => this.#names.get(node) ?? []));
    return [...domains].filter((lost) => !hasConnectedQuorum(group, (node) => this.#names.get(node) === lost));
  }

  #riskOfReplicas(group: GroupVoters): QuorumRisk | undefined {
    const nodeOf = (id: ReplicaId) => group.replicas.find(({ replica }) => replica === id)?.node;
    const sets = group.voterSets.map((voters) =>
      voters
        .map(nodeOf)
        .map((node) => ({ domain: this.#names.get(node), isWorking: node !== undefined && group.isWorking(node) })),
    );
    const domains = [...new Set(sets.flat().flatMap(({ domain }) => domain ?? []))].sort();
    const isNeeded = (lost: string, countsAll: boolean): boolean =>
      sets.some(
        (set) => 2 * set.filter((one) => one.domain !== lost && (countsAll || one.isWorking)).length <= set.length,
      );
    const dependsOn = domains.filter((domain) => isNeeded(domain, false));
    if (dependsOn.length === 0) return undefined;
    const alwaysNeeded = dependsOn.filter((domain) => isNeeded(domain, true));
    if (alwaysNeeded.length === 0) return { cause: "outage", dependsOn };
    const isShared = alwaysNeeded.some((domain) =>
      sets.some((set) => set.filter((one) => one.domain === domain).length > 1),
    );
    return { cause: isShared && this.count >= WARNED_DOMAINS_MIN[this.kind] ? "placement" : "size", dependsOn };
  }
}
