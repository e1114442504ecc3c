import { type GroupId, LEVEL_NEWEST, type Slot, u32At, withDatabaseNumber } from "../../base/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import {
  type CommandSpec,
  isCrossSlotError,
  isDivisible,
  isWrite,
  keysOf,
  type NodeHandlers,
  needsCoordinator,
  ONE_SHARD,
  type Reply,
  type ShardOf,
  slotOfKey,
  validateCommand,
} from "../../execution/commands/index.ts";
import { NO_PIPELINE, PIPELINE_ID_MAX } from "../../execution/state-machine/index.ts";
import type { NodeApi, Request } from "../../node/index.ts";
import { coordinatorOf } from "../../replication/cluster/index.ts";
import {
  executeOrCoordinate,
  isAtomicFor,
  type KeyScope,
  type KeyspaceClient,
  keyspaceHandlers,
  mayCoordinate,
} from "../keyspace/index.ts";
import { scatterGatherHandlers } from "./scatter-gather.ts";
import { NO_SCRIPT, ScriptRoutes } from "./script-routes.ts";

/**
 * The result of `route` for a command that needs several requests, such as a multi-shard or blocking command. The
 * caller must run it with `Dispatcher.handlers`.
 */
export const USE_HANDLER = "handler";

/** The route of a command whose keys are in several shards. The caller must pass it to `NodeApi.coordinate`. */
export class CoordinatorRoute {
  /** The slot of the first key. */
  readonly slot: Slot;

  constructor(slot: Slot) {
    this.slot = slot;
  }
}

/** A request that need not be ordered with other requests, such as a gRPC call. */
export interface RoutedRequest extends Request {
  /** The route is `CoordinatorRoute`. */
  readonly isCoordinated?: boolean;
  /** The result of `scriptIdOf`. */
  readonly scriptId?: number;
}

/** A request that remembers its estimated cost, so that a write that has to wait is estimated only once. */
export interface CostedRequest extends Request {
  /** The result of `NodeApi.costOf`. It starts at 0, and stays 0 for reads and cheap writes. */
  cost: number;
}

/** Scripts and SORT may use any key, and so may the internal commands on the whole keyspace. */
const mayUseAnyKey = ({ hasUndeclaredKeys, derivedKeysIn, family }: CommandSpec): boolean =>
  hasUndeclaredKeys === true || derivedKeysIn !== undefined || family === "internal";

/**
 * Validates and routes parsed commands, for both RESP and gRPC. A command goes to one shard, to a handler that sends
 * several requests, or to the coordinator, which is the node that runs cross-shard requests.
 */
export class Dispatcher {
  /** Handlers by command name, for multi-shard commands, blocking commands and commands on the whole keyspace. */
  readonly handlers: NodeHandlers<KeyspaceClient>;
  readonly scripts: ScriptRoutes = new ScriptRoutes();
  readonly #node: NodeApi;
  readonly #shardOf: ShardOf;
  readonly #randomBytes: (count: number) => Uint8Array;
  #lastPipelineId: number = NO_PIPELINE;

  /** `uptimeMs` is a monotonic clock. */
  constructor(node: NodeApi, uptimeMs: () => number, randomBytes: (count: number) => Uint8Array) {
    this.#node = node;
    this.#randomBytes = randomBytes;
    this.#shardOf = (slot) => node.shardOf(slot);
    this.handlers = { ...scatterGatherHandlers(node), ...keyspaceHandlers(node, uptimeMs, randomBytes) };
  }

  /**
   * Returns the function that maps a slot to its shard, with which a client's commands are validated. Returns undefined
   * for a client that follows redirects, because Redis Cluster requires the keys of a command to share one slot.
   */
  shardLookupFor({ redirect }: KeyScope): ShardOf | undefined {
    return redirect ? undefined : this.#shardOf;
  }

  /** Whether the client's commands may use the keys of several shards. */
  mayCoordinate(client: KeyScope): boolean {
    return mayCoordinate(client, this.#node);
  }

  /**
   * Validates a command that runs on shards rather than on the receiving node, and returns the slot to send it to,
   * `CoordinatorRoute`, `USE_HANDLER`, or an error reply. Unless `mayBlock` is set, a blocking command is sent once and
   * replies immediately.
   */
  route(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    client: KeyspaceClient,
    mayBlock: boolean,
  ): Slot | CoordinatorRoute | typeof USE_HANDLER | Reply {
    const database = client.database ?? 0;
    const slot = this.#validate(spec, args, database, this.shardLookupFor(client));
    if (typeof slot === "number") return mayBlock && spec.blocks?.(args) !== undefined ? USE_HANDLER : slot;
    if (client.redirect || !isCrossSlotError(slot)) return slot;
    // MGET and similar reads always go to their handler, which can be atomic and is faster than the coordinator.
    if (isDivisible(spec) && !(isWrite(spec) && isAtomicFor(client, this.#node))) return USE_HANDLER;
    const route = this.#routeToCoordinator(spec, args, database, client, slot);
    return route instanceof CoordinatorRoute && mayBlock && spec.blocks?.(args) !== undefined ? USE_HANDLER : route;
  }

  /** Like `route`, for a command that must be a single request, because it is part of a transaction or a session. */
  routeUnsplit(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    database: number,
    client: KeyScope,
  ): Slot | CoordinatorRoute | Reply {
    const slot = this.#validate(spec, args, database, this.shardLookupFor(client));
    if (typeof slot === "number" || !isCrossSlotError(slot)) return slot;
    return this.#routeToCoordinator(spec, args, database, client, slot);
  }

  #routeToCoordinator(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    database: number,
    client: KeyScope,
    crossSlotError: Reply,
  ): CoordinatorRoute | Reply {
    if (!this.mayCoordinate(client)) return crossSlotError;
    const slot = this.#validate(spec, args, database, ONE_SHARD);
    return typeof slot === "number" ? new CoordinatorRoute(slot) : slot;
  }

  #validate(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    database: number,
    shardOf: ShardOf | undefined,
  ): Slot | Reply {
    const slot = validateCommand(spec, args, shardOf, LEVEL_NEWEST, this.#node.requestLimits);
    return typeof slot === "number" && database !== 0 ? withDatabaseNumber(database, slot) : slot;
  }

  /** Whether a script may use keys outside the shard that it is sent to, judging by its recent runs. */
  mayLeaveShard(scriptId: number): boolean {
    const { map } = this.#node;
    return map.shards.length > 1 && coordinatorOf(map) !== undefined && !this.scripts.staysInShard(scriptId);
  }

  /** Returns the shards whose keys the coordinator may access for a request. */
  shardsUsedBy({ spec, args }: Request): Iterable<GroupId> {
    for (const command of spec.commandsIn?.(args) ?? [{ spec }]) {
      if (mayUseAnyKey(command.spec)) return this.#node.map.shards.map(({ group }) => group);
    }
    return new Set(keysOf(spec, args).flatMap((key) => this.#node.shardOf(slotOfKey(key)) ?? []));
  }

  /**
   * Returns a new value for `Request.pipelineId`. Each node counts up from a random start, so two nodes rarely use the
   * same id. If they do, a write may go to the coordinator needlessly.
   */
  nextPipelineId(): number {
    if (this.#lastPipelineId === NO_PIPELINE) this.#lastPipelineId = u32At(this.#randomBytes(4), 0);
    this.#lastPipelineId = (this.#lastPipelineId % PIPELINE_ID_MAX) + 1;
    return this.#lastPipelineId;
  }

  /**
   * Asks admission control whether a write may start. If so, the caller must execute the write, and call `release` when
   * it completes. If not, `waiter.runTimeSlice` is called when the caller should ask again.
   */
  admitWrite(request: CostedRequest, waiter: ScheduledWork): boolean {
    if (request.cost === 0) request.cost = this.#node.costOf(request);
    return request.cost === 0 || this.#node.admission.beginWrite(waiter, request.cost);
  }

  /** Tells admission control that a request has completed. */
  release({ cost }: CostedRequest): void {
    if (cost > 0) this.#node.admission.endWrite(cost);
  }

  /**
   * Runs a request on its shard or on the coordinator. Unlike a connection, this method keeps no order among requests.
   */
  execute(request: RoutedRequest): void {
    const { isCoordinated = false, scriptId = NO_SCRIPT } = request;
    const node = this.#node;
    if (isCoordinated || this.scripts.skipsShard(scriptId)) return node.coordinate(request);
    if (scriptId === NO_SCRIPT) return executeOrCoordinate(node, request);
    executeOrCoordinate(node, request, (reply) => {
      if (needsCoordinator(reply)) this.scripts.escalated(scriptId);
      else this.scripts.ranOnShard(scriptId, reply);
    });
  }

  /**
   * Executes a write as soon as admission control allows it, for callers that keep no queue of their own. Writes with
   * the same `client` count as one client for fair queuing.
   */
  executeWhenAdmitted(write: RoutedRequest, client: string): void {
    const complete = (reply: Reply): void => {
      this.release(request);
      write.complete(reply);
    };
    const request: CostedRequest & RoutedRequest = { ...write, cost: 0, complete };
    const waiter: ScheduledWork = {
      client,
      runTimeSlice: () => {
        if (this.admitWrite(request, waiter)) this.execute(request);
        return true;
      },
    };
    waiter.runTimeSlice(Number.POSITIVE_INFINITY);
  }
}
