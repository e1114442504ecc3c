import { assert, type GroupId, META_GROUP, type Slot } from "../../../base/index.ts";
import type { User } from "../../../execution/acl/index.ts";
import type { AdmittedWrite } from "../../../execution/admission/index.ts";
import {
  type CommandSpec,
  isExec,
  loggedReadOf,
  needsCoordinator,
  noEffectError,
  type Reply,
  replyBytes,
} from "../../../execution/commands/index.ts";
import {
  NO_PIPELINE,
  SESSION_ERROR,
  type SessionHeader,
  type WriterId,
} from "../../../execution/state-machine/index.ts";
import type { LoadGuard } from "../../../node/index.ts";
import { type CostedRequest, NOT_A_SCRIPT } from "../../dispatch/index.ts";
import { replyAfterLoad } from "../../keyspace/index.ts";
import {
  type CommandClient,
  type CommandStatistics,
  recordReply,
  type Spelling,
  type TimedRequest,
} from "../../statistics/index.ts";
import type { TrackedRead } from "../../tracking/index.ts";
import type { Lane } from "./lane.ts";
import { AT_NODE, assertTransition, changeIn, type RequestCounts, RequestState, UNANSWERED } from "./request-state.ts";

/**
 * A placeholder for the `group` of a request that goes to the coordinator instead of a shard. It reuses the id of the
 * meta group, which is free because clients' commands never go there. The coordinator's own Raft group may not exist
 * yet, so its id cannot be used.
 */
export const TO_COORDINATOR: GroupId = META_GROUP;

/** A placeholder for the `group` of an MGET, EXISTS or TOUCH that this node runs as an `AtomicRead`, or of a search. */
export const SEVERAL_SHARDS = -1 as GroupId;

export const spansShards = (group: GroupId): boolean => group === TO_COORDINATOR || group === SEVERAL_SHARDS;

/** The hash slots of a request. Most requests have only one, which needs no array. */
export type Slots = number | readonly number[];

/** These errors say that the outcome of a write is unknown. A logged read has no effect in any case. */
const UNKNOWN_OUTCOME_KINDS: ReadonlySet<string> = new Set(["INDETERMINATE", SESSION_ERROR.acknowledged]);
const LOGGED_READ_LOST = noEffectError("CLUSTERDOWN", "The read could not be confirmed in time");

/** The errors that say why a read could not run. Any other error, such as WRONGTYPE, may be the result of a read. */
const NOT_RUN_KINDS: ReadonlySet<string> = new Set(["CLUSTERDOWN", "TRYAGAIN", "MOVED", "INDETERMINATE"]);

/** Whether a read's reply may depend on stored data, and can therefore be out of date. */
export const dependsOnData = (reply: Reply): boolean => reply.type !== "error" || !NOT_RUN_KINDS.has(reply.kind);

/** An item of a connection's reply queue, which is a linked list. `reply` is undefined until the reply has arrived. */
export class QueuedReply {
  reply: Reply | undefined;
  next: QueuedReply | undefined;
  /** Set if the client may cache the reply (CLIENT TRACKING). */
  tracked: TrackedRead | undefined;

  constructor(reply: Reply | undefined) {
    this.reply = reply;
    this.next = undefined;
    this.tracked = undefined;
  }
}

/** The client that sent a request, and that is notified of its outcome. */
export interface RequestOwner extends CommandClient {
  readonly id: number;
  /** The client has disconnected. */
  readonly closed: boolean;
  /** The client gets MOVED instead of having its commands forwarded. */
  readonly redirect: boolean;
  /** The client accepts stale reads (READONLY), so any replica may serve them. */
  readonly allowStale: boolean;
  readonly user: User | undefined;
  readonly lane?: Lane | undefined;
  readonly loadGuard: LoadGuard;
  readonly isStandbyWriter: boolean;
  /** Defined if the client is behind a proxy. */
  readonly proxyToken?: string | undefined;
  /** The spelling of the command that was parsed last. */
  readonly spelling: Spelling;
  /** A request updates these two when it changes its state. `order` is the client's `ShardOrder`. */
  readonly requests: RequestCounts;
  readonly order: Record<"started" | "completed" | "encoded", (request: InFlightRequest) => void>;
  onCompleted(request: InFlightRequest, reply: Reply): void;
  /** The shard could not run the request, which must be sent again. */
  onEscalated(request: InFlightRequest, reply: Reply): void;
  /** The node is retrying this read. */
  onRetried(request: InFlightRequest): void;
  /** This read has to be repeated later. Its reply is `bytes` long. */
  onPostponed(request: InFlightRequest, bytes: number): void;
}

/**
 * A command in flight to a shard. The object is both the `Request` that the node executes and the command's item in the
 * reply queue, which saves an allocation.
 *
 * A subclass must not override `complete`. It overrides `onSend`, `replyForClient` and `onRejected`, which do not
 * depend on the path that the request takes.
 */
export class InFlightRequest extends QueuedReply implements CostedRequest, TimedRequest {
  /** While the node has a logged read, this is the command's logged form. */
  spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot: Slot;
  /** These two are copied from `RequestOwner`, because the client may change them while the request is in flight. */
  readonly redirect: boolean;
  allowStale: boolean;
  /** The Raft group of the shard that owns `slot`, TO_COORDINATOR or SEVERAL_SHARDS. */
  group: GroupId;
  /** What `group` was before the request joined others or was escalated. */
  ownGroup: GroupId;
  /** Defined if the request is ordered by slot: see `SlotOrder`. */
  slots: Slots | undefined = undefined;
  readonly isWrite: boolean;
  /** The request takes the path of writes, and so runs at most once. It is a write or a logged read. */
  isLogged: boolean;
  /** The request is at the coordinator although, judging by its arguments, it does not need it. */
  hasJoined = false;
  /** Shared by one connection's logged and joined requests. After a logged one is escalated, so are the later ones. */
  pipelineId: number = NO_PIPELINE;
  /** The shard has last escalated the request only because of another one: see CONFLICT. */
  hasConflict = false;
  /** The escalated request takes the path of writes again when it returns to where it was escalated. */
  staysLogged = false;
  /** The request was last escalated for exceeding the limits of a logged read. */
  isOverLimits = false;
  /** How often the request has been sent to its shard again after an escalation. */
  shardRetries = 0;
  /** Identifies the request's script, or the scripts of its transaction, in `ScriptRoutes`. */
  scriptId: number = NOT_A_SCRIPT;
  /** While this request is in flight, the connection sends nothing to another shard: see `ShardOrder`. */
  isBarrier = false;
  /** The user for whom the request was last checked. Changing a user's ACL rules creates a new `User` object. */
  checkedForUser: User | undefined;
  /** The session and sequence number of a write that the client may safely resend. */
  sessionHeader: SessionHeader | undefined = undefined;
  /** The arrival time, on the clock of `CommandTimer`. */
  readonly arrivedUs: number;
  /** The estimated cost of an expensive write: see `NodeApi.costOf`. */
  cost = 0;
  isCosted = false;
  /** The request leaves its budget as soon as the node no longer has it, because it may then wait for its client. */
  admitted: AdmittedWrite | undefined = undefined;
  /** The command has been counted in the statistics, or will be at the end of this event-loop iteration. */
  counted = false;
  /** For a logged read, the size of recent replies to its command, or 0 if those were small. */
  expectedReplyBytes = 0;
  /** The size of the reply that was last dropped. */
  droppedReplyBytes = 0;
  /** The reply must also list the commands that scripts have called (see `Request.traced`). */
  traced = false;
  readonly spelling: Spelling;
  readonly owner: RequestOwner;
  readonly origin: CommandClient | undefined;
  #state: RequestState = RequestState.held;
  readonly #ownSpec: CommandSpec;
  readonly #loadStamp: number;

  /** The caller must have checked the command against the current ACL rules of `owner`. */
  constructor(
    owner: RequestOwner,
    spec: CommandSpec,
    args: readonly Uint8Array[],
    slot: Slot,
    group: GroupId,
    isWrite: boolean,
    arrivedUs: number,
  ) {
    super(undefined);
    this.spec = spec;
    this.#ownSpec = spec;
    this.args = args;
    this.slot = slot;
    this.redirect = owner.redirect || owner.lane !== undefined;
    this.allowStale = owner.allowStale;
    this.group = group;
    this.ownGroup = group;
    this.isWrite = isWrite;
    this.isLogged = isWrite;
    this.arrivedUs = arrivedUs;
    this.checkedForUser = owner.user;
    this.spelling = owner.spelling;
    this.owner = owner;
    this.origin = owner.lane?.origin;
    this.#loadStamp = owner.loadGuard.stamp;
  }

  /** The number of commands that the client has sent for this request. */
  get commandCount(): number {
    return 1;
  }

  /** Whether this is a proxy's round that uses several shards, although each of its commands uses only one. */
  get spansShardsForOrder(): boolean {
    return false;
  }

  /** Whether this is a proxy's round. The proxy decides whether its reads go into the log. */
  get isProxyRound(): boolean {
    return false;
  }

  get state(): RequestState {
    return this.#state;
  }

  /** Whether the request has to be sent again before any later one is. */
  get awaitsResend(): boolean {
    return this.#state === RequestState.dropped || this.#state === RequestState.escalated;
  }

  /**
   * Whether the node keeps no order between this write and the connection's other logged requests. That holds for a
   * write in the client's own session, and for a log operation, which has no command handler.
   */
  get isUnorderedWrite(): boolean {
    return this.isWrite && (this.sessionHeader !== undefined || this.spec.run === undefined);
  }

  get client(): number {
    return this.owner.id;
  }

  /** Set with CLIENT TRACKING NOLOOP, so that the client gets no invalidations for its own write. */
  get writer(): WriterId | undefined {
    return this.tracked?.writer;
  }

  /** Whether the reply would be discarded, so that a read need not run. */
  get unwanted(): boolean {
    return this.owner.closed || this.#state === RequestState.outdated;
  }

  /** Whether the request is a script or an EXEC, which may call other commands, including PUBLISH. */
  get mayCallCommands(): boolean {
    return this.spec.hasUndeclaredKeys === true || isExec(this.spec);
  }

  /** The command that the client sent, which is the one that ACL rules refer to and that the slow log shows. */
  get clientSpec(): CommandSpec {
    return this.#ownSpec;
  }

  /** The arguments of `clientSpec`. */
  get clientArgs(): readonly Uint8Array[] {
    return this.args;
  }

  /** Whether the request was built for particular ACL rules, so that it cannot be checked against others. */
  get isBoundToRules(): boolean {
    return false;
  }

  /** Whether the request may lose its reply and run again. */
  get isRepeatable(): boolean {
    return !this.isLogged;
  }

  /** Records the reply in the command statistics. */
  recordStatistics(statistics: CommandStatistics, durationUs: number): void {
    recordReply(statistics, this.spec, this.reply as Reply, durationUs);
  }

  // --- Calls from the node

  retried(): void {
    this.owner.onRetried(this);
  }

  postpone(bytes: number): void {
    assert((this.#state & AT_NODE) !== 0, "only a running read is postponed");
    this.owner.onPostponed(this, bytes);
  }

  /** The node calls this with the reply of the shard or of the coordinator. */
  complete(reply: Reply): void {
    assert((this.#state & AT_NODE) !== 0, "a request is completed once each time that it is sent");
    const { owner } = this;
    if (this.spec !== this.#ownSpec) {
      this.spec = this.#ownSpec;
      if (reply.type === "error" && UNKNOWN_OUTCOME_KINDS.has(reply.kind)) return this.complete(LOGGED_READ_LOST);
    }
    const refusal = owner.lane?.refusalOf(reply, this.isWrite);
    if (refusal !== undefined) return this.complete(refusal);
    const mayBeEscalated = this.group !== TO_COORDINATOR || this.pipelineId !== NO_PIPELINE;
    if (mayBeEscalated && needsCoordinator(reply)) return owner.onEscalated(this, reply);
    if (this.#state === RequestState.outdated && !owner.closed && dependsOnData(reply))
      return owner.onPostponed(this, replyBytes(reply));
    const overlapsLoad = owner.loadGuard.hides(this.#loadStamp);
    const forClient = this.replyForClient(overlapsLoad ? replyAfterLoad(owner, this.spec, reply) : reply);
    if (forClient !== undefined) owner.onCompleted(this, forClient);
  }

  // --- For subclasses

  /** Called each time that the request is sent, after `group` and `allowStale` have been decided. */
  protected onSend(): void {}

  /** Called if the request will never be sent. */
  protected onRejected(): void {}

  /**
   * Turns a result or an error into the client's reply. It is called again if an answered read is repeated. To delay
   * the reply, return undefined and call `complete` again later.
   */
  protected replyForClient(reply: Reply): Reply | undefined {
    return reply;
  }

  // --- Transitions

  markRunning(): void {
    this.#moveTo(RequestState.running);
    if (this.isLogged && !this.isWrite) this.spec = loggedReadOf(this.#ownSpec) as CommandSpec;
    this.onSend();
  }

  markRejected(): void {
    assert(this.#state === RequestState.held, "only a held request is rejected");
    this.#moveTo(RequestState.finished);
    this.onRejected();
  }

  markOutdated(): void {
    this.#moveTo(RequestState.outdated);
  }

  markEscalated(): void {
    this.#moveTo(RequestState.escalated);
  }

  markDropped(bytes: number): void {
    this.#moveTo(RequestState.dropped);
    this.droppedReplyBytes = bytes;
    this.reply = undefined;
  }

  markAnswered(reply: Reply): void {
    this.reply = reply;
    this.#moveTo(RequestState.answered);
  }

  markEncoded(): void {
    this.#moveTo(RequestState.finished);
    this.owner.order.encoded(this);
  }

  #moveTo(to: RequestState): void {
    const from = this.#state;
    assertTransition(from, to, this.isLogged);
    this.#state = to;
    if (this.admitted !== undefined && (to & AT_NODE) === 0) {
      this.admitted.end();
      this.admitted = undefined;
    }
    const { requests, order } = this.owner;
    requests.onTransition(from, to);
    const change = changeIn(UNANSWERED, from, to);
    if (change > 0) order.started(this);
    else if (change < 0) order.completed(this);
  }
}
