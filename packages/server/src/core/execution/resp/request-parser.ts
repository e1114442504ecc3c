import {
  COMMAND_BYTES_MAX,
  EMPTY_BYTES,
  INPUT_MEMORY_FULL_TEXT,
  LEVEL_2_REQUEST_LIMITS,
  latin1,
  REQUEST_LIMITS,
  type RequestLimits,
} from "../../base/index.ts";
import {
  argumentTooLong,
  commandTooLong,
  INT64_TEXT_BYTES_MAX,
  parseInt64,
  tooManyArguments,
} from "../commands/index.ts";
import { splitInline } from "./inline.ts";

const KIB = 1024;
const MIB = 1024 * 1024;
/** The maximum length of an inline command, including its line ending. */
export const INLINE_BYTES_MAX: number = 64 * KIB;
/** An oversized argument is skipped, so that the connection stays usable. Above this size the connection is closed. */
export const SKIPPED_BYTES_MAX: number = 512 * MIB;
/** A command with too many arguments is also skipped. Above this count the connection is closed. */
const SKIPPED_ARGS_MAX: number = 64 * 1024 * 1024;
/** The maximum number of arguments from an unauthenticated client, as in Redis. */
const UNAUTHENTICATED_ARGS_MAX = 10;
/** The maximum length of an argument from an unauthenticated client, as in Redis. */
export const UNAUTHENTICATED_ARG_BYTES_MAX: number = 16 * KIB;
/**
 * Each connection may buffer this much of a partial command outside the shared budget. It is the size of one socket
 * read.
 */
export const INPUT_BYTES_EXEMPT: number = 64 * KIB;

/** The results of `RequestParser.next`. */
export const Parsed = {
  /** More input is needed. */
  needsInput: 0,
  /** A complete command. `argCount`, `source`, `from`, `to` and `arg` describe it until the next call of `next`. */
  command: 1,
  /** A command that exceeds a limit, and is skipped. `problem` names the limit. The connection stays usable. */
  overLimit: 2,
  /** A protocol error, which `problem` describes. The connection must be closed. */
  protocolError: 3,
  /**
   * A command that is too large for an unauthenticated client arrived while the ACL users were loading. It is skipped.
   */
  tooLargeWhileLoading: 4,
} as const;
export type Parsed = (typeof Parsed)[keyof typeof Parsed];

/** The memory budget for partial commands, which all connections share. */
export interface InputBudget {
  /** Reserves memory. Returns false if not enough is left. */
  reserve(bytes: number): boolean;
  release(bytes: number): void;
}

/** Tells the parser whether authentication is known to be required. */
export interface AuthState {
  /** The ACL users are still loading, and may turn out to allow clients without a password. */
  readonly isAnonymousAccessUnknown: boolean;
}

const AUTH_REQUIRED: AuthState = { isAnonymousAccessUnknown: false };

/** Provides the limits, which rise when the cluster's format level does. */
export interface LimitsSource {
  readonly requestLimits: RequestLimits;
}

const CR = 0x0d;
const LF = 0x0a;
const STAR = 0x2a;
const DOLLAR = 0x24;
const MINUS = 0x2d;

const INCOMPLETE = -1;
const NEGATIVE = -2;
const MALFORMED = -3;
/** No valid count or length has more digits than this. */
const DIGITS_MAX = 10;

/**
 * An incremental RESP parser. It returns one command at a time, so that the connection decides when to take the next.
 *
 * A command that lies within one chunk is parsed in place. The parser owns the chunks and never overwrites parsed
 * bytes, so views of them stay valid. The parsed part of a partial command is not parsed again when more input arrives.
 */
export class RequestParser {
  /** The client has not authenticated, so smaller limits apply. */
  unauthenticated = false;
  readonly #budget: InputBudget;
  readonly #auth: AuthState;
  readonly #limits: LimitsSource;
  #reservedBytes = 0;
  #bytes: Uint8Array = EMPTY_BYTES;
  /** The command's first byte. `#at` is the first unparsed byte, and `#end` is the end of the input. */
  #start = 0;
  #at = 0;
  #end = 0;
  /** The parser allocated `#bytes`, so there may be spare capacity after `#end`. */
  #isOwnBuffer = false;
  /** The number of arguments still expected. It is 0 between commands. */
  #argsLeft = 0;
  /** The length of the argument whose header has been read, or -1. */
  #bulkBytes = -1;
  /**
   * The start and end of each argument, relative to `#base` in `#source`. Only the first `#argCount` pairs are valid.
   */
  readonly #bounds: number[] = [];
  #argCount = 0;
  #source: Uint8Array = EMPTY_BYTES;
  /** Caches `#source.buffer`, because that getter calls into native code each time. */
  #sourceBuffer: ArrayBufferLike | undefined;
  #base = 0;
  /** The command was rejected, and its remainder is being skipped. */
  #skipping = false;
  /** The bytes of the current argument that are still to be skipped, including its line ending. */
  #skipBytes = 0;
  /** An error that `push` found and that `next` has yet to report. */
  #pendingError: string | undefined;
  #errorText = "";

  constructor(
    budget: InputBudget,
    auth: AuthState = AUTH_REQUIRED,
    limits: LimitsSource = { requestLimits: REQUEST_LIMITS },
  ) {
    this.#limits = limits;
    this.#budget = budget;
    this.#auth = auth;
  }

  /** Whether no part of another command has arrived. */
  get isEmpty(): boolean {
    return this.#start === this.#end && this.#argsLeft === 0;
  }

  /** The size of the input that has not been returned as commands yet. */
  get bufferedBytes(): number {
    return this.#end - this.#start;
  }

  /** The buffer capacity in addition to `bufferedBytes`. */
  get spareBytes(): number {
    return this.#isOwnBuffer ? this.#bytes.length - (this.#end - this.#start) : 0;
  }

  get argCount(): number {
    return this.#argCount;
  }

  /** The size of the command up to the end of its last argument. */
  get receivedBytes(): number {
    return this.#bounds[this.#argCount * 2 - 1] as number;
  }

  /** Whether the command exceeds the limits of format level 2. */
  get isLarge(): boolean {
    const { argumentsMax, argumentBytesMax } = LEVEL_2_REQUEST_LIMITS;
    return this.#argCount > argumentsMax || this.receivedBytes > argumentBytesMax;
  }

  /** Stops accounting for the memory of the command, which the caller does from now on. Its arguments stay valid. */
  releaseCommand(): void {
    const rest = this.#bytes.slice(this.#start, this.#end);
    this.close();
    this.push(rest);
  }

  get errorText(): string {
    return this.#errorText;
  }

  /** The bytes that `from` and `to` point into. */
  get source(): Uint8Array {
    return this.#source;
  }

  argStart(arg: number): number {
    return this.#base + (this.#bounds[arg * 2] as number);
  }

  argEnd(arg: number): number {
    return this.#base + (this.#bounds[arg * 2 + 1] as number);
  }

  /** Returns a view of the argument, which stays valid. */
  arg(arg: number): Uint8Array {
    const from = this.argStart(arg);
    this.#sourceBuffer ??= this.#source.buffer;
    return new Uint8Array(this.#sourceBuffer, this.#source.byteOffset + from, this.argEnd(arg) - from);
  }

  #pointInto(source: Uint8Array): void {
    if (source === this.#source) return;
    this.#source = source;
    this.#sourceBuffer = undefined;
  }

  /** Takes ownership of the chunk. */
  push(chunk: Uint8Array): void {
    if (this.#start === this.#end) {
      this.#release();
      this.#bytes = chunk;
      this.#start = 0;
      this.#at = 0;
      this.#end = chunk.length;
      return;
    }
    if (!this.#isOwnBuffer || this.#end + chunk.length > this.#bytes.length) {
      let capacity = this.#capacityFor(chunk);
      // Between commands there is nothing to reject. The connection keeps further input in its backlog.
      if (!this.#reserve(capacity) && this.#argsLeft > 0) {
        this.#rejectAndSkip(INPUT_MEMORY_FULL_TEXT);
        this.#pendingError = this.#errorText;
        this.#skipArrived();
        capacity = this.#capacityFor(chunk);
        this.#reserve(capacity);
      }
      this.#grow(capacity);
    }
    this.#bytes.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** Releases the memory, and discards the buffered input. */
  close(): void {
    this.#release();
    this.#bytes = EMPTY_BYTES;
    this.#start = 0;
    this.#at = 0;
    this.#end = 0;
  }

  next(): Parsed {
    if (this.#pendingError !== undefined) {
      this.#errorText = this.#pendingError;
      this.#pendingError = undefined;
      return Parsed.overLimit;
    }
    for (;;) {
      if (this.#argsLeft === 0) {
        // `push` may have rejected a command whose last argument had already arrived, which leaves nothing to skip.
        this.#skipping = false;
        if (this.#at === this.#end) {
          // Drop the chunk. It may be a view of a shared buffer, which an idle client would keep alive.
          this.close();
          this.#pointInto(EMPTY_BYTES);
          if (this.#bounds.length > 2 * LEVEL_2_REQUEST_LIMITS.argumentsMax) this.#bounds.length = 0;
          return Parsed.needsInput;
        }
        if (this.#bytes[this.#at] !== STAR) {
          const parsed = this.#parseInline();
          if (parsed === undefined) continue;
          return parsed;
        }
        const count = this.#parseLength();
        if (count === INCOMPLETE) return Parsed.needsInput;
        if (count === MALFORMED || count > SKIPPED_ARGS_MAX) return this.#protocolError("invalid multibulk length");
        if (count <= 0) {
          this.#start = this.#at;
          continue;
        }
        this.#argsLeft = count;
        this.#argCount = 0;
        if (this.unauthenticated && count > UNAUTHENTICATED_ARGS_MAX)
          return this.#rejectUnauthenticated("unauthenticated multibulk length");
        const limits = this.#limits.requestLimits;
        if (count > limits.argumentsMax) return this.#rejectAndSkip(tooManyArguments(count, limits));
      }
      const parsed = this.#skipping ? this.#skipArgs() : this.#parseArgs();
      if (parsed !== Parsed.command) return parsed;
      this.#base = this.#start;
      this.#start = this.#at;
      if (!this.#skipping) {
        this.#pointInto(this.#bytes);
        return parsed;
      }
    }
  }

  /** Parses arguments until the command is complete. */
  #parseArgs(): Parsed {
    while (this.#argsLeft > 0) {
      if (this.#bulkBytes < 0) {
        const parsed = this.#parseBulkHeader();
        if (parsed !== Parsed.command) return parsed;
      }
      const end = this.#at + this.#bulkBytes;
      if (end + 2 > this.#end) return Parsed.needsInput;
      if (this.#bytes[end] !== CR || this.#bytes[end + 1] !== LF)
        return this.#protocolError("expected CRLF after an argument");
      const pair = this.#argCount * 2;
      this.#bounds[pair] = this.#at - this.#start;
      this.#bounds[pair + 1] = end - this.#start;
      this.#argCount += 1;
      this.#argsLeft -= 1;
      this.#bulkBytes = -1;
      this.#at = end + 2;
    }
    return Parsed.command;
  }

  /** Skips the remainder of a rejected command without buffering it. */
  #skipArgs(): Parsed {
    while (this.#argsLeft > 0) {
      if (this.#skipBytes === 0) {
        const parsed = this.#parseBulkHeader();
        if (parsed !== Parsed.command) return parsed;
        this.#skipBytes = this.#bulkBytes + 2;
        this.#bulkBytes = -1;
      }
      if (!this.#skipArrived()) return Parsed.needsInput;
    }
    return Parsed.command;
  }

  /** Discards the part of the current argument that has arrived. Returns true if that completes the argument. */
  #skipArrived(): boolean {
    const available = Math.min(this.#skipBytes, this.#end - this.#at);
    this.#at += available;
    this.#start = this.#at;
    this.#skipBytes -= available;
    if (available === 0 || this.#skipBytes > 0) return false;
    this.#argsLeft -= 1;
    return true;
  }

  #parseBulkHeader(): Parsed {
    if (this.#at === this.#end) return Parsed.needsInput;
    const type = this.#bytes[this.#at] as number;
    if (type !== DOLLAR) {
      const shown = type >= 0x20 && type < 0x7f ? String.fromCharCode(type) : " ";
      return this.#protocolError(`expected '$', got '${shown}'`);
    }
    const length = this.#parseLength();
    if (length === INCOMPLETE) return Parsed.needsInput;
    if (length < 0 || length > SKIPPED_BYTES_MAX) return this.#protocolError("invalid bulk length");
    this.#bulkBytes = length;
    if (this.#skipping) return Parsed.command;
    if (this.unauthenticated && length > UNAUTHENTICATED_ARG_BYTES_MAX)
      return this.#rejectUnauthenticated("unauthenticated bulk length");
    const limits = this.#limits.requestLimits;
    if (length > limits.argumentBytesMax) return this.#rejectAndSkip(argumentTooLong(length, limits));
    if (this.#at - this.#start + length > limits.commandBytesMax) return this.#rejectAndSkip(commandTooLong(limits));
    return Parsed.command;
  }

  /** Parses the number after the type byte at `#at`, and advances past the line. */
  #parseLength(): number {
    const bytes = this.#bytes;
    const first = this.#at + 1;
    const end = Math.min(this.#end, first + DIGITS_MAX + 1);
    let at = first;
    let value = 0;
    for (; at < end; at += 1) {
      const digit = (bytes[at] as number) - 0x30;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
    }
    if (at - first > DIGITS_MAX) return MALFORMED;
    if (at === this.#end) return INCOMPLETE;
    if (at === first) return this.#parseNegativeLength(at);
    if (bytes[at] !== CR) return MALFORMED;
    if (at + 1 === this.#end) return INCOMPLETE;
    if (bytes[at + 1] !== LF) return MALFORMED;
    this.#at = at + 2;
    return value;
  }

  /** Redis ignores a negative argument count, like a count of 0. The caller rejects a negative bulk length. */
  #parseNegativeLength(at: number): number {
    if (this.#bytes[at] !== MINUS) return MALFORMED;
    const line = this.#bytes.subarray(at, Math.min(this.#end, at + INT64_TEXT_BYTES_MAX + 2));
    const end = line.indexOf(CR);
    if (end < 0) return line.length > INT64_TEXT_BYTES_MAX ? MALFORMED : INCOMPLETE;
    if (parseInt64(line.subarray(0, end)) === undefined) return MALFORMED;
    if (end + 1 === line.length) return INCOMPLETE;
    if (line[end + 1] !== LF) return MALFORMED;
    this.#at = at + end + 2;
    return NEGATIVE;
  }

  /** Parses an inline command. Returns undefined for an empty line. */
  #parseInline(): Parsed | undefined {
    const lineEnd = this.#bytes.subarray(0, this.#end).indexOf(LF, this.#start);
    const length = (lineEnd < 0 ? this.#end : lineEnd) - this.#start;
    if (length > INLINE_BYTES_MAX) return this.#protocolError("too big inline request");
    if (lineEnd < 0) return Parsed.needsInput;
    const args = splitInline(this.#bytes.subarray(this.#start, lineEnd));
    if (args === undefined) return this.#protocolError("unbalanced quotes in request");
    this.#at = lineEnd + 1;
    this.#start = this.#at;
    const first = args[0];
    if (first === undefined) return undefined;
    if (args.length > this.#limits.requestLimits.argumentsMax) {
      this.#errorText = tooManyArguments(args.length, this.#limits.requestLimits);
      return Parsed.overLimit;
    }
    // Protects against cross-protocol scripting: a browser can be made to send an HTTP request with commands in its
    // body.
    if (HTTP.test(latin1(first))) return this.#protocolError("this is not an HTTP server");
    this.#pointInto(new Uint8Array(first.buffer));
    this.#base = 0;
    this.#argCount = args.length;
    for (const [i, arg] of args.entries()) {
      this.#bounds[i * 2] = arg.byteOffset;
      this.#bounds[i * 2 + 1] = arg.byteOffset + arg.length;
    }
    return Parsed.command;
  }

  /** Rejects the current command, and starts to skip it. */
  #rejectAndSkip(problem: string): Parsed {
    this.#errorText = problem;
    this.#skipping = true;
    this.#skipBytes = this.#bulkBytes < 0 ? 0 : this.#bulkBytes + 2;
    this.#bulkBytes = -1;
    this.#start = this.#at;
    return Parsed.overLimit;
  }

  /**
   * Rejects an oversized command from an unauthenticated client. While the ACL users are loading, the client keeps its
   * connection and may try again.
   */
  #rejectUnauthenticated(problem: string): Parsed {
    if (!this.#auth.isAnonymousAccessUnknown) return this.#protocolError(problem);
    this.#rejectAndSkip(problem);
    return Parsed.tooLargeWhileLoading;
  }

  #protocolError(problem: string): Parsed {
    this.#errorText = `Protocol error: ${problem}`;
    return Parsed.protocolError;
  }

  /** Reserves memory for a buffer of this size. Returns false if the shared budget is exhausted. */
  #reserve(capacity: number): boolean {
    const charge = this.#skipping ? 0 : Math.max(0, capacity - INPUT_BYTES_EXEMPT);
    if (charge > this.#reservedBytes && !this.#budget.reserve(charge - this.#reservedBytes)) return false;
    if (charge < this.#reservedBytes) this.#budget.release(this.#reservedBytes - charge);
    this.#reservedBytes = charge;
    return true;
  }

  /** Returns the buffer size for the current command once this chunk is added. */
  #capacityFor(chunk: Uint8Array): number {
    const needed = this.#end - this.#start + chunk.length;
    const parsed = this.#at - this.#start;
    // A buffer that ended with the current argument would be copied again for each of many arguments.
    const endsHere = this.#bulkBytes >= 0 && (this.#argsLeft === 1 || this.#bulkBytes > parsed);
    // Options or the next command may follow, and a large argument must not be copied again for them.
    const spare = this.#bulkBytes > COMMAND_BYTES_MAX ? 2 * INPUT_BYTES_EXEMPT : 0;
    const whole = endsHere ? parsed + this.#bulkBytes + 2 + spare : this.#limits.requestLimits.commandBytesMax;
    // Doubling keeps the copying linear. A length in a header is not enough to reserve memory: the bytes must arrive.
    return Math.max(needed, Math.min(whole, needed * 2));
  }

  /** Moves the current command into a buffer that the parser owns. */
  #grow(capacity: number): void {
    const bytes = new Uint8Array(capacity);
    bytes.set(this.#bytes.subarray(this.#start, this.#end));
    this.#bytes = bytes;
    this.#at -= this.#start;
    this.#end -= this.#start;
    this.#start = 0;
    this.#isOwnBuffer = true;
  }

  #release(): void {
    if (this.#reservedBytes > 0) this.#budget.release(this.#reservedBytes);
    this.#reservedBytes = 0;
    this.#isOwnBuffer = false;
  }
}

const HTTP = /^(post|host:)$/i;
