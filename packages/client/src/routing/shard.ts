import { isOutcomeUnknown, RETRYABLE_ERRORS } from "../attempts.ts";
import { errorFromReply, Indeterminate, rejectedLoginOf, Timeout, Unavailable, Unsupported } from "../call-errors.ts";
import type { CommandResult, RespConnection } from "../connection.ts";
import { ClientError, type Outcome } from "../errors.ts";
import { REDIRECTS_MAX, RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN, SHARD_INFLIGHT_MAX, SLOW_CALL_MS } from "../limits.ts";
import { encodeCommand, RespError } from "../protocol/index.ts";
import { type Address, parseAddress } from "../slot-map.ts";
import type { Args, Call, CallOwner } from "./call.ts";
import { CallQueue } from "./call-queue.ts";
import type { LeaderRoutes } from "./leader-routes.ts";
import { SessionTracker } from "./session-tracker.ts";

/** The part of the router that a shard depends on. */
export interface ShardRouter {
  readonly routes: LeaderRoutes;
  readonly closed: boolean;
  /** Queues a call for a retry. This goes through the router because the slot may have moved to another shard. */
  requeue(call: Call): void;
  /** Refreshes the slot map in the background. */
  refresh(): void;
  finished(call: Call): void;
}

const ASKING = encodeCommand(["ASKING"]);

/**
 * Transient errors: the command had no effect, and is retried with the same sequence number. Redis sends READONLY and
 * MASTERDOWN during a failover.
 */
const TRANSIENT_ERRORS: ReadonlySet<string> = new Set([...RETRYABLE_ERRORS, "SESSIONFULL", "READONLY", "MASTERDOWN"]);
/** The reply to an EXEC whose MULTI reached a node that had just started, or a read-only one. It had no effect. */
const EXEC_NOT_ACCEPTED = /^EXECABORT Transaction discarded because of: (LOADING|READONLY)/;

/** sherd's READONLY lasts until an operator acts, and a fenced shard stores it as the reply to all retries. */
const READ_ONLY_CLUSTER = "This cluster is read-only";

const isTransient = ({ kind, message }: RespError): boolean =>
  (TRANSIENT_ERRORS.has(kind) || EXEC_NOT_ACCEPTED.test(message)) && !message.includes(READ_ONLY_CLUSTER);

/** Combines the results of a command group into the first error or, if there is none, the last reply. */
const groupResult = (results: readonly CommandResult[]): CommandResult =>
  results.find((result) => result instanceof ClientError || result instanceof RespError) ??
  (results.at(-1) as CommandResult);

/**
 * Takes the results from MULTI to EXEC. If the server rejected MULTI, for example because of the user's ACL rules, it
 * ran the other commands one by one and outside the session. Returns MULTI's error if any of them may have succeeded.
 */
const errorOfIgnoredMulti = ([multi, ...others]: readonly CommandResult[]): RespError | undefined =>
  multi instanceof RespError && others.some((result) => !(result instanceof RespError) || isOutcomeUnknown(result))
    ? multi
    : undefined;

/**
 * Sends and retries the calls to one shard. Normally a call is sent as soon as it is submitted. After a failure, the
 * failed call and all later calls are queued. Following a backoff, one call is sent alone as a probe, as in a half-open
 * circuit breaker. Once the probe gets a reply, the others follow in order.
 */
export class Shard implements CallOwner {
  readonly name: string;
  readonly #spansSlots: boolean;
  readonly #router: ShardRouter;
  readonly #sessions: SessionTracker;
  readonly #queue = new CallQueue();
  /** The calls in flight, in the order in which they were sent. */
  readonly #inflight = new Set<Call>();
  #leader: Address;
  #connection: RespConnection | undefined;
  /** The only call that is sent until the shard is known to be available again. */
  #probe: Call | undefined;
  #backoffTimer: NodeJS.Timeout | undefined;
  /** The current backoff. It is 0 while the shard is healthy. */
  #delayMs = 0;

  /** With `spansSlots`, this object handles the shard's calls whose keys are in several slots. */
  constructor(router: ShardRouter, name: string, leader: Address, spansSlots = false) {
    this.#router = router;
    this.name = name;
    this.#spansSlots = spansSlots;
    this.#leader = leader;
    this.#sessions = new SessionTracker({
      send: (call) => {
        call.owner = this;
        if (!router.closed) this.#send(call);
      },
      onReady: () => this.#sendQueued(),
      failWrites: (error, key) => {
        for (const call of this.#queue.all()) {
          const waitsForSession = call.writes && call.session === undefined;
          if (waitsForSession && (key === undefined || call.key === key)) this.#finish(call, error);
        }
      },
    });
  }

  get leader(): Address {
    return this.#leader;
  }

  get idle(): boolean {
    return this.#inflight.size === 0 && this.#queue.length === 0;
  }

  submit(call: Call): void {
    call.owner = this;
    const maySendNow = this.#queue.length === 0 && this.#delayMs === 0 && this.#inflight.size < SHARD_INFLIGHT_MAX;
    if (maySendNow && this.#sessions.assignSequence(call)) {
      this.#send(call);
      return;
    }
    this.#queue.add(call);
    this.#sendQueued();
  }

  /** Queues a call to be retried after the backoff. */
  retryLater(call: Call): void {
    call.owner = this;
    this.#queue.add(call);
    if (this.#backoffTimer !== undefined) return;
    this.#backoffTimer = setTimeout(() => {
      this.#backoffTimer = undefined;
      this.#sendQueued();
    }, this.#delayMs);
    this.#delayMs = Math.min(Math.max(this.#delayMs * 2, RETRY_DELAY_MS_MIN), RETRY_DELAY_MS_MAX);
  }

  /**
   * Sets the shard's leader. If the route changes, the calls in flight are resent on the new route, in order, because
   * the old leader may never reply. Only calls that are safe to retry are resent. `redirected` is a call that got
   * MOVED, and so certainly had no effect.
   */
  setLeader(leader: Address, redirected?: Call): void {
    this.#leader = leader;
    if (this.#connection === undefined) return;
    const route = this.#route();
    if (route === this.#connection) {
      if (redirected !== undefined) this.#send(redirected);
      return;
    }
    this.#connection = route;
    for (const call of this.#inflight) {
      if (call === redirected || (call.retrySafe && call.watched === undefined)) this.#send(call);
    }
  }

  /**
   * Fails the calls that have timed out. Returns true if the slot map should be refreshed, because a call is slow or
   * the calls are being forwarded.
   */
  checkDeadlines(nowMs: number): boolean {
    let slow = this.#connection !== undefined && this.#router.routes.isForwarding(this.#connection);
    for (const call of this.#inflight) {
      if (call.hasTimedOut(nowMs)) this.#timeOut(call);
      else if (call.awaitingReplyMs(nowMs) > SLOW_CALL_MS) slow = true;
    }
    for (const call of this.#queue.all()) if (call.hasTimedOut(nowMs)) this.#timeOut(call);
    this.#queue.removeFinished();
    return slow;
  }

  handleResult(call: Call, attempt: number, result: CommandResult): void {
    if (call.finished) return;
    call.onResult(result);
    const isLatestAttempt = attempt === call.attempt;
    if (result instanceof ClientError) {
      if (isLatestAttempt) this.#handleConnectionError(call, result);
      return;
    }
    // If several attempts are in flight, the first reply completes the call. The exception is an error that concerns
    // only one attempt, such as a redirection.
    if (result instanceof RespError && this.#handleErrorReply(call, isLatestAttempt, result)) return;
    if (!isLatestAttempt && call.rebuildArgs !== undefined) return;
    this.#delayMs = 0;
    this.#finish(call, result);
  }

  abandon(call: Call, errorOf: (outcome: Outcome) => ClientError): void {
    this.#finish(call, errorOf(call.outcome));
  }

  /** Fails the queued calls when the client closes. The calls in flight fail when their connections close. */
  failQueued(error: ClientError): void {
    for (const call of this.takeQueued()) this.#finish(call, error);
  }

  /** Removes and returns the queued calls, for example because the shard's slots now belong to other shards. */
  takeQueued(): Call[] {
    clearTimeout(this.#backoffTimer);
    this.#backoffTimer = undefined;
    return this.#queue.removeAll();
  }

  /** Closes the session with the shard, if there is one. */
  closeSession(): Promise<unknown> {
    const command: Args | undefined = this.#sessions.closeCommand;
    const connection = this.#connection;
    if (command === undefined || connection === undefined) return Promise.resolve();
    return new Promise((resolve) => connection.send(command, resolve));
  }

  #sendQueued(): void {
    if (this.#router.closed) return;
    for (let call = this.#queue.first; call !== undefined; call = this.#queue.first) {
      if (!call.finished) {
        if (this.#backoffTimer !== undefined || this.#probe !== undefined || this.#inflight.size >= SHARD_INFLIGHT_MAX)
          return;
        if (!this.#sessions.assignSequence(call)) return;
        if (this.#delayMs > 0) this.#probe = call;
      }
      this.#queue.removeFirst();
      if (!call.finished) this.#send(call);
    }
  }

  #send(call: Call): void {
    if (call.needsSession && call.session === undefined) {
      this.#finish(call, new Unsupported("The shard has opened no session for this client.", call.context));
      return;
    }
    if (call.watched !== undefined) {
      this.#sendOn(call, call.watched.connection, false);
      return;
    }
    let connection = this.#connection;
    if (connection === undefined || !connection.usable) {
      connection = this.#route();
      this.#connection = connection;
    }
    this.#sendOn(call, connection, false);
  }

  #route(): RespConnection {
    const { routes } = this.#router;
    return this.#spansSlots ? routes.forwardingRouteTo(this.#leader) : routes.routeTo(this.#leader);
  }

  #sendOn(call: Call, connection: RespConnection, asking: boolean): void {
    const bytes = call.encode();
    const { attempt } = call;
    call.node = connection;
    this.#inflight.add(call);
    if (bytes instanceof Uint8Array && !asking) {
      connection.sendEncoded(bytes, (result) => call.owner?.handleResult(call, attempt, result));
      return;
    }
    const together = [...(asking ? [ASKING] : []), ...(bytes instanceof Uint8Array ? [bytes] : bytes)];
    const results: CommandResult[] = [];
    connection.sendEncodedTogether(together, (result) => {
      results.push(result);
      if (results.length < together.length) return;
      // The commands can run although ASKING has failed. Its error explains only why they were redirected.
      const own = results.slice(asking ? 1 : 0);
      const last = own.at(-1) as CommandResult;
      const wasRejected = last instanceof RespError && !isOutcomeUnknown(last);
      const multiError = call.writes && call.transaction && errorOfIgnoredMulti(own);
      if (!multiError) return call.owner?.handleResult(call, attempt, groupResult(wasRejected ? results : own));
      const detail = `MULTI was rejected, so the transaction's commands were not atomic: ${multiError.message}`;
      call.owner?.abandon(call, () => new Indeterminate(detail, call.context));
    });
  }

  #handleConnectionError(call: Call, error: ClientError): void {
    const rejectedLogin = rejectedLoginOf(error);
    if (this.#router.closed) this.#finish(call, error);
    else if (rejectedLogin !== undefined && !call.inDoubt) {
      this.#finish(call, errorFromReply(rejectedLogin, call.context));
    } else if (call.inDoubt && !call.retrySafe) {
      this.#finish(call, new Indeterminate(error.message, { ...call.context, cause: error }));
    } else this.#retry(call, error.message);
  }

  /** Handles an error reply about routing, availability or sessions. Returns false if the reply is for the caller. */
  #handleErrorReply(call: Call, isLatestAttempt: boolean, reply: RespError): boolean {
    const { kind } = reply;
    if (kind === "INDETERMINATE") {
      if (!call.retrySafe) this.#finish(call, new Indeterminate(reply.message, call.context));
      else if (isLatestAttempt) this.#retry(call, reply.message);
      return true;
    }
    if (kind === "MOVED" || kind === "ASK") {
      if (isLatestAttempt) this.#handleRedirection(call, reply.message);
      return true;
    }
    if (isTransient(reply)) {
      if (isLatestAttempt) this.#retry(call, reply.message);
      return true;
    }
    if (kind === "SESSIONACKED" || kind === "SESSIONUNKNOWN") {
      if (isLatestAttempt) this.#handleSessionError(call, reply);
      return true;
    }
    return false;
  }

  /** Handles a reply saying that the shard no longer knows the session, or the reply for this sequence number. */
  #handleSessionError(call: Call, reply: RespError): void {
    if (reply.kind === "SESSIONUNKNOWN") {
      this.#sessions.discard(call.session);
      // This object's slots may be in two shards by now. A connection that forwards gets no MOVED that would show it.
      this.#router.refresh();
    }
    if (call.inDoubt || reply.kind === "SESSIONACKED") {
      this.#finish(call, new Indeterminate(reply.message, call.context));
      return;
    }
    if (call.watched !== undefined) return this.#retry(call, reply.message);
    call.session = undefined;
    this.#inflight.delete(call);
    this.#queue.add(call);
    if (this.#probe === call) this.#probe = undefined;
    this.#sendQueued();
  }

  #handleRedirection(call: Call, message: string): void {
    const [kind, slot, name = ""] = message.split(" ");
    const target = parseAddress(name, call.node?.host ?? "");
    if (Number(slot) !== call.slot || target === undefined) {
      const detail = `The server replied ${JSON.stringify(message)} to a command for slot ${call.slot}.`;
      this.#finish(call, new ClientError("SHERD_CLIENT_PROTOCOL", "not-done", detail, call.context));
      return;
    }
    call.redirects += 1;
    if (call.redirects > REDIRECTS_MAX) {
      // Nodes disagree about the leader only until an election finishes, so back off instead of looping.
      call.redirects = 0;
      this.#retry(call, message);
    } else if (call.watched !== undefined) {
      this.#retry(call, message);
    } else if (kind === "ASK") {
      this.#sendOn(call, this.#router.routes.directly(target), true);
    } else {
      this.#router.refresh();
      this.setLeader(target, call);
    }
  }

  #retry(call: Call, reason: string): void {
    if (call.watched !== undefined) {
      // The connection's WATCH and MULTI state is unknown, so the connection cannot be reused.
      call.watched.connection.destroy();
      if (!call.inDoubt) {
        this.#finish(call, new Unavailable(reason, call.context));
        return;
      }
      call.transaction = call.watched.fallback;
      call.watched = undefined;
    }
    call.reason = reason;
    this.#inflight.delete(call);
    if (this.#probe === call) this.#probe = undefined;
    this.#router.refresh();
    this.#router.requeue(call);
  }

  #timeOut(call: Call): void {
    this.abandon(call, (outcome) => {
      const { reason, context } = call;
      if (outcome === "not-done" && reason !== undefined) return new Unavailable(reason, context);
      const last = reason === undefined ? "" : ` The last attempt failed with: ${reason}`;
      return new Timeout(outcome, `The call timed out.${last}`, context);
    });
  }

  #finish(call: Call, result: CommandResult): void {
    if (call.finished) return;
    call.finished = true;
    this.#inflight.delete(call);
    if (this.#probe === call) this.#probe = undefined;
    this.#sessions.complete(call, result);
    this.#router.finished(call);
    const isFailure = result instanceof ClientError || result instanceof RespError;
    call.done(isFailure && call.inDoubt ? call.finalError(result, call.context) : result);
    if (this.#queue.length > 0) this.#sendQueued();
  }
}
