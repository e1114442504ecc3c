import {
  coverageProbe,
  encodedBytesOf,
  type GroupId,
  handlingWorkOf,
  isLargeRequest,
  LargeWriteTurns,
  LEADER_CHANGE_MS,
  LEADER_WAIT_MS,
  type NodeId,
  REQUEST_MS_MAX,
  SESSION_REPLIES_MAX,
  type Slot,
} from "../../base/index.ts";
import { INDETERMINATE, noEffectError, type Reply } from "../../execution/commands/index.ts";
import { isClientCommand, Opcode, SESSION_ERROR, type SessionHeader } from "../../execution/state-machine/index.ts";
import { coordinatorOf } from "../cluster/index.ts";
import type { ForwardReply } from "../messages/index.ts";
import type { OverdueCheck, Request } from "../replica/index.ts";
import type { Deliver, ForwardDependencies } from "./dependencies.ts";
import type { InFlightLimit } from "./in-flight-limit.ts";
import { COORDINATOR_QUEUE_MS, FORWARD_RETRY_MS, SESSION_OVERTAKEN_MS } from "./limits.ts";
import { noLeaderError } from "./no-leader.ts";
import { OutgoingRequest } from "./outgoing-request.ts";
import type { ReplyOffer } from "./reply-receiver.ts";
import type { WriteReplyFetcher } from "./write-reply-fetcher.ts";

const TIMED_OUT_WITHOUT_EFFECT: Reply = noEffectError(
  "CLUSTERDOWN",
  "The shard's leader could not take the write in time: it had no effect",
);

/**
 * The errors after which a write is not completed, but sent again:
 * - `unknown`: the shard does not know the session, for example because it has expired. Here, a write is sent again
 *   only if it certainly has not run (see `#abandon`).
 * - `gap`: an earlier write of the session is missing.
 * - `full`: the shard stores too many replies for the session.
 * - INDETERMINATE: the write may have run. If it has, the shard deduplicates the next attempt.
 */
const RETRYABLE_IN_SESSION: ReadonlySet<string | undefined> = new Set([
  SESSION_ERROR.unknown,
  SESSION_ERROR.gap,
  SESSION_ERROR.full,
  INDETERMINATE.kind,
]);

/** A reply to any attempt of a write is valid, because the shard runs the write only once. */
class Write extends OutgoingRequest {
  /** The sequence number in the session, or 0 until the write is first sent. */
  sequence = 0;
  isCompleted = false;
}

/** The sender's side of one session with one shard. */
interface ForwardSession {
  readonly group: GroupId;
  /** How many writes may be in flight. */
  readonly window: number;
  /** The time that is added to the timeouts of the writes. It is 0 except in a session for large writes. */
  readonly extraMs: number;
  /** Only a session for large writes may change their order, before they get their numbers. */
  readonly turns: LargeWriteTurns | undefined;
  /** When the shard last had a reachable leader. */
  leaderSeenMs: number;
  /** The id that the shard has given the session, or 0 if the session is not open. */
  id: number;
  /**
   * The id of the request that opens the session, or 0 if there is none. A resend of that request has the same id.
   */
  openingId: number;
  /** The request that opens the session has been sent to `target`. */
  isOpening: boolean;
  nextSequence: number;
  /** The writes in order. The first has no reply yet. A completed write stays until all earlier ones are completed. */
  writes: Write[];
  /** How many writes, from the start of `writes`, have been sent to `target`. */
  sentCount: number;
  /** The leader's node. Undefined until the next send looks it up. */
  target: NodeId | undefined;
  /** When a message was last sent or a reply received. */
  activeMs: number;
  /** The latest `sentMs` among the writes that have their reply. */
  completedSentMs: number;
}

/** A message that has been sent and has no reply yet. A write that is sent again has several attempts. */
type Attempt =
  | { readonly kind: "write"; readonly session: ForwardSession; readonly write: Write }
  | { readonly kind: "open"; readonly session: ForwardSession };

const NO_SLOT = 0 as Slot;

/**
 * Forwards writes exactly once, with the client sessions of the Raft thesis (section 6.3). This node is the client: it
 * opens a session with each shard, and gives each write the session's next sequence number. The shard's state machine
 * applies a write only after the one with the previous number, and answers a duplicate with the stored reply.
 *
 * When the leader changes or a message is lost, all writes without a reply can therefore be sent again, as in
 * go-back-N. If this node becomes the leader, it forwards the writes to itself.
 *
 * A node has up to three sessions with a group:
 * - One is for ordinary writes.
 * - One is for large writes, which are sent one at a time. Ordinary writes need not wait behind them.
 * - One is for log operations, and exists only with the coordinator's group. That group's leader does not handle writes
 *   in their order of arrival: it proposes a log operation at once, while client requests wait for the next cross-shard
 *   batch. A session's writes must be applied in order, so the two kinds cannot share a session.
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
   * Whether any ordinary write to the group still waits for its reply. If so, later writes must go through the session
   * too, because on another route they could overtake that write.
   */
  hasWritesInFlight(group: GroupId): boolean {
    return (this.#sessions.get(group)?.writes.length ?? 0) > 0;
  }

  send(group: GroupId, request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    const session = this.#sessionFor(group, request, isLargeRequest(args, this.#dependencies.largeRequests));
    const write = new Write("nodeSession", request, args, arrivedMs);
    this.#inFlight.add(write);
    session.writes.push(write);
    this.#sendWrites(session);
  }

  /**
   * Handles the leader's response, and ignores it if its write is already completed. `offer` is set if the leader has
   * sent only the size of a large reply, which this node then has to fetch.
   */
  onReply(response: ForwardReply, offer?: ReplyOffer): void {
    const attempt = this.#attempts.get(response.id);
    if (attempt?.kind === "open") return this.#onOpened(attempt.session, response);
    if (attempt === undefined) return;
    this.#attempts.delete(response.id);
    if (response.heldReplyBytes === undefined) this.#onWriteReply(attempt.session, attempt.write, response);
    else this.#onLargeReply(attempt.session, attempt.write, response, offer);
  }

  /** Sends only this write again, to get its stored reply. The leader still has the later ones. */
  onReplyDropped(id: number): void {
    const attempt = this.#attempts.get(id);
    if (attempt?.kind === "open") return this.#rewind(attempt.session);
    if (attempt === undefined || attempt.write.attempts.at(-1) !== id) return;
    const { session, write } = attempt;
    // After a rewind, the write is sent again in its turn.
    if (session.target !== undefined && session.writes.indexOf(write) < session.sentCount)
      this.#sendAttempt(session, write, session.target, this.#ackedBelow(session));
  }

  /** Sends the group's writes again if the node that they were sent to no longer leads or cannot be reached. */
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

  /** Fails the writes that have waited too long, and resends those that seem lost. */
  tick(): void {
    const { env, fullLinks, timeouts } = this.#dependencies;
    const nowMs = env.monotonicMs();
    const delayedNowMs = nowMs - timeouts.pausedMs("busy");
    for (const session of this.#allSessions()) {
      if (session.writes.length > 0) this.#failTimedOutWrites(session, nowMs);
      // The shard expires a session that has been idle for `sessionIdleMs`, and a write that is retried in an expired
      // session has an unknown outcome. This node therefore drops an idle session after half that time.
      if (session.writes.length === 0 && delayedNowMs - session.activeMs > this.#dependencies.sessionIdleMs / 2)
        session.id = 0;
      // Sending writes again is harmless, because the session deduplicates them.
      const { target, group } = session;
      const retryNowMs = nowMs - timeouts.pausedMs("busy", FORWARD_RETRY_MS + session.extraMs);
      if (target !== undefined && seemsLost(session, fullLinks.queuedUntilMs(target, group), retryNowMs))
        this.#rewind(session);
      // A node has a session with every shard, and most are idle. Their next write looks up the leader.
      if (session.writes.length === 0 && !session.isOpening) session.target = undefined;
      else this.retarget(session.group);
    }
    // Many additions and deletions make V8 replace a Map's hash table. The old tables keep the writes in them alive
    // across minor garbage collections. Recreating the Map prevents that (docs/inside/speed.md).
    this.#attempts = new Map(this.#attempts);
  }

  overdueGroups(check: OverdueCheck): GroupId[] {
    return this.#allSessions()
      .filter(({ writes }) => writes.some((write) => !write.isCompleted && check.matches(write)))
      .map(({ group }) => group);
  }

  #allSessions(): ForwardSession[] {
    return [...this.#sessions.values(), ...this.#largeWriteSessions.values(), ...this.#operationSessions.values()];
  }

  #sessionFor(group: GroupId, { spec }: Request, isLarge: boolean): ForwardSession {
    let sessions = isLarge ? this.#largeWriteSessions : this.#sessions;
    // A write may be waiting for the room that the release of a reply frees, so the release must not queue behind it.
    const freesReply = spec.opcode === Opcode.takeReply || spec.opcode === Opcode.releaseReply;
    if (freesReply || (!isClientCommand(spec.opcode) && group === coordinatorOf(this.#dependencies.map.current)))
      sessions = this.#operationSessions;
    let session = sessions.get(group);
    if (session === undefined) {
      session = {
        group,
        window: isLarge ? 1 : SESSION_REPLIES_MAX / 2,
        extraMs: isLarge ? this.#dependencies.largeRequests.extraMs : 0,
        turns: sessions === this.#largeWriteSessions ? new LargeWriteTurns() : undefined,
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
    if (session.writes[0]?.sequence === 0) session.turns?.advance(session.writes, ({ args }) => encodedBytesOf(args));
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
    write.addAttempt(id, this.#dependencies.env.monotonicMs());
    this.#attempts.set(id, { kind: "write", session, write });
    session.activeMs = write.sentMs;
    const sessionHeader: SessionHeader = { session: session.id, sequence: write.sequence, ackedBelow };
    const { opcode } = write.request.spec;
    // `writer` identifies a client with CLIENT TRACKING NOLOOP, which gets no invalidations for its own writes.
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

  /** Returns the lowest sequence number without a reply. The shard may drop the stored replies below it. */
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
      // Keep the request in `#attempts`. This failure may be a former leader's late response, and a resend with the
      // same `openingId` may still open the session.
      session.target = undefined;
    }
  }

  /** Completes the write if the response is final. Otherwise the write is sent again, or the session is abandoned. */
  #onWriteReply(session: ForwardSession, write: Write, response: ForwardReply): void {
    session.activeMs = this.#dependencies.env.monotonicMs();
    const { reply } = response;
    write.onReply(reply);
    const error = reply?.type === "error" ? reply.kind : undefined;
    if (reply !== undefined && !RETRYABLE_IN_SESSION.has(error)) {
      session.completedSentMs = Math.max(session.completedSentMs, write.sentMs);
      this.#complete(session, write, reply);
      return this.#sendWrites(session);
    }
    const isLatestAttempt = write.attempts.at(-1) === response.id;
    write.attempts = write.attempts.filter((id) => id !== response.id);
    if (error === INDETERMINATE.kind) coverageProbe("forward: write with an unknown outcome retried");
    // The failure of an earlier attempt decides nothing while a later one is in flight.
    if (!isLatestAttempt) return;
    if (error !== SESSION_ERROR.unknown) return this.#rewind(session);
    if (!write.mayHaveTakenEffect) this.#markNotRunFrom(session, write);
    this.#abandon(session);
  }

  /**
   * Handles a write whose reply is large. The shard stores the reply until this node releases it. Normally this node
   * first fetches the reply from the leader. If this node is itself the leader, `offer` is undefined, and `response`
   * already contains the reply.
   */
  #onLargeReply(session: ForwardSession, write: Write, response: ForwardReply, offer: ReplyOffer | undefined): void {
    const keptWrite = { group: session.group, session: session.id, sequence: write.sequence, request: write.request };
    if (offer === undefined) {
      this.#largeReplies.release(keptWrite);
      return this.#onWriteReply(session, write, response);
    }
    session.activeMs = this.#dependencies.env.monotonicMs();
    this.#remove(session, write);
    this.#largeReplies.fetch(keptWrite, offer);
    this.#sendWrites(session);
  }

  #complete(session: ForwardSession, write: Write, reply: Reply): void {
    this.#remove(session, write);
    // Handling a large write stalls the event loop, so the work meter tells the peers that this node is busy.
    if (session.extraMs > 0) this.#dependencies.busyNodes.meter.add(handlingWorkOf(encodedBytesOf(write.args)));
    write.request.complete(write.finalReply(reply));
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
    if (session.sentCount > 0) coverageProbe("forward: writes without a reply sent again");
    session.isOpening = false;
    session.sentCount = 0;
    session.target = undefined;
  }

  /**
   * Marks `first` and all later writes as having had no effect. The shard has dropped the session without running
   * `first`, and a session runs its writes in order, so the later ones have not run either.
   */
  #markNotRunFrom(session: ForwardSession, first: Write): void {
    for (const write of session.writes.slice(session.writes.indexOf(first))) {
      for (const id of write.attempts) this.#attempts.delete(id);
      write.attempts = [];
      write.onNoneRan();
    }
  }

  /**
   * Gives up the session. Writes that may have run in it fail as INDETERMINATE, and the others start again in a new
   * session.
   */
  #abandon(session: ForwardSession): void {
    coverageProbe("forward: session abandoned");
    const inDoubt = session.writes.filter((write) => !write.isCompleted && write.mayHaveTakenEffect);
    session.writes = session.writes.filter((write) => !write.isCompleted && !write.mayHaveTakenEffect);
    for (const write of session.writes) write.sequence = 0;
    session.id = 0;
    this.#rewind(session);
    for (const write of inDoubt) this.#complete(session, write, INDETERMINATE);
    this.#sendWrites(session);
  }

  /** Fails writes that have waited too long. The oldest write decides, because later ones cannot run before it. */
  #failTimedOutWrites(session: ForwardSession, nowMs: number): void {
    const oldest = session.writes.find((write) => !write.isCompleted);
    if (oldest === undefined) return;
    const leaderless = this.#dependencies.hints.reachableLeader(session.group) === undefined;
    if (!leaderless) session.leaderSeenMs = nowMs;
    const map = this.#dependencies.map.current;
    const timeoutMs = leaderless && !oldest.mayHaveTakenEffect ? LEADER_WAIT_MS : REQUEST_MS_MAX;
    const extraMs = extraTimeOf(oldest, session, session.group === coordinatorOf(map));
    const deadlineMs = nowMs - timeoutMs - extraMs - this.#dependencies.timeouts.pausedMs(session.group, timeoutMs);
    if (oldest.arrivedMs > deadlineMs) return;
    if (oldest.mayHaveTakenEffect) return this.#abandon(session);
    // After the leader is lost, timeouts are suspended for LEADER_CHANGE_MS. Otherwise an ordinary election would fail
    // a write that had already waited a long time behind other writes.
    if (leaderless && nowMs - session.leaderSeenMs < LEADER_CHANGE_MS) return;
    coverageProbe("forward: write timed out before it was sent");
    const timedOut = session.writes.filter(
      (write) => !write.isCompleted && !write.mayHaveTakenEffect && write.arrivedMs <= deadlineMs,
    );
    for (const write of timedOut) {
      write.isCompleted = true;
      this.#inFlight.remove(write);
    }
    // The failed writes leave gaps in the sequence numbers, so the session cannot continue.
    this.#abandon(session);
    const error = leaderless ? noLeaderError(map, session.group) : TIMED_OUT_WITHOUT_EFFECT;
    for (const write of timedOut) write.request.complete(write.finalReply(error));
  }
}

/**
 * Whether a message of the session seems lost. Either of two signs is enough:
 * - A reply is due, but nothing has been sent or received for FORWARD_RETRY_MS.
 * - The oldest write has no reply, although a write that was sent much later has one.
 */
function seemsLost(
  { sentCount, isOpening, writes, activeMs, completedSentMs, extraMs }: ForwardSession,
  queuedUntilMs: number,
  nowMs: number,
): boolean {
  const oldest = sentCount > 0 ? writes[0] : undefined;
  if (oldest === undefined && !isOpening) return false;
  if (nowMs - Math.max(activeMs, queuedUntilMs) >= FORWARD_RETRY_MS + (isOpening ? 0 : extraMs)) return true;
  return oldest !== undefined && completedSentMs - Math.max(oldest.sentMs, queuedUntilMs) >= SESSION_OVERTAKEN_MS;
}

/**
 * Returns the time that is added to a write's timeout. A large write needs extra time, and so does a write that may
 * wait in the coordinator's queue.
 *
 * The extra time is meant for a leader that is working on the write. It is therefore at most the time for which the
 * group has had a leader since the write arrived. If the leader fails after 1 s, the timeout grows by at most 1 s.
 */
function extraTimeOf(write: Write, session: ForwardSession, isForCoordinator: boolean): number {
  const allowedMs = session.extraMs + (isForCoordinator ? COORDINATOR_QUEUE_MS : 0);
  const withLeaderMs = Math.max(0, session.leaderSeenMs - write.arrivedMs);
  return Math.min(allowedMs, withLeaderMs);
}
