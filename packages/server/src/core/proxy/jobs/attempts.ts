import { encodeCommand } from "@sherd/client/protocol";
import { assert, coverageProbe, REQUEST_MS_MAX, type Slot, smallBytes, slot as toSlot } from "../../base/index.ts";
import { errorReply, noEffectError, ROUND_LIMIT, slotOfKey } from "../../execution/commands/index.ts";
import type { Exchange, ExchangeOptions, Task } from "../client/index.ts";
import { Inquiry, type Session, type Target } from "../sites/index.ts";
import {
  type Command,
  elementsOf,
  errorFrame,
  errorKindOf,
  type Frame,
  isError,
  isNil,
  isOwnError,
  isRetryable,
  lineOf,
  newToken,
  startsWith,
} from "../wire/index.ts";
import type { Caller } from "./caller.ts";

const LF = 0x0a;
const ONCE_WORDS = 4;
/** A session's base identifies it when slots move, so it is random and at least this large. */
const BASE_MIN = 2 ** 32;
const BASE_HIGH_BITS_MASK = 2 ** 17 - 1;
const NO_ROOM = errorFrame(
  noEffectError("TRYAGAIN", "The command had no effect: its shard stores too many large replies for other clients"),
);

/** A buffer of its own for each request would cost more than the rest of its encoding. */
function smallLatin1(text: string): Uint8Array {
  const bytes = smallBytes(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/** A request exceeds these limits only while it runs, so the session stores the error, even for a transaction. */
const isOverLimits = (error: Frame): boolean =>
  errorKindOf(error) === ROUND_LIMIT ||
  startsWith(error, "-ERR SHERD_TRANSACTION_TOO_COSTLY:") ||
  startsWith(error, "-ERR SHERD_VALUES_TOO_LARGE:");

/**
 * Whether a stored reply is all that the client expects. That of a transaction lacks the commands that the client's node
 * runs itself, such as PUBLISH.
 */
function isWholeReply(reply: Frame, elements: number | undefined): boolean {
  if (isError(reply)) return elements === undefined && isOwnError(reply);
  return elements === undefined || isNil(reply) || (startsWith(reply, "*") && elementsOf(reply).length === elements);
}

/** Whether the reply shows that its attempt had no effect. */
export const isRefusal = (reply: Frame | undefined): boolean =>
  reply !== undefined && isError(reply) && !["INDETERMINATE", "SESSIONACKED"].includes(errorKindOf(reply) as string);

/**
 * - `final`: the reply is true for all attempts.
 * - `repeat`: the request must be sent again.
 * - `unknown`: the request may have taken effect, and no further attempt can tell.
 */
export type Verdict = "final" | "repeat" | "unknown";

/** A client's home or a lane. */
export interface Sink {
  send(bytes: Uint8Array): void;
}

/**
 * How a request is protected against running twice. A read needs no protection. One that is `cancellable` is never
 * repeated either, and has a number only so that it cannot run late.
 */
type Protection = "read" | "numbered" | "cancellable" | "neverRepeated";

/** A session does not cover the local commands of a transaction, so one that is unrepeatable decides for all. */
function protectionOf(commands: readonly Command[]): Protection {
  if (commands.some(({ kind }) => kind === "unrepeatable"))
    return commands.some(({ kind, mayWrite }) => mayWrite && kind !== "unrepeatable") ? "cancellable" : "neverRepeated";
  return commands.some(({ mayWrite }) => mayWrite) ? "numbered" : "read";
}

/** The slot whose shard keeps the session of these commands. Commands without keys run in that of slot 0. */
function sessionSlotOf(commands: readonly Command[], watchedKey?: Uint8Array): Slot {
  const key = commands.find(({ firstKey }) => firstKey !== undefined)?.firstKey ?? watchedKey;
  return key === undefined ? toSlot(0) : slotOfKey(key);
}

/** The attempts of one request. It numbers them, and decides from each result whether another may follow. */
export class Attempts {
  /** The doubts about the attempts at home, and about the one on a lane, whose reply may still come. */
  #isHomeInDoubt = false;
  #isLaneInDoubt = false;
  /** The reason for the verdict `repeat`, if it was a node's error. */
  error: Frame | undefined;
  readonly #commands: readonly Command[];
  readonly #slot: Slot;
  #protection: Protection;
  /** An attempt has been sent, and not judged. */
  #isInFlight = false;
  #session: Session | undefined;
  /** The shard does not know a session of the pool, whose map must be outdated. */
  #needsNewSession = false;
  /** The error with which the node has refused a session to a user who may write. */
  #sessionRefusal: string | undefined;
  /** The reason for the verdict `unknown`. */
  #why: string | undefined;
  #inquiry: { readonly inquiry: Inquiry; readonly elements: number | undefined; readonly sinceMs: number } | undefined;
  readonly #caller: Caller;

  /** `commands` are those that the request runs. */
  constructor(caller: Caller, commands: readonly Command[], watchedKey?: Uint8Array) {
    this.#caller = caller;
    this.#commands = commands;
    this.#protection = protectionOf(commands);
    this.#slot = sessionSlotOf(commands, watchedKey);
  }

  /** An attempt may have taken effect, or still may. All further attempts then use its sequence number. */
  get isInDoubt(): boolean {
    return this.#isHomeInDoubt || this.#isLaneInDoubt;
  }

  /** Ends the attempt on a lane without a result. A late refusal may follow a missing reply. */
  onLaneEnd(outcome: "refused" | "unanswered"): void {
    this.#isInFlight = false;
    this.#isLaneInDoubt = outcome === "unanswered" && this.isNumbered;
  }

  /** A shard runs a numbered request once, however long it takes, but a read each time. */
  get hedging(): ExchangeOptions["hedging"] {
    if (!this.isRepeatable) return undefined;
    return this.isNumbered || this.#commands.length === 0 ? "cheap" : "costly";
  }

  get isNumbered(): boolean {
    return this.#protection === "numbered" || this.#protection === "cancellable";
  }

  get isRepeatable(): boolean {
    return this.#protection === "numbered" || this.#protection === "read";
  }

  /** Whether an attempt can be sent at once. Otherwise the caller must run `prepare`. */
  borrow(): boolean {
    if (!this.isNumbered) return true;
    const { sessions } = (this.#caller.upstream.target as Target).site;
    if (!this.isInDoubt && this.#session?.pool !== sessions) {
      this.release();
      this.#session = this.#needsNewSession ? undefined : sessions.borrow(this.#slot, this);
    }
    return this.#session?.pool === sessions;
  }

  /** Opens a session. Returns undefined if the attempt can then be sent. */
  *prepare(): Task<Verdict | undefined> {
    if (this.isInDoubt) return this.#unknown("the proxy has moved to another site, which does not know its session");
    const { upstream, shared } = this.#caller;
    const { site } = upstream.target as Target;
    const base = BASE_MIN + (shared.env.random32() & BASE_HIGH_BITS_MASK) * 2 ** 32 + shared.env.random32();
    const pool = site.sessions;
    upstream.send(encodeCommand(["SHERD.OPENSLOT", `${this.#slot}`, `${base}`]));
    // A second session that a hedge opens is never used, and expires.
    const [reply] = (yield* upstream.exchange(1, { hedging: "cheap" })).replies;
    const kind = reply && errorKindOf(reply);
    if (reply === undefined || kind === "INDETERMINATE") return this.#repeat(undefined);
    if (isRetryable(reply, false)) return this.#repeat(reply);
    if (kind === undefined) {
      assert(this.#session === undefined, "a request has one session");
      this.#session = pool.add(lineOf(reply), base, this.#slot, this, shared.env.monotonicMs());
      this.#needsNewSession = false;
      site.sessionLogin = upstream.login;
    } else {
      // A user who may not write gets the command's own error that way.
      this.sendUnnumbered();
      const message = "a session cannot be opened, so a write that loses its node fails with INDETERMINATE";
      if (kind !== "NOAUTH" && kind !== "NOPERM") {
        this.#sessionRefusal = lineOf(reply);
        shared.log.log(shared.env.monotonicMs(), "warn", "session", message, { error: this.#sessionRefusal });
      }
    }
    return upstream.isCurrent ? undefined : this.#repeat(undefined);
  }

  /** Gives up the sequence numbers. */
  sendUnnumbered(): void {
    assert(!this.isInDoubt, "a request in doubt keeps its session");
    this.release();
    this.#protection = "neverRepeated";
  }

  /** Sends the command that makes the request run, which is its only command or EXEC. */
  send(to: Sink, bytes: Uint8Array, wordCount: number): void {
    const { upstream, shared } = this.#caller;
    const session = this.#session;
    assert(!this.#isInFlight, "an attempt follows the end of the one before");
    assert(this.isNumbered === (session !== undefined), "a request has a session if and only if it is numbered");
    this.#isInFlight = true;
    if (this.#protection !== "read") {
      this.#caller.mustFinish = true;
      upstream.hasWritten ||= this.#commands.some(({ changesData }) => changesData);
    }
    if (session === undefined) return to.send(bytes);
    assert(session.owner === this, "only its owner numbers a request in a session");
    // The shard may have stored a refusal under the last number.
    if (!this.isInDoubt) {
      session.sequence += 1;
      shared.counts.rounds += 1;
    }
    // The number also acknowledges all lower ones, whose attempts can then no longer run.
    const [id, number] = [session.id, `${session.sequence}`];
    const numberBulk = `$${number.length}\r\n${number}\r\n`;
    to.send(
      smallLatin1(
        `*${wordCount + ONCE_WORDS}\r\n$10\r\nSHERD.ONCE\r\n$${id.length}\r\n${id}\r\n${numberBulk}${numberBulk}`,
      ),
    );
    to.send(bytes.subarray(bytes.indexOf(LF) + 1));
  }

  /** Call this first when the exchange has ended. `at` is the place of the reply to the command passed to `send`. */
  onExchangeEnd(at: number, otherAttempts: Exchange["otherAttempts"] = []): void {
    this.#isInFlight = false;
    for (const replies of otherAttempts) this.#isHomeInDoubt ||= this.isNumbered && !isRefusal(replies[at]);
  }

  /**
   * Judges an attempt. `reply` is that of the command passed to `send`, or undefined if the connection was lost.
   * `queueReplies` are those of a transaction's earlier commands.
   */
  judge(reply: Frame | undefined, queueReplies: readonly Frame[] = []): Verdict {
    assert(!this.#isInFlight, "the other attempts of an exchange are considered before its reply");
    if (reply !== undefined) this.#noteStored(reply);
    if (reply !== undefined && !isError(reply)) return this.#final();
    const kind = reply && errorKindOf(reply);
    if (reply === undefined || kind === "INDETERMINATE") {
      this.#isHomeInDoubt = this.#protection !== "read";
      if (this.isRepeatable) return this.#repeat(undefined);
      if (this.#sessionRefusal !== undefined)
        return this.#unknown(`it cannot be repeated, because its session was refused with ${this.#sessionRefusal}`);
      if (reply !== undefined && this.isNumbered) return this.#unknown(`the node replies ${lineOf(reply)}`);
      return reply === undefined ? this.#unknown("its node was lost, and it is not safe to repeat") : this.#final();
    }
    const { hasStandby } = this.#caller.shared.sites;
    const retryable = [reply, ...queueReplies].find((each) => isRetryable(each, hasStandby));
    if (retryable !== undefined) return this.#repeat(retryable);
    if (!this.isNumbered) return this.#final();
    if (kind === "SESSIONFULL") return this.#repeat(NO_ROOM);
    if (kind === "SESSIONUNKNOWN" && !this.isInDoubt) {
      this.#session?.pool.retire(this.#session, this);
      this.#session = undefined;
      this.#needsNewSession = true;
      return this.#repeat(undefined);
    }
    // A transaction's result is an array or null. Even its ERR may be a refusal, for example because of its size.
    const endsDoubt = isOverLimits(reply) || (queueReplies.length === 0 && isOwnError(reply));
    const isUnknown = kind === "SESSIONACKED" || (this.isInDoubt && !endsDoubt);
    if (!isUnknown) return this.#final();
    const cause = kind === "EXECABORT" ? (queueReplies.find(isError) ?? reply) : reply;
    return this.#unknown(`the node replies ${lineOf(cause)}`);
  }

  /**
   * Cancels the request after the verdict `unknown`, so that the client can find out by a read what has happened. If that
   * takes too long, the cancellation goes on without the client.
   */
  *fence(): Task {
    const { upstream, shared } = this.#caller;
    const session = this.#session;
    const untilMs = shared.env.monotonicMs() + REQUEST_MS_MAX;
    this.release();
    const cancellation = session?.owner;
    while (session !== undefined && session.owner === cancellation && shared.env.monotonicMs() < untilMs)
      yield upstream.pause.wakeAtTick();
  }

  /**
   * A client whose password has been refused cannot repeat its write in doubt. This cancels the write with another login,
   * which returns its reply if it has run. `elements` is the number of commands, if the request is a transaction.
   */
  inquire(elements: number | undefined): void {
    const { upstream, shared } = this.#caller;
    const session = this.#session;
    if (upstream.notRun === undefined || !this.isInDoubt || session === undefined) return;
    const inquiry = new Inquiry(newToken(shared.env), upstream.state?.resp ?? 2);
    this.#inquiry = { inquiry, elements, sinceMs: shared.env.monotonicMs() };
    this.#session = undefined;
    this.#cancel(session, inquiry);
  }

  /** Returns the request's reply if `inquire` has found one. Otherwise `giveUp` says whether the request is still in doubt. */
  *awaitStoredReply(): Task<Frame | undefined> {
    if (this.#inquiry === undefined) return undefined;
    const { inquiry, elements, sinceMs } = this.#inquiry;
    const { upstream, shared } = this.#caller;
    const { cancellations, env, limits } = shared;
    while (!inquiry.isDone && env.monotonicMs() - sinceMs < limits.pauseMsMax && !cancellations.takeTurnToGiveUp())
      yield upstream.pause.wakeAtTick();
    const { outcome } = inquiry;
    if (outcome === undefined) return undefined;
    const hasRun = outcome !== "cancelled" && !(isError(outcome) && isOverLimits(outcome));
    if (hasRun && !isWholeReply(outcome, elements)) return undefined;
    this.#final();
    return hasRun ? outcome : undefined;
  }

  /** Ends the request after the verdict `unknown` or the longest pause, and returns the reply for its writes. */
  giveUp(): Frame {
    const { upstream, shared } = this.#caller;
    if (!this.isInDoubt) return upstream.pause.expire();
    shared.counts.indeterminate += 1;
    const { abandonedBecause } = upstream;
    const disconnection = abandonedBecause && `the proxy disconnects this client, because ${abandonedBecause}`;
    const why = this.#why ?? disconnection ?? "no node has answered in time";
    shared.log.log(shared.env.monotonicMs(), "warn", "unknown", "the outcome of a write is unknown", { why });
    return errorFrame(errorReply("INDETERMINATE", `The write may or may not have taken effect: ${why}`));
  }

  /** The caller must call this at the end, also if the job is abandoned. */
  release(): void {
    const session = this.#session;
    this.#session = undefined;
    if (session === undefined) return;
    if (this.isInDoubt || this.#isInFlight) this.#cancel(session);
    else session.pool.giveBack(session, this, this.#caller.shared.env.monotonicMs());
  }

  /** A late attempt must not overwrite a later write, so all writes on the request's keys wait until none can run. */
  #cancel(session: Session, inquiry?: Inquiry): void {
    const { upstream, shared } = this.#caller;
    const { order, cancellations, sites } = shared;
    session.hasStrayAttempt = true;
    const onDone = order.claimForAll(this.#commands, this.#slot);
    const cancellation = { session, slot: this.#slot, inquiry, onDone };
    session.pool.handOver(session, this, cancellation);
    cancellations.add(cancellation, upstream.notRun === undefined ? upstream.login : sites.active?.login);
  }

  /** An error may be a node's refusal, after which the shard still stores the session's earlier reply. */
  #noteStored(reply: Frame): void {
    const session = this.#session;
    session?.pool.onReply(session, isError(reply) ? Math.max(session.replyBytes, reply.length) : reply.length);
  }

  #final(): Verdict {
    if (this.isInDoubt && this.#session !== undefined) {
      coverageProbe("proxy: write in doubt resolved");
      this.#session.hasStrayAttempt = true;
    }
    this.#isHomeInDoubt = false;
    this.#isLaneInDoubt = false;
    return "final";
  }

  #repeat(error: Frame | undefined): Verdict {
    this.error = error;
    return "repeat";
  }

  #unknown(why: string): Verdict {
    this.#isHomeInDoubt = true;
    this.#why = why;
    return "unknown";
  }
}
