import { coverageProbe, type GroupId } from "../../../base/index.ts";
import { errorReply, NIL } from "../../../execution/commands/index.ts";
import { NO_PIPELINE } from "../../../execution/state-machine/index.ts";
import { InFlightRequest, type QueuedReply } from "./in-flight-request.ts";
import type { ReplyQueue } from "./reply-queue.ts";
import type { ShardOrder } from "./shard-order.ts";

const OVERTAKEN = errorReply(
  "TRYAGAIN",
  "The command had to wait for the coordinator, but a later command of this connection may have run already. It had no effect",
);

/**
 * Collects the requests of one connection that shards have escalated, and sends them to the coordinator in the order of
 * the commands. A shard escalates a request, without running it, if a key is locked or is in another shard.
 *
 * No later request to the same shard may take effect before an escalated request. Three rules ensure that:
 * - A shard that has escalated a write also escalates the later writes with the same pipeline id.
 * - If a read is escalated, the later reads of its shard are repeated.
 * - The connection starts no command while `count` is above 0.
 *
 * The escalated requests are sent when every request in flight has been either answered or escalated.
 */
export class EscalatedRequests {
  /** The number of requests that wait to be sent to the coordinator. */
  count = 0;
  readonly #replies: ReplyQueue;
  readonly #order: ShardOrder;
  #isClosed = false;
  /** The first item of the reply queue when the client disconnected. The queue itself has been cleared since. */
  #firstAtDisconnect: QueuedReply | undefined;

  constructor(replies: ReplyQueue, order: ShardOrder) {
    this.#replies = replies;
    this.#order = order;
  }

  add(request: InFlightRequest): void {
    if (!request.isWrite && !this.#isClosed) this.#replies.onReadEscalated(request);
    request.isEscalated = true;
    this.count += 1;
  }

  /** Call before the reply queue is cleared. The writes of a client that has disconnected still execute. */
  close(): void {
    this.#isClosed = true;
    this.#firstAtDisconnect = this.#replies.first;
  }

  /** Passes to `send` the oldest escalated requests that may run concurrently, if nothing else is running. */
  resend(send: (request: InFlightRequest) => void): void {
    const requests = this.#pending();
    if (requests.some(isRunning)) return;
    const overtaken = overtakenAmong(requests);
    const due = this.#nextToSend(requests);
    this.count -= due.length;
    for (const request of due) {
      request.isEscalated = false;
      request.pipelineId = NO_PIPELINE;
      this.#order.moveToCoordinator(request);
      if (overtaken.has(request)) {
        coverageProbe("connection: escalated request overtaken");
        request.complete(OVERTAKEN);
      } else if (this.#isClosed && !request.isWrite) request.complete(NIL);
      else {
        coverageProbe("connection: escalated request sent to the coordinator");
        send(request);
      }
    }
  }

  /** The requests in the reply queue, oldest first. */
  #pending(): InFlightRequest[] {
    const requests: InFlightRequest[] = [];
    for (let item = this.#firstAtDisconnect ?? this.#replies.first; item !== undefined; item = item.next) {
      if (item instanceof InFlightRequest) requests.push(item);
    }
    return requests;
  }

  /**
   * Returns the oldest escalated requests that can be sent together. They are all reads or all writes, because a read
   * and a write could overtake each other. The list ends before any read that waits to be repeated, because that read
   * must run first.
   */
  #nextToSend(requests: readonly InFlightRequest[]): InFlightRequest[] {
    const due: InFlightRequest[] = [];
    for (const request of requests) {
      if (request.droppedReplyBytes !== undefined && !this.#isClosed) break;
      if (!request.isEscalated) continue;
      if (request.isWrite !== (due[0] ?? request).isWrite) break;
      due.push(request);
    }
    return due;
  }
}

const isRunning = ({ reply, isEscalated, droppedReplyBytes }: InFlightRequest): boolean =>
  reply === undefined && !isEscalated && droppedReplyBytes === undefined;

/**
 * Returns the escalated writes that can no longer run in order, because a later write to their shard may have taken
 * effect. This is rare, and has two causes. The shard may have forgotten the pipeline id, because it remembers only a
 * limited number. Or the outcome of the later write may be unknown.
 *
 * Writes in a client's session have no guaranteed order, so they never fail for this reason.
 */
function overtakenAmong(requests: readonly InFlightRequest[]): Set<InFlightRequest> {
  const overtaken = new Set<InFlightRequest>();
  const shardsWithLaterWrite = new Set<GroupId>();
  for (let at = requests.length - 1; at >= 0; at -= 1) {
    const request = requests[at] as InFlightRequest;
    const { group, reply, pipelineId, isEscalated, sessionHeader } = request;
    if (reply !== undefined && pipelineId !== NO_PIPELINE) shardsWithLaterWrite.add(group);
    if (isEscalated && sessionHeader === undefined && shardsWithLaterWrite.has(group)) overtaken.add(request);
  }
  return overtaken;
}
