import { ENTRY_COST_MAX, type Index, KIB, type Term } from "../../base/index.ts";
import type { Clock, Env } from "../../env/index.ts";
import { growthOf, type Reply } from "../../execution/commands/index.ts";
import { EntryDecoder, EntryEncoder, type ReplySink, type WriterId } from "../../execution/state-machine/index.ts";
import type { OverdueCheck } from "./overdue-check.ts";
import type { SlotLoad } from "./slot-load.ts";
import type { PendingRequest, ReplyGate, Request } from "./types.ts";

/** An entry that has reached this size takes no more commands. Its last command may take it far beyond this size. */
export const ENTRY_BYTES_TARGET: number = 256 * KIB;
/** The maximum number of commands in one entry. */
const ENTRY_COMMANDS_MAX = 4_096;

/**
 * Fails a write that has had no effect.
 *
 * A forwarded write does not get the error. It is returned to its sender, which sends it again with the same sequence
 * number. This is necessary because the shard applies a session's writes without gaps, so it must see every number.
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
   * The size of the entry plus its *growth*: the bytes that its commands may add to stored values beyond their own
   * arguments. A SETRANGE at a high offset, for example, is short but can create a long value.
   */
  readonly bytes: number;
  /** The sum of the costs of the entry's writes. `Proposals` explains what a cost is. */
  readonly cost: number;
  /** The value of `ProposalBuilder.cumulativeBytes` after the proposal's last request. */
  readonly cumulativeBytes: number;
  /** The arrival time of the oldest request. */
  readonly arrivedMs: number;
  /**
   * Set if the entry belongs to a large write. Each entry of that write stages one part, except the final entry, which
   * runs the write. `requests` is empty in all but the final entry.
   */
  readonly largeWrite: PendingRequest | undefined;
  /** The entry's index and term. They are 0 until the Raft core has accepted the proposal. */
  index: Index = 0 as Index;
  term: Term = 0 as Term;
  /** The per-slot load statistics, in which the replies are counted. It is set when the entry is applied. */
  load: SlotLoad | undefined = undefined;
  /** It is set when the entry is applied, like `load`. */
  gate: ReplyGate | undefined = undefined;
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
  reply(position: number, reply: Reply, hasPublished = false): void {
    if (this.#isCompleted) return;
    this.#repliedCount = position + 1;
    const request = this.requests[position];
    if (request === undefined) return;
    this.load?.countReply(request, reply);
    if (this.gate === undefined) request.complete(reply);
    else this.gate.complete(request, reply, hasPublished);
  }

  /** Identifies the client of the command at `position`, if that client uses CLIENT TRACKING with NOLOOP. */
  writerAt(position: number): WriterId | undefined {
    return this.requests[position]?.writer;
  }

  /**
   * Gives this reply to all requests that have none yet, because their outcome cannot be learned in time. If the entry
   * is applied later, the state machine's replies are dropped.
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

  /** Whether to stop waiting for this entry in the log. `leaderTerm` is the current term if the replica leads. */
  hasTimedOut(arrivedBeforeMs: number, leaderTerm: Term | undefined): boolean {
    const isRetriedForever = this.requests.length === 1 && this.requests[0]?.isRetriedForever === true;
    return this.arrivedMs < arrivedBeforeMs && !(isRetriedForever && this.term === leaderTerm);
  }

  hasOverdue(check: OverdueCheck): boolean {
    if (this.#isCompleted) return false;
    return check.matchesEntry(
      this.arrivedMs,
      this.largeWrite === undefined ? this.requests : [this.largeWrite.request],
    );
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

/** The clocks are read per proposal, not per write, because reading them takes as long as encoding a write. */
export type Clocks = Pick<Env, "monotonicMs"> & Pick<Clock, "timeMs">;

/** Estimates the cost of applying a command (see `estimatedCostOf`). It is called once, when the command arrives. */
export type CostEstimator = (request: Request, args: readonly Uint8Array[]) => number;

/**
 * Group commit: encodes all writes that arrive between two event-loop iterations into one entry. A further entry begins
 * when the size, the number of commands or the estimated cost reaches its limit.
 */
export class ProposalBuilder {
  readonly #estimateCost: CostEstimator;
  readonly #costMax: number;
  readonly #bytesTarget: number;
  readonly #encoder: EntryEncoder = new EntryEncoder();
  #requests: Request[] = [];
  /**
   * The growth of the writes in the encoder (see `Proposal.bytes`). It counts toward the entry's size limit, because
   * the added bytes are all in memory once the entry has been applied.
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

  /** `recordBytesMax` is the limit of the WAL. At least half of it is left for the last command of an entry. */
  constructor(estimateCost: CostEstimator, costMax: number = ENTRY_COST_MAX, recordBytesMax: number = Infinity) {
    this.#estimateCost = estimateCost;
    this.#costMax = costMax;
    this.#bytesTarget = Math.min(ENTRY_BYTES_TARGET, recordBytesMax / 2);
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
   * The size and growth of all writes that were ever added, whether they were applied or not. The difference between
   * two readings bounds how much the writes in between can lengthen a value. `Proposals` uses that to estimate costs.
   */
  get cumulativeBytes(): number {
    return this.#cumulativeBytes + this.#encoder.bytes + this.#growth;
  }

  add(
    request: Request,
    args: readonly Uint8Array[],
    clocks: Clocks,
    isDiskFull: boolean,
    isOverCeiling: boolean,
    memoryShare: number,
  ): void {
    const cost = this.#estimateCost(request, args);
    if (this.#cost + cost > this.#costMax && this.#requests.length > 0) this.#finishProposal(clocks.timeMs());
    this.#cost += cost;
    // The `pipelineId` identifies the client's connection. Once a shard has escalated a write, it escalates the later
    // writes with the same id too, so that they stay in order.
    this.#encoder.add(
      request.spec.opcode,
      request.slot,
      request.sessionHeader,
      args,
      request.pipelineId,
      isDiskFull,
      isOverCeiling,
      memoryShare,
    );
    if (this.#requests.length === 0) this.#arrivedMs = clocks.monotonicMs();
    this.#requests.push(request);
    this.#growth += growthOf(request.spec, args);
    if (this.#encoder.bytes + this.#growth >= this.#bytesTarget || this.#requests.length >= ENTRY_COMMANDS_MAX) {
      this.#finishProposal(clocks.timeMs());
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

  /** Undoes the last `takeFirst`. */
  putBack(proposal: Proposal): void {
    this.#finished.unshift(proposal);
    this.#finishedBytes += proposal.bytes;
    this.#finishedCommands += proposal.requests.length;
  }

  /**
   * Removes and returns each proposal whose oldest request arrived before `arrivedBeforeMs`. The proposal's newer
   * requests are removed with it. These proposals are never logged, so their timestamp does not matter.
   */
  takeOlder(arrivedBeforeMs: number): Proposal[] {
    const older: Proposal[] = [];
    while (!this.empty && (this.#finished[0]?.arrivedMs ?? this.#arrivedMs) < arrivedBeforeMs)
      older.push(this.takeFirst(0));
    return older;
  }

  hasOverdue(check: OverdueCheck): boolean {
    if (check.matchesEntry(this.#arrivedMs, this.#requests)) return true;
    return this.#finished.some((proposal) => proposal.hasOverdue(check));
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
