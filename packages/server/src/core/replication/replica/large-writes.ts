import {
  ASSEMBLED_BYTES_MAX,
  coverageProbe,
  ENTRY_COST_MAX,
  type LargeRequestLimits,
  LargeWriteTurns,
  type Term,
} from "../../base/index.ts";
import { type ErrorReply, err, noEffectError } from "../../execution/commands/index.ts";
import { assembledBytesOf, CommandSplitter, EntryEncoder, Opcode } from "../../execution/state-machine/index.ts";
import type { OverdueCheck } from "./overdue-check.ts";
import { Proposal, rejectUnproposed } from "./proposal-builder.ts";
import type { PendingRequest } from "./types.ts";

/** The maximum number of parts that are proposed but not applied. An ordinary write waits behind at most these. */
const PARTS_IN_FLIGHT_MAX = 4;
/**
 * The maximum total size of the large writes that wait in one replica. The senders' input limits keep the actual size
 * far lower.
 */
const WAITING_BYTES_MAX: number = 3 * ASSEMBLED_BYTES_MAX;

const TOO_MANY = noEffectError("CLUSTERDOWN", "Too many large writes wait for the shard: this one had no effect");
const TOO_LARGE = err(`the command is longer than the ${ASSEMBLED_BYTES_MAX} bytes that the log can take`);

interface LargeWrite extends PendingRequest {
  readonly bytes: number;
  readonly memoryShare: number;
}

/** The progress of a write. Its parts count only in the term in which they were proposed. */
interface Attempt {
  readonly term: Term;
  readonly splitter: CommandSplitter;
}

/**
 * The writes of a leader that are too large for one entry. They are proposed one after the other. Each is split into
 * parts, which the state machine stages (see `StagingFeature`). A final entry, `runStaged`, joins the parts and runs
 * the write. Ordinary writes overtake large ones.
 *
 * Only the final entry can take effect. Until it is proposed, a write may be rerouted or failed at any time.
 */
export class LargeWrites {
  readonly #limits: LargeRequestLimits;
  readonly #turns: LargeWriteTurns = new LargeWriteTurns();
  #waiting: LargeWrite[] = [];
  /** The progress of the first waiting write. */
  #attempt: Attempt | undefined;
  /** The progress of the write whose final entry was proposed last, in case the Raft core drops that entry. */
  #finalAttempt: Attempt | undefined;
  #attempts = 0;
  /** A part that the Raft core has dropped. */
  #dropped: Proposal | undefined;
  /** The proposals that are in the log and not applied yet. */
  inFlight = 0;

  constructor(limits: LargeRequestLimits) {
    this.#limits = limits;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  get canPropose(): boolean {
    return this.#waiting.length > 0 && this.inFlight < PARTS_IN_FLIGHT_MAX;
  }

  add(write: PendingRequest, memoryShare: number): void {
    const bytes = assembledBytesOf(write.args);
    if (bytes > ASSEMBLED_BYTES_MAX) return rejectUnproposed(write.request, TOO_LARGE);
    const waitingBytes = this.#waiting.reduce((sum, other) => sum + other.bytes, bytes);
    if (waitingBytes > WAITING_BYTES_MAX) return rejectUnproposed(write.request, TOO_MANY);
    this.#waiting.push({ ...write, bytes, memoryShare });
  }

  /** Returns the next proposal. `canPropose` must be true. */
  next(term: Term, logTimeMs: number, nowMs: number): Proposal {
    if (this.#attempt === undefined) this.#turns.advance(this.#waiting, ({ bytes }) => bytes);
    const write = this.#waiting[0] as LargeWrite;
    const { request, args } = write;
    // Another leader may have replaced the parts of an earlier term.
    if (this.#attempt?.term !== term) {
      this.#attempts += 1;
      this.#attempt = { term, splitter: new CommandSplitter(request.spec.opcode, args, term, this.#attempts) };
      this.#dropped = undefined;
    }
    const dropped = this.#dropped;
    this.#dropped = undefined;
    if (dropped !== undefined) return dropped;
    const { splitter } = this.#attempt;
    const encoder = new EntryEncoder();
    const totals = { growth: 0, cost: 0, cumulativeBytesBefore: 0, arrivedMs: nowMs };
    if (!splitter.isDone) {
      encoder.add(Opcode.stagePart, request.slot, undefined, splitter.next(this.#limits.partBytes));
      return new Proposal(encoder.finish(logTimeMs), [], totals, write);
    }
    this.#finalAttempt = this.#attempt;
    this.#removeFirst(1);
    encoder.add(
      Opcode.runStaged,
      request.slot,
      request.sessionHeader,
      [splitter.id],
      request.pipelineId,
      false,
      false,
      write.memoryShare,
    );
    const arrivedMs = nowMs + this.#limits.extraMs;
    return new Proposal(encoder.finish(logTimeMs), [request], { ...totals, cost: ENTRY_COST_MAX, arrivedMs }, write);
  }

  /**
   * The Raft core has dropped this proposal for now. Returns true if it belongs to a large write that is still
   * wanted. `next` then continues with the same part or final entry. Starting the write again could go on for ever,
   * because its own parts may be what fills the Raft core.
   */
  retry(proposal: Proposal): boolean {
    const attempt = this.#finalAttempt;
    this.#finalAttempt = undefined;
    const write = proposal.largeWrite as LargeWrite | undefined;
    if (write === undefined || proposal.isCompleted) return false;
    if (attempt !== undefined) {
      this.#waiting.unshift(write);
      this.#attempt = attempt;
      return true;
    }
    if (write !== this.#waiting[0]) return false;
    coverageProbe("replica: part of a large write proposed again");
    this.#dropped = proposal;
    return true;
  }

  /** The Raft core has accepted an entry of a large write. */
  accepted(): void {
    this.inFlight += 1;
    this.#finalAttempt = undefined;
  }

  /** Removes and returns all writes whose final entry has not been proposed. */
  takeAll(): PendingRequest[] {
    this.#finalAttempt = undefined;
    return this.#removeFirst(this.#waiting.length);
  }

  /** Fails the writes that have waited too long. `arrivedBeforeMs` is the limit for ordinary writes. */
  expire(arrivedBeforeMs: number, reply: ErrorReply): void {
    if (this.isEmpty) return;
    const expired = this.#waiting.filter(
      ({ request, arrivedMs }) =>
        request.isRetriedForever !== true && arrivedMs < arrivedBeforeMs - this.#limits.extraMs,
    );
    if (expired[0] === this.#waiting[0]) this.#removeFirst(1);
    this.#waiting = this.#waiting.filter((write) => !expired.includes(write));
    for (const { request } of expired) rejectUnproposed(request, reply);
  }

  hasOverdue(check: OverdueCheck): boolean {
    return check.matchesAny(this.#waiting);
  }

  #removeFirst(count: number): LargeWrite[] {
    this.#attempt = undefined;
    this.#dropped = undefined;
    return this.#waiting.splice(0, count);
  }
}
