import {
  ByteReader,
  ByteWriter,
  CLIENT_SESSION_WINDOW,
  mark,
  SESSION_IDLE_MS,
  SESSION_REPLY_BYTES_MAX,
} from "../../base/index.ts";
import { errorReply, type Reply } from "../commands/index.ts";
import { decodeReply, encodeReply } from "./reply.ts";
import { SessionClock } from "./session-clock.ts";
import { SESSION_ERROR } from "./sessions.ts";

const KIB = 1024;
const MIB = 1024 * 1024;
/** A client process has one session with each shard that it writes to. A session takes about 300 bytes. */
const CLIENT_SESSIONS_PER_GROUP_MAX = 50_000;
/** The bytes of replies that all sessions together may keep. */
const CLIENT_SESSIONS_REPLY_BYTES_MAX: number = 64 * MIB;
/** A session that keeps less than this may store another reply even when the total is reached. */
const CLIENT_SESSION_REPLY_BYTES_FREE: number = 1 * KIB;

/** A lower base may have been chosen by several clients, so it does not identify a session. */
const RANDOM_BASE_MIN: number = 2 ** 32;
/** A session that has come from another shard has this id plus its base, because its old id may be given out here. */
const ADOPTED_IDS: number = 2 ** 52;

const bucketOf = (number: number): number => Math.floor(number / 2 ** 32);

const PREFIX = "client-session:";
/** A sequence number this far ahead belongs to a session of another cluster that happens to have the same id. */
export const FAR_AHEAD: number = 2 ** 24;
/** The system row that holds the `SessionClock`. */
const CLOCK = "client-sessions";
const FORMAT = 1;

/** These limits decide how entries are applied, so they must be the same on all replicas for ever. */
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

/** Whether the arguments are `count` session numbers that a node may put into an entry. */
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
export const NOT_KEPT: Reply = errorReply(
  SESSION_ERROR.acknowledged,
  "the command took effect; its reply was too large to be kept",
);

interface ClientSession {
  readonly id: number;
  /**
   * Sequence numbers start after this one. The client draws it at random, so a session of another cluster with the same
   * id has other numbers.
   */
  readonly base: number;
  ackedBelow: number;
  usedMs: number;
  replyBytes: number;
  /**
   * The replies that the client has not acknowledged. The map is undefined while there are none, which is the usual
   * case.
   */
  replies: Map<number, Uint8Array> | undefined;
}

/**
 * The sessions of client libraries that retry writes themselves (docs/formats/entry.md). A node's session keeps the
 * order of many clients' commands. The commands of a client's session run in any order, because each is retried on its
 * own.
 *
 * A session that is in use is never evicted. When the table is full, the new session is refused.
 */
export class ClientSessions {
  /** The sessions in order of last use, oldest first. */
  readonly #sessions: Map<number, ClientSession> = new Map();
  readonly #changed: Set<number> = new Set();
  readonly #scratch: ByteWriter = new ByteWriter(256);
  readonly #limits: ClientSessionLimits;
  #clock: SessionClock;
  #replyBytes = 0;
  /** The sessions with a random base, by `bucketOf` their base. */
  readonly #byBase: Map<number, Set<ClientSession>> = new Map();

  static readonly rowPrefix: string = PREFIX;

  /** `logTimeMs` is the log time of the stored state. */
  constructor(logTimeMs: number, limits: ClientSessionLimits = CLIENT_SESSION_LIMITS) {
    this.#clock = new SessionClock(logTimeMs);
    this.#limits = limits;
  }

  get size(): number {
    return this.#sessions.size;
  }

  has(id: number): boolean {
    return this.#sessions.has(id);
  }

  /** Drops idle sessions. It is called before an entry with this log time is applied or continued. */
  begin(logTimeMs: number): void {
    this.#clock.follow(logTimeMs);
    for (const session of this.#sessions.values()) {
      if (this.#clock.nowMs - session.usedMs <= this.#limits.idleMs) return;
      mark("client session: expired");
      this.#drop(session.id);
    }
  }

  open(id: number, base: number): Reply {
    const { sessionsMax } = this.#limits;
    if (this.#sessions.size >= sessionsMax) {
      mark("client session: limit reached");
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
    });
    this.#changed.add(id);
    return { type: "integer", value: id };
  }

  #add(session: ClientSession): void {
    this.#sessions.set(session.id, session);
    this.#replyBytes += session.replyBytes;
    if (session.base < RANDOM_BASE_MIN) return;
    const bucket = this.#byBase.get(bucketOf(session.base)) ?? new Set();
    this.#byBase.set(bucketOf(session.base), bucket.add(session));
  }

  /**
   * Returns the id under which this shard keeps the session of a sequence number. A client goes on using the id that
   * another shard has given it when its slots move, but its numbers follow a random base, which identifies the session.
   */
  resolve(id: number, sequence: number): number {
    const named = this.#sessions.get(id);
    if (named !== undefined && isNumberOf(named, sequence)) return id;
    return this.#nearBase(sequence, (session) => isNumberOf(session, sequence))?.id ?? id;
  }

  /** Of several matches it returns the one with the lowest id, because the order of a bucket differs between replicas. */
  #nearBase(number: number, matches: (session: ClientSession) => boolean): ClientSession | undefined {
    const near = [0, 1].flatMap((below) => [...(this.#byBase.get(bucketOf(number) - below) ?? [])]);
    return near.filter(matches).sort((left, right) => left.id - right.id)[0];
  }

  /** The sessions that another shard can adopt, as their rows. */
  rows(): Uint8Array[] {
    return [...this.#sessions.values()].filter(({ base }) => base >= RANDOM_BASE_MIN).map(encodeSession);
  }

  /** Adds a session of the shard from which slots have come. A session with the same base is the same client's. */
  adopt(row: Uint8Array): void {
    const { base, ackedBelow, replies } = decodeSession(row);
    if (this.#sessions.size === 0) this.#clock.reset();
    const known = this.#nearBase(base, (session) => session.base === base);
    const id = known?.id ?? ADOPTED_IDS + (base % ADOPTED_IDS);
    const acknowledged = Math.max(ackedBelow, known?.ackedBelow ?? 0);
    const kept = [...(replies ?? []), ...(known?.replies ?? [])].filter(([sequence]) => sequence >= acknowledged);
    const merged = new Map(kept);
    const replyBytes = [...merged.values()].reduce((bytes, { length }) => bytes + length, 0);
    if (this.#sessions.has(id)) this.#drop(id);
    const usedMs = this.#clock.nowMs;
    this.#add({
      id,
      base,
      ackedBelow: acknowledged,
      usedMs,
      replyBytes,
      replies: merged.size > 0 ? merged : undefined,
    });
    this.#changed.add(id);
  }

  /** Closes a session at its client's request. */
  close(id: number, base: number): void {
    if (this.#sessions.get(id)?.base === base) this.#drop(id);
  }

  /**
   * Returns a reply to give without running the command. If it returns undefined, the caller must run the command and
   * `store` its reply.
   */
  admit(id: number, sequence: number, ackedBelow: number): Reply | undefined {
    const session = this.#sessions.get(id);
    if (session === undefined || !isNumberOf(session, sequence)) {
      mark("client session: unknown");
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
      mark("client session: stored reply returned");
      return decodeReply(new ByteReader(stored));
    }
    if (sequence < session.ackedBelow) {
      return errorReply(SESSION_ERROR.acknowledged, `command ${sequence} of session ${id} was acknowledged`);
    }
    return this.#isFull(session) || sequence >= session.ackedBelow + this.#limits.window
      ? errorReply(SESSION_ERROR.full, "too many replies are kept for clients; take those that wait, and try again")
      : undefined;
  }

  store(id: number, sequence: number, reply: Reply): void {
    const session = this.#sessions.get(id) as ClientSession;
    this.#scratch.reset();
    encodeReply(this.#scratch, reply);
    const { length } = this.#scratch;
    if (length > CLIENT_SESSION_REPLY_BYTES_FREE && this.#replyBytes + length > this.#limits.replyBytesMax) {
      mark("client session: reply not kept");
      this.#scratch.reset();
      encodeReply(this.#scratch, NOT_KEPT);
    }
    const bytes = this.#scratch.copy();
    this.#changed.add(id);
    session.replies ??= new Map();
    session.replies.set(sequence, bytes);
    session.replyBytes += bytes.length;
    this.#replyBytes += bytes.length;
  }

  load(names: readonly string[], row: (name: string) => Uint8Array | undefined): void {
    const found: ClientSession[] = [];
    for (const name of names) {
      const bytes = row(name);
      if (bytes !== undefined) found.push(decodeSession(bytes));
    }
    found.sort((left, right) => left.usedMs - right.usedMs || left.id - right.id);
    for (const session of found) {
      this.#add(session);
    }
    const clock = row(CLOCK);
    if (found.length > 0 && clock !== undefined) this.#clock = SessionClock.decode(clock);
  }

  /** Writes the rows of the sessions that have changed since the last call. */
  writeChanges(put: (name: string, bytes: Uint8Array) => void, remove: (name: string) => void): void {
    for (const id of this.#changed) {
      const session = this.#sessions.get(id);
      if (session === undefined) remove(PREFIX + id);
      else put(PREFIX + id, encodeSession(session));
    }
    this.#changed.clear();
    if (this.#sessions.size > 0) put(CLOCK, this.#clock.encode());
  }

  /**
   * Without sessions the clock's row is never read. It would keep the time of this replica's last flush, which differs
   * between replicas.
   */
  removeUnusedClock(remove: (name: string) => void): void {
    if (this.#sessions.size === 0) remove(CLOCK);
  }

  /**
   * Every session may keep a few short replies, so that one client with many unacknowledged replies cannot block the
   * others.
   */
  #isFull({ replyBytes }: ClientSession): boolean {
    if (replyBytes >= SESSION_REPLY_BYTES_MAX) return true;
    return this.#replyBytes >= this.#limits.replyBytesMax && replyBytes >= CLIENT_SESSION_REPLY_BYTES_FREE;
  }

  #acknowledge(session: ClientSession, below: number): void {
    if (below <= session.ackedBelow) return;
    session.ackedBelow = below;
    const { replies } = session;
    if (replies === undefined) return;
    for (const [sequence, bytes] of replies) {
      if (sequence >= below) continue;
      replies.delete(sequence);
      session.replyBytes -= bytes.length;
      this.#replyBytes -= bytes.length;
    }
    if (replies.size === 0) session.replies = undefined;
  }

  #drop(id: number): void {
    const session = this.#sessions.get(id) as ClientSession;
    this.#replyBytes -= session.replyBytes;
    this.#sessions.delete(id);
    this.#changed.add(id);
    const bucket = this.#byBase.get(bucketOf(session.base));
    if (bucket?.delete(session) === true && bucket.size === 0) this.#byBase.delete(bucketOf(session.base));
  }
}

const isNumberOf = ({ base, ackedBelow }: ClientSession, sequence: number): boolean =>
  sequence > base && sequence <= ackedBelow + FAR_AHEAD;

function encodeSession({ id, base, ackedBelow, usedMs, replyBytes, replies }: ClientSession): Uint8Array {
  const out = new ByteWriter(48 + replyBytes + (replies?.size ?? 0) * 12);
  out.u8(FORMAT);
  out.u64(id);
  out.u64(base);
  out.u64(ackedBelow);
  out.u64(usedMs);
  out.u32(replies?.size ?? 0);
  for (const [sequence, bytes] of replies ?? []) {
    out.u64(sequence);
    out.block(bytes);
  }
  return out.copy();
}

function decodeSession(row: Uint8Array): ClientSession {
  const input = new ByteReader(row);
  const format = input.u8();
  if (format !== FORMAT) throw new RangeError(`row of a client's session has format ${format}`);
  const session: ClientSession = {
    id: input.u64(),
    base: input.u64(),
    ackedBelow: input.u64(),
    usedMs: input.u64(),
    replyBytes: 0,
    replies: undefined,
  };
  const count = input.u32();
  if (count > 0) session.replies = new Map();
  for (let left = count; left > 0; left -= 1) {
    const sequence = input.u64();
    const bytes = input.block().slice();
    session.replies?.set(sequence, bytes);
    session.replyBytes += bytes.length;
  }
  return session;
}
