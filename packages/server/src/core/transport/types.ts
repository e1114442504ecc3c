import type { BootCounter, ClusterId, DirectoryId, ErrorCode, NodeId } from "../base/index.ts";
import type { Disk, PeerLinks, PeerLinksHandler } from "../env/index.ts";
import type {
  ClusterMap,
  DirectoryLevels,
  JoinReply,
  JoinRequest,
  NodeAddresses,
  NodeInfo,
  UserInfo,
} from "../replication/cluster/index.ts";
import type { Starts } from "./starts.ts";

/** The identity that this node presents to its peers. */
export interface PeerIdentity {
  readonly nodeId: NodeId;
  /** The cluster id stored in the node's data directory. */
  readonly clusterId: ClusterId;
  readonly directoryId: DirectoryId;
  /** Durable, and higher than at any earlier start with this data directory. */
  readonly bootCounter: BootCounter;
  /** Durable together with the boot counter. Without them, peers recognize a copy only while its original runs. */
  readonly starts?: Starts;
  readonly name: string;
  readonly addresses: NodeAddresses;
}

/**
 * The part of the cluster map that the transport needs: the members, which may include this node, and the permanently
 * removed nodes, which are refused and must shut down.
 */
export type PeersMap = Pick<ClusterMap, "clusterId" | "version" | "nodes" | "membership" | "users" | "peerSecret">;

/** What a node has, apart from its data directory, to authenticate itself and its peers. */
export interface PeerCredentials {
  /** True if the network accepts only peers with a node certificate. */
  readonly hasCertificates?: boolean;
  /** The users in the node's settings. */
  readonly users?: readonly UserInfo[] | undefined;
  /** Returns a key that is derived from the passwords of these users, if they have any. The first call is slow. */
  readonly passwordKey?: (() => string) | undefined;
  /** True if the node takes part in the bootstrap of its cluster with this start. */
  readonly isFounding?: boolean;
  /** What may be the cluster's secret. A node tries these while it has not stored one. */
  readonly otherSecrets?: readonly string[] | undefined;
}

export interface PeersOptions {
  readonly self: PeerIdentity;
  /** The newest cluster map that the node knows. */
  readonly map: PeersMap;
  /** Addresses (`host:port`) of peers from which to discover the others. At most `SEEDS_MAX`. */
  readonly seeds: readonly string[];
  /** Determines the format level that peers must support. It is raised when a peer requires a higher level. */
  readonly levels: DirectoryLevels;
  readonly credentials?: PeerCredentials;
  /** Returns the lane of a message, or of its first part. By default, all messages share one lane. */
  readonly laneOf?: (message: Uint8Array) => number;
}

/** Access to the data directory, used only for the files `peers` and `secret`. */
export type PeersDisk = Pick<Disk, "readFile" | "writeFile">;

export type NodeAddressBook = ReadonlyMap<NodeId, NodeInfo>;

export interface Peers extends PeerLinks {
  /**
   * Advances time by `elapsedTicks`. The caller does not count the time of a stall, so that data that was sent during
   * the stall is read before any timeout expires.
   */
  tick(elapsedTicks: number): void;
  /** Installs a new cluster map. Its directory ids override those that the nodes presented. */
  update(map: PeersMap): void;
  /** A live view of the other known nodes, with their latest known addresses. */
  known(): NodeAddressBook;
  /** Closes all connections. No events are delivered afterwards. */
  close(): void;
}

export interface PeersHandler extends PeerLinksHandler {
  /** A node was discovered, or has restarted, possibly at a new address. */
  onAddresses?(info: NodeInfo): void;
  /** Returns true once enough peers know this node's directory id for its replicas to vote. The default is false. */
  isBootstrapped?(): boolean;
  /** Returns true once the node's map has all changes from before its start. The default is false. */
  hasCurrentMap?(): boolean;
  /**
   * A node with a new data directory asks to join. The handler calls `answer` once, possibly synchronously. `isProven`
   * is true if the node has proved the cluster's secret or a valid join token.
   */
  onJoinRequest?(joinRequest: JoinRequest, answer: (reply: JoinReply) => void, isProven: boolean): void;
  /**
   * The cluster refuses this node, for one of these reasons:
   * - SHERD_DATA_EMPTIED: its data directory was wiped.
   * - SHERD_DATA_OLDER_COPY: it runs on an old copy of its data directory.
   * - SHERD_DATA_COPIED: the cluster uses another copy of its data directory.
   * - SHERD_LEVEL_TOO_LOW: its version is too old.
   * - SHERD_NODE_REMOVED: it was removed or replaced.
   * - SHERD_DATA_OUTLIVED: the cluster was bootstrapped again without it.
   *
   * The node must shut down: it could otherwise vote twice under its id, or misread what it receives.
   */
  onRefused(code: ErrorCode, detail: string): void;
}
