import {
  coverageProbe,
  encodedBytesOf,
  FORWARDS_INFLIGHT_MAX,
  type GroupId,
  handlingWorkOf,
  isLargeRequest,
  LEADER_CHANGE_MS,
  LEADERLESS_HOLD_MS,
  type NodeId,
  PEER_QUEUE_BYTES_MAX,
  REQUEST_MS_MAX,
  SESSION_REPLIES_MAX,
  type Slot,
} from "../../base/index.ts";
import { INDETERMINATE, type Reply } from "../../execution/commands/index.ts";
import { isClientCommand, Opcode, SESSION_ERROR, type SessionHeader } from "../../execution/state-machine/index.ts";
import { coordinatorOf } from "../cluster/index.ts";
import type { ForwardReply } from "../messages/index.ts";
import type { PendingRequest, Request } from "../replica/index.ts";
import { type Deliver, type ForwardDependencies, IdempotentForwarder, type Requeue } from "./idempotent-forwarder.ts";
import { COORDINATOR_QUEUE_MS, countedBytesOf, FORWARD_OVERTAKEN_MS, FORWARD_RETRY_MS } from "./limits.ts";
import { noLeaderError } from "./no-leader.ts";
import type { ReplyOffer, ReplyReceiver } from "./reply-receiver.ts";
import type { WriteReplyFetcher } from "./write-reply-fetcher.ts";

const NOT_TAKEN: Reply = {
  type: "error",
  kind: "CLUSTERDOWN",
  text: "The shard's leader could not take the write in time: it had no effect",
};

/**
 * These errors leave a write's outcome open. The write is sent again in its session, where the shard deduplicates it.
 * If the shard no longer knows the session, see `#abandon`.
 */
const UNDECIDED: ReadonlySet<string | undefined> = new Set([
  SESSION_ERROR.unknown,
  SESSION_ERROR.gap,
  SESSION_ERROR.full,
  INDETERMINATE.kind,
]);

interface Write extends PendingRequest {
  /** The sequence number in the session, or 0 until the write is first sent. */
  sequence: number;
  /**
   * Each sending of the write is an attempt. These are the ids of the attempts that have no reply yet, oldest first. A
   * reply to any of them is valid, because the session deduplicates the attempts.
   */
  attempts: readonly number[];
  /** A leader has received an attempt and does not know its outcome. */
  uncertain: boolean;
  /** When the write was last sent. */
  sentMs: number;
  completed: boolean;
}

const mayTakeEffect = (write: Write): boolean => write.uncertain || write.attempts.length > 0;

/**
 * The writes to one shard that have no reply yet, in order, and the session in which they are sent. This is unrelated
 * to Redis streams.
 */
interface ForwardSession {
  readonly group: GroupId;
  /** How many writes may be in flight. */
  readonly window: number;
  /** The time that is added to the timeouts of the writes. */
  readonly extraMs: number;
  /** When the shard last had a reachable leader. */
  ledMs: number;
  session: number;
  /** The id of the request that opens the session, or 0. All attempts use the same id. */
  openingId: number;
  /** The request that opens the session has been sent to `target`. */
  opening: boolean;
  nextSequence: number;
  writes: Write[];
  /** How many of the first `writes` have been sent to `target`. */
  sent: number;
  target: NodeId | undefined;
  /** When a message was last sent or a reply received. */
  activeMs: number;
  /** The latest `sentMs` among the writes that have their reply. */
  completedSentMs: number;
}

type Waiting =
  | { readonly kind: "write"; readonly stream: ForwardSession; readonly write: Write }
  | { readonly kind: "open"; readonly stream: ForwardSession };

/**
 * The limit for the arguments of all commands in flight. A link (the connection to another node) drops messages when
 * its queue is full, so half of the queue is left for message headers.
 */
const IN_FLIGHT_BYTES_MAX: number = PEER_QUEUE_BYTES_MAX / 2;
const NO_SLOT = 0 as Slot;

/**
 * Forwards the commands of this node's clients to the leaders on other nodes.
 *
 * Writes run in this node's session with the shard (Raft thesis, section 6.3). They are numbered, and each is applied
 * once and in order, however often it is sent. So when the leader is lost, all writes without a reply are simply sent
 * again to the next leader. For a write that has already run, the state machine returns the stored reply. It rejects a
 * write whose predecessor is missing (`SESSION_ERROR.gap`). If this node becomes the leader, it forwards the writes to
 * itself. Reads need no session: see `IdempotentForwarder`.
 *
 * Large writes have a second session, in which they are sent one at a time, so that smaller writes need not wait behind
 * them. Log operations for the coordinator's group have a third. They go straight to its log, so in a shared session
 * they would overtake the requests that wait for a batch, and each would make the session report a gap.
 */
export class Forwarder {
  readonly #dependencies: ForwardDependencies;
  readonly #deliver: Deliver;
  readonly #sessions: Map<GroupId, ForwardSession> = new Map();
  readonly #largeWriteSessions: Map<GroupId, ForwardSession> = new Map();
  readonly #operationSessions: Map<GroupId, ForwardSession> = new Map();
  #waiting: Map<number, Waiting> = new Map();
  readonly #idempotent: IdempotentForwarder;
  readonly #largeReplies: WriteReplyFetcher;
  #inFlight = 0;
  #inFlightBytes = 0;
  /** The number of requests that have been forwarded since the start of the process. */
  forwardedTotal = 0;

  /** `requeue` receives the reads that have to be routed again, in their order. */
  constructor(
    dependencies: ForwardDependencies,
    deliver: Deliver,
    requeue: Requeue,
    receiver: ReplyReceiver,
    largeReplies: WriteReplyFetcher,
  ) {
    this.#largeReplies = largeReplies;
    this.#dependencies = dependencies;
    this.#deliver = deliver;
    this.#idempotent = new IdempotentForwarder(
      dependencies,
      deliver,
      requeue,
      (item, sign) => this.#countInFlight(item, sign),
      receiver,
    );
  }

  /** The caller must forward nothing more until a reply has arrived. */
  get full(): boolean {
    return this.#inFlight >= FORWARDS_INFLIGHT_MAX || this.#inFlightBytes >= IN_FLIGHT_BYTES_MAX;
  }

  /** The number of requests that have no reply yet. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /**
   * Whether writes to the group are in flight in this node's session. If so, no later write may take another route,
   * because it could overtake them.
   */
  busy(group: GroupId): boolean {
    return (this.#sessions.get(group)?.writes.length ?? 0) > 0;
  }

  write(group: GroupId, request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    this.forwardedTotal += 1;
    const stream = this.#sessionFor(group, request, isLargeRequest(args, this.#dependencies.largeRequests));
    const write: Write = {
      request,
      args,
      arrivedMs,
      sequence: 0,
      attempts: [],
      uncertain: false,
      sentMs: 0,
      completed: false,
    };
    this.#countInFlight(write, 1);
    stream.writes.push(write);
    this.#pump(stream);
  }

  read(group: GroupId, target: NodeId, request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    this.forwardedTotal += 1;
    this.#idempotent.send(group, target, request, args, arrivedMs);
  }

  /**
   * Handles a leader's response. A large reply is not sent with the response, and `offer` then says how to fetch it.
   */
  onReply(response: ForwardReply, offer?: ReplyOffer): void {
    if (this.#idempotent.onReply(response, offer)) return;
    const waiting = this.#waiting.get(response.id);
    if (waiting?.kind === "open") return this.#onOpened(waiting.stream, response);
    if (waiting === undefined) return;
    this.#waiting.delete(response.id);
    if (response.largeBytes === undefined) this.#onWritten(waiting.stream, waiting.write, response);
    else this.#onLargeReply(waiting.stream, waiting.write, response, offer);
  }

  /**
   * Reroutes the reads that other nodes have handed back unserved. The node calls this once per event-loop iteration.
   */
  rerouteReturned(): void {
    this.#idempotent.rerouteReturned();
  }

  /** The group's leader has changed, or a link has gone up or down. */
  retarget(group: GroupId): void {
    this.#idempotent.retarget(group);
    this.#retarget(this.#sessions.get(group));
    this.#retarget(this.#largeWriteSessions.get(group));
    this.#retarget(this.#operationSessions.get(group));
  }

  #retarget(stream: ForwardSession | undefined): void {
    if (stream === undefined) return;
    if (stream.target !== this.#dependencies.hints.reachableLeader(stream.group)) this.#rewind(stream);
    this.#pump(stream);
  }

  /** The link to a node is down, so its replies may never arrive. */
  onLinkDown(node: NodeId): void {
    for (const stream of this.#allSessions()) if (stream.target === node) this.#rewind(stream);
    this.#idempotent.onLinkDown(node);
  }

  tick(graceMs = 0): void {
    const now = this.#dependencies.env.monotonicMs() - graceMs;
    for (const stream of this.#allSessions()) {
      this.#expire(stream, now);
      // A write that is sent twice in an expired session has an unknown outcome, so the session is given up long before.
      if (stream.writes.length === 0 && now - stream.activeMs > this.#dependencies.sessionIdleMs / 2)
        stream.session = 0;
      // Sending writes again is harmless, because the session deduplicates them.
      if (isLost(stream, now)) this.#rewind(stream);
      this.retarget(stream.group);
    }
    this.#idempotent.tick(graceMs);
    // Recreate the Map, because V8 would otherwise keep its abandoned hash tables alive (docs/inside/speed.md).
    this.#waiting = new Map(this.#waiting);
  }

  #countInFlight(item: PendingRequest, sign: 1 | -1): void {
    this.#inFlight += sign;
    this.#inFlightBytes += sign * countedBytesOf(item.args, this.#dependencies.largeRequests);
  }

  // --- Streams of writes

  #allSessions(): ForwardSession[] {
    return [...this.#sessions.values(), ...this.#largeWriteSessions.values(), ...this.#operationSessions.values()];
  }

  #sessionFor(group: GroupId, { spec }: Request, isLarge: boolean): ForwardSession {
    let streams = isLarge ? this.#largeWriteSessions : this.#sessions;
    if (!isClientCommand(spec.opcode) && group === coordinatorOf(this.#dependencies.map.current))
      streams = this.#operationSessions;
    let stream = streams.get(group);
    if (stream === undefined) {
      stream = {
        group,
        window: isLarge ? 1 : SESSION_REPLIES_MAX / 2,
        extraMs: isLarge ? this.#dependencies.largeRequests.extraMs : 0,
        ledMs: 0,
        session: 0,
        openingId: 0,
        opening: false,
        nextSequence: 1,
        writes: [],
        sent: 0,
        target: undefined,
        activeMs: 0,
        completedSentMs: 0,
      };
      streams.set(group, stream);
    }
    return stream;
  }

  /** Opens the session if necessary, and sends the writes in order as far as the session's window allows. */
  #pump(stream: ForwardSession): void {
    if (stream.sent >= stream.writes.length || stream.opening) return;
    if (stream.target === undefined) stream.target = this.#dependencies.hints.reachableLeader(stream.group);
    const target = stream.target;
    if (target === undefined) return;
    if (stream.session === 0) return this.#open(stream, target);
    const window = Math.min(stream.writes.length, stream.window);
    const ackedBelow = this.#ackedBelow(stream);
    while (stream.sent < window) {
      const write = stream.writes[stream.sent] as Write;
      stream.sent += 1;
      if (!write.completed) this.#send(stream, write, target, ackedBelow);
    }
  }

  #send(stream: ForwardSession, write: Write, target: NodeId, ackedBelow: number): void {
    if (write.sequence === 0) {
      write.sequence = stream.nextSequence;
      stream.nextSequence += 1;
    }
    const id = this.#dependencies.numbers.next();
    write.attempts = write.attempts.length === 0 ? [id] : [...write.attempts, id];
    this.#waiting.set(id, { kind: "write", stream, write });
    write.sentMs = this.#dependencies.env.monotonicMs();
    stream.activeMs = write.sentMs;
    const sessionHeader: SessionHeader = { session: stream.session, sequence: write.sequence, ackedBelow };
    const { opcode } = write.request.spec;
    const { slot, traced, pipelineId, writer } = write.request;
    this.#deliver(target, {
      id,
      group: stream.group,
      opcode,
      slot,
      sessionHeader,
      args: write.args,
      traced,
      pipelineId,
      writer,
    });
  }

  #ackedBelow(stream: ForwardSession): number {
    const first = stream.writes.find((write) => !write.completed && write.sequence !== 0);
    return first === undefined ? stream.nextSequence : first.sequence;
  }

  #open(stream: ForwardSession, target: NodeId): void {
    if (stream.openingId === 0) stream.openingId = this.#dependencies.numbers.next();
    const id = stream.openingId;
    stream.opening = true;
    this.#waiting.set(id, { kind: "open", stream });
    stream.activeMs = this.#dependencies.env.monotonicMs();
    const opcode = Opcode.sessionOpen;
    this.#deliver(target, { id, group: stream.group, opcode, slot: NO_SLOT, sessionHeader: undefined, args: [] });
  }

  #onOpened(stream: ForwardSession, response: ForwardReply): void {
    stream.opening = false;
    if (response.reply?.type === "integer") {
      this.#waiting.delete(response.id);
      stream.openingId = 0;
      stream.session = Number(response.reply.value);
      stream.nextSequence = 1;
      this.#pump(stream);
    } else {
      // Keep waiting for this id. The error may come from a former leader, and a later attempt may still open the
      // session.
      stream.target = undefined;
    }
  }

  #onWritten(stream: ForwardSession, write: Write, response: ForwardReply): void {
    stream.activeMs = this.#dependencies.env.monotonicMs();
    const { reply } = response;
    const error = reply?.type === "error" ? reply.kind : undefined;
    if (reply !== undefined && !UNDECIDED.has(error)) {
      stream.completedSentMs = Math.max(stream.completedSentMs, write.sentMs);
      this.#complete(stream, write, error === SESSION_ERROR.acknowledged ? INDETERMINATE : reply);
      return this.#pump(stream);
    }
    const isLatestAttempt = write.attempts.at(-1) === response.id;
    write.attempts = write.attempts.filter((id) => id !== response.id);
    if (error === INDETERMINATE.kind) {
      coverageProbe("forward: outcome asked for again");
      write.uncertain = true;
    }
    // The failure of an earlier attempt decides nothing while a later one is in flight.
    if (!isLatestAttempt) return;
    if (error !== SESSION_ERROR.unknown) return this.#rewind(stream);
    if (!mayTakeEffect(write)) this.#markNotRunFrom(stream, write);
    this.#abandon(stream);
  }

  /**
   * Handles a write whose reply is large. If `offer` is undefined, this node is itself the leader, and `response`
   * already contains the reply. Otherwise the reply is fetched from the leader.
   */
  #onLargeReply(stream: ForwardSession, write: Write, response: ForwardReply, offer: ReplyOffer | undefined): void {
    const kept = { group: stream.group, session: stream.session, sequence: write.sequence, request: write.request };
    if (offer === undefined) {
      this.#largeReplies.release(kept);
      return this.#onWritten(stream, write, response);
    }
    stream.activeMs = this.#dependencies.env.monotonicMs();
    this.#remove(stream, write);
    this.#largeReplies.fetch(kept, offer);
    this.#pump(stream);
  }

  #complete(stream: ForwardSession, write: Write, reply: Reply): void {
    this.#remove(stream, write);
    if (stream.extraMs > 0) this.#dependencies.busy.meter.add(handlingWorkOf(encodedBytesOf(write.args)));
    write.request.complete(reply);
  }

  #remove(stream: ForwardSession, write: Write): void {
    write.completed = true;
    this.#countInFlight(write, -1);
    for (const id of write.attempts) this.#waiting.delete(id);
    while (stream.writes[0]?.completed === true) {
      stream.writes.shift();
      if (stream.sent > 0) stream.sent -= 1;
    }
  }

  /** Marks all writes without a reply to be sent again, in order, to whichever node is the leader by then. */
  #rewind(stream: ForwardSession): void {
    if (stream.sent > 0) coverageProbe("forward: unanswered writes sent again");
    stream.opening = false;
    stream.sent = 0;
    stream.target = undefined;
  }

  /**
   * The session has ended without running `first`. A session runs writes in order, so the later ones have not run
   * either. Marks them all as having had no effect.
   */
  #markNotRunFrom(stream: ForwardSession, first: Write): void {
    for (const write of stream.writes.slice(stream.writes.indexOf(first))) {
      for (const id of write.attempts) this.#waiting.delete(id);
      write.attempts = [];
      write.uncertain = false;
    }
  }

  /**
   * The session is lost. Writes that may have run in it fail as INDETERMINATE, and the others start again in a new
   * session.
   */
  #abandon(stream: ForwardSession): void {
    coverageProbe("forward: session abandoned");
    const uncertain = stream.writes.filter((write) => !write.completed && mayTakeEffect(write));
    stream.writes = stream.writes.filter((write) => !write.completed && !mayTakeEffect(write));
    for (const write of stream.writes) write.sequence = 0;
    stream.session = 0;
    this.#rewind(stream);
    for (const write of uncertain) this.#complete(stream, write, INDETERMINATE);
    this.#pump(stream);
  }

  /**
   * Fails writes that have waited too long. Only the oldest write's timeout is checked, because later ones cannot be
   * answered before it.
   */
  #expire(stream: ForwardSession, now: number): void {
    const first = stream.writes.find((write) => !write.completed);
    if (first === undefined) return;
    const leaderless = this.#dependencies.hints.reachableLeader(stream.group) === undefined;
    if (!leaderless) stream.ledMs = now;
    const map = this.#dependencies.map.current;
    const queueMs = stream.group === coordinatorOf(map) ? COORDINATOR_QUEUE_MS : 0;
    // Large writes and writes to the cross-shard coordinator get a longer timeout, but the extension covers only the
    // time until the shard last had a reachable leader.
    const extraMs = Math.min(stream.extraMs + queueMs, Math.max(0, stream.ledMs - first.arrivedMs));
    if (mayTakeEffect(first)) {
      if (now - first.arrivedMs >= REQUEST_MS_MAX + extraMs) this.#abandon(stream);
      return;
    }
    // A write that has queued behind others for seconds must not fail because of an ordinary election.
    if (leaderless && now - stream.ledMs < LEADER_CHANGE_MS) return;
    const deadlineMs = now - extraMs - (leaderless ? LEADERLESS_HOLD_MS : REQUEST_MS_MAX);
    if (first.arrivedMs > deadlineMs) return;
    coverageProbe("forward: write expired unsent");
    const expired = stream.writes.filter(
      (write) => !write.completed && !mayTakeEffect(write) && write.arrivedMs <= deadlineMs,
    );
    for (const write of expired) {
      write.completed = true;
      this.#countInFlight(write, -1);
    }
    // The failed writes leave gaps in the sequence numbers, so the session cannot continue.
    this.#abandon(stream);
    const error = leaderless ? noLeaderError(map, stream.group) : NOT_TAKEN;
    for (const write of expired) write.request.complete(error);
  }
}

/** Whether a message seems lost: no reply has come at all, or writes that were sent much later have been answered. */
function isLost({ sent, opening, writes, activeMs, completedSentMs, extraMs }: ForwardSession, nowMs: number): boolean {
  const oldest = sent > 0 ? writes[0] : undefined;
  if (oldest === undefined && !opening) return false;
  if (nowMs - activeMs >= FORWARD_RETRY_MS + (opening ? 0 : extraMs)) return true;
  return oldest !== undefined && completedSentMs - oldest.sentMs >= FORWARD_OVERTAKEN_MS;
}
