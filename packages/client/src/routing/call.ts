import { type Key, slotOf } from "../arguments.ts";
import { Attempts } from "../attempts.ts";
import type { CommandResult, RespConnection, ResultHandler } from "../connection.ts";
import type { ClientError, ErrorContext, Outcome } from "../errors.ts";
import { CommandWriter } from "../protocol/index.ts";
import { type Address, addressName } from "../slot-map.ts";
import type { Session } from "./session.ts";

/** A command: its name, then its arguments. Byte arrays must not change until the call completes. */
export type Args = readonly (string | Uint8Array)[];

/** What a call sends: one command, or one transaction. */
export interface Request {
  /** The routing key, which selects the shard. It must also appear in `args`, wherever the command expects it. */
  readonly key: Key;
  readonly args: Args;
  /**
   * True if the command may write. It is then retried after an unknown outcome only with a session's sequence number.
   */
  readonly writes: boolean;
  /**
   * True if the keys may be in several slots. The routing key must then be the first one, because the server looks for
   * the session in that key's shard.
   */
  readonly spansSlots?: boolean | undefined;
  /** True for a write that would block without a session. It fails with `Unsupported` if the shard opens none. */
  readonly needsSession?: boolean | undefined;
  /** For a transaction, the commands between MULTI and EXEC. `args` is then unused. */
  readonly transaction?: readonly Args[] | undefined;
  /** Set for a transaction that has watched keys. */
  readonly watched?: Watched | undefined;
}

/**
 * The state of a transaction with watched keys. Such a transaction can be sent only once, on the connection that
 * watches the keys. If its outcome is unknown, the client sends `fallback`, a transaction that changes nothing, with
 * the same sequence number. There are two possible results:
 * - The original was applied. The shard takes `fallback` for a retry, and returns the original's reply.
 * - The original was not applied. `fallback` runs and uses up the sequence number, so the original can never be
 *   applied.
 */
export interface Watched {
  readonly connection: RespConnection;
  readonly fallback: readonly Args[];
}

const MULTI: Args = ["MULTI"];
const EXEC: Args = ["EXEC"];
const writer = new CommandWriter();

/** The shard that is responsible for a call, whether the call is queued or in flight. */
export interface CallOwner {
  /** The shard's slot range, such as `0-3276`. */
  readonly name: string;
  /** Handles the result of an attempt. The attempt may have been sent by a shard that owned the slot earlier. */
  handleResult(call: Call, attempt: number, result: CommandResult): void;
  /** Fails the call because it timed out or was aborted. */
  abandon(call: Call, errorOf: (outcome: Outcome) => ClientError): void;
}

/** The state of one command or transaction across all of its attempts. */
export class Call extends Attempts {
  readonly key: Key;
  readonly slot: number;
  readonly spansSlots: boolean;
  readonly needsSession: boolean;
  readonly done: ResultHandler;
  args: Args;
  transaction: readonly Args[] | undefined;
  watched: Watched | undefined;
  /** If set, builds new arguments for each attempt. Only the reply to the latest attempt then counts. */
  rebuildArgs: (() => Args) | undefined = undefined;
  /** Cleanup that runs when the call completes. */
  cleanup: (() => void) | undefined = undefined;
  /** The submission order, by which queued calls are sorted. It is 0 for a shard's internal calls. */
  order = 0;
  attempt = 0;
  redirects = 0;
  finished = false;
  session: Session | undefined = undefined;
  sequence = 0;
  /** The shard that is currently responsible for the call. */
  owner: CallOwner | undefined = undefined;
  /** The node that received the last attempt. */
  node: Address | undefined = undefined;
  /** Why the last attempt failed. */
  reason: string | undefined = undefined;
  readonly #timeoutMs: number;
  /**
   * When the deadline check first saw the call, and first saw its latest attempt; 0 until then. The times are recorded
   * lazily because most calls complete before the first check.
   */
  #seenAtMs = 0;
  #sentAtMs = 0;

  constructor(
    { key, args, writes, spansSlots, needsSession, transaction, watched }: Request,
    timeoutMs: number,
    done: ResultHandler,
  ) {
    super(writes);
    this.key = key;
    this.slot = slotOf(key);
    this.spansSlots = spansSlots === true;
    this.needsSession = needsSession === true;
    this.done = done;
    this.args = args;
    this.transaction = transaction;
    this.watched = watched;
    this.#timeoutMs = timeoutMs;
  }

  /** Called by the periodic deadline check. Returns true if the call has timed out. */
  hasTimedOut(nowMs: number): boolean {
    if (this.#seenAtMs === 0) this.#seenAtMs = nowMs;
    return nowMs - this.#seenAtMs >= this.#timeoutMs;
  }

  /** Returns how long the latest attempt has been waiting for its reply. */
  awaitingReplyMs(nowMs: number): number {
    if (this.#sentAtMs === 0) this.#sentAtMs = nowMs;
    return nowMs - this.#sentAtMs;
  }

  /** True if a retry cannot apply the command twice: it is a read, or the shard deduplicates it by its session. */
  get retrySafe(): boolean {
    return !this.writes || this.session !== undefined;
  }

  get context(): ErrorContext {
    return { shard: this.owner?.name, node: this.node && addressName(this.node) };
  }

  /** Starts a new attempt and returns its RESP encoding. For a transaction, returns the encoding of each command. */
  encode(): Uint8Array | Uint8Array[] {
    this.attempt += 1;
    this.onSent();
    this.#sentAtMs = 0;
    if (this.rebuildArgs !== undefined) this.args = this.rebuildArgs();
    const { transaction, session } = this;
    const oncePrefix = session && ["SHERD.ONCE", session.id, String(this.sequence), String(session.ackedBelow)];
    if (transaction === undefined) return writer.encode(this.args, oncePrefix);
    return [writer.encode(MULTI), ...transaction.map((args) => writer.encode(args)), writer.encode(EXEC, oncePrefix)];
  }
}
