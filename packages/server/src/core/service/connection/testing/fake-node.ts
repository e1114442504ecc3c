import { keySlot } from "@sherd/client/protocol";
import {
  bootCounter,
  type ClusterId,
  clusterId,
  DATABASES,
  type GroupId,
  groupId,
  hashSlotOf,
  LARGE_REQUEST_LIMITS,
  type LargeRequestLimits,
  LEVEL_NEWEST,
  latin1,
  latin1Bytes,
  MIB,
  type NodeId,
  nodeId,
  REPLY_BYTES_MAX,
  REQUEST_LIMITS,
  type RequestLimits,
  type Rules,
  replicaId,
  rulesAt,
  SLOT_COUNT,
  type Slot,
  type SlotRange,
  SlotSet,
  term,
  withDatabaseNumber,
} from "../../../base/index.ts";
import { type NewEvent } from "../../../env/index.ts";
import {
  ADMISSION_LIMITS,
  AdmissionControl,
  LARGE_REPLY_LIMITS,
  type LargeReplyLimits,
  LongSearches,
  ReplyMemory,
  WriteBudgets,
} from "../../../execution/admission/index.ts";
import {
  ABORTED,
  type CommandContext,
  type Handler,
  movedReply,
  OK,
  RETHROW,
  type Reply,
  runHandler,
} from "../../../execution/commands/index.ts";
import { MapPages } from "../../../execution/commands/testing/map-pages.ts";
import { databaseIn, keyIn, keysInMap, nameOf } from "../../../execution/commands/testing/names.ts";
import { testScripts } from "../../../execution/scripting/testing/scripts.ts";
import {
  type ChangeListener,
  type ChangeUsers,
  type CoordinationReason,
  type KeyChanges,
  type LatencySource,
  type LeaderHint,
  LoadGuard,
  LockConflicts,
  type NodeApi,
  type NodeStatus,
  newPathCounts,
  type Problem,
  type Published,
  type ReplicationProgress,
  type Request,
  type StatusModel,
  type TickListener,
  toNodeStatus,
  WriteCostEstimator,
} from "../../../node/index.ts";
import { idleStatusModel } from "../../../node/testing/status-model.ts";
import {
  type ClusterMap,
  clusterSettingsOf,
  editMap,
  type NodeInfo,
  type ParameterValues,
  type SettingsChange,
  type ShardInfo,
} from "../../../replication/cluster/index.ts";
import type { Row } from "../../../storage/store/index.ts";
import { keysReply } from "./fake-keys.ts";

export interface FakeNodeOptions {
  readonly shards?: number;
  /** Nodes of the cluster; this one is the first. Shard n is led by node n modulo nodes. */
  readonly nodes?: readonly { readonly clusterPort: number; readonly host?: string }[];
  /** Requests wait for a call of `answer` instead of running immediately. */
  readonly manual?: boolean;
  /** Rows that several fake nodes share, as if they forwarded to each other. */
  readonly rows?: Map<string, Row>;
  readonly self?: number;
  /** If false, the node has just started and has not heard from the meta group. */
  readonly mapIsCurrent?: boolean;
  readonly users?: ClusterMap["users"];
}

export const hexId = (n: number): NodeId => nodeId(n.toString(16).padStart(40, "0"));

/**
 * A node without a log, peers or a disk, which runs commands on a Map. It keeps only a real node's ordering guarantees.
 */
export class FakeNode implements NodeApi {
  requestLimits: RequestLimits = REQUEST_LIMITS;
  readonly exceptions: NodeApi["exceptions"] = RETHROW;
  readonly meter: NodeApi["meter"] = { add: () => {} };
  readonly longSearches: LongSearches = new LongSearches({ longSearchesMax: 4, longMergeHits: 10_000 });
  readonly aggregationMemory: { bytes: number; bytesMax: number } = { bytes: 0, bytesMax: 2 ** 29 };
  largeRequests: LargeRequestLimits = LARGE_REQUEST_LIMITS;
  readonly id: NodeId;
  map: ClusterMap;
  isCutOff = false;
  hasUnhealthyLinks = false;
  readonly rows: Map<string, Row>;
  /** Requests that have not been run, in the order they came. */
  readonly waiting: Request[] = [];
  /** Names of commands in the order in which they were given to `execute`. */
  readonly executed: string[] = [];
  /** The requests that were given to `coordinate`. */
  readonly coordinated: Set<Request> = new Set();
  /** If set, its result replaces the execution of a request. */
  reply: ((request: Request) => Reply | undefined) | undefined;
  /** The messages that were published to other nodes. */
  readonly published: { readonly sharded: boolean; readonly channel: string; readonly message: string }[] = [];
  readonly warnings: Readonly<Record<string, unknown>>[] = [];
  /** See `FakeNodeOptions.manual`. */
  manual: boolean;
  loadingError: NodeApi["loadingError"] = undefined;
  /** The arguments of each call of `finishUpgrade`. `unfinished` is the error that it returns. */
  readonly finished: (readonly string[])[] = [];
  unfinished: string | undefined;
  ready = true;
  problems: readonly Problem[] = [];
  mapIsCurrent: boolean;
  leaderless = false;
  activeExpiry = true;
  readonly keyspace: { hits: number; misses: number; expired: number; evicted: number } = {
    hits: 0,
    misses: 0,
    expired: 0,
    evicted: 0,
  };
  slow: readonly LatencySource[] = [];
  /** The replication progress of a shard. */
  holding: (group: GroupId) => ReplicationProgress | undefined = () => ({ applied: 1, own: 1, matched: [1, 1] });
  readonly #listeners: (() => void)[] = [];
  readonly #onTick: TickListener[] = [];
  readonly #onMap: (() => void)[] = [];
  readonly #onPublished: ((published: Published) => void)[] = [];
  readonly #context: CommandContext;
  readonly #scripts: ReturnType<typeof testScripts>["scripts"];
  nowMs = 0;
  slowdown: NodeApi["slowdown"] = { admits: () => true, refuses: () => false };
  readonly writeBudgets: WriteBudgets = new WriteBudgets({ requestIteration: () => this.#askForPass() });
  /** The clock of admission control. */
  clockMs: () => number = () => this.nowMs;
  /** A test may change these before it opens a client. */
  readonly replyLimits: { -readonly [Limit in keyof LargeReplyLimits]: number } = { ...LARGE_REPLY_LIMITS };
  readonly admission: AdmissionControl = new AdmissionControl(
    {
      env: { monotonicMs: () => this.clockMs(), requestIteration: () => this.#askForPass() },
      store: { memtableBytes: 0, flush: (done) => done() },
    },
    ADMISSION_LIMITS,
    new ReplyMemory(this.replyLimits),
  );
  readonly #writeCosts: WriteCostEstimator = new WriteCostEstimator({
    admission: this.admission,
    shardOf: (slot) => this.shardOf(slot),
    replicaOf: () => ({
      stateMachine: {
        keyspace: { lengthOf: (_slot, key) => this.rows.get(latin1(key))?.payload.length },
      },
    }),
  });
  /** Each command counts as its own log entry. */
  #version = 0;
  #passAsked = false;

  constructor(options: FakeNodeOptions = {}) {
    const nodes = options.nodes ?? [{ clusterPort: 7379 }];
    this.id = hexId((options.self ?? 0) + 1);
    this.rows = options.rows ?? new Map();
    this.manual = options.manual ?? false;
    this.mapIsCurrent = options.mapIsCurrent ?? true;
    this.map = { ...mapOf(nodes, options.shards ?? 1), users: options.users };
    // The fake shards cannot observe keys, which an atomic read of several shards needs.
    const settings = { atomicMultiKeyCommands: false };
    this.map = { ...this.map, coordinator: groupId(this.map.shards.length + 1), settings };
    this.#scripts = testScripts().scripts;
    const rows = this.rows;
    const version = (): number => this.#version;
    this.#context = {
      nowMs: 0,
      level: LEVEL_NEWEST,
      get version() {
        return version();
      },
      get: (slot, key) => rows.get(nameOf(slot, key)) ?? null,
      metadata: (slot, key) => rows.get(nameOf(slot, key)) ?? null,
      put: (slot, key, row) => void rows.set(nameOf(slot, key), row),
      exists: (slot, key) => rows.has(nameOf(slot, key)),
      delete: (slot, key) => rows.delete(nameOf(slot, key)),
      change(changes) {
        for (const { slot, key, row } of changes) {
          if (row === null) rows.delete(nameOf(slot, key));
          else rows.set(nameOf(slot, key), row);
        }
      },
      isUnexpired: () => true,
      expiryCutoffMs: () => 0,
      pages: new MapPages(),
      slotIn: withDatabaseNumber,
      lastSwapOf: () => 0,
      keysOf: (slot) => keysInMap(rows, slot),
      keyPage: () => undefined,
      keyCount: (slot) => keysInMap(rows, slot).length,
      lengthOf: (slot, key) => rows.get(nameOf(slot, key))?.payload.length ?? 0,
      accessCountOf: () => 0,
      charge: () => true,
      latin1,
      missCount: 0,
      workLeft: 144 * MIB,
      replyBytesMax: REPLY_BYTES_MAX,
      scripts: this.#scripts,
    };
  }

  inspect(): StatusModel {
    const rows = [...this.rows].filter(([key]) => this.#leads(key)).map(([, row]) => row);
    const others = [...this.map.nodes.keys()].filter((id) => id !== this.id);
    return {
      ...idleStatusModel(this.id, this.map),
      ready: this.ready,
      notServing: this.isCutOff ? ["cut-off"] : [],
      problems: this.problems,
      keysLed: rows.length,
      keysByDatabase: (scope) =>
        Array.from({ length: DATABASES }, (_, database) => {
          const names = [...this.rows.keys()].filter((name) => databaseIn(name) === database);
          const counted = names.filter((name) => scope === "cluster" || this.#leads(name));
          const expiring = counted.filter((name) => (this.rows.get(name)?.expiresAtMs ?? 0) > 0).length;
          return { keys: counted.length, expiring };
        }),
      averageExpiryMs: () => rows.find((row) => row.expiresAtMs > 0)?.expiresAtMs,
      keyspace: this.keyspace,
      replicationOffsets: () => ({ applied: 10, followers: new Map(others.map((id, at) => [id, 10 - at])) }),
    };
  }

  get latencySources(): readonly LatencySource[] {
    return this.slow;
  }

  queryProgress(group: GroupId, complete: (progress: ReplicationProgress | undefined) => void): void {
    complete(this.holding(group));
  }

  #leads(key: string): boolean {
    const group = this.shardOf(keySlot(latin1Bytes(keyIn(key))) as Slot);
    return group !== undefined && this.leaderOf(group)?.node === this.id;
  }

  shardOf(slot: Slot): GroupId | undefined {
    const at = hashSlotOf(slot);
    return this.map.shards.find((shard) => shard.slots.some(({ from, to }) => from <= at && at <= to))?.group;
  }

  leaderOf(group: GroupId): LeaderHint | undefined {
    if (this.leaderless) return undefined;
    const ids = [...this.map.nodes.keys()];
    const count = (): number =>
      [...this.rows.keys()].filter((key) => this.shardOf(keySlot(latin1Bytes(keyIn(key))) as Slot) === group).length;
    return {
      node: ids[(group - 1) % ids.length] as NodeId,
      term: term(1),
      // This is a getter because it is expensive and rarely needed.
      get keys() {
        return count();
      },
    };
  }

  /** The slots that this node has recently led. */
  formerSlots: readonly SlotRange[] = [];
  readonly listingScope: NodeApi["listingScope"] = {
    nameMasters: () => new Map(this.map.shards.map(({ group }) => [group, this.leaderOf(group)?.node ?? this.id])),
    slots: () => new SlotSet(this.formerSlots),
    slotsOfScan: () => this.listingScope.slots(),
    hasOneShard: false,
    listers: {
      listerOf: (group) => this.leaderOf(group)?.node,
      mayMissLister: () => false,
      mayStraddleChange: () => false,
    },
  };

  isVoteOnly(): boolean {
    return false;
  }
  readonly busyPeers: readonly NodeId[] = [];

  isUp(_node: NodeId): boolean {
    return true;
  }

  execute(request: Request): void {
    this.executed.push(request.spec.name);
    if (this.manual) this.waiting.push(request);
    else this.#run(request);
    this.#askForPass();
  }

  readLocally(): boolean {
    return false;
  }

  rulesOf(): Rules {
    return rulesAt(LEVEL_NEWEST);
  }

  coordinate(request: Request, reason: CoordinationReason = "other"): void {
    this.pathCounts.coordinated[reason] += 1;
    this.coordinated.add(request);
    this.execute(request);
  }

  costOf(request: Request): number {
    return this.#writeCosts.estimate(request);
  }

  /** Postpones the waiting read at `position`, as if no buffer had room for its reply. */
  postpone(position: number, bytes: number): void {
    const [request] = this.waiting.splice(position, 1);
    if (request?.postpone === undefined) throw new Error(`no read waits at ${position}`);
    request.postpone(bytes);
  }

  /** Runs the request that waits at `position`; its reply is written at the next `iterate`. */
  answer(position = 0): void {
    const [request] = this.waiting.splice(position, 1);
    if (request === undefined) throw new Error("no such request waits");
    this.#run(request);
  }

  answerAll(): void {
    while (this.waiting.length > 0) this.answer();
  }

  iterate(): void {
    this.admission.runIteration();
    this.writeBudgets.runIteration();
    for (const listener of this.#listeners) listener();
  }

  status(): NodeStatus {
    return toNodeStatus(this.inspect());
  }

  onIterationEnd(listener: () => void): void {
    this.#listeners.push(listener);
  }

  onTick(listener: TickListener): void {
    this.#onTick.push(listener);
  }

  onMap(listener: () => void): void {
    this.#onMap.push(listener);
  }

  /** The fake meta group commits the change immediately. */
  changeUsers(change: ChangeUsers, complete: (reply: Reply) => void): void {
    const list = change(this.map.users?.list ?? []);
    if ("kind" in list) return complete(list);
    const version = this.map.version + 1;
    this.map = { ...this.map, version, users: { version, list } };
    for (const listener of this.#onMap) listener();
    complete(OK);
  }

  /** Simulates the first contact with the meta group since the start. */
  hearOfMap(): void {
    this.mapIsCurrent = true;
    for (const listener of this.#onMap) listener();
  }

  #writers = 0;
  /** Tests call the listener themselves. */
  readonly keyChanges: KeyChanges & { listener?: ChangeListener; coversAll: boolean } = {
    coversAll: true,
    covers: () => this.keyChanges.coversAll,
    renew: () => {},
    newWriter: () => `fake ${(this.#writers += 1)}`,
    listen: (listener) => {
      this.keyChanges.listener = listener;
    },
  };

  readonly peerClients: NodeApi["peerClients"] = {
    answerWith: () => {},
    obstacle: () => undefined,
    ask: () => false,
  };

  readonly pubsub: NodeApi["pubsub"] = {
    confirms: false,
    mayPipeline: true,
    confirmEventSetting: (_, done) => done(true),
    attach: () => {},
    confirm: (done) => done(true),
    publish: ({ sharded, channel, message }) =>
      void this.published.push({ sharded, channel: latin1(channel), message: latin1(message) }),
    publishAndWait: (published, done) => {
      this.pubsub.publish(published);
      done(true, 0);
    },
  };

  onPublished(listener: (published: Published) => void): void {
    this.#onPublished.push(listener);
  }

  /** Delivers a message from another node, and then overwrites its bytes, as a real link would. */
  hear(published: Published): void {
    const channel = published.channel.slice();
    const message = published.message.slice();
    for (const listener of this.#onPublished) listener({ sharded: published.sharded, channel, message });
    channel.fill(0xcc);
    message.fill(0xcc);
  }

  readonly recordedEvents: NewEvent[] = [];

  recordEvent(event: NewEvent): void {
    this.recordedEvents.push(event);
  }

  warnRateLimited(key: string, message: string, fields: Readonly<Record<string, unknown>>): void {
    this.warnings.push({ key, message, ...fields });
  }

  changeMembers(): never {
    throw new Error("a fake node has no membership to change");
  }

  reshard(): void {
    throw new Error("The fake node does not move slots.");
  }

  cancelReshard(complete: (reply: Reply) => void): void {
    complete(OK);
  }

  changeComparison(_change: unknown, complete: (reply: Reply) => void): void {
    complete(OK);
  }

  readonly loadGuard: LoadGuard = new LoadGuard();
  declare readonly readOnly: NodeApi["readOnly"];

  reportStandbyTime(): void {}

  recordBackup(_atMs: number, complete: (reply: Reply) => void): void {
    complete(OK);
  }

  changeSettings(
    change: SettingsChange,
    complete: (reply: Reply) => void,
    _isStandbyWriter?: boolean,
    parameters?: ParameterValues,
  ): void {
    const { version } = this.map;
    const settings = typeof change === "function" ? change(clusterSettingsOf(this.map)) : change;
    this.map = editMap(this.map, { expected: version, settings, parameters }, version + 1);
    complete(OK);
  }

  readonly archive = undefined as never;
  readonly recovery = { mustOpenFirst: false } as NodeApi["recovery"];
  readonly retryCommand = undefined as never;
  readonly skipCommand = undefined as never;
  ownerChanges = 0;
  isCoordinatorSaturated = false;
  readonly lockConflicts: LockConflicts = new LockConflicts(this);
  readonly pathCounts: NodeApi["pathCounts"] = newPathCounts();
  readonly atomicReads: NodeApi["atomicReads"] = { reads: 0, conflicts: 0 };

  finishUpgrade(without: readonly string[]): string | undefined {
    this.finished.push(without);
    return this.unfinished;
  }

  requestIteration(): void {
    this.#askForPass();
  }

  /** Runs an event-loop iteration in which a tick is due. */
  tick(nowMs: number): void {
    this.nowMs = nowMs;
    this.admission.replies.tick(nowMs);
    for (const listener of this.#onTick) listener(nowMs);
    this.iterate();
  }

  #run(request: Request): void {
    const own = this.reply?.(request) ?? keysReply(this, this.rows, request);
    if (own !== undefined) {
      request.complete(own);
      return;
    }
    const group = this.shardOf(request.slot);
    const leader = group === undefined ? undefined : this.leaderOf(group);
    if (request.redirect && !this.coordinated.has(request) && leader !== undefined && leader.node !== this.id) {
      const { addresses } = this.map.nodes.get(leader.node) as NodeInfo;
      request.complete(movedReply(request.slot, addresses));
      return;
    }
    this.#version += 1;
    this.#scripts.begin(request.spec.flags.includes("readonly"));
    const reply = runHandler(request.spec.run as Handler, this.#context, request.slot, request.args);
    if (reply === ABORTED) throw new Error("a Map holds every row");
    this.#scripts.commit();
    request.complete(reply);
  }

  /** Like a real node, coalesces requests into one later iteration. */
  #askForPass(): void {
    if (this.manual || this.#passAsked) return;
    this.#passAsked = true;
    queueMicrotask(() => {
      this.#passAsked = false;
      this.iterate();
    });
  }
}

function mapOf(nodes: NonNullable<FakeNodeOptions["nodes"]>, shardCount: number): ClusterMap {
  const cluster: ClusterId = clusterId("c".repeat(40));
  const infos = nodes.map(
    ({ clusterPort, host }, n): NodeInfo => ({
      id: hexId(n + 1),
      name: `node-${n + 1}`,
      addresses: {
        host: host ?? "127.0.0.1",
        clusterPort,
        peerPort: 7100 + n,
        respPort: 6379 + n,
        grpcPort: 7000 + n,
        httpPort: 7080 + n,
      },
      bootCounter: bootCounter(1),
      directory: undefined,
    }),
  );
  const shards = Array.from(
    { length: shardCount },
    (_, n): ShardInfo => ({
      group: groupId(n + 1),
      slots: [
        { from: Math.floor((n * SLOT_COUNT) / shardCount), to: Math.floor(((n + 1) * SLOT_COUNT) / shardCount) - 1 },
      ],
      replicas: infos.map(({ id }, i) => ({ replica: replicaId(n * 16 + i + 1), node: id })),
      epoch: 1,
    }),
  );
  return {
    clusterId: cluster,
    version: 1,
    nodes: new Map(infos.map((info) => [info.id, info])),
    metaReplicas: [],
    shards,
  };
}
