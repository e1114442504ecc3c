import { coverageProbe, type GroupId } from "../../../base/index.ts";
import {
  type ErrorReply,
  errorReply,
  isConflict,
  isReadOverLimits,
  type Reply,
} from "../../../execution/commands/index.ts";
import { NO_PIPELINE } from "../../../execution/state-machine/index.ts";
import type { NodeApi } from "../../../node/index.ts";
import { InFlightRequest, type QueuedReply, spansShards, TO_COORDINATOR } from "./in-flight-request.ts";
import type { ReplyQueue } from "./reply-queue.ts";
import { RequestState } from "./request-state.ts";

const OVERTAKEN = errorReply(
  "TRYAGAIN",
  "The command had to wait for the coordinator, but a later command of this connection may have run already. It had no effect",
);

type Send = (request: InFlightRequest, error: ErrorReply | undefined, toShard: boolean) => void;

/** Where an escalated request goes next. */
interface Route {
  readonly toShard: boolean;
  readonly isLogged: boolean;
  /** The request takes another path than the requests around it, so none of them may be in flight with it. */
  readonly isAlone: boolean;
}

function routeOf(request: InFlightRequest, mayRetry: boolean, haveSlotsMoved: boolean): Route {
  const { group, ownGroup, isWrite, isLogged, staysLogged, isOverLimits, spec } = request;
  if (group === TO_COORDINATOR) {
    const isAlone = isOverLimits || !staysLogged;
    return { toShard: isAlone && !spansShards(ownGroup), isLogged: staysLogged, isAlone };
  }
  if (mayRetry) return { toShard: true, isLogged: staysLogged, isAlone: false };
  // A read that may be long could exceed the coordinator's limits. On its shard, it simply waits for the locks.
  const toShard = isLogged && !isWrite && spec.duration !== "lookup" && !haveSlotsMoved;
  return { toShard, isLogged: toShard ? staysLogged : isWrite, isAlone: toShard };
}

const mayRunTogether = (first: Route, next: Route): boolean =>
  !first.isAlone && !next.isAlone && first.isLogged === next.isLogged && first.toShard === next.toShard;

/**
 * Finds the requests of one connection that shards have escalated, and sends them again in the order of the commands.
 * A shard escalates a request, without running it, if a key is locked or is in another shard. If locks are the only
 * cause, the requests return to their shards for as long as `LockConflicts` allows. Otherwise they go to the coordinator.
 * The coordinator escalates only a request that exceeds the limits of a logged read, and the logged requests behind it.
 *
 * No later request to the same shard may take effect before an escalated request. Three rules ensure that:
 * - A shard that has escalated a write also escalates the later writes with the same pipeline id.
 * - If a read is escalated, the later reads of its shard are repeated.
 * - The connection starts no command while an escalated request waits.
 *
 * The escalated requests are sent when every request in flight has been either answered or escalated.
 */
export class EscalatedRequests {
  readonly #replies: ReplyQueue;
  readonly #conflicts: NodeApi["lockConflicts"];
  readonly #wake: () => void;
  /** The number of shards whose locks are being waited for. */
  #awaitedShards = 0;
  /** The wait has begun after the last request that met or took a lock. */
  #hasWaited = false;
  #isClosed = false;
  /** The first item of the reply queue when the client disconnected. The queue itself has been cleared since. */
  #firstAtDisconnect: QueuedReply | undefined;

  /** `wake` must lead to another call of `resend`. */
  constructor(replies: ReplyQueue, conflicts: NodeApi["lockConflicts"], wake: () => void) {
    this.#replies = replies;
    this.#conflicts = conflicts;
    this.#wake = wake;
  }

  /**
   * A read that has only followed an escalated request is logged again, once, so that its pipeline can be sent as a
   * whole. Any other may be locked or too large, which an ordinary read can handle.
   */
  onEscalated(request: InFlightRequest, reply: Reply, expectsCheapRead: boolean): void {
    request.hasConflict = isConflict(reply);
    request.isOverLimits = isReadOverLimits(reply);
    const mayLogAgain = request.isLogged && request.hasConflict && request.shardRetries === 0 && expectsCheapRead;
    request.staysLogged = request.isWrite || mayLogAgain;
    this.#hasWaited = false;
  }

  /** Call before the reply queue is cleared. The writes of a client that has disconnected still execute. */
  close(): void {
    this.#isClosed = true;
    this.#firstAtDisconnect = this.#replies.first;
  }

  /**
   * Passes to `send` the oldest escalated requests that may run concurrently, with an error for those that must fail.
   * No request of the connection may be running. Returns false if none is due.
   *
   * If `haveSlotsMoved` since the requests started, those of one shard may now belong to several. Only the coordinator
   * can then keep their order.
   */
  resend(haveSlotsMoved: boolean, send: Send): boolean {
    if (this.#awaitedShards > 0) return false;
    const requests = this.#pending();
    const escalated = requests.filter(
      ({ state, group }) => state === RequestState.escalated && group !== TO_COORDINATOR,
    );
    const staysOnShard = escalated.length > 0 && !haveSlotsMoved && this.#mayRetry(escalated);
    if (staysOnShard && !this.#hasWaited) {
      this.#awaitRelease(escalated);
      return false;
    }
    this.#hasWaited = staysOnShard;
    const overtaken = overtakenAmong(requests);
    const due = this.#nextToSend(requests, (request) => routeOf(request, staysOnShard, haveSlotsMoved));
    for (const [request, { toShard }] of due) {
      if (overtaken.has(request)) coverageProbe("connection: escalated request overtaken");
      else if (!toShard) coverageProbe("connection: escalated request sent to the coordinator");
      send(request, overtaken.has(request) ? OVERTAKEN : undefined, toShard);
      if (request.awaitsResend) break;
    }
    return due.length > 0;
  }

  /** A logged read always tries again, because an ordinary read may succeed where it has failed. */
  #mayRetry(escalated: readonly InFlightRequest[]): boolean {
    return (
      escalated.every(({ isWrite, isLogged, hasConflict }) => (isWrite ? hasConflict : isLogged)) &&
      escalated.every(({ slot, shardRetries }) => this.#conflicts.mayRetry(slot, shardRetries))
    );
  }

  #awaitRelease(escalated: readonly InFlightRequest[]): void {
    const slotByShard = new Map(escalated.map(({ group, slot }) => [group, slot]));
    this.#hasWaited = true;
    this.#awaitedShards = slotByShard.size;
    for (const slot of slotByShard.values()) {
      this.#conflicts.awaitRelease(slot, () => {
        this.#awaitedShards -= 1;
        if (this.#awaitedShards === 0) this.#wake();
      });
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
   * Returns the oldest escalated requests that can be sent together. All of them will be logged or none, because the
   * two kinds could overtake each other. The list ends before any read that waits to be repeated, because that read
   * must run first.
   */
  #nextToSend(
    requests: readonly InFlightRequest[],
    routeFor: (request: InFlightRequest) => Route,
  ): [InFlightRequest, Route][] {
    const due: [InFlightRequest, Route][] = [];
    for (const request of requests) {
      if (request.state === RequestState.dropped && !this.#isClosed) break;
      if (request.state !== RequestState.escalated) continue;
      const route = routeFor(request);
      const first = due[0]?.[1];
      if (first !== undefined && !mayRunTogether(first, route)) break;
      due.push([request, route]);
    }
    return due;
  }
}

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
    const { group, reply, isLogged, pipelineId, state, sessionHeader } = request;
    // A lack of space rejects a write before the shard can escalate it. A script may return that error after it has written.
    const wasRejected =
      reply?.type === "error" && (reply.kind === "MISCONF" || reply.kind === "OOM") && !request.mayCallCommands;
    if (reply !== undefined && !wasRejected && isLogged && pipelineId !== NO_PIPELINE) shardsWithLaterWrite.add(group);
    if (state === RequestState.escalated && sessionHeader === undefined && shardsWithLaterWrite.has(group))
      overtaken.add(request);
  }
  return overtaken;
}
