import { type GroupId, isLargeRequest, META_GROUP, type NodeId, REQUEST_MS_MAX } from "../../base/index.ts";
import { INDETERMINATE, noEffectError, type OutcomeKind, type Reply } from "../../execution/commands/index.ts";
import { isClientCommand } from "../../execution/state-machine/index.ts";
import { coordinatorOf, MAP_CONFLICT } from "../cluster/index.ts";
import type { ForwardReply } from "../messages/index.ts";
import type { OverdueCheck, PendingRequest, Request, TermConfirmation } from "../replica/index.ts";
import type { Deliver, ForwardDependencies } from "./dependencies.ts";
import type { InFlightLimit } from "./in-flight-limit.ts";
import { COORDINATOR_QUEUE_MS, FORWARD_OVERTAKEN_MS, FORWARD_RETRY_MS } from "./limits.ts";
import { OutgoingRequest } from "./outgoing-request.ts";
import type { ReplyOffer, ReplyReceiver } from "./reply-receiver.ts";

/** Returns requests that certainly had no effect to the router. */
export type Requeue = (group: GroupId, items: readonly PendingRequest[]) => void;

const TIMED_OUT: Reply = noEffectError("CLUSTERDOWN", "The read could not be confirmed in time");

class InFlight extends OutgoingRequest {
  readonly group: GroupId;
  readonly target: NodeId;
  /** The time that is added to the timeouts. It is 0 unless the request is large, and so is sent in parts. */
  extraMs = 0;

  constructor(group: GroupId, target: NodeId, request: Request, args: readonly Uint8Array[], arrivedMs: number) {
    super(outcomeKindOf(group, request), request, args, arrivedMs);
    this.group = group;
    this.target = target;
  }

  /** A write in a client's session that may have taken effect is left to its client to retry. */
  get mayBeRerouted(): boolean {
    return this.request.sessionHeader === undefined || !this.mayHaveTakenEffect;
  }

  complete(reply: Reply): void {
    this.request.complete(this.finalReply(reply));
  }
}

/** The coordinator's messages count as reads, because two-phase commit itself resolves their outcome. */
function outcomeKindOf(group: GroupId, { sessionHeader, spec }: Request): OutcomeKind {
  if (sessionHeader !== undefined) return "clientSession";
  return group === META_GROUP && spec.flags.includes("write") ? "write" : "read";
}

/** The requests in flight to one group. */
interface GroupInFlight {
  /** The requests in the order of their arrival. */
  items: Set<InFlight>;
  /** When the last reply arrived. */
  heardMs: number;
  /** The latest `sentMs` among the requests that have their reply. */
  completedSentMs: number;
}

/**
 * Forwards the requests that are safe to repeat, and so need no session of this node. Nearly all are reads. If a reply
 * seems lost, the request is sent to the same leader again. Either reply is valid, because both reads ran after the
 * client asked. When the leader changes or the link breaks, the requests go back to the router in their original order.
 *
 * Writes to the meta group and messages from the coordinator are idempotent, and are handled like reads. Such a request
 * may have taken effect before it goes back to the router, so a later CLUSTERDOWN proves nothing to its sender.
 *
 * A write in a client's own session (one with a `sessionHeader`) is safe to repeat too, because the shard deduplicates
 * it. But once it may have taken effect, it never goes back to the router, whose errors promise that a request had no
 * effect. The client gets INDETERMINATE instead, and retries.
 */
export class IdempotentForwarder {
  readonly #dependencies: ForwardDependencies;
  readonly #deliver: Deliver;
  readonly #requeueInRouter: Requeue;
  readonly #inFlight: InFlightLimit;
  readonly #receiver: ReplyReceiver;
  #byId: Map<number, InFlight> = new Map();
  /** The requests by group, so that a change of one leader does not have to visit all requests. */
  #groups: Map<GroupId, GroupInFlight> = new Map();
  /** The requests that other nodes have returned without running them, in the order of their return. */
  #returnedByPeers: Map<GroupId, InFlight[]> = new Map();

  constructor(
    dependencies: ForwardDependencies,
    deliver: Deliver,
    requeue: Requeue,
    inFlight: InFlightLimit,
    receiver: ReplyReceiver,
  ) {
    this.#receiver = receiver;
    this.#dependencies = dependencies;
    this.#deliver = deliver;
    this.#requeueInRouter = requeue;
    this.#inFlight = inFlight;
  }

  send(group: GroupId, target: NodeId, request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    const { largeRequests } = this.#dependencies;
    const item = new InFlight(group, target, request, args, arrivedMs);
    if (isLargeRequest(args, largeRequests)) item.extraMs = largeRequests.extraMs;
    this.#inFlight.add(item);
    let inGroup = this.#groups.get(group);
    if (inGroup === undefined) {
      inGroup = { items: new Set(), heardMs: Number.NEGATIVE_INFINITY, completedSentMs: Number.NEGATIVE_INFINITY };
      this.#groups.set(group, inGroup);
    }
    inGroup.items.add(item);
    this.#sendAttempt(item);
  }

  overdueGroups(check: OverdueCheck): GroupId[] {
    return [...this.#groups].filter(([, { items }]) => check.matchesAny(items)).map(([group]) => group);
  }

  #isCoordinator(group: GroupId): boolean {
    return group === coordinatorOf(this.#dependencies.map.current);
  }

  #sendAttempt(item: InFlight): void {
    // All retries to the coordinator share one id, by which it recognizes a request that is still in its queue.
    const repeatedId = item.attempts.length > 1 && this.#isCoordinator(item.group) ? item.attempts[1] : undefined;
    const id = repeatedId ?? this.#dependencies.numbers.next();
    item.addAttempt(id, this.#dependencies.env.monotonicMs());
    this.#byId.set(id, item);
    const { group, target, args } = item;
    const { client, slot, spec, traced, sessionHeader } = item.request;
    const clientNumber = typeof client === "number" ? client : undefined;
    this.#deliver(target, {
      id,
      group,
      opcode: spec.opcode,
      slot,
      sessionHeader,
      client: clientNumber,
      args,
      traced,
      pipelineId: item.request.pipelineId,
      writer: item.request.writer,
      confirmation: this.#confirmationOf(item),
    });
  }

  /**
   * Returns the local replica's term, which may save the leader a ReadIndex round (see `confirmsLeader`). It is omitted
   * for writes, and for large reads, which would gain nothing.
   */
  #confirmationOf({ group, request, extraMs }: InFlight): TermConfirmation | undefined {
    const replica = this.#dependencies.replicas.get(group);
    if (replica?.serves !== true) return undefined;
    if (extraMs > 0 || request.spec.flags.includes("write")) return undefined;
    return { replica: replica.id, term: replica.term };
  }

  /** Returns false if the response is not for one of these requests. */
  onReply(response: ForwardReply, offer: ReplyOffer | undefined): boolean {
    const item = this.#byId.get(response.id);
    if (item === undefined) return false;
    this.#remove(item);
    const inGroup = this.#groups.get(item.group);
    if (inGroup !== undefined) {
      inGroup.heardMs = this.#dependencies.env.monotonicMs();
      inGroup.completedSentMs = Math.max(inGroup.completedSentMs, item.sentMs);
    }
    const { request } = item;
    // A reply that is offered or declined belongs to an attempt that has run.
    if (offer === undefined && response.declinedReplyBytes === undefined) item.onReply(response.reply);
    if (response.reply !== undefined || offer !== undefined) {
      // The client's later reads may have run before this one if the leader says so, or if the reply is to a retry.
      if (response.late === true || response.id !== item.attempts[0]) request.retried?.();
      if (offer === undefined) this.#completeWith(item, response.reply as Reply);
      else this.#fetch(item, offer);
    } else if (response.declinedReplyBytes !== undefined && request.postpone !== undefined) {
      request.postpone(response.declinedReplyBytes);
    } else {
      this.#markReturned(item);
    }
    return true;
  }

  onReplyDropped(id: number): void {
    const item = this.#byId.get(id);
    if (item?.attempts.at(-1) === id) this.#sendAttempt(item);
  }

  #completeWith(item: InFlight, reply: Reply): void {
    if (item.group !== META_GROUP || reply.type !== "error" || reply.kind !== MAP_CONFLICT) return item.complete(reply);
    // A conflict does not end a change of the map. Its sender tries again, and takes over the doubt with `retried`.
    const sender: Request = item.request;
    if (item.mayHaveTakenEffect) sender.retried?.();
    sender.complete(reply);
  }

  /**
   * Hands the returned requests to the router. The node calls this once per iteration, because each call copies the
   * router's queue, which may hold thousands of requests.
   */
  rerouteReturned(): void {
    if (this.#returnedByPeers.size === 0) return;
    const returned = this.#returnedByPeers;
    this.#returnedByPeers = new Map();
    for (const [group, items] of returned) this.#requeueInRouter(group, items);
  }

  /** Fetches a large reply. If it is lost, a read is routed again, and a write is left to its client to retry. */
  #fetch(item: InFlight, offer: ReplyOffer): void {
    const { request } = item;
    const isWrite = request.spec.flags.includes("write");
    const owner = isClientCommand(request.spec.opcode) ? (isWrite ? "write" : "read") : "internal";
    this.#receiver.fetch(offer, owner, (reply) => {
      if (reply !== undefined) item.complete(reply);
      else if (isWrite) item.complete(INDETERMINATE);
      else this.#markReturned(item);
    });
  }

  #markReturned(item: InFlight): void {
    if (!item.mayBeRerouted) return item.complete(INDETERMINATE);
    const returned = this.#returnedByPeers.get(item.group);
    if (returned === undefined) this.#returnedByPeers.set(item.group, [item]);
    else returned.push(item);
  }

  /**
   * Takes back the requests that were sent to a node that no longer leads. Otherwise that node might answer them after
   * the new leader has answered later ones.
   */
  retarget(group: GroupId): void {
    const inGroup = this.#groups.get(group);
    if (inGroup === undefined) return;
    const leader = this.#dependencies.hints.reachableLeader(group);
    this.#takeBack(group, inGroup, (item) => item.target !== leader);
  }

  onLinkDown(node: NodeId): void {
    for (const [group, inGroup] of this.#groups) this.#takeBack(group, inGroup, (item) => item.target === node);
  }

  tick(): void {
    const { env, fullLinks, timeouts, replicas } = this.#dependencies;
    const nowMs = env.monotonicMs();
    // Recreate the Maps, because V8 would otherwise keep their abandoned hash tables alive (docs/inside/speed.md).
    this.#byId = new Map(this.#byId);
    this.#groups = new Map(this.#groups);
    for (const [group, inGroup] of this.#groups) {
      inGroup.items = new Set(inGroup.items);
      // Without a replica, this node cannot tell whether a read waits for a lock.
      const pausedMs = timeouts.pausedMs(replicas.has(group) ? group : "any");
      const extraMs = pausedMs + (this.#isCoordinator(group) ? COORDINATOR_QUEUE_MS : 0);
      this.#expire(inGroup, nowMs - REQUEST_MS_MAX - extraMs);
      this.retarget(group);
      // All remaining requests have the same target.
      let queuedUntilMs: number | undefined;
      for (const item of inGroup.items) {
        queuedUntilMs ??= fullLinks.queuedUntilMs(item.target, group);
        const delayedNowMs = nowMs - timeouts.pausedMs("busy", FORWARD_RETRY_MS + item.extraMs);
        if (!isLost(item, inGroup, queuedUntilMs, delayedNowMs)) continue;
        this.#sendAttempt(item);
      }
    }
  }

  #expire({ items }: GroupInFlight, arrivedBeforeMs: number): void {
    for (const item of items) {
      if (item.arrivedMs + item.extraMs > arrivedBeforeMs) continue;
      this.#remove(item);
      item.complete(TIMED_OUT);
    }
  }

  #takeBack(group: GroupId, { items }: GroupInFlight, which: (item: InFlight) => boolean): void {
    const taken: InFlight[] = [];
    for (const item of items) {
      if (!which(item)) continue;
      this.#remove(item);
      if (item.mayBeRerouted) taken.push(item);
      else item.complete(INDETERMINATE);
    }
    if (taken.length > 0) this.#requeueInRouter(group, taken);
  }

  #remove(item: InFlight): void {
    for (const id of item.attempts) this.#byId.delete(id);
    const { items } = this.#groups.get(item.group) as GroupInFlight;
    items.delete(item);
    if (items.size === 0) this.#groups.delete(item.group);
    this.#inFlight.remove(item);
  }
}

/**
 * Whether the request's message seems lost: no reply has come at all, or requests that were sent much later have been
 * answered. A false alarm is harmless, because the reply to the first attempt still counts.
 */
function isLost(
  item: InFlight,
  { heardMs, completedSentMs }: GroupInFlight,
  queuedUntilMs: number,
  nowMs: number,
): boolean {
  const sentMs = Math.max(item.sentMs + item.extraMs, queuedUntilMs);
  const silentMs = nowMs - Math.max(sentMs, heardMs);
  return silentMs >= FORWARD_RETRY_MS || completedSentMs - sentMs >= FORWARD_OVERTAKEN_MS;
}
