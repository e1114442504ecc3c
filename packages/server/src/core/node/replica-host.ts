import {
  assert,
  type GroupId,
  type Index,
  index,
  type LargeRequestLimits,
  META_GROUP,
  type NodeId,
  type ReplicaId,
  type Slot,
  utf8,
} from "../base/index.ts";
import { type Clock, type Env, type PeerLinks, recordEvent } from "../env/index.ts";
import type { AdmissionControl, WorkMeter } from "../execution/admission/index.ts";
import { type CommandSpec, type ExceptionHandler } from "../execution/commands/index.ts";
import { IndexResources } from "../execution/indexing/index.ts";
import { type ScriptDependencies, type ScriptEffect } from "../execution/scripting/index.ts";
import {
  type ComparedRange,
  type EvictionServices,
  KeyspaceStatistics,
  ShardStateMachine,
  type StateMachine,
  VoteOnlyStateMachine,
} from "../execution/state-machine/index.ts";
import type { RaftCore, RaftEvents } from "../raft/index.ts";
import {
  type ClusterMap,
  clusterSettingsOf,
  coordinatorOf,
  MetaStateMachine,
  nodeOf,
} from "../replication/cluster/index.ts";
import type { ReplicaComparison } from "../replication/comparison/index.ts";
import type { BusyNodes, CatchUp, Elections, LeaderEligibility, LeaderHints } from "../replication/leadership/index.ts";
import { encodeTransferMessage } from "../replication/messages/index.ts";
import type { ReplyGate } from "../replication/replica/index.ts";
import {
  COPY_FAILURES,
  type CopyFailure,
  FailureTracker,
  type HostingNode,
  loadLog,
  offersSnapshot,
  type PendingRequest,
  type RecoveredReplica,
  Replica,
  type ReplicaView,
  SlotLoad,
} from "../replication/replica/index.ts";
import type { Routing } from "../replication/routing/index.ts";
import type { Keyspace, Store } from "../storage/store/index.ts";
import type { Log } from "../storage/wal/index.ts";
import type { LoadGuard } from "./archive/load-guard.ts";
import type { LocalMap } from "./cluster-map/local-map.ts";
import { mapEventsOf } from "./cluster-map/map-events.ts";
import type { DataSize } from "./data-size/data-size.ts";
import type { HistoryGuard } from "./history-guard.ts";
import type { NodeOptions } from "./options.ts";
import { PersistQueue } from "./persist-queue.ts";
import type { NumberedPubSub } from "./pubsub/index.ts";
import type { ReplicaScheduler } from "./replica-scheduler.ts";
import { describeGroups } from "./status/names.ts";
import { TransferLocks } from "./transfer-locks.ts";
import { bootOf, type UniqueNumbers } from "./unique-numbers.ts";

/** The diagnostic log level for each of Redis' levels, from `redis.LOG_DEBUG` to `redis.LOG_WARNING`. */
const SCRIPT_LOG_LEVELS = ["debug", "info", "info", "warn"] as const;
/** Messages of `redis.log` are truncated to this length, because a script can log any number of them. */
const SCRIPT_LOG_BYTES_MAX = 1_024;
/**
 * All followers together keep unapplied entries in memory up to this share of the WAL's usual limit. That is 32 MiB, a
 * quarter of what the Raft core may hold.
 */
const QUEUED_ENTRIES_SHARE = 1 / 8;

interface HostDependencies {
  readonly clock: Clock;
  readonly links: PeerLinks;
  readonly exceptions: ExceptionHandler;
  readonly admission: AdmissionControl;
  readonly largeRequests: LargeRequestLimits;
  readonly map: LocalMap;
  readonly loadGuard: LoadGuard;
  /** Only the host modifies these two maps, which have the same keys. Other components read them. */
  readonly replicas: Map<GroupId, Replica>;
  readonly persistQueues: Map<GroupId, PersistQueue>;
  readonly raftEvents: RaftEvents;
  readonly history: HistoryGuard;
  readonly scheduler: ReplicaScheduler;
  readonly numbers: UniqueNumbers;
  readonly routing: Routing;
  readonly elections: Elections;
  readonly hints: LeaderHints;
  readonly eligibility: LeaderEligibility;
  readonly dataSize: DataSize;
  readonly catchUp: CatchUp;
  readonly busyNodes: BusyNodes;
  readonly pubsub: NumberedPubSub;
  readonly comparison: ReplicaComparison;
  readonly eviction: EvictionServices;
  readonly commandOf: (opcode: number) => CommandSpec | undefined;
  readonly onLeaderChange: (group: GroupId) => void;
}

/** Opens and closes the replicas of a node, and provides the services that they need from it (see `HostingNode`). */
export class ReplicaHost implements HostingNode {
  readonly env: Env;
  readonly clock: Clock;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  readonly admission: AdmissionControl;
  readonly largeRequests: LargeRequestLimits;
  readonly moveLimits: NodeOptions["moveLimits"];
  readonly transferLocks: TransferLocks;
  readonly indexing: IndexResources;
  /** The copies that have begun again, by their cause. */
  readonly copyRestarts: Map<CopyFailure, number> = new Map();
  /** Statistics that all shards on this node share: the commands per slot, and the keyspace hits and misses. */
  readonly slotLoad: SlotLoad = new SlotLoad();
  readonly keyspaceCounts: KeyspaceStatistics = new KeyspaceStatistics();
  activeExpiry = true;
  snapshotSentBytes = 0;
  readonly #options: NodeOptions;
  readonly #deps: HostDependencies;
  /** The first replicas to start must leave the later ones their share of the memory. */
  readonly #replicasAtStart: number;
  #hasNewHints = false;

  constructor(options: NodeOptions, deps: HostDependencies) {
    this.env = options.env;
    this.clock = deps.clock;
    this.raft = options.raft;
    this.log = options.log;
    this.store = options.store;
    this.admission = deps.admission;
    this.largeRequests = deps.largeRequests;
    this.moveLimits = options.moveLimits;
    this.indexing = new IndexResources(options.readModule, options.indexLimits);
    this.transferLocks = new TransferLocks(this.env, {
      all: () => Array.from(deps.replicas.values(), ({ transfers }) => transfers),
      isExempt: (holder) =>
        [META_GROUP, coordinatorOf(deps.map.current)].some(
          (group) => group !== undefined && deps.replicas.get(group)?.transfers === holder,
        ),
    });
    this.#replicasAtStart = options.store.keyspaces.length;
    this.#options = options;
    this.#deps = deps;
  }

  /** Starts a replica. `recovered` is the Raft state that was recovered from the log and the store. */
  open(keyspace: Keyspace, recovered: RecoveredReplica): void {
    const { replicas, persistQueues, raftEvents } = this.#deps;
    const failures = new FailureTracker({ ...this.#options, map: this.#deps.map }, recovered);
    // The stored commit index can lag. A replica must reach its failed command even if its group cannot elect a leader.
    const commit = index(Math.max(recovered.hardState.commit, failures.committed));
    const start = { ...recovered, hardState: { ...recovered.hardState, commit } };
    const replica = new Replica(this, keyspace, failures);
    // The Raft core reports the term only when it changes, so the initial term is set here.
    replica.term = start.hardState.term;
    const persistQueue = new PersistQueue(replica, this, start.hardState, (group, messages) => {
      for (const message of messages) raftEvents.onMessage(group, message);
    });
    replicas.set(keyspace.group, replica);
    persistQueues.set(keyspace.group, persistQueue);
    this.raft.open(loadLog(this.log, replica, start));
    replica.opened();
    this.#deps.history.onOpened(replica);
    this.env.requestIteration();
  }

  /** Stops a replica that was removed from its group, and reroutes the requests that were waiting for it. */
  close(replica: Replica): void {
    const { replicas, persistQueues, routing } = this.#deps;
    replica.leave();
    replicas.delete(replica.group);
    persistQueues.delete(replica.group);
    routing.retry(replica.group);
  }

  /** Returns the commit index of the local replica, which must exist. */
  commitIndexOf(group: GroupId): Index {
    return (this.#deps.persistQueues.get(group) as PersistQueue).hardState.commit;
  }

  /**
   * Returns true if, since the last call, this node has applied a new cluster map as the meta group's leader, or one of its
   * replicas has begun or ceased to lag.
   */
  takeNewHintsFlag(): boolean {
    const hasNewHints = this.#hasNewHints;
    this.#hasNewHints = false;
    return hasNewHints;
  }

  // --- Services for replicas

  nextNumber(): number {
    return this.#deps.numbers.next();
  }

  get dataSize(): DataSize {
    return this.#deps.dataSize;
  }

  get memoryShare(): number | undefined {
    return this.#options.shardLimits?.memoryShare;
  }

  get queuedEntryBytesMax(): number {
    return (
      (QUEUED_ENTRIES_SHARE * this.log.room.usualBytes) / Math.max(this.#deps.replicas.size, this.#replicasAtStart)
    );
  }

  isDiskNearlyFull(): boolean {
    return this.#deps.eligibility.diskFull;
  }

  /**
   * Whether the group's leader should use read leases. The coordinator's group serves no reads, so leases would only
   * delay its failovers.
   */
  wantsLeases(group: GroupId): boolean {
    const map = this.#deps.map.current;
    return clusterSettingsOf(map).readLeases && group !== coordinatorOf(map);
  }

  wake(replica: Replica): void {
    this.#deps.scheduler.wake(replica);
  }

  reroute(group: GroupId, items: readonly PendingRequest[]): void {
    this.#deps.routing.reroute(group, items);
  }

  roleChanged(replica: Replica): void {
    const { hints, catchUp, onLeaderChange } = this.#deps;
    if (replica.leads) hints.send();
    catchUp.roleChanged(replica);
    this.#deps.elections.onRoleChange(replica);
    this.#deps.pubsub.shards.onRoleChanged(replica);
    onLeaderChange(replica.group);
  }

  onLagChanged(): void {
    this.#hasNewHints = true;
  }

  onWritesResolved(replica: Replica): void {
    this.#deps.routing.onWritesResolved(replica.group);
  }

  pinForComparison(replica: ReplicaView, range: ComparedRange): void {
    this.#deps.comparison.pin(replica, range);
  }

  nodeOf(group: GroupId, replica: ReplicaId): NodeId | undefined {
    return nodeOf(this.#deps.map.current, group, replica);
  }

  sendTransfer(group: GroupId, to: ReplicaId, bytes: Uint8Array): void {
    const node = this.nodeOf(group, to);
    const from = this.#deps.replicas.get(group)?.id;
    if (node === undefined || from === undefined) return;
    this.snapshotSentBytes += bytes.length;
    const message = encodeTransferMessage(group, from, to, bytes);
    this.#deps.links.send(node, offersSnapshot(bytes) ? this.#deps.history.attach(group, message) : message);
    this.env.requestIteration();
  }

  get copyBytesPerSecond(): number {
    return clusterSettingsOf(this.#deps.map.current).replicaCopyRate;
  }

  onCopyRestarted(group: GroupId, to: ReplicaId, cause: CopyFailure): void {
    const map = this.#deps.map.current;
    const node = this.nodeOf(group, to);
    const name = (node && map.nodes.get(node)?.name) ?? `replica ${to}`;
    const text = `the copy of ${describeGroups(map, [group])} to ${name} begins again, because ${COPY_FAILURES[cause]}`;
    this.copyRestarts.set(cause, (this.copyRestarts.get(cause) ?? 0) + 1);
    recordEvent(this.env, { kind: "copy-restarted", group, text, error: cause });
  }

  areOfOneBoot(left: number, right: number): boolean {
    return bootOf(left) === bootOf(right);
  }

  isCaughtUp(group: GroupId): boolean {
    const replica = this.#deps.replicas.get(group);
    return replica !== undefined && this.#deps.catchUp.isCaughtUp(replica);
  }

  get replyGate(): ReplyGate | undefined {
    return this.#deps.pubsub.replyGate;
  }

  get eviction(): EvictionServices {
    return this.#deps.eviction;
  }

  get exceptions(): ExceptionHandler {
    return this.#deps.exceptions;
  }

  get meter(): WorkMeter {
    return this.#deps.busyNodes.meter;
  }

  createStateMachine(keyspace: Keyspace): StateMachine {
    if (keyspace.corruption !== undefined) return new VoteOnlyStateMachine(keyspace);
    if (keyspace.group === META_GROUP) return new MetaStateMachine(keyspace, (map) => this.#onMapApplied(map));
    const { commandOf, loadGuard } = this.#deps;
    const machine = new ShardStateMachine(
      this.env,
      keyspace,
      commandOf,
      this.keyspaceCounts,
      this.#options.shardLimits,
      this.scripts,
    );
    machine.fence.observe(({ version, isStandby }) => {
      if (isStandby === true) loadGuard.learn(version);
    });
    return machine;
  }

  get scripts(): ScriptDependencies {
    const { map, routing } = this.#deps;
    return {
      lua: this.#options.scripts,
      shardOf: (slot: Slot) => map.firstShardOf(slot),
      onEffect: (effect) => this.#onScriptEffect(effect),
      onMessage: (...numbered) => this.#deps.pubsub.shards.onApplied(...numbered),
      isTracing: () => routing.isTracing,
      meter: this.meter,
      exceptions: this.exceptions,
      events: this.#deps.pubsub.events,
    };
  }

  #onMapApplied(map: ClusterMap): void {
    const before = this.#deps.map.current;
    this.#deps.map.update(map);
    if (this.#deps.replicas.get(META_GROUP)?.leads !== true) return;
    this.#hasNewHints = true;
    for (const event of mapEventsOf(before, map)) recordEvent(this.env, event);
  }

  #onScriptEffect(effect: ScriptEffect): void {
    assert(effect.type === "log", "messages go through the log, and changes of databases come with the reply");
    const text = utf8(effect.text.subarray(0, SCRIPT_LOG_BYTES_MAX));
    this.env.log(SCRIPT_LOG_LEVELS[effect.logLevel] ?? "info", `script: ${text}`);
  }
}
