import type { Answer, RespConnection } from "../connection.ts";
import { ClientError, type Outcome } from "../errors.ts";
import { Denied, Indeterminate, refusal, Timeout, Unavailable } from "../failures.ts";
import { PATIENCE_MS, REDIRECTS_MAX, RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN, UNDER_WAY_MAX } from "../limits.ts";
import { encodeCommand, RespError } from "../protocol/index.ts";
import { type Address, parseAddress, type SlotRange } from "../slot-map.ts";
import type { Args, Call, Keeper } from "./call.ts";
import { Line } from "./line.ts";
import { SessionKeeper } from "./session-keeper.ts";
import type { Ways } from "./ways.ts";

/** The part of the router that a shard depends on. */
export interface ShardSite {
  readonly ways: Ways;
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
const NOT_NOW: ReadonlySet<string> = new Set([
  "TRYAGAIN",
  "CLUSTERDOWN",
  "LOADING",
  "SESSIONFULL",
  "READONLY",
  "MASTERDOWN",
]);
/** The reply of an older node without session support that is on the route to a shard that has sessions. */
const NO_SESSIONS_HERE = /unknown command.*SHERD\.ONCE/i;

/** Combines the results of a command group into the first error or, if there is none, the last reply. */
const answerOfAll = (answers: readonly Answer[]): Answer =>
  answers.find((answer) => answer instanceof ClientError || answer instanceof RespError) ?? (answers.at(-1) as Answer);

/**
 * Sends and retries the calls to one shard. Normally a call is sent as soon as it is submitted. After a failure, the
 * failed call and all later calls are queued. Following a backoff, one call is sent alone as a probe; once it gets a
 * reply, the others follow in order.
 */
export class Shard implements Keeper {
  readonly name: string;
  readonly #site: ShardSite;
  readonly #sessions: SessionKeeper;
  readonly #line = new Line();
  /** The calls in flight, in the order in which they were sent. */
  readonly #underWay = new Set<Call>();
  #leader: Address;
  #connection: RespConnection | undefined;
  /** The only call that is sent until the shard is known to be available again. */
  #probe: Call | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** The current backoff. It is 0 while the shard is healthy. */
  #delayMs = 0;

  constructor(site: ShardSite, { from, to, leader }: SlotRange) {
    this.#site = site;
    this.name = `${from}-${to}`;
    this.#leader = leader;
    this.#sessions = new SessionKeeper({
      send: (call) => {
        call.keeper = this;
        this.#send(call);
      },
      changed: () => this.#drain(),
      refuse: (error) => {
        for (const call of this.#line.all()) if (call.writes && call.session === undefined) this.#finish(call, error);
      },
    });
  }

  get leader(): Address {
    return this.#leader;
  }

  get idle(): boolean {
    return this.#underWay.size === 0 && this.#line.length === 0;
  }

  submit(call: Call): void {
    call.keeper = this;
    const free = this.#line.length === 0 && this.#delayMs === 0 && this.#underWay.size < UNDER_WAY_MAX;
    if (free && this.#sessions.admit(call)) {
      this.#send(call);
      return;
    }
    this.#line.add(call);
    this.#drain();
  }

  /** Queues a call to be retried after the backoff. */
  wait(call: Call): void {
    call.keeper = this;
    this.#line.add(call);
    if (this.#timer !== undefined) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#drain();
    }, this.#delayMs);
    this.#delayMs = Math.min(Math.max(this.#delayMs * 2, RETRY_DELAY_MS_MIN), RETRY_DELAY_MS_MAX);
  }

  /**
   * Sets the shard's leader. If the route changes, the calls in flight are resent on the new route, in order, because
   * the old leader may never reply. Only calls that are safe to retry are resent. `refused` is a call that was
   * redirected, and so certainly had no effect.
   */
  follow(leader: Address, refused?: Call): void {
    this.#leader = leader;
    if (this.#connection === undefined) return;
    const way = this.#site.ways.to(leader);
    if (way === this.#connection) {
      if (refused !== undefined) this.#send(refused);
      return;
    }
    this.#connection = way;
    for (const call of this.#underWay) {
      if (call !== refused) {
        if (!call.repeatable || call.watched !== undefined) continue;
        call.uncertain = call.writes;
      }
      this.#send(call);
    }
  }

  /**
   * Fails the calls that have timed out. Returns true if the slot map should be refreshed, because a call is slow or
   * the calls are being forwarded.
   */
  look(nowMs: number): boolean {
    let slow = this.#connection !== undefined && this.#site.ways.isDetour(this.#connection);
    for (const call of this.#underWay) {
      if (call.isLate(nowMs)) this.#expire(call);
      else if (call.silentMs(nowMs) > PATIENCE_MS) slow = true;
    }
    for (const call of this.#line.all()) if (call.isLate(nowMs)) this.#expire(call);
    this.#line.removeFinished();
    return slow;
  }

  answered(call: Call, attempt: number, answer: Answer): void {
    if (call.finished) return;
    const newest = attempt === call.attempt;
    if (answer instanceof ClientError) {
      if (call.writes && answer.outcome === "unknown") call.uncertain = true;
      if (newest) this.#lost(call, answer);
      return;
    }
    // If several attempts are in flight, the first reply wins, unless it only says that its own attempt was not
    // applied.
    if (answer instanceof RespError && this.#wasNotDone(call, newest, answer)) return;
    if (!newest && call.renew !== undefined) return;
    this.#delayMs = 0;
    // An ACL denial of a retry does not reveal whether an earlier attempt took effect, so the outcome is unknown.
    const hidden = call.uncertain && answer instanceof RespError && refusal(answer) instanceof Denied;
    this.#finish(call, hidden ? new Indeterminate(answer.message, call.place) : answer);
  }

  giveUp(call: Call, errorOf: (outcome: Outcome) => ClientError): void {
    const mayHappen = call.writes && (call.uncertain || this.#underWay.has(call));
    this.#finish(call, errorOf(mayHappen ? "unknown" : "not-done"));
  }

  /** Fails the queued calls when the client closes. The calls in flight fail when their connections close. */
  end(error: ClientError): void {
    for (const call of this.leave()) this.#finish(call, error);
  }

  /** Removes and returns the queued calls, for example because the shard's slots now belong to other shards. */
  leave(): Call[] {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    return this.#line.empty();
  }

  /** Closes the session with the shard, if there is one. */
  farewell(): Promise<unknown> {
    const command: Args | undefined = this.#sessions.farewell;
    const connection = this.#connection;
    if (command === undefined || connection === undefined) return Promise.resolve();
    return new Promise((resolve) => connection.send(command, resolve));
  }

  #drain(): void {
    if (this.#site.closed) return;
    for (let call = this.#line.first; call !== undefined; call = this.#line.first) {
      if (!call.finished) {
        if (this.#timer !== undefined || this.#probe !== undefined || this.#underWay.size >= UNDER_WAY_MAX) return;
        if (!this.#sessions.admit(call)) return;
        if (this.#delayMs > 0) this.#probe = call;
      }
      this.#line.takeFirst();
      if (!call.finished) this.#send(call);
    }
  }

  #send(call: Call): void {
    if (call.watched !== undefined) {
      this.#give(call, call.watched.connection, false);
      return;
    }
    let connection = this.#connection;
    if (connection === undefined || !connection.usable) {
      connection = this.#site.ways.to(this.#leader);
      this.#connection = connection;
    }
    this.#give(call, connection, false);
  }

  #give(call: Call, connection: RespConnection, asking: boolean): void {
    const bytes = call.encode();
    const { attempt } = call;
    call.node = connection;
    this.#underWay.add(call);
    if (bytes instanceof Uint8Array && !asking) {
      connection.sendEncoded(bytes, (answer) => call.keeper?.answered(call, attempt, answer));
      return;
    }
    const together = [...(asking ? [ASKING] : []), ...(bytes instanceof Uint8Array ? [bytes] : bytes)];
    const answers: Answer[] = [];
    connection.sendEncodedTogether(together, (answer) => {
      answers.push(answer);
      if (answers.length === together.length) call.keeper?.answered(call, attempt, answerOfAll(answers));
    });
  }

  #lost(call: Call, error: ClientError): void {
    const { cause } = error;
    if (this.#site.closed) this.#finish(call, error);
    else if (cause instanceof RespError && !call.uncertain && refusal(cause) instanceof Denied) {
      this.#finish(call, refusal(cause, call.place));
    } else if (call.uncertain && !call.repeatable) {
      this.#finish(call, new Indeterminate(error.message, { ...call.place, cause: error }));
    } else this.#again(call, error.message);
  }

  /** Handles an error reply about routing, availability or sessions. Returns false if the reply is for the caller. */
  #wasNotDone(call: Call, newest: boolean, reply: RespError): boolean {
    const { kind } = reply;
    if (kind === "INDETERMINATE") {
      call.uncertain = call.writes;
      if (!call.repeatable) this.#finish(call, new Indeterminate(reply.message, call.place));
      else if (newest) this.#again(call, reply.message);
      return true;
    }
    if (kind === "MOVED" || kind === "ASK") {
      if (newest) this.#redirected(call, reply.message);
      return true;
    }
    if (NOT_NOW.has(kind) || (call.session !== undefined && NO_SESSIONS_HERE.test(reply.message))) {
      if (newest) this.#again(call, reply.message);
      return true;
    }
    if (kind === "SESSIONACKED" || kind === "SESSIONUNKNOWN") {
      if (newest) this.#forgotten(call, reply);
      return true;
    }
    return false;
  }

  /** Handles a reply saying that the shard no longer knows the session, or the reply for this sequence number. */
  #forgotten(call: Call, reply: RespError): void {
    if (reply.kind === "SESSIONUNKNOWN") this.#sessions.ended(call.session);
    if (call.uncertain || reply.kind === "SESSIONACKED") {
      this.#finish(call, new Indeterminate(reply.message, call.place));
      return;
    }
    if (call.watched !== undefined) return this.#again(call, reply.message);
    call.session = undefined;
    this.#underWay.delete(call);
    this.#line.add(call);
    if (this.#probe === call) this.#probe = undefined;
    this.#drain();
  }

  #redirected(call: Call, message: string): void {
    const [kind, slot, name = ""] = message.split(" ");
    const target = parseAddress(name, call.node?.host ?? "");
    if (Number(slot) !== call.slot || target === undefined) {
      const detail = `The server replied ${JSON.stringify(message)} to a command for slot ${call.slot}.`;
      this.#finish(call, new ClientError("SHERD_CLIENT_PROTOCOL", "not-done", detail, call.place));
      return;
    }
    call.redirects += 1;
    if (call.redirects > REDIRECTS_MAX) {
      // Nodes disagree about the leader only until an election finishes, so back off instead of looping.
      call.redirects = 0;
      this.#again(call, message);
    } else if (call.watched !== undefined) {
      this.#again(call, message);
    } else if (kind === "ASK") {
      this.#give(call, this.#site.ways.directly(target), true);
    } else {
      this.#site.refresh();
      this.follow(target, call);
    }
  }

  #again(call: Call, reason: string): void {
    if (call.watched !== undefined) {
      // The connection's WATCH and MULTI state is unknown, so the connection cannot be reused.
      call.watched.connection.destroy();
      if (!call.uncertain) {
        this.#finish(call, new Unavailable(reason, call.place));
        return;
      }
      call.transaction = call.watched.instead;
      call.watched = undefined;
    }
    call.reason = reason;
    this.#underWay.delete(call);
    if (this.#probe === call) this.#probe = undefined;
    this.#site.refresh();
    this.#site.requeue(call);
  }

  #expire(call: Call): void {
    this.giveUp(call, (outcome) => {
      const { reason, place } = call;
      if (outcome === "not-done" && reason !== undefined) return new Unavailable(reason, place);
      const last = reason === undefined ? "" : ` The last attempt failed with: ${reason}`;
      return new Timeout(outcome, `The call timed out.${last}`, place);
    });
  }

  #finish(call: Call, answer: Answer): void {
    if (call.finished) return;
    call.finished = true;
    this.#underWay.delete(call);
    if (this.#probe === call) this.#probe = undefined;
    call.session?.answered(call.sequence);
    this.#site.finished(call);
    call.done(answer);
    if (this.#line.length > 0) this.#drain();
  }
}
