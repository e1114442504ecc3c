import {
  encodedBytesOf,
  type GroupId,
  handlingWorkOf,
  isLargeRequest,
  LEADER_WAIT_MS,
  type NodeId,
  type RateLimitedLog,
  REQUEST_MS_MAX,
  ROUTING_QUEUE_BYTES_MAX,
} from "../../base/index.ts";
import {
  type CommandSpec,
  observing,
  type Reply,
  replyBytes,
  replyMemoryBytes,
} from "../../execution/commands/index.ts";
import {
  isClientCommand,
  isFromCoordinator,
  Opcode,
  PREPARE,
  PREPARE_DENY_OOM,
  VALIDATE,
} from "../../execution/state-machine/index.ts";
import type { TrafficKind } from "../leadership/index.ts";
import { encodeForward, type Forward, type ForwardReply } from "../messages/index.ts";
import type { OverdueCheck, PendingRequest, Request } from "../replica/index.ts";
import { ArrivalClock } from "./arrival-clock.ts";
import type { RoutingDependencies } from "./dependencies.ts";
import { ForwardReceiver } from "./forward-receiver.ts";
import { Forwarder } from "./forwarder.ts";
import { LargeMessages } from "./large-messages.ts";
import { LocalReads } from "./local-read.ts";
import { ReplyFlowControl } from "./reply-flow-control.ts";
import { ReplyReceiver } from "./reply-receiver.ts";
import { ReplySender } from "./reply-sender.ts";
import { Router } from "./router.ts";
import { WriteReplyFetcher } from "./write-reply-fetcher.ts";

/** Leaders move to the node that sends most of these requests. A cross-shard batch counts as one of the coordinator's. */
function trafficKindOf(opcode: number): TrafficKind | undefined {
  // Only a split read's last round counts, so that the counts do not depend on where the leaders are.
  if (opcode === observing.confirm.opcode) return "splitRead";
  if (opcode === observing.values.opcode || opcode === observing.exists.opcode) return undefined;
  if (isClientCommand(opcode)) return "single";
  return opcode === PREPARE.opcode || opcode === PREPARE_DENY_OOM.opcode || opcode === VALIDATE.opcode
    ? "batch"
    : undefined;
}

/**
 * Whether the request ends an idle shard's patience with a silent leader. Reads do not: followers stay quiescent under
 * any number of them, so a shard that is busy with reads would get more elections.
 */
const isPartOfWrite = ({ opcode, sessionHeader }: Forward): boolean =>
  sessionHeader !== undefined ||
  opcode === Opcode.sessionOpen ||
  (isFromCoordinator(opcode) && opcode !== Opcode.validate);

export interface RoutingCounts {
  /** Requests that are waiting for a reachable leader. */
  readonly waiting: number;
  /** Requests that were forwarded to another node and have no reply yet. */
  readonly forwardsInFlight: number;
  /** All forwarding attempts. A request that is returned and forwarded again counts twice. */
  readonly forwardsTotal: number;
  /** Bytes of replies to other nodes that are waiting for capacity on their link. */
  readonly repliesHeldBytes: number;
  /**
   * How often a reply could not be held, so that its request was postponed or the reply dropped (`ReplyFlowControl`).
   */
  readonly repliesPostponed: number;
  readonly repliesDropped: number;
}

/**
 * The entry point of this folder. It connects the classes that `index.ts` lists, and passes the node's events to them.
 */
export class Routing {
  /** Sends and receives the messages that are too large for one frame. */
  readonly largeMessages: LargeMessages;
  readonly localReads: LocalReads;
  readonly replySender: ReplySender;
  readonly replyReceiver: ReplyReceiver;
  readonly #writeReplies: WriteReplyFetcher;
  readonly #dependencies: RoutingDependencies;
  readonly #arrivals: ArrivalClock;
  readonly #router: Router;
  readonly #forwarder: Forwarder;
  readonly #forwardReceiver: ForwardReceiver;
  readonly #replyFlow: ReplyFlowControl;
  /**
   * A node that becomes the leader forwards its session's writes to itself. These are the replies to such writes. They
   * are delivered in the next iteration, never inside the call that sent the write.
   */
  #selfReplies: ForwardReply[] = [];
  /**
   * The time by which every request that is traced for MONITOR will have its reply. Undefined once that time has
   * passed.
   */
  #tracingUntilMs: number | undefined;
  /** The running iteration will still write the links, so a message that is queued there needs no further one. */
  #willWriteLinks = false;

  constructor(
    dependencies: RoutingDependencies,
    commandOf: (opcode: number) => CommandSpec | undefined,
    warnings: Pick<RateLimitedLog, "log">,
  ) {
    this.#dependencies = dependencies;
    this.largeMessages = new LargeMessages(dependencies);
    this.#replyFlow = new ReplyFlowControl(dependencies.links);
    const { env, admission } = dependencies;
    this.replySender = new ReplySender(dependencies, admission.replies);
    this.replyReceiver = new ReplyReceiver(dependencies, admission.replies, (from, error) => {
      const fields = { from, detail: String(error) };
      warnings.log(env.monotonicMs(), "warn", `malformed ${from}`, "dropped a malformed reply from a peer", fields);
    });
    this.#writeReplies = new WriteReplyFetcher(this.replyReceiver, (group, request) =>
      this.route(group, request, request.args),
    );
    this.localReads = new LocalReads(dependencies, (group, request) => this.route(group, request, request.args));
    this.#arrivals = new ArrivalClock(() => dependencies.env.monotonicMs());
    this.#forwarder = new Forwarder(
      dependencies,
      (to, forward) => this.#deliver(to, forward),
      (group, items) => this.#router.requeue(group, items),
      this.replyReceiver,
      this.#writeReplies,
    );
    this.#router = new Router(dependencies, this.#arrivals, this.#forwarder);
    this.#forwardReceiver = new ForwardReceiver(dependencies, commandOf, warnings, (to, reply, repeatable) =>
      this.#sendReply(to, reply, repeatable),
    );
  }

  /** See `Router.overloadBytes`. */
  get overloadBytes(): number {
    return this.#router.overloadBytes;
  }

  /** The requests that wait for a route. */
  get waiting(): number {
    return this.#router.waiting;
  }

  /** The requests that have been forwarded and have no reply yet. */
  get forwarded(): number {
    return this.#forwarder.inFlight;
  }

  /** The groups with an overdue request that waits for a route or for another node's reply. They may be repeated. */
  overdueGroups(check: OverdueCheck): GroupId[] {
    return [...this.#router.overdueGroups(check), ...this.#forwarder.overdueGroups(check)];
  }

  get counts(): RoutingCounts {
    return {
      waiting: this.waiting,
      forwardsInFlight: this.forwarded,
      forwardsTotal: this.#forwarder.forwardedTotal,
      repliesHeldBytes: this.#replyFlow.heldBytes,
      repliesPostponed: this.#replyFlow.postponed,
      repliesDropped: this.#replyFlow.dropped,
    };
  }

  /**
   * Whether a MONITOR may be waiting for a request on this node (see `Request.traced`). If so, scripts record the
   * commands that they call.
   */
  get isTracing(): boolean {
    return this.#tracingUntilMs !== undefined;
  }

  #trace(): void {
    this.#tracingUntilMs = this.#dependencies.env.monotonicMs() + LEADER_WAIT_MS + REQUEST_MS_MAX;
  }

  /** Routes a request that originates on this node. */
  route(group: GroupId, request: Request, args: readonly Uint8Array[]): void {
    if (request.traced === true) this.#trace();
    const kind = request.allowStale ? undefined : trafficKindOf(request.spec.opcode);
    if (kind !== undefined) this.#dependencies.traffic.countLocal(group, request.redirect, kind);
    this.#router.route(group, request, args);
  }

  /** Reroutes requests that had no effect at the local replica. They go before all later requests. */
  reroute(group: GroupId, items: readonly PendingRequest[]): void {
    if (items.length > 0) this.#router.requeue(group, items);
  }

  /** Routes the group's waiting requests again, because its leader has changed or a link has gone up or down. */
  retry(group: GroupId): void {
    this.#forwarder.retarget(group);
    this.#router.drain(group);
  }

  /**
   * The local replica has lost its leadership, and now knows the outcome of all writes that it proposed. The later
   * writes that waited for this may proceed.
   */
  onWritesResolved(group: GroupId): void {
    this.#router.drain(group);
  }

  /** Routes a request that a node, which may be this one, has forwarded. */
  onForward(from: NodeId, forward: Forward): void {
    if (forward.traced === true) this.#trace();
    const request = this.#forwardReceiver.receive(from, forward);
    if (from === this.#dependencies.self) return this.#router.routeSelfForwarded(forward.group, request, forward.args);
    const kind = trafficKindOf(forward.opcode);
    if (kind !== undefined) this.#dependencies.traffic.countForwarded(forward.group, from, kind);
    this.#router.route(forward.group, request, forward.args);
  }

  onReply(from: NodeId, reply: ForwardReply): void {
    if (reply.standbyFence !== undefined) this.#dependencies.loadGuard?.learn(reply.standbyFence);
    if (reply.heldReplyBytes === undefined) return this.#forwarder.onReply(reply);
    const offer = { ...reply, from, bytes: reply.heldReplyBytes };
    this.#forwarder.onReply(reply, offer);
    this.replyReceiver.declineUnlessFetched(offer);
  }

  onReplyDropped(id: number): void {
    this.#forwarder.onReplyDropped(id);
  }

  onLinkDown(node: NodeId): void {
    this.#replyFlow.onLinkDown(node);
    this.largeMessages.onLinkDown(node);
    this.replySender.onLinkDown(node);
    this.replyReceiver.onLinkDown(node);
    this.#forwarder.onLinkDown(node);
  }

  /**
   * Handles the requests that other nodes have returned, and this node's replies to itself. The node calls it once per
   * iteration, before the replicas run.
   */
  beginIteration(): void {
    this.#willWriteLinks = true;
    this.#arrivals.invalidate();
    const replies = this.#selfReplies;
    this.#selfReplies = [];
    for (const reply of replies) this.#forwarder.onReply(reply);
    this.#forwarder.rerouteReturned();
    this.#writeReplies.routeOperations();
    this.replyReceiver.startWaiting();
  }

  /** The node calls this at the end of each iteration, after it has written to the links. */
  endIteration(): void {
    this.#willWriteLinks = false;
    this.#arrivals.invalidate();
    this.#replyFlow.pump();
    this.replySender.pump();
    this.largeMessages.pump();
  }

  tick(): void {
    const untilMs = this.#tracingUntilMs;
    if (untilMs !== undefined && this.#dependencies.env.monotonicMs() >= untilMs) this.#tracingUntilMs = undefined;
    this.#router.tick();
    this.#forwarder.tick();
    const nowMs = this.#dependencies.env.monotonicMs();
    const pausedMs = this.#dependencies.timeouts.pausedMs("any");
    this.replySender.tick(nowMs - pausedMs);
    this.replyReceiver.tick(nowMs, pausedMs);
    this.largeMessages.tick(pausedMs);
  }

  #deliver(to: NodeId, forward: Forward): void {
    if (to === this.#dependencies.self) this.onForward(to, forward);
    else if (isLargeRequest(forward.args, this.#dependencies.largeRequests)) {
      this.#dependencies.busyNodes.meter.add(handlingWorkOf(encodedBytesOf(forward.args)));
      this.largeMessages.send(to, encodeForward(forward));
    } else {
      if (isPartOfWrite(forward)) this.#dependencies.elections.onForward(to, forward.group);
      this.#dependencies.links.send(to, encodeForward(forward), ROUTING_QUEUE_BYTES_MAX, true);
      if (this.#willWriteLinks) return;
    }
    this.#dependencies.env.requestIteration();
  }

  #sendReply(to: NodeId, given: ForwardReply, repeatable: boolean): void {
    const { self, env, loadGuard, admission } = this.#dependencies;
    const response = loadGuard?.attachTo(given) ?? given;
    const { id, reply } = response;
    const bytes = reply === undefined ? 0 : replyBytes(reply);
    // A large reply is offered for fetching instead of being sent whole.
    const heldReplyBytes = bytes > admission.replies.limits.largeBytes ? replyMemoryBytes(reply as Reply) : undefined;
    if (to === self) this.#selfReplies.push(heldReplyBytes === undefined ? response : { ...response, heldReplyBytes });
    else if (heldReplyBytes === undefined) {
      this.#replyFlow.send(to, response, repeatable);
      if (this.#willWriteLinks && this.#replyFlow.heldBytes === 0) return;
    } else {
      this.replySender.hold(to, id, reply as Reply, heldReplyBytes);
      this.#replyFlow.send(to, { ...response, reply: undefined, heldReplyBytes }, false);
    }
    env.requestIteration();
  }
}
