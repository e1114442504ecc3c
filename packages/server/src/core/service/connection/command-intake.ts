import { handlingWorkOf } from "../../base/index.ts";
import type { User } from "../../execution/acl/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import {
  type CommandSpec,
  err,
  findCommand,
  hasIndexHandler,
  isWrite,
  once,
  type Reply,
  SLOT_NOT_SERVED,
  shardCommandOf,
  word,
} from "../../execution/commands/index.ts";
import { Parsed, type RequestParser } from "../../execution/resp/index.ts";
import type { SessionHeader } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import {
  CoordinatorRoute,
  type Dispatcher,
  NOT_A_SCRIPT,
  scriptIdOf,
  USE_HANDLER,
  withAclRules,
} from "../dispatch/index.ts";
import { checkReadOnly, isReadOnlyFor } from "../keyspace/index.ts";
import { spellingOf } from "../statistics/index.ts";
import {
  checkPermission,
  concernsKeys,
  LOADING,
  NO_DATABASE_SELECTED,
  parseDatabase,
  subcommandOrArityError,
  unknownCommandError,
} from "./checks/index.ts";
import { DeferredCommands } from "./deferred-commands.ts";
import { type LocalCommands, takeTag } from "./handlers/index.ts";
import { IndexRequest } from "./index-request.ts";
import { LargeCommands } from "./large-commands.ts";
import { type LocalCall, recheckCall, runUnlessHeld } from "./local-call.ts";
import { PendingPublishes } from "./pending-publishes.ts";
import type { RequestSender } from "./request-sender.ts";
import {
  InFlightRequest,
  PendingLocalCommand,
  type ReplyQueue,
  RewrittenRequest,
  SEVERAL_SHARDS,
  TO_COORDINATOR,
} from "./requests/index.ts";
import { isSessionCommand, parseOnce, SessionCommands } from "./sessions.ts";
import { type Client, type SharedState } from "./state/index.ts";
import { ExecRequest, failTransaction, startsInTransactions, Transactions } from "./transactions/index.ts";

/** The maximum number of commands in flight on one connection. At the limit, its further commands wait. */
export const INFLIGHT_PER_CONNECTION_MAX = 1_024;
/**
 * When this many commands are in flight on all connections together, the node stops pipelining: only a connection with
 * nothing in flight may start a command. The total can therefore exceed this limit by one command per connection.
 *
 * The busiest connections are stopped first, so that they cannot starve the others. For example, when the total is 100
 * below this limit, only connections with fewer than 100 commands in flight may start another.
 */
export const INFLIGHT_PER_NODE_MAX = 8_192;

/** `SHERD.ONCE n n n COMMAND ...` makes a command safe to retry. This counts the words before COMMAND. */
const ONCE_HEADER_WORDS = 4;

/** An opcode identifies a command in Raft entries. A command that never runs on a shard, such as PING, has none. */
const NO_OPCODE = 0;

const isCachingSubcommand = ([subcommand]: readonly Uint8Array[]): boolean =>
  subcommand !== undefined && word(subcommand) === "caching";

/**
 * Takes one client's commands from the parser, checks them, and starts them. A command on keys, such as SET, becomes a
 * request to a shard. A local command, such as PING, runs in a handler on this node.
 *
 * Commands start in the order of their arrival. A command that must wait is *held*, and no later command is parsed
 * meanwhile. The connection retries the held command at the end of the event-loop iteration. Reads skip the Raft log,
 * so a read and a write could overtake each other. A read that is not logged therefore waits for the client's writes
 * in flight to its shard, and vice versa. Most local commands wait for all earlier commands, and a few of those let
 * later ones start meanwhile (`DeferredCommands`).
 *
 * The ACL rules are checked when a command is parsed. A held command is checked again if the rules have changed.
 *
 * The methods that start a command return true if the next command may follow, and false if the connection must wait.
 */
export class CommandIntake {
  readonly deferred: DeferredCommands;
  readonly #client: Client & ScheduledWork;
  readonly #shared: SharedState;
  readonly #localCommands: LocalCommands;
  readonly #node: NodeApi;
  readonly #dispatcher: Dispatcher;
  readonly #parser: RequestParser;
  readonly #replies: ReplyQueue;
  readonly #sender: RequestSender;
  /** Makes a large command (above about 8 MiB, or with very many arguments) run alone, and reserves its memory. */
  readonly #largeCommands: LargeCommands;
  readonly #publishes: PendingPublishes;
  readonly #sessionCommands: SessionCommands;
  /** The oldest command that has not started. */
  #held: InFlightRequest | LocalCall | undefined;
  /** The user for whom a held local command was checked. Changing a user's ACL rules creates a new `User` object. */
  #userOfHeld: User | undefined;
  /** A local command that has started and will reply asynchronously. No later command starts until it has replied. */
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
    this.#dispatcher = shared.dispatcher;
    this.#parser = client.parser;
    this.#replies = client.replies;
    this.#sender = sender;
    this.#largeCommands = new LargeCommands(client, shared);
    this.#publishes = new PendingPublishes(client, shared);
    this.deferred = new DeferredCommands(client, shared, localCommands, this.#publishes);
    this.#sessionCommands = new SessionCommands(client, shared);
  }

  /** True if a command was parsed and has not started. */
  get hasHeldCommand(): boolean {
    return this.#held !== undefined;
  }

  /** Whether another command may start, given the commands in flight and the client's unread replies. */
  get mayStart(): boolean {
    if (this.#pendingLocal !== undefined || this.#isSelectInFlight()) return false;
    if (this.#largeCommands.isRunning || this.#client.requests.hasRequestsToResend) return false;
    const { isBackedUp, length } = this.#replies;
    if (isBackedUp || length >= INFLIGHT_PER_CONNECTION_MAX) return false;
    const roomOnNode = INFLIGHT_PER_NODE_MAX - this.#shared.requestsInFlight;
    return length === 0 || length < roomOnNode;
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
    if (this.#held instanceof InFlightRequest) this.#held.markRejected();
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
    this.deferred.close();
    this.#replies.clear();
    this.dropHeld();
  }

  /** Parses and starts one command. Returns false if there is none, or if it must wait. */
  #parseNext(): boolean {
    this.#largeCommands.release();
    switch (this.#parser.next()) {
      case Parsed.command:
        return this.#startParsed();
      case Parsed.overLimit:
        return this.#reply(failTransaction(this.#transactions, undefined, err(this.#parser.errorText)));
      case Parsed.tooLargeWhileLoading:
        return this.#reply(failTransaction(this.#transactions, undefined, LOADING));
      case Parsed.protocolError:
        this.#reply(err(this.#parser.errorText));
        this.#client.closeAfterReplies();
        return false;
      default:
        return this.#refillParser();
    }
  }

  /** Moves the next block of unparsed input from the backlog into the parser. Returns false if the backlog is empty. */
  #refillParser(): boolean {
    const chunk = this.#client.backlog.shift();
    if (chunk === undefined) {
      this.#sender.onInputDrained();
      return false;
    }
    // A client sends nothing while the node works through its long pipeline, but it must not time out as idle.
    this.#client.activeMs = this.#shared.nowMs;
    this.#parser.push(chunk);
    return true;
  }

  #startParsed(): boolean {
    const parser = this.#parser;
    // Handling a command this large blocks the thread for a while. The work meter tells the peers that this node is
    // busy, so that they do not start an election.
    if (parser.exceedsOneEntry)
      this.#node.meter.add(handlingWorkOf(parser.argEnd(parser.argCount - 1) - parser.argStart(0)));
    const spec = findCommand(parser.source, parser.argStart(0), parser.argEnd(0));
    if (spec?.family === "proxy" && takeTag(spec, this.#client)) return true;
    return spec === once ? this.#startOnce() : this.#checkAndStart(spec, 0, undefined);
  }

  /**
   * Handles SHERD.ONCE, which wraps a write and gives it a sequence number in the client's session, so that the shard
   * can deduplicate retries.
   */
  #startOnce(): boolean {
    const parser = this.#parser;
    const onceArgs = Array.from({ length: Math.min(parser.argCount - 1, ONCE_HEADER_WORDS) }, (_, at) =>
      parser.arg(at + 1),
    );
    // The wrapped command's name follows three numbers. If some numbers are missing, the name is the last argument.
    // It is needed even for the error, because a malformed `SHERD.ONCE 1 EXEC` must end the transaction.
    const wrapped = findCommand(parser.source, parser.argStart(onceArgs.length), parser.argEnd(onceArgs.length));
    const sessionHeader = parseOnce(onceArgs, wrapped);
    return "kind" in sessionHeader
      ? this.#reply(this.#shared.countRejected(once, failTransaction(this.#transactions, wrapped, sessionHeader)))
      : this.#checkAndStart(wrapped, ONCE_HEADER_WORDS, sessionHeader);
  }

  /** Checks and starts the parsed command. `nameAt` is the index of its name, which is 0 except after SHERD.ONCE. */
  #checkAndStart(
    namedSpec: CommandSpec | undefined,
    nameAt: number,
    sessionHeader: SessionHeader | undefined,
  ): boolean {
    const parser = this.#parser;
    const count = parser.argCount - nameAt;
    let spec = namedSpec;
    const args = new Array<Uint8Array>(count - 1);
    for (let i = 1; i < count; i += 1) args[i - 1] = parser.arg(nameAt + i);
    // A subcommand such as OBJECT ENCODING runs on a shard, although OBJECT itself has no opcode.
    if (spec?.opcode === NO_OPCODE) spec = shardCommandOf(spec, args);
    const isInMulti = this.#transactions?.isInMulti === true;
    // `tracker` exists if CLIENT TRACKING is on. CLIENT CACHING applies to the next command or whole transaction.
    if (!isInMulti) this.#client.tracker?.beginCommand(spec);
    const tooLarge = parser.exceedsOneEntry ? this.#largeCommands.checkAndReserve(spec, args, isInMulti) : undefined;
    if (tooLarge !== undefined) return this.#reject(spec, args, tooLarge);
    const client = this.#client;
    if (client.user?.unrestricted !== true) {
      const denied = checkPermission(client, this.#shared, spec, args, this.#transactions?.database);
      if (denied !== undefined) return this.#reject(spec, args, denied);
    }
    if (spec !== undefined) client.spelling = spellingOf(parser.source, parser.argStart(nameAt), parser.argEnd(nameAt));
    this.#shared.countCommand(client, spec, args);
    const error =
      client.subscriber?.checkCommand(spec, args) ??
      (spec && checkReadOnly(client, this.#node, spec, args, sessionHeader !== undefined));
    if (error !== undefined) return this.#reject(spec, args, error);
    if (client.selectFailed && spec !== undefined && concernsKeys(spec, args))
      return this.#reject(spec, args, NO_DATABASE_SELECTED);
    // After MULTI, most commands are only queued. `queue` returns undefined for a command that must run now.
    if (this.#transactions !== undefined) {
      const queueReply = this.#transactions.queue(spec, parser.arg(nameAt), args);
      if (queueReply !== undefined)
        return queueReply.type === "error" ? this.#reject(spec, args, queueReply) : this.#reply(queueReply);
    }
    if (spec === undefined) return this.#reject(spec, args, unknownCommandError(parser.arg(nameAt), args));
    return spec.opcode === NO_OPCODE
      ? this.#startLocal(spec, args, sessionHeader)
      : this.#routeAndSend(spec, args, sessionHeader);
  }

  /** Finds the shard of a command on keys, builds the request, and sends it. */
  #routeAndSend(spec: CommandSpec, args: readonly Uint8Array[], sessionHeader: SessionHeader | undefined): boolean {
    const client = this.#client;
    // A session stores one reply per command to answer retries, so a command in a session is never split by shard.
    const route =
      sessionHeader === undefined
        ? this.#dispatcher.route(spec, args, client, true)
        : this.#dispatcher.routeUnsplit(spec, args, client.database, client);
    if (typeof route !== "number" && !(route instanceof CoordinatorRoute)) {
      return route === USE_HANDLER ? this.#startInParts(spec, args) : this.#reject(spec, args, route);
    }
    const slot = typeof route === "number" ? route : route.slot;
    const group = typeof route === "number" ? this.#node.shardOf(route) : TO_COORDINATOR;
    if (group === undefined) return this.#reject(spec, args, SLOT_NOT_SERVED);
    const { timer } = this.#shared;
    const arrivedUs = timer.arrivalUs();
    // If ACL rules restrict the user, a script is sent with those rules, so that every replica can check its calls.
    const wrappedScript = withAclRules(client.user, spec, args, isReadOnlyFor(client, this.#node), this.#node);
    const request =
      wrappedScript === undefined
        ? new InFlightRequest(client, spec, args, slot, group, isWrite(spec), arrivedUs)
        : new RewrittenRequest(client, spec, wrappedScript, slot, group, arrivedUs);
    // COMMANDLOG records requests above a configured size.
    if (timer.mayBeLarge(this.#parser.receivedBytes, args.length + 1)) timer.checkRequest(request);
    if (request.isWrite) request.sessionHeader = sessionHeader;
    request.scriptId = scriptIdOf(spec, args);
    // A script that has recently needed keys of other shards goes straight to the coordinator.
    if (group !== TO_COORDINATOR && this.#dispatcher.scripts.skipsShard(request.scriptId))
      request.group = TO_COORDINATOR;
    return this.#sendOrHold(request);
  }

  /** Starts a command that needs several requests to shards. */
  #startInParts(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
    const slot = this.#dispatcher.routeAtomicRead(spec, args, this.#client);
    if (slot === undefined) return this.#startLocal(spec, args, undefined);
    if (typeof slot !== "number") return this.#reject(spec, args, slot);
    const arrivedUs = this.#shared.timer.arrivalUs();
    return this.#sendSplitRead(new InFlightRequest(this.#client, spec, args, slot, SEVERAL_SHARDS, false, arrivedUs));
  }

  #startIndexRequest(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
    const shared = this.#shared;
    const error = subcommandOrArityError(spec, args) ?? shared.indexes.refusal(this.#client.database);
    if (error !== undefined) return this.#reject(spec, args, error);
    if (shared.pause.holdsCommand(spec, args)) return this.#hold({ spec, args, sessionHeader: undefined });
    return this.#sendSplitRead(new IndexRequest(this.#client, shared, spec, args));
  }

  #sendSplitRead(request: InFlightRequest): boolean {
    const { timer } = this.#shared;
    if (timer.mayBeLarge(this.#parser.receivedBytes, request.args.length + 1)) timer.checkRequest(request);
    return this.#sendOrHold(request);
  }

  #retryHeld(): boolean {
    const held = this.#held as InFlightRequest | LocalCall;
    this.#held = undefined;
    if (held instanceof InFlightRequest) return this.#sendOrHold(held);
    const denied = recheckCall(this.#client, this.#shared, held, this.#userOfHeld);
    if (denied !== undefined) return this.#reject(held.spec, held.args, denied);
    return this.#startLocal(held.spec, held.args, held.sessionHeader);
  }

  /** Holds a command that must wait, and returns false. */
  #hold(held: InFlightRequest | LocalCall): boolean {
    this.#held = held;
    this.#userOfHeld = this.#client.user;
    return false;
  }

  /** Sends the request, or holds it if it must wait. A large request waits for all earlier commands. */
  #sendOrHold(request: InFlightRequest): boolean {
    // A script's messages must not overtake those of earlier commands.
    if (this.deferred.hasMessages && request.isWrite && request.scriptId !== NOT_A_SCRIPT) return this.#hold(request);
    const result = this.#largeCommands.start(request, this.#sender);
    if (result === false) return this.#hold(request);
    if (result !== true) return this.#reject(request.clientSpec, request.clientArgs, result);
    if (request instanceof ExecRequest && request.selects) this.#execWithSelect = request;
    return true;
  }

  /**
   * Starts a local command, which is one whose handler runs on this node. The handler may send requests to shards, as
   * that of BLPOP does. Most local commands wait until all earlier replies are encoded, because a command such as HELLO
   * changes how replies are encoded.
   */
  #startLocal(spec: CommandSpec, args: readonly Uint8Array[], sessionHeader: SessionHeader | undefined): boolean {
    if (startsInTransactions(spec)) return this.#startTransactionCommand(spec, args, sessionHeader);
    if (isSessionCommand(spec)) return this.#startSessionCommand(spec, args);
    if (spec.family === "search" && !hasIndexHandler(spec)) return this.#startIndexRequest(spec, args);
    // CLIENT CACHING need not wait, because it affects only the next command. Clients send it before each read, so
    // waiting would defeat pipelining. The same holds for the repeated SHERD.FORWARD before each write of an import.
    if (spec.name === "client" && isCachingSubcommand(args)) return this.#runLocal(spec, args);
    if (spec.name === "sherd.forward" && !this.#client.redirect) return this.#runLocal(spec, args);
    const call = { spec, args, sessionHeader };
    if (!this.#replies.isEmpty && !this.#publishes.allows(spec)) return this.deferred.add(call) || this.#hold(call);
    return runUnlessHeld(this.#client, this.#shared, call, () => this.#runLocal(spec, args)) ?? this.#hold(call);
  }

  /** Handles SHERD.OPEN and SHERD.CLOSE, which create and delete the session that SHERD.ONCE uses. */
  #startSessionCommand(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
    const request = this.#sessionCommands.requestFor(spec, args);
    return request instanceof InFlightRequest ? this.#sendOrHold(request) : this.#reject(spec, args, request);
  }

  #runLocal(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
    const { tracker } = this.#client;
    const tracked = tracker && this.#shared.tracking.beginRead(tracker, { spec, args }, false);
    const result = this.#localCommands.execute(spec, args, this.#client, this.#client.spelling);
    if (result instanceof PendingLocalCommand) {
      result.tracked = tracked;
      return this.#publishes.add(result) || this.#awaitLocalReply(result);
    }
    this.#reply(result);
    tracked?.replied(result);
    return true;
  }

  #awaitLocalReply(pending: PendingLocalCommand): boolean {
    this.#pendingLocal = pending;
    this.#client.asyncReply = pending.asyncReply;
    this.#largeCommands.onHandlerStarted(pending.asyncReply);
    this.#replies.enqueue(pending);
    pending.asyncReply.await((reply) => this.#onLocalReply(pending, pending.replyFor(this.#client, reply)));
    return true;
  }

  #onLocalReply(pending: PendingLocalCommand, reply: Reply): void {
    this.#pendingLocal = undefined;
    this.#client.asyncReply = undefined;
    this.#replies.removeOnly(pending);
    this.#client.catchUp();
    const { timer } = this.#shared;
    timer.completedLocally(pending.command, reply, timer.sinceUs(pending.fromUs));
    this.#reply(reply);
    pending.tracked?.replied(reply);
    this.#client.wake();
    this.#node.requestIteration();
  }

  /** Handles MULTI, EXEC, DISCARD, WATCH, UNWATCH and SHERD.ROUND. */
  #startTransactionCommand(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    sessionHeader: SessionHeader | undefined,
  ): boolean {
    if (this.#transactions === undefined) {
      this.#transactions = new Transactions(this.#client, this.#shared, this.#localCommands);
      this.#client.transaction = this.#transactions;
    }
    // A transaction's expensive local commands, such as INFO, must be admitted just before they run. If the transaction
    // needs no shard, they run now. Otherwise they run after the shard's reply, and `ExecRequest` has them admitted.
    const needsAdmission =
      spec.name === "exec" && this.#transactions.hasExpensiveLocalCommands && !this.#transactions.needsShard;
    const call = { spec, args, sessionHeader };
    // A transaction's local commands run as soon as its shard replies, and may publish or subscribe.
    if (spec.name === "exec" && !this.deferred.isEmpty && this.#transactions.hasLocalCommands) return this.#hold(call);
    const publishes = spec.name === "exec" && this.#transactions.publishes;
    const mustWait = (): boolean => publishes && !this.#shared.pubsub.admits(this.#client, false);
    const run = (): boolean => (mustWait() ? this.#hold(call) : this.#runTransactionCommand(call));
    return needsAdmission ? (this.#node.admission.runIfAdmitted(this.#client, run) ?? this.#hold(call)) : run();
  }

  #runTransactionCommand(call: LocalCall): boolean {
    const { spec, args, sessionHeader } = call;
    const transactions = this.#transactions as Transactions;
    const result = transactions.handle(spec, args);
    if (result instanceof InFlightRequest) {
      this.#shared.timer.checkRequest(result);
      if (result.isWrite) result.sessionHeader = sessionHeader;
      return this.#sendOrHold(result);
    }
    if (result instanceof PendingLocalCommand) return this.#publishes.add(result) || this.#awaitLocalReply(result);
    if (result !== undefined) {
      this.#shared.timer.countLocal(spec, result);
      return this.#reply(result);
    }
    // There is no result yet, because the command must wait for earlier ones.
    return this.#hold(call);
  }

  /** Replies to a command that is rejected before it starts. */
  #reject(spec: CommandSpec | undefined, args: readonly Uint8Array[], reply: Reply): boolean {
    if (spec !== undefined) this.#shared.commandEvents.onCommand(this.#client, spec, args, reply);
    // Some clients ignore a failed SELECT, and would go on to use the wrong database. `selectFailed` therefore makes
    // the connection reject commands on keys until a SELECT succeeds.
    const [database] = args;
    const isFailedSelect =
      spec?.name === "select" && database !== undefined && parseDatabase(database) !== this.#client.database;
    if (isFailedSelect) this.#client.selectFailed = true;
    return this.#reply(this.#shared.countRejected(spec, failTransaction(this.#transactions, spec, reply)));
  }

  /** Adds a reply to the reply queue, and returns true. */
  #reply(reply: Reply): boolean {
    if (reply.type === "error") this.#shared.statistics.recordError(reply.kind);
    this.#replies.add(reply);
    return true;
  }
}
