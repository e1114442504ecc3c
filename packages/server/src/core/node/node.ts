import {
  type GroupId,
  type LargeRequestLimits,
  type NodeId,
  REPLY_BYTES_MAX,
  type RequestLimits,
  type Rules,
  requestLimitsAt,
  rulesAt,
  type Slot,
} from "../base/index.ts";
import { type Env, type NewEvent, recordEvent } from "../env/index.ts";
import { type AdmissionControl, type LongSearches, type WorkMeter } from "../execution/admission/index.ts";
import {
  type CommandSpec,
  type ErrorReply,
  type ExceptionHandler,
  noEffectError,
  OK,
  type Reply,
  SLOT_NOT_SERVED,
} from "../execution/commands/index.ts";
import { CLIENT_SESSION_OPEN, isSlotRead } from "../execution/state-machine/index.ts";
import type { RaftCore } from "../raft/index.ts";
import {
  type ChangeComparison,
  type ClusterMap,
  coordinatorOf,
  type ParameterValues,
  type SettingsChange,
  shardInfoOf,
} from "../replication/cluster/index.ts";
import type { LeaderHint } from "../replication/leadership/index.ts";
import type { Published } from "../replication/messages/index.ts";
import type { Replica, Request } from "../replication/replica/index.ts";
import type { LocalReadCompletion, ReadPart } from "../replication/routing/index.ts";
import type { Log } from "../storage/wal/index.ts";
import type { NodeApi } from "./api.ts";
import { FenceRepair } from "./archive/fence-repair.ts";
import type { LoadGuard } from "./archive/load-guard.ts";
import { ReadOnlySwitch } from "./archive/read-only-switch.ts";
import { ArchiveSource } from "./archive/source.ts";
import type { StandbyReport } from "./archive/standby-lag.ts";
import { WriteGate } from "./catch-up/index.ts";
import { type ChangeMembers, type ReshardCompletion, type ReshardRequest } from "./cluster-map/operator-changes.ts";
import { type ChangeUsers, withinLevel } from "./cluster-map/user-changes.ts";
import { planSkip, type SkipOrder } from "./failed-commands/index.ts";
import type { KeyChanges } from "./key-changes/index.ts";
import type { ListingScope } from "./listing-scope/listing-scope.ts";
import { LockConflicts } from "./lock-conflicts.ts";
import type { RecoveryAgent } from "./lost-quorum/recovery-agent.ts";
import type { NodeOptions } from "./options.ts";
import type { PeerClientsApi } from "./peer-clients.ts";
import type { NumberedPubSubApi } from "./pubsub/index.ts";
import { decodeProgress, progressQueryOf, type ReplicationProgress } from "./replication-progress.ts";
import type { LatencySource } from "./status/collector.ts";
import type { AtomicReadCounts, StatusModel } from "./status/model.ts";
import { type NodeStatus, toNodeStatus } from "./status/node-status.ts";
import type { CoordinationReason, PathCounts } from "./status/path-counts.ts";
import type { TickListener } from "./tick-schedule.ts";
import { type NodeComponents, wireNode } from "./wiring.ts";

const NO_COORDINATOR = noEffectError("LOADING", "The new cluster is still creating its coordinator");

const clusterRules = ({ upgrade }: NodeComponents): Rules => upgrade.clusterRules;

/**
 * The facade of a node. It implements `NodeApi`, whose comments describe the methods, by delegating to the node's
 * components, which `wireNode` creates. A client's command enters through `execute` or `coordinate`. The host process
 * (`daemon/`) and the simulator drive the node through `components`.
 */
export class Node implements NodeApi {
  readonly id: NodeId;
  readonly env: Env;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly admission: AdmissionControl;
  readonly longSearches: LongSearches;
  readonly aggregationMemory: NodeApi["aggregationMemory"];
  readonly slowdown: NodeApi["slowdown"];
  readonly writeBudgets: NodeApi["writeBudgets"];
  readonly components: NodeComponents;
  readonly largeRequests: LargeRequestLimits;
  readonly meter: WorkMeter;
  readonly recovery: RecoveryAgent;
  readonly archive: ArchiveSource;
  readonly loadGuard: LoadGuard;
  readonly lockConflicts: LockConflicts = new LockConflicts(this);
  requestLimits: RequestLimits;

  constructor(options: NodeOptions) {
    this.id = options.self.id;
    this.env = options.env;
    this.raft = options.raft;
    this.log = options.log;
    this.components = wireNode(options);
    this.admission = this.components.admission;
    this.longSearches = this.components.host.indexing.longSearches;
    const { readBytesMax } = this.admission.replies.limits;
    this.aggregationMemory = { bytes: 0, bytesMax: Math.min(REPLY_BYTES_MAX, readBytesMax) };
    this.slowdown = new WriteGate(this.components.writeLimiter, this.components.dataSize.slowdown);
    this.writeBudgets = this.components.writeBudgets;
    this.recovery = this.components.recovery;
    this.meter = this.components.busyNodes.meter;
    this.largeRequests = this.components.largeRequests;
    this.requestLimits = requestLimitsAt(this.components.upgrade.expectedLevel);
    const { env, log, store } = options;
    this.archive = new ArchiveSource({ ...this.components, self: this.id, env, log, store }, this);
    this.onIterationEnd(() => this.archive.resume());
    this.loadGuard = this.components.loadGuard;
    const fenceRepair = new FenceRepair(this);
    this.onTick((nowMs) => {
      fenceRepair.tick(nowMs);
      this.archive.tick(nowMs);
      this.components.peerClients.tick(nowMs);
      this.components.pubsub.tick(nowMs);
      this.requestLimits = requestLimitsAt(this.components.upgrade.expectedLevel);
      // A tick listener may return a deadline for its next call. Returning none lets an idle node skip ticks.
      return undefined;
    });
  }

  // --- Topology

  get map(): ClusterMap {
    return this.components.map.current;
  }

  get mapIsCurrent(): boolean {
    // After a start, AUTH waits until the map has caught up with the meta group, because the map holds the users. A
    // node that `sherd cluster recover` has halted may never catch up, but the operator must be able to log in to it.
    // Anonymous clients wait as long, so those of a new cluster do not find it without a coordinator.
    return (this.components.map.isCurrent && coordinatorOf(this.map) !== undefined) || this.recovery.isHalted;
  }

  shardOf(slot: Slot): GroupId | undefined {
    return this.components.map.shardOf(slot);
  }

  get ownerChanges(): number {
    return this.components.map.ownerChanges;
  }

  leaderOf(group: GroupId): LeaderHint | undefined {
    return this.components.hints.leaderOf(group);
  }

  get listingScope(): ListingScope {
    return this.components.listingScope;
  }

  get busyPeers(): readonly NodeId[] {
    return this.components.busyNodes.peers;
  }

  isUp(node: NodeId): boolean {
    return this.components.hints.isUp(node);
  }

  isVoteOnly(node: NodeId, group: GroupId): boolean {
    return this.components.hints.isVoteOnly(node, group);
  }

  onMap(listener: () => void): void {
    this.components.map.onChange(listener);
    this.recovery.onHalt(listener);
  }

  // --- Requests

  get loadingError(): ErrorReply | undefined {
    return this.components.opening.refusal;
  }

  /** A node refuses all requests while the cluster recovers from a lost quorum, or opens data of an old level. */
  get #refusal(): ErrorReply | undefined {
    return this.recovery.refusal ?? this.components.opening.refusal;
  }

  execute(request: Request): void {
    if (this.#refusal !== undefined) return request.complete(this.#refusal);
    const { map, routing, movedSlots } = this.components;
    // A read of whole slots, such as a step of SCAN, has its own router, which retries it if the slots have just moved.
    if (isSlotRead(request.spec.opcode)) return movedSlots.routeToOwner(request);
    if (request.spec === CLIENT_SESSION_OPEN && request.shard === undefined) return movedSlots.openSession(request);
    // `shard` is set if the request is for one particular shard, whichever slots that shard owns.
    const group = request.shard ?? map.shardOf(request.slot);
    if (group === undefined) request.complete(SLOT_NOT_SERVED);
    else routing.route(group, request, request.args);
  }

  readLocally(spec: CommandSpec, parts: ReadonlyMap<GroupId, ReadPart>, done: LocalReadCompletion): boolean {
    return this.#refusal === undefined && this.components.routing.localReads.read(spec, parts, done);
  }

  rulesOf(group: GroupId): Rules {
    const { replicas, hints } = this.components;
    return rulesAt(replicas.get(group)?.stateMachine.level ?? hints.reportedLevelOf(group));
  }

  get isCoordinatorSaturated(): boolean {
    return this.components.saturation.isSaturated;
  }

  coordinate(request: Request, reason: CoordinationReason = "other"): void {
    this.pathCounts.coordinated[reason] += 1;
    if (this.#refusal !== undefined) return request.complete(this.#refusal);
    const group = coordinatorOf(this.map);
    if (group === undefined) request.complete(NO_COORDINATOR);
    else this.components.routing.route(group, request, request.args);
  }

  costOf(request: Request): number {
    return this.components.writeCosts.estimate(request);
  }

  queryProgress(group: GroupId, complete: (progress: ReplicationProgress | undefined) => void): void {
    if (shardInfoOf(this.map, group) === undefined || this.recovery.isHalted) return complete(undefined);
    const request: Request = {
      spec: this.components.progressCommand,
      ...progressQueryOf(group),
      redirect: false,
      allowStale: false,
      complete: (reply) => complete(decodeProgress(reply)),
    };
    this.components.routing.route(group, request, request.args);
  }

  // --- Pub/sub

  get pubsub(): NumberedPubSubApi {
    return this.components.pubsub;
  }

  get peerClients(): PeerClientsApi {
    return this.components.peerClients;
  }

  onPublished(listener: (published: Published) => number): void {
    this.components.broadcast.onPublished(listener);
  }

  get keyChanges(): KeyChanges {
    return this.components.keyChanges.receiver;
  }

  // --- Administration

  changeUsers(change: ChangeUsers, complete: (reply: Reply) => void): void {
    this.components.mapChanges.changeUsers(
      withinLevel(change, () => this.requestLimits.rules),
      complete,
    );
  }

  changeMembers(change: ChangeMembers, complete: (reply: Reply) => void): void {
    this.components.mapChanges.changeMembers(change, complete);
  }

  get readOnly(): ReadOnlySwitch {
    const rules = clusterRules(this.components);
    const sendMapToPeers = (): void => this.#sendMapToPeers();
    return new ReadOnlySwitch({ ...this.components, env: this.env, rules, sendMapToPeers }, this);
  }

  reportStandbyTime(report: StandbyReport, done: (reply: Reply) => void): void {
    this.components.standbyLag.report(report, done);
  }

  #sendMapToPeers(): void {
    const { map } = this.components;
    for (const node of map.current.nodes.keys()) if (node !== this.id) map.sendTo(node);
  }

  changeSettings(
    settings: SettingsChange,
    complete: (reply: Reply) => void,
    isStandbyWriter = false,
    parameters?: ParameterValues,
  ): void {
    const { readOnly, ...others } = typeof settings === "function" ? { readOnly: undefined } : settings;
    if (readOnly === false)
      return this.readOnly.allowWrites({ settings: others, parameters }, isStandbyWriter, complete);
    const mayBeStored = (): boolean => clusterRules(this.components).sharesNodeParameters;
    const onReply = (reply: Reply): void => {
      // Send the new map to all nodes before the client gets its reply. No message overtakes a map, so a
      // shard's leader has the new settings, such as `notify-keyspace-events`, before the client's next command.
      if (reply === OK) this.#sendMapToPeers();
      complete(reply);
    };
    this.components.mapChanges.changeSettings(settings, onReply, parameters && { values: parameters, mayBeStored });
  }

  changeComparison(change: ChangeComparison, complete: (reply: Reply) => void): void {
    this.components.mapChanges.changeComparison(change, complete);
  }

  recordBackup(atMs: number, complete: (reply: Reply) => void): void {
    this.components.mapChanges.recordBackup(atMs, complete);
  }

  reshard(request: ReshardRequest, complete: ReshardCompletion): void {
    this.components.mapChanges.reshard(request, complete);
  }

  cancelReshard(complete: (reply: Reply) => void): void {
    this.components.mapChanges.cancelReshard(complete);
  }

  retryCommand(order: SkipOrder): string | undefined {
    return this.components.stoppedReplicas.retry(order);
  }

  skipCommand(order: SkipOrder, complete: (reply: Reply) => void): void {
    const { mapChanges, stopReports } = this.components;
    mapChanges.edit((map) => planSkip(map, order, stopReports.reachableMembersOf(order.group)), complete);
  }

  finishUpgrade(without: readonly string[]): string | undefined {
    return this.components.upgrade.finish(without, this.components.hints);
  }

  get timeMs(): number | undefined {
    const { clock } = this.components;
    return clock.isKnown ? clock.timeMs() : undefined;
  }

  get activeExpiry(): boolean {
    return this.components.host.activeExpiry;
  }

  set activeExpiry(enabled: boolean) {
    this.components.host.activeExpiry = enabled;
  }

  // --- Monitoring

  get isCutOff(): boolean {
    return this.components.collector.serving.isCutOff && this.#refusal === undefined;
  }

  get hasUnhealthyLinks(): boolean {
    return this.components.eligibility.linksUnhealthy;
  }

  inspect(): StatusModel {
    return this.components.collector.collect();
  }

  status(): NodeStatus {
    return toNodeStatus(this.inspect());
  }

  get exceptions(): ExceptionHandler {
    return this.components.exceptions;
  }

  get atomicReads(): AtomicReadCounts {
    return this.components.collector.atomicReads;
  }

  get pathCounts(): PathCounts {
    return this.components.collector.pathCounts;
  }

  get latencySources(): readonly LatencySource[] {
    return this.components.collector.latencySources;
  }

  recordEvent(event: NewEvent): void {
    recordEvent(this.env, event);
  }

  warnRateLimited(key: string, message: string, fields: Readonly<Record<string, unknown>>): void {
    this.components.warnings.log(this.env.monotonicMs(), "warn", key, message, fields);
  }

  // --- The event loop

  get nowMs(): number {
    return this.env.monotonicMs();
  }

  onIterationEnd(listener: () => void): void {
    this.components.loop.onIterationEnd(listener);
  }

  onTick(listener: TickListener): void {
    this.components.loop.onTick(listener);
  }

  requestIteration(): void {
    this.env.requestIteration();
  }

  // --- For the daemon and the simulator

  replicas(): Iterable<Replica> {
    return this.components.replicas.values();
  }

  replicaOf(group: GroupId): Replica | undefined {
    return this.components.replicas.get(group);
  }

  get overloadBytes(): number {
    return this.components.routing.overloadBytes;
  }

  /** Set by the daemon, which monitors the disk. While it is true, this node takes no writes that add data as a leader. */
  get diskFull(): boolean {
    return this.components.eligibility.diskFull;
  }

  set diskFull(full: boolean) {
    this.components.eligibility.diskFull = full;
  }

  /**
   * Marks the node as shutting down, and starts leadership transfers. Returns the number of groups that this node still
   * leads although another replica could take over. The caller calls this repeatedly, until the result is 0 or its own
   * timeout expires.
   */
  beginShutdown(): number {
    if (this.recovery.isHalted) return 0;
    const { eligibility, hints, leadership } = this.components;
    if (!eligibility.shuttingDown) {
      eligibility.shuttingDown = true;
      // The leader hints also tell the other nodes not to transfer leadership to this node.
      hints.send();
    }
    const groupsStillLed = leadership.transferAll();
    this.env.requestIteration();
    return groupsStillLed;
  }
}
