import type { GroupId } from "../../../base/index.ts";
import { LOGGED_READ_REPLY_BYTES_MAX, type Reply, replyBytes } from "../../../execution/commands/index.ts";
import type { StallReason } from "../../../node/index.ts";
import { type InFlightRequest, SEVERAL_SHARDS, spansShards, TO_COORDINATOR } from "./in-flight-request.ts";
import { LOGGED_REPLY_BYTES_MAX, ReadCosts, SMALL_REPLY_BYTES } from "./read-costs.ts";
import { ReadWindow } from "./read-window.ts";
import { SlotOrder } from "./slot-order.ts";

/** The index of a group in the arrays of counts. */
const indexOf = (group: GroupId): number => group - SEVERAL_SHARDS;

const excludesAllShards = ({ group, slots }: InFlightRequest): boolean => spansShards(group) && slots === undefined;

/**
 * Decides when a client's request may be sent, so that its requests to one shard take effect in order. The class counts
 * the requests in flight to each shard. Several logged requests (writes and logged reads) or several other reads may be
 * in flight to a shard, but never both kinds, because they could overtake each other.
 *
 * Requests to different shards normally run concurrently, with these exceptions:
 * - A request to the coordinator may use any key. It waits for the requests to all shards, and they wait for it. The
 *   same holds for an atomic read of several shards. With `ordered-pipelines slot`, `SlotOrder` replaces this rule.
 * - A barrier is a request that may turn out to need other shards, such as a script. While a barrier is in flight, no
 *   request is sent to another shard.
 */
export class ShardOrder {
  /** The numbers of requests in flight to each group: of unlogged reads, of logged requests, and of writes alone. */
  readonly #reads: number[] = [];
  readonly #logged: number[] = [];
  readonly #writes: number[] = [];
  #total = 0;
  /** The requests in flight that went to the coordinator because they need it. */
  #crossShard = 0;
  /** The logged reads in flight, and the requests that have joined others at the coordinator. */
  #diverted = 0;
  #unorderedWrites = 0;
  /** The number of barriers in flight, and their shard. Requests that span shards count, unless ordered by slot. */
  #barriers = 0;
  #barrierGroup: GroupId = TO_COORDINATOR;
  /** The barriers that span shards. `#barrierGroup` forgets them when a script returns from among them to its shard. */
  #excludingAll = 0;
  /**
   * The shard of a read that is a barrier and has its reply, while other reads of that shard are in flight. One of them
   * may cause it to be repeated, so the barrier stays.
   */
  #answeredBarrierGroup: GroupId | undefined;
  readonly #readWindow: ReadWindow = new ReadWindow();
  /** Undefined until a read has been costly. */
  #readCosts: ReadCosts | undefined;
  /** The sum of `expectedReplyBytes` over the requests in flight. */
  #expectedReplyBytes = 0;
  /** Undefined until the first request that is ordered by slot. */
  #slots: SlotOrder | undefined;
  /** Whether the requests in flight are ordered by slot. */
  #isBySlot = false;

  get isIdle(): boolean {
    return this.#total === 0;
  }

  get inFlight(): number {
    return this.#total;
  }

  get hasCrossShardRequests(): boolean {
    return this.#crossShard > 0;
  }

  /** See `InFlightRequest.isUnorderedWrite`. */
  get hasUnorderedWrites(): boolean {
    return this.#unorderedWrites > 0;
  }

  /** Whether the latest replies, and the latest uses of this command, were within the limits of a logged read. */
  expectsCheapRead(request: InFlightRequest): boolean {
    return this.#readWindow.estimatedReplyBytes <= LOGGED_READ_REPLY_BYTES_MAX && !this.wasOverLimits(request);
  }

  wasOverLimits(request: InFlightRequest): boolean {
    return this.#readCosts?.isOverLimits(request) === true;
  }

  /** Records that a read or a joined write has exceeded the limits of a logged read. */
  onCostlyRead(request: InFlightRequest): void {
    this.#readCosts ??= new ReadCosts();
    this.#readCosts.onOverLimits(request);
  }

  hasWritesTo(group: GroupId): boolean {
    return (this.#writes[indexOf(group)] ?? 0) > 0;
  }

  /** Call this before each attempt to start a held request, because its shard or the setting may have changed. */
  prepare(request: InFlightRequest, isBySlot: boolean): void {
    request.ownGroup = request.group;
    if (isBySlot) {
      this.#slots ??= new SlotOrder();
      request.slots ??= this.#slots.slotsOf(request);
    } else request.slots = undefined;
  }

  /** Whether the request must take effect after a request in flight that needs the coordinator. */
  followsCrossShardRequest(request: InFlightRequest): boolean {
    return this.#crossShard > 0 && (this.#slotOrderOf(request)?.sharesSlotWithCrossShardRequest(request) ?? true);
  }

  /** `isOrdered` is `ordered-pipelines yes`, with which every request waits for those to other shards. */
  mayStart(request: InFlightRequest, isOrdered: boolean): boolean {
    return this.reasonToWait(request, isOrdered) === undefined;
  }

  reasonToWait(request: InFlightRequest, isOrdered: boolean): StallReason | undefined {
    const { group, isWrite, isLogged } = request;
    if (this.changesMode(request)) return "other";
    if (this.#slotOrderOf(request)?.conflicts(request) === true) return "slot";
    const reads = this.#reads[indexOf(group)] ?? 0;
    const logged = this.#logged[indexOf(group)] ?? 0;
    const hasRequestsElsewhere = this.#total > reads + logged;
    if (hasRequestsElsewhere) {
      if (isOrdered) return "ordered";
      if (excludesAllShards(request)) return "cross_shard";
      if (this.#excludingAll > 0 && !spansShards(group)) return "cross_shard";
      if (this.#barriers > 0 && group !== this.#barrierGroup)
        return spansShards(this.#barrierGroup) ? "cross_shard" : "script";
      if (group !== (this.#answeredBarrierGroup ?? group)) return "script";
    }
    if (this.#diverted > 0 && request.isUnorderedWrite) return "other";
    if ((isLogged ? reads : logged) > 0) return "read_write";
    if (isWrite) return undefined;
    const isSessionFull = isLogged && this.#expectedReplyBytes >= LOGGED_REPLY_BYTES_MAX;
    return this.#readWindow.mayStart && !isSessionFull ? undefined : "other";
  }

  /** A request that is ordered by slot and one that is not would miss their conflict, so they never overlap. */
  changesMode({ slots }: Pick<InFlightRequest, "slots">): boolean {
    return this.#total > 0 && this.#isBySlot !== (slots !== undefined);
  }

  /** Records that a request is about to be sent for the first time. */
  enqueued(request: InFlightRequest): void {
    this.#isBySlot = request.slots !== undefined;
    this.#slotOrderOf(request)?.count(request, 1);
  }

  /** Records that a request is sent to its shard. For a read, this may be a repetition. */
  started(request: InFlightRequest): void {
    this.#count(request, 1);
    if (request.isWrite) return;
    this.#readWindow.started();
    request.expectedReplyBytes = request.isLogged ? (this.#readCosts?.expectedReplyBytes(request) ?? 0) : 0;
    this.#expectedReplyBytes += request.expectedReplyBytes;
  }

  completed(request: InFlightRequest): void {
    this.#count(request, -1);
    if (request.isLogged) this.#slotOrderOf(request)?.count(request, -1);
    if (request.isWrite) return this.#readCosts?.onReply(request, 0);
    const bytes = replyBytes(request.reply as Reply);
    this.#readWindow.completed(bytes);
    this.#expectedReplyBytes -= request.expectedReplyBytes;
    if (bytes > SMALL_REPLY_BYTES) this.#readCosts ??= new ReadCosts();
    this.#readCosts?.onReply(request, bytes);
  }

  /** A read keeps its slots until its reply is encoded, because until then it may be repeated. */
  encoded(request: InFlightRequest): void {
    if (!request.isLogged) this.#slotOrderOf(request)?.count(request, -1);
  }

  #slotOrderOf({ slots }: InFlightRequest): SlotOrder | undefined {
    return slots === undefined ? undefined : this.#slots;
  }

  /**
   * Moves an escalated request from its shard to the coordinator. A logged read becomes an ordinary one, because it may
   * have been escalated for the size of its reply.
   */
  moveToCoordinator(request: InFlightRequest): void {
    this.#count(request, -1);
    this.#slotOrderOf(request)?.count(request, -1);
    request.group = TO_COORDINATOR;
    request.isLogged = request.isWrite;
    // Otherwise later requests would join it and lock their keys, which would escalate the writes of other clients.
    request.hasJoined = true;
    this.#slotOrderOf(request)?.count(request, 1);
    this.#count(request, 1);
  }

  /** Keeps an escalated request on its shard. Unless it `staysLogged`, it becomes an ordinary read. */
  retryOnShard(request: InFlightRequest, staysLogged: boolean): void {
    this.#count(request, -1);
    request.isLogged = staysLogged;
    this.#count(request, 1);
  }

  /** Prepares a request that the coordinator has escalated. Unless it `staysLogged`, it becomes an ordinary read. */
  returnFromCoordinator(request: InFlightRequest, toShard: boolean, staysLogged: boolean): void {
    this.#count(request, -1);
    this.#slotOrderOf(request)?.count(request, -1);
    request.isLogged = staysLogged;
    if (toShard) {
      request.group = request.ownGroup;
      request.hasJoined = false;
    }
    this.#slotOrderOf(request)?.count(request, 1);
    this.#count(request, 1);
  }

  #count(request: InFlightRequest, sign: 1 | -1): void {
    const { group, isWrite, isLogged, isBarrier, hasJoined } = request;
    const at = indexOf(group);
    const inFlight = isLogged ? this.#logged : this.#reads;
    inFlight[at] = (inFlight[at] ?? 0) + sign;
    this.#total += sign;
    if (isWrite) this.#writes[at] = (this.#writes[at] ?? 0) + sign;
    if (request.isUnorderedWrite) this.#unorderedWrites += sign;
    if (hasJoined || isLogged !== isWrite) this.#diverted += sign;
    if (sign < 0 && !isLogged && (isBarrier || group === this.#answeredBarrierGroup))
      this.#answeredBarrierGroup = inFlight[at] === 0 ? undefined : group;
    if (group === TO_COORDINATOR && !hasJoined) this.#crossShard += sign;
    if (!isBarrier && !excludesAllShards(request)) return;
    this.#barriers += sign;
    if (excludesAllShards(request)) this.#excludingAll += sign;
    if (sign > 0) this.#barrierGroup = group;
  }

  /**
   * Adds a shard to `writtenShards`, without counting a write in flight. This is for the writes that a handler or the
   * coordinator performs on that shard.
   */
  recordWrite(group: GroupId): void {
    this.#writes[indexOf(group)] ??= 0;
  }

  /** The shards that the client has written to, for WAIT. */
  get writtenShards(): GroupId[] {
    const groups = [...this.#writes.keys()].map((at) => (at + SEVERAL_SHARDS) as GroupId);
    return groups.filter((group) => !spansShards(group) && this.#writes[indexOf(group)] !== undefined);
  }
}
