import { DurationHistogram, type GroupId, NO_REPLICA } from "../base/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type { AdmissionControl, WriteBudgets } from "../execution/admission/index.ts";
import type { RaftCore, RaftEvents } from "../raft/index.ts";
import type { CurrentMap } from "../replication/cluster/index.ts";
import type { ReplicaComparison } from "../replication/comparison/index.ts";
import { type Coordinator } from "../replication/coordinator/index.ts";
import type {
  BusyNodes,
  ClusterClock,
  Elections,
  ExecutionLoad,
  LeaderEligibility,
  LeaderHints,
  Leadership,
  Quiescence,
} from "../replication/leadership/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { FullLinks, Routing, Timeouts } from "../replication/routing/index.ts";
import type { Opening, Upgrade } from "../replication/upgrade/index.ts";
import type { Store } from "../storage/store/index.ts";
import type { Log } from "../storage/wal/index.ts";
import type { BootstrapBarrier } from "./bootstrap-barrier.ts";
import type { BudgetIssuer } from "./budget-issuer.ts";
import type { CatchUpPacer, WriteLimiter } from "./catch-up/index.ts";
import type { ClusterEviction } from "./cluster-eviction.ts";
import type { CoordinatorSetup } from "./cluster-map/coordinator-setup.ts";
import type { EmptyShardRemover } from "./cluster-map/empty-shard-remover.ts";
import type { MapChanges } from "./cluster-map/map-changes.ts";
import type { MembershipController } from "./cluster-map/membership-controller.ts";
import type { SafeSettings } from "./cluster-map/safe-settings.ts";
import type { SecretSetup } from "./cluster-map/secret-setup.ts";
import type { DataSize } from "./data-size/data-size.ts";
import type { DiskMonitor } from "./disk-health/index.ts";
import { type SkipDecider, type StoppedReplicas } from "./failed-commands/index.ts";
import type { HistoryGuard } from "./history-guard.ts";
import type { KeyChangeLinks } from "./key-changes/index.ts";
import type { ListingScope } from "./listing-scope/listing-scope.ts";
import type { RecoveryAgent } from "./lost-quorum/recovery-agent.ts";
import { type MovedSlotRouter } from "./moved-slot-router.ts";
import type { NetworkMonitor } from "./network-health/index.ts";
import type { NumberedPubSub } from "./pubsub/index.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { ReplicaReconciler } from "./replica-reconciler.ts";
import type { ReplicaScheduler } from "./replica-scheduler.ts";
import { type TickListener, TickSchedule } from "./tick-schedule.ts";

/** The interval, in ticks, at which a node sends its leader hints and does other infrequent work. */
const HINT_TICKS = 10;
/**
 * The maximum number of calls into the Raft core in one iteration. The remaining work waits for the next iteration, so
 * that the process can read its sockets in between.
 */
const RAFT_CALLS_PER_ITERATION_MAX = 64;

interface EventLoopDependencies {
  readonly coordinatorSetup: CoordinatorSetup;
  readonly emptyShards: EmptyShardRemover;
  readonly safeSettings: SafeSettings;
  readonly secretSetup: SecretSetup;
  readonly eviction: ClusterEviction;
  readonly comparison: ReplicaComparison;
  readonly pacer: CatchUpPacer;
  readonly writeLimiter: WriteLimiter;
  readonly writeBudgets: WriteBudgets;
  readonly budgetIssuer: BudgetIssuer;
  readonly dataSize: DataSize;
  readonly env: Env;
  readonly raft: RaftCore;
  readonly raftEvents: RaftEvents;
  readonly log: Log;
  readonly store: Store;
  readonly links: PeerLinks;
  readonly fullLinks: FullLinks;
  readonly timeouts: Timeouts;
  readonly map: CurrentMap;
  readonly admission: AdmissionControl;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly scheduler: ReplicaScheduler;
  readonly host: ReplicaHost;
  readonly history: HistoryGuard;
  readonly stoppedReplicas: StoppedReplicas;
  readonly skipDecider: SkipDecider;
  readonly reconciler: ReplicaReconciler;
  readonly routing: Routing;
  readonly coordinator: Coordinator;
  readonly movedSlots: MovedSlotRouter;
  readonly listingScope: ListingScope;
  readonly hints: LeaderHints;
  readonly diskMonitor: DiskMonitor;
  readonly networkMonitor: NetworkMonitor;
  readonly eligibility: LeaderEligibility;
  readonly clock: ClusterClock;
  readonly executionLoad: ExecutionLoad;
  readonly quiescence: Quiescence;
  readonly leadership: Leadership;
  readonly elections: Elections;
  readonly busyNodes: BusyNodes;
  readonly upgrade: Upgrade;
  readonly opening: Opening;
  readonly keyChanges: KeyChangeLinks;
  readonly pubsub: NumberedPubSub;
  readonly recovery: Pick<RecoveryAgent, "isHalted">;
  /** In a new data directory, delays the replicas' start until peers confirm that the node is new and not wiped. */
  readonly bootstrapBarrier: BootstrapBarrier;
  readonly mapChanges: MapChanges;
  readonly membership: MembershipController;
}

/**
 * Runs a node's components in a fixed order. One such run is an iteration.
 *
 * Most events, such as a client's write or a peer's Raft message, only add to a queue and request an iteration. The
 * iteration then processes everything that has accumulated, so that many commands share one entry, one disk write and
 * one network write (group commit). Periodic work runs in the first iteration after each tick of the timer.
 */
export class EventLoop {
  /** A histogram of how long the iterations have taken. */
  readonly iterations: DurationHistogram = new DurationHistogram();
  readonly #deps: EventLoopDependencies;
  readonly #ticks: TickSchedule = new TickSchedule();
  readonly #endListeners: (() => void)[] = [];

  constructor(deps: EventLoopDependencies) {
    this.#deps = deps;
  }

  onIterationEnd(listener: () => void): void {
    this.#endListeners.push(listener);
  }

  onTick(listener: TickListener): void {
    this.#ticks.onTick(listener);
  }

  /**
   * Schedules a tick. The next iteration processes it after the inputs that arrived before it, so a stalled node
   * sees its peers' heartbeats before its election timers advance.
   */
  tick(elapsedTicks: number): void {
    this.#ticks.advance(elapsedTicks);
    this.#deps.env.requestIteration();
  }

  /**
   * The number of ticks from the last processed tick until the timer must fire again. It is normally 1. An idle node
   * skips ticks, so the number can then be higher.
   */
  get ticksAhead(): number {
    return this.#ticks.ticksAhead;
  }

  runIteration(): void {
    const { env, recovery, routing, store, busyNodes } = this.#deps;
    if (recovery.isHalted) return this.#runRecoveryIteration();
    const startedMs = env.monotonicMs();
    if (this.#ticks.beginIteration()) this.#processTick();
    routing.beginIteration();
    this.#replicate();
    this.#execute();
    if (this.#deps.writeBudgets.hasWork) this.#deps.writeBudgets.runIteration();
    this.#deps.dataSize.runIteration();
    this.#deps.comparison.runIteration();
    store.runIteration();
    this.#writeOutput();
    this.#runExpensiveWork();
    routing.endIteration();
    this.#deps.listingScope.endIteration();
    busyNodes.endIteration();
    this.iterations.recordMs(env.monotonicMs() - startedMs);
  }

  /** Proposes the queued writes, runs the Raft core, and starts to write its output to the WAL and to the peers. */
  #replicate(): void {
    const { env, coordinator, scheduler, raft, raftEvents, log, links } = this.#deps;
    coordinator.runIteration();
    scheduler.submitToRaft();
    let hasMoreWork = true;
    for (let calls = 0; hasMoreWork && calls < RAFT_CALLS_PER_ITERATION_MAX; calls += 1) {
      hasMoreWork = raft.exec(raftEvents);
    }
    if (hasMoreWork) env.requestIteration();
    // Both writes start before any command is executed, so that the disk and the followers work in the meantime.
    log.startWrite();
    links.writeQueued();
  }

  /** Applies the committed entries and serves the reads. Their replies are buffered until `#writeOutput`. */
  #execute(): void {
    const { env, scheduler, movedSlots, opening, coordinatorSetup, reconciler, executionLoad } = this.#deps;
    const startedMs = env.monotonicMs();
    scheduler.applyAndServe();
    // The applied entries may have moved slots to a shard on this node. The routing must learn of that.
    movedSlots.learnAcquiredSlots();
    // They may have raised a format level, for which the coordinator's creation and the first requests wait.
    if (!opening.isOpen && opening.runIteration()) this.#deps.leadership.campaignWherePreferred();
    coordinatorSetup.check();
    // They may have changed the cluster map, so that this node must create or delete replicas.
    reconciler.checkMap();
    // A node that spends nearly all its time here counts as overloaded when leaders are placed.
    executionLoad.add(env.monotonicMs() - startedMs);
  }

  /** Runs the requests that admission control has queued. The replies to the cheap ones must not wait for them. */
  #runExpensiveWork(): void {
    const { env, admission, executionLoad } = this.#deps;
    const startedMs = env.monotonicMs();
    admission.runIteration();
    executionLoad.add(env.monotonicMs() - startedMs);
  }

  /** Writes what the iteration has produced to the clients and to the peers. */
  #writeOutput(): void {
    const { host, hints, keyChanges, pubsub, links } = this.#deps;
    // Leader hints include the map's version and the replicas that lag. The other nodes must act on both at once.
    if (host.takeNewHintsFlag()) hints.send();
    // This sends the names of changed keys for CLIENT TRACKING.
    keyChanges.endIteration();
    if (pubsub.hasWork) pubsub.endIteration();
    // The client connections write their replies here.
    for (const listener of this.#endListeners) listener();
    // Replies to forwarded requests must not wait for the next iteration.
    links.writeQueued();
  }

  /**
   * Replaces the normal iteration while `sherd cluster recover` has halted the node, to recover from a lost quorum. The
   * node completes its disk writes and answers its connections, but runs no Raft group.
   */
  #runRecoveryIteration(): void {
    const { env, log, store, links, admission, pubsub } = this.#deps;
    if (this.#ticks.beginIteration()) {
      log.tick();
      this.#deps.writeBudgets.tick();
      this.#ticks.notifyListeners(env.monotonicMs());
    }
    log.startWrite();
    admission.runIteration();
    this.#deps.writeBudgets.runIteration();
    store.runIteration();
    if (pubsub.hasWork) pubsub.endIteration();
    for (const listener of this.#endListeners) listener();
    links.writeQueued();
  }

  /** Does the periodic work of all components, such as checking their timeouts. */
  #processTick(): void {
    const { env, log, store, admission, routing, hints, clock, eligibility, leadership, mapChanges } = this.#deps;
    const ticksSinceStart = this.#ticks.sinceStart;
    // The cluster map names one replica of each group as its preferred leader. At startup, that replica campaigns at
    // once, without waiting for an election timeout.
    if (this.#ticks.processed === 1) leadership.campaignWherePreferred();
    const nowMs = env.monotonicMs();
    const wasBusy = this.#deps.busyNodes.tick();
    this.#deps.fullLinks.tick(nowMs);
    this.#deps.timeouts.tick(nowMs, wasBusy, this.#deps.map, this.#deps.fullLinks);
    hints.tick(nowMs);
    this.#deps.diskMonitor.tick(nowMs, this.iterations);
    this.#deps.networkMonitor.tick(ticksSinceStart, nowMs);
    // A node that does not know the time should not lead. The leader hints tell the peers whether this node may lead.
    if (clock.tick(nowMs)) hints.send();
    this.#deps.eviction.tick(nowMs);
    this.#tickReplicas(nowMs);
    leadership.tick(ticksSinceStart, nowMs);
    log.setDiskNearlyFull(eligibility.diskFull);
    this.#deps.pacer.tick(nowMs);
    const { isWaiting } = this.#deps.opening;
    if (!isWaiting) log.tick();
    this.#deps.history.tick();
    if (!isWaiting) store.tick(eligibility.diskFull);
    this.#deps.bootstrapBarrier.check();
    mapChanges.tick();
    this.#deps.reconciler.tick();
    this.#deps.emptyShards.tick(nowMs);
    this.#deps.safeSettings.tick();
    this.#deps.secretSetup.tick(nowMs);
    this.#deps.comparison.tick();
    this.#deps.dataSize.tick(nowMs);
    this.#deps.writeLimiter.tick(nowMs);
    this.#deps.budgetIssuer.tick(nowMs);
    this.#deps.writeBudgets.tick();
    this.#deps.host.slotLoad.tick(nowMs);
    this.#deps.upgrade.raiseLevels();
    routing.tick();
    this.#deps.coordinator.tick();
    this.#deps.movedSlots.tick();
    this.#deps.listingScope.tick(nowMs);
    // Admission control throttles expensive work only while cheap requests (the foreground load) are arriving.
    admission.foregroundLoad.tick(nowMs);
    admission.replies.tick(nowMs);
    this.#deps.keyChanges.tick(nowMs);
    this.#ticks.notifyListeners(nowMs);
    if (ticksSinceStart % HINT_TICKS === 0) {
      hints.send();
      this.#deps.diskMonitor.sendReport();
      this.#deps.pubsub.report();
      this.#deps.stoppedReplicas.tick();
      this.#deps.skipDecider.tick();
      this.#deps.membership.tick();
      if (!eligibility.shuttingDown) mapChanges.retry();
    }
  }

  /**
   * Ticks every Raft group. A group that has been idle for a while is quiescent: it suspends its heartbeats and
   * election timers. If all groups are quiescent and no request is waiting, the node sleeps through most ticks.
   */
  #tickReplicas(nowMs: number): void {
    const { elections, replicas, routing, quiescence, busyNodes, timeouts } = this.#deps;
    let slowdown: number | undefined;
    let isQuiescent =
      routing.waiting === 0 && !this.#deps.dataSize.slowdown.isActive && !this.#deps.writeLimiter.isActive;
    if (this.#deps.admission.replies.hasWaiters) isQuiescent = false;
    if (this.#deps.writeBudgets.hasWaiters) isQuiescent = false;
    if (elections.tick(nowMs)) isQuiescent = false;
    for (const replica of replicas.values()) {
      this.#deps.clock.noteLowerings(replica.group, replica.stateMachine.applied.lowerings);
      // On slow disks, the election timer of a group without a leader skips ticks.
      const isLeaderless = replica.leader === NO_REPLICA;
      if (isLeaderless) slowdown ??= this.#deps.diskMonitor.electionSlowdown;
      const skipsTick = isLeaderless && this.#ticks.processed % (slowdown ?? 1) !== 0;
      const isActive = skipsTick || elections.tickReplica(replica, quiescence.quiesceAfterTicks(replica, nowMs), nowMs);
      if (isActive) busyNodes.substituteLateHeartbeats(replica, nowMs);
      if (isActive) isQuiescent = false;
      // A quiescent replica still checks its timeouts and runs its background jobs, but only on every tenth tick.
      if (isActive || this.#ticks.isTurnOf(replica.group)) replica.tick(nowMs, timeouts.pausedMs(replica.group));
    }
    if (isQuiescent) this.#ticks.quiesce();
  }
}
