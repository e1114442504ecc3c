import type { ScheduledWork } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { NO_CHAIN } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { clusterSettingsOf } from "../../replication/cluster/index.ts";
import { type Dispatcher, NO_SCRIPT } from "../dispatch/index.ts";
import { recordCoordinatedWrite } from "../keyspace/index.ts";
import { requestRefusalOf } from "./refusals/index.ts";
import { COORDINATOR, type InFlightRequest, RefusedRequests, type ShardOrder } from "./requests/index.ts";
import type { Client, SharedState } from "./state/index.ts";

/**
 * Sends one client's requests to the shards and to the coordinator, when their order and admission control allow it. It
 * also sends them again: reads whose replies were dropped, and requests that a shard has refused.
 */
export class RequestSender {
  readonly #client: Client & ScheduledWork;
  readonly #shared: SharedState;
  readonly #node: NodeApi;
  readonly #dispatcher: Dispatcher;
  readonly #order: ShardOrder;
  readonly #refused: RefusedRequests;
  /** The chain id of the next write (see `ChainFeature`). The first write after a refusal starts a new chain. */
  #chain: number = NO_CHAIN;
  /** The value of `NodeApi.ownerChanges` when the requests in flight were routed. It changes when slots move. */
  #ownerChanges: number;

  constructor(client: Client & ScheduledWork, shared: SharedState) {
    this.#client = client;
    this.#shared = shared;
    this.#node = shared.node;
    this.#ownerChanges = shared.node.ownerChanges;
    this.#dispatcher = shared.dispatcher;
    this.#order = client.order;
    this.#refused = new RefusedRequests(client.replies, client.order);
  }

  /** Whether requests wait to be sent to the coordinator. No command may start meanwhile. */
  get hasRefused(): boolean {
    return this.#refused.count > 0;
  }

  /** Sends the request and queues its reply. Returns false, and does neither, if the request must wait. */
  start(request: InFlightRequest): boolean {
    const client = this.#client;
    const { ownerChanges } = this.#node;
    if (ownerChanges !== this.#ownerChanges && !this.#followMove(request)) return false;
    const isOrdered = client.orderedPipelines ?? clusterSettingsOf(this.#node.map).orderedPipelines;
    if (this.#shared.pause.holds(request.write) || !this.#order.mayStart(request, isOrdered)) return false;
    if (request.write && !this.#dispatcher.admitWrite(request, client)) return false;
    // A script that may need the coordinator runs alone, so that no later command overtakes it. A client with its own
    // session is exempt, because it keeps the order of its writes itself.
    if (request.script !== NO_SCRIPT && request.origin === undefined) {
      request.isExclusive = this.#dispatcher.mayLeaveShard(request.script);
    }
    // If slots have just moved, the keys of this request may now be in several shards, so it also runs alone.
    request.isExclusive ||= ownerChanges !== this.#ownerChanges;
    this.#ownerChanges = ownerChanges;
    // A chained write may be sent to the coordinator, which cannot run log operations such as opening a session.
    if (request.write && request.group !== COORDINATOR && request.spec.run !== undefined) {
      if (this.#chain === NO_CHAIN) this.#chain = this.#dispatcher.nextChain();
      request.chain = this.#chain;
    }
    this.#order.started(request);
    this.#shared.requestsInFlight += 1;
    client.replies.enqueue(request);
    if (request.mayRunScripts) {
      request.traced = this.#shared.monitors.size > 0;
      client.replies.holdMessagesAfter(request);
    }
    this.#send(request);
    return true;
  }

  /**
   * Routes the request again after slots have moved. Returns false while other requests are in flight, because the
   * former owner may still refuse one, and this request must not overtake it.
   */
  #followMove(request: InFlightRequest): boolean {
    if (!this.#order.isIdle) return false;
    if (request.group !== COORDINATOR) request.group = this.#node.shardOf(request.slot) ?? request.group;
    return true;
  }

  #send(request: InFlightRequest): void {
    if (request.group !== COORDINATOR) return this.#node.execute(request);
    if (request.write) recordCoordinatedWrite(this.#client, this.#node, this.#dispatcher.shardsUsedBy(request));
    this.#node.coordinate(request);
  }

  /** Repeats the reads whose replies were dropped as outdated or too large to buffer. */
  repeatReads(): void {
    this.#client.replies.repeatReads((request) => {
      this.#shared.requestsInFlight += 1;
      this.#sendAgain(request);
    });
  }

  /** Sends refused requests to the coordinator, if it is their turn. */
  resendRefused(): void {
    if (!this.hasRefused) return;
    const { count } = this.#refused;
    this.#refused.resend((request) => this.#sendAgain(request));
    if (this.#refused.count < count) this.#node.requestIteration();
  }

  /** A read returns the current data, possibly much later, so it is checked against the current ACL rules. */
  #sendAgain(request: InFlightRequest): void {
    const refusal = request.write ? undefined : requestRefusalOf(request, this.#client, this.#shared);
    if (refusal === undefined) return this.#send(request);
    request.complete(refusal);
    this.#node.requestIteration();
  }

  onRefused(request: InFlightRequest): void {
    if (request.write) this.#chain = NO_CHAIN;
    if (request.script !== NO_SCRIPT) this.#dispatcher.scripts.refused(request.script);
    this.#refused.add(request);
  }

  onCompleted(request: InFlightRequest): void {
    if (request.script !== NO_SCRIPT && request.group !== COORDINATOR)
      this.#dispatcher.scripts.ranOnShard(request.script, request.reply as Reply);
    this.#order.completed(request);
    this.#dispatcher.release(request);
  }

  /** The client has disconnected. Call this before the reply queue is cleared. */
  close(): void {
    this.#refused.close();
  }
}
