import {
  coverageProbe,
  encodedBytesOf,
  type GroupId,
  handlingWorkOf,
  isLargeRequest,
  LEADER_CHANGE_MS,
  LEADERLESS_HOLD_MS,
  type NodeId,
  REQUEST_MS_MAX,
  SESSION_REPLIES_MAX,
  type Slot,
} from "../../base/index.ts";
import { INDETERMINATE, type Reply } from "../../execution/commands/index.ts";
import { isClientCommand, Opcode, SESSION_ERROR, type SessionHeader } from "../../execution/state-machine/index.ts";
import { coordinatorOf } from "../cluster/index.ts";
import type { ForwardReply } from "../messages/index.ts";
import type { PendingRequest, Request } from "../replica/index.ts";
import type { Deliver, ForwardDependencies } from "./dependencies.ts";
import type { InFlightLimit } from "./in-flight-limit.ts";
import { COORDINATOR_QUEUE_MS, FORWARD_OVERTAKEN_MS, FORWARD_RETRY_MS } from "./limits.ts";
import { noLeaderError } from "./no-leader.ts";
import type { ReplyOffer } from "./reply-receiver.ts";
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
const RETRYABLE_IN_SESSION: ReadonlySet<string | undefined> = new Set([
  SESSION_ERROR.unknown,
  SESSION_ERROR.gap,
  SESSION_ERROR.isFull,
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
  isInDoubt: boolean;
  /** When the write was last sent. */
  sentMs: number;
  isCompleted: boolean;
}

const mayTakeEffect = (write: Write): boolean => write.isInDoubt || write.attempts.length > 0;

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
  leaderSeenMs: number;
  id: number;
  /** The id of the request that opens the session, or 0. All attempts use the same id. */
  openingId: number;
  /** The request that opens the session has been sent to `target`. */
  isOpening: boolean;
  nextSequence: number;
  writes: Write[];
  /** How many of the first `writes` have been sent to `target`. */
  sentCount: number;
  target: NodeId | undefined;
  /** When a message was last sent or a reply received. */
  activeMs: number;
  /** The latest `sentMs` among the writes that have their reply. */
  completedSentMs: number;
}

type Attempt =
  | { readonly kind: "write"; readonly session: ForwardSession; readonly write: Write }
  | { readonly kind: "open"; readonly session: ForwardSession };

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
export class SessionForwarder {
  readonly #dependencies: ForwardDependencies;
  readonly #deliver: Deliver;
  readonly #sessions: Map<GroupId, ForwardSession> = new Map();
  readonly #largeWriteSessions: Map<GroupId, ForwardSession> = new Map();
  readonly #operationSessions: Map<GroupId, ForwardSession> = new Map();
  #attempts: Map<number, Attempt> = new Map();
  readonly #inFlight: InFlightLimit;
  readonly #largeReplies: WriteReplyFetcher;

  constructor(
    dependencies: ForwardDependencies,
    deliver: Deliver,
    inFlight: InFlightLimit,
    largeReplies: WriteReplyFetcher,
  ) {
    this.#dependencies = dependencies;
    this.#deliver = deliver;
    this.#inFlight = inFlight;
    this.#largeReplies = largeReplies;
  }

  /**
   * Whether writes to the group are in flight in this node's session. If so, no later write may take another route,
   * because it could overtake them.
   */
  hasWritesInFlight(group: GroupId): boolean {
    return (this.#sessions.get(group)?.writes.length ?? 0) > 0;
  }

  send(group: GroupId, request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    const session = this.#sessionFor(group, request, isLargeRequest(args, this.#dependencies.largeRequests));
    const write: Write = {
      request,
      args,
      arrivedMs,
      sequence: 0,
      attempts: [],
      isInDoubt: false,
      sentMs: 0,
      isCompleted: false,
    };
    this.#inFlight.add(write);
    session.writes.push(write);
    this.#sendWrites(session);
  }

  /**
   * Handles a leader's response. A large reply is not sent with the response, and `offer` then says how to fetch it.
   */
  onReply(response: ForwardReply, offer?: ReplyOffer): void {
    const attempt = this.#attempts.get(response.id);
    if (attempt?.kind === "open") return this.#onOpened(attempt.session, response);
    if (attempt === undefined) return;
    this.#attempts.delete(response.id);
    if (response.largeBytes === undefined) this.#onWriteReply(attempt.session, attempt.write, response);
    else this.#onLargeReply(attempt.session, attempt.write, response, offer);
  }

  /** The group's leader has changed, or a link has gone up or down. */
  retarget(group: GroupId): void {
    this.#retarget(this.#sessions.get(group));
    this.#retarget(this.#largeWriteSessions.get(group));
    this.#retarget(this.#operationSessions.get(group));
  }

  #retarget(session: ForwardSession | undefined): void {
    if (session === undefined) return;
    if (session.target !== this.#dependencies.hints.reachableLeader(session.group)) this.#rewind(session);
    this.#sendWrites(session);
  }

  /** The link to a node is down, so its replies may never arrive. */
  onLinkDown(node: NodeId): void {
    for (const session of this.#allSessions()) if (session.target === node) this.#rewind(session);
  }

  tick(graceMs: number): void {
    const now = this.#dependencies.env.monotonicMs() - graceMs;
    for (const session of this.#allSessions()) {
      this.#expire(session, now);
      // A write that is sent twice in an expired session has an unknown outcome, so the session is given up long before.
      if (session.writes.length === 0 && now - session.activeMs > this.#dependencies.sessionIdleMs / 2) session.id = 0;
      // Sending writes again is harmless, because the session deduplicates them.
      if (isLost(session, now)) this.#rewind(session);
      this.retarget(session.group);
    }
    // Recreate the Map, because V8 would otherwise keep its abandoned hash tables alive (docs/inside/speed.md).
    this.#attempts = new Map(this.#attempts);
  }

  #allSessions(): ForwardSession[] {
    return [...this.#sessions.values(), ...this.#largeWriteSessions.values(), ...this.#operationSessions.values()];
  }

  #sessionFor(group: GroupId, { spec }: Request, isLarge: boolean): ForwardSession {
    let sessions = isLarge ? this.#largeWriteSessions : this.#sessions;
    if (!isClientCommand(spec.opcode) && group === coordinatorOf(this.#dependencies.map.current))
      sessions = this.#operationSessions;
    let session = sessions.get(group);
    if (session === undefined) {
      session = {
        group,
        window: isLarge ? 1 : SESSION_REPLIES_MAX / 2,
        extraMs: isLarge ? this.#dependencies.largeRequests.extraMs : 0,
        leaderSeenMs: 0,
        id: 0,
        openingId: 0,
        isOpening: false,
        nextSequence: 1,
        writes: [],
        sentCount: 0,
        target: undefined,
        activeMs: 0,
        completedSentMs: 0,
      };
      sessions.set(group, session);
    }
    return session;
  }

  /** Opens the session if necessary, and sends the writes in order as far as the session's window allows. */
  #sendWrites(session: ForwardSession): void {
    if (session.sentCount >= session.writes.length || session.isOpening) return;
    if (session.target === undefined) session.target = this.#dependencies.hints.reachableLeader(session.group);
    const target = session.target;
    if (target === undefined) return;
    if (session.id === 0) return this.#open(session, target);
    const window = Math.min(session.writes.length, session.window);
    const ackedBelow = this.#ackedBelow(session);
    while (session.sentCount < window) {
      const write = session.writes[session.sentCount] as Write;
      session.sentCount += 1;
      if (!write.isCompleted) this.#sendAttempt(session, write, target, ackedBelow);
    }
  }

  #sendAttempt(session: ForwardSession, write: Write, target: NodeId, ackedBelow: number): void {
    if (write.sequence === 0) {
      write.sequence = session.nextSequence;
      session.nextSequence += 1;
    }
    const id = this.#dependencies.numbers.next();
    write.attempts = write.attempts.length === 0 ? [id] : [...write.attempts, id];
    this.#attempts.set(id, { kind: "write", session, write });
    write.sentMs = this.#dependencies.env.monotonicMs();
    session.activeMs = write.sentMs;
    const sessionHeader: SessionHeader = { session: session.id, sequence: write.sequence, ackedBelow };
    const { opcode } = write.request.spec;
    const { slot, traced, pipelineId, writer } = write.request;
    this.#deliver(target, {
      id,
      group: session.group,
      opcode,
      slot,
      sessionHeader,
      args: write.args,
      traced,
      pipelineId,
      writer,
    });
  }

  #ackedBelow(session: ForwardSession): number {
    const first = session.writes.find((write) => !write.isCompleted && write.sequence !== 0);
    return first === undefined ? session.nextSequence : first.sequence;
  }

  #open(session: ForwardSession, target: NodeId): void {
    if (session.openingId === 0) session.openingId = this.#dependencies.numbers.next();
    const id = session.openingId;
    session.isOpening = true;
    this.#attempts.set(id, { kind: "open", session });
    session.activeMs = this.#dependencies.env.monotonicMs();
    const opcode = Opcode.sessionOpen;
    this.#deliver(target, { id, group: session.group, opcode, slot: NO_SLOT, sessionHeader: undefined, args: [] });
  }

  #onOpened(session: ForwardSession, response: ForwardReply): void {
    session.isOpening = false;
    if (response.reply?.type === "integer") {
      this.#attempts.delete(response.id);
      session.openingId = 0;
      session.id = Number(response.reply.value);
      session.nextSequence = 1;
      this.#sendWrites(session);
    } else {
      // Keep waiting for this id. The error may come from a former leader, and a later attempt may still open the
      // session.
      session.target = undefined;
    }
  }

  #onWriteReply(session: ForwardSession, write: Write, response: ForwardReply): void {
    session.activeMs = this.#dependencies.env.monotonicMs();
    const { reply } = response;
    const error = reply?.type === "error" ? reply.kind : undefined;
    if (reply !== undefined && !RETRYABLE_IN_SESSION.has(error)) {
      session.completedSentMs = Math.max(session.completedSentMs, write.sentMs);
      this.#complete(session, write, error === SESSION_ERROR.acknowledged ? INDETERMINATE : reply);
      return this.#sendWrites(session);
    }
    const isLatestAttempt = write.attempts.at(-1) === response.id;
    write.attempts = write.attempts.filter((id) => id !== response.id);
    if (error === INDETERMINATE.kind) {
      coverageProbe("forward: outcome asked for again");
      write.isInDoubt = true;
    }
    // The failure of an earlier attempt decides nothing while a later one is in flight.
    if (!isLatestAttempt) return;
    if (error !== SESSION_ERROR.unknown) return this.#rewind(session);
    if (!mayTakeEffect(write)) this.#markNotRunFrom(session, write);
    this.#abandon(session);
  }

  /**
   * Handles a write whose reply is large. If `offer` is undefined, this node is itself the leader, and `response`
   * already contains the reply. Otherwise the reply is fetched from the leader.
   */
  #onLargeReply(session: ForwardSession, write: Write, response: ForwardReply, offer: ReplyOffer | undefined): void {
    const storedReply = { group: session.group, session: session.id, sequence: write.sequence, request: write.request };
    if (offer === undefined) {
      this.#largeReplies.release(storedReply);
      return this.#onWriteReply(session, write, response);
    }
    session.activeMs = this.#dependencies.env.monotonicMs();
    this.#remove(session, write);
    this.#largeReplies.fetch(storedReply, offer);
    this.#sendWrites(session);
  }

  #complete(session: ForwardSession, write: Write, reply: Reply): void {
    this.#remove(session, write);
    if (session.extraMs > 0) this.#dependencies.busy.meter.add(handlingWorkOf(encodedBytesOf(write.args)));
    write.request.complete(reply);
  }

  #remove(session: ForwardSession, write: Write): void {
    write.isCompleted = true;
    this.#inFlight.remove(write);
    for (const id of write.attempts) this.#attempts.delete(id);
    while (session.writes[0]?.isCompleted === true) {
      session.writes.shift();
      if (session.sentCount > 0) session.sentCount -= 1;
    }
  }

  /** Marks all writes without a reply to be sent again, in order, to whichever node is the leader by then. */
  #rewind(session: ForwardSession): void {
    if (session.sentCount > 0) coverageProbe("forward: unanswered writes sent again");
    session.isOpening = false;
    session.sentCount = 0;
    session.target = undefined;
  }

  /**
   * The session has ended without running `first`. A session runs writes in order, so the later ones have not run
   * either. Marks them all as having had no effect.
   */
  #markNotRunFrom(session: ForwardSession, first: Write): void {
    for (const write of session.writes.slice(session.writes.indexOf(first))) {
      for (const id of write.attempts) this.#attempts.delete(id);
      write.attempts = [];
      write.isInDoubt = false;
    }
  }

  /**
   * The session is lost. Writes that may have run in it fail as INDETERMINATE, and the others start again in a new
   * session.
   */
  #abandon(session: ForwardSession): void {
    coverageProbe("forward: session abandoned");
    const inDoubt = session.writes.filter((write) => !write.isCompleted && mayTakeEffect(write));
    session.writes = session.writes.filter((write) => !write.isCompleted && !mayTakeEffect(write));
    for (const write of session.writes) write.sequence = 0;
    session.id = 0;
    this.#rewind(session);
    for (const write of inDoubt) this.#complete(session, write, INDETERMINATE);
    this.#sendWrites(session);
  }

  /**
   * Fails writes that have waited too long. Only the oldest write's timeout is checked, because later ones cannot be
   * answered before it.
   */
  #expire(session: ForwardSession, now: number): void {
    const first = session.writes.find((write) => !write.isCompleted);
    if (first === undefined) return;
    const leaderless = this.#dependencies.hints.reachableLeader(session.group) === undefined;
    if (!leaderless) session.leaderSeenMs = now;
    const map = this.#dependencies.map.current;
    const queueMs = session.group === coordinatorOf(map) ? COORDINATOR_QUEUE_MS : 0;
    // Large writes and writes to the cross-shard coordinator get a longer timeout, but the extension covers only the
    // time until the shard last had a reachable leader.
    const extraMs = Math.min(session.extraMs + queueMs, Math.max(0, session.leaderSeenMs - first.arrivedMs));
    if (mayTakeEffect(first)) {
      if (now - first.arrivedMs >= REQUEST_MS_MAX + extraMs) this.#abandon(session);
      return;
    }
    // A write that has queued behind others for seconds must not fail because of an ordinary election.
    if (leaderless && now - session.leaderSeenMs < LEADER_CHANGE_MS) return;
    const deadlineMs = now - extraMs - (leaderless ? LEADERLESS_HOLD_MS : REQUEST_MS_MAX);
    if (first.arrivedMs > deadlineMs) return;
    coverageProbe("forward: write expired unsent");
    const expired = session.writes.filter(
      (write) => !write.isCompleted && !mayTakeEffect(write) && write.arrivedMs <= deadlineMs,
    );
    for (const write of expired) {
      write.isCompleted = true;
      this.#inFlight.remove(write);
    }
    // The failed writes leave gaps in the sequence numbers, so the session cannot continue.
    this.#abandon(session);
    const error = leaderless ? noLeaderError(map, session.group) : NOT_TAKEN;
    for (const write of expired) write.request.complete(error);
  }
}

/** Whether a message seems lost: no reply has come at all, or writes that were sent much later have been answered. */
function isLost(
  { sentCount, isOpening, writes, activeMs, completedSentMs, extraMs }: ForwardSession,
  nowMs: number,
): boolean {
  const oldest = sentCount > 0 ? writes[0] : undefined;
  if (oldest === undefined && !isOpening) return false;
  if (nowMs - activeMs >= FORWARD_RETRY_MS + (isOpening ? 0 : extraMs)) return true;
  return oldest !== undefined && completedSentMs - oldest.sentMs >= FORWARD_OVERTAKEN_MS;
}
