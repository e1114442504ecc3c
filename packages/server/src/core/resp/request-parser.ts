import { COMMAND_BYTES_MAX, EMPTY_BYTES, latin1, VALUE_BYTES_MAX } from "../base/index.ts";
import { INT64_TEXT_BYTES_MAX, parseInt64 } from "../command/index.ts";
import { splitInline } from "./inline.ts";

const KIB = 1024;
const MIB = 1024 * 1024;
/** Arguments of one command. */
export const COMMAND_ARGS_MAX = 16_384;
/** An inline command (typed by hand) with its line end. */
export const INLINE_BYTES_MAX: number = 64 * KIB;
/** An argument that is too large is read past, so that the connection stays usable; beyond these bytes it is closed. */
export const SKIPPED_BYTES_MAX: number = 512 * MIB;
/** A command with too many arguments is read past, too; beyond so many the connection is closed. */
const SKIPPED_ARGS_MAX: number = 1024 * 1024;
/** Arguments of a command that a client may send before it has said who it is, as in Redis. */
const STRANGER_ARGS_MAX = 10;
/** Bytes of one argument that a client may send before it has said who it is, as in Redis. */
export const STRANGER_ARG_BYTES_MAX: number = 16 * KIB;
/** Each connection may hold so much of an incomplete command without asking: what one read of a socket brings. */
export const INPUT_BYTES_FREE: number = 64 * KIB;

/** What `next` found. */
export const Parsed = {
  /** The rest has not arrived. */
  more: 0,
  /** A command: `argCount`, `source`, `from`, `to`, `arg` describe it until the next call of `next`. */
  command: 1,
  /** A command beyond a limit, which is read past. `problem` says which; the stream stays usable. */
  refused: 2,
  /** Not RESP: the stream has lost its place. `problem` says why; there is no way on. */
  broken: 3,
  /** A command too large for a stranger, who may turn out to be none; it is read past as well. */
  early: 4,
} as const;
export type Parsed = (typeof Parsed)[keyof typeof Parsed];

/** Memory for incomplete commands that all connections share. */
export interface InputBudget {
  /** False when there is not so much left. */
  take(bytes: number): boolean;
  give(bytes: number): void;
}

/** Whether strangers may stay such. */
export interface Admission {
  /** Somebody without a password will perhaps be let in, when it is known who may. */
  readonly mayBeOpen: boolean;
}

const STRICT: Admission = { mayBeOpen: false };

const CR = 0x0d;
const LF = 0x0a;
const STAR = 0x2a;
const DOLLAR = 0x24;
const MINUS = 0x2d;

const INCOMPLETE = -1;
const NEGATIVE = -2;
const MALFORMED = -3;
/** More digits than any allowed number has. */
const DIGITS_MAX = 10;

/**
 * Commands out of a client's byte stream, one at a time, so that the connection decides when to take the next.
 *
 * A command within one chunk is parsed where it lies. Chunks are given for keeps: views of them stay valid, bytes that
 * were parsed are never overwritten. What was parsed of an incomplete command is not parsed again when more arrives.
 */
export class RequestParser {
  /** The client has not said who it is: whoever may be anybody may send only little. */
  stranger = false;
  readonly #budget: InputBudget;
  readonly #admission: Admission;
  #charged = 0;
  #bytes: Uint8Array = EMPTY_BYTES;
  /** First byte of the command; `#at` is the first that is not parsed, `#end` the first that has not arrived. */
  #start = 0;
  #at = 0;
  #end = 0;
  /** `#bytes` was allocated here, so there may be room behind `#end`. */
  #owned = false;
  /** Arguments still to come; 0 between commands. */
  #missing = 0;
  /** Length of the argument whose header was read; -1: none. */
  #bulkBytes = -1;
  /** From, to of each argument, relative to `#base` in `#source`; only the first `#argCount` pairs count. */
  readonly #bounds: number[] = [];
  #argCount = 0;
  #source: Uint8Array = EMPTY_BYTES;
  /** Of `#source`, once it was asked for. An array looks for its own outside of JavaScript each time. */
  #sourceBuffer: ArrayBufferLike | undefined;
  #base = 0;
  /** The command was refused, and what is left of it is read past. */
  #skipping = false;
  /** Bytes of the present argument that are still to be read past, its line end included. */
  #skipBytes = 0;
  /** Set by `push`, reported by `next`. */
  #refusal: string | undefined;
  #problem = "";

  constructor(budget: InputBudget, admission: Admission = STRICT) {
    this.#budget = budget;
    this.#admission = admission;
  }

  /** Nothing has arrived of a next command. */
  get empty(): boolean {
    return this.#start === this.#end && this.#missing === 0;
  }

  /** Bytes that have arrived of commands that were not taken. */
  get bufferedBytes(): number {
    return this.#end - this.#start;
  }

  /** Memory that the parser holds beyond `bufferedBytes`. */
  get spareBytes(): number {
    return this.#owned ? this.#bytes.length - (this.#end - this.#start) : 0;
  }

  get argCount(): number {
    return this.#argCount;
  }

  get problem(): string {
    return this.#problem;
  }

  /** The bytes that `from` and `to` point into. */
  get source(): Uint8Array {
    return this.#source;
  }

  from(arg: number): number {
    return this.#base + (this.#bounds[arg * 2] as number);
  }

  to(arg: number): number {
    return this.#base + (this.#bounds[arg * 2 + 1] as number);
  }

  /** A view; it stays valid. */
  arg(arg: number): Uint8Array {
    const from = this.from(arg);
    this.#sourceBuffer ??= this.#source.buffer;
    return new Uint8Array(this.#sourceBuffer, this.#source.byteOffset + from, this.to(arg) - from);
  }

  #pointInto(source: Uint8Array): void {
    if (source === this.#source) return;
    this.#source = source;
    this.#sourceBuffer = undefined;
  }

  /** Takes the chunk over. */
  push(chunk: Uint8Array): void {
    if (this.#start === this.#end) {
      this.#release();
      this.#bytes = chunk;
      this.#start = 0;
      this.#at = 0;
      this.#end = chunk.length;
      return;
    }
    if (!this.#owned || this.#end + chunk.length > this.#bytes.length) {
      let room = this.#roomFor(chunk);
      // Between commands there is nothing to refuse; the connection keeps further input in its backlog.
      if (!this.#charge(room) && this.#missing > 0) {
        this.#refuse("too much is arriving on all connections at once; try again");
        this.#refusal = this.#problem;
        this.#skipArrived();
        room = this.#roomFor(chunk);
        this.#charge(room);
      }
      this.#makeRoom(room);
    }
    this.#bytes.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** Gives the memory back, and forgets what has arrived. */
  close(): void {
    this.#release();
    this.#bytes = EMPTY_BYTES;
    this.#start = 0;
    this.#at = 0;
    this.#end = 0;
  }

  next(): Parsed {
    if (this.#refusal !== undefined) {
      this.#problem = this.#refusal;
      this.#refusal = undefined;
      return Parsed.refused;
    }
    for (;;) {
      if (this.#missing === 0) {
        // `push` may have refused a command whose last argument had arrived: there is nothing left of it to read past.
        this.#skipping = false;
        if (this.#at === this.#end) {
          // A client may be idle for long, and what it sent keeps memory that others use, too.
          this.close();
          this.#pointInto(EMPTY_BYTES);
          return Parsed.more;
        }
        if (this.#bytes[this.#at] !== STAR) {
          const parsed = this.#inline();
          if (parsed === undefined) continue;
          return parsed;
        }
        const count = this.#header();
        if (count === INCOMPLETE) return Parsed.more;
        if (count === MALFORMED || count > SKIPPED_ARGS_MAX) return this.#broken("invalid multibulk length");
        if (count <= 0) {
          this.#start = this.#at;
          continue;
        }
        this.#missing = count;
        this.#argCount = 0;
        if (this.stranger && count > STRANGER_ARGS_MAX) return this.#tooMuch("unauthenticated multibulk length");
        if (count > COMMAND_ARGS_MAX) return this.#refuse(tooManyArguments(count));
      }
      const parsed = this.#skipping ? this.#skip() : this.#args();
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
  #args(): Parsed {
    while (this.#missing > 0) {
      if (this.#bulkBytes < 0) {
        const parsed = this.#bulkHeader();
        if (parsed !== Parsed.command) return parsed;
      }
      const end = this.#at + this.#bulkBytes;
      if (end + 2 > this.#end) return Parsed.more;
      if (this.#bytes[end] !== CR || this.#bytes[end + 1] !== LF)
        return this.#broken("expected CRLF after an argument");
      const pair = this.#argCount * 2;
      this.#bounds[pair] = this.#at - this.#start;
      this.#bounds[pair + 1] = end - this.#start;
      this.#argCount += 1;
      this.#missing -= 1;
      this.#bulkBytes = -1;
      this.#at = end + 2;
    }
    return Parsed.command;
  }

  /** Reads past what is left of a refused command, keeping nothing. */
  #skip(): Parsed {
    while (this.#missing > 0) {
      if (this.#skipBytes === 0) {
        const parsed = this.#bulkHeader();
        if (parsed !== Parsed.command) return parsed;
        this.#skipBytes = this.#bulkBytes + 2;
        this.#bulkBytes = -1;
      }
      if (!this.#skipArrived()) return Parsed.more;
    }
    return Parsed.command;
  }

  /** Drops what has arrived of the present argument; true when that was its end. */
  #skipArrived(): boolean {
    const here = Math.min(this.#skipBytes, this.#end - this.#at);
    this.#at += here;
    this.#start = this.#at;
    this.#skipBytes -= here;
    if (here === 0 || this.#skipBytes > 0) return false;
    this.#missing -= 1;
    return true;
  }

  #bulkHeader(): Parsed {
    if (this.#at === this.#end) return Parsed.more;
    const type = this.#bytes[this.#at] as number;
    if (type !== DOLLAR) {
      const shown = type >= 0x20 && type < 0x7f ? String.fromCharCode(type) : " ";
      return this.#broken(`expected '$', got '${shown}'`);
    }
    const length = this.#header();
    if (length === INCOMPLETE) return Parsed.more;
    if (length < 0 || length > SKIPPED_BYTES_MAX) return this.#broken("invalid bulk length");
    this.#bulkBytes = length;
    if (this.#skipping) return Parsed.command;
    if (this.stranger && length > STRANGER_ARG_BYTES_MAX) return this.#tooMuch("unauthenticated bulk length");
    if (length > VALUE_BYTES_MAX) {
      return this.#refuse(`an argument is ${length} bytes long; at most ${VALUE_BYTES_MAX} are allowed`);
    }
    if (this.#at - this.#start + length > COMMAND_BYTES_MAX) {
      return this.#refuse(`the command is longer than the ${COMMAND_BYTES_MAX} bytes that are allowed`);
    }
    return Parsed.command;
  }

  /** The number in the line at `#at`, behind its type byte; moves behind the line. */
  #header(): number {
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
    if (at === first) return this.#negativeHeader(at);
    if (bytes[at] !== CR) return MALFORMED;
    if (at + 1 === this.#end) return INCOMPLETE;
    if (bytes[at + 1] !== LF) return MALFORMED;
    this.#at = at + 2;
    return value;
  }

  /** A count below zero announces nothing, as 0 does, and Redis goes on behind it; a length below zero is refused. */
  #negativeHeader(at: number): number {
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

  /** Undefined for an empty line, which says nothing. */
  #inline(): Parsed | undefined {
    const lineEnd = this.#bytes.subarray(0, this.#end).indexOf(LF, this.#start);
    const length = (lineEnd < 0 ? this.#end : lineEnd) - this.#start;
    if (length > INLINE_BYTES_MAX) return this.#broken("too big inline request");
    if (lineEnd < 0) return Parsed.more;
    const args = splitInline(this.#bytes.subarray(this.#start, lineEnd));
    if (args === undefined) return this.#broken("unbalanced quotes in request");
    this.#at = lineEnd + 1;
    this.#start = this.#at;
    const first = args[0];
    if (first === undefined) return undefined;
    if (args.length > COMMAND_ARGS_MAX) {
      this.#problem = tooManyArguments(args.length);
      return Parsed.refused;
    }
    // A browser can be made to send an HTTP request here, with commands in its body.
    if (HTTP.test(latin1(first))) return this.#broken("this is not an HTTP server");
    this.#pointInto(new Uint8Array(first.buffer));
    this.#base = 0;
    this.#argCount = args.length;
    for (const [i, arg] of args.entries()) {
      this.#bounds[i * 2] = arg.byteOffset;
      this.#bounds[i * 2 + 1] = arg.byteOffset + arg.length;
    }
    return Parsed.command;
  }

  /** Begins to read past the command that has begun. */
  #refuse(problem: string): Parsed {
    this.#problem = problem;
    this.#skipping = true;
    this.#skipBytes = this.#bulkBytes < 0 ? 0 : this.#bulkBytes + 2;
    this.#bulkBytes = -1;
    this.#start = this.#at;
    return Parsed.refused;
  }

  /** Refuses a command of a stranger. Who is one only because the node has just started keeps the connection, and may try again. */
  #tooMuch(problem: string): Parsed {
    if (!this.#admission.mayBeOpen) return this.#broken(problem);
    this.#refuse(problem);
    return Parsed.early;
  }

  #broken(problem: string): Parsed {
    this.#problem = `Protocol error: ${problem}`;
    return Parsed.broken;
  }

  /** Accounts for a buffer of so many bytes; false when there is no memory left for it. */
  #charge(room: number): boolean {
    const charge = this.#skipping ? 0 : Math.max(0, room - INPUT_BYTES_FREE);
    if (charge > this.#charged && !this.#budget.take(charge - this.#charged)) return false;
    if (charge < this.#charged) this.#budget.give(this.#charged - charge);
    this.#charged = charge;
    return true;
  }

  /** How large a buffer the command that has begun gets when this chunk of it arrives. */
  #roomFor(chunk: Uint8Array): number {
    const needed = this.#end - this.#start + chunk.length;
    const parsed = this.#at - this.#start;
    // A buffer that ended with the present argument would be copied again for each of many arguments.
    const endsHere = this.#bulkBytes >= 0 && (this.#missing === 1 || this.#bulkBytes > parsed);
    const whole = endsHere ? parsed + this.#bulkBytes + 2 : COMMAND_BYTES_MAX;
    // Doubling keeps the copying linear. A header's word alone is not enough to take memory.
    return Math.max(needed, Math.min(whole, needed * 2));
  }

  /** Moves the command that has begun into a buffer of our own. */
  #makeRoom(room: number): void {
    const bytes = new Uint8Array(room);
    bytes.set(this.#bytes.subarray(this.#start, this.#end));
    this.#bytes = bytes;
    this.#at -= this.#start;
    this.#end -= this.#start;
    this.#start = 0;
    this.#owned = true;
  }

  #release(): void {
    if (this.#charged > 0) this.#budget.give(this.#charged);
    this.#charged = 0;
    this.#owned = false;
  }
}

const tooManyArguments = (count: number): string =>
  `the command has ${count} arguments; at most ${COMMAND_ARGS_MAX} are allowed`;

const HTTP = /^(post|host:)$/i;
