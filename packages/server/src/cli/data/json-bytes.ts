import { isUtf8 } from "node:buffer";
import { bufferOf } from "./replies.ts";

/** Thrown for a line that is not valid. The message says what is wrong, without a full stop. */
export class InvalidLine extends Error {}

const QUOTED_CHARACTERS_MAX = 40;
export const quoted = (value: unknown): string => (JSON.stringify(value) ?? "missing").slice(0, QUOTED_CHARACTERS_MAX);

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

/** The reverse of `encodeBytes`. `subject` names the field in errors. */
export function decodeBytes(field: unknown, bytesMax: number, subject: string): Buffer {
  let bytes: Buffer;
  if (typeof field === "string") {
    if (LONE_SURROGATE.test(field)) throw new InvalidLine(`${subject} contains a lone surrogate`);
    bytes = Buffer.from(field, "utf8");
  } else {
    const base64 = (field as { readonly base64?: unknown } | null | undefined)?.base64;
    if (typeof base64 !== "string") {
      throw new InvalidLine(`${subject} is ${quoted(field)}, but must be a string or {"base64": ...}`);
    }
    bytes = Buffer.from(base64, "base64");
    // The decoder skips invalid characters.
    if (bytes.toString("base64").replace(/=+$/, "") !== base64.replace(/=+$/, "")) {
      throw new InvalidLine(`${subject} is not valid base64`);
    }
  }
  if (bytes.length > bytesMax) throw new InvalidLine(`${subject} has ${bytes.length} bytes; ${bytesMax} are allowed`);
  return bytes;
}
