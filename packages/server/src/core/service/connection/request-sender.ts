import { databaseOf } from "../../base/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import {
  type ErrorReply,
  isConflict,
  isReadOverLimits,
  LANE_REFUSALS,
  NIL,
  READ_ONLY,
  type Reply,
} from "../../execution/commands/index.ts";
import { NO_PIPELINE } from "../../execution/state-machine/index.ts";
import type { CoordinationReason, NodeApi } from "../../node/index.ts";
import { AtomicRead, AtomicReadOrder, type Dispatcher, NOT_A_SCRIPT } from "../dispatch/index.ts";
import { isReadOnlyFor, recordCoordinatedWrite } from "../keyspace/index.ts";
import type { Tracker } from "../tracking/index.ts";
import { recheckPermission } from "./checks/index.ts";
import { IndexRequest } from "./index-request.ts";
import { PathChooser } from "./path-chooser.ts";
import {
  EscalatedRequests,
  type InFlightRequest,
  RequestState,
  SEVERAL_SHARDS,
  type ShardOrder,
  spansShards,
  TO_COORDINATOR,
} from "./requests/index.ts";
import type { Client, SharedState } from "./state/index.ts";

/**
 * Passes one client's requests to the node. A request goes to the shard that owns its keys, or to the coordinator if
 * its keys are in several shards. Before that, it may have to wait for admission control, or for the client's earlier
 * requests: `ShardOrder` counts the requests in flight to each shard, and decides whether the next one may start.
 *
 * This class also sends a request a second time in two cases, which `requests/index.ts` explains:
 * - A shard has escalated the request, which now returns to that shard or goes to the coordinator.
 * - The reply of a read was dropped, so the read has to be repeated.
 */
export class RequestSender {
  readonly #client: Client & ScheduledWork;
  readonly #shared: SharedState;
  readonly #node: NodeApi;
  readonly #dispatcher: Dispatcher;
  readonly #order: ShardOrder;
  readonly #paths: PathChooser;
  readonly #escalated: EscalatedRequests;
  /** Undefined until the first atomic read of several shards. */
  #atomicReads: AtomicReadOrder | undefined;
  /**
   * The id that this connection's writes carry. Once a shard has escalated one write, it escalates
   * all later writes with the same id, so that they cannot overtake it. The connection then switches to a new id, so
   * that its future writes can run on the shard again.
   */
  #pipelineId: number = NO_PIPELINE;
  /** `NodeApi.ownerChanges` when the last request started. That counter grows when slots move to another shard. */
  #ownerChanges: number;

  constructor(client: Client & ScheduledWork, shared: SharedState) {
    this.#client = client;
    this.#shared = shared;
    this.#node = shared.node;
    this.#ownerChanges = shared.node.ownerChanges;
    this.#dispatcher = shared.dispatcher;
    this.#order = client.order;
    this.#paths = new PathChooser(client.order, shared.node, shared.dispatcher.scripts);
    this.#escalated = new EscalatedRequests(client.replies, shared.node.lockConflicts, () => {
      client.wake();
      shared.node.requestIteration();
    });
  }

  /**
   * Sends a held, escalated or dropped request. This is the only way to the node, so whatever must hold each time that
   * a request runs is checked here. With `failure`, the request fails instead. An escalated request goes to the
   * coordinator, unless it is sent `toShard`.
   *
   * Returns true if the request is in the reply queue, where it will get its reply. For a held request, the result may
   * also be false if it must wait, or the error with which the caller must reject it.
   */
  send(request: InFlightRequest, failure?: ErrorReply, toShard = false): boolean | ErrorReply {
    const client = this.#client;
    const error = failure ?? this.#recheck(request);
    const { state } = request;
    if (state === RequestState.held) {
      if (error !== undefined) {
        request.markRejected();
        return error;
      }
      if (!this.#admit(request)) return false;
      this.#enqueue(request);
    }
    const isSkipped = error !== undefined || (client.closed && !request.isWrite);
    if (state === RequestState.escalated && (toShard || request.group === TO_COORDINATOR))
      this.#retry(request, toShard, isSkipped);
    else this.#route(request);
    request.markRunning();
    if (isSkipped) {
      request.complete(error ?? NIL);
      this.#node.requestIteration();
    } else if (request.group === TO_COORDINATOR) {
      // A later WAIT must know which shards the client has written to.
      if (request.isWrite) recordCoordinatedWrite(client, this.#node, this.#dispatcher.shardsUsedBy(request));
      this.#node.coordinate(request, this.#reasonToCoordinate(request, state));
    } else if (request.group === SEVERAL_SHARDS) this.#startOnSeveralShards(request);
    else this.#node.execute(request);
    return true;
  }

  #startOnSeveralShards(request: InFlightRequest): void {
    if (request instanceof IndexRequest) return request.start();
    this.#atomicReads ??= this.#newAtomicReadOrder();
    new AtomicRead(request, databaseOf(request.slot), this.#node, this.#atomicReads).start();
  }

  /** `state` is the request's state before it was sent. */
  #reasonToCoordinate(
    { hasJoined, scriptId, spansShardsForOrder }: InFlightRequest,
    state: RequestState,
  ): CoordinationReason {
    if (state !== RequestState.held) return state === RequestState.escalated ? "escalated" : "other";
    if (hasJoined) return this.#order.hasCrossShardRequests ? "joined" : "pipeline";
    if (spansShardsForOrder) return "pipeline";
    return scriptId === NOT_A_SCRIPT ? "keys" : "script";
  }

  /**
   * Returns an error if the request was allowed when it arrived, but no longer is. A client can delay its own requests
   * for a long time, by not reading its replies.
   */
  #recheck(request: InFlightRequest): ErrorReply | undefined {
    const client = this.#client;
    if (request.checkedForUser !== client.user) {
      const denied = recheckPermission(request, client, this.#shared);
      if (denied !== undefined) return denied;
      request.checkedForUser = client.user;
    }
    // A held request may have waited for an EXEC that contained SUBSCRIBE. In RESP2, few commands are allowed after
    // that. Any other request has started before the subscription.
    if (request.state !== RequestState.held) return undefined;
    const { lane } = client;
    if (lane !== undefined && (request.group !== lane.shard || this.#node.shardOf(request.slot) !== lane.shard))
      return LANE_REFUSALS.otherShards;
    // The cluster may have become read-only since, or since MULTI. Sessions may still be opened and closed.
    if (request.isWrite && isReadOnlyFor(client, this.#node) && request.spec.run !== undefined) return READ_ONLY;
    return client.subscriber?.checkCommand(request.clientSpec, request.clientArgs);
  }

  /**
   * Decides where the request runs this time. A repeated read keeps its `group` even if its slot has moved. The node
   * finds the new owner by the slot, and `group` keeps the read in order with those that were sent together with it.
   */
  #route(request: InFlightRequest): void {
    if (request.state === RequestState.escalated) {
      request.pipelineId = NO_PIPELINE;
      this.#order.moveToCoordinator(request);
    }
    // READONLY lets a follower answer a read, but the coordinator always reads from leaders. So must a client with a
    // WATCH that a leader has answered, because EXEC would not notice a stale read.
    request.allowStale &&= request.group !== TO_COORDINATOR && this.#client.transaction?.hasWatchOnLeader !== true;
  }

  /** A request that `isSkipped` gets no pipeline id, because its reply does not mean that it has overtaken others. */
  #retry(request: InFlightRequest, toShard: boolean, isSkipped: boolean): void {
    const { staysLogged } = request;
    if (request.group === TO_COORDINATOR) this.#order.returnFromCoordinator(request, toShard, staysLogged);
    else this.#order.retryOnShard(request, staysLogged);
    request.shardRetries += 1;
    const entersLog = request.isLogged && !isSkipped;
    // With an id, the coordinator would bound the write again.
    const keepsId = entersLog && (toShard || !request.isOverLimits);
    if (request.pipelineId !== NO_PIPELINE) request.pipelineId = keepsId ? this.#currentPipelineId() : NO_PIPELINE;
    if (entersLog && toShard) this.#dispatcher.countInBudget(request, request.group);
  }

  #currentPipelineId(): number {
    if (this.#pipelineId === NO_PIPELINE) this.#pipelineId = this.#dispatcher.nextPipelineId();
    return this.#pipelineId;
  }

  /** Returns false if a held request must wait. Otherwise admission control has counted it, so it must be sent. */
  #admit(request: InFlightRequest): boolean {
    const client = this.#client;
    if (this.#node.ownerChanges !== this.#ownerChanges && !this.#rerouteAfterMove(request)) return false;
    const mode = this.#shared.pipelineOrderFor(client);
    const isOrdered = mode === true;
    if (this.#shared.pause.holds(request.isWrite)) return false;
    this.#order.prepare(request, mode === "slot");
    this.#paths.choose(request, isOrdered);
    if (!this.#order.mayStart(request, isOrdered)) {
      this.#paths.onHeld(request, isOrdered);
      return false;
    }
    const isAdmitted = !request.isLogged || this.#admitLogged(request);
    if (isAdmitted) this.#paths.onStarted(request, isOrdered);
    else this.#paths.onNotAdmitted(request);
    return isAdmitted;
  }

  #admitLogged(request: InFlightRequest): boolean {
    const client = this.#client;
    // A client that has closed its side may be gone. Its first reply then resets the connection, which would drop the
    // writes that wait for a budget.
    const group = spansShards(request.group) || client.isHalfClosed ? undefined : request.group;
    if (request.isWrite) return this.#dispatcher.admitWrite(request, client, group, client.replies.length);
    return group === undefined || this.#dispatcher.admitToLog(request, client, group, client.replies.length);
  }

  /** Every command that the client has sent so far has started. */
  onInputDrained(): void {
    this.#paths.onInputDrained();
  }

  /** Gives the request its place in the connection's order, which it keeps however often it is sent. */
  #enqueue(request: InFlightRequest): void {
    const client = this.#client;
    const { ownerChanges } = this.#node;
    // A script that uses keys of other shards is escalated, and so runs later. Commands to those shards must not
    // overtake it, so it is marked as a barrier: while it is in flight, the connection sends nothing to another shard.
    // A write in SHERD.ONCE needs no barrier, because the node promises no order for it. That is up to its client.
    if (request.scriptId !== NOT_A_SCRIPT && request.sessionHeader === undefined) {
      request.isBarrier = this.#dispatcher.mayLeaveShard(request.scriptId);
    }
    // The first request after a move of slots is a barrier too. Its keys may have been in one shard when it was
    // parsed, and be in several shards now. It is then escalated.
    request.isBarrier ||= ownerChanges !== this.#ownerChanges;
    this.#ownerChanges = ownerChanges;
    // A log operation, such as opening a session, has no command handler (`spec.run`), so the coordinator cannot run
    // it. It gets no pipeline id, because a shard would otherwise escalate it along with an earlier write.
    // Nor do the writes of a lane, which belong to different clients.
    const isOrdered = request.spec.run !== undefined && client.lane === undefined;
    // At the coordinator, the id also gives a read that has joined others the limits of a logged read.
    const needsId =
      request.group === TO_COORDINATOR
        ? !request.isUnorderedWrite && (request.isLogged || request.hasJoined)
        : request.isLogged;
    if (needsId && isOrdered) request.pipelineId = this.#currentPipelineId();
    client.replies.enqueue(request);
    this.#order.enqueued(request);
    // A script or EXEC calls other commands, which has two consequences:
    // - MONITOR must show the calls of a script. `traced` makes the shard list them in the reply.
    // - One of the commands may be PUBLISH, whose message must not reach this client before the reply.
    if (request.mayCallCommands) {
      request.traced = this.#shared.monitors.size > 0;
      client.replies.holdMessagesAfter(request);
    }
    if (client.tracker !== undefined) this.#track(client.tracker, request);
  }

  /**
   * Looks up the request's shard again after slots have moved. Returns false while earlier requests are in flight,
   * because a slot's old shard may still escalate one of them. This request could then overtake it on the new shard.
   */
  #rerouteAfterMove(request: InFlightRequest): boolean {
    if (!this.#order.isIdle) return false;
    if (request.group !== TO_COORDINATOR && request.group !== SEVERAL_SHARDS)
      request.group = this.#node.shardOf(request.slot) ?? request.group;
    return true;
  }

  /**
   * Registers the request for client-side caching (CLIENT TRACKING). The keys that a script reads are known only after
   * it has run. A script is therefore traced, as for MONITOR, so that its reply lists the commands that it called.
   */
  #track(tracker: Tracker, request: InFlightRequest): void {
    request.tracked = this.#shared.tracking.beginRead(tracker, request, true);
    request.traced ||=
      request.tracked !== undefined && (request.scriptId !== NOT_A_SCRIPT || request.spec.hasUndeclaredKeys === true);
  }

  /** Repeats the reads whose replies were dropped. */
  repeatReads(): void {
    this.#client.replies.repeatReads((request) => this.send(request));
  }

  /** Sends the escalated requests again, once no other request of the client is running. */
  resendEscalated(): void {
    const { hasEscalated, hasRequestsAtNode } = this.#client.requests;
    if (!hasEscalated || hasRequestsAtNode) return;
    const haveSlotsMoved = this.#node.ownerChanges !== this.#ownerChanges;
    if (this.#escalated.resend(haveSlotsMoved, (request, failure, toShard) => this.send(request, failure, toShard)))
      this.#node.requestIteration();
  }

  /** The request has been escalated. It now waits until `resendEscalated` sends it again. */
  onEscalated(request: InFlightRequest, reply: Reply): void {
    if (isReadOverLimits(reply)) this.#order.onCostlyRead(request);
    this.#escalated.onEscalated(request, reply, this.#order.expectsCheapRead(request));
    if (request.isLogged) this.#pipelineId = NO_PIPELINE;
    if (request.scriptId === NOT_A_SCRIPT || request.group === TO_COORDINATOR) return;
    // Only its repetition as an ordinary read shows whether a read-only script needs the coordinator.
    if (request.isLogged === request.isWrite || isConflict(reply))
      this.#dispatcher.scripts.escalated(request.scriptId, reply);
  }

  onCompleted(request: InFlightRequest): void {
    if (request.scriptId !== NOT_A_SCRIPT && request.group !== TO_COORDINATOR)
      this.#dispatcher.scripts.ranOnShard(request.scriptId, request.reply as Reply);
    if (request.spec.blocks !== undefined)
      this.#client.onAttemptEnd?.(request.group !== TO_COORDINATOR && request.reply?.type !== "error");
    this.#dispatcher.release(request);
  }

  /** Call this when the client has disconnected, before the reply queue is cleared. Its escalated writes still run. */
  close(): void {
    this.#escalated.close();
  }

  /** A closure inside the method that sends requests would cost an allocation for each of them. */
  #newAtomicReadOrder(): AtomicReadOrder {
    return new AtomicReadOrder(this.#client, (read) => this.#recheck(read as InFlightRequest));
  }
}
