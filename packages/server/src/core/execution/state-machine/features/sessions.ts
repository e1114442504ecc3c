import {
  assert,
  hasMultiSlotFlag,
  LSNS_PER_ENTRY,
  rulesAt,
  type Slot,
  type SlotRange,
  utf8,
} from "../../../base/index.ts";
import { LARGE_REPLY_LIMITS, type LargeReplyLimits } from "../../admission/index.ts";
import {
  errorReply,
  integer,
  NEEDS_COORDINATOR,
  needsCoordinator,
  OK,
  type Reply,
  replyBytes,
} from "../../commands/index.ts";
import { type DecodedCommand, NO_SESSION, type SessionHeader } from "../entry.ts";
import type { CommandGuard, ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";
import type { LevelState } from "../level-state.ts";
import { WHOLE_SHARE } from "../limits/memory-share.ts";
import { isElsewhere } from "../moves/is-elsewhere.ts";
import { isClientCommand } from "../opcodes.ts";
import {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  ClientSessions,
  decodeSessionNumber,
  REPLY_NOT_KEPT,
} from "../sessions/client-sessions.ts";
import { KeptReplies } from "../sessions/kept-replies.ts";
import { NodeSessions, SESSION_ERROR, type SessionLimits } from "../sessions/node-sessions.ts";
import { NO_ROOM_FOR_REPLY, REPLY_ROOM_LIMITS, ReplyRoom, type ReplyRoomLimits } from "../sessions/reply-room.ts";
import { type SessionReply } from "../two-phase/changes.ts";

type Operation = "sessionOpen" | "sessionClose" | "refuse" | "takeReply" | "releaseReply";

const numbersIn = (args: readonly Uint8Array[]): [number, number] => args.map(decodeSessionNumber) as [number, number];

/**
 * Deduplicates retried writes (Raft thesis, section 6.3). A command with a session runs once, and a retry gets the
 * stored reply. There are two kinds of sessions: `NodeSessions` for writes that a node forwards, and `ClientSessions`
 * for client libraries that retry on their own.
 *
 * A large reply goes to `KeptReplies`, and its session stores the error REPLY_NOT_KEPT as a placeholder. A retry gets
 * the real reply for as long as that is kept. `ReplyRoom` bounds the size of all replies.
 */
export class SessionFeature implements ShardFeature<Operation>, CommandGuard {
  readonly guard: CommandGuard = this;
  /** Set by `before` if there is no room for a larger reply. The command must then not run if its reply is larger. */
  replyBytesMax: number | undefined;
  readonly #state: ShardState;
  readonly #level: LevelState;
  readonly #nodeSessions: NodeSessions;
  readonly #clientSessions: ClientSessions;
  readonly #keptReplies: KeptReplies;
  readonly #room: ReplyRoom;
  readonly #largeBytes: number;

  constructor(
    state: ShardState,
    level: LevelState,
    limits: {
      readonly sessions?: SessionLimits | undefined;
      readonly clientSessions?: ClientSessionLimits | undefined;
      readonly replies?: LargeReplyLimits | undefined;
      readonly replyRoom?: ReplyRoomLimits | undefined;
    },
  ) {
    const { keyspace, applied } = state;
    const row = (name: string): Uint8Array | undefined => keyspace.system(name);
    this.#state = state;
    this.#level = level;
    this.#nodeSessions = new NodeSessions(limits.sessions);
    this.#nodeSessions.load(keyspace.systemNames(NodeSessions.rowPrefix), row);
    const { clientSessions = CLIENT_SESSION_LIMITS, replyRoom = REPLY_ROOM_LIMITS } = limits;
    this.#clientSessions = new ClientSessions(applied.logTimeMs, clientSessions, replyRoom.smallBytes);
    this.#clientSessions.load(keyspace.systemNames(ClientSessions.rowPrefix), row);
    const replyLimits = limits.replies ?? LARGE_REPLY_LIMITS;
    this.#largeBytes = replyLimits.largeBytes;
    this.#keptReplies = new KeptReplies(replyLimits);
    this.#keptReplies.load(keyspace.systemNames(KeptReplies.rowPrefix), row);
    this.#room = new ReplyRoom(this.#clientSessions, this.#keptReplies, replyRoom);
  }

  readonly operations: ShardFeature<Operation>["operations"] = {
    // A client passes its base, the random number after which its sequence numbers start. A node passes none.
    sessionOpen: ({ args: [base], slot }, version) => {
      // The handover may have copied the sessions already. With the flag, the session is for this shard, not for a slot.
      if (base !== undefined && !hasMultiSlotFlag(slot) && this.#isLeftToOwner(slot)) return NEEDS_COORDINATOR;
      assert(this.#state.applied.commandsApplied < LSNS_PER_ENTRY, "an entry has fewer commands than LSNs");
      const { nowMs } = this.#state.context;
      const openedMs = rulesAt(this.#level.current).timesSessionsFromOpening ? nowMs : 0;
      if (base !== undefined) return this.#clientSessions.open(version, decodeSessionNumber(base), openedMs);
      this.#nodeSessions.open(version, nowMs);
      return integer(version);
    },
    sessionClose: ({ args }) => {
      const [id, base] = numbersIn(args);
      const wasOpen = this.#clientSessions.has(id);
      this.#clientSessions.close(id, base);
      if (wasOpen && !this.#clientSessions.has(id)) this.#keptReplies.acknowledge(id, Number.POSITIVE_INFINITY);
      return OK;
    },
    takeReply: ({ args }) => {
      const reply = this.#keptReplies.get(...numbersIn(args));
      this.#keptReplies.drop(...numbersIn(args));
      return reply ?? REPLY_NOT_KEPT;
    },
    releaseReply: ({ args }) => {
      this.#keptReplies.drop(...numbersIn(args));
      return OK;
    },
    refuse: ({ args: [kind, text] }) =>
      errorReply(kind === undefined ? "ERR" : utf8(kind), text === undefined ? "refused" : utf8(text)),
  };

  get size(): number {
    return this.#nodeSessions.size + this.#clientSessions.size;
  }

  beginEntry(logTimeMs: number): void {
    this.#nodeSessions.expire(logTimeMs);
    this.#clientSessions.expire(logTimeMs);
    if (this.#keptReplies.size > 0) this.#keptReplies.expire(logTimeMs);
  }

  /** Log time has been lowered. Sessions and replies go on aging from there. */
  lowerTime(logTimeMs: number): void {
    this.#nodeSessions.lowerTime(logTimeMs);
    this.#clientSessions.lowerTime(logTimeMs);
    this.#keptReplies.lowerTime(logTimeMs);
  }

  before(command: DecodedCommand): Reply | undefined {
    this.replyBytesMax = undefined;
    if (command.session === NO_SESSION) return undefined;
    const reply = this.#check(command, command.slot, this.#isClientSession(command), command.memoryShare);
    if (reply?.type !== "error" || reply.kind !== SESSION_ERROR.unknown || !command.isFromClient) return reply;
    // The client may have opened the session at the slot's new owner, through a node with a newer map.
    return isClientCommand(command.opcode) && this.#isLeftToOwner(command.slot) ? NEEDS_COORDINATOR : reply;
  }

  #isLeftToOwner(slot: Slot): boolean {
    return rulesAt(this.#level.current).leavesSessionsToSlotOwner && isElsewhere(this.#state, slot);
  }

  /**
   * The id under which this shard stores the session. After slots have moved here, it can differ from the id that the
   * client sends, which the client got from the slots' old shard.
   */
  #storedIdOf({ session, sequence }: SessionHeader, isClientSession: boolean): number {
    return isClientSession && rulesAt(this.#level.current).movesSlots
      ? this.#clientSessions.storedIdOf(session, sequence)
      : session;
  }

  /** Returns the reply of a write that must not run. For any other write, it sets `replyBytesMax`. */
  #check(
    sessionHeader: SessionHeader,
    slot: Slot,
    isClientSession: boolean,
    share: number = WHOLE_SHARE,
  ): Reply | undefined {
    const session = this.#storedIdOf(sessionHeader, isClientSession);
    const usedBefore = this.#room.usedBytes;
    const reply = this.#checkInSession(session, sessionHeader, slot, isClientSession);
    if (reply !== undefined || !rulesAt(this.#level.current).refusesRepliesWithoutRoom) return reply;
    const { nowMs } = this.#state.context;
    this.replyBytesMax = isClientSession
      ? this.#room.limitForClient(session, sessionHeader.sequence, usedBefore, nowMs)
      : this.#room.limitForNode(this.#largeBytes, nowMs, share);
    return undefined;
  }

  #checkInSession(session: number, header: SessionHeader, slot: Slot, isClientSession: boolean): Reply | undefined {
    const { sequence, ackedBelow } = header;
    const reply = isClientSession
      ? this.#clientSessions.check(session, sequence, ackedBelow, slot, this.#level.current)
      : this.#nodeSessions.check(session, sequence, ackedBelow, this.#state.context.nowMs);
    if (this.#keptReplies.size === 0) return reply;
    const isUnknown = reply?.type === "error" && reply.kind === SESSION_ERROR.unknown;
    // An acknowledgement (`ackedBelow`) drops kept replies only if it comes from a client. A forwarding node
    // acknowledges a command before it has fetched the large reply, and drops that reply later with `takeReply` or
    // `releaseReply`.
    if (isClientSession && !isUnknown) this.#keptReplies.acknowledge(session, Math.min(ackedBelow, sequence));
    return this.#withKeptReply(reply, session, sequence);
  }

  /** Replaces a session's placeholder by the large reply, if that is still kept. */
  #withKeptReply(reply: Reply | undefined, session: number, sequence: number): Reply | undefined {
    const mayBeKept = reply?.type === "error" && reply.kind === REPLY_NOT_KEPT.kind;
    return mayBeKept ? (this.#keptReplies.get(session, sequence) ?? reply) : reply;
  }

  after(command: DecodedCommand, reply: Reply): void {
    const { sequence, slot } = command;
    if (command.session === NO_SESSION || reply === NO_ROOM_FOR_REPLY) return;
    const session = this.#storedIdOf(command, this.#isClientSession(command));
    // The coordinator will run this command under the same sequence number, so that number must stay unused.
    if (needsCoordinator(reply) && this.#isClientSession(command)) return;
    const stored = this.keepIfLarge(session, sequence, reply);
    if (this.#isClientSession(command)) this.#clientSessions.storeReply(session, sequence, stored, this.#level.current);
    else this.#nodeSessions.storeReply(session, sequence, slot, stored);
  }

  /** Returns what the session must store for this reply. */
  keepIfLarge(session: number, sequence: number, reply: Reply): Reply {
    const bytes = replyBytes(reply);
    const { level, nowMs } = this.#state.context;
    if (bytes <= this.#largeBytes || !rulesAt(level).hasLargeReplies) return reply;
    if (!rulesAt(this.#level.current).refusesRepliesWithoutRoom) this.#keptReplies.evictFor(bytes);
    this.#keptReplies.keep(session, sequence, reply, bytes, nowMs);
    return REPLY_NOT_KEPT;
  }

  // --- For the cross-shard coordinator, which runs a write outside the log. The write's session is checked before the
  // two-phase commit, and the reply is stored afterwards without another check.

  peekForNode({ session, sequence, ackedBelow }: SessionHeader, pending: number): Reply | undefined {
    return this.#withKeptReply(this.#nodeSessions.peek(session, sequence, ackedBelow, pending), session, sequence);
  }

  recordForNode({ sessionHeader: { session, sequence, ackedBelow }, slot, reply }: SessionReply): void {
    const stored = this.keepIfLarge(session, sequence, reply);
    this.#nodeSessions.record(session, sequence, ackedBelow, slot, stored, this.#state.context.nowMs);
  }

  checkForClient({ sessionHeader, slot, reply }: SessionReply): Reply | undefined {
    this.replyBytesMax = undefined;
    const answer = this.#check(sessionHeader, slot, true);
    const { replyBytesMax = Number.POSITIVE_INFINITY } = this;
    return answer ?? (replyBytes(reply) > replyBytesMax ? NO_ROOM_FOR_REPLY : undefined);
  }

  clientSessionRows(): Uint8Array[] {
    return this.#clientSessions.rows();
  }

  adoptClientSessions(rows: readonly Uint8Array[], range: SlotRange): void {
    this.#clientSessions.adopt(rows, range, this.#state.context.nowMs);
  }

  recordForClient({ sessionHeader, reply }: SessionReply): void {
    const [session, sequence] = [this.#storedIdOf(sessionHeader, true), sessionHeader.sequence];
    if (!this.#clientSessions.has(session)) return;
    this.#clientSessions.storeReply(session, sequence, this.keepIfLarge(session, sequence, reply), this.#level.current);
  }

  /** Below level 3 an entry has no flag `isFromClient`, so this also looks the id up among the clients' sessions. */
  #isClientSession({ isFromClient, session }: DecodedCommand): boolean {
    return isFromClient || this.#clientSessions.has(session);
  }

  save({ put, remove }: SystemRowWriter): void {
    this.#nodeSessions.writeChanges(put, remove);
    this.#clientSessions.writeChanges(put, remove);
    this.#keptReplies.save({ put, remove });
    if (rulesAt(this.#level.current).timesSessionsFromOpening) this.#clientSessions.removeUnusedClock(remove);
  }
}
