import { assert, copyPart, latin1, REPLY_OBJECTS_MAX, smallBytes, utf8 } from "../../base/index.ts";
import { NIL, OK, ONE, type Reply, ZERO } from "../commands/index.ts";

/**
 * The maximum total size of the statuses, errors and verbatim strings in a script's reply. It decides whether a script
 * fails, so it is part of the log format.
 */
export const REPLY_TEXT_BYTES_MAX: number = 16 * 1024 * 1024;

const CR = 0x0d;
const DOLLAR = 0x24;
const DIGIT_0 = 0x30;

/** Parses the reply of a script, which Lua returns as RESP3. The result does not reference `resp`. */
export function parseScriptReply(resp: Uint8Array): Reply {
  const reader = new ReplyReader(resp);
  return reader.next();
}

/**
 * Whether `parseScriptReply` can parse the reply in bounded memory. Lua's heap can hold a reply with so many elements,
 * or with such long statuses and errors, that parsing it would exhaust the JavaScript heap of every replica.
 */
export function isParsable(resp: Uint8Array): boolean {
  // An element has at least three bytes.
  if (resp.length <= 3 * REPLY_OBJECTS_MAX) return true;
  for (let [at, elements, textBytes] = [0, 1, 0]; at < resp.length; elements += 1) {
    const type = String.fromCharCode(resp[at] as number);
    const end = resp.indexOf(CR, at);
    if (type === "+" || type === "-" || type === "(") textBytes += end - at;
    let length = 0;
    if (type === "$" || type === "=")
      for (at += 1; at < end; at += 1) length = length * 10 + (resp[at] as number) - 0x30;
    if (type === "=") textBytes += length;
    if (elements > REPLY_OBJECTS_MAX || textBytes > REPLY_TEXT_BYTES_MAX) return false;
    at = end + 2 + (type === "$" || type === "=" ? length + 2 : 0);
  }
  return true;
}

class ReplyReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  next(): Reply {
    if (this.#bytes[this.#at] === DOLLAR) return { type: "bulk", bytes: this.#bulk() };
    const type = String.fromCharCode(this.#bytes[this.#at] as number);
    const line = this.#line();
    switch (type) {
      case ":":
        return integer(line);
      case "_":
        return NIL;
      case "+":
        return line === "OK" ? OK : { type: "simple", text: utf8Of(line) };
      case "-": {
        const space = line.indexOf(" ");
        if (space < 0 || space === line.length - 1) return { type: "error", kind: utf8Of(line), text: "" };
        return { type: "error", kind: utf8Of(line.slice(0, space)), text: utf8Of(line.slice(space + 1)) };
      }
      case "*":
        return { type: "array", items: this.#items(Number(line)) };
      case "~":
        return { type: "set", items: this.#items(Number(line)) };
      case "%":
        return {
          type: "map",
          entries: Array.from({ length: Number(line) }, () => [this.next(), this.next()] as const),
        };
      case "#":
        return { type: "boolean", value: line === "t" };
      case ",":
        return { type: "double", value: doubleOf(line) };
      case "(":
        return { type: "bigNumber", text: utf8Of(line) };
      default:
        return this.#verbatim(type, Number(line));
    }
  }

  /** Bulk strings are most of a long reply, so this creates no string and at most one view for each. */
  #bulk(): Uint8Array {
    const bytes = this.#bytes;
    let at = this.#at + 1;
    let length = 0;
    for (; bytes[at] !== CR; at += 1) length = length * 10 + (bytes[at] as number) - DIGIT_0;
    const copy = smallBytes(length);
    copyPart(copy, 0, bytes, at + 2, at + 2 + length);
    this.#at = at + length + 4;
    return copy;
  }

  #verbatim(type: string, length: number): Reply {
    assert(type === "=", "Lua answers with RESP3");
    const block = this.#block(length);
    return { type: "verbatim", format: latin1(block.subarray(0, 3)), text: utf8(block.subarray(4)) };
  }

  #items(count: number): Reply[] {
    const items: Reply[] = [];
    for (let left = count; left > 0; left -= 1) items.push(this.next());
    return items;
  }

  /** Reads the rest of the line after the type byte. */
  #line(): string {
    const bytes = this.#bytes;
    const from = this.#at + 1;
    const to = bytes.indexOf(CR, from);
    this.#at = to + 2;
    if (to - from > 32) return latin1(bytes.subarray(from, to));
    let line = "";
    for (let at = from; at < to; at += 1) line += String.fromCharCode(bytes[at] as number);
    return line;
  }

  #block(length: number): Uint8Array {
    const from = this.#at;
    this.#at = from + length + 2;
    return this.#bytes.subarray(from, from + length);
  }
}

const utf8Of = (line: string): string => {
  for (let at = 0; at < line.length; at += 1) {
    if (line.charCodeAt(at) > 0x7f) return utf8(Uint8Array.from(line, (character) => character.charCodeAt(0)));
  }
  return line;
};

function integer(line: string): Reply {
  if (line === "0") return ZERO;
  if (line === "1") return ONE;
  const value = Number(line);
  return { type: "integer", value: Number.isSafeInteger(value) ? value : BigInt(line) };
}

function doubleOf(line: string): number {
  if (line.endsWith("inf")) return line.startsWith("-") ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  return Number(line);
}
