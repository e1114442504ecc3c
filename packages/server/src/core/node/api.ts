import {
  type GroupId,
  type LargeRequestLimits,
  type NodeId,
  type RequestLimits,
  type Rules,
  type Slot,
} from "../base/index.ts";
import { type NewEvent } from "../env/index.ts";
import {
  type AdmissionControl,
  type LongSearches,
  type WorkMeter,
  WriteBudgets,
} from "../execution/admission/index.ts";
import { type CommandSpec, type ErrorReply, type ExceptionHandler, type Reply } from "../execution/commands/index.ts";
import type { ChangeComparison, ClusterMap, ParameterValues, SettingsChange } from "../replication/cluster/index.ts";
import type { LeaderHint } from "../replication/leadership/index.ts";
import type { Published } from "../replication/messages/index.ts";
import type { Request } from "../replication/replica/index.ts";
import type { LocalReadCompletion, ReadPart } from "../replication/routing/index.ts";
import type { LoadGuard } from "./archive/load-guard.ts";
import { type ReadOnlySwitch } from "./archive/read-only-switch.ts";
import type { ArchiveSource } from "./archive/source.ts";
import type { StandbyReport } from "./archive/standby-lag.ts";
import type { WriteGate } from "./catch-up/index.ts";
import type { ChangeMembers, ReshardCompletion, ReshardRequest } from "./cluster-map/operator-changes.ts";
import type { ChangeUsers } from "./cluster-map/user-changes.ts";
import { type SkipOrder } from "./failed-commands/index.ts";
import type { KeyChanges } from "./key-changes/index.ts";
import type { ListingScope } from "./listing-scope/listing-scope.ts";
import type { LockConflicts } from "./lock-conflicts.ts";
import type { RecoveryControl } from "./lost-quorum/recovery-agent.ts";
import type { PeerClientsApi } from "./peer-clients.ts";
import type { NumberedPubSubApi } from "./pubsub/index.ts";
import type { ReplicationProgress } from "./replication-progress.ts";
import type { LatencySource } from "./status/collector.ts";
import type { AtomicReadCounts, StatusModel } from "./status/model.ts";
import type { NodeStatus } from "./status/node-status.ts";
import type { CoordinationReason, PathCounts } from "./status/path-counts.ts";
import type { TickListener } from "./tick-schedule.ts";

/** The interface through which client connections, gRPC and HTTP use a node. */
export interface NodeApi {
  readonly id: NodeId;

  // --- Topology

  /** This node's copy of the cluster map. */
  readonly map: ClusterMap;
  /**
   * True once `map` includes everything that the meta group had committed when this process started, and a coordinator.
   * Until then, the map's users may be outdated and must not be used for authentication. The value never becomes false again.
   *
   * It is also true while the node is halted by `sherd cluster recover`. Such a node serves no data, and the operator
   * must be able to log in.
   */
  readonly mapIsCurrent: boolean;
  /** The LOADING error that all requests get while the node opens data of an old format level. */
  readonly loadingError: ErrorReply | undefined;
  /** Returns the shard that owns the slot, or undefined if this node knows no owner. */
  shardOf(slot: Slot): GroupId | undefined;
  /** Starts at 0, and increases whenever a slot gets a new owner, which changes the result of `shardOf`. */
  readonly ownerChanges: number;
  /** Returns the leader of the group as far as this node knows. The answer may be out of date. */
  leaderOf(group: GroupId): LeaderHint | undefined;
  /** Names the masters for a topology, and knows the slots that recent topologies may show at this node. */
  readonly listingScope: Pick<ListingScope, "nameMasters" | "slots" | "slotsOfScan" | "hasOneShard"> & {
    readonly listers: Pick<ListingScope["listers"], "listerOf" | "mayMissLister" | "mayStraddleChange">;
  };
  /** Returns true if `node` is this node, or if this node has a connection to `node`. */
  isUp(node: NodeId): boolean;
  /** The peers that are in a long command which they have announced, or have just finished one. */
  readonly busyPeers: readonly NodeId[];
  /** Returns true if that node's replica of the group is corrupt, and therefore votes but serves no requests. */
  isVoteOnly(node: NodeId, group: GroupId): boolean;
  /**
   * Registers a listener that is called after `map` has been replaced by a newer one, or `mapIsCurrent` has changed.
   */
  onMap(listener: () => void): void;

  // --- Requests

  /**
   * Runs a command on the shard that owns `request.slot`, and passes the reply to `request.complete`. If another node
   * leads the shard, the command is forwarded to that node. If `request.redirect` is set, the reply is MOVED instead.
   *
   * The caller is responsible for the order of a connection's commands:
   * - Reads and writes take different paths and can overtake each other. A read must therefore wait while an earlier
   *   write of the same connection to the same shard is in flight, and a write must wait for such a read. A logged read
   *   (`loggedReadOf`) counts as a write.
   * - A large request (see `isLargeRequest`) can overtake or be overtaken by any other request, so it must be the only
   *   request of its connection in flight.
   */
  execute(request: Request): void;
  /**
   * Runs a read on several shards at the same moment. Returns false, and never calls `done`, unless this node leads all
   * of them and the read need not wait for anything.
   */
  readLocally(spec: CommandSpec, parts: ReadonlyMap<GroupId, ReadPart>, done: LocalReadCompletion): boolean;
  /** Returns the rules that hold at the local replica of the group or, without one, that its leader has reported. */
  rulesOf(group: GroupId): Rules;
  /** The size limits for commands at the current format level. The limits rise when an upgrade finishes. */
  readonly requestLimits: RequestLimits;
  /** The size above which a request is sent and logged in parts. */
  readonly largeRequests: LargeRequestLimits;
  readonly exceptions: ExceptionHandler;
  /**
   * The caller adds long computations to this meter before it runs them. The node then tells its peers that it is busy,
   * so that they do not start elections while its event loop is blocked.
   */
  readonly meter: Pick<WorkMeter, "add">;
  /**
   * Like `execute`, but the coordinator runs the command, so its keys may be in any shards. The caller must send a
   * request here if a shard has answered it with NEEDS_COORDINATOR, unless `lockConflicts` lets it retry.
   * `redirect` and `allowStale` are ignored.
   */
  coordinate(request: Request, reason?: CoordinationReason): void;
  readonly lockConflicts: Pick<LockConflicts, "mayRetry" | "awaitRelease" | "resolve">;
  /** The coordinator has recently reported that it is the cluster's bottleneck. */
  readonly isCoordinatorSaturated: boolean;
  /** Admission control. The caller must be admitted before it does expensive work or executes an expensive write. */
  readonly admission: Pick<
    AdmissionControl,
    "runIfAdmitted" | "beginWrite" | "endWrite" | "replies" | "enqueue" | "limits"
  >;
  /** A long merge of search results must take its turn here. */
  readonly longSearches: LongSearches;
  /** The memory that the aggregations and cursors of this node's clients have reserved. */
  readonly aggregationMemory: { bytes: number; readonly bytesMax: number };
  /** The caller must also be admitted here before it executes a client's write. */
  readonly slowdown: Pick<WriteGate, "admits" | "refuses">;
  /** A client's write to a shard must be admitted by that shard's budget, and be counted there. */
  readonly writeBudgets: Pick<WriteBudgets, "of">;
  /**
   * Estimates how many bytes each replica must read or copy to apply the write, not counting the arguments. Returns 0
   * for a cheap write, such as HSET or a plain SET, which needs no admission.
   */
  costOf(request: Request): number;
  /**
   * Asks the shard's leader for the replication progress of each replica, for WAIT. Completes with undefined if the
   * query fails.
   */
  queryProgress(group: GroupId, complete: (progress: ReplicationProgress | undefined) => void): void;

  // --- Pub/sub

  /** Sends the messages of this node's clients to the other nodes. */
  readonly pubsub: NumberedPubSubApi;
  /**
   * Registers a listener for the pub/sub messages that no local client has published: those from other nodes, those
   * from scripts, and keyspace notifications. The bytes of a message are valid only during the call. The listener
   * returns the number of deliveries.
   */
  onPublished(listener: (published: Published) => number): void;
  readonly peerClients: PeerClientsApi;
  /** Reports which keys change anywhere in the cluster, for client-side caching (CLIENT TRACKING). */
  readonly keyChanges: KeyChanges;

  // --- Administration

  /**
   * Changes the cluster's users (see `UserChanges`). Replies OK once this node's map has the result; other nodes follow
   * shortly. Completes within REQUEST_MS_MAX.
   */
  changeUsers(change: ChangeUsers, complete: (reply: Reply) => void): void;
  /**
   * Adds, drains, removes or replaces nodes. Replies OK once the change is committed. Replicas then move in the
   * background.
   */
  changeMembers(make: ChangeMembers, complete: (reply: Reply) => void): void;
  /**
   * Changes settings of the cluster. Replies OK once this node's map has them; other nodes follow shortly. Turning
   * `readOnly` off ends a standby. Unless the caller `isStandbyWriter`, that deletes the follower's checkpoint, and is
   * refused during a load. The same edit stores the `parameters`, which `requestLimits.rules` must allow.
   */
  changeSettings(
    settings: SettingsChange,
    complete: (reply: Reply) => void,
    isStandbyWriter?: boolean,
    parameters?: ParameterValues,
  ): void;
  /** Records the time of a backup, unless a later one is known. Replies OK once this node's map has it. */
  recordBackup(atMs: number, complete: (reply: Reply) => void): void;
  readonly readOnly: Pick<ReadOnlySwitch, "fence" | "beginStandby" | "beginLoad" | "demote">;
  readonly loadGuard: LoadGuard;
  /** Takes the time up to which a standby has the writes of its source, and ends a load. */
  reportStandbyTime(report: StandbyReport, done: (reply: Reply) => void): void;
  /** Serves the archiver of a continuous backup. */
  readonly archive: ArchiveSource;
  /** Requests a check of the replicas, or acknowledges mismatches. Completes like `changeSettings`. */
  changeComparison(change: ChangeComparison, complete: (reply: Reply) => void): void;
  /**
   * Starts resharding. One change of the map records which slots must move, and adds any new shards. Replies OK once
   * this node has that map. The slots then move in the background, and `map.reshard` is defined until they are done.
   */
  reshard(request: ReshardRequest, complete: ReshardCompletion): void;
  /** Stops resharding. The slots that have already moved stay with their new shards. */
  cancelReshard(complete: (reply: Reply) => void): void;
  /**
   * Records the operator's promise that no node will be downgraded (see `Upgrade`). `without` names nodes that will
   * never return. Returns the reason if the upgrade cannot be finished. Otherwise it finishes in the background.
   */
  finishUpgrade(without: readonly string[]): string | undefined;
  /** Makes this node's stopped replica try its command again. Returns the reason if it cannot. */
  retryCommand(order: SkipOrder): string | undefined;
  /** Asks the cluster to skip a command. After OK, `map.skips` has the request, and later its outcome. */
  skipCommand(order: SkipOrder, complete: (reply: Reply) => void): void;
  /** The steps of `sherd cluster recover`. */
  readonly recovery: RecoveryControl;
  /** The time by which keys expire, in milliseconds since 1970, or undefined while the node does not know it. */
  readonly timeMs?: number | undefined;
  /** Whether expired keys are deleted in the background. DEBUG SET-ACTIVE-EXPIRE sets this. */
  activeExpiry: boolean;

  // --- Monitoring

  /** True if the node has reached no shard's leader for a few seconds, and no recovery from a lost quorum explains it. */
  readonly isCutOff: boolean;
  /** True while the node leaves leading to others because of its links. */
  readonly hasUnhealthyLinks: boolean;
  /** Collects the current state and statistics of the node. */
  inspect(): StatusModel;
  /** Like `inspect`, but returns the JSON form that `/status` shows. */
  status(): NodeStatus;
  /** Counters that the caller increments when it reads keys of several shards atomically. */
  readonly atomicReads: AtomicReadCounts;
  /** The caller counts the stalls and joins of its connections here. */
  readonly pathCounts: PathCounts;
  readonly latencySources: readonly LatencySource[];
  /** Adds an event to this node's event log. */
  recordEvent(event: NewEvent): void;
  /**
   * Logs a warning about a client or a peer. Warnings with the same `key` are logged at most once per LOG_REPEAT_MS.
   */
  warnRateLimited(key: string, message: string, fields: Readonly<Record<string, unknown>>): void;

  // --- The event loop

  /** The current time on the monotonic clock. */
  readonly nowMs: number;
  /** Registers a listener that is called at the end of every iteration, when buffered output must be written. */
  onIterationEnd(listener: () => void): void;
  /** Registers a listener that is called within an iteration, for each tick that the node processes. */
  onTick(listener: TickListener): void;
  /** Schedules an iteration. Code that produces output outside an iteration must call this. */
  requestIteration(): void;
  /** The size of the requests that wait on this node because their leaders take no more. */
  readonly overloadBytes?: number;
}
