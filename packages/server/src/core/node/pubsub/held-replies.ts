import type { Reply } from "../../execution/commands/index.ts";
import { NO_PIPELINE } from "../../execution/state-machine/index.ts";
import type { ReplyGate, Request } from "../../replication/replica/index.ts";

class Round {
  readonly replies: [Request, Reply][] = [];
  readonly orders = new Set<number | string>();
}

/**
 * Holds the reply of a script that has published until the reachable nodes have received its messages. The client's
 * next message may take another path, and could otherwise overtake them. Nothing is lost if the wait ends early.
 *
 * The later replies of the same pipeline wait too, because an EXEC publishes when its node gets the reply. The limits on
 * the requests in flight bound the held replies.
 */
export class HeldReplies implements ReplyGate {
  /** Returns false, and never calls `done`, if there is no node to wait for. */
  readonly #roundTrip: (done: () => void) => boolean;
  #inFlight: Round | undefined;
  #next: Round | undefined;

  constructor(roundTrip: (done: () => void) => boolean) {
    this.#roundTrip = roundTrip;
  }

  complete(
    request: Request,
    reply: Reply,
    hasPublished: boolean,
    order: number | string = request.pipelineId ?? NO_PIPELINE,
  ): void {
    if (hasPublished) this.#next ??= new Round();
    let round = this.#next;
    if (!hasPublished && round?.orders.has(order) !== true)
      round = this.#inFlight?.orders.has(order) === true ? this.#inFlight : undefined;
    if (round === undefined) return request.complete(reply);
    round.replies.push([request, reply]);
    if (order !== NO_PIPELINE) round.orders.add(order);
  }

  get isWaitingForRound(): boolean {
    return this.#inFlight === undefined && this.#next !== undefined;
  }

  /** Begins a round for the replies of this iteration, unless one is in flight. */
  endIteration(): void {
    while (this.isWaitingForRound) {
      this.#inFlight = this.#next;
      this.#next = undefined;
      if (!this.#roundTrip(this.#release)) this.#release();
    }
  }

  readonly #release = (): void => {
    const { replies } = this.#inFlight as Round;
    this.#inFlight = undefined;
    for (const [request, reply] of replies) request.complete(reply);
  };
}
