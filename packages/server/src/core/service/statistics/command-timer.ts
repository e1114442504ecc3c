import { TokenBucket } from "../../base/index.ts";
import { type CommandSpec, type Reply, replyBytes } from "../../execution/commands/index.ts";
import { type CommandStatistics, resultOfError } from "./command-statistics.ts";
import { redactedIfFailed } from "./redacted-command.ts";
import type { SlowCommands } from "./slow-commands.ts";
import type { TimedCommand, TimedRequest } from "./timed-command.ts";

/**
 * The size and the refill rate of a token bucket that limits how many slow commands are passed to SLOWLOG and LATENCY.
 * On an overloaded node all commands are slow for the same reason, and recording each would make them slower still.
 */
export const SLOW_REPORTS_MAX = 128;
export const SLOW_REPORTS_PER_TICK = 8;

/**
 * Timestamps are microseconds truncated to 31 bits, so that V8 stores them as small integers. They wrap after 35
 * minutes.
 */
const TIME_MASK = 0x7fff_ffff;
const UNSET = -1;
/** About the bytes that RESP adds to an argument. */
const ARGUMENT_FRAME_BYTES = 8;
/** The array of completed requests is reused between iterations unless it has grown beyond this length. */
const COMPLETED_CAPACITY_MAX = 4_096;

/** A local command such as BLPOP or WAIT takes long because its client has asked it to wait, so it is not slow. */
const waitsOnPurpose = ({ blocks, flags }: CommandSpec): boolean =>
  blocks !== undefined || flags.includes("skip_slowlog");

/**
 * Measures the duration of commands for the statistics. The clock is read twice per event-loop iteration instead of for
 * each command. All commands that arrive before an iteration share the arrival time of the first, and all that complete
 * in it share its end time. A duration can therefore be too long by up to one iteration.
 */
export class CommandTimer {
  readonly #statistics: CommandStatistics;
  readonly #clockMs: () => number;
  readonly #slow: SlowCommands;
  /** The tokens that are left for reporting slow commands. */
  readonly #slowTokens: TokenBucket = new TokenBucket(SLOW_REPORTS_MAX);
  /** Large commands have a bucket of their own, so that they are also logged on an overloaded node. */
  readonly #largeTokens: TokenBucket = new TokenBucket(SLOW_REPORTS_MAX);
  /** The arrival time of all commands until the next iteration ends. It is unset until the first of them arrives. */
  #arrivalUs: number = UNSET;
  /**
   * The first `#count` elements are the requests that completed in this iteration. The array is reused, because an
   * iteration often completes only one request.
   */
  #completed: (TimedRequest | undefined)[] = [];
  #count = 0;

  constructor(statistics: CommandStatistics, slow: SlowCommands, clockMs: () => number) {
    this.#statistics = statistics;
    this.#slow = slow;
    this.#clockMs = clockMs;
  }

  /** Returns the arrival time of the command that is being parsed. */
  arrivalUs(): number {
    if (this.#arrivalUs === UNSET) this.#arrivalUs = this.nowUs();
    return this.#arrivalUs;
  }

  nowUs(): number {
    // The `&` truncates to an integer and keeps the low 31 bits, however large the number is.
    return (this.#clockMs() * 1_000) & TIME_MASK;
  }

  sinceUs(fromUs: number): number {
    return (this.nowUs() - fromUs) & TIME_MASK;
  }

  /**
   * Notes that a request has its reply. It is counted once at the end of the iteration, even if it is a read that runs
   * again.
   */
  completed(request: TimedRequest): void {
    if (request.counted) return;
    request.counted = true;
    this.#completed[this.#count] = request;
    this.#count += 1;
  }

  #reportSlow(command: TimedCommand, durationUs: number): void {
    if (this.#slowTokens.tryTake()) this.#slow.add(command, durationUs);
  }

  /** A quick test of whether `checkRequest` has to be called, from the size of the command on the wire. */
  mayBeLarge(receivedBytes: number, argumentCount: number): boolean {
    return this.#slow.isLargeRequest(receivedBytes + ARGUMENT_FRAME_BYTES * argumentCount);
  }

  /** Adds the command to COMMANDLOG's large requests if it is large. */
  checkRequest(command: TimedCommand): void {
    const { args, spec } = command;
    const bytes = args.reduce(
      (sum, { length }) => sum + length,
      spec.name.length + ARGUMENT_FRAME_BYTES * (args.length + 1),
    );
    if (this.#slow.isLargeRequest(bytes) && this.#largeTokens.tryTake()) this.#slow.addLargeRequest(command, bytes);
  }

  /** Adds the command to COMMANDLOG's large replies if its reply, which is `bytes` long, is large. */
  checkReply(command: TimedCommand, bytes: number): void {
    if (this.#slow.isLargeReply(bytes) && this.#largeTokens.tryTake()) this.#slow.addLargeReply(command, bytes);
  }

  /** Counts a command that the node handled itself, and reports it if it was slow or large. */
  completedLocally(given: TimedCommand, reply: Reply, durationUs: number): void {
    const command = reply.type === "error" ? { ...given, clientArgs: redactedIfFailed(given.spec, given.args) } : given;
    this.countLocal(command.spec, reply, durationUs);
    if (durationUs >= this.#slow.thresholdUs && !waitsOnPurpose(command.spec)) this.#reportSlow(command, durationUs);
    this.checkRequest(command);
    this.checkReply(command, replyBytes(reply));
  }

  /** Counts a command that the node handled itself, without a check for slowness. MULTI is an example. */
  countLocal(spec: CommandSpec, reply: Reply, durationUs = 0): void {
    this.#statistics.record(spec, reply.type === "error" ? resultOfError(reply.kind) : "ok", durationUs);
  }

  onTick(): void {
    this.#slowTokens.add(SLOW_REPORTS_PER_TICK);
    this.#largeTokens.add(SLOW_REPORTS_PER_TICK);
  }

  onIterationEnd(): void {
    this.#arrivalUs = UNSET;
    if (this.#count === 0) return;
    const nowUs = this.nowUs();
    const slowUs = this.#slow.thresholdUs;
    for (let at = 0; at < this.#count; at += 1) {
      this.#record(this.#completed[at] as TimedRequest, nowUs, slowUs);
      this.#completed[at] = undefined;
    }
    if (this.#count > COMPLETED_CAPACITY_MAX) this.#completed = [];
    this.#count = 0;
    // Next, still in this iteration, connections parse the commands in their buffers.
    this.#arrivalUs = nowUs;
  }

  #record(request: TimedRequest, nowUs: number, slowUs: number): void {
    // The read's reply was dropped in this iteration. The read is counted when it has been repeated.
    if (request.reply === undefined) {
      request.counted = false;
      return;
    }
    const durationUs = (nowUs - request.arrivedUs) & TIME_MASK;
    request.recordStatistics(this.#statistics, durationUs);
    if (durationUs >= slowUs) this.#reportSlow(request, durationUs);
  }

  /** Called after the connections have parsed their buffered commands. The next command gets a new arrival time. */
  afterIteration(): void {
    this.#arrivalUs = UNSET;
  }
}

/** Counts a command according to its reply. */
export function recordReply(statistics: CommandStatistics, spec: CommandSpec, reply: Reply, durationUs: number): void {
  if (reply.type !== "error") {
    statistics.record(spec, "ok", durationUs);
    return;
  }
  statistics.recordError(reply.kind);
  statistics.record(spec, resultOfError(reply.kind), durationUs);
}
