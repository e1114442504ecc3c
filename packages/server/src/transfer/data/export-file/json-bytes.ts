import { isUtf8 } from "node:buffer";
import { escapeUnprintable } from "../../../remote/types.ts";
import { bufferOf } from "../store/replies.ts";

/** Thrown for a line that is not valid. The message says what is wrong, without a full stop. */
export class InvalidLine extends Error {}

const QUOTED_CHARACTERS_MAX = 40;
export const quoted = (value: unknown): string =>
  escapeUnprintable((JSON.stringify(value) ?? "missing").slice(0, QUOTED_CHARACTERS_MAX));

/** Control characters other than tab and line breaks. They are valid UTF-8, but not text that people read. */
const CONTROLS = /[^\P{Cc}\t\n\r\u007f-\u009f]/u;

/** Text becomes a JSON string, and all other bytes become `{"base64": ...}`. */
export function encodeBytes(bytes: Uint8Array): string | { readonly base64: string } {
  const buffer = bufferOf(bytes);
  if (isUtf8(buffer)) {
    const text = buffer.toString("utf8");
    if (!CONTROLS.test(text)) return text;
  }
  return { base64: buffer.toString("base64") };
}

/** A lone surrogate has no UTF-8 form and would silently become another character. */
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Turns a field into bytes, or throws InvalidLine. `subject` names the field in errors. */
export type Decode = (field: unknown, bytesMax: number, subject: string) => Buffer;

/** The reverse of `encodeBytes`. */
export const decodeBytes: Decode = (field, bytesMax, subject) => {
  const bytes = typeof field === "string" ? decodeText(field, subject) : decodeBase64(field, subject);
  if (bytes.length > bytesMax) throw new InvalidLine(`${subject} has ${bytes.length} bytes; ${bytesMax} are allowed`);
  return bytes;
};

const NOTHING = Buffer.alloc(0);
/** The bytes of UTF-8 for one UTF-16 code unit. */
const UTF8_BYTES_MAX = 3;

/** Throws exactly when `decodeBytes` does, but its result is meaningless. It is for validating a file quickly. */
export const checkBytes: Decode = (field, bytesMax, subject) =>
  typeof field === "string" && field.length * UTF8_BYTES_MAX <= bytesMax && !LONE_SURROGATE.test(field)
    ? NOTHING
    : decodeBytes(field, bytesMax, subject);

/** Up to this length, a loop is faster than the calls into native code. */
const LOOPED_CHARACTERS_MAX = 64;

function decodeText(text: string, subject: string): Buffer {
  if (text.length <= LOOPED_CHARACTERS_MAX) {
    const bytes = Buffer.allocUnsafe(text.length);
    let bits = 0;
    for (let at = 0; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      bits |= code;
      bytes[at] = code;
    }
    if (bits < 0x80) return bytes;
  }
  const bytes = Buffer.from(text, "utf8");
  if (bytes.length > text.length && LONE_SURROGATE.test(text))
    throw new InvalidLine(`${subject} contains a lone surrogate`);
  return bytes;
}

function decodeBase64(field: unknown, subject: string): Buffer {
  const base64 = (field as { readonly base64?: unknown } | null | undefined)?.base64;
  if (typeof base64 !== "string") {
    throw new InvalidLine(`${subject} is ${quoted(field)}, but must be a string or {"base64": ...}`);
  }
  const bytes = Buffer.from(base64, "base64");
  // The decoder skips invalid characters.
  const canonical = bytes.toString("base64");
  if (canonical !== base64 && canonical.replace(/=+$/, "") !== base64.replace(/=+$/, "")) {
    throw new InvalidLine(`${subject} is not valid base64`);
  }
  return bytes;
}
