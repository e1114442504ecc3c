import { ENTRY_COST_MAX, type Index, LEVEL_3, type Level, type Term } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { growthOf, type Reply } from "../../execution/commands/index.ts";
import {
  EntryDecoder,
  EntryEncoder,
  type ReplySink,
  sessionHeaderAt,
  type WriterId,
} from "../../execution/state-machine/index.ts";
import type { SlotLoad } from "./slot-load.ts";
import type { PendingRequest, Request } from "./types.ts";

const KIB = 1024;
/** An entry of this size takes no more commands. It can be much larger than this, if its last command is large. */
export const ENTRY_BYTES_TARGET: number = 256 * KIB;
/** The maximum number of commands in one entry. */
const ENTRY_COMMANDS_MAX = 4_096;

/**
 * Fails a write that has had no effect. A forwarded write is returned to its sender instead. An error reply would make
 * the sender move on to the session's next sequence number, and the state machine, which has never seen this one, would
 * report a gap.
 */
export function rejectUnproposed(request: Request, reply: Reply): void {
  if (request.returnToSender !== undefined) request.returnToSender();
  else request.complete(reply);
}

/** The encoded entry for a group of writes, and the requests that wait for its replies. */
export class Proposal implements ReplySink {
  readonly data: Uint8Array;
  readonly requests: readonly Request[];
  /**
   * The size of the entry, plus the bytes that its commands may add to stored values beyond their own arguments
   * (`growthOf`). A SETRANGE at a high offset, for example, is short but can create a long value.
   */
  readonly bytes: number;
  /**
   * The estimated cost of applying the entry: the bytes of the values that it loads and creates, apart from those that
   * `bytes` already counts (see `estimatedCostOf`).
   */
  readonly cost: number;
  /** The value of `ProposalBuilder.cumulativeBytes` after the proposal's last request. */
  readonly cumulativeBytes: number;
  /** The arrival time of the oldest request. */
  readonly arrivedMs: number;
  /**
   * Set if the entry belongs to a large write, which is split over several entries. Each of them stores a part of the
   * write, except the last, which runs the write. Only that last entry has a request.
   */
  readonly largeWrite: PendingRequest | undefined;
  /** The position in the log. It is 0 until the Raft core has accepted the proposal. */
  index: Index = 0 as Index;
  term: Term = 0 as Term;
  /** The per-slot load statistics, in which the replies are counted. It is set when the entry is applied. */
  load: SlotLoad | undefined = undefined;
  #isCompleted = false;
  /** How many requests have received their replies while the entry is being applied. */
  #repliedCount = 0;

  constructor(
    data: Uint8Array,
    requests: readonly Request[],
    totals: {
      readonly growth: number;
      readonly cost: number;
      readonly cumulativeBytesBefore: number;
      readonly arrivedMs: number;
    },
    largeWrite?: PendingRequest,
  ) {
    this.largeWrite = largeWrite;
    this.data = data;
    this.requests = requests;
    this.bytes = data.length + totals.growth;
    this.cost = totals.cost;
    this.cumulativeBytes = totals.cumulativeBytesBefore + this.bytes;
    this.arrivedMs = totals.arrivedMs;
  }

  /** The state machine calls this with the reply to the command at `position` in the entry. */
  reply(position: number, reply: Reply): void {
    if (this.#isCompleted) return;
    this.#repliedCount = position + 1;
    const request = this.requests[position];
    if (request === undefined) return;
    this.load?.countReply(request, reply);
    request.complete(reply);
  }

  /** Identifies the client of a command, if that client wants no invalidations for its own writes (NOLOOP). */
  writerAt(position: number): WriterId | undefined {
    return this.requests[position]?.writer;
  }

  /**
   * Completes all remaining requests with this reply, because the outcome cannot be learned in time. Later replies are
   * dropped.
   */
  completeAll(reply: Reply): void {
    if (this.#isCompleted) return;
    this.#isCompleted = true;
    for (let at = this.#repliedCount; at < this.requests.length; at += 1)
      (this.requests[at] as Request).complete(reply);
  }

  /** Fails all requests with this reply. The proposal must certainly have had no effect. */
  rejectAll(reply: Reply): void {
    if (this.#isCompleted) return;
    this.#isCompleted = true;
    for (const request of this.requests) rejectUnproposed(request, reply);
  }

  get isCompleted(): boolean {
    return this.#isCompleted;
  }

  /**
   * Returns the requests for rerouting, with their arguments decoded from the entry. The proposal must certainly have
   * had no effect.
   */
  withdraw(): PendingRequest[] {
    if (this.#isCompleted) return [];
    this.#isCompleted = true;
    if (this.largeWrite !== undefined) return this.requests.length === 0 ? [] : [this.largeWrite];
    const decoder = new EntryDecoder();
    decoder.open(this.data, "own proposal");
    return this.requests.map((request) => {
      decoder.next();
      return { request, args: decoder.command.args, arrivedMs: this.arrivedMs };
    });
  }
}

/** The clocks are read once per proposal. Reading them for each write would cost as much as encoding the write. */
export type Clocks = Pick<Env, "monotonicMs" | "wallMs">;

/**
 * The leader's timestamp for an entry. The highest such timestamp that a replica has applied is called log time.
 * Replicas compare expiry times with log time, so all of them agree on what has expired.
 */
export const logTimeOf = (clocks: Clocks): number => Math.max(0, Math.floor(clocks.wallMs()));

/** Estimates the cost of applying a command (see `estimatedCostOf`). It is called once, when the command arrives. */
export type CostEstimator = (request: Request, args: readonly Uint8Array[], level: Level) => number;

/**
 * Group commit: encodes all writes that arrive between two event-loop iterations into one entry. A further entry begins
 * when the size, the number of commands or the estimated cost reaches its limit.
 */
export class ProposalBuilder {
  readonly #estimateCost: CostEstimator;
  readonly #costMax: number;
  readonly #encoder: EntryEncoder = new EntryEncoder();
  #requests: Request[] = [];
  /**
   * The sum of `growthOf` over the writes in the encoder. It counts toward the entry's size limit, because those bytes
   * are all in memory once the entry has been applied.
   */
  #growth = 0;
  /** The estimated cost of the writes in the encoder. */
  #cost = 0;
  /** The arrival time of the first write in the encoder. */
  #arrivedMs = 0;
  /** The proposals that are full and wait to be submitted, oldest first. */
  #finished: Proposal[] = [];
  #finishedBytes = 0;
  #finishedCommands = 0;
  #cumulativeBytes = 0;

  constructor(estimateCost: CostEstimator, costMax: number = ENTRY_COST_MAX) {
    this.#estimateCost = estimateCost;
    this.#costMax = costMax;
  }

  get empty(): boolean {
    return this.#requests.length === 0 && this.#finished.length === 0;
  }

  get commands(): number {
    return this.#finishedCommands + this.#requests.length;
  }

  get bytes(): number {
    return this.#finishedBytes + this.#encoder.bytes + this.#growth;
  }

  /**
   * The sum of `Proposal.bytes` over all writes so far, including those that were never applied. `ValueLengthBounds`
   * uses it to compute how much longer the unapplied writes can make a value.
   */
  get cumulativeBytes(): number {
    return this.#cumulativeBytes + this.#encoder.bytes + this.#growth;
  }

  add(request: Request, args: readonly Uint8Array[], clocks: Clocks, level: Level): void {
    const cost = this.#estimateCost(request, args, level);
    if (this.#cost + cost > this.#costMax && this.#requests.length > 0) this.#finishProposal(logTimeOf(clocks));
    this.#cost += cost;
    const pipelineId = level >= LEVEL_3 ? request.pipelineId : undefined;
    this.#encoder.add(
      request.spec.opcode,
      request.slot,
      sessionHeaderAt(level, request.sessionHeader),
      args,
      pipelineId,
    );
    if (this.#requests.length === 0) this.#arrivedMs = clocks.monotonicMs();
    this.#requests.push(request);
    this.#growth += growthOf(request.spec, args, level);
    if (this.#encoder.bytes + this.#growth >= ENTRY_BYTES_TARGET || this.#requests.length >= ENTRY_COMMANDS_MAX) {
      this.#finishProposal(logTimeOf(clocks));
    }
  }

  /** Removes and returns all proposals, in order. */
  take(logTimeMs: number): Proposal[] {
    if (this.#requests.length > 0) this.#finishProposal(logTimeMs);
    const proposals = this.#finished;
    this.#finished = [];
    this.#finishedBytes = 0;
    this.#finishedCommands = 0;
    return proposals;
  }

  /** Removes and returns the oldest proposal. The builder must not be empty. */
  takeFirst(logTimeMs: number): Proposal {
    if (this.#finished.length === 0) this.#finishProposal(logTimeMs);
    const proposal = this.#finished.shift() as Proposal;
    this.#finishedBytes -= proposal.bytes;
    this.#finishedCommands -= proposal.requests.length;
    return proposal;
  }

  /**
   * Removes and returns each proposal whose oldest request arrived before `arrivedBeforeMs`. The proposal's newer
   * requests are removed with it. These proposals are never logged, so they need no timestamp.
   */
  takeOlder(arrivedBeforeMs: number): Proposal[] {
    const older: Proposal[] = [];
    while (!this.empty && (this.#finished[0]?.arrivedMs ?? this.#arrivedMs) < arrivedBeforeMs)
      older.push(this.takeFirst(0));
    return older;
  }

  #finishProposal(logTimeMs: number): void {
    const data = this.#encoder.finish(logTimeMs);
    const proposal = new Proposal(data, this.#requests, {
      growth: this.#growth,
      cost: this.#cost,
      cumulativeBytesBefore: this.#cumulativeBytes,
      arrivedMs: this.#arrivedMs,
    });
    this.#finished.push(proposal);
    this.#finishedBytes += proposal.bytes;
    this.#cumulativeBytes = proposal.cumulativeBytes;
    this.#growth = 0;
    this.#cost = 0;
    this.#finishedCommands += this.#requests.length;
    this.#requests = [];
  }
}
