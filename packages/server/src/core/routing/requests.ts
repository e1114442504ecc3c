import { type Complaints, type GroupId, LEADERLESS_HOLD_MS, type NodeId, REQUEST_MS_MAX } from "../base/index.ts";
import type { CommandSpec } from "../command/index.ts";
import { type Answer, encodeForward, type Forward } from "../messages/index.ts";
import type { Request, Rerouted } from "../replica/index.ts";
import { AnswersOut } from "./answers-out.ts";
import { ArrivalClock } from "./arrival-clock.ts";
import { ForwardIn } from "./forward-in.ts";
import { ForwardOut } from "./forward-out.ts";
import { Router } from "./router.ts";
import type { RoutingSite } from "./site.ts";

export interface RequestCounts {
  /** Requests that are waiting for a reachable leader. */
  readonly waiting: number;
  /** Requests that were forwarded to another node and have no reply yet. */
  readonly forwardsInFlight: number;
  /** All forwarding attempts. A request that is returned and forwarded again counts twice. */
  readonly forwardsTotal: number;
  /** Bytes of replies to other nodes that are waiting for capacity on their link. */
  readonly repliesHeldBytes: number;
  readonly repliesPostponed: number;
  readonly repliesDropped: number;
}

/**
 * The ways of requests through the node: from clients and other nodes to the replicas here, to other nodes, and back.
 * Ties together the router, what this node forwards, and what is forwarded to it (perhaps by itself).
 */
export class Requests {
  readonly #site: RoutingSite;
  readonly #arrivals: ArrivalClock;
  readonly #router: Router;
  readonly #out: ForwardOut;
  readonly #in: ForwardIn;
  readonly #answers: AnswersOut;
  /** Answers of this node to itself: given in the next pass, never inside the call that asked. */
  #selfAnswers: Answer[] = [];
  /** When the latest traced request will have been answered. Undefined once that time has passed. */
  #tracingUntilMs: number | undefined;

  constructor(
    site: RoutingSite,
    commandOf: (opcode: number) => CommandSpec | undefined,
    complaints: Pick<Complaints, "log">,
  ) {
    this.#site = site;
    this.#answers = new AnswersOut(site.links);
    this.#arrivals = new ArrivalClock(() => site.env.monotonicMs());
    this.#out = new ForwardOut(
      site,
      (to, forward) => this.#deliver(to, forward),
      (group, items) => this.#router.requeue(group, items),
    );
    this.#router = new Router(site, this.#arrivals, this.#out);
    this.#in = new ForwardIn(site, commandOf, complaints, (to, answer, repeatable) =>
      this.#answer(to, answer, repeatable),
    );
  }

  /** Requests that wait for a way. */
  get waiting(): number {
    return this.#router.waiting;
  }

  /** Requests that were forwarded and have no answer yet. */
  get forwarded(): number {
    return this.#out.open;
  }

  get counts(): RequestCounts {
    return {
      waiting: this.waiting,
      forwardsInFlight: this.forwarded,
      forwardsTotal: this.#out.taken,
      repliesHeldBytes: this.#answers.heldBytes,
      repliesPostponed: this.#answers.postponed,
      repliesDropped: this.#answers.dropped,
    };
  }

  /** A request that is open here may be traced (`Request.traced`), so scripts record the commands that they call. */
  get isTracing(): boolean {
    return this.#tracingUntilMs !== undefined;
  }

  #trace(): void {
    this.#tracingUntilMs = this.#site.env.monotonicMs() + LEADERLESS_HOLD_MS + REQUEST_MS_MAX;
  }

  route(group: GroupId, request: Request, args: readonly Uint8Array[]): void {
    if (request.traced === true) this.#trace();
    this.#router.route(group, request, args);
  }

  /** See `NodeSite.reroute`. */
  reroute(group: GroupId, items: readonly Rerouted[]): void {
    if (items.length > 0) this.#router.requeue(group, items);
  }

  /** The group's leader changed, or a link came or went. */
  retry(group: GroupId): void {
    this.#out.retarget(group);
    this.#router.drain(group);
  }

  /** What waited for writes of the group to be settled need not wait any more. */
  settled(group: GroupId): void {
    this.#router.drain(group);
  }

  onForward(from: NodeId, forward: Forward): void {
    if (forward.traced === true) this.#trace();
    const request = this.#in.receive(from, forward);
    if (from === this.#site.self) this.#router.routeOwn(forward.group, request, forward.args);
    else this.#router.route(forward.group, request, forward.args);
  }

  onAnswer(answer: Answer): void {
    this.#out.onAnswer(answer);
  }

  onLinkDown(node: NodeId): void {
    this.#answers.onLinkDown(node);
    this.#out.onLinkDown(node);
  }

  /** Once a pass, before the replicas have their turn: what came back from other nodes, and answers to itself. */
  takeBack(): void {
    this.#arrivals.moveOn();
    const answers = this.#selfAnswers;
    this.#selfAnswers = [];
    for (const answer of answers) this.#out.onAnswer(answer);
    this.#out.returnGivenBack();
  }

  /** At the end of each pass, after the links were flushed. */
  pumpAnswers(): void {
    this.#arrivals.moveOn();
    this.#answers.pump();
  }

  tick(): void {
    const untilMs = this.#tracingUntilMs;
    if (untilMs !== undefined && this.#site.env.monotonicMs() >= untilMs) this.#tracingUntilMs = undefined;
    this.#router.tick();
    this.#out.tick();
  }

  #deliver(to: NodeId, forward: Forward): void {
    if (to === this.#site.self) this.onForward(to, forward);
    else this.#site.links.send(to, encodeForward(forward), undefined, true);
    this.#site.env.requestPass();
  }

  #answer(to: NodeId, answer: Answer, repeatable: boolean): void {
    if (to === this.#site.self) this.#selfAnswers.push(answer);
    else this.#answers.send(to, answer, repeatable);
    this.#site.env.requestPass();
  }
}
