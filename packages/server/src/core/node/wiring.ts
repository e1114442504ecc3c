import {
  type GroupId,
  LARGE_REQUEST_LIMITS,
  type LargeRequestLimits,
  META_GROUP,
  type NodeId,
  RateLimitedLog,
  SESSION_IDLE_MS,
  type Slot,
} from "../base/index.ts";
import { AdmissionControl, ReplyMemory, WriteBudgets } from "../execution/admission/index.ts";
import { type CommandSpec, type ErrorReply } from "../execution/commands/index.ts";
import { COMMAND_LIMITS, readLimitsWithShare, WHOLE_SHARE } from "../execution/state-machine/index.ts";
import { membersOf } from "../replication/cluster/index.ts";
import { ReplicaComparison } from "../replication/comparison/index.ts";
import { Coordinator, CoordinatorSaturation } from "../replication/coordinator/index.ts";
import {
  BusyNodes,
  CatchUp,
  ClockVotes,
  ClusterClock,
  Elections,
  ExecutionLoad,
  LeaderEligibility,
  LeaderHints,
  LeaderReturn,
  Leadership,
  Quiescence,
  Traffic,
} from "../replication/leadership/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import { FullLinks, Routing, Timeouts } from "../replication/routing/index.ts";
import { Opening, Upgrade } from "../replication/upgrade/index.ts";
import { ArchiveLeases } from "./archive/leases.ts";
import { LoadGuard } from "./archive/load-guard.ts";
import { StandbyLag } from "./archive/standby-lag.ts";
import { BootstrapBarrier } from "./bootstrap-barrier.ts";
import { Broadcast } from "./broadcast.ts";
import { BudgetIssuer } from "./budget-issuer.ts";
import { BacklogLimit, CatchUpPacer, WriteLimiter } from "./catch-up/index.ts";
import { ClusterEviction } from "./cluster-eviction.ts";
import { CoordinatorSetup } from "./cluster-map/coordinator-setup.ts";
import { EmptyShardRemover } from "./cluster-map/empty-shard-remover.ts";
import { LocalMap } from "./cluster-map/local-map.ts";
import { MapChanges } from "./cluster-map/map-changes.ts";
import { MembershipController } from "./cluster-map/membership-controller.ts";
import { SafeSettings } from "./cluster-map/safe-settings.ts";
import { SecretSetup } from "./cluster-map/secret-setup.ts";
import { ContainedExceptions } from "./contained-exceptions.ts";
import { DataSize } from "./data-size/data-size.ts";
import { DiskMonitor, type DiskReports } from "./disk-health/index.ts";
import { EventLoop } from "./event-loop.ts";
import { type StoppedReplicas, type StopReports, wireFailedCommands } from "./failed-commands/index.ts";
import { HistoryGuard } from "./history-guard.ts";
import { KeyChangeLinks } from "./key-changes/index.ts";
import { ListingScope } from "./listing-scope/listing-scope.ts";
import { LogEvents } from "./log-events.ts";
import { RecoveryAgent } from "./lost-quorum/recovery-agent.ts";
import { MovedSlotRouter } from "./moved-slot-router.ts";
import { NetworkMonitor } from "./network-health/index.ts";
import type { NodeOptions } from "./options.ts";
import { PeerClients } from "./peer-clients.ts";
import { PeerEvents } from "./peer-events.ts";
import { PeerQueries } from "./peer-queries.ts";
import type { PersistQueue } from "./persist-queue.ts";
import { NumberedPubSub } from "./pubsub/index.ts";
import { RaftEventRouter } from "./raft-events.ts";
import { RepeatedAppends } from "./repeated-appends.ts";
import { ReplicaHost } from "./replica-host.ts";
import { ReplicaReconciler } from "./replica-reconciler.ts";
import { ReplicaScheduler } from "./replica-scheduler.ts";
import { createProgressCommand } from "./replication-progress.ts";
import { StatusCollector } from "./status/collector.ts";
import { LeaderEvents } from "./status/leader-events.ts";
import { UniqueNumbers } from "./unique-numbers.ts";
import { WriteCostEstimator } from "./write-cost-estimator.ts";

/** The default of `NodeOptions.batchBytesMax`. */
const BATCH_BYTES_DEFAULT: number = 256 * 1024 * 1024;

/** The components of a node that `Node` delegates to. */
export interface NodeComponents {
  readonly map: LocalMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly warnings: RateLimitedLog;
  readonly exceptions: ContainedExceptions;
  readonly admission: AdmissionControl;
  readonly largeRequests: LargeRequestLimits;
  readonly writeCosts: WriteCostEstimator;
  readonly progressCommand: CommandSpec;
  readonly bootstrapBarrier: BootstrapBarrier;
  readonly upgrade: Upgrade;
  readonly opening: Opening;
  readonly recovery: RecoveryAgent;
  readonly clock: ClusterClock;
  readonly hints: LeaderHints;
  readonly listingScope: ListingScope;
  readonly diskMonitor: DiskMonitor;
  readonly networkMonitor: NetworkMonitor;
  readonly eligibility: LeaderEligibility;
  readonly leadership: Leadership;
  readonly busyNodes: BusyNodes;
  readonly routing: Routing;
  readonly coordinator: Coordinator;
  readonly saturation: CoordinatorSaturation;
  readonly movedSlots: MovedSlotRouter;
  readonly broadcast: Broadcast;
  readonly keyChanges: KeyChangeLinks;
  readonly mapChanges: MapChanges;
  readonly membership: MembershipController;
  readonly peerClients: PeerClients;
  readonly pubsub: NumberedPubSub;
  readonly queries: PeerQueries;
  readonly stopReports: StopReports;
  readonly stoppedReplicas: StoppedReplicas;
  readonly history: HistoryGuard;
  readonly comparison: ReplicaComparison;
  readonly backlogLimit: BacklogLimit;
  readonly writeLimiter: WriteLimiter;
  readonly writeBudgets: WriteBudgets;
  readonly dataSize: DataSize;
  readonly archiveLeases: ArchiveLeases;
  readonly loadGuard: LoadGuard;
  readonly standbyLag: StandbyLag;
  readonly eviction: ClusterEviction;
  readonly numbers: UniqueNumbers;
  readonly host: ReplicaHost;
  readonly scheduler: ReplicaScheduler;
  readonly loop: EventLoop;
  readonly logEvents: LogEvents;
  readonly peerEvents: PeerEvents;
  readonly collector: StatusCollector;
}

/**
 * The nodes that vote in the meta group. A node needs a majority of them to become ready, so waiting for their clocks
 * does not delay its start. The map does not tell voters from learners, but a replica that has caught up does.
 */
function metaVotersOf(map: LocalMap, meta: Replica | undefined): NodeId[] {
  const voters = map.isCurrent ? (meta?.stateMachine.applied.confState.voters ?? []) : [];
  return membersOf(map.current, META_GROUP)
    .filter(({ replica }) => voters.length === 0 || voters.includes(replica))
    .map(({ node }) => node);
}

/** The state and the services that depend on no other component. */
function sharedState(options: NodeOptions, hasLeader: (group: GroupId) => boolean) {
  const { self, env, raft, log, store, links } = options;
  const map = new LocalMap(self, options.map, links, options.env);
  const loadGuard = new LoadGuard();
  loadGuard.onMap(map.current);
  map.onChange((newer) => loadGuard.onMap(newer));
  const replicas = new Map<GroupId, Replica>();
  const persistQueues = new Map<GroupId, PersistQueue>();
  const warnings = new RateLimitedLog(env);
  const replyMemory = new ReplyMemory(options.shardLimits?.replies);
  const admission = new AdmissionControl({ env, store }, options.admissionLimits, replyMemory);
  const numbers = new UniqueNumbers(self.bootCounter);
  const streams = new UniqueNumbers(self.bootCounter, 0);
  const broadcast = new Broadcast({ self: self.id, env, links, map });
  const clock = new ClusterClock(self.id, env, () => metaVotersOf(map, replicas.get(META_GROUP)), new ClockVotes(map));
  return {
    self: self.id,
    name: self.name,
    env,
    raft,
    log,
    store,
    links,
    map,
    replicas,
    persistQueues,
    loadGuard,
    stoppedShards: new Map<GroupId, ErrorReply>(),
    warnings,
    exceptions: new ContainedExceptions(options),
    admission,
    numbers,
    broadcast,
    leaderEvents: new LeaderEvents({ name: self.name, env, map, replicas }),
    keyChanges: new KeyChangeLinks({ self: self.id, env, links, map, replicas, numbers, streams }),
    dataSize: new DataSize({ self: self.id, env, links, map, replicas }),
    history: new HistoryGuard(options, { map, links, replicas }),
    recovery: new RecoveryAgent(options, { map, links, replicas, persistQueues, hasLeader }),
    clock,
    eligibility: new LeaderEligibility(clock),
    diskReports: new Map() as DiskReports,
    executionLoad: new ExecutionLoad(),
    repeatedAppends: new RepeatedAppends(links),
    writeLimiter: new WriteLimiter({ env, map }),
    writeBudgets: new WriteBudgets(env),
    catchUp: new CatchUp(),
    quiescence: new Quiescence(),
    traffic: new Traffic(options.trafficLimits),
    busyNodes: new BusyNodes({ env, links, raft, map, replicas }, options.busyLimits),
    timeouts: new Timeouts(),
    largeRequests: options.largeRequests ?? LARGE_REQUEST_LIMITS,
    sessionIdleMs: options.shardLimits?.sessions?.idleMs ?? SESSION_IDLE_MS,
  };
}

/** A node that has restarted or joined takes its leaderships one at a time. The nodes of a new cluster do not. */
function wireLeadership(
  { self }: NodeOptions,
  deps: ReturnType<typeof sharedState> & Pick<NodeComponents, "hints" | "upgrade">,
): Leadership {
  const isReturning = self.bootCounter > 1;
  return new Leadership({ ...deps, leaderReturn: isReturning ? new LeaderReturn(deps) : undefined });
}

const wireHealthMonitors = (
  { self, diskOperations }: NodeOptions,
  deps: ReturnType<typeof sharedState> & Pick<NodeComponents, "hints" | "leadership">,
): Pick<NodeComponents, "diskMonitor" | "networkMonitor" | "backlogLimit"> & {
  readonly pacer: CatchUpPacer;
  readonly budgetIssuer: BudgetIssuer;
} => ({
  budgetIssuer: new BudgetIssuer(deps),
  pacer: new CatchUpPacer(deps),
  backlogLimit: new BacklogLimit(deps),
  diskMonitor: new DiskMonitor(deps, diskOperations),
  networkMonitor: new NetworkMonitor(deps, self.bootCounter),
});

/**
 * The nodes that miss the bootstrap are recorded as dead, so that the others raise the format level without them. Such a
 * node must run this release or a newer one when it connects.
 */
const wireBootstrapBarrier = ({ self, env, levels }: NodeOptions, map: LocalMap): BootstrapBarrier =>
  new BootstrapBarrier(self.id, map, env, (excluded) => levels.raise(levels.minPeerLevel, excluded));

/** The coordinator is constructed before the host. */
const hostPartsOf = (host: () => ReplicaHost) => ({
  scripts: () => host().scripts,
  replyGate: () => host().replyGate,
  statistics: host,
});

const coordinatorOptionsOf = (options: NodeOptions) => ({
  commandLimits: readLimitsWithShare(
    options.shardLimits?.command ?? COMMAND_LIMITS,
    options.shardLimits?.memoryShare ?? WHOLE_SHARE,
    options.shardLimits?.replies?.readBytesMax,
  ),
  moveLimits: options.moveLimits,
  skipsFetchesEagerly: options.skipsFetchesEagerly,
  batchBytesMax: options.batchBytesMax ?? BATCH_BYTES_DEFAULT,
});

/** Constructs the parts of command handling that look at this node's replicas. */
function wireCommands(options: NodeOptions, base: ReturnType<typeof sharedState>) {
  const { raft, map, replicas, admission } = base;
  const lookup = { shardOf: (slot: Slot) => map.shardOf(slot), replicaOf: (group: GroupId) => replicas.get(group) };
  const writeCosts = new WriteCostEstimator({ admission, ...lookup });
  const progressCommand = createProgressCommand({ raft, ...lookup });
  const commandOf = (opcode: number): CommandSpec | undefined =>
    opcode === progressCommand.opcode ? progressCommand : options.commandOf(opcode);
  return { writeCosts, progressCommand, commandOf };
}

/** The periodic jobs that edit the cluster map. */
function wireMapJobs(
  { emptyShardMs }: NodeOptions,
  cluster: ConstructorParameters<typeof CoordinatorSetup>[0] &
    ConstructorParameters<typeof EmptyShardRemover>[0] &
    ConstructorParameters<typeof SecretSetup>[0],
) {
  return {
    coordinatorSetup: new CoordinatorSetup(cluster),
    emptyShards: new EmptyShardRemover(cluster, emptyShardMs),
    safeSettings: new SafeSettings(cluster),
    secretSetup: new SecretSetup(cluster),
  };
}

/**
 * Constructs the components of a node (dependency injection by hand). Each component declares the fields that it needs
 * in an interface of its own, and receives an object with everything that has been constructed before it. A component
 * that needs a later one gets a callback.
 */
export function wireNode(options: NodeOptions): NodeComponents {
  const { self, levels } = options;
  const base = sharedState(options, (group): boolean => hints.hasActiveLeader(group));
  const { env, map, warnings } = base;
  const { writeCosts, progressCommand, commandOf } = wireCommands(options, base);
  const onLeaderChange = (group: GroupId): void => {
    base.leaderEvents.onLeaderChange(group);
    cluster.listingScope.onLeaderChange(group);
    coordinator.checkLeadership();
    routing.retry(group);
    // Clients cannot authenticate until the map records this start of the node. Announce the start as soon as the meta
    // group has a leader, instead of waiting for the periodic retry.
    if (group === META_GROUP && !map.isCurrent) mapChanges.retry();
  };

  const bootstrapBarrier = wireBootstrapBarrier(options, map);
  const upgrade: Upgrade = new Upgrade({ ...base, hints: () => hints }, levels);
  const hints: LeaderHints = new LeaderHints(
    { ...base, upgrade, listers: () => cluster.listingScope.listers },
    onLeaderChange,
  );
  const withPeers = { ...base, hints, upgrade };
  const leadership = wireLeadership(options, withPeers);
  const elections = new Elections({ ...base, leadership });
  const [fullLinks, saturation] = [new FullLinks(withPeers), new CoordinatorSaturation(base)];
  const coordinator: Coordinator = new Coordinator({
    ...withPeers,
    saturation,
    requests: () => routing,
    ...hostPartsOf(() => host),
    subscriberCounter: () => cluster.pubsub.counter,
    proposeEdit: (edit, complete) => mapChanges.proposeEdit(edit, complete),
    ...coordinatorOptionsOf(options),
  });
  const forRouting = { ...withPeers, elections, coordinator, fullLinks, fullDiskHandover: leadership.fullDiskHandover };
  const routing: Routing = new Routing(forRouting, commandOf, warnings);
  const mapChanges: MapChanges = new MapChanges(self, { ...base, hints, routing });
  const cluster = {
    ...withPeers,
    bootstrapBarrier,
    opening: new Opening({ ...withPeers, routing }, levels),
    leadership,
    elections,
    listingScope: new ListingScope({ ...base, disk: options.disk, hints }, self.bootCounter > 1),
    ...wireHealthMonitors(options, { ...base, hints, leadership }),
    saturation,
    coordinator,
    routing,
    fullLinks,
    movedSlots: new MovedSlotRouter({ ...base, routing }),
    mapChanges,
    membership: new MembershipController({ ...base, hints, propose: (...args) => mapChanges.proposeMembers(...args) }),
    ...wireFailedCommands({ ...base, disk: options.disk, hints, coordinator, mapChanges }),
    ...wireBackups({ ...base, mapChanges }),
    eviction: new ClusterEviction({ ...base, mapChanges }),
    ...wirePubSub({ ...base, upgrade, hints, routing }),
    queries: new PeerQueries(base),
    comparison: new ReplicaComparison({ ...base, disk: options.disk, hints, mapChanges }, options.comparisonLimits),
  };
  map.onChange((newer) => {
    cluster.listingScope.onMap(newer);
    options.onMap?.(newer);
    mapChanges.onMap();
    bootstrapBarrier.check();
  });

  const [raftEvents, scheduler] = [new RaftEventRouter(base), new ReplicaScheduler(env)];
  const host: ReplicaHost = new ReplicaHost(options, { ...cluster, raftEvents, scheduler, commandOf, onLeaderChange });
  const reconciler = new ReplicaReconciler({ ...cluster, host });
  const loop = new EventLoop({ ...cluster, ...wireMapJobs(options, cluster), raftEvents, scheduler, host, reconciler });
  const collector = new StatusCollector(self, { ...cluster, host, reconciler, loop });
  const events = { logEvents: new LogEvents(cluster), peerEvents: new PeerEvents(cluster) };
  return { ...cluster, ...events, writeCosts, progressCommand, host, scheduler, loop, collector };
}

function wirePubSub(deps: ReturnType<typeof sharedState> & Pick<NodeComponents, "hints" | "upgrade" | "routing">) {
  const peerClients = new PeerClients(deps);
  return { peerClients, pubsub: new NumberedPubSub({ ...deps, peerClients }) };
}

function wireBackups(deps: ConstructorParameters<typeof ArchiveLeases>[0]) {
  return { archiveLeases: new ArchiveLeases(deps), standbyLag: new StandbyLag(deps) };
}
