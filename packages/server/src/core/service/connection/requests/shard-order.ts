import type { GroupId } from "../../../base/index.ts";
import type { Reply } from "../../../execution/commands/index.ts";
import { COORDINATOR, type InFlightRequest } from "./in-flight-request.ts";
import { ReadWindow } from "./read-window.ts";

/**
 * Counts one client's requests in flight to each shard, so that they take effect in the order in which they were sent.
 * Several reads or several writes may be in flight together, but never a read and a write to the same shard.
 *
 * The coordinator, which runs cross-shard requests, counts as one more shard, but its requests may use any key. A
 * request to the coordinator therefore waits for the requests in flight to all shards, and the reverse also holds.
 *
 * An *exclusive* request is one that its shard may escalate (hand back to be run by the coordinator), such as a script
 * that may use undeclared keys. While an exclusive request is in flight, requests to other shards wait too.
 */
export class ShardOrder {
  /** The numbers of requests in flight, indexed by shard. */
  readonly #reads: number[] = [];
  readonly #writes: number[] = [];
  #total = 0;
  /** The number of exclusive requests in flight, and their shard. */
  #barriers = 0;
  #barrierGroup: GroupId = COORDINATOR;
  readonly #readWindow: ReadWindow = new ReadWindow();

  get isIdle(): boolean {
    return this.#total === 0;
  }

  /** With `isOrdered`, every request waits for those in flight to other shards. */
  mayStart({ group, isWrite }: InFlightRequest, isOrdered: boolean): boolean {
    const reads = this.#reads[group] ?? 0;
    const writes = this.#writes[group] ?? 0;
    if (this.#total > reads + writes) {
      if (isOrdered || group === COORDINATOR) return false;
      if (this.#barriers > 0 && group !== this.#barrierGroup) return false;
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
    request.group = COORDINATOR;
    this.#count(request, 1);
  }

  #count({ group, isWrite, isBarrier }: InFlightRequest, sign: 1 | -1): void {
    const inFlight = isWrite ? this.#writes : this.#reads;
    inFlight[group] = (inFlight[group] ?? 0) + sign;
    this.#total += sign;
    if (!isBarrier && group !== COORDINATOR) return;
    this.#barriers += sign;
    if (sign > 0) this.#barrierGroup = group;
  }

  /**
   * Adds the shard to `written` for a write that is part of a multi-shard command. The write is not counted as in
   * flight, because no other command of the client runs meanwhile.
   */
  recordWrite(group: GroupId): void {
    this.#writes[group] ??= 0;
  }

  /** The shards that the client has written to, for WAIT. */
  get writtenShards(): GroupId[] {
    return [...this.#writes.keys()].filter(
      (group) => group !== COORDINATOR && this.#writes[group] !== undefined,
    ) as GroupId[];
  }
}
