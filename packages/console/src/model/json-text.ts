/**
 * Reads and formats JSON as text. Values are never converted to JavaScript values, which would round large integers,
 * turn `1.0` into `1` and reorder numeric names.
 */
import { bytesEqual, leading, PREVIEW_BYTES, utf8, utf8Bytes } from "./bytes.ts";
import { escapeHidden } from "./characters.ts";

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const isOpening = (byte: number | undefined): boolean => byte === 0x5b || byte === 0x7b;
const isClosing = (byte: number | undefined): boolean => byte === 0x5d || byte === 0x7d;

/** Indentation grows with the square of the depth, so the length of the input does not bound the output. */
export const FORMATTED_LENGTH_MAX: number = 4 * 1024 * 1024;

export type JsonKind = "object" | "array" | "string" | "literal";

const KINDS: Readonly<Record<string, JsonKind>> = { "{": "object", "[": "array", '"': "string" };
export const kindOf = (text: Uint8Array): JsonKind => KINDS[String.fromCharCode(text[0] ?? 0)] ?? "literal";

/**
 * Visits the children of an object or array, which must be valid JSON without whitespace. The value of a child is at
 * `valueStart`. In an object, its name and a colon come before that, from `start` on.
 */
export function forEachChild(text: Uint8Array, visit: (start: number, valueStart: number, end: number) => void): void {
  let [start, valueStart, depth] = [1, 1, 0];
  for (let at = 1; at < text.length - 1; at += 1) {
    const byte = text[at];
    if (byte === QUOTE) {
      for (at += 1; at < text.length && text[at] !== QUOTE; at += 1) if (text[at] === BACKSLASH) at += 1;
    } else if (isOpening(byte)) depth += 1;
    else if (isClosing(byte)) depth -= 1;
    else if (depth === 0 && byte === COLON) valueStart = at + 1;
    else if (depth === 0 && byte === COMMA) {
      visit(start, valueStart, at);
      start = at + 1;
      valueStart = start;
    }
  }
  if (text.length > 2) visit(start, valueStart, text.length - 1);
}

/** Gives the characters that are not ordinary text their JSON escapes. The value stays the same. */
export const visible = (json: string): string =>
  escapeHidden(json, (found) =>
    found.replace(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`),
  );

export const jsonPreview = (text: Uint8Array): string =>
  visible(utf8(leading(text, PREVIEW_BYTES))) + (text.length > PREVIEW_BYTES ? "…" : "");

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\[\s*\]|\{\s*\}|[[\]{},:]|[\w.+-]+/g;

/** Indents valid JSON. Returns undefined if the result would be longer than `bytesMax`. */
export function indented(text: Uint8Array, bytesMax: number = FORMATTED_LENGTH_MAX): Uint8Array | undefined {
  if (text.length > bytesMax) return undefined;
  let [result, depth] = ["", 0];
  const newLine = (change: number): string => {
    depth += change;
    return `\n${"  ".repeat(depth)}`;
  };
  for (const [token] of utf8(text).matchAll(TOKEN)) {
    if (token === "{" || token === "[") result += token + newLine(1);
    else if (token === "}" || token === "]") result += newLine(-1) + token;
    else if (token === ",") result += token + newLine(0);
    else if (token === ":") result += ": ";
    else result += token.startsWith('"') ? token : token.replace(/\s+/, "");
    if (result.length > bytesMax) return undefined;
  }
  const bytes = utf8Bytes(visible(result));
  return bytes.length > bytesMax ? undefined : bytes;
}

/** Indents any bytes that are a JSON object or array, and otherwise returns undefined. */
export function indentedIfJson(bytes: Uint8Array, bytesMax: number = FORMATTED_LENGTH_MAX): Uint8Array | undefined {
  if (bytes.length > bytesMax) return undefined;
  const text = utf8(bytes);
  if (!/^\s*[[{]/.test(text) || !bytesEqual(utf8Bytes(text), bytes)) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  return indented(bytes, bytesMax);
}
