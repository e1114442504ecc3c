import { type Key, textOf } from "../arguments.ts";
import { Denied, errorFromReply, SessionLimit } from "../call-errors.ts";
import type { CommandResult } from "../connection.ts";
import { ClientError } from "../errors.ts";
import { ACKNOWLEDGE_DELAY_MS, CALL_TIMEOUT_MS, SESSIONLESS_MS, UNACKNOWLEDGED_BYTES_MAX } from "../limits.ts";
import { RespError, RespMap } from "../protocol/index.ts";
import { type Args, Call } from "./call.ts";
import { randomBase, Session } from "./session.ts";

export interface SessionEvents {
  /** Sends SHERD.OPEN or an acknowledgement. The call is retried like a read. */
  readonly send: (call: Call) => void;
  /** Signals that the writes that were waiting for a session can be tried again. */
  readonly onReady: () => void;
  /** Fails the writes that wait for a session. If `key` is given, only the writes with that routing key fail. */
  readonly failWrites: (error: ClientError, key?: Key) => void;
}

/** The errors of SHERD.OPEN that concern only its key: the key is too long, or the user may not access it. */
const KEY_REJECTED = /^ERR key is |^NOPERM No permissions to access a key/;

function sizeOf(result: CommandResult): number {
  if (result instanceof Uint8Array || typeof result === "string") return result.length;
  if (result instanceof RespMap) return sizeOf(result.entries);
  return Array.isArray(result) ? result.reduce((bytes: number, item: CommandResult) => bytes + 1 + sizeOf(item), 0) : 0;
}

/**
 * Maintains the client's session with one shard, and opens it at the first write. If the server does not support
 * sessions, writes are sent without one, and a write that may have taken effect is never retried.
 */
export class SessionTracker {
  readonly #events: SessionEvents;
  #session: Session | undefined;
  #key: Key | undefined;
  #opening = false;
  #sessionlessUntilMs = 0;
  /** The size of the replies that have arrived since the last write that was numbered while no other was in flight. */
  #unacknowledgedBytes = 0;
  #isAcknowledgementDue = false;

  constructor(events: SessionEvents) {
    this.#events = events;
  }

  /**
   * Assigns a sequence number to a write. Returns false if the write must wait, either for the session to open
   * (`onReady`) or for another write to complete and free the window.
   */
  assignSequence(call: Call): boolean {
    if (!call.writes || call.session !== undefined) return true;
    const session = this.#session;
    if (session !== undefined) {
      if (session.full) return false;
      if (session.idle) this.#unacknowledgedBytes = 0;
      call.session = session;
      call.sequence = session.nextSequence();
      return true;
    }
    if (performance.now() < this.#sessionlessUntilMs) return true;
    if (!this.#opening) this.#open(call.key);
    return false;
  }

  /** Records that a call has ended, with any result. */
  complete({ session, sequence, key, slot }: Call, result: CommandResult): void {
    if (session === undefined) return;
    session.complete(sequence);
    if (session !== this.#session) return;
    this.#unacknowledgedBytes += sizeOf(result);
    if (this.#isAcknowledgementDue || !session.idle || this.#unacknowledgedBytes <= UNACKNOWLEDGED_BYTES_MAX) return;
    this.#isAcknowledgementDue = true;
    setTimeout(() => this.#acknowledge(key, slot), ACKNOWLEDGE_DELAY_MS).unref();
  }

  /** Uses up the next number with a write that changes nothing, which acknowledges all replies. */
  #acknowledge(key: Key, slot: number): void {
    const session = this.#session;
    this.#isAcknowledgementDue = false;
    if (session?.idle !== true || this.#unacknowledgedBytes <= UNACKNOWLEDGED_BYTES_MAX) return;
    this.#unacknowledgedBytes = 0;
    const sequence = session.nextSequence();
    session.complete(sequence);
    const args = ["SHERD.CANCELSLOT", String(slot), session.id, String(sequence)];
    // If this fails, the shard drops the replies by itself when it needs their room.
    this.#events.send(new Call({ key, args, writes: false }, CALL_TIMEOUT_MS, () => {}));
  }

  /** Discards a session that the shard no longer knows. The next write opens a new one. */
  discard(session: Session | undefined): void {
    if (this.#session === session) this.#session = undefined;
  }

  /** The command that closes the session, or undefined if no session is open. */
  get closeCommand(): Args | undefined {
    if (this.#session === undefined || this.#key === undefined) return undefined;
    return ["SHERD.CLOSE", this.#key, this.#session.id, String(this.#session.base)];
  }

  #open(key: Key): void {
    this.#opening = true;
    this.#key = key;
    let base = 0;
    const done = (result: CommandResult): void => this.#opened(result, call, base);
    const call: Call = new Call({ key, args: [], writes: false }, CALL_TIMEOUT_MS, done);
    // Each attempt draws a new base. If a reply is lost, the session that it opened expires unused, and its sequence
    // numbers cannot be mistaken for those of another session.
    call.rebuildArgs = () => {
      base = randomBase();
      return ["SHERD.OPEN", key, String(base)];
    };
    this.#events.send(call);
  }

  #opened(result: CommandResult, { key, context }: Call, base: number): void {
    if (result instanceof RespError) {
      if (result.kind === "SESSIONLIMIT") this.#events.failWrites(new SessionLimit(result.message, context));
      else if (KEY_REJECTED.test(result.message)) this.#events.failWrites(errorFromReply(result, context), key);
      else this.#sessionlessUntilMs = performance.now() + SESSIONLESS_MS;
    } else if (result instanceof Denied) {
      this.#events.failWrites(result);
    } else if (!(result instanceof ClientError)) {
      this.#session = new Session(textOf(result), base);
    }
    // This comes last, so that the writes that are about to fail do not open another session.
    this.#opening = false;
    this.#events.onReady();
  }
}
