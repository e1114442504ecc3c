import {
  EMPTY_BYTES,
  INPUT_MEMORY_FULL_TEXT,
  latin1,
  ONE_ENTRY_COMMAND_BYTES_MAX,
  ONE_ENTRY_REQUEST_LIMITS,
  REQUEST_LIMITS,
} from "../../base/index.ts";
import {
  argumentTooLong,
  commandTooLong,
  INT64_TEXT_BYTES_MAX,
  parseInt64,
  tooManyArguments,
} from "../commands/index.ts";
import { splitInline } from "./inline.ts";
import {
  type AuthState,
  INLINE_BYTES_MAX,
  INPUT_BYTES_EXEMPT,
  type InputBudget,
  type LimitsSource,
  SHORT_COMMAND_BYTES_MAX,
  SKIPPED_ARGS_MAX,
  SKIPPED_BYTES_MAX,
  UNAUTHENTICATED_ARG_BYTES_MAX,
  UNAUTHENTICATED_ARGS_MAX,
} from "./input-limits.ts";

/** The results of `RequestParser.next`. */
export const Parsed = {
  /** More input is needed. */
  needsInput: 0,
  /** A complete command. `argCount` and `arg` give its arguments until the next call of `next`. */
  command: 1,
  /** A command that exceeds a limit, and is skipped. `errorText` names the limit. The connection stays usable. */
  overLimit: 2,
  /** A protocol error, which `errorText` describes. The connection must be closed. */
  protocolError: 3,
  /**
   * A command that exceeds the limits for unauthenticated clients, and is skipped. The connection stays usable, because
   * the node is still loading the ACL users, and the client may turn out to need no password.
   */
  tooLargeWhileLoading: 4,
} as const;
export type Parsed = (typeof Parsed)[keyof typeof Parsed];

const AUTH_REQUIRED: AuthState = { isAnonymousAccessUnknown: false };

const CR = 0x0d;
const LF = 0x0a;
const STAR = 0x2a;
const DOLLAR = 0x24;
const MINUS = 0x2d;

/** The results of `#parseLength` other than a length. */
const INCOMPLETE = -1;
const NEGATIVE = -2;
const MALFORMED = -3;
/** No valid count or length has more digits than this. */
const DIGITS_MAX = 10;

/**
 * An incremental, zero-copy RESP parser. The connection adds chunks of input with `push`, and takes one command at a
 * time with `next`, so the connection decides when the next command starts.
 *
 * A command that lies within one chunk is parsed in place. A command that spans chunks is copied into a growing buffer,
 * and parsing resumes where it stopped. The parser never overwrites parsed bytes, so views of the arguments stay valid.
 */
export class RequestParser {
  /** The client has not authenticated, so smaller limits apply. */
  unauthenticated = false;
  unauthenticatedArgsMax: number = UNAUTHENTICATED_ARGS_MAX;
  /** Limits the memory that the parsers of all connections together use for incomplete commands. */
  readonly #budget: InputBudget;
  readonly #auth: AuthState;
  readonly #limits: LimitsSource;
  /** The memory that the buffer has reserved from `#budget`. */
  #reservedBytes = 0;
  /** The input: either the last chunk itself, or a buffer into which several chunks were copied. */
  #bytes: Uint8Array = EMPTY_BYTES;
  /** Offsets in `#bytes`: the current command's first byte, the first unparsed byte, and the end of the input. */
  #start = 0;
  #at = 0;
  #end = 0;
  /** The parser allocated `#bytes`, so there may be spare capacity after `#end`. */
  #isOwnBuffer = false;
  /** The number of arguments still expected. It is 0 between commands. */
  #argsLeft = 0;
  /** The length of the argument whose header has been read, or -1. */
  #bulkBytes = -1;
  /** The start and end of each argument, relative to `#startInSource`. Only the first `#argCount` pairs are valid. */
  readonly #bounds: number[] = [];
  #argCount = 0;
  /** The bytes of the command that `next` returned last. For an inline command, they are an unescaped copy. */
  #source: Uint8Array = EMPTY_BYTES;
  /** Caches `#source.buffer`, because that getter calls into native code each time. */
  #sourceBuffer: ArrayBufferLike | undefined;
  /** The offset in `#source` at which the command starts. */
  #startInSource = 0;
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

  /** Whether all input has been returned as commands. */
  get isEmpty(): boolean {
    return this.#start === this.#end && this.#argsLeft === 0;
  }

  /** The size of the input that has not been returned as commands yet. */
  get bufferedBytes(): number {
    return this.#end - this.#start;
  }

  /** The unused capacity of the parser's own buffer. */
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

  /**
   * Whether the command has more than 16,384 arguments or about 8 MiB, and so does not fit into one entry. The
   * connection reserves memory for such a command until it completes.
   */
  get exceedsOneEntry(): boolean {
    const { argumentsMax, argumentBytesMax } = ONE_ENTRY_REQUEST_LIMITS;
    return this.#argCount > argumentsMax || this.receivedBytes > argumentBytesMax;
  }

  /**
   * Releases the command's reservation in `#budget`, so that the caller can reserve that memory itself. The
   * command's arguments stay valid.
   */
  releaseCommand(): void {
    const rest = this.#bytes.slice(this.#start, this.#end);
    this.close();
    this.push(rest);
  }

  get errorText(): string {
    return this.#errorText;
  }

  /** The bytes that `argStart` and `argEnd` point into. */
  get source(): Uint8Array {
    return this.#source;
  }

  /** A view of the whole command as it was received, which stays valid. It is undefined for an inline command. */
  get received(): Uint8Array | undefined {
    return this.#source === this.#bytes ? this.#bytes.subarray(this.#startInSource, this.#start) : undefined;
  }

  argStart(arg: number): number {
    return this.#startInSource + (this.#bounds[arg * 2] as number);
  }

  argEnd(arg: number): number {
    return this.#startInSource + (this.#bounds[arg * 2 + 1] as number);
  }

  /** Returns a view of the argument, which stays valid. */
  arg(arg: number): Uint8Array {
    const from = this.argStart(arg);
    this.#sourceBuffer ??= this.#source.buffer;
    return new Uint8Array(this.#sourceBuffer, this.#source.byteOffset + from, this.argEnd(arg) - from);
  }

  #setSource(source: Uint8Array): void {
    if (source === this.#source) return;
    this.#source = source;
    this.#sourceBuffer = undefined;
  }

  /** Appends input. The parser takes ownership of the chunk, so the caller must not modify it afterwards. */
  push(chunk: Uint8Array): void {
    if (this.#start === this.#end) {
      this.#releaseBuffer();
      this.#bytes = chunk;
      this.#start = 0;
      this.#at = 0;
      this.#end = chunk.length;
      return;
    }
    if (!this.#isOwnBuffer || this.#end + chunk.length > this.#bytes.length) {
      let capacity = this.#capacityFor(chunk);
      const isReserved = this.#reserve(capacity);
      const isInsideCommand = this.#argsLeft > 0;
      // If the node has no memory to reserve, there are three cases:
      // - Inside a command that is short so far, the buffer grows just enough for this chunk.
      // - Inside a longer command, that command is rejected.
      // - Between commands, the buffer grows anyway. The connection stops reading while whole commands wait here.
      if (!isReserved && isInsideCommand && this.bufferedBytes <= SHORT_COMMAND_BYTES_MAX) {
        capacity = this.bufferedBytes + chunk.length;
      } else if (!isReserved && isInsideCommand) {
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
    this.#releaseBuffer();
    this.#bytes = EMPTY_BYTES;
    this.#start = 0;
    this.#at = 0;
    this.#end = 0;
  }

  /** Parses the next command, if it has arrived completely. */
  next(): Parsed {
    if (this.#pendingError !== undefined) {
      this.#errorText = this.#pendingError;
      this.#pendingError = undefined;
      return Parsed.overLimit;
    }
    for (;;) {
      if (this.#argsLeft === 0) {
        // A new command begins. Reset the flag here, because `push` too can finish skipping a rejected command.
        this.#skipping = false;
        if (this.#at === this.#end) {
          // Drop the chunk. It may be a view of a larger buffer, which an idle client would keep from being freed.
          this.close();
          this.#setSource(EMPTY_BYTES);
          // Likewise, free `#bounds` if a command with very many arguments has made it large.
          if (this.#bounds.length > 2 * ONE_ENTRY_REQUEST_LIMITS.argumentsMax) this.#bounds.length = 0;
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
        if (this.unauthenticated && count > this.unauthenticatedArgsMax)
          return this.#rejectUnauthenticated("unauthenticated multibulk length");
        const limits = this.#limits.requestLimits;
        if (count > limits.argumentsMax) return this.#rejectAndSkip(tooManyArguments(count, limits));
      }
      const parsed = this.#skipping ? this.#skipArgs() : this.#parseArgs();
      if (parsed !== Parsed.command) return parsed;
      this.#startInSource = this.#start;
      this.#start = this.#at;
      if (!this.#skipping) {
        this.#setSource(this.#bytes);
        return parsed;
      }
    }
  }

  /** Parses the arguments that have arrived. Returns `Parsed.command` if the command is complete. */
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

  /** Parses the `$length` line of an argument, and checks the limits. Here `Parsed.command` means success. */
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

  /**
   * Parses a line such as `*3` or `$5` at `#at`, and advances past it. Returns the number, or else INCOMPLETE, NEGATIVE
   * or MALFORMED.
   */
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
    // As in Redis, this check prevents cross-protocol scripting. A web page can make a browser send an HTTP request to
    // this port, with commands in the request's body.
    if (HTTP_FIRST_WORD.test(latin1(first))) return this.#protocolError("this is not an HTTP server");
    // `splitInline` returns all arguments as views of one buffer.
    this.#setSource(new Uint8Array(first.buffer));
    this.#startInSource = 0;
    this.#argCount = args.length;
    for (const [i, arg] of args.entries()) {
      this.#bounds[i * 2] = arg.byteOffset;
      this.#bounds[i * 2 + 1] = arg.byteOffset + arg.length;
    }
    return Parsed.command;
  }

  /** Rejects the current command, and starts to skip it. */
  #rejectAndSkip(errorText: string): Parsed {
    this.#errorText = errorText;
    this.#skipping = true;
    this.#skipBytes = this.#bulkBytes < 0 ? 0 : this.#bulkBytes + 2;
    this.#bulkBytes = -1;
    this.#start = this.#at;
    return Parsed.overLimit;
  }

  /**
   * Rejects an oversized command from an unauthenticated client. That is normally a protocol error, but while the ACL
   * users are loading, the client keeps its connection and may try again.
   */
  #rejectUnauthenticated(errorText: string): Parsed {
    if (!this.#auth.isAnonymousAccessUnknown) return this.#protocolError(errorText);
    this.#rejectAndSkip(errorText);
    return Parsed.tooLargeWhileLoading;
  }

  #protocolError(errorText: string): Parsed {
    this.#errorText = `Protocol error: ${errorText}`;
    return Parsed.protocolError;
  }

  /** Reserves memory for a buffer of this size. Returns false if the shared budget is exhausted. */
  #reserve(capacity: number): boolean {
    // The first INPUT_BYTES_EXEMPT bytes of a buffer do not count against the budget.
    const bytes = this.#skipping ? 0 : Math.max(0, capacity - INPUT_BYTES_EXEMPT);
    if (bytes > this.#reservedBytes && !this.#budget.reserve(bytes - this.#reservedBytes)) return false;
    if (bytes < this.#reservedBytes) this.#budget.release(this.#reservedBytes - bytes);
    this.#reservedBytes = bytes;
    return true;
  }

  /** Returns the buffer size for the current command once this chunk is added. */
  #capacityFor(chunk: Uint8Array): number {
    const needed = this.#end - this.#start + chunk.length;
    const parsedBytes = this.#at - this.#start;
    // Doubling can make the buffer twice as large as the command. A buffer that ends with the current argument wastes
    // nothing, but must be copied if another argument follows. Such a buffer is therefore used only for the last
    // argument, or for one that is longer than all earlier ones together.
    const isSizedForArg = this.#bulkBytes >= 0 && (this.#argsLeft === 1 || this.#bulkBytes > parsedBytes);
    // Leave room after a very large argument, so that it is not copied again when options or the next command follow.
    const spare = this.#bulkBytes > ONE_ENTRY_COMMAND_BYTES_MAX ? 2 * INPUT_BYTES_EXEMPT : 0;
    const capacityMax = isSizedForArg
      ? parsedBytes + this.#bulkBytes + 2 + spare
      : this.#limits.requestLimits.commandBytesMax;
    // Doubling keeps the total copying linear. The buffer grows only as bytes arrive, because a client could otherwise
    // use up the budget by merely announcing a large argument.
    return Math.max(needed, Math.min(capacityMax, needed * 2));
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

  #releaseBuffer(): void {
    if (this.#reservedBytes > 0) this.#budget.release(this.#reservedBytes);
    this.#reservedBytes = 0;
    this.#isOwnBuffer = false;
  }
}

const HTTP_FIRST_WORD = /^(post|host:)$/i;
