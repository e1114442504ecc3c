import { COORDINATED_MS_MAX, coverageProbe, MIB, utf8 } from "../../base/index.ts";
import { errorReply, noEffectError, type Reply } from "../../execution/commands/index.ts";
import type { BatchRequest } from "../../execution/cross-shard/index.ts";
import {
  type Decisions,
  RANDOM_BASE_MIN,
  REFUSE,
  type SessionHeader,
  type WriterId,
} from "../../execution/state-machine/index.ts";
import type { OverdueCheck, PendingRequest, Request } from "../replica/index.ts";

/** The maximum number and total size of the queued requests. Further requests wait in the router. */
const QUEUE_REQUESTS_MAX = 16_384;
const QUEUE_BYTES_MAX: number = 64 * MIB;
export const BATCH_REQUESTS_MAX = 512;

const WAITED_TOO_LONG: Reply = noEffectError(
  "CLUSTERDOWN",
  "The coordinator could not run the request in time: it had no effect",
);

/** A request that waits for a batch, or whose batch has not been committed yet. */
export class QueuedRequest implements BatchRequest, PendingRequest {
  /** A node may forward the same request several times. This is the latest copy, which gets the reply. */
  request: Request;
  /** Identifies a forwarded request, and is equal for all of its copies. It is undefined for a local request. */
  readonly forwardKey: string | undefined;
  /**
   * Identifies a write in a client's session. A client that waits for long sends it through other nodes too, and these
   * *duplicates* have the same key. Unlike the copies of one node, each needs a reply.
   */
  readonly duplicateKey: string | undefined;
  readonly spec: Request["spec"];
  readonly slot: Request["slot"];
  readonly args: readonly Uint8Array[];
  readonly arrivedMs: number;
  readonly seed: number;
  readonly bytes: number;
  readonly writer: WriterId | undefined;
  readonly pipelineId: number | undefined;
  /** Set if the client has sent the request in a session of its own. The shard of `slot` stores that session. */
  readonly clientSessionHeader: SessionHeader | undefined;
  /** Set if a node has forwarded the request in a session. The coordinator's group stores that session. */
  readonly nodeSessionHeader: SessionHeader | undefined;
  fixedReply: Reply | undefined;
  subscriberCounts: Map<string, number> | undefined;

  constructor({ request, args, arrivedMs }: PendingRequest, seed: number) {
    const { spec, slot, sessionHeader } = request;
    this.request = request;
    this.spec = spec;
    this.slot = slot;
    this.args = args;
    this.arrivedMs = arrivedMs;
    this.seed = seed;
    this.writer = request.writer;
    this.pipelineId = request.pipelineId;
    this.bytes = args.reduce((bytes, { length }) => bytes + length, 0);
    this.clientSessionHeader = sessionHeader?.isFromClient === true ? sessionHeader : undefined;
    this.nodeSessionHeader = sessionHeader?.isFromClient === true ? undefined : sessionHeader;
    const client = this.clientSessionHeader;
    this.duplicateKey = client && `${slot} ${client.session} ${client.sequence} ${client.ackedBelow}`;
    this.forwardKey = this.nodeSessionHeader
      ? `${this.nodeSessionHeader.session}:${this.nodeSessionHeader.sequence}`
      : request.forwardId;
    // REFUSE stands for a write in a session that the router has rejected. The session's sequence numbers must have no
    // gaps, so the error goes through a batch like any other reply.
    const [kind, text] = args as [Uint8Array, Uint8Array];
    if (spec === REFUSE) this.fixedReply = errorReply(utf8(kind), utf8(text));
  }
}

/**
 * Is equal for all requests that may have the same number in one session. A random number suffices, and must, because
 * the `Slot` of a write's cancellation lacks the write's database and its flag for several slots.
 */
const writeIdOf = (slot: Request["slot"], { sequence }: SessionHeader): string =>
  sequence > RANDOM_BASE_MIN ? `${sequence}` : `${slot} ${sequence}`;

/**
 * The coordinator's requests, in the order of their arrival. A request stays in the queue while its batch runs, and is
 * removed when the batch's commit record is proposed.
 */
export class RequestQueue {
  readonly #decisions: Decisions;
  #requests: QueuedRequest[] = [];
  readonly #byForwardKey: Map<string, QueuedRequest> = new Map();
  #bytes = 0;

  constructor(decisions: Decisions) {
    this.#decisions = decisions;
  }

  get length(): number {
    return this.#requests.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  hasOverdue(check: OverdueCheck): boolean {
    return check.matchesAny(this.#requests);
  }

  get hasRoom(): boolean {
    return this.#requests.length < QUEUE_REQUESTS_MAX && this.#bytes < QUEUE_BYTES_MAX;
  }

  /**
   * Adds a request, unless it is a copy of one that is already queued. A node forwards a request again when the reply
   * is slow, so without this deduplication a long queue would fill up with copies.
   */
  add(queued: QueuedRequest): void {
    const { forwardKey } = queued;
    const earlier = forwardKey === undefined ? undefined : this.#byForwardKey.get(forwardKey);
    if (earlier !== undefined) {
      earlier.request = queued.request;
      return;
    }
    if (forwardKey !== undefined) this.#byForwardKey.set(forwardKey, queued);
    this.#requests.push(queued);
    this.#bytes += queued.bytes;
  }

  /**
   * Returns the requests for the next batch, which may be none. It also removes and completes the requests that must
   * not run: those that have waited too long, and those for which the forwarding node's session already has a reply.
   *
   * The previous batch's commit record must have been applied, because it updates those sessions.
   */
  select(countMax: number, nowMs: number): QueuedRequest[] {
    const selected: QueuedRequest[] = [];
    const notToRun = new Map<QueuedRequest, Reply | undefined>();
    const selectedPerNodeSession = new Map<number, number>();
    const clientSequences = new Map<string, QueuedRequest>();
    for (const queued of this.#requests) {
      if (selected.length >= countMax) break;
      const { nodeSessionHeader, clientSessionHeader, slot } = queued;
      const clientSequence = clientSessionHeader && writeIdOf(slot, clientSessionHeader);
      const original = clientSequence === undefined ? undefined : clientSequences.get(clientSequence);
      // A duplicate gets the original's reply. Ending the batch here would slow the queue, and so cause more duplicates.
      if (original !== undefined && original.duplicateKey === queued.duplicateKey) continue;
      // This may be a retry too, because a session's id can change when the slot moves. The next batch finds that out.
      if (original !== undefined) break;
      const earlierWrites = selectedPerNodeSession.get(nodeSessionHeader?.session ?? 0) ?? 0;
      const reply = nodeSessionHeader && this.#decisions.replyWithoutRunning(nodeSessionHeader, earlierWrites);
      if (reply !== undefined || nowMs - queued.arrivedMs > COORDINATED_MS_MAX) {
        notToRun.set(queued, reply);
        continue;
      }
      if (clientSequence !== undefined) clientSequences.set(clientSequence, queued);
      if (nodeSessionHeader !== undefined) selectedPerNodeSession.set(nodeSessionHeader.session, earlierWrites + 1);
      selected.push(queued);
    }
    this.remove(notToRun.keys());
    for (const [{ request }, reply] of notToRun) completeWithoutRunning(request, reply);
    return selected;
  }

  /** Removes a batch's requests, and the duplicates that `select` has skipped between them. Returns both, in order. */
  takeBatch(requests: readonly QueuedRequest[]): QueuedRequest[] {
    const taken = this.#requests.slice(0, this.#requests.indexOf(requests.at(-1) as QueuedRequest) + 1);
    this.remove(taken);
    return taken;
  }

  /** Removes and returns the requests that have one of these values as their `duplicateKey`. */
  takeDuplicates(keys: ReadonlyMap<string, unknown>): QueuedRequest[] {
    if (keys.size === 0) return [];
    const taken = this.#requests.filter(({ duplicateKey }) => duplicateKey !== undefined && keys.has(duplicateKey));
    this.remove(taken);
    return taken;
  }

  /** Puts requests back at the front of the queue, after their commit record has been rejected. */
  restore(requests: readonly QueuedRequest[]): void {
    for (const queued of requests.concat(this.takeAll())) this.add(queued);
  }

  remove(requests: Iterable<QueuedRequest>): void {
    const removed = new Set(requests);
    if (removed.size === 0) return;
    for (const { bytes, forwardKey } of removed) {
      this.#bytes -= bytes;
      if (forwardKey !== undefined) this.#byForwardKey.delete(forwardKey);
    }
    this.#requests = this.#requests.filter((queued) => !removed.has(queued));
  }

  takeAll(): QueuedRequest[] {
    const all = this.#requests;
    this.#requests = [];
    this.#byForwardKey.clear();
    this.#bytes = 0;
    return all;
  }
}

/** Completes a request with its session's reply. If `reply` is undefined, the request has timed out. */
function completeWithoutRunning(request: Request, reply: Reply | undefined): void {
  if (reply !== undefined) return request.complete(reply);
  coverageProbe("coordinator: request waited too long");
  // A forwarded request goes back to its node instead. The node would take an error as proof that the session has
  // recorded the write's sequence number, which is not the case.
  if (request.returnToSender !== undefined) request.returnToSender();
  else request.complete(WAITED_TOO_LONG);
}
