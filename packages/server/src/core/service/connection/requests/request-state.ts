import { assert } from "../../../base/index.ts";

/**
 * The states of a request. Most requests take the path held, running, answered, finished. Each state is one bit, so
 * that a set of states is a number.
 */
export const RequestState = {
  /** The request has been built, but not sent. It is not in the reply queue yet. */
  held: 1,
  /** A shard or the coordinator has the request. An EXEC stays in this state until its local commands have run, and their messages are confirmed. */
  running: 2,
  /** A read is running, but an earlier read runs again and may see newer data. Its result will be dropped. */
  outdated: 4,
  /** The shard has escalated the request, which waits to be sent to it again, or to the coordinator. */
  escalated: 8,
  /** A read has lost its reply, or the node has postponed it. It waits to be repeated. */
  dropped: 16,
  /** The request has its reply, which waits for the earlier replies. A read can still lose it. */
  answered: 32,
  /** The reply has been encoded, or the request was rejected while it was held. */
  finished: 64,
} as const;
export type RequestState = (typeof RequestState)[keyof typeof RequestState];

const { held, running, outdated, escalated, dropped, answered, finished } = RequestState;

/** The states that may follow each state. Only `RequestSender.send` makes a request running. */
const NEXT_STATES: Readonly<Record<RequestState, number>> = {
  [held]: running | finished,
  [running]: answered | outdated | escalated | dropped,
  [outdated]: answered | escalated | dropped,
  [escalated]: running,
  [dropped]: running,
  [answered]: finished | dropped,
  [finished]: 0,
};

/** The node will report the request's outcome. */
export const AT_NODE: number = running | outdated;
/** The request will be repeated. A write is never in these states. */
const TO_REPEAT = outdated | dropped;
/** The request counts against the node's limit. A dropped read does not, because it may wait for its client. */
const IN_FLIGHT = AT_NODE | escalated;
/** The request may still read or write keys, so `ShardOrder` must count it. */
export const UNANSWERED: number = IN_FLIGHT | dropped;

/** Returns 1 if a transition enters the set of states, -1 if it leaves the set, and otherwise 0. */
export const changeIn = (states: number, from: RequestState, to: RequestState): number =>
  ((states & to) === 0 ? 0 : 1) - ((states & from) === 0 ? 0 : 1);

const nameOf = (state: RequestState): string | undefined =>
  Object.entries(RequestState).find(([, value]) => value === state)?.[0];

export function assertTransition(from: RequestState, to: RequestState, isWrite: boolean): void {
  if ((NEXT_STATES[from] & to) !== 0 && !(isWrite && (TO_REPEAT & to) !== 0)) return;
  assert(false, `a ${isWrite ? "write" : "read"} that is ${nameOf(from)} cannot become ${nameOf(to)}`);
}

/** Counts one connection's requests by their states. The numbers change only when a request changes its state. */
export class RequestCounts {
  #atNode = 0;
  #escalated = 0;
  #toRepeat = 0;
  readonly #total: { requestsInFlight: number };

  /** `total` is shared by all connections of the node. */
  constructor(total: { requestsInFlight: number }) {
    this.#total = total;
  }

  get hasRequestsAtNode(): boolean {
    return this.#atNode > 0;
  }

  get hasEscalated(): boolean {
    return this.#escalated > 0;
  }

  get hasReadsToRepeat(): boolean {
    return this.#toRepeat > 0;
  }

  /** Whether a request has to be sent again. No command may start meanwhile, because it could overtake that request. */
  get hasRequestsToResend(): boolean {
    return this.#escalated + this.#toRepeat > 0;
  }

  onTransition(from: RequestState, to: RequestState): void {
    this.#atNode += changeIn(AT_NODE, from, to);
    this.#escalated += changeIn(escalated, from, to);
    this.#toRepeat += changeIn(TO_REPEAT, from, to);
    this.#total.requestsInFlight += changeIn(IN_FLIGHT, from, to);
  }
}
