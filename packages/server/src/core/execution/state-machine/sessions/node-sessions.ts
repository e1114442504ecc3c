import {
  ByteReader,
  ByteWriter,
  coverageProbe,
  hashSlotOf,
  SESSION_IDLE_MS,
  SESSION_REPLIES_MAX,
  SESSION_REPLY_BYTES_MAX,
  SESSIONS_PER_GROUP_MAX,
  type Slot,
} from "../../../base/index.ts";
import type { Reply } from "../../commands/index.ts";
import { decodeReply, encodeReply } from "../replies/reply.ts";

const PREFIX = "session:";
const FORMAT = 1;

/** The error kinds that tell a sender why a command was not run. */
export const SESSION_ERROR = {
  /** The session was never opened here, or was dropped after SESSION_IDLE_MS. */
  unknown: "SESSIONUNKNOWN",
  /** An earlier command of the session is missing. The sender must resend from there. */
  gap: "SESSIONGAP",
  /** The sender has already acknowledged this command's reply. */
  acknowledged: "SESSIONACKED",
  /** The session keeps too many replies. The sender must acknowledge some first. */
  full: "SESSIONFULL",
} as const;
type SessionErrorKind = (typeof SESSION_ERROR)[keyof typeof SESSION_ERROR];

/**
 * These limits decide how entries are applied, so they must be the same on all replicas and can never change. The
 * simulator lowers them so that short runs reach them.
 */
export interface SessionLimits {
  readonly sessionsMax: number;
  readonly idleMs: number;
  /** The unacknowledged replies that one session may keep. */
  readonly repliesMax: number;
}

export const SESSION_LIMITS: SessionLimits = {
  sessionsMax: SESSIONS_PER_GROUP_MAX,
  idleMs: SESSION_IDLE_MS,
  repliesMax: SESSION_REPLIES_MAX,
};

interface StoredReply {
  readonly slot: Slot;
  readonly bytes: Uint8Array;
}

interface Session {
  readonly id: number;
  /** The sequence number of the last command that has run. */
  lastSequence: number;
  ackedBelow: number;
  /** The log time of the session's last command. */
  usedMs: number;
  replyBytes: number;
  /** The replies of the latest commands, in order. Commands are run and acknowledged without gaps. */
  readonly replies: StoredReply[];
  dirty: boolean;
}

const firstStoredSequence = ({ lastSequence, replies }: Session): number => lastSequence + 1 - replies.length;

const refusal = (kind: SessionErrorKind, text: string): Reply => ({ type: "error", kind, text });

const notOpen = (id: number): Reply => refusal(SESSION_ERROR.unknown, `session ${id} is not open here`);

/**
 * The sessions in which nodes forward their clients' writes, so that each takes effect exactly once and in order (Raft
 * thesis, section 6.3).
 *
 * The sender numbers its commands 1, 2, 3, ..., and the session stores the replies that the sender may not have seen. A
 * command runs only if it is the next one of its session. A retry therefore gets its stored reply. A command that has
 * overtaken a lost one is refused with SESSIONGAP, and the sender repeats both in order.
 */
export class NodeSessions {
  /** The sessions in order of last use, oldest first. */
  readonly #sessions: Map<number, Session> = new Map();
  readonly #dropped: number[] = [];
  readonly #scratch: ByteWriter = new ByteWriter(256);
  readonly #limits: SessionLimits;

  constructor(limits: SessionLimits = SESSION_LIMITS) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#sessions.size;
  }

  open(id: number, nowMs: number): void {
    if (this.#sessions.size >= this.#limits.sessionsMax) this.#drop(this.#oldest());
    this.#sessions.set(id, {
      id,
      lastSequence: 0,
      ackedBelow: 1,
      usedMs: nowMs,
      replyBytes: 0,
      replies: [],
      dirty: true,
    });
  }

  /**
   * Returns a reply to give without running the command. If it returns undefined, the caller must run the command and
   * pass its reply to `storeReply`.
   */
  check(id: number, sequence: number, ackedBelow: number, nowMs: number): Reply | undefined {
    const session = this.#sessions.get(id);
    if (session === undefined) {
      coverageProbe("session: unknown");
      return notOpen(id);
    }
    this.#touch(session, nowMs);
    this.#acknowledge(session, ackedBelow);
    return this.#replyWithoutRunning(session, sequence, 0, 0);
  }

  /**
   * Like `check`, but changes nothing. It assumes that the next `pending` commands of the session will have run. The
   * cross-shard coordinator uses it, because it runs a command before anything is logged.
   */
  peek(id: number, sequence: number, ackedBelow: number, pending: number): Reply | undefined {
    const session = this.#sessions.get(id);
    if (session === undefined) return notOpen(id);
    return this.#replyWithoutRunning(
      session,
      sequence,
      pending,
      Math.max(0, ackedBelow - firstStoredSequence(session)),
    );
  }

  /**
   * Stores the reply of a command that `peek` has let through. If the session has been dropped since, nothing is
   * stored, and a retry gets SESSIONUNKNOWN.
   */
  record(id: number, sequence: number, ackedBelow: number, slot: Slot, reply: Reply, nowMs: number): void {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#touch(session, nowMs);
    this.#acknowledge(session, ackedBelow);
    this.storeReply(id, sequence, slot, reply);
  }

  /** The first `acknowledged` stored replies do not count against the limits. */
  #replyWithoutRunning(session: Session, sequence: number, pending: number, acknowledged: number): Reply | undefined {
    const { id } = session;
    if (sequence > session.lastSequence + pending + 1) {
      coverageProbe("session: gap");
      return refusal(SESSION_ERROR.gap, `command ${session.lastSequence + 1} of session ${id} is missing`);
    }
    if (sequence <= session.lastSequence) {
      const stored = session.replies[sequence - firstStoredSequence(session)];
      coverageProbe(
        stored === undefined ? "session: duplicate of an acknowledged command" : "session: stored reply returned",
      );
      if (stored !== undefined) return decodeReply(new ByteReader(stored.bytes));
      return refusal(SESSION_ERROR.acknowledged, `command ${sequence} of session ${id} was acknowledged`);
    }
    let { replyBytes } = session;
    for (let at = 0; at < acknowledged; at += 1) replyBytes -= session.replies[at]?.bytes.length ?? 0;
    if (session.replies.length - acknowledged >= this.#limits.repliesMax || replyBytes >= SESSION_REPLY_BYTES_MAX) {
      return refusal(SESSION_ERROR.full, `session ${id} keeps ${session.replies.length} replies`);
    }
    return undefined;
  }

  storeReply(id: number, sequence: number, slot: Slot, reply: Reply): void {
    const session = this.#sessions.get(id) as Session;
    this.#scratch.reset();
    encodeReply(this.#scratch, reply);
    const bytes = this.#scratch.copy();
    session.lastSequence = sequence;
    session.replies.push({ slot: hashSlotOf(slot), bytes });
    session.replyBytes += bytes.length;
    session.dirty = true;
  }

  /** The sessions stay in the order of their last use. */
  lowerTime(logTimeMs: number): void {
    for (const session of this.#sessions.values()) {
      session.usedMs = Math.min(session.usedMs, logTimeMs);
      session.dirty = true;
    }
  }

  /** Drops idle sessions by log time, so that every replica drops the same ones at the same entry. */
  expire(nowMs: number): void {
    for (const session of this.#sessions.values()) {
      if (nowMs - session.usedMs <= this.#limits.idleMs) return;
      coverageProbe("session: expired");
      this.#drop(session.id);
    }
  }

  load(names: readonly string[], row: (name: string) => Uint8Array | undefined): void {
    const loaded: Session[] = [];
    for (const name of names) {
      const bytes = row(name);
      if (bytes !== undefined) loaded.push(decodeSession(bytes));
    }
    loaded.sort((a, b) => a.usedMs - b.usedMs || a.id - b.id);
    for (const session of loaded) this.#sessions.set(session.id, session);
  }

  static readonly rowPrefix: string = PREFIX;

  /** Writes the rows of the sessions that have changed since the last call. */
  writeChanges(put: (name: string, bytes: Uint8Array) => void, remove: (name: string) => void): void {
    for (const id of this.#dropped) remove(PREFIX + id);
    this.#dropped.length = 0;
    // The changed sessions are the most recently used ones, but visiting all is simple and bounded.
    for (const session of this.#sessions.values()) {
      if (!session.dirty) continue;
      session.dirty = false;
      put(PREFIX + session.id, encodeSession(session));
    }
  }

  #touch(session: Session, nowMs: number): void {
    session.dirty = true;
    // The order among sessions that were used in the same millisecond has no effect.
    if (session.usedMs === nowMs) return;
    session.usedMs = nowMs;
    this.#sessions.delete(session.id);
    this.#sessions.set(session.id, session);
  }

  #acknowledge(session: Session, below: number): void {
    const count = below - firstStoredSequence(session);
    if (count > 0) for (const { bytes } of session.replies.splice(0, count)) session.replyBytes -= bytes.length;
    if (below > session.ackedBelow) session.ackedBelow = Math.min(below, session.lastSequence + 1);
  }

  /**
   * Among sessions that were last used in the same millisecond, the lowest id counts as oldest, because a restarted
   * replica does not know their order.
   */
  #oldest(): number {
    let oldest: Session | undefined;
    for (const session of this.#sessions.values()) {
      if (oldest !== undefined && session.usedMs > oldest.usedMs) break;
      if (oldest === undefined || session.id < oldest.id) oldest = session;
    }
    return (oldest as Session).id;
  }

  #drop(id: number): void {
    this.#sessions.delete(id);
    this.#dropped.push(id);
  }
}

function encodeSession(session: Session): Uint8Array {
  const out = new ByteWriter(64 + session.replyBytes + session.replies.length * 16);
  out.u8(FORMAT);
  out.u64(session.id);
  out.u64(session.lastSequence);
  out.u64(session.ackedBelow);
  out.u64(session.usedMs);
  out.u32(session.replies.length);
  for (const [at, stored] of session.replies.entries()) {
    out.u64(firstStoredSequence(session) + at);
    out.u16(stored.slot);
    out.block(stored.bytes);
  }
  return out.copy();
}

function decodeSession(bytes: Uint8Array): Session {
  const input = new ByteReader(bytes);
  const format = input.u8();
  if (format !== FORMAT) throw new RangeError(`session row of format ${format}`);
  const session: Session = {
    id: input.u64(),
    lastSequence: input.u64(),
    ackedBelow: input.u64(),
    usedMs: input.u64(),
    replyBytes: 0,
    replies: [],
    dirty: false,
  };
  for (let left = input.u32(); left > 0; left -= 1) {
    if (input.u64() !== session.lastSequence + 1 - left)
      throw new RangeError("a session row with a gap in its replies");
    const slot = input.u16() as Slot;
    const stored = { slot, bytes: input.block().slice() };
    session.replies.push(stored);
    session.replyBytes += stored.bytes.length;
  }
  return session;
}
