import {
  ByteReader,
  ByteWriter,
  CLIENT_SESSION_WINDOW,
  coverageProbe,
  isInRange,
  KIB,
  type Level,
  MIB,
  rulesAt,
  SESSION_IDLE_MS,
  SESSION_REPLY_BYTES_MAX,
  type Slot,
  type SlotRange,
} from "../../../base/index.ts";
import { type ErrorReply, errorReply, type Reply } from "../../commands/index.ts";
import { FIRST_BASE_ID, mergeSessions, RANDOM_BASE_MIN, sessionIdOfBase } from "../moves/session-merge.ts";
import { decodeReply, encodeReply } from "../replies/reply.ts";
import { type ClientSession, decodeSession, encodeSession } from "./client-session-row.ts";
import { SESSION_ERROR } from "./node-sessions.ts";
import { SessionClock } from "./session-clock.ts";

/** A client process has one session with each shard that it writes to. A session takes about 300 bytes. */
const CLIENT_SESSIONS_PER_GROUP_MAX = 50_000;
/** The bytes of replies that all sessions together may keep. From level 10 on, `ReplyRoom` bounds the larger ones. */
const CLIENT_SESSIONS_REPLY_BYTES_MAX: number = 64 * MIB;
/** A session that stores less than this may store another reply, even when all sessions together are at their limit. */
const CLIENT_SESSION_REPLY_BYTES_EXEMPT: number = 1 * KIB;

const NONE: readonly never[] = [];

const PREFIX = "client-session:";
/**
 * A sequence number that is more than this above a session's `ackedBelow` is taken to belong to another session with
 * the same id, for example in another cluster.
 */
export const SEQUENCE_AHEAD_MAX: number = 2 ** 24;
/** The system row that holds the `SessionClock`. */
const CLOCK_ROW = "client-sessions";
/** The system row that holds `#suspectUntilMs`. A handover carries it too, and no session's row is as short. */
const SUSPECT_ROW = "client-sessions-suspect";
const SUSPECT_ROW_BYTES = 8;
/** Another shard's log time may be this far ahead without being lowered. */
const SUSPECT_MARGIN_MS = 10_000;

/** These limits decide how entries are applied, so they must be the same on all replicas and can never change. */
export interface ClientSessionLimits {
  readonly sessionsMax: number;
  readonly idleMs: number;
  /** How many sequence numbers a session may have in flight, counted from the first unacknowledged one. */
  readonly window: number;
  /** The limit for the replies of all sessions together. */
  readonly replyBytesMax: number;
}

/** Encodes a session's id or base as an argument of the operations that open and close sessions. */
export function encodeSessionNumber(value: number): Uint8Array {
  const out = new ByteWriter(8);
  out.u64(value);
  return out.copy();
}

export const decodeSessionNumber = (bytes: Uint8Array): number => new ByteReader(bytes).u64();

/**
 * Whether there are `count` arguments, and each is a u64 below 2^53. Session operations must pass this check before
 * they are logged.
 */
export function isSessionNumbers(args: readonly Uint8Array[], count: number): boolean {
  return (
    args.length === count &&
    args.every((bytes) => bytes.length === 8 && (bytes[7] as number) === 0 && (bytes[6] as number) < 0x20)
  );
}

export const CLIENT_SESSION_LIMITS: ClientSessionLimits = {
  sessionsMax: CLIENT_SESSIONS_PER_GROUP_MAX,
  idleMs: SESSION_IDLE_MS,
  window: CLIENT_SESSION_WINDOW,
  replyBytesMax: CLIENT_SESSIONS_REPLY_BYTES_MAX,
};

/** Stored instead of a reply for which there is no room. A retry learns at least that the command has run. */
export const REPLY_NOT_KEPT: ErrorReply = errorReply(
  SESSION_ERROR.acknowledged,
  "the command took effect; its reply was too large to be kept",
);

const REPLY_ABANDONED = errorReply(
  SESSION_ERROR.acknowledged,
  "the command took effect; its reply was dropped while its session was idle",
);

/**
 * The sessions of client libraries that retry writes themselves (docs/formats/entry.md). They differ from
 * `NodeSessions` in three ways:
 * - The commands of a session run in any order, because the client retries each on its own.
 * - Sequence numbers start after a random number that the client chooses, the session's base.
 * - A session that is in use is never evicted. When the table is full, the new session is refused.
 *
 * When slots move, their new shard adopts copies of the old shard's sessions (see `moves/session-merge.ts`).
 */
export class ClientSessions {
  /** The sessions in order of last use, oldest first. */
  readonly #sessions: Map<number, ClientSession> = new Map();
  readonly #changed: Set<number> = new Set();
  readonly #scratch: ByteWriter = new ByteWriter(256);
  readonly #limits: ClientSessionLimits;
  #clock: SessionClock;
  #replyBytes = 0;
  readonly #smallBytes: number;
  #roomBytes = 0;
  /** A session may have aliases: the id that is derived from its base, and its ids in earlier shards. */
  readonly #byAlias: Map<number, Set<ClientSession>> = new Map();
  /**
   * Adopted sessions do not count against the limit, so that clients can still open sessions after two shards have
   * merged.
   */
  #adoptedCount = 0;
  /**
   * A session that was opened up to this log time may have expired early, while log time was ahead here or in a shard
   * that slots have come from. It is 0 if that has never happened.
   */
  #suspectUntilMs = 0;

  static readonly rowPrefix: string = PREFIX;

  /** `logTimeMs` is the log time of the stored state. A reply of up to `smallBytes` is small. */
  constructor(
    logTimeMs: number,
    limits: ClientSessionLimits = CLIENT_SESSION_LIMITS,
    smallBytes: number = CLIENT_SESSION_REPLY_BYTES_EXEMPT,
  ) {
    this.#smallBytes = smallBytes;
    this.#clock = new SessionClock(logTimeMs);
    this.#limits = limits;
  }

  get size(): number {
    return this.#sessions.size;
  }

  has(id: number): boolean {
    return this.#sessions.has(id);
  }

  /** The size of the stored replies that are not small. */
  get roomBytes(): number {
    return this.#roomBytes;
  }

  /** Whether the session stores a reply that is not small. */
  holdsRoom(id: number): boolean {
    return this.#roomOfSession(this.#sessions.get(id) as ClientSession) > 0;
  }

  #roomOf({ length }: Uint8Array): number {
    return length > this.#smallBytes ? length : 0;
  }

  #roomOfSession({ replies }: ClientSession): number {
    return [...(replies?.values() ?? NONE)].reduce((bytes, reply) => bytes + this.#roomOf(reply), 0);
  }

  /** Whether the client has acknowledged all writes before this one. */
  isOldest(id: number, sequence: number): boolean {
    return this.#sessions.get(id)?.ackedBelow === sequence;
  }

  /** Frees the room of the sessions that have been idle for longer than `idleMs`. */
  dropAbandonedReplies(idleMs: number): void {
    for (const session of this.#sessions.values()) {
      if (this.#clock.nowMs - session.usedMs <= idleMs) return;
      for (const [sequence, bytes] of session.replies ?? NONE) {
        if (this.#roomOf(bytes) === 0) continue;
        coverageProbe("client session: abandoned reply dropped");
        this.#uncount(session, bytes);
        this.#store(session, sequence, REPLY_ABANDONED);
      }
    }
  }

  /** Drops idle sessions. It is called before an entry with this log time is applied or continued. */
  expire(logTimeMs: number): void {
    this.#clock.follow(logTimeMs);
    for (const session of this.#sessions.values()) {
      if (this.#clock.nowMs - session.usedMs <= this.#limits.idleMs) return;
      coverageProbe("client session: expired");
      this.#drop(session.id);
    }
  }

  lowerTime(logTimeMs: number): void {
    this.#clock.rebase(logTimeMs);
    this.#suspectUntilMs = Math.max(this.#suspectUntilMs, logTimeMs + SUSPECT_MARGIN_MS);
    for (const session of this.#sessions.values()) {
      if (session.openedMs <= logTimeMs) continue;
      session.openedMs = 0;
      this.#changed.add(session.id);
    }
  }

  open(id: number, base: number, openedMs = 0): Reply {
    const { sessionsMax } = this.#limits;
    if (this.#sessions.size - this.#adoptedCount >= sessionsMax) {
      coverageProbe("client session: limit reached");
      return errorReply(
        "SESSIONLIMIT",
        `the shard has ${sessionsMax} sessions of clients, each used within half an hour; nothing was done`,
      );
    }
    if (this.#sessions.size === 0) this.#clock.reset();
    this.#add({
      id,
      base,
      ackedBelow: base + 1,
      usedMs: this.#clock.nowMs,
      replyBytes: 0,
      replies: undefined,
      openedMs,
      formerIds: NONE,
      unknownSlots: NONE,
    });
    this.#changed.add(id);
    return { type: "integer", value: id };
  }

  #add(session: ClientSession): void {
    this.#sessions.set(session.id, session);
    this.#replyBytes += session.replyBytes;
    this.#roomBytes += this.#roomOfSession(session);
    if (session.id >= FIRST_BASE_ID) this.#adoptedCount += 1;
    for (const alias of aliasesOf(session))
      this.#byAlias.set(alias, (this.#byAlias.get(alias) ?? new Set()).add(session));
  }

  /**
   * Returns the id under which this shard stores a session. After a move of slots, a client still uses the id that the
   * old shard gave it. Different shards give out the same ids, so the sequence number must fit the session as well.
   */
  storedIdOf(id: number, sequence: number): number {
    const named = this.#sessions.get(id);
    if (named !== undefined && isSequenceOf(named, sequence)) return id;
    // The lowest id is chosen, because the order of the set differs between replicas.
    let lowestId: number | undefined;
    for (const session of this.#byAlias.get(id) ?? NONE) {
      if (isSequenceOf(session, sequence)) lowestId = Math.min(session.id, lowestId ?? session.id);
    }
    return lowestId ?? id;
  }

  /** Returns the encoded sessions that another shard can adopt: those whose base is large enough to identify them. */
  rows(): Uint8Array[] {
    const rows = [...this.#sessions.values()].filter(({ base }) => base >= RANDOM_BASE_MIN).map(encodeSession);
    return this.#suspectUntilMs === 0 ? rows : [encodeSessionNumber(this.#suspectUntilMs), ...rows];
  }

  /**
   * Takes over the sessions of the shard from which the slots in `range` have come. Two sessions with the same base
   * belong to one client, and are merged.
   */
  adopt(rows: readonly Uint8Array[], range: SlotRange, logTimeMs: number): void {
    if (this.#sessions.size === 0) this.#clock.reset();
    const suspect = rows[0]?.length === SUSPECT_ROW_BYTES ? rows[0] : undefined;
    if (suspect !== undefined) this.#suspectUntilMs = Math.max(this.#suspectUntilMs, decodeSessionNumber(suspect));
    // A session that was opened less than `idleMs` ago cannot have expired in either shard. Only half of that time is
    // trusted here, because the shards' clocks may differ.
    const adoption = { range, recentAfterMs: Math.max(logTimeMs - this.#limits.idleMs / 2, this.#suspectUntilMs) };
    const arrived = new Set<number>();
    for (const arriving of rows.filter((row) => row !== suspect).map(decodeSession)) {
      arrived.add(arriving.base);
      const known = [...(this.#byAlias.get(sessionIdOfBase(arriving.base)) ?? [undefined])];
      for (const local of known) {
        if (local !== undefined) this.#drop(local.id);
        const merged = { ...mergeSessions(local, arriving, adoption), usedMs: this.#clock.nowMs };
        this.#add(merged);
        this.#changed.add(merged.id);
      }
    }
    for (const local of this.#sessions.values()) {
      if (arrived.has(local.base)) continue;
      local.unknownSlots = mergeSessions(local, undefined, adoption).unknownSlots;
      this.#changed.add(local.id);
    }
  }

  /** Closes a session at its client's request. */
  close(id: number, base: number): void {
    if (this.#sessions.get(id)?.base === base) this.#drop(id);
  }

  /**
   * Returns a reply to give without running the command. If it returns undefined, the caller must run the command and
   * pass its reply to `storeReply`.
   */
  check(id: number, sequence: number, ackedBelow: number, slot: Slot, level: Level): Reply | undefined {
    const session = this.#sessions.get(id);
    if (session === undefined || !isSequenceOf(session, sequence)) {
      coverageProbe("client session: unknown");
      return errorReply(SESSION_ERROR.unknown, `session ${id} is not open here, or has other numbers`);
    }
    // The order among sessions that were used in the same millisecond has no effect.
    if (session.usedMs !== this.#clock.nowMs) {
      session.usedMs = this.#clock.nowMs;
      this.#sessions.delete(id);
      this.#sessions.set(id, session);
    }
    this.#changed.add(id);
    this.#acknowledge(session, Math.min(ackedBelow, sequence));
    const stored = session.replies?.get(sequence);
    if (stored !== undefined) {
      coverageProbe("client session: stored reply returned");
      return decodeReply(new ByteReader(stored));
    }
    if (sequence < session.ackedBelow) {
      return errorReply(SESSION_ERROR.acknowledged, `command ${sequence} of session ${id} was acknowledged`);
    }
    if (session.unknownSlots.length > 0 && session.unknownSlots.some((range) => isInRange(range, slot))) {
      coverageProbe("client session: unknown for a moved slot");
      return errorReply(SESSION_ERROR.unknown, `session ${id} has expired for this key, or was not opened for it`);
    }
    // The client cannot acknowledge later writes before it has the reply to this one. If their stored replies could
    // block this write, the session would be deadlocked.
    if (sequence === session.ackedBelow && rulesAt(level).admitsOldestSessionWrite) return undefined;
    return this.#isFull(session) || sequence >= session.ackedBelow + this.#limits.window
      ? errorReply(SESSION_ERROR.full, "too many replies are kept for clients; take those that wait, and try again")
      : undefined;
  }

  storeReply(id: number, sequence: number, reply: Reply, level: Level): void {
    const session = this.#sessions.get(id) as ClientSession;
    const bytes = this.#store(session, sequence, reply);
    if (this.#replyBytes <= this.#limits.replyBytesMax || bytes.length <= CLIENT_SESSION_REPLY_BYTES_EXEMPT) return;
    if (rulesAt(level).refusesRepliesWithoutRoom) return;
    coverageProbe("client session: reply not kept");
    this.#uncount(session, bytes);
    this.#store(session, sequence, REPLY_NOT_KEPT);
  }

  #store(session: ClientSession, sequence: number, reply: Reply): Uint8Array {
    this.#scratch.reset();
    encodeReply(this.#scratch, reply);
    const bytes = this.#scratch.copy();
    this.#changed.add(session.id);
    session.replies ??= new Map();
    session.replies.set(sequence, bytes);
    session.replyBytes += bytes.length;
    this.#replyBytes += bytes.length;
    this.#roomBytes += this.#roomOf(bytes);
    return bytes;
  }

  #uncount(session: ClientSession, bytes: Uint8Array): void {
    session.replyBytes -= bytes.length;
    this.#replyBytes -= bytes.length;
    this.#roomBytes -= this.#roomOf(bytes);
  }

  load(names: readonly string[], row: (name: string) => Uint8Array | undefined): void {
    const loaded: ClientSession[] = [];
    for (const name of names) {
      const bytes = row(name);
      if (bytes !== undefined) loaded.push(decodeSession(bytes));
    }
    loaded.sort((left, right) => left.usedMs - right.usedMs || left.id - right.id);
    for (const session of loaded) {
      this.#add(session);
    }
    const suspect = row(SUSPECT_ROW);
    if (suspect !== undefined) this.#suspectUntilMs = decodeSessionNumber(suspect);
    const clock = row(CLOCK_ROW);
    if (loaded.length > 0 && clock !== undefined) this.#clock = SessionClock.decode(clock);
  }

  /** Writes the rows of the sessions that have changed since the last call. */
  writeChanges(put: (name: string, bytes: Uint8Array) => void, remove: (name: string) => void): void {
    for (const id of this.#changed) {
      const session = this.#sessions.get(id);
      if (session === undefined) remove(PREFIX + id);
      else put(PREFIX + id, encodeSession(session));
    }
    this.#changed.clear();
    if (this.#suspectUntilMs > 0) put(SUSPECT_ROW, encodeSessionNumber(this.#suspectUntilMs));
    if (this.#sessions.size > 0) put(CLOCK_ROW, this.#clock.encode());
  }

  /**
   * Deletes the clock's row once there are no sessions. It would never be read, and it would hold the time of this
   * replica's last flush, which differs between replicas.
   */
  removeUnusedClock(remove: (name: string) => void): void {
    if (this.#sessions.size === 0) remove(CLOCK_ROW);
  }

  /**
   * Every session may keep a few short replies, so that one client with many unacknowledged replies cannot block the
   * others.
   */
  #isFull({ replyBytes }: ClientSession): boolean {
    if (replyBytes >= SESSION_REPLY_BYTES_MAX) return true;
    return this.#replyBytes >= this.#limits.replyBytesMax && replyBytes >= CLIENT_SESSION_REPLY_BYTES_EXEMPT;
  }

  #acknowledge(session: ClientSession, below: number): void {
    if (below <= session.ackedBelow) return;
    session.ackedBelow = below;
    const { replies } = session;
    if (replies === undefined) return;
    for (const [sequence, bytes] of replies) {
      if (sequence >= below) continue;
      replies.delete(sequence);
      this.#uncount(session, bytes);
    }
    if (replies.size === 0) session.replies = undefined;
  }

  #drop(id: number): void {
    const session = this.#sessions.get(id) as ClientSession;
    this.#replyBytes -= session.replyBytes;
    this.#roomBytes -= this.#roomOfSession(session);
    this.#sessions.delete(id);
    this.#changed.add(id);
    if (id >= FIRST_BASE_ID) this.#adoptedCount -= 1;
    for (const alias of aliasesOf(session)) {
      const sharing = this.#byAlias.get(alias);
      if (sharing?.delete(session) === true && sharing.size === 0) this.#byAlias.delete(alias);
    }
  }
}

const isSequenceOf = ({ base, ackedBelow }: ClientSession, sequence: number): boolean =>
  sequence > base && sequence <= ackedBelow + SEQUENCE_AHEAD_MAX;

const aliasesOf = ({ base, formerIds }: ClientSession): readonly number[] =>
  base < RANDOM_BASE_MIN ? NONE : [sessionIdOfBase(base), ...formerIds];
