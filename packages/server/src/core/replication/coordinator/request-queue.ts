import { COORDINATED_MS_MAX, coverageProbe, utf8 } from "../../base/index.ts";
import { errorReply, type Reply } from "../../execution/commands/index.ts";
import type { BatchRequest } from "../../execution/cross-shard/index.ts";
import { type Decisions, REFUSE, type SessionHeader, type WriterId } from "../../execution/state-machine/index.ts";
import type { PendingRequest, Request } from "../replica/index.ts";

const MIB = 1024 * 1024;
/** The requests, and their bytes, that may wait for a batch. Further requests wait in the router. */
const QUEUE_REQUESTS_MAX = 16_384;
const QUEUE_BYTES_MAX: number = 64 * MIB;
export const BATCH_REQUESTS_MAX = 512;

const WAITED_TOO_LONG: Reply = errorReply(
  "CLUSTERDOWN",
  "The coordinator could not run the request in time: it had no effect",
);

/** A request that waits for a batch, or is in one that has not been decided. */
export class QueuedRequest implements BatchRequest, PendingRequest {
  /** The latest copy of the request, which gets the reply. */
  request: Request;
  /** Equal for the copies of a forwarded request. */
  readonly name: string | undefined;
  readonly spec: Request["spec"];
  readonly slot: Request["slot"];
  readonly args: readonly Uint8Array[];
  readonly arrivedMs: number;
  readonly seed: number;
  readonly bytes: number;
  readonly writer: WriterId | undefined;
  readonly clientSessionHeader: SessionHeader | undefined;
  /** The session in which a node has forwarded the request. The coordinator's group keeps it. */
  readonly nodeSessionHeader: SessionHeader | undefined;
  fixedReply: Reply | undefined;

  constructor({ request, args, arrivedMs }: PendingRequest, seed: number) {
    const { spec, slot, sessionHeader } = request;
    this.request = request;
    this.spec = spec;
    this.slot = slot;
    this.args = args;
    this.arrivedMs = arrivedMs;
    this.seed = seed;
    this.writer = request.writer;
    this.bytes = args.reduce((bytes, { length }) => bytes + length, 0);
    this.clientSessionHeader = sessionHeader?.isFromClient === true ? sessionHeader : undefined;
    this.nodeSessionHeader = sessionHeader?.isFromClient === true ? undefined : sessionHeader;
    this.name = this.nodeSessionHeader
      ? `${this.nodeSessionHeader.session}:${this.nodeSessionHeader.sequence}`
      : request.forwardId;
    // The router's rejection of a request in a session takes the request's number, in its turn.
    const [kind, text] = args as [Uint8Array, Uint8Array];
    if (spec === REFUSE) this.fixedReply = errorReply(utf8(kind), utf8(text));
  }
}

/** The requests of a coordinator in the order of their arrival. They stay in the queue until their batch is decided. */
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

  get hasRoom(): boolean {
    return this.#requests.length < QUEUE_REQUESTS_MAX && this.#bytes < QUEUE_BYTES_MAX;
  }

  /**
   * A node that gets no reply for a while sends its requests again. A copy takes the place of the request that still
   * waits, or a long queue would grow by itself.
   */
  add(queued: QueuedRequest): void {
    const { name } = queued;
    const earlier = name === undefined ? undefined : this.#byForwardKey.get(name);
    if (earlier !== undefined) {
      earlier.request = queued.request;
      return;
    }
    if (name !== undefined) this.#byForwardKey.set(name, queued);
    this.#requests.push(queued);
    this.#bytes += queued.bytes;
  }

  /**
   * Returns the requests of the next batch, which may be none. On the way it answers those that have waited too long,
   * and those that their node's session does not let run. The previous decision must have been applied.
   */
  select(countMax: number, nowMs: number): QueuedRequest[] {
    const selected: QueuedRequest[] = [];
    const answered = new Map<QueuedRequest, Reply | undefined>();
    const pending = new Map<number, number>();
    const numbers = new Set<string>();
    for (const queued of this.#requests) {
      if (selected.length >= countMax) break;
      const { nodeSessionHeader, clientSessionHeader, slot } = queued;
      const number = clientSessionHeader && `${slot} ${clientSessionHeader.sequence}`;
      // A client's retry of a write waits for the next batch, where it finds the stored reply. After a move of
      // its slot, the retry may name another session id.
      if (number !== undefined && numbers.has(number)) break;
      const before = pending.get(nodeSessionHeader?.session ?? 0) ?? 0;
      const reply = nodeSessionHeader && this.#decisions.replyWithoutRunning(nodeSessionHeader, before);
      if (reply !== undefined || nowMs - queued.arrivedMs > COORDINATED_MS_MAX) {
        answered.set(queued, reply);
        continue;
      }
      if (number !== undefined) numbers.add(number);
      if (nodeSessionHeader !== undefined) pending.set(nodeSessionHeader.session, before + 1);
      selected.push(queued);
    }
    this.remove(answered.keys());
    for (const [{ request }, reply] of answered) completeWithoutRunning(request, reply);
    return selected;
  }

  /** Puts requests back that have been removed for a batch that has then had no effect. */
  restore(requests: readonly QueuedRequest[]): void {
    for (const queued of requests.concat(this.takeAll())) this.add(queued);
  }

  remove(requests: Iterable<QueuedRequest>): void {
    const removed = new Set(requests);
    if (removed.size === 0) return;
    for (const { bytes, name } of removed) {
      this.#bytes -= bytes;
      if (name !== undefined) this.#byForwardKey.delete(name);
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

/** Without a reply, the request has waited too long. */
function completeWithoutRunning(request: Request, reply: Reply | undefined): void {
  if (reply !== undefined) return request.complete(reply);
  coverageProbe("coordinator: request waited too long");
  // A reply to a forwarded write would use up a sequence number that the session has never seen.
  if (request.returnToSender !== undefined) request.returnToSender();
  else request.complete(WAITED_TOO_LONG);
}
