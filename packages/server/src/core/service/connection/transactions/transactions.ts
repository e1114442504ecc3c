import { assert, handlingWorkOf, LEVEL_NEWEST, withDatabaseNumber } from "../../../base/index.ts";
import {
  AsyncReply,
  arityFits,
  type CommandSpec,
  checkArguments,
  declaredKeysOf,
  err,
  errorReply,
  findSubcommand,
  isWrite,
  OK,
  proxyCommands,
  type Reply,
  type ShardOf,
  SLOT_NOT_SERVED,
  SYNTAX_ERROR,
  slotOfKey,
  transactions,
  wrongArity,
} from "../../../execution/commands/index.ts";
import { movedTo } from "../../../node/index.ts";
import { CoordinatorRoute, type ShardCommand, scriptIdOf, withAclRules } from "../../dispatch/index.ts";
import { TransactionEvents } from "../../event-log/index.ts";
import { isReadOnlyFor } from "../../keyspace/index.ts";
import { NOT_CONFIRMED } from "../../pubsub/index.ts";
import {
  allowsSubscriptions,
  discardedBecauseOf,
  MULTI_WHILE_LOADING,
  parseDatabase,
  RULES_CHANGED,
  subcommandOrArityError,
  unknownCommandError,
} from "../checks/index.ts";
import type { LocalCommands } from "../handlers/index.ts";
import { type InFlightRequest, PendingLocalCommand, TO_COORDINATOR } from "../requests/index.ts";
import {
  type Client,
  isExpensive,
  limitsRoundReplies,
  PUBLISHES,
  type SharedState,
  type TransactionState,
} from "../state/index.ts";
import { commandOnAllShards, queuedSearchCommand } from "./all-shards.ts";
import { ExecRequest, runLocalAndMerge } from "./exec-request.ts";
import { Multi, transactionTooLarge } from "./multi.ts";
import { isLocal } from "./queued.ts";
import { parseRoundOptions } from "./round-options.ts";
import { Watches } from "./watches.ts";

/**
 * The maximum number of local commands without the `fast` flag (INFO, COMMAND, CLUSTER SLOTS) in one transaction. EXEC
 * runs them without yielding. Applications send one or two.
 */
export const TRANSACTION_LOCAL_COMMANDS_MAX = 128;

const QUEUED: Reply = { type: "simple", text: "QUEUED" };
const ABORTED = errorReply("EXECABORT", "Transaction discarded because of previous errors.");
const NOT_IN_TRANSACTION = err("Command not allowed inside a transaction");
/** This is Redis' error: SUBSCRIBE may be used in a transaction, but SSUBSCRIBE may not. */
const SSUBSCRIBE_INSIDE = err("SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
const TOO_MANY_LOCAL_COMMANDS = err(
  `the transaction is too large: at most ${TRANSACTION_LOCAL_COMMANDS_MAX} server commands such as INFO are allowed, ` +
    "not counting fast ones such as PING",
);
const EVICTED = errorReply(
  "EXECABORT",
  "Transaction discarded: the node needed the memory of its queued commands and watched keys for other clients. Try again",
);
/** Commands that close or reset the connection run immediately instead of being queued. */
const NEVER_QUEUED: ReadonlySet<string> = new Set(["quit", "reset"]);
const NOTHING_WATCHED: Pick<Watches, "versions" | "untilMs" | "locations"> = {
  versions: [],
  untilMs: 0,
  locations: [],
};

/** Whether `Transactions.handle` runs the command. */
export const startsInTransactions = (spec: CommandSpec): boolean =>
  spec.family === "transactions" || spec === proxyCommands.round;

/**
 * MULTI, EXEC, DISCARD, WATCH and UNWATCH of one connection. EXEC sends the queued commands as one command to
 * their shard, or to the coordinator if they need several. Until then they have no effect.
 */
export class Transactions implements TransactionState {
  readonly #client: Client;
  readonly #shared: SharedState;
  readonly #localCommands: LocalCommands;
  readonly #watches: Watches;
  #multi: Multi | undefined;
  /** The node discarded the queued commands and watched keys, and the client has not been told yet. */
  #evicted = false;
  /** The open transaction, or else the last one, is a proxy's round. It leaves the client's watched keys alone. */
  #isRound = false;

  constructor(client: Client, shared: SharedState, localCommands: LocalCommands) {
    this.#client = client;
    this.#shared = shared;
    this.#localCommands = localCommands;
    this.#watches = new Watches(shared.input);
  }

  get #shardOf(): ShardOf | undefined {
    return this.#shared.dispatcher.shardLookupFor(this.#client);
  }

  /** Discards the queued commands and watched keys, for EXEC, DISCARD, UNWATCH, RESET or a disconnect. */
  end(): void {
    this.#isRound = false;
    this.endAtExec();
  }

  /** Like `end`, for an EXEC that has started or was rejected. */
  endAtExec(): void {
    this.#multi?.end();
    this.#multi = undefined;
    if (this.#isRound) return;
    this.#watches.end();
    this.#evicted = false;
  }

  /** Discards everything because the node needs the memory. EXEC then fails with an error that says so. */
  evict(): void {
    this.abort();
    this.#watches.end();
    this.#evicted = true;
  }

  /** Whether the client has sent MULTI, and no EXEC or DISCARD yet. */
  get isInMulti(): boolean {
    return this.#multi !== undefined;
  }

  /** The database of the next queued command, or undefined outside a transaction. */
  get database(): number | undefined {
    return this.#multi?.database;
  }

  get isInRound(): boolean {
    return this.#isRound && this.#multi !== undefined;
  }

  /** The number of commands queued since MULTI, or -1 outside a transaction. */
  get queued(): number {
    return this.#multi === undefined ? -1 : this.#multi.queue.length;
  }

  /** Whether the transaction has a PUBLISH or SPUBLISH. */
  get publishes(): boolean {
    return this.#multi?.publishes === true;
  }

  /** Whether the transaction has local commands that may be expensive, so that EXEC needs admission control. */
  get hasExpensiveLocalCommands(): boolean {
    const multi = this.#multi;
    if (multi === undefined) return false;
    return multi.expensiveLocalCount > 0 || (this.#shared.pubsub.publishIsSlow && multi.queue.some(isLocal));
  }

  /** The memory of the queued commands and the watched keys. */
  get heldBytes(): number {
    return this.#watches.bytes + (this.#multi?.reservedBytes ?? 0);
  }

  /** Whether EXEC will send a request to a shard. */
  get needsShard(): boolean {
    return (this.#multi?.encoder.count ?? 0) > 0 || (this.#watches.keys > 0 && !this.#isRound);
  }

  get watched(): number {
    return this.#watches.keys;
  }

  get hasLocalCommands(): boolean {
    return this.#multi?.queue.some(isLocal) === true;
  }

  get hasWatchOnLeader(): boolean {
    return this.#watches.partsOnLeaders > 0;
  }

  /** Makes EXEC fail. Does nothing outside a transaction. */
  abort(): void {
    this.#multi?.abort();
  }

  /** Handles one of the commands that `startsInTransactions` accepts. Returns undefined if the command must wait for earlier ones. */
  handle(spec: CommandSpec, args: readonly Uint8Array[]): Reply | InFlightRequest | PendingLocalCommand | undefined {
    if (spec.name === "exec") return this.#exec(spec, args);
    if (!arityFits(spec, args.length)) {
      this.abort();
      return wrongArity(spec.name);
    }
    switch (spec.name) {
      case "multi":
        if (this.#multi !== undefined) return err("MULTI calls can not be nested");
        return this.#begin(false);
      case "sherd.round":
        return this.#round(args);
      case "discard":
        if (this.#multi === undefined) return err("DISCARD without MULTI");
        this.end();
        return OK;
      case "watch":
        return this.#watch(spec, args);
      default:
        this.end();
        return OK;
    }
  }

  #begin(isRound: boolean): Reply {
    const { input, serverInfo, node } = this.#shared;
    this.#multi = new Multi(this.#client, input, this.#shardOf, () => serverInfo.uptimeMs(), node.requestLimits);
    this.#isRound = isRound;
    // SHERD.ROUND needs no authentication, so without one its transaction must keep nothing.
    if (isRound && !this.#client.isAuthenticated) this.abort();
    return OK;
  }

  /**
   * Handles SHERD.ROUND. A proxy sends the transaction's commands without waiting for this reply, so a transaction is
   * open afterwards in every case. Otherwise they would run one by one, and without a sequence number.
   */
  #round(args: readonly Uint8Array[]): Reply {
    const options = parseRoundOptions(args);
    if (this.#multi === undefined) {
      const opens = options?.isGuard === false;
      this.#begin(opens);
      if (!opens) this.abort();
    } else if (options?.isGuard === false) {
      this.abort();
      return SYNTAX_ERROR;
    }
    const multi = this.#multi as Multi;
    multi.isJoined ||= options?.isJoined === true;
    multi.isBounded ||= options?.isBounded === true;
    multi.isSilent ||= options?.isSilent === true;
    const error = options === undefined ? SYNTAX_ERROR : options.lostKey && this.#loseWatch(multi, options.lostKey);
    if (error !== undefined) this.abort();
    return error ?? OK;
  }

  /** One key is enough to fail the transaction. The limit matters, because SHERD.ROUND needs no authentication. */
  #loseWatch(multi: Multi, key: Uint8Array): Reply | undefined {
    if (multi.aborted || multi.hasLostWatch) return undefined;
    multi.hasLostWatch = true;
    return this.#watches.addChanged(key, this.#client.database);
  }

  /**
   * Queues a command after MULTI, and returns its reply. Returns undefined if the command must run immediately. If the
   * reply is an error, the caller must abort the transaction.
   */
  queue(spec: CommandSpec | undefined, name: Uint8Array, args: readonly Uint8Array[]): Reply | undefined {
    const multi = this.#multi;
    if (multi === undefined) return undefined;
    if (spec === undefined) return unknownCommandError(name, args);
    if (spec.family === "proxy" || (spec.family === "transactions" && spec.name !== "unwatch")) return undefined;
    if (!arityFits(spec, args.length)) return wrongArity(spec.name);
    if (NEVER_QUEUED.has(spec.name)) return undefined;
    const error = spec.opcode === 0 ? this.#queueLocal(multi, spec, args) : this.#queueForShard(multi, spec, args);
    return error ?? QUEUED;
  }

  #queueLocal(multi: Multi, spec: CommandSpec, args: readonly Uint8Array[]): Reply | undefined {
    const copiedArgs = args.map((arg) => arg.slice());
    // A queued UNWATCH has no effect, because EXEC checks the watched keys first.
    if (spec.name === "unwatch") return multi.addLocal(copiedArgs, () => OK);
    // Reject an invalid SELECT now. If it failed during EXEC, the commands after it would run on the wrong database.
    const selected = spec.name === "select" ? parseDatabase(copiedArgs[0] as Uint8Array) : undefined;
    const error = subcommandOrArityError(spec, copiedArgs) ?? (typeof selected === "number" ? undefined : selected);
    if (error !== undefined) return error;
    let onAllShards: ShardCommand | Reply | undefined;
    if (spec.family === "search") {
      const shared = this.#shared;
      onAllShards = shared.indexes.refusal(multi.database) ?? queuedSearchCommand(spec, args, this.#client, shared);
      if ("type" in onAllShards) return onAllShards;
    } else if (!this.#client.redirect) onAllShards = commandOnAllShards(spec, args);
    if (onAllShards !== undefined) {
      multi.events ??= new TransactionEvents();
      multi.events.add(spec, args, multi.database, multi.queue.length);
      return this.#queueForAllShards(multi, spec, onAllShards);
    }
    if (typeof selected === "number") {
      multi.database = selected;
      multi.selects = true;
    }
    // Some `noscript` commands change the protocol, which must not happen in the middle of an array reply.
    const named = copiedArgs[0] === undefined ? undefined : findSubcommand(spec, copiedArgs[0]);
    const { flags, repliesAsync } = named ?? spec;
    if (spec.name === "ssubscribe") return multi.addLocal(copiedArgs, () => SSUBSCRIBE_INSIDE);
    if ((flags.includes("noscript") && spec.family !== "pubsub") || repliesAsync === true) return NOT_IN_TRANSACTION;
    const countsAsExpensive = !flags.includes("fast");
    if (countsAsExpensive && multi.expensiveLocalCount >= TRANSACTION_LOCAL_COMMANDS_MAX)
      return TOO_MANY_LOCAL_COMMANDS;
    multi.publishes ||= PUBLISHES.has(spec.name);
    const { localBudget } = multi;
    const { spelling } = this.#client;
    const run = (): Reply => {
      this.#client.isInExec = true;
      const reply = this.#localCommands.execute(spec, copiedArgs, this.#client, spelling);
      this.#client.isInExec = false;
      assert(!(reply instanceof PendingLocalCommand), "a local command in a transaction replies at once");
      if (spec.family === "pubsub" && this.#client.user !== multi.user) this.#closeIfSubscriptionDenied();
      return reply;
    };
    // The cost is decided at EXEC, because the cost of PUBLISH depends on the pattern subscriptions at that time.
    const runInBudget = (): Reply => (isExpensive(named ?? spec, this.#shared.pubsub) ? localBudget.run(run) : run());
    const queueError = multi.addLocal(copiedArgs, runInBudget);
    if (countsAsExpensive && queueError === undefined) multi.expensiveLocalCount += 1;
    return queueError;
  }

  /**
   * A change of ACL rules closes the connections whose subscriptions it forbids. If the rules change while EXEC is in
   * flight, the transaction's subscriptions do not exist yet, so they are checked when they are made.
   */
  #closeIfSubscriptionDenied(): void {
    const { user, subscriber } = this.#client;
    if (user !== undefined && subscriber !== undefined && !allowsSubscriptions(user, subscriber))
      this.#client.revokeAccess();
  }

  #queueForShard(multi: Multi, spec: CommandSpec, args: readonly Uint8Array[], sent = spec): Reply | undefined {
    let invalid: Reply | undefined;
    try {
      invalid = checkArguments(spec, args, LEVEL_NEWEST, this.#shared.node.requestLimits);
    } catch (error) {
      return this.#shared.node.exceptions.contain(error, "arguments", spec.name);
    }
    // As in Redis, invalid arguments fail only this command, at EXEC. The other commands still run.
    if (invalid !== undefined) return this.#queueInvalid(multi, spec, args, invalid);
    const { node, dispatcher } = this.#shared;
    const { redirect, allowStale, user } = this.#client;
    const route = dispatcher.routeUnsplit(spec, args, multi.database, this.#client);
    if (typeof route !== "number" && !(route instanceof CoordinatorRoute)) return route;
    const slot = typeof route === "number" ? route : route.slot;
    const group = node.shardOf(slot);
    if (group === undefined) return SLOT_NOT_SERVED;
    // Redirect a cluster client immediately, so that it does not queue commands on a node that will not run them.
    const moved = redirect && !(allowStale && !isWrite(spec)) ? movedTo(node, slot, group) : undefined;
    if (moved !== undefined) return moved;
    if (route instanceof CoordinatorRoute) multi.needsCoordinator = true;
    multi.addScript(scriptIdOf(spec, args));
    const script = withAclRules(user, spec, args, isReadOnlyFor(this.#client, node), node);
    const keys = declaredKeysOf(spec, args);
    return multi.add(script?.spec ?? spec, script?.args ?? args, { key: keys[0], slot }, keys.length, sent);
  }

  #queueForAllShards(multi: Multi, sent: CommandSpec, command: ShardCommand | Reply): Reply | undefined {
    if ("type" in command) return this.#queueInvalid(multi, sent, [], command);
    const { count } = multi.encoder;
    const error = this.#queueForShard(multi, command.spec, command.args, sent);
    if (multi.encoder.count > count) multi.needsCoordinator = true;
    return error;
  }

  /** Queues a command that will only reply with this error. */
  #queueInvalid(multi: Multi, spec: CommandSpec, args: readonly Uint8Array[], error: Reply): Reply | undefined {
    const key = args[spec.keys.first - 1];
    // The key still decides where the transaction runs. A client that uses SHERD.ONCE picks the session of the first
    // key's shard, and cannot know that this command is invalid.
    if (key !== undefined && multi.location?.key === undefined && !this.#client.redirect) {
      multi.addLocation({ key, slot: withDatabaseNumber(multi.database, slotOfKey(key)) });
      multi.namesDatabases = true;
    }
    return multi.addLocal(args, () => this.#shared.countRejected(spec, error));
  }

  #watch(spec: CommandSpec, args: readonly Uint8Array[]): Reply | InFlightRequest | PendingLocalCommand | undefined {
    if (this.#multi !== undefined) return err("WATCH inside MULTI is not allowed");
    const { node, dispatcher, pause, timer } = this.#shared;
    const client = this.#client;
    const watches = this.#watches;
    const route = dispatcher.routeUnsplit(transactions.watch, args, client.database, client);
    if (typeof route !== "number" && !(route instanceof CoordinatorRoute)) return route;
    const location = { key: args[0] as Uint8Array, slot: typeof route === "number" ? route : route.slot };
    const crossKey = client.redirect ? watches.crossKeyError(location) : undefined;
    const error = crossKey ?? watches.limitError(args.length, node.requestLimits);
    // Wait if an earlier WATCH is still in flight. It may fail, and this WATCH would then no longer conflict with it.
    if (error !== undefined) return watches.isInFlight ? undefined : error;
    if (typeof route === "number") {
      const group = node.shardOf(route);
      return group === undefined ? SLOT_NOT_SERVED : watches.add(client, args, route, group, timer.arrivalUs());
    }
    if (!client.replies.isEmpty || pause.holds(false)) return undefined;
    const asyncReply = watches.addAcrossShards(client, node, args);
    if ("type" in asyncReply) return asyncReply;
    return (
      asyncReply.reply ??
      new PendingLocalCommand(asyncReply, { spec, args, spelling: client.spelling, owner: client }, timer.nowUs())
    );
  }

  /** Whether EXEC has all that it needs from WATCH. If not, the connection is woken when EXEC can be tried again. */
  #areWatchesComplete(): boolean {
    const watches = this.#watches;
    if (watches.isInFlight) return false;
    if (!watches.needsConfirmation) return true;
    // The confirmation must cover the time of the client's reads, so it waits until they have completed.
    if (!this.#client.replies.isEmpty) return false;
    watches.confirmAbsence(this.#shared.node, () => this.#client.wake());
    return !watches.isInFlight;
  }

  #exec(spec: CommandSpec, args: readonly Uint8Array[]): Reply | InFlightRequest | PendingLocalCommand | undefined {
    if (!arityFits(spec, args.length)) {
      this.end();
      return discardedBecauseOf(wrongArity(spec.name));
    }
    const multi = this.#multi;
    if (multi === undefined) return err("EXEC without MULTI");
    const isRound = this.#isRound;
    if (!isRound && !this.#areWatchesComplete()) return undefined;
    // A transaction that needs no shard runs at once. If it publishes, it first waits as PUBLISH itself would.
    if (multi.publishes && !this.needsShard && (!this.#client.replies.isEmpty || this.#shared.pause.holds(true)))
      return undefined;
    const { versions, untilMs, locations } = isRound ? NOTHING_WATCHED : this.#watches;
    const evicted = this.#evicted && !isRound;
    const { needsShard } = this;
    const admission = this.hasExpensiveLocalCommands ? this.#shared.node.admission : undefined;
    this.endAtExec();
    if (evicted) return EVICTED;
    if (multi.aborted) return ABORTED;
    if (multi.user === undefined) return MULTI_WHILE_LOADING;
    // The commands were checked when they were queued, against ACL rules that have changed since.
    if (multi.user !== this.#client.user) return RULES_CHANGED;
    for (const keyLocation of locations) multi.addLocation(keyLocation);
    const { node, dispatcher } = this.#shared;
    if (multi.crossSlotError !== undefined && this.#client.redirect) return multi.crossSlotError;
    if (multi.location === undefined || !needsShard) return this.#execLocally(spec, multi);
    const isCoordinated =
      multi.crossSlotError !== undefined || multi.needsCoordinator || dispatcher.scripts.skipsShard(multi.scriptId);
    const group = isCoordinated ? TO_COORDINATOR : node.shardOf(multi.location.slot);
    if (group === undefined) return SLOT_NOT_SERVED;
    this.#shared.node.meter.add(handlingWorkOf(multi.encoder.bytes));
    // A proxy asks for bounds on a client's transaction only if it can send that again without them.
    const isSplittable = (isRound || multi.isBounded) && multi.queue.length > 1 && limitsRoundReplies(node);
    const argument = multi.encoder.finish(versions, untilMs, multi.namesDatabases, isSplittable);
    if (argument.length > multi.limits.transactionBytesMax) return transactionTooLarge(multi.limits);
    const { spec: shardSpec, location, queue } = multi;
    // Reuse the cost estimate, to avoid a second scan of possibly thousands of commands.
    const commands = shardSpec.commandsIn?.([argument]);
    if (commands !== undefined) commands.costs = multi.costs;
    const arrivedUs = this.#shared.timer.arrivalUs();
    const request = new ExecRequest(
      this.#client,
      shardSpec,
      argument,
      location.slot,
      group,
      arrivedUs,
      queue,
      admission,
    );
    request.isRound = isRound;
    request.combinesShards =
      (isRound || multi.isJoined) && multi.crossSlotError !== undefined && !multi.needsCoordinator;
    if (isRound && !isCoordinated && multi.combinesSlots && this.#shared.pipelineOrderFor(this.#client) !== true)
      node.pathCounts.splittableRounds += 1;
    request.selects = multi.selects;
    if (multi.publishes) request.pubsub = node.pubsub;
    request.events = multi.events;
    if (multi.events !== undefined) this.#shared.commandEvents.onTransactionStart(this.#client, multi.events);
    request.scriptId = multi.scriptId;
    return request;
  }

  #execLocally(spec: CommandSpec, multi: Multi): Reply | PendingLocalCommand {
    const { node, timer } = this.#shared;
    const reply = runLocalAndMerge(multi.queue, []);
    if (!multi.publishes || !node.pubsub.confirms) return reply;
    const asyncReply = new AsyncReply();
    node.pubsub.confirm((isSafe) => asyncReply.complete(isSafe ? reply : NOT_CONFIRMED));
    const command = { spec, args: [], spelling: this.#client.spelling, owner: this.#client };
    return new PendingLocalCommand(asyncReply, command, timer.nowUs());
  }
}
