import type { GroupId, NodeId } from "../../base/index.ts";
import type { ForwardReply } from "../messages/index.ts";
import type { OverdueCheck, Request } from "../replica/index.ts";
import type { Deliver, ForwardDependencies } from "./dependencies.ts";
import { IdempotentForwarder, type Requeue } from "./idempotent-forwarder.ts";
import { InFlightLimit } from "./in-flight-limit.ts";
import type { ReplyOffer, ReplyReceiver } from "./reply-receiver.ts";
import { SessionForwarder } from "./session-forwarder.ts";
import type { WriteReplyFetcher } from "./write-reply-fetcher.ts";

/**
 * Forwards requests to the leaders on other nodes. Messages can be lost, so a request may have to be sent again. Most
 * writes must not run twice, and go through the `SessionForwarder`. Requests that are safe to repeat, such as reads, go
 * through the `IdempotentForwarder`. Both share one limit for the requests in flight.
 */
export class Forwarder {
  /** The number of requests that have been forwarded since the start of the process. */
  forwardedTotal = 0;
  readonly #inFlight: InFlightLimit;
  readonly #sessions: SessionForwarder;
  readonly #idempotent: IdempotentForwarder;

  /** `requeue` receives the requests that have to be routed again, in their order. */
  constructor(
    dependencies: ForwardDependencies,
    deliver: Deliver,
    requeue: Requeue,
    receiver: ReplyReceiver,
    largeReplies: WriteReplyFetcher,
  ) {
    this.#inFlight = new InFlightLimit(dependencies.largeRequests);
    this.#sessions = new SessionForwarder(dependencies, deliver, this.#inFlight, largeReplies);
    this.#idempotent = new IdempotentForwarder(dependencies, deliver, requeue, this.#inFlight, receiver);
  }

  /** While this is true, the caller must forward no further request of a client. */
  get isFull(): boolean {
    return this.#inFlight.isReached;
  }

  /** The number of requests that have no reply yet. */
  get inFlight(): number {
    return this.#inFlight.count;
  }

  /** See `SessionForwarder.hasWritesInFlight`. */
  hasWritesInFlight(group: GroupId): boolean {
    return this.#sessions.hasWritesInFlight(group);
  }

  /** Sends a write to whichever node leads the group, now or later. */
  sendInSession(group: GroupId, request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    this.forwardedTotal += 1;
    this.#sessions.send(group, request, args, arrivedMs);
  }

  /** Sends a request that is safe to repeat to `target`, the node that leads the group. */
  sendIdempotent(
    group: GroupId,
    target: NodeId,
    request: Request,
    args: readonly Uint8Array[],
    arrivedMs: number,
  ): void {
    this.forwardedTotal += 1;
    this.#idempotent.send(group, target, request, args, arrivedMs);
  }

  /** Handles another node's response. A large reply is not part of the response, and `offer` says how to fetch it. */
  onReply(response: ForwardReply, offer?: ReplyOffer): void {
    if (!this.#idempotent.onReply(response, offer)) this.#sessions.onReply(response, offer);
  }

  /** The leader has dropped its reply to this attempt, which may have taken effect. */
  onReplyDropped(id: number): void {
    this.#idempotent.onReplyDropped(id);
    this.#sessions.onReplyDropped(id);
  }

  /** See `IdempotentForwarder.rerouteReturned`. */
  rerouteReturned(): void {
    this.#idempotent.rerouteReturned();
  }

  /** Call this when the group's leader has changed, or a link has gone up or down. */
  retarget(group: GroupId): void {
    this.#idempotent.retarget(group);
    this.#sessions.retarget(group);
  }

  /** Call this when the link to a node has gone down, so that its replies may never arrive. */
  onLinkDown(node: NodeId): void {
    this.#sessions.onLinkDown(node);
    this.#idempotent.onLinkDown(node);
  }

  overdueGroups(check: OverdueCheck): GroupId[] {
    return [...this.#sessions.overdueGroups(check), ...this.#idempotent.overdueGroups(check)];
  }

  tick(): void {
    this.#sessions.tick();
    this.#idempotent.tick();
  }
}
