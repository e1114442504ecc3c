import {
  Complaints,
  DurationHistogram,
  type GroupId,
  type Index,
  META_GROUP,
  type NodeId,
  type ReplicaId,
  type Slot,
} from "../base/index.ts";
import { type ClusterMap, type NodeInfo, type NodeLevels, nodeOf } from "../cluster/index.ts";
import { type CommandSpec, type Reply, SLOT_NOT_SERVED } from "../command/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import { Gate } from "../gate/index.ts";
import { type LeaderHint, LeaderHints, Leadership } from "../leadership/index.ts";
import type { Log, LogHandler } from "../log/index.ts";
import type { StateMachine } from "../machine/index.ts";
import { encodeTransferMessage, type Published } from "../messages/index.ts";
import type { GroupStart, RaftCore } from "../raft/index.ts";
import { type NodeSite, Replica, type Request, type Rerouted } from "../replica/index.ts";
import { Requests } from "../routing/index.ts";
import type { Effect } from "../script/index.ts";
import type { Space, Store } from "../store/index.ts";
import { Upgrade } from "../upgrade/index.ts";
import { BootstrapBarrier } from "./bootstrap-barrier.ts";
import { Broadcast } from "./broadcast.ts";
import { Figures } from "./figures.ts";
import { LocalMap } from "./local-map.ts";
import { logOfScript, makeMachine } from "./machines.ts";
import { MapChanges } from "./map-changes.ts";
import { MembershipController } from "./membership-controller.ts";
import { type NodeMetrics, nodeMetrics } from "./metrics.ts";
import { PeerMessages } from "./peer-messages.ts";
import { PersistQueue } from "./persist.ts";
import { RaftEventRouter } from "./raft-events.ts";
import { ReplicaReconciler } from "./replica-reconciler.ts";
import { ReplicaScheduler } from "./replica-scheduler.ts";
import { nodeStatus } from "./status.ts";
import { QUIESCENT_TICK_INTERVAL, TickSchedule } from "./tick-schedule.ts";
import { TransferTurns } from "./transfer-turns.ts";
import type { NodeApi, NodeOptions, NodeStatus, Problem, TickListener } from "./types.ts";
import { UniqueNumbers } from "./unique-numbers.ts";
import type { ChangeUsers } from "./user-changes.ts";
import { WriteCosts } from "./write-costs.ts";

/** How often leaders tell all nodes about their groups. */
const HINT_TICKS = 10;
/** Calls of the Raft core in one pass: more work waits for the next, so that sockets get their turn. */
const EXEC_ROUNDS_MAX = 64;

/** Multi-raft: all replicas of one node, turned together, pass by pass. */
export class Node implements NodeApi, NodeSite, LogHandler {
  readonly id: NodeId;
  readonly env: Env;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  /** What the daemon sees beside it: free bytes where the data is, once it has looked, and problems that only it knows of. */
  diskFreeBytes: number | undefined;
  daemonProblems: readonly Problem[] = [];
  readonly gate: Gate;
  activeExpiry = true;
  readonly figures: Figures;
  readonly #options: NodeOptions;
  readonly links: PeerLinks;
  readonly #commandOf: (opcode: number) => CommandSpec | undefined;
  readonly #replicas: Map<GroupId, Replica> = new Map();
  readonly #persists: Map<GroupId, PersistQueue> = new Map();
  readonly #requests: Requests;
  readonly #leadership: Leadership;
  readonly #map: LocalMap;
  readonly #events: RaftEventRouter;
  /** What comes from other nodes is given to this. */
  readonly peerMessages: PeerMessages;
  readonly #hints: LeaderHints;
  readonly #upgrade: Upgrade;
  /** New replicas wait for it before they begin: one of them may be one whose disk was emptied. */
  readonly bootstrapBarrier: BootstrapBarrier;
  readonly transferTurns: TransferTurns = new TransferTurns();
  readonly #broadcast: Broadcast;
  readonly #complaints: Complaints;
  readonly #passEnd: (() => void)[] = [];
  readonly #onMap: (() => void)[] = [];
  readonly #writeCosts: WriteCosts = new WriteCosts(this);
  readonly mapChanges: MapChanges;
  readonly #hosting: ReplicaReconciler;
  readonly #members: MembershipController;
  /** The meta group's leader is here and has made a map: all nodes are told with this pass, not with the next hints. */
  #mapMade = false;
  readonly #awake: ReplicaScheduler;
  readonly #ticks: TickSchedule = new TickSchedule();
  readonly #passes: DurationHistogram = new DurationHistogram();
  readonly #numbers: UniqueNumbers;
  #transferSentBytes = 0;

  constructor(options: NodeOptions) {
    this.id = options.self.id;
    this.env = options.env;
    this.raft = options.raft;
    this.log = options.log;
    this.store = options.store;
    this.gate = new Gate(this, options.gateLimits);
    this.#awake = new ReplicaScheduler(options.env);
    this.#options = options;
    this.links = options.links;
    this.#numbers = new UniqueNumbers(options.self.bootCounter);
    this.figures = new Figures(this, this.#passes);
    const { holding } = this.figures;
    this.#commandOf = (opcode) => (opcode === holding.opcode ? holding : options.commandOf(opcode));
    this.#map = new LocalMap(options.self, options.map, this.links, (map) => {
      options.onMap?.(map);
      this.mapChanges.onMap();
      this.bootstrapBarrier.check();
      for (const listener of this.#onMap) listener();
    });
    this.bootstrapBarrier = new BootstrapBarrier(this.id, this.#map, this.env, (late) =>
      // They may come with this version, and the others need not wait for that to use the newest level.
      options.levels.raise(options.levels.marks.least, late),
    );
    this.#complaints = new Complaints(this.env);
    const { env, raft, log, links, store } = this;
    const [replicas, persists, map, numbers] = [this.#replicas, this.#persists, this.#map, this.#numbers];
    const deps = { self: this.id, name: options.self.name, env, raft, log, links, map, replicas, persists, numbers };
    const upgrade = new Upgrade(deps, options.levels);
    const hints = new LeaderHints({ ...deps, upgrade }, (group) => this.#leaderFound(group));
    const requests = new Requests({ ...deps, hints, upgrade }, this.#commandOf, this.#complaints);
    const broadcast = new Broadcast(deps);
    this.#upgrade = upgrade;
    this.#hints = hints;
    this.#requests = requests;
    this.#broadcast = broadcast;
    this.mapChanges = new MapChanges(options.self, { ...deps, hints, requests });
    this.#hosting = new ReplicaReconciler({
      ...deps,
      store,
      open: (space, start) => this.open(space, start),
      close: (replica) => this.#close(replica),
    });
    this.#members = new MembershipController({
      ...deps,
      hints,
      upgrade,
      propose: (change, complete) => this.mapChanges.proposeMembers(change, complete),
    });
    this.#leadership = new Leadership({ ...deps, hints });
    this.#events = new RaftEventRouter(deps);
    this.peerMessages = new PeerMessages(
      { ...deps, hints, upgrade, requests, broadcast, members: this.#members, complaints: this.#complaints },
      this,
    );
  }

  // --- what stands around the node

  get map(): ClusterMap {
    return this.#map.current;
  }

  get mapIsCurrent(): boolean {
    return this.#map.isCurrent;
  }

  get diskFull(): boolean {
    return this.#hints.fitness.diskFull;
  }

  /** Set by the daemon's watch on the disk. */
  set diskFull(full: boolean) {
    this.#hints.fitness.diskFull = full;
  }

  get shuttingDown(): boolean {
    return this.#hints.fitness.shuttingDown;
  }

  /** Begins to run a replica: `start` is what recovery made of log and store. */
  open(space: Space, start: GroupStart): void {
    const replica = new Replica(this, space);
    // The core reports changes only.
    replica.term = start.hardState.term;
    const persist = new PersistQueue(replica, this.raft, this.log, start.hardState, (group, messages) => {
      for (const message of messages) this.#events.onMessage(group, message);
      this.env.requestPass();
    });
    this.#replicas.set(space.group, replica);
    this.#persists.set(space.group, persist);
    this.raft.open(start);
    replica.opened();
    this.env.requestPass();
  }

  /** Its group goes on without it, and requests find another way. */
  #close(replica: Replica): void {
    replica.leave();
    this.#replicas.delete(replica.group);
    this.#persists.delete(replica.group);
    this.#requests.retry(replica.group);
  }

  replicas(): Iterable<Replica> {
    return this.#replicas.values();
  }

  replicaOf(group: GroupId): Replica | undefined {
    return this.#replicas.get(group);
  }

  shardOf(slot: Slot): GroupId | undefined {
    return this.#map.shardOf(slot);
  }

  leaderOf(group: GroupId): LeaderHint | undefined {
    return this.#hints.leaderOf(group);
  }

  abstains(node: NodeId, group: GroupId): boolean {
    return this.#hints.abstains(node, group);
  }

  isUp(node: NodeId): boolean {
    return this.#hints.isUp(node);
  }

  onPassEnd(listener: () => void): void {
    this.#passEnd.push(listener);
  }

  onTick(listener: TickListener): void {
    this.#ticks.onTick(listener);
  }

  onMap(listener: () => void): void {
    this.#onMap.push(listener);
  }

  changeUsers(change: ChangeUsers, complete: (reply: Reply) => void): void {
    this.mapChanges.changeUsers(change, complete);
  }

  readonly changeMembers: NodeApi["changeMembers"] = (make, complete) => this.mapChanges.changeMembers(make, complete);

  finishUpgrade(without: readonly string[]): string | undefined {
    return this.#upgrade.finish(without, this.#hints);
  }

  get levels(): NodeLevels {
    return this.#upgrade.levels;
  }

  requestPass(): void {
    this.env.requestPass();
  }

  status(): NodeStatus {
    const numbers = { passes: this.#passes.count, ...this.#requests.numbers };
    return nodeStatus(this, {
      name: this.#options.self.name,
      numbers,
      watches: this.#hints,
    });
  }

  metrics(): NodeMetrics {
    return nodeMetrics(this, {
      passes: this.#passes,
      requestsWaiting: this.#requests.waiting,
      requestsForwarded: this.#requests.forwarded,
      forwardsTotal: this.#requests.forwardedTotal,
      transferSentBytes: this.#transferSentBytes,
      damagedCleared: this.#hosting.corruptReplicasRemoved,
      clockOffsetMs: this.#hints.clock.offsetMs,
    });
  }

  hardState(group: GroupId): PersistQueue["hardState"] {
    return (this.#persists.get(group) as PersistQueue).hardState;
  }

  publish(published: Published): void {
    this.#broadcast.publish(published);
  }

  onPublished(listener: (published: Published) => void): void {
    this.#broadcast.onPublished(listener);
  }

  complain(key: string, message: string, fields: Readonly<Record<string, unknown>>): void {
    this.#complaints.log(this.env.monotonicMs(), "warn", key, message, fields);
  }

  execute(request: Request): void {
    const group = this.#map.shardOf(request.slot);
    if (group === undefined) request.complete(SLOT_NOT_SERVED);
    else this.#requests.route(group, request, request.args);
  }

  costOf(request: Request): number {
    return this.#writeCosts.of(request);
  }

  /** What waits for the group's leader goes to it: perhaps it is another, or none. */
  #leaderFound(group: GroupId): void {
    this.#requests.retry(group);
    // Clients wait until this start is in the map.
    if (group === META_GROUP && !this.mapIsCurrent) this.mapChanges.retry();
  }

  // --- the pass

  /** A tick is due. It is taken in a pass, after the inputs that came before it: a stalled node first hears, then ages. */
  tick(passed: number): void {
    this.#ticks.next(passed);
    this.env.requestPass();
  }

  /** After how many ticks the next one is to be taken. */
  get ticksAhead(): number {
    return this.#ticks.ahead;
  }

  get nowMs(): number {
    return this.env.monotonicMs();
  }

  /** One turn of the node's loop: requests in, core, disk and peers out, entries applied, replies out. */
  pass(): void {
    const startedMs = this.env.monotonicMs();
    if (this.#ticks.take()) this.#tick();
    this.#requests.takeBack();
    this.#awake.feed();
    let more = true;
    for (let round = 0; more && round < EXEC_ROUNDS_MAX; round += 1) more = this.raft.exec(this.#events);
    if (more) this.env.requestPass();
    this.log.flush();
    this.links.flush();
    this.#awake.work();
    this.gate.pass();
    this.store.pass();
    if (this.#mapMade) {
      this.#mapMade = false;
      this.#hints.send();
    }
    for (const listener of this.#passEnd) listener();
    // Replies that were given while working may have made peers' answers: they leave now, not with the next pass.
    this.links.flush();
    this.#requests.pumpAnswers();
    this.#passes.recordMs(this.env.monotonicMs() - startedMs);
  }

  #tick(): void {
    const { count } = this.#ticks;
    if (this.#ticks.taken === 1) this.#leadership.claim();
    const now = this.env.monotonicMs();
    this.#hints.tick(now);
    let rests = this.#requests.waiting === 0;
    for (const replica of this.replicas()) {
      const ticks = this.raft.tick(replica.group, this.#hints.calm.restAfterTicks(replica, now));
      if (ticks) rests = false;
      // Those that rest take turns.
      if (ticks || (count + replica.group * QUIESCENT_TICK_INTERVAL) % HINT_TICKS === 0) replica.tick(now);
    }
    if (rests) this.#ticks.quiesce();
    // Every tick: log time follows a leader's clock from its first entry on, and never goes back.
    if (this.#hints.clock.changed(this.env)) this.#hints.send();
    if (this.#hints.clock.saidAstray) this.#leadership.handOver();
    this.#leadership.tick(count);
    this.log.roomIsScarce(this.diskFull);
    this.log.tick();
    this.store.tick();
    this.bootstrapBarrier.check();
    this.mapChanges.tick();
    this.#hosting.reconcile();
    this.#upgrade.tick();
    this.#requests.tick();
    this.gate.others.tick(now);
    this.#ticks.notifyListeners(now);
    if (count % HINT_TICKS === 0) {
      this.#hints.send();
      this.#members.tick();
      if (this.diskFull) this.#leadership.handOver();
      if (!this.shuttingDown) this.mapChanges.retry();
    }
  }

  // --- peers

  onLinkUp(node: NodeId): void {
    this.bootstrapBarrier.onHandshake(node);
    this.#hints.linkUp(node);
    this.#hints.send();
    this.#leadership.claim();
    for (const replica of this.replicas()) this.#requests.retry(replica.group);
    if (!this.mapIsCurrent) this.mapChanges.retry();
  }

  onLinkDown(node: NodeId, gone: boolean): void {
    this.#hints.linkDown(node);
    this.#upgrade.linkDown(node);
    this.#requests.onLinkDown(node);
    this.#leadership.unreachable(node);
    if (gone) this.#leadership.nodeGone(node);
  }

  /** A handshake told where a node is now. */
  onAddresses(info: NodeInfo): void {
    this.#map.onHandshake(info);
  }

  // --- what replicas ask for

  nextNumber(): number {
    return this.#numbers.next();
  }

  wake(replica: Replica): void {
    this.#awake.wake(replica);
  }

  reroute(group: GroupId, items: readonly Rerouted[]): void {
    this.#requests.reroute(group, items);
  }

  roleChanged(replica: Replica): void {
    if (replica.leads) this.#hints.send();
    this.#hints.catchUp.roleChanged(replica);
    this.#leaderFound(replica.group);
  }

  settled(replica: Replica): void {
    this.#requests.settled(replica.group);
  }

  makeMachine(space: Space): StateMachine {
    const scripts = {
      engine: this.#options.scripts,
      shardOf: (slot: Slot) => this.#map.shardOf(slot),
      onEffect: this.#onScriptEffect,
      isTracing: () => this.#requests.isTracing,
    };
    return makeMachine(this, space, this.#commandOf, (map) => this.#onMetaMap(map), this.#options.shardLimits, scripts);
  }

  readonly #onScriptEffect = (effect: Effect): void => {
    if (effect.type === "log") return logOfScript(this.env, effect);
    // Subscribers here hear it as if another node had published it.
    this.#broadcast.receive(effect);
    this.#broadcast.publish(effect);
  };

  #onMetaMap(map: ClusterMap): void {
    this.#map.update(map);
    if (this.replicaOf(META_GROUP)?.leads === true) this.#mapMade = true;
  }

  nodeOf(group: GroupId, replica: ReplicaId): NodeId | undefined {
    return nodeOf(this.map, group, replica);
  }

  sendTransfer(group: GroupId, to: ReplicaId, bytes: Uint8Array): void {
    const node = this.nodeOf(group, to);
    const from = this.#replicas.get(group)?.id;
    if (node === undefined || from === undefined) return;
    this.#transferSentBytes += bytes.length;
    this.links.send(node, encodeTransferMessage(group, from, to, bytes));
    this.env.requestPass();
  }

  onTruncated(group: GroupId, index: Index): void {
    this.raft.truncated(group, index);
  }

  onSlowWrite(runningMs: number): void {
    this.env.log("warn", "a log write is slow: handing leaderships over", { runningMs });
    this.#hints.fitness.diskWasSlow(this.env.monotonicMs());
    this.#hints.send();
    this.#leadership.handOver();
    this.env.requestPass();
  }

  onPressure(groups: readonly GroupId[]): void {
    if (!groups.some((group) => this.replicaOf(group)?.serves)) return;
    this.store.settle(() => {
      for (const replica of this.replicas()) replica.release();
    });
  }

  /** Asks other members to lead; returns how many it leads that they could. Call again until none, or give up. */
  handOver(): number {
    if (!this.shuttingDown) {
      this.#hints.fitness.shuttingDown = true;
      this.#hints.send();
    }
    const led = this.#leadership.handOver();
    this.env.requestPass();
    return led;
  }
}
