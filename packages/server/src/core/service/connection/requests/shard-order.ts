import type { GroupId } from "../../../base/index.ts";
import type { Reply } from "../../../execution/commands/index.ts";
import { type InFlightRequest, TO_COORDINATOR } from "./in-flight-request.ts";
import { ReadWindow } from "./read-window.ts";

/**
 * Decides when a client's request may be sent, so that its requests to one shard take effect in order. The class counts
 * the requests in flight to each shard. Several reads or several writes may be in flight to a shard, but never a read
 * and a write, because they could overtake each other.
 *
 * Requests to different shards normally run concurrently, with these exceptions:
 * - A request to the coordinator may use any key. It waits for the requests to all shards, and they wait for it.
 * - A barrier is a request that may turn out to need other shards, such as a script. While a barrier is in flight, no
 *   request is sent to another shard.
 */
export class ShardOrder {
  /** The numbers of requests in flight, indexed by shard. */
  readonly #reads: number[] = [];
  readonly #writes: number[] = [];
  #total = 0;
  /** The number of barriers in flight, and their shard. Requests to the coordinator count as barriers. */
  #barriers = 0;
  #barrierGroup: GroupId = TO_COORDINATOR;
  /**
   * The shard of a read that is a barrier and has its reply, while other reads of that shard are in flight. One of them
   * may cause it to be repeated, so the barrier stays.
   */
  #answeredBarrierGroup: GroupId | undefined;
  readonly #readWindow: ReadWindow = new ReadWindow();

  get isIdle(): boolean {
    return this.#total === 0;
  }

  /** `isOrdered` is the setting `ordered-pipelines`, with which every request waits for those to other shards. */
  mayStart({ group, isWrite }: InFlightRequest, isOrdered: boolean): boolean {
    const reads = this.#reads[group] ?? 0;
    const writes = this.#writes[group] ?? 0;
    const hasRequestsElsewhere = this.#total > reads + writes;
    if (hasRequestsElsewhere) {
      if (isOrdered || group === TO_COORDINATOR) return false;
      if (this.#barriers > 0 && group !== this.#barrierGroup) return false;
      if (group !== (this.#answeredBarrierGroup ?? group)) return false;
    }
    return isWrite ? reads === 0 : writes === 0 && this.#readWindow.mayStart;
  }

  /** Records that a request is sent to its shard. For a read, this may be a repetition. */
  started(request: InFlightRequest): void {
    this.#count(request, 1);
    if (!request.isWrite) this.#readWindow.started();
  }

  completed(request: InFlightRequest): void {
    this.#count(request, -1);
    if (!request.isWrite) this.#readWindow.completed(request.reply as Reply);
  }

  /** Moves a request that is in flight from its shard to the coordinator. */
  moveToCoordinator(request: InFlightRequest): void {
    this.#count(request, -1);
    request.group = TO_COORDINATOR;
    this.#count(request, 1);
  }

  #count({ group, isWrite, isBarrier }: InFlightRequest, sign: 1 | -1): void {
    const inFlight = isWrite ? this.#writes : this.#reads;
    inFlight[group] = (inFlight[group] ?? 0) + sign;
    this.#total += sign;
    if (sign < 0 && !isWrite && (isBarrier || group === this.#answeredBarrierGroup))
      this.#answeredBarrierGroup = inFlight[group] === 0 ? undefined : group;
    if (!isBarrier && group !== TO_COORDINATOR) return;
    this.#barriers += sign;
    if (sign > 0) this.#barrierGroup = group;
  }

  /**
   * Adds a shard to `writtenShards`, without counting a write in flight. This is for the writes that a handler or the
   * coordinator performs on that shard.
   */
  recordWrite(group: GroupId): void {
    this.#writes[group] ??= 0;
  }

  /** The shards that the client has written to, for WAIT. */
  get writtenShards(): GroupId[] {
    return [...this.#writes.keys()].filter(
      (group) => group !== TO_COORDINATOR && this.#writes[group] !== undefined,
    ) as GroupId[];
  }
}
