import { coverageProbe, type GroupId, isLargeRequest } from "../../base/index.ts";
import { mayBeLogged, mayBeLong } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { coordinatorOf } from "../../replication/cluster/index.ts";
import { type Dispatcher, NOT_A_SCRIPT } from "../dispatch/index.ts";
import { ReadWriteMix } from "./read-write-mix.ts";
import { type InFlightRequest, type ShardOrder, spansShards, TO_COORDINATOR } from "./requests/index.ts";

/**
 * A cross-shard batch takes about as long as this many requests that are sent one after the other. A pipeline is *deep*
 * once it has had to wait that often, and for as long as it keeps that many requests in flight.
 */
const BATCH_ROUND_TRIPS = 4;
/** A write or a change of shards counts as recent for this many requests. */
const RECENT_REQUESTS = 16;
/** The share of a connection's requests that change shards is a moving average over about this many requests. */
const AVERAGED_REQUESTS = 256;
/** Logging all reads of a mixed pipeline costs a tenth more CPU time with 5 shards, and saves a third with 24. */
const MANY_SHARDS = 12;

/** A search never joins others, so sending the requests around it to the coordinator would save no wait. */
const isSearch = ({ spec }: InFlightRequest): boolean => spec.family === "search";

type NodeView = Pick<NodeApi, "map" | "leaderOf" | "isUp" | "largeRequests" | "isCoordinatorSaturated" | "pathCounts">;

/**
 * Lets a connection's request take the path of earlier ones, so that it need not wait for them (docs/inside/reads.md):
 * - A read behind a write to its shard is logged, and so are all reads if they often conflict with writes.
 * - A request behind a cross-shard request joins it at the coordinator.
 * - A deep pipeline that keeps changing shards goes to the coordinator, unless it is ordered by slot.
 *
 * While the coordinator is saturated, a connection that rarely changes shards waits instead of joining.
 *
 * A request that has only joined others makes no later request do the same, so the connection returns to the ordinary
 * paths. This class only chooses. `ShardOrder` keeps the order, whatever the choice.
 */
export class PathChooser {
  readonly #order: ShardOrder;
  readonly #node: NodeView;
  readonly #scripts: Dispatcher["scripts"];
  readonly #mix: ReadWriteMix = new ReadWriteMix();
  #isDeep = false;
  /** The number of requests that have waited for other shards since the connection last ran out of input. */
  #waits = 0;
  /** The next request has been counted in `#waits`. */
  #isWaiting = false;
  /** The number of requests in a row that have found few others in flight. */
  #shallowRequests = 0;
  /** The numbers of requests since the last write and since the last change of shards, up to RECENT_REQUESTS. */
  #sinceWrite: number = RECENT_REQUESTS;
  #sinceChange: number = RECENT_REQUESTS;
  /** Where the previous request would have gone by itself. The first request changes no shards. */
  #lastGroup: GroupId | undefined;
  #changeShare = 0;
  /** The next request would have joined others, but the coordinator is saturated. */
  #sparesCoordinator = false;
  /** The next request has been counted as a stall. */
  #hasStalled = false;
  #followsSearch = false;

  constructor(order: ShardOrder, node: NodeView, scripts: Dispatcher["scripts"]) {
    this.#order = order;
    this.#node = node;
    this.#scripts = scripts;
  }

  /** Sets the path of a held request. The caller must then call `onStarted`, `onHeld` or `onNotAdmitted`. */
  choose(request: InFlightRequest, isOrdered: boolean): void {
    const order = this.#order;
    const isDeep = this.#isDeep && request.slots === undefined && this.#changesShards(request.group, isOrdered);
    const mayJoin =
      request.group !== TO_COORDINATOR && (isDeep || order.followsCrossShardRequest(request)) && this.#mayJoin(request);
    // A connection that had to wait every few requests would be slower than even a saturated coordinator.
    this.#sparesCoordinator = mayJoin && this.#node.isCoordinatorSaturated && this.#changeShare < 1 / RECENT_REQUESTS;
    if (mayJoin && !this.#sparesCoordinator) {
      request.group = TO_COORDINATOR;
      request.hasJoined = true;
    }
    if (request.isWrite) return;
    // In a deep pipeline, a write is likely to follow. It would have to wait for a read that is not logged.
    const isAmongWrites = isDeep && request.group === TO_COORDINATOR && this.#sinceWrite < RECENT_REQUESTS;
    const isMixed = this.#mix.logsReads && !spansShards(request.group);
    if ((isAmongWrites || isMixed || order.hasWritesTo(request.group)) && this.#mayLog(request))
      request.isLogged = true;
  }

  onStarted(request: InFlightRequest, isOrdered: boolean): void {
    const group = request.ownGroup;
    this.#hasStalled = false;
    this.#isWaiting = false;
    this.#followsSearch = isSearch(request);
    if (this.#followsSearch) return;
    if (request.hasJoined && !isOrdered && request.slots === undefined) this.#node.pathCounts.joinedByDefault += 1;
    if (isOrdered && request.group === TO_COORDINATOR) this.#countOrdered(request);
    if (request.hasJoined) coverageProbe("connection: request joins others at the coordinator");
    if (request.isLogged && !request.isWrite) coverageProbe("connection: read logged");
    this.#sinceChange = this.#isChange(group, isOrdered) ? 0 : Math.min(this.#sinceChange + 1, RECENT_REQUESTS);
    this.#sinceWrite = request.isWrite ? 0 : Math.min(this.#sinceWrite + 1, RECENT_REQUESTS);
    const isChange = this.#sinceChange === 0 || group === TO_COORDINATOR;
    this.#changeShare += ((isChange ? 1 : 0) - this.#changeShare) / AVERAGED_REQUESTS;
    // The average would otherwise decay to a subnormal number, with which arithmetic is slow.
    if (this.#changeShare < Number.EPSILON) this.#changeShare = 0;
    this.#mix.onStarted(request.isWrite, this.#order.isIdle);
    this.#lastGroup = group;
    if (!this.#isDeep) return;
    this.#shallowRequests = this.#order.inFlight < BATCH_ROUND_TRIPS ? this.#shallowRequests + 1 : 0;
    if (this.#shallowRequests > BATCH_ROUND_TRIPS) this.#isDeep = false;
  }

  /** Undoes the choice, because the request must wait for admission control. Another path would not help it. */
  onNotAdmitted(request: InFlightRequest): void {
    request.group = request.ownGroup;
    request.hasJoined = false;
    request.isLogged = request.isWrite;
  }

  /** Undoes the choice, because the request must wait for earlier ones. */
  onHeld(request: InFlightRequest, isOrdered: boolean): void {
    if (!this.#hasStalled) this.#countStall(request, isOrdered);
    this.onNotAdmitted(request);
    if (this.#followsSearch || isSearch(request)) return;
    if (this.#isWaiting || !this.#changesShards(request.group, isOrdered)) return;
    this.#isWaiting = true;
    this.#waits += 1;
    if (this.#waits < BATCH_ROUND_TRIPS) return;
    coverageProbe("connection: deep pipeline");
    this.#isDeep = true;
    this.#shallowRequests = 0;
  }

  /** Every command that the client has sent so far has started. */
  onInputDrained(): void {
    this.#waits = 0;
  }

  #countOrdered({ hasJoined, spansShardsForOrder, owner, commandCount }: InFlightRequest): void {
    if (!hasJoined && !spansShardsForOrder) return;
    this.#node.pathCounts.order[owner.proxyToken === undefined ? "directCommands" : "proxiedCommands"] += commandCount;
  }

  #countStall(request: InFlightRequest, isOrdered: boolean): void {
    const reason = this.#order.reasonToWait(request, isOrdered);
    if (reason === undefined) return;
    this.#hasStalled = true;
    this.#node.pathCounts.stalls[this.#sparesCoordinator && reason !== "read_write" ? "saturated" : reason] += 1;
    if (reason === "ordered" && request.redirect) this.#node.pathCounts.order.clusterStalls += 1;
    // A cluster client's connection uses only the few shards that this node leads.
    const hasManyShards = !request.redirect && this.#node.map.shards.length >= MANY_SHARDS;
    if (reason === "read_write" && hasManyShards) this.#mix.onStalled();
  }

  #changesShards(group: GroupId, isOrdered: boolean): boolean {
    return this.#sinceChange < RECENT_REQUESTS || this.#isChange(group, isOrdered);
  }

  /** Whether the request would wait for other shards. Among reads alone, that is faster than a batch unless ordered. */
  #isChange(group: GroupId, isOrdered: boolean): boolean {
    if (isOrdered && group !== (this.#lastGroup ?? group)) return true;
    return spansShards(group) && this.#sinceWrite < RECENT_REQUESTS;
  }

  #mayJoin(request: InFlightRequest): boolean {
    if (request.redirect || this.#order.hasUnorderedWrites) return false;
    if (request.isWrite ? request.isUnorderedWrite : !this.#isCheapRead(request)) return false;
    const node = this.#node;
    // A request whose shard is available must not fail because the coordinator is not.
    const coordinator = coordinatorOf(node.map);
    const leader = coordinator === undefined ? undefined : node.leaderOf(coordinator)?.node;
    return leader !== undefined && node.isUp(leader) && this.#isLikelyShort(request);
  }

  /**
   * The coordinator has lower limits than a shard, and a long request there holds up all cross-shard requests. A request
   * that joins others has the limits of a logged read there, so only a write that has exceeded them before is doubtful.
   */
  #isLikelyShort(request: InFlightRequest): boolean {
    const { spec, args, scriptId, isWrite } = request;
    if (scriptId !== NOT_A_SCRIPT && !this.#scripts.isFrequent(scriptId)) return false;
    if (isLargeRequest(args, this.#node.largeRequests)) return false;
    return !isWrite || !this.#order.wasOverLimits(request) || !mayBeLong(spec, args);
  }

  #mayLog(request: InFlightRequest): boolean {
    if (this.#order.hasUnorderedWrites) return false;
    // A logged read would see the expired keys that a standby keeps for its follower's writes.
    return this.#node.map.standby === undefined && this.#isCheapRead(request);
  }

  /** A read after READONLY is meant for the local replica. */
  #isCheapRead(request: InFlightRequest): boolean {
    const { spec, args, allowStale } = request;
    if (allowStale || request.isProxyRound || !this.#order.expectsCheapRead(request)) return false;
    return spec.duration === "lookup" || mayBeLogged(spec, args);
  }
}
