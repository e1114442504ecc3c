import type { BudgetUse, MemoryBudget } from "../../base/index.ts";
import type { FullCompactionControl } from "../../env/index.ts";
import type { Access, Secrets, StoredUser, User } from "../../execution/acl/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type RespPortMode } from "../../replication/cluster/index.ts";
import { type EventReader } from "../event-log/index.ts";
import type { PubSub } from "../pubsub/index.ts";
import type { Counts, ResetBaseline, SlowCommands } from "../statistics/index.ts";
import type { TrackingCounts } from "../tracking/index.ts";
import type { ReportedRole, SentinelPrimary } from "./sentinel-primary.ts";
import type { ClusterParameters, Settings } from "./settings/index.ts";
import type { Transfers } from "./transfers.ts";

/**
 * Which clients may run DEBUG, as in Redis' `enable-debug-command`. `local` allows clients on the loopback interface.
 */
export type DebugCommand = "no" | "local" | "yes";

/** What a server calls itself in INFO and HELLO. */
export type ServerMode = "cluster" | "standalone";

/** The mode that a client is told. The default is `cluster`, because some cluster clients reject any other seed. */
export const modeFor = (
  { isOnClusterPort }: Pick<Caller, "isOnClusterPort">,
  { respPortMode = "cluster" }: ServerInfo,
): ServerMode => (isOnClusterPort || respPortMode === "cluster" ? "cluster" : "standalone");

export const seesSingleServer = (
  { isOnClusterPort }: Pick<Caller, "isOnClusterPort">,
  { respPortMode }: ServerInfo,
): boolean => respPortMode === "single" && !isOnClusterPort;

/** Information about the process, and operations on it, that core cannot provide because it has no I/O. */
export interface ServerInfo {
  /** The version of sherd. */
  readonly version: string;
  readonly processId: number;
  /** For example `Linux 6.1.0 x86_64`. */
  readonly system: string;
  readonly nodeVersion: string;
  /** True if the client ports use TLS. All nodes of a cluster have the same setting. */
  readonly tls?: boolean;
  wallMs(): number;
  /** Measured on the monotonic clock. */
  uptimeMs(): number;
  memory(): { readonly residentBytes: number; readonly heapBytes: number };
  /** The total memory of the host. */
  readonly memoryBytes: number;
  /** The node's memory budget. Defaults to LARGE_MEMORY_BUDGET. */
  readonly budget?: MemoryBudget;
  /** How the budget is currently used. It is undefined where nothing enforces the budget, as in the simulator. */
  readonly budgetUse?: BudgetUse;
  /** Returns the CPU time that the process has used. */
  cpu(): { readonly userSeconds: number; readonly systemSeconds: number };
  readonly secrets: Secrets;
  /** The users that `requirePass` and `aclFile` define. */
  readonly configuredUsers?: readonly StoredUser[] | undefined;
  /** True if only passwords keep other hosts out, so that nobody may log in as a user without one. */
  readonly reliesOnPasswords?: boolean;
  /** The node's data directory. */
  readonly directory: string;
  readonly debugCommand: DebugCommand;
  readonly respPortMode?: RespPortMode | undefined;
  /** Whether a node that reaches no shard's leader closes the connections that need one. */
  readonly closeWhenCutOff?: boolean | undefined;
  readonly reportedRole?: ReportedRole | undefined;
  /** Whether clients may use this node as a sentinel without logging in. */
  readonly openSentinel?: boolean | undefined;
  /** The initial values of the parameters of CONFIG SET. They must be valid. */
  readonly parameters?: readonly (readonly [name: string, value: string])[] | undefined;
  /** For each of `parameters`, the version of the node's map when it first started with that value. */
  readonly parameterVersions?: ReadonlyMap<string, number> | undefined;
  /** The highest `maxclients` that the limit on open files allows. */
  readonly clientsMax?: number;
  /** Undefined where the node has no real sockets, as in the simulator. */
  readonly transfers?: Transfers;
  /** Undefined where the node has no event log, as in the simulator. */
  readonly readEvents?: EventReader;
  /** Undefined where the engine has no thread, as in the simulator. */
  readonly controlFullCompaction?: FullCompactionControl;
  /** Blocks the whole process for this time, for DEBUG SLEEP. */
  stall(ms: number): void;
}

/** The sizes of the client buffers, computed on request. */
export interface ClientBuffers {
  readonly largestInputBytes: number;
  readonly largestOutputBytes: number;
  readonly totalBytes: number;
}

/** The statistics about a node's clients that INFO and MEMORY show. */
export interface ClientStatisticsSource {
  readonly connected: number;
  /** The number of blocked clients. */
  readonly blocked: number;
  readonly monitors: number;
  readonly unfinishedInputBytes: number;
  /** The input of clients whose commands cannot start (see `InputBacklog`). It counts towards a node-wide limit. */
  readonly backlogBytes: number;
  readonly unreadReplyBytes: number;
  /** The three rates are measured over the last whole second. */
  readonly commandsPerSecond: number;
  readonly inputBytesPerSecond: number;
  readonly outputBytesPerSecond: number;
  /** The peak memory use of the process, sampled once per second. */
  readonly memoryPeakBytes: number;
  /** Totals since the process started. */
  readonly counts: Counts;
  /** The limits that apply to clients, by their field names in INFO. */
  readonly limits: Readonly<Record<string, number>>;
  buffers(): ClientBuffers;
}

/** The state that the administrative commands read and change. */
export interface AdminSources {
  readonly node: NodeApi;
  readonly serverInfo: ServerInfo;
  readonly access: Access;
  readonly settings: Settings;
  readonly clusterParameters: ClusterParameters;
  readonly slow: SlowCommands;
  readonly sinceReset: ResetBaseline;
  readonly pubsub: PubSub;
  readonly primary: SentinelPrimary;
  readonly tracking: { readonly counts: TrackingCounts };
  readonly clients: ClientStatisticsSource;
}

/** The client that sent a command. */
export interface Caller {
  readonly id: number;
  /** Undefined if the client has not authenticated and does not have to. */
  readonly user: User | undefined;
  readonly database: number;
  /** From CLIENT SETINFO, or empty. */
  readonly libraryName: string;
  /** True if the client is connected to the cluster port. */
  readonly redirect: boolean;
  /** Unlike `redirect`, this stays true after SHERD.FORWARD. */
  readonly isOnClusterPort: boolean;
  /** True if the command is part of a transaction, so that its handler must reply at once. */
  readonly isInExec?: boolean;
  isStandbyWriter?: boolean;
  sparedUpTo?: number;
  readsArchive?: boolean;
  readonly socket: { readonly remoteAddress: string; readonly isRemote?: boolean };
}
