import { ENTRY_COST_MAX, type Index, type Level, type Term } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { growthOf, type Reply } from "../../execution/commands/index.ts";
import { EntryDecoder, EntryEncoder, originAt, type ReplySink } from "../../execution/state-machine/index.ts";
import type { Request, Rerouted } from "./types.ts";

const KIB = 1024;
/** An entry collects commands up to this size. A single larger command gets an entry of its own. */
export const ENTRY_BYTES_TARGET: number = 256 * KIB;
/** The maximum number of commands in one entry. */
const ENTRY_COMMANDS_MAX = 4_096;

/** The writes of one entry, before and after it is proposed. */
export class Batch implements ReplySink {
  readonly data: Uint8Array;
  readonly requests: readonly Request[];
  /** The size of the entry, plus the bytes that applying it may add to rows beyond that. */
  readonly bytes: number;
  /** The estimated cost of applying the entry beyond its bytes (see `estimatedCostOf`). */
  readonly cost: number;
  /** The value of `BatchBuilder.gathered` after the batch's last request. */
  readonly gathered: number;
  /** The arrival time of the oldest request. */
  readonly arrivedMs: number;
  /** The position in the log. It is 0 until the Raft core has accepted the proposal. */
  index: Index = 0 as Index;
  term: Term = 0 as Term;
  #answered = false;
  /** How many requests have received their replies while the entry is being applied. */
  #replied = 0;

  constructor(
    data: Uint8Array,
    requests: readonly Request[],
    known: {
      readonly growth: number;
      readonly cost: number;
      readonly gatheredBefore: number;
      readonly arrivedMs: number;
    },
  ) {
    this.data = data;
    this.requests = requests;
    this.bytes = data.length + known.growth;
    this.cost = known.cost;
    this.gathered = known.gatheredBefore + this.bytes;
    this.arrivedMs = known.arrivedMs;
  }

  reply(position: number, reply: Reply): void {
    if (this.#answered) return;
    this.#replied = position + 1;
    (this.requests[position] as Request).complete(reply);
  }

  /**
   * Completes all remaining requests with this reply, because the outcome cannot be learned in time. Later replies are
   * dropped.
   */
  answerAll(reply: Reply): void {
    if (this.#answered) return;
    this.#answered = true;
    for (let at = this.#replied; at < this.requests.length; at += 1) (this.requests[at] as Request).complete(reply);
  }

  /** Fails all requests with this reply. The batch must certainly have had no effect. */
  refuseAll(reply: Reply): void {
    if (this.#answered) return;
    this.#answered = true;
    for (const request of this.requests) {
      // A forwarded write goes back to its sender. A reply would consume a sequence number that the state machine has
      // never seen.
      if (request.giveBack !== undefined) request.giveBack();
      else request.complete(reply);
    }
  }

  get answered(): boolean {
    return this.#answered;
  }

  /**
   * Returns the requests for rerouting, with their arguments decoded from the entry. The batch must certainly have had
   * no effect.
   */
  takeBack(): Rerouted[] {
    if (this.#answered) return [];
    this.#answered = true;
    const decoder = new EntryDecoder();
    decoder.open(this.data, "own batch");
    return this.requests.map((request) => {
      decoder.next();
      return { request, args: decoder.command.args, arrivedMs: this.arrivedMs };
    });
  }
}

/** The clocks are read once per batch. Reading them for each write would cost as much as encoding it. */
export type Clocks = Pick<Env, "monotonicMs" | "wallMs">;

export const logTimeOf = (clocks: Clocks): number => Math.max(0, Math.floor(clocks.wallMs()));

/** Estimates the cost of applying a command (see `estimatedCostOf`). It is called once, when the command arrives. */
export type CostEstimator = (request: Request, args: readonly Uint8Array[]) => number;

/**
 * Group commit: all writes that arrive between two event-loop iterations become one entry, up to the entry's limits.
 */
export class BatchBuilder {
  readonly #estimateCost: CostEstimator;
  readonly #costMax: number;
  readonly #encoder: EntryEncoder = new EntryEncoder();
  #requests: Request[] = [];
  /**
   * The bytes that the open batch may add to rows beyond its own size. They count because all of them are in memory
   * after the entry.
   */
  #growth = 0;
  /** The estimated cost of the open batch. */
  #cost = 0;
  /** The arrival time of the open batch's first request. */
  #arrivedMs = 0;
  #full: Batch[] = [];
  #fullBytes = 0;
  #fullCommands = 0;
  #gathered = 0;

  constructor(estimateCost: CostEstimator, costMax: number = ENTRY_COST_MAX) {
    this.#estimateCost = estimateCost;
    this.#costMax = costMax;
  }

  get empty(): boolean {
    return this.#requests.length === 0 && this.#full.length === 0;
  }

  get commands(): number {
    return this.#fullCommands + this.#requests.length;
  }

  get bytes(): number {
    return this.#fullBytes + this.#encoder.bytes + this.#growth;
  }

  /** The sum of `Batch.bytes` over all writes so far, whatever became of them. */
  get gathered(): number {
    return this.#gathered + this.#encoder.bytes + this.#growth;
  }

  add(request: Request, args: readonly Uint8Array[], clocks: Clocks, level: Level): void {
    const cost = this.#estimateCost(request, args);
    if (this.#cost + cost > this.#costMax && this.#requests.length > 0) this.#seal(logTimeOf(clocks));
    this.#cost += cost;
    this.#encoder.add(request.spec.opcode, request.slot, originAt(level, request.origin), args);
    if (this.#requests.length === 0) this.#arrivedMs = clocks.monotonicMs();
    this.#requests.push(request);
    this.#growth += growthOf(request.spec, args);
    if (this.#encoder.bytes + this.#growth >= ENTRY_BYTES_TARGET || this.#requests.length >= ENTRY_COMMANDS_MAX) {
      this.#seal(logTimeOf(clocks));
    }
  }

  /** Removes and returns all batches, in order. */
  take(logTimeMs: number): Batch[] {
    if (this.#requests.length > 0) this.#seal(logTimeMs);
    const batches = this.#full;
    this.#full = [];
    this.#fullBytes = 0;
    this.#fullCommands = 0;
    return batches;
  }

  /** Removes and returns the oldest batch. The builder must not be empty. */
  takeFirst(logTimeMs: number): Batch {
    if (this.#full.length === 0) this.#seal(logTimeMs);
    const batch = this.#full.shift() as Batch;
    this.#fullBytes -= batch.bytes;
    this.#fullCommands -= batch.requests.length;
    return batch;
  }

  /**
   * Removes and returns the batches that have a request from before `arrivedBeforeMs`, including their younger requests.
   */
  takeOlder(arrivedBeforeMs: number): Batch[] {
    const older: Batch[] = [];
    while (!this.empty && (this.#full[0]?.arrivedMs ?? this.#arrivedMs) < arrivedBeforeMs)
      older.push(this.takeFirst(0));
    return older;
  }

  #seal(logTimeMs: number): void {
    const data = this.#encoder.finish(logTimeMs);
    const batch = new Batch(data, this.#requests, {
      growth: this.#growth,
      cost: this.#cost,
      gatheredBefore: this.#gathered,
      arrivedMs: this.#arrivedMs,
    });
    this.#full.push(batch);
    this.#fullBytes += batch.bytes;
    this.#gathered = batch.gathered;
    this.#growth = 0;
    this.#cost = 0;
    this.#fullCommands += this.#requests.length;
    this.#requests = [];
  }
}
