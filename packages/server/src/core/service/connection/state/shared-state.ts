import { LARGE_MEMORY_BUDGET, type MemoryBudget } from "../../../base/index.ts";
import { Access } from "../../../execution/acl/index.ts";
import type { ReplyMemory } from "../../../execution/admission/index.ts";
import type { CommandSpec, Reply } from "../../../execution/commands/index.ts";
import type { InputBudget } from "../../../execution/resp/index.ts";
import type { NodeApi } from "../../../node/index.ts";
import { type PipelineOrder, pipelineOrderOf } from "../../../replication/cluster/index.ts";
import { ClusterParameters, SentinelPrimary, type ServerInfo, Settings } from "../../admin/index.ts";
import { Dispatcher } from "../../dispatch/index.ts";
import { CommandEvents } from "../../event-log/index.ts";
import { Indexes } from "../../indexes/index.ts";
import { type HeldSubscriber, PubSub } from "../../pubsub/index.ts";
import { CommandStatistics, CommandTimer, ResetBaseline, SlowCommands } from "../../statistics/index.ts";
import { Tracking } from "../../tracking/index.ts";
import type { Client } from "./client.ts";
import { ClientPause, PUBLISHES } from "./client-pause.ts";
import { ClosedProxied } from "./closed-proxied.ts";
import { ClosingSockets } from "./closing-sockets.ts";
import { withClusterDefaults } from "./cluster-defaults.ts";
import { Backlogs } from "./input-backlog.ts";
import { InputTurns } from "./input-turns.ts";
import { IntakeTimeSlice } from "./intake-time-slice.ts";
import { KnownProxies } from "./known-proxies.ts";
import { LaneClients } from "./lane-clients.ts";
import { Monitors } from "./monitors.ts";
import { ReplicaWaits } from "./replica-waits.ts";

/** Connections, or the memory for partial commands, are scarce when this fraction is in use. */
export const SCARCITY_THRESHOLD = 0.9;

/** Whether a local command may be expensive, as INFO, COMMAND and CLIENT LIST are. */
export const isExpensive = ({ name, flags }: CommandSpec, pubsub: PubSub): boolean =>
  !flags.includes("fast") || (name === "publish" && pubsub.publishIsSlow);

/** The memory budget for the partial commands of all clients. */
class SharedInputBudget implements InputBudget {
  readonly bytesMax: number;
  reservedBytes = 0;
  readonly #pending: Set<{ readonly bytes: number; readonly isOver: () => boolean }> = new Set();

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  reserve(bytes: number): boolean {
    if (this.reservedBytes + bytes > this.bytesMax) return false;
    this.reservedBytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.reservedBytes -= bytes;
  }

  /** Releases `bytes` at the first tick at which `isOver` returns true. */
  releaseWhen(bytes: number, isOver: () => boolean): void {
    this.#pending.add({ bytes, isOver });
  }

  tick(): undefined {
    for (const pending of this.#pending) {
      if (pending.isOver() && this.#pending.delete(pending)) this.release(pending.bytes);
    }
  }
}

/** The state that all clients of a node share: the node, the ACL users, memory budgets and statistics. */
export class SharedState {
  readonly node: NodeApi;
  readonly commandEvents: CommandEvents;
  readonly dispatcher: Dispatcher;
  readonly indexes: Indexes;
  readonly serverInfo: ServerInfo;
  /** A client's id must not name another client on another node, so each process counts from a random 48-bit number. */
  readonly publicIdOffset: number;
  readonly access: Access;
  readonly settings: Settings;
  readonly clusterParameters: ClusterParameters;
  readonly pubsub: PubSub;
  readonly primary: SentinelPrimary;
  readonly tracking: Tracking;
  readonly budget: MemoryBudget;
  readonly input: SharedInputBudget;
  readonly inputTurns: InputTurns<Client>;
  readonly backlogs: Backlogs<Client>;
  readonly statistics: CommandStatistics = new CommandStatistics();
  readonly sinceReset: ResetBaseline = new ResetBaseline(this.statistics);
  readonly slow: SlowCommands;
  readonly timer: CommandTimer;
  readonly monitors: Monitors;
  readonly closingSockets: ClosingSockets;
  readonly pause: ClientPause = new ClientPause();
  readonly closedProxied: ClosedProxied = new ClosedProxied();
  readonly proxies: KnownProxies = new KnownProxies(this);
  readonly laneClients: LaneClients = new LaneClients();
  readonly waits: ReplicaWaits;
  readonly timeSlice: IntakeTimeSlice;
  /** The counters of INFO, since the start of the process. The first two count connections. */
  accepted = 0;
  rejected = 0;
  commands = 0;
  inputBytes = 0;
  outputBytes = 0;
  /** The number of requests in flight, including those of clients that have disconnected. */
  requestsInFlight = 0;
  /** The node is shutting down, so connections close when they are idle. */
  isShuttingDown = false;
  protected readonly clients: Map<number, Client> = new Map();
  /** The clients that have work to do at the end of this event-loop iteration. */
  protected scheduled: Client[] = [];

  constructor(node: NodeApi, serverInfo: ServerInfo) {
    this.node = node;
    this.commandEvents = new CommandEvents(node);
    this.serverInfo = withClusterDefaults(serverInfo, node);
    this.publicIdOffset = serverInfo.secrets.randomBytes(6).reduce((sum, byte) => sum * 256 + byte, 0);
    this.budget = serverInfo.budget ?? LARGE_MEMORY_BUDGET;
    this.input = new SharedInputBudget(this.budget.inputBytes);
    this.backlogs = new Backlogs(this.budget.inputBytes);
    this.inputTurns = new InputTurns(this.input, node, (client) => {
      client.wake();
      node.requestIteration();
    });
    node.onTick(() => this.input.tick() ?? this.inputTurns.tick());
    this.access = new Access(serverInfo.secrets, serverInfo.configuredUsers, serverInfo.reliesOnPasswords);
    this.settings = new Settings(serverInfo.directory, serverInfo.debugCommand, serverInfo.clientsMax);
    this.settings.start(serverInfo.parameters ?? []);
    const clockMs = (): number => serverInfo.uptimeMs();
    this.pubsub = new PubSub(node, this.budget.outputBytes, clockMs);
    this.monitors = new Monitors(this.pubsub);
    this.closingSockets = new ClosingSockets(node, clockMs);
    this.primary = new SentinelPrimary(node, this.pubsub, this.serverInfo);
    const { outputBytes } = this.budget;
    this.tracking = new Tracking({ node, clockMs, settings: this.settings, outputBytes });
    this.slow = new SlowCommands(this.settings, () => serverInfo.wallMs());
    this.clusterParameters = new ClusterParameters(node, this.settings, serverInfo, () => this.slow.trimLogs());
    this.timer = new CommandTimer(this.statistics, this.slow, () => serverInfo.uptimeMs());
    this.waits = new ReplicaWaits(node);
    this.timeSlice = new IntakeTimeSlice(() => serverInfo.uptimeMs());
    const randomBytes = (count: number): Uint8Array => serverInfo.secrets.randomBytes(count);
    this.dispatcher = new Dispatcher(node, () => serverInfo.uptimeMs(), randomBytes);
    this.indexes = new Indexes(node, this.dispatcher, randomBytes);
  }

  /** The value of `ordered-pipelines` that applies to the client. */
  pipelineOrderFor(client: Client): PipelineOrder {
    return client.orderedPipelines ?? client.proxyOrder ?? pipelineOrderOf(this.node.map);
  }

  get replyMemory(): ReplyMemory {
    return this.node.admission.replies;
  }

  /** The monotonic time. */
  get nowMs(): number {
    return this.node.nowMs;
  }

  get size(): number {
    return this.clients.size;
  }

  get areConnectionsScarce(): boolean {
    return this.size >= this.settings.clientsMax * SCARCITY_THRESHOLD;
  }

  get all(): IterableIterator<Client> {
    return this.clients.values();
  }

  clientById(publicId: number): Client | undefined {
    return this.clients.get(publicId - this.publicIdOffset);
  }

  proxiedClient(id: number, token: string): Client | undefined {
    const client = this.clients.get(id);
    return client?.proxyToken === token ? client : undefined;
  }

  remove(client: Client): void {
    this.clients.delete(client.id);
    this.inputTurns.leave(client);
    this.proxies.onClose(client);
    if (client.isRedirectTarget && client.proxyToken !== undefined) this.#closeRedirectingTo(client);
  }

  /**
   * A proxy may replace a connection without telling its client, which then waits for invalidations under a new id.
   * RESP2 has no message for a broken redirection, so only a disconnect makes the tracking client drop its cache.
   */
  #closeRedirectingTo(target: Client): void {
    for (const client of this.clients.values())
      if (client.resp === 2 && client.tracker?.options.redirect === target) client.kill();
  }

  /** Schedules the client to run once at the end of this event-loop iteration. */
  schedule(client: Client): void {
    this.scheduled.push(client);
  }

  /** The number of clients that wait for the end of an event-loop iteration. */
  get scheduledCount(): number {
    return this.scheduled.length;
  }

  /**
   * A publisher waits while the node is behind with its deliveries, and PING waits for earlier invalidations. A change of
   * subscriptions waits for the messages of a script that has counted them.
   */
  waitsForDeliveries(client: Client & HeldSubscriber, { name }: CommandSpec, args: readonly Uint8Array[]): boolean {
    if (name === "ping") return !this.tracking.admitsPing(client);
    if (!this.pubsub.hold.admits(client, name)) return true;
    return PUBLISHES.has(name) && !this.pubsub.admits(client, name === "spublish", args[0]);
  }

  /** Ends CLIENT PAUSE. Held commands continue at the end of this event-loop iteration. */
  unpause(): void {
    if (this.pause.end()) this.wakeAll();
  }

  /**
   * Stops waiting for the ACL users to load. Until they have loaded, unauthenticated clients now get LOADING errors.
   */
  stopAwaitingUsers(): void {
    if (this.access.stopAwaitingUsers()) this.wakeAll();
  }

  wakeAll(): void {
    for (const client of this.clients.values()) client.wake();
    this.node.requestIteration();
  }

  /** Counts a command that has passed the ACL check, and shows it to MONITOR, unless a proxy has sent it for itself. */
  countCommand(client: Client, spec: CommandSpec | undefined, args: readonly Uint8Array[]): void {
    if (spec?.family === "proxy" || (client.transaction?.isInRound === true && spec?.name === "exec")) return;
    this.commands += 1;
    client.commands += 1;
    if (client.lane !== undefined) this.laneClients.count(client.lane, client.user?.name, spec, this.nowMs);
    if (spec === undefined) return;
    client.lastCommand = spec;
    if (this.monitors.size > 0) this.monitors.show(client, spec, args, this.serverInfo.wallMs());
  }

  /** Counts a rejected command in the statistics, and returns `reply`. */
  countRejected(spec: CommandSpec | undefined, reply: Reply): Reply {
    if (spec === undefined) this.statistics.unknown += 1;
    else this.statistics.record(spec, "rejected", 0);
    return reply;
  }
}
