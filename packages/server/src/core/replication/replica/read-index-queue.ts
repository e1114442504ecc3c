import type { Index } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { OverdueCheck } from "./overdue-check.ts";
import type { PendingRequest, Request } from "./types.ts";

/** The ReadIndex rounds that one group may have in flight. */
const READ_ROUNDS_MAX = 2;

/** The node that has forwarded a read, or undefined for this node. */
type Sender = Request["sender"];

/** Reads that share a read index. */
interface Round {
  /** The id of the ReadIndex request. Undefined if a lease or a follower's term has made the request unnecessary. */
  readonly context: number | undefined;
  readonly arrivedMs: number;
  readonly senders: readonly Sender[];
  readonly reads: PendingRequest[];
  /** The read index. It is known once a quorum has confirmed the leader after the round began. */
  index: Index | undefined;
}

/**
 * Groups reads into ReadIndex rounds (Raft thesis, section 6.4). All reads that wait at the start of an event-loop
 * iteration share one round. While a round is in flight, a second one starts only if it has at least as many reads.
 * Otherwise, under load, many rounds would be spent on a few reads each.
 *
 * The reads of one node leave the queue in the order of their arrival, including those that need no round. They may
 * overtake the reads of other nodes, because a connection's reads all come from one node.
 */
export class ReadIndexQueue {
  /** The reads that are in no round yet. */
  #waiting: PendingRequest[] = [];
  #waitingSenders: Sender[] = [];
  #rounds: Round[] = [];

  get mayBeginRound(): boolean {
    if (this.#waiting.length === 0) return false;
    const inFlight = this.#roundsInFlight();
    if (inFlight === 0) return true;
    const last = this.#rounds.findLast(({ context }) => context !== undefined) as Round;
    return inFlight < READ_ROUNDS_MAX && this.#waiting.length >= last.reads.length;
  }

  /** The number of reads in the queue. */
  get size(): number {
    let size = this.#waiting.length;
    for (const round of this.#rounds) size += round.reads.length;
    return size;
  }

  /** Some reads are in no round yet. */
  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  get idle(): boolean {
    return this.#waiting.length === 0 && this.#rounds.length === 0;
  }

  add(request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    this.#waiting.push({ request, args, arrivedMs });
    if (!this.#waitingSenders.includes(request.sender)) this.#waitingSenders.push(request.sender);
  }

  /** Adds a read that may be served once `index` is applied. If its sender's earlier reads need a round, it joins them. */
  addConfirmed(read: PendingRequest, index: Index, clock: Pick<Env, "monotonicMs">): void {
    const { sender } = read.request;
    const last = this.#lastRoundOf(sender);
    if (this.#waitingSenders.includes(sender)) this.#waiting.push(read);
    else if (last?.context === undefined && last?.index === index) last.reads.push(read);
    else
      this.#rounds.push({
        context: undefined,
        arrivedMs: clock.monotonicMs(),
        senders: [sender],
        reads: [read],
        index,
      });
  }

  #lastRoundOf(sender: Sender): Round | undefined {
    for (let at = this.#rounds.length - 1; at >= 0; at -= 1) {
      const round = this.#rounds[at] as Round;
      if (round.senders.includes(sender)) return round;
    }
    return undefined;
  }

  /** Lets all waiting reads be served once `index` is applied. */
  confirmWaiting(index: Index, nowMs: number): void {
    const senders = this.#waitingSenders;
    this.#rounds.push({ context: undefined, arrivedMs: nowMs, senders, reads: this.takeWaiting(), index });
  }

  /** Starts a round for all waiting reads if one may start, and returns its context. */
  beginRound(context: () => number, nowMs: number): number | undefined {
    if (!this.mayBeginRound) return undefined;
    const senders = this.#waitingSenders;
    const round: Round = { context: context(), arrivedMs: nowMs, senders, reads: this.takeWaiting(), index: undefined };
    this.#rounds.push(round);
    return round.context;
  }

  confirm(context: number, index: Index): void {
    for (const round of this.#rounds) if (round.context === context) round.index = index;
  }

  /** Removes and returns the reads of the confirmed rounds whose index is applied and whose senders have no earlier one. */
  takeServable(applied: Index): PendingRequest[] | undefined {
    if (this.#rounds.length === 0) return undefined;
    let taken: PendingRequest[] | undefined;
    let kept = 0;
    const held: Sender[] = [];
    for (const round of this.#rounds) {
      if (round.index === undefined || round.index > applied || round.senders.some((sender) => held.includes(sender))) {
        for (const sender of round.senders) if (!held.includes(sender)) held.push(sender);
        this.#rounds[kept] = round;
        kept += 1;
      } else if (taken === undefined) taken = round.reads;
      else for (const read of round.reads) taken.push(read);
    }
    this.#rounds.length = kept;
    return taken;
  }

  /** Removes and returns the reads of a round that will not be confirmed. */
  drop(context: number): readonly PendingRequest[] {
    const at = this.#rounds.findIndex((round) => round.context === context);
    if (at < 0) return [];
    return (this.#rounds.splice(at, 1)[0] as Round).reads;
  }

  takeWaiting(): PendingRequest[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#waitingSenders = [];
    return waiting;
  }

  /** Removes and returns all reads, each sender's oldest first. */
  takeAll(): PendingRequest[] {
    const all = this.#rounds.flatMap((round) => [...round.reads]);
    this.#rounds = [];
    return all.concat(this.takeWaiting());
  }

  /** Removes and returns the reads of rounds that began before `arrivedBeforeMs`. */
  takeOlder(arrivedBeforeMs: number): PendingRequest[] {
    const old = this.#rounds.filter((round) => round.arrivedMs < arrivedBeforeMs);
    if (old.length > 0) this.#rounds = this.#rounds.filter((round) => round.arrivedMs >= arrivedBeforeMs);
    return old.flatMap((round) => [...round.reads]);
  }

  hasOverdue(check: OverdueCheck): boolean {
    return check.matchesAny(this.#waiting) || this.#rounds.some(({ reads }) => check.matchesAny(reads));
  }

  #roundsInFlight(): number {
    let count = 0;
    for (const round of this.#rounds) if (round.index === undefined) count += 1;
    return count;
  }
}
