import { handlingWorkOf, LEVEL_NEWEST } from "../../base/index.ts";
import type { User } from "../../execution/acl/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import {
  arityFits,
  type CommandSpec,
  type ErrorReply,
  err,
  findCommand,
  isWrite,
  movedReply,
  once,
  openSession,
  type Reply,
  SLOT_NOT_SERVED,
  shardCommandOf,
  validateCommand,
  word,
  wrongArity,
} from "../../execution/commands/index.ts";
import { Parsed, type RequestParser } from "../../execution/resp/index.ts";
import type { SessionHeader } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { CoordinatorRoute, type Dispatcher, scriptIdOf, USE_HANDLER, withAclRules } from "../dispatch/index.ts";
import type { LocalCommands } from "./handlers/index.ts";
import { LargeCommands } from "./large-commands.ts";
import {
  checkPermission,
  concernsKeys,
  discardedBecauseOf,
  LOADING,
  NO_DATABASE_SELECTED,
  parseDatabase,
  recheckPermission,
  unknownCommandError,
} from "./refusals/index.ts";
import type { RequestSender } from "./request-sender.ts";
import {
  COORDINATOR,
  InFlightRequest,
  PendingLocalCommand,
  type ReplyQueue,
  RewrittenRequest,
} from "./requests/index.ts";
import { NOT_ALLOWED_IN_ONCE, parseOnceArguments, shardSessionCommand } from "./sessions.ts";
import { type Client, isExpensive, type SharedState } from "./state/index.ts";
import { ExecRequest, Transactions, WatchRequest } from "./transactions/index.ts";

/** The maximum number of commands in flight on one connection. At the limit, the connection is not read. */
export const CONNECTION_INFLIGHT_MAX = 1_024;
/**
 * The maximum number of commands in flight on all connections together, which is as many as the node may forward. A
 * connection may always start one command. A connection may start another only while its own number of commands in
 * flight is below the unused part of this limit. This keeps a few busy clients from starving the others.
 */
export const CONNECTIONS_INFLIGHT_MAX = 8_192;

/**
 * SHERD.ONCE wraps a command so that its retries are deduplicated. This many arguments precede the wrapped command: the
 * name SHERD.ONCE, the session id, the sequence number and `ackedBelow`. The client has received the replies for all
 * sequence numbers below `ackedBelow`.
 */
const ONCE_ARGS = 4;

const isCachingSubcommand = ([subcommand]: readonly Uint8Array[]): boolean =>
  subcommand !== undefined && word(subcommand) === "caching";

/** A local command, which this node answers without a shard. It waits until all earlier commands have their replies. */
interface HeldLocal {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  /** The session and sequence number of an EXEC that is wrapped in SHERD.ONCE. */
  readonly sessionHeader: SessionHeader | undefined;
}

/**
 * Takes one client's commands from the parser and starts them, either on a shard or in a local handler.
 *
 * Order: a command that must wait is held, and all later commands wait with it. A read waits for writes in flight to
 * its shard, a write waits for reads in flight to its shard, and a local command waits for everything. The held command
 * is retried at the end of the event-loop iteration. Reads of one shard run concurrently. If the node has to retry one
 * of these reads, the later reads are repeated after it. Otherwise a later read could return older data than the
 * retried one.
 *
 * ACL: each command is checked when it is parsed. A held command is checked again if the user's rules have changed.
 *
 * In this file, a `refusal` is the error reply with which a command is rejected, such as an ACL denial. An `origin` is
 * the session id and sequence number by which a shard deduplicates a retried write. A command's `opcode` is its number
 * in Raft entries and in messages between nodes, and is 0 for a local command.
 */
export class CommandIntake {
  readonly #client: Client & ScheduledWork;
  readonly #shared: SharedState;
  readonly #localCommands: LocalCommands;
  readonly #node: NodeApi;
  readonly #dispatcher: Dispatcher;
  readonly #parser: RequestParser;
  readonly #replies: ReplyQueue;
  readonly #sender: RequestSender;
  readonly #largeCommands: LargeCommands;
  /** The oldest command that has not started. */
  #held: InFlightRequest | HeldLocal | undefined;
  /** The user for whom the held command was checked. A change of ACL rules replaces the `User` object. */
  #userOfHeld: User | undefined;
  /** The version of the cluster map (the list of nodes and shards) that the client is assumed to know. */
  #clientMapVersion: number;
  /** A local command whose reply is deferred. All earlier commands have completed, and no later command starts. */
  #pendingLocal: PendingLocalCommand | undefined;
  /** An EXEC in flight that contains SELECT. No later command starts until the database has changed. */
  #execWithSelect: ExecRequest | undefined;
  /** Undefined until the first MULTI or WATCH. */
  #transactions: Transactions | undefined;

  constructor(
    client: Client & ScheduledWork,
    shared: SharedState,
    localCommands: LocalCommands,
    sender: RequestSender,
  ) {
    this.#client = client;
    this.#shared = shared;
    this.#localCommands = localCommands;
    this.#node = shared.node;
    this.#clientMapVersion = shared.node.map.version;
    this.#dispatcher = shared.dispatcher;
    this.#parser = client.parser;
    this.#replies = client.replies;
    this.#sender = sender;
    this.#largeCommands = new LargeCommands(client, shared);
  }

  /** True if a command was parsed and has not started. */
  get hasHeldCommand(): boolean {
    return this.#held !== undefined;
  }

  /**
   * Whether another command may start, given the limits on commands in flight and on unread replies. A shard may also
   * *escalate* a request, that is, hand it back unexecuted. No command starts until that request has been sent to the
   * cross-shard coordinator (see `RequestSender`).
   */
  get mayStart(): boolean {
    if (this.#pendingLocal !== undefined || this.#isSelectInFlight() || this.#sender.hasEscalated) return false;
    if (this.#largeCommands.isRunning) return false;
    const { isBackedUp, readsToRepeat, length } = this.#replies;
    if (isBackedUp || readsToRepeat > 0 || length >= CONNECTION_INFLIGHT_MAX) return false;
    const left = CONNECTIONS_INFLIGHT_MAX - this.#shared.requestsInFlight;
    return length === 0 || length < left;
  }

  #isSelectInFlight(): boolean {
    if (this.#execWithSelect?.reply !== undefined) this.#execWithSelect = undefined;
    return this.#execWithSelect !== undefined;
  }

  /** Starts the next command. Returns false if no command can start. */
  startNext(): boolean {
    return this.#held === undefined ? this.#parseNext() : this.#retryHeld();
  }

  /** Discards the held command. */
  dropHeld(): void {
    this.#held = undefined;
  }

  /** The client has disconnected. Commands in flight still execute, and their replies are discarded. */
  close(): void {
    this.#parser.close();
    this.#largeCommands.close();
    this.#client.backlog.clear();
    this.#transactions?.end();
    this.#pendingLocal?.asyncReply.abandon();
    this.#pendingLocal = undefined;
    this.#client.asyncReply = undefined;
    this.#replies.clear();
    this.dropHeld();
  }

  /** Parses and starts one command. Returns false if there is none, or if it must wait. */
  #parseNext(): boolean {
    const parser = this.#parser;
    this.#largeCommands.release();
    switch (parser.next()) {
      case Parsed.command:
        return this.#startParsed();
      case Parsed.overLimit:
        // The rejected command may have been part of a transaction, which must not run without it.
        this.#transactions?.abort();
        return this.#reply(err(parser.errorText));
      case Parsed.tooLargeWhileLoading:
        this.#transactions?.abort();
        return this.#reply(LOADING);
      case Parsed.protocolError:
        this.#reply(err(parser.errorText));
        this.#client.closeAfterReplies();
        return false;
      default:
        return this.#refillParser();
    }
  }

  /**
   * Moves the next block of the backlog (input that is not parsed yet) into the parser. Returns false if the backlog is
   * empty.
   */
  #refillParser(): boolean {
    const chunk = this.#client.backlog.shift();
    if (chunk === undefined) return false;
    // A client that waits for a long pipeline sends nothing meanwhile, but it is not idle.
    this.#client.activeMs = this.#shared.nowMs;
    this.#parser.push(chunk);
    return true;
  }

  #startParsed(): boolean {
    const parser = this.#parser;
    if (parser.isLarge) this.#node.meter.add(handlingWorkOf(parser.argEnd(parser.argCount - 1) - parser.argStart(0)));
    const spec = findCommand(parser.source, parser.argStart(0), parser.argEnd(0));
    return spec === once ? this.#startOnce(once) : this.#checkAndStart(spec, 0, undefined);
  }

  /**
   * Handles SHERD.ONCE, which wraps a command in a client's session so that retries are deduplicated. Parses the
   * session id and the sequence numbers, and starts the wrapped command like any other.
   */
  #startOnce(spec: CommandSpec): boolean {
    const parser = this.#parser;
    const given = Array.from({ length: Math.min(parser.argCount - 1, ONCE_ARGS) }, (_, at) => parser.arg(at + 1));
    if (!arityFits(spec, given.length)) return this.#reject(spec, given, wrongArity(spec.name));
    const [session, sequence, ackedBelow] = given as [Uint8Array, Uint8Array, Uint8Array];
    const sessionHeader = parseOnceArguments(session, sequence, ackedBelow);
    if ("kind" in sessionHeader) return this.#reject(spec, given, sessionHeader);
    const inner = findCommand(parser.source, parser.argStart(ONCE_ARGS), parser.argEnd(ONCE_ARGS));
    const isAllowed =
      inner === undefined || inner.opcode !== 0 || inner.subcommands !== undefined || inner.name === "exec";
    return isAllowed
      ? this.#checkAndStart(inner, ONCE_ARGS, sessionHeader)
      : this.#reject(spec, given, NOT_ALLOWED_IN_ONCE);
  }

  /** Checks and starts the command whose name is the parser's argument `at`. Returns false if the command must wait. */
  #checkAndStart(named: CommandSpec | undefined, at: number, sessionHeader: SessionHeader | undefined): boolean {
    const parser = this.#parser;
    const count = parser.argCount - at;
    let spec = named;
    const args = new Array<Uint8Array>(count - 1);
    for (let i = 1; i < count; i += 1) args[i - 1] = parser.arg(at + i);
    if (spec?.opcode === 0) spec = shardCommandOf(spec, args);
    if ((this.#transactions?.queued ?? -1) < 0) this.#client.tracker?.beginCommand(spec);
    const tooLarge = parser.isLarge
      ? this.#largeCommands.checkAndReserve(spec, args, (this.#transactions?.queued ?? -1) >= 0)
      : undefined;
    if (tooLarge !== undefined) {
      this.#transactions?.abort();
      return this.#reject(spec, args, tooLarge);
    }
    const client = this.#client;
    if (client.user?.unrestricted !== true) {
      const refusal = checkPermission(client, this.#shared, spec, args);
      if (refusal !== undefined) return this.#reject(spec, args, refusal);
    }
    this.#shared.commands += 1;
    client.commands += 1;
    if (spec !== undefined) client.lastCommand = spec;
    if (this.#shared.monitors.size > 0 && spec !== undefined) this.#feedMonitors(spec, args);
    const refusal = client.subscriber?.checkCommand(spec, args);
    if (refusal !== undefined) return this.#reject(spec, args, refusal);
    if (client.selectFailed && spec !== undefined && concernsKeys(spec, args)) {
      this.#transactions?.abort();
      return this.#reject(spec, args, NO_DATABASE_SELECTED);
    }
    if (this.#transactions !== undefined) {
      const queued = this.#transactions.queue(spec, parser.arg(at), args);
      if (queued !== undefined) return queued.type === "error" ? this.#reject(spec, args, queued) : this.#reply(queued);
    }
    if (spec === undefined) return this.#reject(spec, args, unknownCommandError(parser.arg(at), args));
    return spec.opcode === 0
      ? this.#startLocal(spec, args, sessionHeader)
      : this.#routeAndSend(spec, args, sessionHeader);
  }

  /** Starts a command on keys. Returns false if the command must wait. */
  #routeAndSend(spec: CommandSpec, args: readonly Uint8Array[], sessionHeader: SessionHeader | undefined): boolean {
    const client = this.#client;
    // A session stores one reply per command to answer retries, so a command in a session is never split by shard.
    const route =
      sessionHeader === undefined
        ? this.#dispatcher.route(spec, args, client, true)
        : this.#dispatcher.routeUnsplit(spec, args, client.database, client);
    if (typeof route !== "number" && !(route instanceof CoordinatorRoute)) {
      return route === USE_HANDLER ? this.#startLocal(spec, args, undefined) : this.#reject(spec, args, route);
    }
    const slot = typeof route === "number" ? route : route.slot;
    const group = typeof route === "number" ? this.#node.shardOf(route) : COORDINATOR;
    if (group === undefined) return this.#reject(spec, args, SLOT_NOT_SERVED);
    const { timer } = this.#shared;
    const arrivedUs = timer.arrivalUs();
    const script = withAclRules(client.user, spec, args);
    const request =
      script === undefined
        ? new InFlightRequest(client, spec, args, slot, group, isWrite(spec), arrivedUs)
        : new RewrittenRequest(client, spec, script, slot, group, arrivedUs, client.user);
    if (timer.mayBeLarge(this.#parser.receivedBytes, args.length + 1)) timer.checkRequest(request);
    if (request.isWrite) request.sessionHeader = sessionHeader;
    request.scriptId = scriptIdOf(spec, args);
    if (group !== COORDINATOR && this.#dispatcher.scripts.skipsShard(request.scriptId)) request.group = COORDINATOR;
    return this.#sendOrHold(request);
  }

  #retryHeld(): boolean {
    const held = this.#held as InFlightRequest | HeldLocal;
    this.#held = undefined;
    const refusal = this.#recheckHeld(held);
    if (refusal !== undefined) {
      // A rejected WATCH must be cancelled. The WATCH will never read its keys' versions, and a later EXEC would wait
      // for those versions forever.
      if (held instanceof WatchRequest) held.cancel();
      return this.#reject(held.spec, held.args, refusal);
    }
    return held instanceof InFlightRequest
      ? this.#sendOrHoldExec(held)
      : this.#startLocal(held.spec, held.args, held.sessionHeader);
  }

  /** Returns an error if a held command that was allowed when it arrived is no longer allowed. */
  #recheckHeld(held: InFlightRequest | HeldLocal): ErrorReply | undefined {
    const client = this.#client;
    if (client.user !== this.#userOfHeld) {
      const refusal =
        held instanceof InFlightRequest
          ? recheckPermission(held, client, this.#shared)
          : checkPermission(client, this.#shared, held.spec, held.args);
      if (refusal !== undefined) return refusal;
    }
    // The command may have waited for an EXEC that contained SUBSCRIBE.
    return client.subscriber?.checkCommand(held.spec, held.args);
  }

  /** Holds a command that must wait. Always returns false, which callers return in turn. */
  #hold(held: InFlightRequest | HeldLocal): boolean {
    this.#held = held;
    this.#userOfHeld = this.#client.user;
    return false;
  }

  #feedMonitors(spec: CommandSpec, args: readonly Uint8Array[]): void {
    this.#shared.monitors.show(this.#client, spec, args, this.#shared.serverInfo.wallMs());
  }

  /** Starts a request that may be an EXEC. */
  #sendOrHoldExec(request: InFlightRequest): boolean {
    const isStarted = this.#sendOrHold(request);
    if (isStarted && request instanceof ExecRequest && request.selects) this.#execWithSelect = request;
    return isStarted;
  }

  #sendOrHold(request: InFlightRequest): boolean {
    return this.#largeCommands.start(request, this.#sender) || this.#hold(request);
  }

  /** Starts a local command. It may change how replies are encoded, so all earlier replies must be written first. */
  #startLocal(spec: CommandSpec, args: readonly Uint8Array[], sessionHeader: SessionHeader | undefined): boolean {
    if (spec.family === "transactions") return this.#startTransactionCommand(spec, args, sessionHeader);
    if (spec.family === "sessions") return this.#startSessionCommand(spec, args);
    // Clients send CLIENT CACHING before each read of a pipeline, and it concerns only the next command.
    if (spec.name === "client" && isCachingSubcommand(args)) return this.#runLocal(spec, args);
    if (!this.#replies.isEmpty || this.#shared.pause.holdsCommand(spec, args))
      return this.#hold({ spec, args, sessionHeader });
    // Only expensive local work needs admission control here. A command with an opcode does its work on shards, which
    // apply admission control themselves.
    if (spec.opcode > 0 || !isExpensive(spec, this.#shared.pubsub)) return this.#runLocal(spec, args);
    return this.#runWhenAdmitted({ spec, args, sessionHeader }, () => this.#runLocal(spec, args));
  }

  #runWhenAdmitted(held: HeldLocal, run: () => boolean): boolean {
    return this.#node.admission.runIfAdmitted(this.#client, run) ?? this.#hold(held);
  }

  /** Handles SHERD.OPEN and SHERD.CLOSE. A session is stored in a shard, so both are writes to that shard. */
  #startSessionCommand(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
    const slot = validateCommand(spec, args, undefined, LEVEL_NEWEST, this.#node.requestLimits);
    if (typeof slot !== "number") return this.#reject(spec, args, slot);
    const group = this.#node.shardOf(slot);
    if (group === undefined) return this.#reject(spec, args, SLOT_NOT_SERVED);
    const run = shardSessionCommand(spec, args);
    if ("kind" in run) return this.#reject(spec, args, run);
    const { map, id } = this.#node;
    // A client keeps one session per range of slots, and reloads the cluster map only after MOVED. Suppose that a range
    // is split between two shards, and this node leads both. No write would get MOVED, so the client would not learn of
    // the split, and would reopen its session whenever its writes alternate between the two shards. After a change of
    // the map, SHERD.OPEN therefore gets one MOVED that points to this same node.
    if (
      spec === openSession &&
      this.#client.redirect &&
      map.layout !== undefined &&
      map.version !== this.#clientMapVersion
    ) {
      this.#clientMapVersion = map.version;
      return this.#reject(spec, args, movedReply(slot, map.nodes.get(id)?.addresses));
    }
    const arrivedUs = this.#shared.timer.arrivalUs();
    return this.#sendOrHold(new RewrittenRequest(this.#client, spec, run, slot, group, arrivedUs));
  }

  #runLocal(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
    const { tracker } = this.#client;
    const tracked = tracker && this.#shared.tracking.beginRead(tracker, { spec, args }, false);
    const result = this.#localCommands.execute(spec, args, this.#client);
    if (result instanceof PendingLocalCommand) {
      result.tracked = tracked;
      return this.#awaitLocalReply(result);
    }
    this.#reply(result);
    tracked?.replied(result);
    return true;
  }

  #awaitLocalReply(deferred: PendingLocalCommand): boolean {
    this.#pendingLocal = deferred;
    this.#client.asyncReply = deferred.asyncReply;
    this.#largeCommands.onHandlerStarted(deferred.asyncReply);
    this.#replies.enqueue(deferred);
    deferred.asyncReply.await((reply) => this.#onLocalReply(deferred, reply));
    return true;
  }

  #onLocalReply(deferred: PendingLocalCommand, reply: Reply): void {
    this.#pendingLocal = undefined;
    this.#client.asyncReply = undefined;
    this.#replies.removeOnly(deferred);
    const { timer } = this.#shared;
    timer.completedLocally(deferred.command, reply, timer.sinceUs(deferred.fromUs));
    this.#reply(reply);
    deferred.tracked?.replied(reply);
    this.#client.wake();
    this.#node.requestIteration();
  }

  #startTransactionCommand(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    sessionHeader: SessionHeader | undefined,
  ): boolean {
    if (this.#transactions === undefined) {
      this.#transactions = new Transactions(this.#client, this.#shared, this.#localCommands);
      this.#client.transaction = this.#transactions;
    }
    // An EXEC that involves a shard asks admission control later, when the shard has replied.
    const needsAdmission =
      spec.name === "exec" && this.#transactions.hasExpensiveLocalCommands && !this.#transactions.needsShard;
    const held = { spec, args, sessionHeader };
    return needsAdmission
      ? this.#runWhenAdmitted(held, () => this.#runTransactionCommand(held))
      : this.#runTransactionCommand(held);
  }

  #runTransactionCommand(held: HeldLocal): boolean {
    const { spec, args, sessionHeader } = held;
    const transactions = this.#transactions as Transactions;
    const step = transactions.handle(spec, args);
    if (step instanceof InFlightRequest) {
      this.#shared.timer.checkRequest(step);
      if (step.isWrite) step.sessionHeader = sessionHeader;
      return this.#sendOrHoldExec(step);
    }
    if (step instanceof PendingLocalCommand) return this.#awaitLocalReply(step);
    if (step !== undefined) {
      this.#shared.timer.countLocal(spec, step);
      return this.#reply(step);
    }
    return this.#hold(held);
  }

  /** Replies to a command that is rejected before it starts. */
  #reject(spec: CommandSpec | undefined, args: readonly Uint8Array[], reply: Reply): boolean {
    // A client that ignores a failed SELECT would send its next commands to the wrong database.
    const [database] = args;
    const isFailedSelect =
      spec?.name === "select" && database !== undefined && parseDatabase(database) !== this.#client.database;
    if (isFailedSelect) this.#client.selectFailed = true;
    return this.#reply(
      this.#shared.countRejected(spec, spec?.name === "exec" ? this.#discardTransaction(reply) : reply),
    );
  }

  /** A rejected EXEC ends the transaction, as a successful one does. Later commands must not be queued. */
  #discardTransaction(reply: Reply): Reply {
    this.#transactions?.end();
    return reply.type === "error" && reply.kind !== "EXECABORT" ? discardedBecauseOf(reply) : reply;
  }

  /** Queues a reply. Always returns true, which callers return in turn: another command may start. */
  #reply(reply: Reply): boolean {
    if (reply.type === "error") this.#shared.statistics.recordError(reply.kind);
    this.#replies.add(reply);
    return true;
  }
}
