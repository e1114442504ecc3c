import type { ScheduledWork } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { NO_PIPELINE } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { hasOrderedPipelines } from "../../replication/cluster/index.ts";
import { type Dispatcher, NOT_A_SCRIPT } from "../dispatch/index.ts";
import { recordCoordinatedWrite } from "../keyspace/index.ts";
import type { Tracker } from "../tracking/index.ts";
import { recheckPermission } from "./checks/index.ts";
import { EscalatedRequests, type InFlightRequest, type ShardOrder, TO_COORDINATOR } from "./requests/index.ts";
import type { Client, SharedState } from "./state/index.ts";

/**
 * Passes one client's requests to the node, each as soon as the client's earlier requests (`ShardOrder`) and admission
 * control allow. A request goes to the shard that owns its keys, or to the coordinator if its keys are in several
 * shards.
 *
 * This class also sends a request a second time in two cases, which `requests/index.ts` explains:
 * - A shard has escalated the request to the coordinator.
 * - The reply of a read was dropped, so the read has to be repeated.
 */
export class RequestSender {
  readonly #client: Client & ScheduledWork;
  readonly #shared: SharedState;
  readonly #node: NodeApi;
  readonly #dispatcher: Dispatcher;
  readonly #order: ShardOrder;
  readonly #escalated: EscalatedRequests;
  /**
   * The id that this connection's writes carry. Once a shard has escalated one write to the coordinator, it escalates
   * all later writes with the same id, so that they cannot overtake it (see `PipelineOrderFeature`). The connection
   * then switches to a new id.
   */
  #pipelineId: number = NO_PIPELINE;
  /** The value of `NodeApi.ownerChanges` when the last request started. That counter grows when slots move. */
  #ownerChanges: number;

  constructor(client: Client & ScheduledWork, shared: SharedState) {
    this.#client = client;
    this.#shared = shared;
    this.#node = shared.node;
    this.#ownerChanges = shared.node.ownerChanges;
    this.#dispatcher = shared.dispatcher;
    this.#order = client.order;
    this.#escalated = new EscalatedRequests(client.replies, client.order);
  }

  /** Whether any escalated requests are waiting to be sent to the coordinator. No command may start meanwhile. */
  get hasEscalated(): boolean {
    return this.#escalated.count > 0;
  }

  /** Sends the request, and reserves its position in the reply queue. Returns false if the request must wait. */
  start(request: InFlightRequest): boolean {
    const client = this.#client;
    const { ownerChanges } = this.#node;
    if (ownerChanges !== this.#ownerChanges && !this.#rerouteAfterMove(request)) return false;
    // With the setting `ordered-pipelines`, a request also waits for the earlier requests to other shards.
    const isOrdered = client.orderedPipelines ?? hasOrderedPipelines(this.#node.map);
    if (this.#shared.pause.holds(request.isWrite) || !this.#order.mayStart(request, isOrdered)) return false;
    if (request.isWrite && !this.#dispatcher.admitWrite(request, client)) return false;
    // A script that uses keys of other shards is escalated, and then runs later. Commands to those shards must not
    // overtake it, so it is marked as a barrier: while it is in flight, the connection sends nothing to another shard.
    // A write in a session needs no barrier, because its client takes care of the order.
    if (request.scriptId !== NOT_A_SCRIPT && request.sessionHeader === undefined) {
      request.isBarrier = this.#dispatcher.mayLeaveShard(request.scriptId);
    }
    // The first request after a move of slots is a barrier too, because its keys may now be in several shards.
    request.isBarrier ||= ownerChanges !== this.#ownerChanges;
    this.#ownerChanges = ownerChanges;
    // A log operation, such as opening a session, has no `spec.run` and gets no pipeline id. With an id it could be
    // escalated, and the coordinator could not run it.
    if (request.isWrite && request.group !== TO_COORDINATOR && request.spec.run !== undefined) {
      if (this.#pipelineId === NO_PIPELINE) this.#pipelineId = this.#dispatcher.nextPipelineId();
      request.pipelineId = this.#pipelineId;
    }
    this.#order.started(request);
    this.#shared.requestsInFlight += 1;
    client.replies.enqueue(request);
    // A script or EXEC runs other commands. If any client uses MONITOR, the request is traced, which means that its
    // reply lists the calls of its scripts. The commands may also publish messages, which must not overtake the reply.
    if (request.mayCallCommands) {
      request.traced = this.#shared.monitors.size > 0;
      client.replies.holdMessagesAfter(request);
    }
    if (client.tracker !== undefined) this.#track(client.tracker, request);
    this.#send(request);
    return true;
  }

  /**
   * Looks up the request's shard again after slots have moved. Returns false while earlier requests are in flight. The
   * shard that used to own a slot may still escalate an earlier request, which this request must not overtake.
   */
  #rerouteAfterMove(request: InFlightRequest): boolean {
    if (!this.#order.isIdle) return false;
    if (request.group !== TO_COORDINATOR) request.group = this.#node.shardOf(request.slot) ?? request.group;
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

  #send(request: InFlightRequest): void {
    if (request.group !== TO_COORDINATOR) return this.#node.execute(request);
    // A later WAIT must know which shards the client has written to.
    if (request.isWrite) recordCoordinatedWrite(this.#client, this.#node, this.#dispatcher.shardsUsedBy(request));
    this.#node.coordinate(request);
  }

  /** Repeats the reads whose replies were dropped (`ReplyQueue.dropReplyIfNeeded` says when that happens). */
  repeatReads(): void {
    this.#client.replies.repeatReads((request) => {
      this.#shared.requestsInFlight += 1;
      this.#sendAgain(request);
    });
  }

  /** Sends the escalated requests to the coordinator, once no other request of the client is running. */
  resendEscalated(): void {
    if (!this.hasEscalated) return;
    const { count } = this.#escalated;
    this.#escalated.resend((request) => this.#sendAgain(request));
    if (this.#escalated.count < count) this.#node.requestIteration();
  }

  /**
   * Sends a request again. A repeated read returns current data, possibly long after its ACL check, so the read is
   * checked again against the current rules.
   */
  #sendAgain(request: InFlightRequest): void {
    const error = request.isWrite ? undefined : recheckPermission(request, this.#client, this.#shared);
    if (error === undefined) return this.#send(request);
    request.complete(error);
    this.#node.requestIteration();
  }

  /** A shard has escalated the request. It now waits until `resendEscalated` sends it to the coordinator. */
  onEscalated(request: InFlightRequest): void {
    if (request.isWrite) this.#pipelineId = NO_PIPELINE;
    if (request.scriptId !== NOT_A_SCRIPT) this.#dispatcher.scripts.escalated(request.scriptId);
    this.#escalated.add(request);
  }

  onCompleted(request: InFlightRequest): void {
    if (request.scriptId !== NOT_A_SCRIPT && request.group !== TO_COORDINATOR)
      this.#dispatcher.scripts.ranOnShard(request.scriptId, request.reply as Reply);
    this.#order.completed(request);
    this.#dispatcher.release(request);
  }

  /** Call this when the client has disconnected, before the reply queue is cleared. Its escalated writes still run. */
  close(): void {
    this.#escalated.close();
  }
}
