import type { Logger } from "pino";
import type { BootCounter, ClusterId, DirectoryId, MemoryBudget, NodeId } from "../core/base/index.ts";
import type { NodeStatus } from "../core/node/index.ts";
import {
  type ClusterMap,
  type DirectoryLevels,
  type JoinRequest,
  type NodeAddresses,
  type RespPortMode,
  type UserInfo,
} from "../core/replication/cluster/index.ts";
import type { DebugCommand, ReportedRole } from "../core/service/admin/index.ts";
import type { ConsoleSettings } from "../core/service/console/index.ts";
import type { Starts } from "../core/transport/index.ts";
import type { ClusterFile } from "../planning/cluster-file.ts";
import type { CertificateFacts } from "../platform/tls/index.ts";
import type { TlsSettings } from "./tls.ts";

interface GrpcSettings {
  /** The deadline for calls that do not set one. */
  readonly deadlineMs?: number | undefined;
  /** The maximum number of calls that are processed at once. */
  readonly inflightMax?: number | undefined;
  /** Logs each call with its method, key length, result and duration. */
  readonly logRequests?: boolean | undefined;
}

/** The settings that pass unchanged from the options to the node. */
export interface GivenSettings {
  /** These three are described in `NodeOptions`. */
  readonly clusterFile?: string | undefined;
  readonly supervised?: boolean;
  readonly patient?: boolean;
  /** Nodes of one zone may fail together. */
  readonly zone?: string | undefined;
  /** Nodes of one machine fail together. */
  readonly machine?: string | undefined;
  /** Undefined if no port uses TLS. */
  readonly tls?: TlsSettings;
  /** Allows unprotected ports on a non-loopback address, which otherwise fails with SHERD_INSECURE. */
  readonly insecure?: boolean;
  /** The clients that may run DEBUG. The default is none. */
  readonly debugCommand?: DebugCommand;
  /** The initial values of the parameters of CONFIG SET. */
  readonly parameters?: readonly (readonly [name: string, value: string])[];
  /** The mode that the RESP port reports. The default is the cluster's setting. */
  readonly respPortMode?: RespPortMode | undefined;
  readonly reportedRole?: ReportedRole | undefined;
  /** Whether clients may use this node as a sentinel without logging in. */
  readonly openSentinel?: boolean | undefined;
  /** Whether a node that reaches no shard's leader closes the connections that need one. */
  readonly closeWhenCutOff?: boolean | undefined;
  /** The size up to which the WAL may grow for an absent replica or archiver. */
  readonly walRetentionBytes?: number | undefined;
  /** Set for a temporary node. It is the node's cluster, which has no file and admits no other node. */
  readonly temporaryCluster?: ClusterFile | undefined;
  /** The default is the mode `protected`, without further host names. */
  readonly console?: ConsoleSettings;
  /** Overrides the defaults of the gRPC server. */
  readonly grpc?: GrpcSettings;
}

/** The state of a node whose directory is not part of a cluster yet. */
export interface JoinState {
  /** The ids from the node's cluster file, if it has one. */
  readonly plan: JoinRequest["plan"];
  readonly token: string | undefined;
  /** The plans that the cluster may have instead, if the file's preset has been edited since the bootstrap. */
  readonly otherPlans: () => readonly ClusterMap[];
  /** Durably replaces the directory's plan with one of `otherPlans`. */
  readonly recordPlan: (plan: ClusterMap) => void;
  /** Returns why the node must join and not bootstrap, if it must. A permit can change the result at any time. */
  readonly begun: () => string | undefined;
  /** What an operator can do if `begun` has a result, and no member answers. */
  readonly begunAdvice: string;
  /** Reports that the node waits for a member or a permit. Returns false if the node must fail instead. */
  readonly onNoCluster: (why: string) => boolean;
  /** Called when the node needs an operator's action to join. Returns true to keep waiting, or false to fail. */
  readonly onOperatorNeeded: (why: string) => boolean;
  /** Durably removes the node's bootstrap permit, if it has one. It is called once the cluster is known to exist. */
  readonly removePermit: () => void;
  /** Durably records that the node was admitted as a new member. */
  readonly recordAdmission: (cluster: ClusterId) => Pick<NodeConfig, "nodeId" | "clusterId" | "plan">;
}

/** The complete configuration of a node. */
export interface NodeConfig extends GivenSettings {
  readonly name: string;
  readonly nodeId: NodeId;
  /** The id that handshakes compare. It covers the bootstrap plan (see `clusterIdOf`). */
  readonly clusterId: ClusterId;
  /** The join token of nodes that have the cluster file (see `joinTokenOf`). */
  readonly proof?: string;
  readonly directoryId: DirectoryId;
  /** The number of this start. It is already durable. */
  readonly bootCounter: BootCounter;
  readonly starts: Starts;
  /** See `DataDirectory.forgetStarts`. */
  readonly forgetStarts: () => void;
  /** The format levels of the data directory. */
  readonly levels: DirectoryLevels;
  /** An absolute path that is locked for this process. Its subdirectories `log`, `store` and `logs` exist. */
  readonly dataDirectory: string;
  /** The addresses that this node advertises from this start on. */
  readonly addresses: NodeAddresses;
  /** The address to listen on. The ports are those of `addresses`. */
  readonly listenHost: string;
  /** Further addresses with the same ports. */
  readonly furtherListenHosts?: readonly string[];
  /** The setting `listen`, from which these addresses come if it is set. */
  readonly listenName?: string | undefined;
  /** The bootstrap plan. Its addresses date from the first start, and are used only if no newer ones are known. */
  readonly plan: ClusterMap;
  /** The peer addresses at which other nodes may be found, as `host:port` or `[host]:port`. */
  readonly seeds: readonly string[];
  /** Set if the directory is new. The node then sends join requests before it opens its storage. */
  readonly joinState?: JoinState | undefined;
  readonly logger: Logger;
  readonly budget: MemoryBudget;
  /** The users of the settings. They become the map's first users, and later only their edits count. */
  readonly users?: readonly UserInfo[];
  readonly hasAclFile?: boolean;
  /** Writes the error to the diagnostic log and to stderr, and exits the process before any other code runs. */
  readonly fatal: (error: Error) => never;
  /** Closes the node and starts it again within this process, as the recovery from a lost quorum requires. */
  readonly restart: () => void;
}

/** A node whose ports are open. */
export interface RunningNode {
  status(): NodeStatus;
  /** Resolves when this node serves requests and knows a leader for every shard. */
  readonly ready: Promise<void>;
  /** Resolves when stopping this node costs no quorum, or after about `msMax`. */
  delayStop(msMax: number): Promise<void>;
  /** Transfers leadership to other replicas. Resolves when the node leads no group that another replica could lead. */
  transferLeadership(): Promise<void>;
  /**
   * Reloads the certificates and keys. If a file is invalid, the error is logged and the old certificate stays in use.
   */
  reloadCertificates(): Promise<void>;
  /** The certificates in use. */
  readonly certificates: {
    readonly clients?: CertificateFacts | undefined;
    readonly peers?: CertificateFacts | undefined;
  };
  /** Closes the ports, flushes the store and closes the write-ahead log. */
  close(): Promise<void>;
  /** Describes which component is being closed and for how long, for error messages. */
  readonly closing?: string | undefined;
  /**
   * True if a write to the write-ahead log has run so long that it may never finish, so an exit must not wait for it.
   */
  readonly diskHangs?: boolean;
}

export type StartNode = (config: NodeConfig) => Promise<RunningNode>;
