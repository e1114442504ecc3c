/** A chunk is any range of a canonical text. Its summary lets a search pass it without reading it. */

import { Char } from "../syntax.ts";

/** Says whether an offset is outside all strings, in a string, or directly after the backslash of an escape. */
export const LexerState = { outside: 0, inString: 1, escaped: 2 } as const;

export interface LexerPosition {
  readonly state: number;
  /** The number of open arrays and objects. */
  readonly depth: number;
}

export const TEXT_START: LexerPosition = { state: LexerState.outside, depth: 0 };

/** The position is that before the chunk's first byte. */
export interface ChunkSummary extends LexerPosition {
  readonly length: number;
  /** The lowest depth in the chunk, including both of its ends. */
  readonly lowestDepth: number;
  /** The number of commas outside strings at that depth. */
  readonly commas: number;
}

/** Returns the offset after a string's closing quote. That is `to + state` if the string is still open at `to`. */
function skipString(bytes: Uint8Array, from: number, to: number): number {
  const { quote, backslash } = Char;
  let at = from;
  while (at < to) {
    const byte = bytes[at];
    if (byte === quote) return at + 1;
    at += byte === backslash ? 2 : 1;
  }
  return at + 1;
}

const skipOpenString = (bytes: Uint8Array, from: number, to: number, state: number): number =>
  state === LexerState.outside ? from : skipString(bytes, state === LexerState.escaped ? from + 1 : from, to);

/** Summarizes consecutive chunks. */
export class Summarizer {
  #state: number;
  #depth: number;

  constructor({ state, depth }: LexerPosition = TEXT_START) {
    this.#state = state;
    this.#depth = depth;
  }

  next(bytes: Uint8Array): ChunkSummary {
    const { quote, comma, openBrace, openBracket, closeBrace, closeBracket } = Char;
    const { length } = bytes;
    let depth = this.#depth;
    let lowestDepth = depth;
    let commas = 0;
    let at = skipOpenString(bytes, 0, length, this.#state);
    while (at < length) {
      const byte = bytes[at];
      at += 1;
      if (byte === quote) at = skipString(bytes, at, length);
      else if (byte === comma) commas += depth === lowestDepth ? 1 : 0;
      else if (byte === openBrace || byte === openBracket) depth += 1;
      else if (byte === closeBrace || byte === closeBracket) {
        depth -= 1;
        if (depth < lowestDepth) commas = 0;
        lowestDepth = Math.min(lowestDepth, depth);
      }
    }
    const summary = { length, state: this.#state, depth: this.#depth, lowestDepth, commas };
    this.#state = at - length;
    this.#depth = depth;
    return summary;
  }
}

/** Returns the offsets of the commas at the depth `wanted` in `[from, to)`. `start` is the position at `from`. */
export function commasIn(bytes: Uint8Array, from: number, to: number, start: LexerPosition, wanted: number): number[] {
  const { quote, comma, openBrace, openBracket, closeBrace, closeBracket } = Char;
  const offsets: number[] = [];
  let { depth } = start;
  for (let at = skipOpenString(bytes, from, to, start.state); at < to; ) {
    const byte = bytes[at];
    at += 1;
    if (byte === quote) at = skipString(bytes, at, to);
    else if (byte === comma && depth === wanted) offsets.push(at - 1);
    else if (byte === openBrace || byte === openBracket) depth += 1;
    else if (byte === closeBrace || byte === closeBracket) depth -= 1;
  }
  return offsets;
}
