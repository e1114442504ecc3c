const encoder = new TextEncoder();

const CR = 0x0d;
const LF = 0x0a;
const STAR = 0x2a;
const DOLLAR = 0x24;
const DIGIT_ZERO = 0x30;

/**
 * Throws a TypeError unless every argument is a string or bytes. JavaScript callers can pass anything, and the encoders
 * rely on the length of each argument.
 */
export function checkArguments(args: readonly unknown[]): void {
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at];
    if (typeof arg === "string" || (ArrayBuffer.isView(arg) && "length" in arg)) continue;
    // The types do not allow a plain array of bytes, but it is encoded correctly, and programs may rely on that.
    if (Array.isArray(arg) && arg.every((byte) => typeof byte === "number")) continue;
    const type = arg === null ? "null" : typeof arg;
    throw new TypeError(
      `Argument ${at} of ${String(args[0])} must be a string or a Uint8Array, but its type is ${type}. Convert it, or use a codec such as jsonCodec.`,
    );
  }
}

/**
 * Encodes a command as a RESP array of bulk strings, which every server accepts. Strings are encoded as UTF-8.
 *
 * @example
 * ```ts
 * encodeCommand(["GET", "a"]); // the bytes of "*2\r\n$3\r\nGET\r\n$1\r\na\r\n"
 * ```
 */
export function encodeCommand(args: readonly (string | Uint8Array)[]): Uint8Array<ArrayBuffer> {
  checkArguments(args);
  const parts: Uint8Array[] = [];
  let length = headerBytes(args.length);
  for (const arg of args) {
    const part = typeof arg === "string" ? encoder.encode(arg) : arg;
    parts.push(part);
    length += headerBytes(part.length) + part.length + 2;
  }
  const out = new Uint8Array(length);
  let at = writeHeader(out, 0, STAR, parts.length);
  for (const part of parts) {
    at = writeHeader(out, at, DOLLAR, part.length);
    out.set(part, at);
    at += part.length;
    out[at] = CR;
    out[at + 1] = LF;
    at += 2;
  }
  return out;
}

function digitsOf(value: number): number {
  let digits = 1;
  for (let rest = value; rest >= 10; rest = Math.floor(rest / 10)) digits += 1;
  return digits;
}

const headerBytes = (value: number): number => digitsOf(value) + 3;

function writeHeader(out: Uint8Array, at: number, type: number, value: number): number {
  const end = at + headerBytes(value);
  out[at] = type;
  let rest = value;
  for (let i = end - 3; i > at; i -= 1) {
    out[i] = DIGIT_ZERO + (rest % 10);
    rest = Math.floor(rest / 10);
  }
  out[end - 2] = CR;
  out[end - 1] = LF;
  return end;
}
