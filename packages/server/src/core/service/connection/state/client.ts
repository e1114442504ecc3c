import type { GroupId } from "../../../base/index.ts";
import type { User } from "../../../execution/acl/index.ts";
import type { ReplyMemory } from "../../../execution/admission/index.ts";
import type { AsyncReply, CommandSpec, Reply } from "../../../execution/commands/index.ts";
import {
  type AuthState,
  type InputBudget,
  type LimitsSource,
  OPEN_SENTINEL_ARGS_MAX,
  RequestParser,
  type RespVersion,
} from "../../../execution/resp/index.ts";
import type { LoadGuard } from "../../../node/index.ts";
import type { PipelineOrder } from "../../../replication/cluster/index.ts";
import { type ServerInfo, seesSingleServer } from "../../admin/index.ts";
import type { EncodedMessages, Inbox, PubSub, PubSubClient, Subscriber } from "../../pubsub/index.ts";
import { type CommandTimer, LOWER_CASE, type Spelling } from "../../statistics/index.ts";
import type { Tracker, TrackingClient } from "../../tracking/index.ts";
import {
  type ClientSocket,
  type InFlightRequest,
  type Lane,
  ReplyQueue,
  RequestCounts,
  type RequestOwner,
  ShardOrder,
} from "../requests/index.ts";
import { type Backlogs, InputBacklog } from "./input-backlog.ts";

/** A client's MULTI and WATCH state, as far as code outside `transactions` needs it. */
export interface TransactionState {
  /** The number of commands queued since MULTI, or -1 outside a transaction. */
  readonly queued: number;
  /** The number of watched keys. */
  readonly watched: number;
  /** Whether a WATCH that is in effect has asked a leader for its keys' versions. */
  readonly hasWatchOnLeader: boolean;
  readonly heldBytes: number;
  /** Discards the queued commands and the watched keys. */
  end(): void;
  /** Whether the client has sent MULTI, and no EXEC or DISCARD yet. */
  readonly isInMulti: boolean;
  /** Whether SHERD.ROUND has started that transaction, instead of MULTI. */
  readonly isInRound: boolean;
  /** Discards everything because the node needs the memory. EXEC then fails with an error that says so. */
  evict(): void;
}

/** A client's memory use and queue lengths. */
export interface ClientUsage {
  /** The input that has not been processed yet. `spareBytes` is the unused capacity of its buffer. */
  readonly bufferedBytes: number;
  readonly spareBytes: number;
  /** The number of commands queued since MULTI, or -1 outside a transaction. */
  readonly queued: number;
  /** The memory of the queued commands and the watched keys. */
  readonly transactionBytes: number;
  /** The number of watched keys. */
  readonly watched: number;
  /**
   * The encoded replies that have not been written to the socket. `outputCapacityBytes` is the size of their buffer.
   */
  readonly outputBytes: number;
  readonly outputCapacityBytes: number;
  /** The replies that wait for earlier replies, the large replies that are being sent, and the queued messages. */
  readonly waitingBytes: number;
  /** The number of commands whose replies have not been written. */
  readonly pendingReplies: number;
}

/**
 * The state of one client: its identity, settings, input and replies. It corresponds to `struct client` in Redis.
 * Handlers, limits and ACL checks see only this class, and the subclass `Connection` adds the behaviour.
 */
export abstract class Client implements RequestOwner, PubSubClient, TrackingClient {
  readonly id: number;
  /** The id that clients see. `id` stays a small integer, which requests can carry without an allocation. */
  /** The client gets MOVED instead of having its commands forwarded, as cluster clients expect. */
  redirect: boolean;
  /** The client connected to the cluster port, where `redirect` is the default. */
  readonly isOnClusterPort: boolean;
  readonly socket: ClientSocket;
  /**
   * The address that CLIENT LIST, MONITOR and SLOWLOG show. SHERD.VIA can set it to anything, so access checks and the
   * records for audits use the socket's.
   */
  address: string;
  /** Set by SHERD.VIA. It identifies a proxy's client across the connections that the proxy opens for it. */
  proxyToken: string | undefined;
  /** These two are set by SHERD.VIA. The order applies instead of the cluster's, while `orderedPipelines` is undefined. */
  lane: Lane | undefined;
  proxyOrder: PipelineOrder | undefined;
  /** Set while a SHERD.AWAIT has returned an offer. Call it when the attempt has completed, or will not come. */
  onAttemptEnd: ((isWithdrawn: boolean) => void) | undefined;
  readonly openedMs: number;
  /** The same moment on the node's monotonic clock. */
  readonly connectedMs: number;
  /** These three are set by CLIENT SETNAME and CLIENT SETINFO. */
  name = "";
  libraryName = "";
  libraryVersion = "";
  /** The client is the console or has sent HELLO with WITHPORTS, so `respPortMode: single` hides no command from it. */
  knowsSherd = false;
  /** The client sent READONLY. */
  isReadOnly = false;
  /** These two are set by SHERD.OPTION. While they are undefined, the settings of the cluster apply. */
  atomicMultiKeyCommands: boolean | undefined;
  orderedPipelines: PipelineOrder | undefined;
  /** The selected database. */
  database = 0;
  /** The client's last SELECT failed, so commands on keys are rejected (`checks/database.ts`). */
  selectFailed = false;
  /** Set by SHERD.STANDBY WRITER. */
  isStandbyWriter = false;
  /** Demotions up to this map version leave the connection open. Its own SHERD.STANDBY DEMOTE sets this. */
  sparedUpTo = 0;
  /** The client has sent SHERD.ARCHIVE. */
  readsArchive = false;
  readonly loadGuard: LoadGuard;
  /** The client may act only as a user that has a password, also after AUTH or RESET. The console and SHERD.VIA set this. */
  needsPassword = false;
  /** The SHA-256 of the password with which the client has logged in. */
  passwordHash: string | undefined;
  /** The number of failed authentication attempts. */
  authFailures = 0;
  /** The client sent MONITOR. */
  isMonitor = false;
  /** The monotonic time of the last activity: input arrived or left the backlog, or a large reply was being sent. */
  activeMs: number;
  /** The numbers of bytes and commands received. */
  inputBytes = 0;
  commands = 0;
  lastCommand: CommandSpec | undefined;
  spelling: Spelling = LOWER_CASE;
  /**
   * The reply of the local command that the client waits for, if any. It is cleared on completion, because a reply may
   * be large and the client may then stay idle for a long time.
   */
  asyncReply: AsyncReply | undefined;
  /** Undefined until the first subscription. */
  subscriber: Subscriber | undefined;
  /** Undefined until the first subscription or MONITOR. */
  inbox: Inbox | undefined;
  /** Undefined unless CLIENT TRACKING is on. */
  tracker: Tracker | undefined;
  /** Another client has named this one with CLIENT TRACKING REDIRECT. */
  isRedirectTarget = false;
  /** Undefined until the first MULTI or WATCH. */
  transaction: TransactionState | undefined;
  /** True while a local command of a transaction runs. Its handler must reply at once. */
  isInExec = false;
  /** The socket is closed. Commands in flight still execute, and their replies are discarded. */
  closed = false;
  /** The client has closed its side of the socket. It may be gone, so its commands must not wait for long. */
  isHalfClosed = false;

  readonly backlog: InputBacklog;
  readonly parser: RequestParser;
  readonly order: ShardOrder = new ShardOrder();
  readonly requests: RequestCounts;
  readonly replies: ReplyQueue;
  readonly #server: { readonly publicIdOffset: number; readonly serverInfo: ServerInfo };
  #user: User | undefined;

  constructor(
    id: number,
    socket: ClientSocket,
    redirect: boolean,
    shared: {
      requestsInFlight: number;
      readonly publicIdOffset: number;
      readonly serverInfo: ServerInfo;
      readonly node: LimitsSource & { readonly loadGuard: LoadGuard };
      readonly replyMemory: ReplyMemory;
      readonly pubsub: Pick<PubSub, "unread">;
      readonly timer: CommandTimer;
      readonly input: InputBudget;
      readonly backlogs: Backlogs<Client>;
    },
    access: AuthState & { readonly anonymousUser: User | undefined },
    openedMs: number,
    nowMs: number,
  ) {
    const { input, backlogs, replyMemory, timer, node } = shared;
    this.id = id;
    this.loadGuard = node.loadGuard;
    this.socket = socket;
    this.address = socket.remoteAddress;
    this.redirect = redirect;
    this.isOnClusterPort = redirect;
    this.#server = shared;
    this.openedMs = openedMs;
    this.connectedMs = nowMs;
    this.activeMs = nowMs;
    this.backlog = new InputBacklog(this, backlogs);
    this.parser = new RequestParser(input, access, node);
    if (shared.serverInfo.openSentinel === true) this.parser.unauthenticatedArgsMax = OPEN_SENTINEL_ARGS_MAX;
    this.requests = new RequestCounts(shared);
    this.replies = new ReplyQueue(socket, replyMemory, shared.pubsub.unread, timer);
    this.user = access.anonymousUser;
  }

  /**
   * Whether any replica may serve the current command, which may then read stale data. READONLY allows that, except:
   * - for a read that the client may cache. Its reply must not be older than an invalidation that was already sent.
   * - after a WATCH that went to a leader. EXEC would not notice that a value is older than the watched version.
   */
  get allowStale(): boolean {
    return this.isReadOnly && this.tracker?.tracksCommand !== true && this.transaction?.hasWatchOnLeader !== true;
  }

  /** The id that clients see. Unlike `id`, it is unique in the cluster. */
  get publicId(): number {
    return this.#server.publicIdOffset + this.id;
  }

  get countsAllNodes(): boolean {
    return seesSingleServer(this, this.#server.serverInfo) && !this.isInExec;
  }

  get resp(): RespVersion {
    return this.replies.out.resp;
  }

  set resp(version: RespVersion) {
    this.replies.out.resp = version;
  }

  /** Undefined until the client has authenticated. */
  get user(): User | undefined {
    return this.#user;
  }

  set user(user: User | undefined) {
    this.#user = this.needsPassword && user?.nopass === true ? undefined : user;
    this.parser.unauthenticated = this.#user === undefined;
  }

  get isAuthenticated(): boolean {
    return this.#user !== undefined;
  }

  /** The pending reply of the client's blocking command, if any. CLIENT UNBLOCK can end the wait. */
  get blockedBy(): AsyncReply | undefined {
    return this.asyncReply?.unblock === undefined ? undefined : this.asyncReply;
  }

  recordWrite(group: GroupId): void {
    this.order.recordWrite(group);
  }

  /** The bytes of replies and messages that the kernel has not accepted yet, not counting large replies. */
  get unsentBytes(): number {
    return this.replies.out.length + this.replies.waitingBytes + this.replies.output.pendingBytes;
  }

  /** The part of `unsentBytes` that waits for a full socket, in buffers that other clients may share. */
  get retainedBytes(): number {
    return this.replies.output.queuedBytes;
  }

  /** Whether the client is expected to be silent, because it uses MONITOR or has subscriptions. */
  get isListening(): boolean {
    return this.isMonitor || (this.subscriber !== undefined && this.subscriber.total > 0);
  }

  /** Whether input has arrived that has not been parsed into a complete command. */
  get hasPartialInput(): boolean {
    return !this.parser.isEmpty || this.backlog.bytes > 0;
  }

  get usage(): ClientUsage {
    const { parser, transaction, replies } = this;
    return {
      bufferedBytes: parser.bufferedBytes + this.backlog.bytes,
      spareBytes: parser.spareBytes,
      queued: transaction?.queued ?? -1,
      transactionBytes: transaction?.heldBytes ?? 0,
      watched: transaction?.watched ?? 0,
      outputBytes: replies.out.length,
      outputCapacityBytes: replies.out.capacityBytes,
      waitingBytes: replies.waitingBytes + replies.largeBytes + replies.output.queuedBytes,
      pendingReplies: replies.length,
    };
  }

  /** Whether a command is in flight or waits to start, or a large reply is still being sent. */
  abstract get hasPendingCommands(): boolean;
  /** Whether the node owes a reply, and is not waiting for the client to send or read more. */
  abstract get waitsForNode(): boolean;
  /** Schedules the client to process its input at the end of this event-loop iteration. */
  abstract wake(): void;
  /** Called at the end of an event-loop iteration for which the client was scheduled. */
  abstract onIterationEnd(): void;
  /** `Receiver` documents these four. They carry pub/sub messages, invalidations and the lines of MONITOR. */
  abstract push(messages: EncodedMessages, overtakesReplies: boolean): void;
  abstract append(messages: EncodedMessages, overtakesReplies: boolean): void;
  abstract writeOutput(): void;
  abstract catchUp(): void;
  /** Accepts no further commands, and closes the connection once all replies are sent. */
  abstract closeAfterReplies(): void;
  /**
   * Starts no further command, and closes the connection once the commands in flight have their replies. A blocking
   * command that has taken nothing ends with `error`. Returns false if the connection was already closing.
   */
  abstract dismiss(error: Reply): boolean;
  /** Closes the connection immediately. Commands in flight still execute, and their replies are discarded. */
  abstract kill(): void;
  /**
   * Revokes the client's access: no command starts and no read is repeated. The connection closes once the commands in
   * flight have their replies.
   */
  abstract revokeAccess(): void;
  abstract onCompleted(request: InFlightRequest, reply: Reply): void;
  abstract onEscalated(request: InFlightRequest, reply: Reply): void;
  abstract onRetried(request: InFlightRequest): void;
  abstract onPostponed(request: InFlightRequest, bytes: number): void;
}
