import type {
  BootCounter,
  ClusterId,
  DirectoryId,
  GroupId,
  Level,
  Lsn,
  NodeId,
  ReplicaId,
  SlotRange,
} from "../../base/index.ts";
import type { ComparisonRecord } from "./comparison.ts";
import type { RespEndpoint } from "./other-site.ts";
import type { StoredParameters } from "./parameters.ts";
import type { ClusterSettings } from "./settings.ts";

/** The addresses of a node. `host` is the host name or IP address that clients should use. */
export interface NodeAddresses {
  readonly host: string;
  readonly peerPort: number;
  /** The RESP port that forwards commands to the right node. */
  readonly respPort: number;
  /** The RESP port that replies with redirects. CLUSTER SLOTS advertises this port. */
  readonly clusterPort: number;
  readonly grpcPort: number;
  readonly httpPort: number;
}

export interface NodeInfo {
  readonly id: NodeId;
  readonly name: string;
  readonly addresses: NodeAddresses;
  /** The boot counter of the process that announced these addresses. The highest counter wins. */
  readonly bootCounter: BootCounter;
  readonly directory: DirectoryId | undefined;
  /** Nodes of one zone may fail together. A node without a zone counts as a zone of its own. */
  readonly zone?: string | undefined;
  /** The machine that the node has declared. `machineOf` also covers nodes without one. */
  readonly machine?: string | undefined;
}

export interface ReplicaInfo {
  readonly replica: ReplicaId;
  readonly node: NodeId;
  /** The replica is being replaced. It votes and receives entries for as long as a Raft configuration includes it. */
  readonly leaves?: true;
  /**
   * The replica is corrupt and has discarded its rows. It leaves even without a replacement, and never serves again.
   */
  readonly damaged?: true;
}

export type { SlotRange };

export interface SlotAssignment extends SlotRange {
  readonly group: GroupId;
}

export interface OwnedSlots extends SlotAssignment {
  /** It is 1 in the first assignment, and increases with every handover of these slots. */
  readonly epoch: number;
}

/** The moves of slots that an operator has requested. The coordinator removes the plan when they are complete. */
export interface ReshardPlan {
  /** Where the slots must go. Other slots stay where they are. */
  readonly target: readonly SlotAssignment[];
  /** The rate limit for copying rows. */
  readonly bytesPerSecond: number;
  /** The number of slots that had to move at the start. It serves only to show progress. */
  readonly slots?: number | undefined;
}

/**
 * The highest ids and the membership version when a shard was last removed. These are otherwise derived from the
 * existing shards, so a removal would make them go back, and ids would be reused.
 */
export interface ShardRemoval {
  /** Every group up to this id that the map does not list has been removed. */
  readonly lastGroup: number;
  readonly lastReplica: number;
  readonly membershipVersion: number;
}

export interface ShardInfo {
  readonly group: GroupId;
  readonly slots: readonly SlotRange[];
  readonly replicas: readonly ReplicaInfo[];
  /** Increases with every change to the shard's slots. */
  readonly epoch: number;
  /** Undefined for the shards of the bootstrap plan. */
  readonly creation?: ShardCreation | undefined;
}

/** How a shard that was added to a running cluster began. It never changes. */
export interface ShardCreation {
  /** Index of the meta group entry that added the shard. */
  readonly version: number;
  /** The first Raft configuration. These replicas start with equal, empty rows; later ones start from a snapshot. */
  readonly voters: readonly ReplicaId[];
  /** The format level that the shard starts at. */
  readonly level: Level;
}

/** An ACL user. Both strings hold raw bytes decoded as latin1. */
export interface UserInfo {
  readonly name: string;
  /** The rules in the syntax of ACL SETUSER, with passwords as hashes. */
  readonly rules: string;
}

/** All users that have been configured explicitly. */
export interface UserList {
  /** Index of the meta group entry that created this list, or 0 for the list that the node was started with. */
  readonly version: number;
  readonly list: readonly UserInfo[];
}

/** A node whose replicas are being moved away. */
export interface LeavingNode {
  readonly node: NodeId;
  /**
   * - `replaced`: its data directory is lost, and a node with a new directory may take its name.
   * - `removed`: it leaves the cluster without a successor.
   * - `drained`: it remains a member.
   */
  readonly why: "replaced" | "removed" | "drained";
  /** For a replaced node: its replicas move to other nodes without waiting for a successor. */
  readonly elsewhere?: true;
  /** For a replaced node: the node that replaced it, once one has joined. */
  readonly successor?: NodeId | undefined;
}

/** A token that authorizes a new node to join. */
export interface JoinToken {
  /** The expiry time. It is checked against a node's clock, outside the state machine. */
  readonly untilMs: number;
  /** SHA-256 of the token, in hex. */
  readonly hash: string;
}

/** The secret with which the nodes of a cluster authenticate each other. */
export interface PeerSecret {
  readonly value: string;
  /** The members that have not confirmed yet that they have stored it. A node that joins later gets it on admission. */
  readonly pending: readonly NodeId[];
}

/** The desired membership, as changed by operators and the controller since bootstrap. */
export interface Membership {
  /** The cluster id at bootstrap. The first membership change assigns a new id. */
  readonly firstId: ClusterId;
  /** Index of the meta group entry that made the last change or added a shard, or 0 if there was none. */
  readonly version: number;
  /** The replication factor: replicas per shard, provided that there are enough nodes. */
  readonly copies: number;
  /** An operator has set `copies`, so joining nodes do not raise it. */
  readonly areCopiesChosen?: true | undefined;
  /** A node that is unreachable for this long is replaced automatically. Undefined disables automatic replacement. */
  readonly replaceAfterMs?: number | undefined;
  /** The next replica id to assign. Ids are never reused. */
  readonly nextReplica: number;
  readonly leaving: readonly LeavingNode[];
  /** Permanently removed replicas, newest last. A node that still has the rows of one deletes them. */
  readonly removed: readonly ReplicaId[];
  /**
   * Those of `removed` that were neither corrupt nor in a shard with a listed mismatch, so that their removal was no
   * repair.
   */
  readonly removedIntact?: readonly ReplicaId[] | undefined;
  /** Permanently removed nodes, newest last. All peers refuse them. */
  readonly former: readonly NodeId[];
  readonly tokens: readonly JoinToken[];
  /** The shards that an operator's rebalance of the replicas has yet to move. */
  readonly targets?: readonly ReplicaTarget[] | undefined;
}

/** The nodes on which a shard's replicas should end up. */
export interface ReplicaTarget {
  readonly group: GroupId;
  readonly nodes: readonly NodeId[];
}

/** The latest recovery from a lost quorum (docs/inside/recovery.md). */
export interface Recovery {
  /** Recoveries are counted from 1. */
  readonly number: number;
  /** The version of the map that decided it. */
  readonly version: number;
  /** The groups that have lost their quorum continue in this term. */
  readonly term: number;
  readonly lost: readonly NodeId[];
  /** The surviving replicas that become the only voters of their groups. */
  readonly forced: readonly ReplicaId[];
  /** The first replicas of the groups that are recreated. */
  readonly recreated: readonly ReplicaId[];
  /** True until the coordinator has made the shards agree on their slots. Nodes refuse clients meanwhile. */
  readonly isRunning: boolean;
  /** The slots of which no complete copy has survived. */
  readonly emptied: readonly SlotRange[];
}

/** An operator's request to skip a command at which a shard has stopped (docs/inside/failed-commands.md). */
export interface CommandSkip {
  /** The version of the map on which the request was based. It identifies the request. */
  readonly id: number;
  readonly group: GroupId;
  readonly lsn: Lsn;
  /**
   * - `fencing`: the kept replicas ignore all Raft messages, so that the group cannot have a leader.
   * - `decided`: every replica skips the command. This is final.
   * - `refused`: the request has had no effect, for the given `reason`.
   */
  readonly state: "fencing" | "decided" | "refused";
  /** The quorum that has stopped at the command, and where each log ended at the time of the request. */
  readonly kept: readonly { readonly replica: ReplicaId; readonly lastIndex: number }[];
  /** The other replicas at the time of the decision. They may have applied the command, and are rebuilt. */
  readonly fenced: readonly ReplicaId[];
  readonly reason?: string | undefined;
}

/** The cluster map. It is immutable: a change produces a new map with a higher version. */
export interface ClusterMap {
  readonly clusterId: ClusterId;
  /** Index of the meta group entry that produced this map, or 0 for the bootstrap plan. */
  readonly version: number;
  readonly nodes: ReadonlyMap<NodeId, NodeInfo>;
  readonly metaReplicas: readonly ReplicaInfo[];
  /** The shards that own slots. Clients are shown only these. */
  readonly shards: readonly ShardInfo[];
  /** The shards that own no slots. Undefined until the first one is added. */
  readonly slotlessShards?: readonly ShardInfo[] | undefined;
  /** The slotless shard whose leader coordinates requests over several shards. */
  readonly coordinator?: GroupId | undefined;
  /** The settings that differ from their defaults, or were set explicitly. Read them with `clusterSettingsOf`. */
  readonly settings?: Partial<ClusterSettings> | undefined;
  /** The parameters of the nodes that CONFIG SET has changed for all of them. It needs format level 10. */
  readonly parameters?: StoredParameters | undefined;
  /**
   * The current owner of every slot, and its owner when the cluster was created. Both fields are undefined until the
   * first slot has moved. Read them with `layoutOf` and `firstLayoutOf`.
   */
  readonly layout?: readonly OwnedSlots[] | undefined;
  readonly firstLayout?: readonly SlotAssignment[] | undefined;
  readonly reshard?: ReshardPlan | undefined;
  /** The Unix time of the data in the latest backup. Undefined until one is recorded. */
  readonly lastBackupAtMs?: number | undefined;
  /** Present while the cluster is a standby. */
  readonly standby?: StandbyState | undefined;
  /** Set when a standby is opened for writes, until the cluster becomes a standby again. */
  readonly wasStandby?: true | undefined;
  /** The map version of the latest SHERD.STANDBY DEMOTE, until `read-only` is turned off. */
  readonly demotedAt?: number | undefined;
  /** The nodes to which a demoted cluster sends its Sentinel clients. Every new demotion sets it. */
  readonly otherSite?: readonly RespEndpoint[] | undefined;
  /**
   * The destinations of continuous backups, each with a recent value of its newest restorable time, or 0 if there is none
   * yet. Undefined unless the cluster is archived.
   */
  readonly archives?: readonly (readonly [lease: string, restorableToMs: number])[] | undefined;
  /** Read it with `comparisonOf`. */
  readonly comparison?: ComparisonRecord | undefined;
  /** Undefined until a shard has been removed. */
  readonly lastRemoval?: ShardRemoval | undefined;
  readonly recovery?: Recovery | undefined;
  /** Oldest first. Undefined until an operator asks to skip a command. */
  readonly skips?: readonly CommandSkip[] | undefined;
  /** Stays the same object until the users change. Undefined if no user was ever configured. */
  readonly users?: UserList | undefined;
  /** Undefined until the first membership change. */
  readonly membership?: Membership | undefined;
  /** It needs format level 10, and must not leave the nodes. `encodeMap` leaves it out. */
  readonly peerSecret?: PeerSecret | undefined;
}

/** Provides the cluster map that the node uses. `current` is a new object after each change. */
export interface CurrentMap {
  readonly current: ClusterMap;
}

interface StandbyState {
  /** The standby has its source's writes up to this Unix time. During a load, it is the time at which that began. */
  readonly timeMs: number;
  readonly isLoading: boolean;
  /** The last map version before the latest load. */
  readonly loadVersion: number;
  /** The values came from a doubtful base. */
  readonly isDoubtful?: boolean;
  /** The standby is the fenced source of another one. */
  readonly isFenced?: boolean;
}
