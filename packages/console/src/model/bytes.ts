/**
 * Converts between bytes and text. The escaped form is exact: every byte string can be escaped, and unescaping restores
 * it.
 */
import { escapeHidden, escapeUnseen } from "./characters.ts";

const encoder = new TextEncoder();
const KEEP_BYTE_ORDER_MARK = { fatal: false, ignoreBOM: true };
const decoder = new TextDecoder("utf-8", KEEP_BYTE_ORDER_MARK);

/** In bytes that were decoded as latin1: a valid UTF-8 sequence of several bytes, or any single byte. */
const CHARACTER =
  /[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}|[^ -[\]-~]/g;
const SHORT: Readonly<Record<string, string>> = { "\\": "\\\\", "\n": "\\n", "\r": "\\r", "\t": "\\t" };
const OF_SHORT: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", "\\": "\\", '"': '"' };
/** A call with many more arguments than this would overflow the stack. */
const ARGUMENTS_MAX = 8_192;
/** A list shows this much of each name or value. */
export const PREVIEW_BYTES = 256;

export const utf8Bytes = (text: string): Uint8Array => encoder.encode(text);
export const utf8 = (bytes: Uint8Array): string => decoder.decode(bytes);
export const latin1Bytes = (text: string): Uint8Array => Uint8Array.from(text, (one) => one.charCodeAt(0));

/** TextDecoder cannot do this: its "latin1" is Windows-1252. */
export function latin1(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += ARGUMENTS_MAX) {
    text += String.fromCharCode(...bytes.subarray(at, at + ARGUMENTS_MAX));
  }
  return text;
}

export function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

export const bytesEqual = (left: Uint8Array, right: Uint8Array): boolean =>
  left.length === right.length && left.every((byte, at) => byte === right[at]);

const hex = (bytes: string): string =>
  Array.from(bytes, (one) => `\\x${one.charCodeAt(0).toString(16).padStart(2, "0")}`).join("");

const hexOfCharacter = (character: string): string => hex(latin1(utf8Bytes(character)));

function escapeAllBut(kept: string, bytes: Uint8Array): string {
  const text = latin1(bytes).replace(CHARACTER, (found) => {
    if (found.length === 1) return kept.includes(found) ? found : (SHORT[found] ?? hex(found));
    return utf8(latin1Bytes(found));
  });
  return escapeHidden(text, hexOfCharacter);
}

/** Takes escaped text, and also escapes the special spaces and invisible characters of ordinary text. */
export const spelledOut = (text: string): string => escapeUnseen(text, hexOfCharacter);

/** Shows ordinary UTF-8 text as it is, and everything else as `\\`, `\n`, `\r`, `\t` or `\xNN`. */
export const escaped = (bytes: Uint8Array): string => escapeAllBut("", bytes);

/** The inverse of `escaped`. A backslash that begins no escape stands for itself. */
export function unescaped(text: string): Uint8Array {
  const bytes = latin1(utf8Bytes(text)).replace(/\\(x[0-9a-fA-F]{2}|[nrt\\"])/g, (_, name: string) => {
    return OF_SHORT[name] ?? String.fromCharCode(Number.parseInt(name.slice(1), 16));
  });
  return latin1Bytes(bytes);
}

/** Returns the bytes as text if a text field can hold them unchanged and shows all of them. */
export function plainText(bytes: Uint8Array): string | undefined {
  const text = utf8(bytes);
  return escapeAllBut("\\\n\t", bytes) === text ? text : undefined;
}

/** Returns at most `bytesMax` bytes from the start, and does not split a UTF-8 character. */
export function leading(bytes: Uint8Array, bytesMax: number): Uint8Array {
  const continues = (at: number): boolean => ((bytes[at] ?? 0) & 0xc0) === 0x80;
  const end = [0, 1, 2, 3].map((back) => bytesMax - back).find((at) => !continues(at));
  return bytes.subarray(0, end ?? bytesMax);
}

/** Like `escaped`, for at most `bytesMax` bytes. */
export const preview = (bytes: Uint8Array, bytesMax: number = PREVIEW_BYTES): string =>
  bytes.length <= bytesMax ? escaped(bytes) : `${escaped(leading(bytes, bytesMax))}…`;

/** Returns the glob pattern that matches everything with this prefix. */
export const prefixPattern = (prefix: Uint8Array): Uint8Array =>
  latin1Bytes(`${latin1(prefix).replace(/[*?[\]\\]/g, "\\$&")}*`);
