import { type GroupId, type LargeRequestLimits, type NodeId, type RequestLimits, type Slot } from "../base/index.ts";
import { type AdmissionControl, type WorkMeter } from "../execution/admission/index.ts";
import type { Reply } from "../execution/commands/index.ts";
import type { ClusterMap, ClusterSettings } from "../replication/cluster/index.ts";
import type { LeaderHint } from "../replication/leadership/index.ts";
import type { Published } from "../replication/messages/index.ts";
import type { Request } from "../replication/replica/index.ts";
import type { ChangeMembers, ReshardCompletion, ReshardRequest } from "./cluster-map/operator-changes.ts";
import type { ChangeUsers } from "./cluster-map/user-changes.ts";
import type { KeyChanges } from "./key-changes/index.ts";
import type { RecoveryControl } from "./lost-quorum/recovery-agent.ts";
import type { ReplicationProgress } from "./replication-progress.ts";
import type { LatencySource } from "./status/collector.ts";
import type { AtomicReadCounts, StatusModel } from "./status/model.ts";
import type { NodeStatus } from "./status/node-status.ts";
import type { TickListener } from "./tick-schedule.ts";

/** The interface through which client connections, gRPC and HTTP use a node. */
export interface NodeApi {
  readonly id: NodeId;

  // --- Topology

  /** This node's copy of the cluster map. */
  readonly map: ClusterMap;
  /**
   * True once the map includes everything that the meta group had committed when this process started. Only then may
   * the users in the map be trusted for authentication. It never becomes false again. A node that is frozen for a
   * recovery also trusts its map, because it serves no data and must admit the operator.
   */
  readonly mapIsCurrent: boolean;
  /** Returns the shard that owns the slot. */
  shardOf(slot: Slot): GroupId | undefined;
  /** Counts the times that `shardOf` has changed. It stays 0 until slots have moved. */
  readonly ownerChanges: number;
  leaderOf(group: GroupId): LeaderHint | undefined;
  isUp(node: NodeId): boolean;
  /** Returns true if that node's replica of the group is corrupt, and therefore votes but serves no requests. */
  isVoteOnly(node: NodeId, group: GroupId): boolean;
  /** Registers a listener that is called after `map` has been replaced by a newer one, or `mapIsCurrent` has changed. */
  onMap(listener: () => void): void;

  // --- Requests

  /**
   * Runs a command whose keys are in one slot. If another node leads the shard, the command is forwarded to it, or gets
   * a MOVED reply if `request.redirect` is set.
   *
   * Reads and writes take different paths and can overtake each other. The caller must therefore hold back a read while
   * an earlier write of the same connection to the same shard is in flight, and the other way round. A large request
   * (see `isLargeRequest`) has no order with any other, so the caller must send it alone.
   */
  execute(request: Request): void;
  /** What clients may send at the cluster's format level. The limits rise when an upgrade finishes. */
  readonly requestLimits: RequestLimits;
  readonly largeRequests: LargeRequestLimits;
  /** The caller reports work here that may block the event loop for long, so that the node keeps its leaderships. */
  readonly meter: Pick<WorkMeter, "add">;
  /**
   * Like `execute`, but the coordinator runs the command, so its keys may be in any shards. A request that a shard has
   * answered with NEEDS_COORDINATOR must be sent here. `redirect` and `stale` are ignored.
   */
  coordinate(request: Request): void;
  /** Admission control. The caller must be admitted before it does expensive work or executes an expensive write. */
  readonly admission: Pick<AdmissionControl, "runIfAdmitted" | "beginWrite" | "endWrite" | "replies">;
  /** Estimates the bytes that a write makes each replica read or copy beyond its arguments, or 0 if it is cheap. */
  costOf(request: Request): number;
  /**
   * Asks the shard's leader for the replication progress of each replica, for WAIT. Completes with undefined if the
   * query fails.
   */
  queryProgress(group: GroupId, complete: (progress: ReplicationProgress | undefined) => void): void;

  // --- Pub/sub

  /** Sends a message to all other nodes that are reachable now. Delivery is in order and at most once. */
  publish(published: Published): void;
  /** Registers a listener for messages from other nodes, from scripts and about keys. The bytes are valid only during the call. */
  onPublished(listener: (published: Published) => void): void;
  /** The changes of the cluster's keys, for client-side caching. */
  readonly keyChanges: KeyChanges;

  // --- Administration

  /**
   * Changes the cluster's users (see `UserChanges`). Replies OK once this node's map has the result; other nodes follow
   * shortly. Completes within REQUEST_MS_MAX.
   */
  changeUsers(change: ChangeUsers, complete: (reply: Reply) => void): void;
  /** Changes the membership. Replies OK once the change is committed. Replicas then move in the background. */
  changeMembers(make: ChangeMembers, complete: (reply: Reply) => void): void;
  /** Changes settings of the cluster. Replies OK once this node's map has them; other nodes follow shortly. */
  changeSettings(settings: Partial<ClusterSettings>, complete: (reply: Reply) => void): void;
  /** Records the time of a backup, unless a later one is known. Replies OK once this node's map has it. */
  recordBackup(atMs: number, complete: (reply: Reply) => void): void;
  /**
   * Orders slots to be moved, and adds the shards for them, in one change of the map. Replies OK once this node's map has
   * the order. The slots then move in the background, until `map.reshard` is undefined again.
   */
  reshard(request: ReshardRequest, complete: ReshardCompletion): void;
  /** Withdraws the order. The slots that have moved stay where they are. */
  cancelReshard(complete: (reply: Reply) => void): void;
  /**
   * Records the operator's promise that no node will be downgraded (see `Upgrade`). `without` names nodes that will
   * never return. Returns the reason if the upgrade cannot be finished. Otherwise it finishes in the background.
   */
  finishUpgrade(without: readonly string[]): string | undefined;
  /** The steps of `sherd cluster recover`. */
  readonly recovery: RecoveryControl;
  /** Whether expired keys are deleted in the background. DEBUG SET-ACTIVE-EXPIRE sets this. */
  activeExpiry: boolean;

  // --- Monitoring

  /** Collects the status model. */
  inspect(): StatusModel;
  /** Collects the status model and returns its public form. */
  status(): NodeStatus;
  /** The caller that reads keys of several shards atomically counts here. */
  readonly atomicReads: AtomicReadCounts;
  readonly latencySources: readonly LatencySource[];
  /** Logs a warning about a client or a peer, at most once in LOG_REPEAT_MS for each `key`. */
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
}
