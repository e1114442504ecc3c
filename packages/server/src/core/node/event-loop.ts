import { DurationHistogram, type GroupId } from "../base/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type { AdmissionControl } from "../execution/admission/index.ts";
import type { RaftCore, RaftEvents } from "../raft/index.ts";
import { type Coordinator } from "../replication/coordinator/index.ts";
import type { BusyNodes, LeaderHints, Leadership } from "../replication/leadership/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Routing } from "../replication/routing/index.ts";
import type { Upgrade } from "../replication/upgrade/index.ts";
import type { Store } from "../storage/store/index.ts";
import type { Log } from "../storage/wal/index.ts";
import type { BootstrapBarrier } from "./bootstrap-barrier.ts";
import type { CoordinatorSetup } from "./cluster-map/coordinator-setup.ts";
import type { EmptyShardRemover } from "./cluster-map/empty-shard-remover.ts";
import type { MapChanges } from "./cluster-map/map-changes.ts";
import type { MembershipController } from "./cluster-map/membership-controller.ts";
import type { KeyChangeLinks } from "./key-changes/index.ts";
import type { RecoveryAgent } from "./lost-quorum/recovery-agent.ts";
import { type MovedSlotRouter } from "./moved-slot-router.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { ReplicaReconciler } from "./replica-reconciler.ts";
import type { ReplicaScheduler } from "./replica-scheduler.ts";
import { QUIESCENT_TICK_INTERVAL, type TickListener, TickSchedule } from "./tick-schedule.ts";

/** The interval, in ticks, at which a node tells all other nodes which groups it leads (its leader hints). */
const HINT_TICKS = 10;
/** The maximum number of calls into the Raft core in one iteration. Further work waits, so that sockets are served. */
const RAFT_CALLS_PER_ITERATION_MAX = 64;

interface EventLoopDependencies {
  readonly coordinatorSetup: CoordinatorSetup;
  readonly emptyShards: EmptyShardRemover;
  readonly env: Env;
  readonly raft: RaftCore;
  readonly raftEvents: RaftEvents;
  readonly log: Log;
  readonly store: Store;
  readonly links: PeerLinks;
  readonly admission: AdmissionControl;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly scheduler: ReplicaScheduler;
  readonly host: ReplicaHost;
  readonly reconciler: ReplicaReconciler;
  readonly routing: Routing;
  readonly coordinator: Coordinator;
  readonly movedSlots: MovedSlotRouter;
  readonly hints: LeaderHints;
  readonly leadership: Leadership;
  readonly busy: BusyNodes;
  readonly upgrade: Upgrade;
  readonly keyChanges: KeyChangeLinks;
  readonly recovery: Pick<RecoveryAgent, "isFrozen">;
  readonly bootstrapBarrier: BootstrapBarrier;
  readonly mapChanges: MapChanges;
  readonly membership: MembershipController;
}

/**
 * Defines the order in which a node's components run. Inputs only append to queues and request an iteration, which
 * then processes everything that has accumulated as one batch. Periodic work runs on ticks, within an iteration.
 */
export class EventLoop {
  /** The durations of all iterations. */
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
   * The number of ticks from the last processed tick to the next one that must be processed. A quiescent node skips
   * ticks.
   */
  get ticksAhead(): number {
    return this.#ticks.ticksAhead;
  }

  /** Proposes queued requests, runs the Raft core, writes to the log and to peers, applies entries and replies. */
  runIteration(): void {
    if (this.#deps.recovery.isFrozen) return this.#runRecoveryIteration();
    const { env, raft, raftEvents, log, store, links, admission, scheduler, host, routing, hints } = this.#deps;
    const startedMs = env.monotonicMs();
    if (this.#ticks.beginIteration()) this.#processTick();
    routing.beginIteration();
    this.#deps.coordinator.runIteration();
    scheduler.submitToRaft();
    let more = true;
    for (let round = 0; more && round < RAFT_CALLS_PER_ITERATION_MAX; round += 1) more = raft.exec(raftEvents);
    if (more) env.requestIteration();
    log.startWrite();
    links.writeQueued();
    const executingSinceMs = env.monotonicMs();
    scheduler.applyAndServe();
    this.#deps.movedSlots.learnAcquiredSlots();
    this.#deps.coordinatorSetup.check();
    this.#deps.reconciler.checkMap();
    admission.runIteration();
    hints.load.add(env.monotonicMs() - executingSinceMs);
    store.runIteration();
    // Hints carry the map's version, so other nodes fetch a new map now instead of after the next periodic hints.
    if (host.takeNewMapFlag()) hints.send();
    this.#deps.keyChanges.endIteration();
    for (const listener of this.#endListeners) listener();
    // Applying may have produced replies to forwarded requests. They must not wait for the next iteration.
    links.writeQueued();
    routing.endIteration();
    this.#deps.busy.endIteration();
    this.iterations.recordMs(env.monotonicMs() - startedMs);
  }

  /** A frozen node only completes its writes to the disk and answers its connections. */
  #runRecoveryIteration(): void {
    const { env, log, store, links, admission } = this.#deps;
    if (this.#ticks.beginIteration()) {
      log.tick();
      this.#ticks.notifyListeners(env.monotonicMs());
    }
    log.startWrite();
    admission.runIteration();
    store.runIteration();
    for (const listener of this.#endListeners) listener();
    links.writeQueued();
  }

  #processTick(): void {
    const { env, log, store, admission, routing, hints, leadership, mapChanges } = this.#deps;
    const { elapsed } = this.#ticks;
    if (this.#ticks.processed === 1) leadership.campaignWherePreferred();
    const nowMs = env.monotonicMs();
    this.#deps.busy.tick(nowMs);
    hints.tick(nowMs);
    this.#tickReplicas(nowMs);
    // Clock skew is checked on every tick, because log time follows the leader's clock and can never go back.
    if (hints.clock.changed(env)) hints.send();
    if (hints.clock.reportedSkewed) leadership.transferAll();
    leadership.tick(elapsed, nowMs);
    log.setDiskNearlyFull(hints.eligibility.diskFull);
    log.tick();
    store.tick();
    this.#deps.bootstrapBarrier.check();
    mapChanges.tick();
    this.#deps.reconciler.tick();
    this.#deps.emptyShards.tick(nowMs);
    this.#deps.host.slotLoad.tick(nowMs);
    this.#deps.upgrade.tick();
    routing.tick(this.#deps.busy.graceMs);
    this.#deps.coordinator.tick();
    this.#deps.movedSlots.tick();
    admission.foregroundLoad.tick(nowMs);
    admission.replies.tick(nowMs);
    this.#deps.keyChanges.tick(nowMs);
    this.#ticks.notifyListeners(nowMs);
    if (elapsed % HINT_TICKS === 0) {
      hints.send();
      this.#deps.membership.tick();
      if (hints.eligibility.diskFull) leadership.transferAll();
      if (!hints.eligibility.shuttingDown) mapChanges.retry();
    }
  }

  /** Ticks every Raft group. The node becomes quiescent if all groups are and no request is waiting. */
  #tickReplicas(nowMs: number): void {
    const { raft, replicas, routing, hints } = this.#deps;
    let isQuiescent = routing.waiting === 0;
    for (const replica of replicas.values()) {
      const isActive = raft.tick(replica.group, hints.quiescence.quiesceAfterTicks(replica, nowMs));
      if (isActive) isQuiescent = false;
      // Quiescent replicas are ticked less often, and staggered by group.
      const isDue = (this.#ticks.elapsed + replica.group * QUIESCENT_TICK_INTERVAL) % HINT_TICKS === 0;
      if (isActive || isDue) replica.tick(nowMs, this.#deps.busy.graceMs);
    }
    if (isQuiescent) this.#ticks.quiesce();
  }
}
