import {
  crc32,
  type GroupId,
  LEVEL_NEWEST,
  latin1Bytes,
  type Slot,
  u32At,
  withDatabaseNumber,
} from "../../base/index.ts";
import type { AdmittedWrite, ScheduledWork } from "../../execution/admission/index.ts";
import {
  type CommandSpec,
  isCrossSlotError,
  isDivisible,
  isWrite,
  keysOf,
  type NodeHandlers,
  needsCoordinator,
  noEffectError,
  ONE_SHARD,
  type Reply,
  type ShardOf,
  slotOfKey,
  validateCommand,
} from "../../execution/commands/index.ts";
import { NO_PIPELINE, PIPELINE_ID_MAX } from "../../execution/state-machine/index.ts";
import type { NodeApi, Request } from "../../node/index.ts";
import {
  BlockedClients,
  executeOrCoordinate,
  isAtomicFor,
  type KeyspaceClient,
  keyspaceHandlers,
} from "../keyspace/index.ts";
import { isAtomicRead, scatterGatherHandlers } from "./scatter-gather.ts";
import { NOT_A_SCRIPT, ScriptRoutes } from "./scripts/index.ts";

/** The reply to a write that cannot wait while writes are slowed, because its caller has a deadline. */
export const WRITES_SLOWED: Reply = noEffectError(
  "TRYAGAIN",
  "Writes are slowed so that a replica can catch up. This one had no effect",
);

/**
 * The route of a command that needs several requests, such as BLPOP, or an MGET over several shards. The caller must
 * run it as a local command, with its handler from `Dispatcher.handlers`.
 */
export const USE_HANDLER = "handler";

/** The route of a command that the coordinator must run. The caller must pass the command to `NodeApi.coordinate`. */
export class CoordinatorRoute {
  /** The slot of the first key. */
  readonly slot: Slot;

  constructor(slot: Slot) {
    this.slot = slot;
  }
}

/** A request that need not be ordered with other requests, such as a gRPC call. */
export interface RoutedRequest extends Request {
  /** `Dispatcher.route` has returned a `CoordinatorRoute`, so the request goes straight to the coordinator. */
  readonly isCoordinated?: boolean;
  /** If the request runs a script, a hash that identifies the script (see `scriptIdOf`). */
  readonly scriptId?: number;
}

/** A request that stores its cost for admission control, so that a write that has to wait is estimated only once. */
export interface CostedRequest extends Request {
  /**
   * An estimate of the bytes that a replica must load or copy to apply the write (`NodeApi.costOf`). It starts at 0,
   * and stays 0 for reads and for cheap writes such as HSET or a plain SET.
   */
  cost: number;
  /** The write has passed `NodeApi.slowdown`, and `cost` is set. It starts as false. */
  isCosted: boolean;
  /** Set while the write counts toward its shard's budget. */
  admitted: AdmittedWrite | undefined;
  readonly scriptId?: number | undefined;
}

/** Writes of one kind are likely to take about equally long. */
const kindOf = ({ spec, scriptId = NOT_A_SCRIPT }: CostedRequest): number =>
  scriptId === NOT_A_SCRIPT ? spec.opcode : scriptId;

/**
 * Whether a command may use keys that its arguments do not name. Three kinds of commands do:
 * - scripts (`hasUndeclaredKeys`)
 * - SORT, which derives keys from its patterns (`derivedKeysIn`)
 * - internal commands, such as the one with which a node runs KEYS
 */
export const mayUseAnyKey = ({ hasUndeclaredKeys, derivedKeysIn, family }: CommandSpec): boolean =>
  hasUndeclaredKeys === true || derivedKeysIn !== undefined || family === "internal";

/**
 * Validates and routes parsed commands, for both RESP and gRPC. A command goes to one shard, to a handler that sends
 * several requests, or to the coordinator, which is the node that runs cross-shard requests.
 */
export class Dispatcher {
  /** Handlers by command name, for multi-shard commands, blocking commands and commands on the whole keyspace. */
  readonly handlers: NodeHandlers<KeyspaceClient>;
  readonly blockedClients: BlockedClients;
  /** Predicts from a script's recent runs whether it should go to its shard, or straight to the coordinator. */
  readonly scripts: ScriptRoutes = new ScriptRoutes();
  readonly #node: NodeApi;
  readonly #shardOf: ShardOf;
  readonly #randomBytes: (count: number) => Uint8Array;
  #pipelineIdStep = 1;
  #lastPipelineId: number = NO_PIPELINE;

  /** `uptimeMs` is a monotonic clock. */
  constructor(node: NodeApi, uptimeMs: () => number, randomBytes: (count: number) => Uint8Array) {
    this.#node = node;
    this.#randomBytes = randomBytes;
    this.#shardOf = (slot) => node.shardOf(slot);
    this.blockedClients = new BlockedClients(node, randomBytes);
    this.handlers = {
      ...scatterGatherHandlers(node),
      ...keyspaceHandlers(node, uptimeMs, randomBytes, this.blockedClients),
    };
  }

  /**
   * Returns the function that maps a slot to its shard. Validation uses it to accept keys of different slots in the
   * same shard. Returns undefined for a cluster client (`redirect`), whose keys must share a slot, as in Redis Cluster.
   */
  shardLookupFor({ redirect }: Pick<KeyspaceClient, "redirect">): ShardOf | undefined {
    return redirect ? undefined : this.#shardOf;
  }

  /**
   * Validates a command on keys, and returns one of these:
   * - the slot to send it to, if one shard has all its keys. The slot carries the database number in its upper bits.
   * - a `CoordinatorRoute`
   * - `USE_HANDLER`
   * - an error reply
   *
   * A blocking command such as BLPOP gets `USE_HANDLER`, because its handler does the waiting. If `mayBlock` is false,
   * the command is routed like any other instead, and replies without waiting.
   */
  route(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    client: KeyspaceClient,
    mayBlock: boolean,
  ): Slot | CoordinatorRoute | typeof USE_HANDLER | Reply {
    const database = client.database ?? 0;
    const slotOrError = this.#validate(spec, args, database, this.shardLookupFor(client));
    if (typeof slotOrError === "number")
      return mayBlock && spec.blocks?.(args) !== undefined ? USE_HANDLER : slotOrError;
    if (client.redirect || !isCrossSlotError(slotOrError)) return slotOrError;
    // The keys are in several shards. A divisible command, such as MGET or MSET, is split by shard in its handler.
    // If the setting `atomic-multi-key-commands` is on, a divisible write goes to the coordinator instead. A read is
    // split even then, because that is faster. To make the read atomic, the shards confirm in a second round that its
    // keys have not changed (`atomic-read.ts`).
    if (isDivisible(spec) && !(isWrite(spec) && isAtomicFor(client, this.#node))) return USE_HANDLER;
    const route = this.#routeToCoordinator(spec, args, database);
    return route instanceof CoordinatorRoute && mayBlock && spec.blocks?.(args) !== undefined ? USE_HANDLER : route;
  }

  /**
   * Call this if `route` has returned `USE_HANDLER`. If the command is an atomic read, which the caller can run as an
   * `AtomicRead`, returns its slot or an error. Otherwise returns undefined.
   */
  routeAtomicRead(spec: CommandSpec, args: readonly Uint8Array[], client: KeyspaceClient): Slot | Reply | undefined {
    if (!isDivisible(spec) || !isAtomicRead(spec, client, this.#node)) return undefined;
    return this.#validate(spec, args, client.database ?? 0, ONE_SHARD);
  }

  /** Like `route`, for a command that must be a single request, because it is part of a transaction or a session. */
  routeUnsplit(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    database: number,
    client: Pick<KeyspaceClient, "redirect">,
  ): Slot | CoordinatorRoute | Reply {
    const slotOrError = this.#validate(spec, args, database, this.shardLookupFor(client));
    if (typeof slotOrError === "number" || client.redirect || !isCrossSlotError(slotOrError)) return slotOrError;
    return this.#routeToCoordinator(spec, args, database);
  }

  /** Routes a command whose keys are in several shards. It is validated again, as if all keys were in one shard. */
  #routeToCoordinator(spec: CommandSpec, args: readonly Uint8Array[], database: number): CoordinatorRoute | Reply {
    const slotOrError = this.#validate(spec, args, database, ONE_SHARD);
    return typeof slotOrError === "number" ? new CoordinatorRoute(slotOrError) : slotOrError;
  }

  #validate(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    database: number,
    shardOf: ShardOf | undefined,
  ): Slot | Reply {
    try {
      const slotOrError = validateCommand(spec, args, shardOf, LEVEL_NEWEST, this.#node.requestLimits);
      if (typeof slotOrError !== "number") return slotOrError;
      // Later steps call these pure functions where an exception would end the node, so they are tried here first.
      spec.blocks?.(args);
      spec.cost.growth?.(args);
      return database === 0 ? slotOrError : withDatabaseNumber(database, slotOrError);
    } catch (error) {
      return this.#node.exceptions.contain(error, "arguments", spec.name);
    }
  }

  /** Whether a script may use keys outside the shard that it is sent to, judging by the script's recent runs. */
  mayLeaveShard(scriptId: number): boolean {
    return this.#node.map.shards.length > 1 && !this.scripts.staysInShard(scriptId);
  }

  /** Returns the shards whose keys the coordinator may access for a request. */
  shardsUsedBy({ spec, args }: Request): Iterable<GroupId> {
    for (const command of spec.commandsIn?.(args) ?? [{ spec }]) {
      if (mayUseAnyKey(command.spec)) return this.#node.map.shards.map(({ group }) => group);
    }
    return new Set(keysOf(spec, args).flatMap((key) => this.#node.shardOf(slotOfKey(key)) ?? []));
  }

  /**
   * Returns a new pipeline id. A connection marks its writes with this id. A shard that escalates one write
   * then escalates the later writes with the same id too, so that they cannot overtake it.
   *
   * If two nodes use the same id, a shard may escalate a write needlessly. Each node therefore counts from a random start,
   * with an odd step of its own. With equal steps, a node that had met one escalated id would meet the next ones too.
   */
  nextPipelineId(): number {
    if (this.#lastPipelineId === NO_PIPELINE) {
      this.#lastPipelineId = u32At(this.#randomBytes(4), 0);
      this.#pipelineIdStep = crc32(latin1Bytes(this.#node.id)) | 1;
    }
    do this.#lastPipelineId = (this.#lastPipelineId + this.#pipelineIdStep) & PIPELINE_ID_MAX;
    while (this.#lastPipelineId === NO_PIPELINE);
    return this.#lastPipelineId;
  }

  /**
   * Asks admission control whether a write may start. If the result is true, the caller must execute the write, and call
   * `release` when it completes. If it is false, admission control later calls `waiter.runTimeSlice`, and the caller
   * then asks again. `group` is undefined for a write that needs no shard's budget. `clientInFlight` counts the commands
   * that the client has in flight.
   */
  admitWrite(
    request: CostedRequest,
    waiter: ScheduledWork,
    group: GroupId | undefined,
    clientInFlight: number,
  ): boolean {
    const node = this.#node;
    if (!request.isCosted) {
      if (!node.slowdown.admits(waiter, request.spec, request.args, request.slot)) return false;
      request.cost = node.costOf(request);
      request.isCosted = true;
    }
    if (request.cost === 0) return group === undefined || this.admitToLog(request, waiter, group, clientInFlight);
    // An expensive write has a limit of its own. If it needed both at once, it might never get them.
    if (!node.admission.beginWrite(waiter, request.cost)) return false;
    if (group !== undefined) this.countInBudget(request, group);
    return true;
  }

  /** Counts a logged request that must not wait for the shard's budget. */
  countInBudget(request: CostedRequest, group: GroupId): void {
    request.admitted = this.#node.writeBudgets.of(group).count(kindOf(request));
  }

  /** The last step of `admitWrite`, and the only one for a logged read. */
  admitToLog(request: CostedRequest, waiter: ScheduledWork, group: GroupId, clientInFlight: number): boolean {
    request.admitted = this.#node.writeBudgets.of(group).admit(kindOf(request), waiter, clientInFlight);
    return request.admitted !== undefined;
  }

  /** Tells admission control that a request has completed. */
  release({ cost }: CostedRequest): void {
    if (cost > 0) this.#node.admission.endWrite(cost);
  }

  /**
   * Runs a request on its shard or on the coordinator, without ordering it with other requests. Redis connections need
   * an order, and use `RequestSender` instead.
   */
  execute(request: RoutedRequest): void {
    const { isCoordinated = false, scriptId = NOT_A_SCRIPT } = request;
    const node = this.#node;
    if (isCoordinated || this.scripts.skipsShard(scriptId)) return node.coordinate(request);
    if (scriptId === NOT_A_SCRIPT) return executeOrCoordinate(node, request);
    executeOrCoordinate(node, request, (reply) => {
      if (needsCoordinator(reply)) this.scripts.escalated(scriptId, reply);
      else this.scripts.ranOnShard(scriptId, reply);
    });
  }

  /**
   * Executes a write as soon as admission control allows it, for callers that keep no queue of their own. Admission
   * control shares the node's time fairly among clients, and `client` says whose share the write uses. A write
   * that `hasDeadline` is refused instead of waiting for a lagging replica.
   */
  executeWhenAdmitted(write: RoutedRequest, client: string, hasDeadline = true): void {
    const complete = (reply: Reply): void => {
      request.admitted?.end();
      this.release(request);
      write.complete(reply);
    };
    const request: CostedRequest & RoutedRequest = {
      ...write,
      cost: 0,
      isCosted: false,
      admitted: undefined,
      complete,
    };
    const waiter: ScheduledWork = {
      client,
      runTimeSlice: () => {
        const group = write.isCoordinated === true ? undefined : this.#node.shardOf(write.slot);
        if (this.admitWrite(request, waiter, group, 0)) this.execute(request);
        return true;
      },
    };
    if (hasDeadline && this.#node.slowdown.refuses(waiter, write.spec, write.args, write.slot))
      return write.complete(WRITES_SLOWED);
    waiter.runTimeSlice(Number.POSITIVE_INFINITY);
  }
}
