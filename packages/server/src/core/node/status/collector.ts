import {
  DATABASES,
  type DatabaseSet,
  type DurationHistogram,
  type GroupId,
  META_GROUP,
  NO_DATABASES,
  type NodeId,
} from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import { ShardStateMachine } from "../../execution/state-machine/index.ts";
import type { RaftCore } from "../../raft/index.ts";
import { allShardsOf, coordinatorOf, type NodeInfo, placementsOf } from "../../replication/cluster/index.ts";
import type { ComparisonCounts } from "../../replication/comparison/index.ts";
import type { Coordinator } from "../../replication/coordinator/index.ts";
import {
  type CatchUp,
  type ClusterClock,
  databasesOf,
  type LeaderEligibility,
  type LeaderHints,
} from "../../replication/leadership/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Routing } from "../../replication/routing/index.ts";
import type { Opening, Upgrade } from "../../replication/upgrade/index.ts";
import type { Store } from "../../storage/store/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import type { ArchiveLeases } from "../archive/leases.ts";
import { type StandbyStatus } from "../archive/standby-lag.ts";
import type { BootstrapBarrier } from "../bootstrap-barrier.ts";
import type { BacklogLimit } from "../catch-up/index.ts";
import type { LocalMap } from "../cluster-map/local-map.ts";
import type { DataSizeStatus } from "../data-size/data-size.ts";
import type { DiskMonitor } from "../disk-health/index.ts";
import type { EventLoop } from "../event-loop.ts";
import type { NetworkMonitor } from "../network-health/index.ts";
import type { ReplicaHost } from "../replica-host.ts";
import type { ReplicaReconciler } from "../replica-reconciler.ts";
import { checkStatusOf, lastCheckAgeOf } from "./checks.ts";
import { FailureDomains, voterSetsOf } from "./fault-tolerance.ts";
import { IndexMonitor } from "./indexes.ts";
import type { LeaderEvents } from "./leader-events.ts";
import { LinkEvents } from "./link-events.ts";
import { LinkGraph } from "./link-graph.ts";
import { LockTimer } from "./lock-timer.ts";
import type {
  AtomicReadCounts,
  IndexReport,
  KeyCounts,
  KeyCountsByShard,
  NodeObservations,
  Problem,
  ReplicaState,
  ReplicationOffsets,
  ShardUsage,
  StatusModel,
} from "./model.ts";
import { MoveTimer } from "./move-timer.ts";
import { overdueGroupsOf, type RequestQueues } from "./overdue-groups.ts";
import { newPathCounts, type PathCounts } from "./path-counts.ts";
import { findProblems } from "./problems.ts";
import { ServingMonitor } from "./serving-monitor.ts";
import { StallMonitor } from "./stall-monitor.ts";

/** The durations of a kind of work that can delay requests, with the event name under which LATENCY reports it. */
export type LatencySource = readonly [event: string, durations: DurationHistogram];

function backupTimesOf({ map, archiveLeases, standbyLag, env }: CollectorDependencies) {
  const { restorableTimesMs, archivers: counts } = archiveLeases;
  const { lastBackupAtMs } = map.current;
  const newestMs = Math.max(lastBackupAtMs ?? 0, ...restorableTimesMs);
  // The archive that is furthest behind is reported, so that another one does not hide it.
  const restorableToMs = restorableTimesMs.length === 0 ? undefined : Math.min(...restorableTimesMs);
  const ageOf = (timeMs = 0): number | undefined => (timeMs === 0 ? undefined : Math.max(0, env.wallMs() - timeMs));
  const ages = { lastBackupAgeMs: ageOf(newestMs), archiveAgeMs: ageOf(restorableToMs) };
  const archivers = restorableToMs === undefined && counts.waiting === 0 ? undefined : counts;
  return { lastBackupAtMs, restorableToMs, archivers, ...ages, standby: standbyLag.status };
}

interface CollectorDependencies {
  readonly exceptions: { readonly count: number };
  readonly archiveLeases: Pick<ArchiveLeases, "restorableTimesMs" | "archivers">;
  readonly standbyLag: { readonly status: StandbyStatus | undefined };
  readonly pacer: { readonly problems: readonly Problem[] };
  readonly backlogLimit: Pick<BacklogLimit, "isReachedBy">;
  readonly dataSize: { readonly status: DataSizeStatus };
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  readonly map: LocalMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly links: Pick<PeerLinks, "droppedMessages" | "healthOf">;
  readonly hints: LeaderHints;
  readonly diskMonitor: DiskMonitor;
  readonly networkMonitor: NetworkMonitor;
  readonly eligibility: LeaderEligibility;
  readonly clock: ClusterClock;
  readonly catchUp: CatchUp;
  readonly upgrade: Upgrade;
  readonly recovery: { readonly refusal: { readonly text: string } | undefined };
  readonly routing: Routing;
  readonly writeBudgets: { readonly waitingClients: number };
  readonly stoppedShards: NonNullable<NodeObservations["stoppedShards"]>;
  readonly bootstrapBarrier: BootstrapBarrier;
  readonly opening: Opening;
  readonly host: ReplicaHost;
  readonly reconciler: ReplicaReconciler;
  readonly loop: EventLoop;
  readonly comparison: { readonly counts: ComparisonCounts };
  readonly saturation: { readonly isSaturated: boolean };
  readonly coordinator: Pick<Coordinator, "counts" | "transfer">;
  readonly env: Pick<Env, "monotonicMs" | "wallMs" | "log" | "eventLog">;
  readonly leaderEvents: LeaderEvents;
}

/** Builds the status model on demand from the node's components. Nothing here runs on the path of a request. */
export class StatusCollector {
  /** Set by the daemon, because core cannot measure it. */
  diskFreeBytes: number | undefined;
  /** Problems that only the daemon can detect. */
  daemonProblems: readonly Problem[] = [];
  /** The state of a stop that the daemon delays. Other stopping nodes read it, to take turns. */
  stopProblems: readonly Problem[] = [];
  /** Set by the daemon, which holds the certificates. */
  tlsStatus: () => Pick<StatusModel, "certificates" | "problems"> = () => ({ problems: [] });
  /** These two are set by the daemon, which opens the RESP port. */
  respPortMode: () => StatusModel["respPortMode"] = () => undefined;
  reportedRole: StatusModel["reportedRole"];
  /** Set by the daemon, which knows the node's settings and files. */
  setup: NonNullable<StatusModel["setup"]> = () => undefined;
  readonly pathCounts: PathCounts = newPathCounts();
  readonly atomicReads: AtomicReadCounts = { reads: 0, conflicts: 0 };
  readonly serving: ServingMonitor;
  readonly #self: NodeInfo;
  readonly #deps: CollectorDependencies;
  readonly #lockTimer: LockTimer;
  readonly #moveTimer: MoveTimer;
  readonly #stalls: StallMonitor;
  readonly #indexes: IndexMonitor;
  #latencySources: readonly LatencySource[] | undefined;

  constructor(self: NodeInfo, deps: CollectorDependencies & RequestQueues) {
    this.#self = self;
    this.#deps = deps;
    this.serving = new ServingMonitor(deps);
    this.#indexes = new IndexMonitor(deps);
    this.#lockTimer = new LockTimer(deps.replicas);
    const leadsCoordinator = (): boolean => {
      const group = coordinatorOf(deps.map.current);
      return group !== undefined && deps.replicas.get(group)?.leads === true;
    };
    this.#moveTimer = new MoveTimer({ ...deps, leadsCoordinator });
    this.#stalls = new StallMonitor(deps, (nowMs) => overdueGroupsOf(deps, nowMs));
    const linkEvents = new LinkEvents(self.name, deps);
    deps.loop.onTick((nowMs) => {
      this.serving.tick(nowMs);
      this.#moveTimer.tick(nowMs);
      this.#lockTimer.tick(nowMs);
      this.#stalls.tick(nowMs);
      this.#indexes.tick();
      deps.leaderEvents.tick(nowMs);
      linkEvents.tick(nowMs);
      return undefined;
    });
  }

  /** The latency monitor polls these on every tick, so they are available without collecting a model. */
  get latencySources(): readonly LatencySource[] {
    const { loop, log, store } = this.#deps;
    this.#latencySources ??= [
      ["pass", loop.iterations],
      ["log-write", log.stats.syncs],
      ["flush", store.stats.engineWrites],
    ];
    return this.#latencySources;
  }

  collect(): StatusModel {
    const observed = this.#observe();
    const tls = this.tlsStatus();
    const problems = [
      ...findProblems(observed),
      ...this.#deps.pacer.problems,
      ...tls.problems,
      ...this.daemonProblems,
      ...this.stopProblems,
    ];
    const notServing = this.serving.reasonsAmong(problems);
    const respPortMode = observed.mapIsCurrent ? this.respPortMode() : undefined;
    const ready = !problems.some(({ unready }) => unready);
    const { reportedRole, setup } = this;
    return { ...observed, ...tls, respPortMode, reportedRole, setup, problems, notServing, ready };
  }

  #observe(): NodeObservations {
    const { raft, log, store, map, replicas, eligibility, clock, upgrade, routing, host } = this.#deps;
    let indexes: readonly IndexReport[] | undefined;
    return {
      id: this.#self.id,
      name: this.#self.name,
      map: map.current,
      mapIsCurrent: map.isCurrent,
      levels: upgrade.levels,
      recovering: this.#deps.recovery.refusal?.text,
      shuttingDown: eligibility.shuttingDown,
      bootstrapWaitsFor: this.#deps.bootstrapBarrier.missingNodes,
      peers: this.#peers(),
      replicas: Array.from(replicas.values(), (replica) => this.#replicaState(replica)),
      leaderlessGroups: this.#leaderlessGroups(),
      stalledGroups: this.#stalls.stalledGroups,
      stoppedShards: this.#deps.stoppedShards,
      waitsForOldNodes: this.#deps.opening.waitingReason,
      isOpen: this.#deps.opening.isOpen,
      disk: { full: eligibility.diskFull, freeBytes: this.diskFreeBytes },
      diskHealth: this.#deps.diskMonitor.health,
      networkHealth: this.#deps.networkMonitor.health,
      dataSize: this.#deps.dataSize.status,
      clock: clock.state,
      logTimesAhead: this.#logTimesAhead(),
      iterations: this.#deps.loop.iterations,
      requests: routing.counts,
      clientsWaitingForBudget: this.#deps.writeBudgets.waitingClients,
      coordinator: this.#deps.coordinator.counts,
      move: this.#moveTimer.state,
      ...backupTimesOf(this.#deps),
      lastCheckAgeMs: lastCheckAgeOf(replicas.values(), this.#deps.env.wallMs()),
      checkedRows: this.#deps.comparison.counts.rows,
      expirySuspended: this.#expirySuspended(),
      atomicReads: this.atomicReads,
      pathCounts: this.pathCounts,
      isCoordinatorSaturated: this.#deps.saturation.isSaturated,
      internalErrors: this.#deps.exceptions.count,
      wal: log.stats,
      walRetainedBytes: log.retainedBytes,
      store: store.stats,
      raftMemoryBytes: raft.memoryBytes,
      snapshotSentBytes: host.snapshotSentBytes,
      copyRestarts: host.copyRestarts,
      corruptReplicasRemoved: this.#deps.reconciler.corruptReplicasRemoved,
      keyspace: host.keyspaceCounts,
      keysLed: this.#shardsLed().reduce((sum, { stateMachine }) => sum + stateMachine.keyspace.keys, 0),
      indexing: host.indexing,
      indexes: () => {
        indexes ??= this.#indexes.report();
        return indexes;
      },
      keysByDatabase: (scope, fromLeaders) => this.#keysByDatabase(scope, fromLeaders),
      averageExpiryMs: () => store.averageExpiryMs,
      replicationOffsets: () => this.#replicationOffsets(),
      quorumRisks: () => this.#quorumRisks(),
      measureShards: (done) => this.#measureShards(done),
    };
  }

  #peers(): NodeObservations["peers"] {
    const { map, hints, links } = this.#deps;
    const peers = [...map.current.nodes.values()].filter(({ id }) => id !== this.#self.id);
    return peers.map(({ id, name }) => ({
      node: id,
      name,
      up: hints.isUp(id),
      link: links.healthOf(id),
      droppedMessages: links.droppedMessages(id),
    }));
  }

  #replicaState(replica: Replica): ReplicaState {
    const { log, catchUp, host } = this.#deps;
    const { group, stateMachine } = replica;
    return {
      group,
      isCoordinator: group === coordinatorOf(this.#deps.map.current),
      replica: replica.id,
      role: replica.role,
      term: replica.term,
      level: stateMachine.level,
      leader: replica.leader === 0 ? undefined : host.nodeOf(group, replica.leader),
      applied: replica.applied,
      commit: host.commitIndexOf(group),
      lastIndex: log.last(group),
      keys: stateMachine.keyspace.keys,
      behind: catchUp.entriesBehind(replica),
      applyLagMs: replica.applyLagMs,
      refusesAppends: this.#deps.backlogLimit.isReachedBy(replica),
      stopped: replica.stopped?.message,
      failedCommand: replica.commandStop?.failed,
      holdsWal: replica.commandStop !== undefined && log.exceedsRetention(group),
      hasDiverged: replica.hasDiverged,
      damaged: replica.corruption?.message,
      check: checkStatusOf(this.#deps.map.current, replica),
      voterSets: voterSetsOf(stateMachine.applied.confState),
      isCatchingUp: !catchUp.isCaughtUp(replica),
      isLearner: stateMachine.applied.confState.learners.includes(replica.id),
      indexes: replica.serves ? replica.indexes?.state : undefined,
      isRebuildingIndexes: replica.serves && this.#indexes.isRebuilding(replica),
      locksHeldMs: this.#lockTimer.heldMs(replica),
      leaderChanges: replica.leaderChanges,
      sessions: stateMachine instanceof ShardStateMachine ? stateMachine.sessions : 0,
      snapshots: replica.transfers.counts,
      copies: replica.transfers.outgoing.status,
      receivedBytes: replica.transfers.incoming.receivedBytes,
    };
  }

  #expirySuspended(): DatabaseSet {
    const { map, replicas } = this.#deps;
    return map.current.shards.reduce(
      (set, { group }) => set | (replicas.get(group)?.stateMachine.keyspace.suspended ?? NO_DATABASES),
      NO_DATABASES,
    );
  }

  /** Nothing expires by the meta group's log time. */
  #logTimesAhead(): NodeObservations["logTimesAhead"] {
    const { replicas, clock } = this.#deps;
    return [...replicas.values()]
      .filter(
        ({ group, leads, stateMachine }) =>
          leads && group !== META_GROUP && clock.isFarAhead(stateMachine.applied.logTimeMs),
      )
      .map(({ group, stateMachine }) => ({ group, aheadMs: stateMachine.applied.logTimeMs - clock.timeMs() }));
  }

  #leaderlessGroups(): GroupId[] {
    const { map, replicas, hints } = this.#deps;
    const groups = allShardsOf(map.current).map(({ group }) => group);
    if (replicas.has(META_GROUP)) groups.push(META_GROUP);
    return groups.filter((group) => {
      const leader = hints.leaderOf(group);
      return leader === undefined || !hints.isUp(leader.node);
    });
  }

  #quorumRisks(): ReturnType<NodeObservations["quorumRisks"]> {
    const { map, hints, diskMonitor } = this.#deps;
    const links = new LinkGraph([[this.#self.id, this.#peers()]], [...map.current.nodes.keys()]);
    const allDomains = FailureDomains.allOf(map.current);
    return placementsOf(map.current).flatMap(({ group, replicas }) => {
      const leader = this.#deps.replicas.get(group);
      if (leader?.leads !== true) return [];
      const voterSets = voterSetsOf(leader.stateMachine.applied.confState);
      const isWorking = (node: NodeId): boolean =>
        hints.isUp(node) && !hints.isVoteOnly(node, group) && !diskMonitor.isStuck(node);
      const lags = (node: NodeId): boolean => hints.applyLagMsOf(node, group) > 0;
      return allDomains.map((domains) => ({
        group,
        domain: domains.kind,
        risk: domains.riskOf({ replicas, voterSets, isWorking, lags, links }),
      }));
    });
  }

  #shardsLed(): Replica[] {
    const { map, replicas } = this.#deps;
    return map.current.shards.flatMap(({ group }) => replicas.get(group) ?? []).filter(({ leads }) => leads);
  }

  #measureShards(done: (shards: readonly ShardUsage[]) => void): void {
    const { env, map, replicas, store, host } = this.#deps;
    const ranges = map.current.shards.flatMap(({ group, slots }) => {
      const replica = replicas.get(group);
      return replica?.leads === true ? slots.map((range) => ({ ...range, group, keyspace: replica.keyspace })) : [];
    });
    store.sizes.measure(ranges, (sizes) => {
      const shards = new Map<GroupId, ShardUsage>();
      for (const [at, range] of ranges.entries()) {
        const { bytes = 0, commandsPerSecond = 0 } = shards.get(range.group) ?? {};
        shards.set(range.group, {
          group: range.group,
          bytes: bytes + (sizes[at] as number),
          commandsPerSecond: commandsPerSecond + host.slotLoad.commandsPerSecond(range, env.monotonicMs()),
        });
      }
      done([...shards.values()]);
    });
  }

  #keysByDatabase(scope: "led" | "cluster", fromLeaders?: KeyCountsByShard): KeyCounts[] {
    const sums = Array.from({ length: DATABASES }, () => ({ keys: 0, expiring: 0 }));
    for (const { group } of this.#deps.map.current.shards) {
      const replica = this.#deps.replicas.get(group);
      if (scope === "led" && replica?.leads !== true) continue;
      const databases =
        fromLeaders?.get(group)?.map((counts, database) => ({ ...counts, database })) ??
        (replica?.serves === true ? databasesOf(replica) : (this.#deps.hints.leaderOf(group)?.databases ?? []));
      for (const { database, keys, expiring } of databases) {
        const sum = sums[database] as (typeof sums)[number];
        sum.keys += keys;
        sum.expiring += expiring;
      }
    }
    return sums;
  }

  #replicationOffsets(): ReplicationOffsets {
    const { raft, host } = this.#deps;
    let applied = 0;
    const followers = new Map<NodeId, number>();
    for (const leader of this.#shardsLed()) {
      applied += leader.applied;
      for (const { peer, matched } of raft.progress(leader.group)) {
        const node = peer === leader.id ? undefined : host.nodeOf(leader.group, peer);
        if (node !== undefined) followers.set(node, (followers.get(node) ?? 0) + matched);
      }
    }
    return { applied, followers };
  }
}
