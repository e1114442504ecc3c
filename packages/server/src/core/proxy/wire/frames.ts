import { concatBytes, INPUT_MEMORY_FULL_TEXT, KIB, latin1, MIB, smallCopy, utf8, utf8Bytes } from "../../base/index.ts";
import { type ErrorReply, isRetryableError } from "../../execution/commands/index.ts";

/** One complete RESP value, as a node has encoded it. */
export type Frame = Uint8Array;

const code = (character: string): number => character.charCodeAt(0);
const [LF, SPACE, MINUS, ZERO, UNDERSCORE] = [code("\n"), code(" "), code("-"), code("0"), code("_")];

/** What follows the first line of a value, by its first byte. */
const Body = { invalid: 0, none: 1, bytes: 2, values: 3, pairs: 4, attributes: 5 } as const;
const BODIES = new Uint8Array(256);
for (const [types, body] of [
  ["+-:_,#(", Body.none],
  ["$=!", Body.bytes],
  ["*~>", Body.values],
  ["%", Body.pairs],
  ["|", Body.attributes],
] as const) {
  for (const type of types) BODIES[code(type)] = body;
}

/** The results of `Scanner.scan` other than an offset. */
const INCOMPLETE = -1;
const MALFORMED = -2;

/** Finds the end of a value without decoding it. It resumes at any byte, so a large reply is scanned only once. */
class Scanner {
  /** The values that the frame still lacks, including the current one. */
  #valuesLeft = 1;
  /** The kind of the value whose first line is being read. It is `invalid` between lines. */
  #body: number = Body.invalid;
  #count = 0;
  #isNull = false;
  #bytesLeft = 0;

  /** The bytes that an incomplete frame lacks. It is 0 unless the scan has stopped inside the frame's last string. */
  get missingBytes(): number {
    return this.#valuesLeft === 0 ? this.#bytesLeft : 0;
  }

  /** Returns the offset after the frame, or INCOMPLETE or MALFORMED. */
  scan(bytes: Uint8Array, from: number): number {
    for (let at = from; ; ) {
      if (this.#bytesLeft > bytes.length - at) {
        this.#bytesLeft -= bytes.length - at;
        return INCOMPLETE;
      }
      at += this.#bytesLeft;
      this.#bytesLeft = 0;
      if (this.#valuesLeft === 0) {
        this.#valuesLeft = 1;
        return at;
      }
      if (at === bytes.length) return INCOMPLETE;
      if (this.#body === Body.invalid) {
        this.#body = BODIES[bytes[at] as number] as number;
        if (this.#body === Body.invalid) return MALFORMED;
        this.#count = 0;
        this.#isNull = false;
        at += 1;
      }
      at = this.#scanLine(bytes, at);
      if (at === INCOMPLETE) return INCOMPLETE;
    }
  }

  #scanLine(bytes: Uint8Array, from: number): number {
    const body = this.#body;
    let at = from;
    for (; at < bytes.length && bytes[at] !== LF; at += 1) {
      const byte = bytes[at] as number;
      if (body === Body.none) continue;
      if (byte >= ZERO) this.#count = this.#count * 10 + byte - ZERO;
      else if (byte === MINUS) this.#isNull = true;
    }
    if (at === bytes.length) return INCOMPLETE;
    this.#body = Body.invalid;
    // Attributes precede the value that they describe.
    if (body !== Body.attributes) this.#valuesLeft -= 1;
    if (body === Body.none || this.#isNull) return at + 1;
    if (body === Body.bytes) this.#bytesLeft = this.#count + 2;
    else this.#valuesLeft += body === Body.values ? this.#count : 2 * this.#count;
    return at + 1;
  }
}

/** A frame of at least this size is allocated before its end arrives, so that its remaining bytes are copied only once. */
const RESERVED_FRAME_BYTES_MIN = 64 * KIB;
/** At most this much memory is reserved for bytes that have not arrived. */
const RESERVED_BYTES_MAX = 1 * MIB;

/** Divides a stream of replies into frames. */
export class Framer {
  readonly #scanner: Scanner = new Scanner();
  #partial: Uint8Array[] = [];
  /** The incomplete frame, once it has been allocated, and the part of it that has not arrived. */
  #reserved: { readonly frame: Frame; rest: Uint8Array } | undefined;
  /** The memory that the incomplete frame takes. */
  bufferedBytes = 0;

  /**
   * Copies the bytes, and passes on each frame that they complete until `take` returns false. Returns false if the
   * input is not RESP.
   */
  push(bytes: Uint8Array, take: (frame: Frame) => boolean): boolean {
    const reserved = this.#reserved;
    if (reserved === undefined) return this.#divide(smallCopy(bytes), take);
    const end = this.#scanner.scan(bytes, 0);
    if (end === INCOMPLETE) {
      reserved.rest.set(bytes);
      reserved.rest = reserved.rest.subarray(bytes.length);
      return true;
    }
    reserved.rest.set(bytes.subarray(0, end));
    this.#reserved = undefined;
    this.bufferedBytes = 0;
    return !take(reserved.frame) || this.#divide(smallCopy(bytes.subarray(end)), take);
  }

  #divide(chunk: Uint8Array, take: (frame: Frame) => boolean): boolean {
    for (let at = 0; at < chunk.length; ) {
      const end = this.#scanner.scan(chunk, at);
      if (end === MALFORMED) return false;
      if (end === INCOMPLETE) {
        this.#partial.push(chunk.subarray(at));
        this.bufferedBytes += chunk.length - at;
        this.#reserve();
        break;
      }
      let frame = chunk.subarray(at, end);
      if (this.bufferedBytes > 0) {
        frame = concatBytes([...this.#partial, frame]);
        this.#partial = [];
        this.bufferedBytes = 0;
      }
      at = end;
      if (!take(frame)) break;
    }
    return true;
  }

  #reserve(): void {
    const { missingBytes } = this.#scanner;
    const length = this.bufferedBytes + missingBytes;
    if (missingBytes === 0 || missingBytes > RESERVED_BYTES_MAX || length < RESERVED_FRAME_BYTES_MIN) return;
    const frame = new Uint8Array(length);
    let at = 0;
    for (const part of this.#partial.splice(0)) {
      frame.set(part, at);
      at += part.length;
    }
    this.#reserved = { frame, rest: frame.subarray(at) };
    this.bufferedBytes = length;
  }
}

/** Returns views of an array's elements. */
export function elementsOf(array: Frame): Frame[] {
  const elements: Frame[] = [];
  const scanner = new Scanner();
  for (let at = array.indexOf(LF) + 1; at < array.length; ) {
    const end = scanner.scan(array, at);
    elements.push(array.subarray(at, end));
    at = end;
  }
  return elements;
}

export function startsWith(frame: Frame, text: string, from = 0): boolean {
  for (let at = 0; at < text.length; at += 1) if (frame[from + at] !== text.charCodeAt(at)) return false;
  return true;
}

/** The contents of a bulk string. */
export const bulkOf = (frame: Frame): Uint8Array => frame.subarray(frame.indexOf(LF) + 1, -2);

/** The text of a simple string, an error or an integer. */
export const lineOf = (frame: Frame): string => utf8(frame.subarray(1, -2));

/** Returns undefined unless the frame is a bulk string with a JSON object. The caller trusts a node for its fields. */
export function jsonOf<T>(frame: Frame): T | undefined {
  if (!startsWith(frame, "$") || !startsWith(frame, "{", frame.indexOf(LF) + 1)) return undefined;
  try {
    return JSON.parse(utf8(bulkOf(frame))) as T;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

export const isError = (frame: Frame): boolean => frame[0] === MINUS;

export const isNil = (frame: Frame): boolean =>
  frame[0] === UNDERSCORE || startsWith(frame, "*-1") || startsWith(frame, "$-1");

const DISCARDED_BECAUSE = "-EXECABORT Transaction discarded because of: ";
/** No error has a longer first word, except those of scripts. */
const KIND_BYTES_MAX = 32;

/** The first word of an error, or undefined for any other reply. */
export function errorKindOf(frame: Frame): string | undefined {
  return isError(frame) ? wordAt(frame, 1) : undefined;
}

/** Like `errorKindOf`, but for an EXEC that was itself refused, it is the kind of that refusal. */
export function causeOf(frame: Frame): string | undefined {
  return startsWith(frame, DISCARDED_BECAUSE) ? wordAt(frame, DISCARDED_BECAUSE.length) : errorKindOf(frame);
}

function wordAt(frame: Frame, from: number): string {
  const rest = frame.subarray(from, Math.min(from + KIND_BYTES_MAX, frame.length - 2));
  const end = rest.indexOf(SPACE);
  return latin1(end < 0 ? rest : rest.subarray(0, end));
}

/**
 * Whether the attempt had no effect, and a later one may succeed. With `awaitsPromotion`, that includes the errors of a
 * cluster that is handing over to its standby.
 */
export function isRetryable(frame: Frame, awaitsPromotion: boolean): boolean {
  const kind = causeOf(frame);
  if (kind === undefined) return false;
  if (awaitsPromotion && (kind === "READONLY" || startsWith(frame, "-UNBLOCKED force unblock"))) return true;
  return isRetryableError({ kind });
}

/** Whether the node has refused the connection because of `maxclients`. */
export const isFullNode = (reply: Frame): boolean => startsWith(reply, "-ERR max number of clients");

/** The errors with which a command on keys fails after it has run. The session stores them like any reply. */
const RESULTS: ReadonlySet<string> = new Set(["ERR", "WRONGTYPE", "BUSYGROUP", "NOGROUP", "BUSYKEY", "INVALIDOBJ"]);
/** Whether the error is the command's own. A node can give any other without asking the session. */
export const isOwnError = (error: Frame): boolean =>
  RESULTS.has(errorKindOf(error) as string) &&
  !startsWith(error, "-ERR SHERD_") &&
  !startsWith(error, `-ERR ${INPUT_MEMORY_FULL_TEXT}`);

export const errorFrame = ({ kind, text }: ErrorReply): Frame => utf8Bytes(`-${kind} ${text}\r\n`);
