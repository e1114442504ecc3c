import { ByteWriter, EMPTY_BYTES } from "../../base/index.ts";
import { Char } from "../../json/index.ts";
import { checkLimit } from "../errors.ts";
import { PATTERN_TAIL_BYTES_MAX } from "../limits.ts";
import type { TermPattern } from "../model.ts";
import { startsWith } from "../name-table.ts";
import { isMissingTerm } from "../terms.ts";

/** The tokens of a pattern are bytes and these two wildcards. */
export const ANY_TEXT = -1;
const ANY_CHARACTER = -2;

const STAR = 0x2a;
const QUESTION_MARK = 0x3f;

const checkTail = (length: number): void =>
  checkLimit(length, PATTERN_TAIL_BYTES_MAX, "bytes from a pattern's first wildcard on");

/** The pattern for `text*`, `*text` or `*text*`. */
export function affixPattern(text: Uint8Array, isSuffix: boolean, isPrefix: boolean): TermPattern {
  if (!isSuffix) return patternOf(text, [ANY_TEXT]);
  checkTail(1 + text.length + Number(isPrefix));
  return patternOf(EMPTY_BYTES, [ANY_TEXT, ...text, ...(isPrefix ? [ANY_TEXT] : [])]);
}

/** Splits the text of `w'...'` at its first wildcard, and removes its escapes. */
export function parseWildcards(source: Uint8Array): { readonly prefix: Uint8Array; readonly tail: readonly number[] } {
  const prefix = new ByteWriter(source.length + 1);
  const tail: number[] = [];
  for (let at = 0; at < source.length; at += 1) {
    const byte = source[at];
    if (byte === Char.backslash && at + 1 < source.length) at += 1;
    const token = byte === STAR ? ANY_TEXT : byte === QUESTION_MARK ? ANY_CHARACTER : (source[at] as number);
    if (token >= 0 && tail.length === 0) prefix.u8(token);
    else checkTail(tail.push(token));
  }
  return { prefix: prefix.copy(), tail };
}

const isContinuation = (byte: number): boolean => (byte & 0xc0) === 0x80;

/** Selects the terms that consist of the prefix, and of text that matches the tokens. */
export function patternOf(prefix: Uint8Array, tail: readonly number[]): TermPattern {
  const automaton = tail.length === 1 && tail[0] === ANY_TEXT ? undefined : new Automaton(tail);
  return {
    prefix,
    isOpenEnded: tail.at(-1) === ANY_TEXT,
    matches: (bytes, from, to) =>
      to - from >= prefix.length &&
      startsWith(bytes, from, prefix) &&
      !isMissingTerm(bytes, from, to) &&
      (automaton === undefined || automaton.accepts(bytes, from + prefix.length, to)),
  };
}

/**
 * A bit-parallel automaton (Baeza-Yates and Gonnet 1992), which never backtracks. State n means that n tokens other than
 * stars have matched. A star is a loop on its state. ANY_CHARACTER takes a first byte of UTF-8, and loops on the others.
 */
class Automaton {
  readonly #words: number;
  readonly #lastState: number;
  /** For each byte, the states that it enters from their predecessors. */
  readonly #entered: Int32Array;
  /** The states that any byte keeps, and those that a continuation byte keeps. */
  readonly #kept: Int32Array;
  readonly #keptInCharacter: Int32Array;
  readonly #states: Int32Array;

  constructor(tokens: readonly number[]) {
    const words = (tokens.length >> 5) + 1;
    this.#words = words;
    this.#entered = new Int32Array(256 * words);
    this.#kept = new Int32Array(words);
    this.#keptInCharacter = new Int32Array(words);
    this.#states = new Int32Array(words);
    const enteredByAny = new Int32Array(words);
    let state = 0;
    const add = (sets: Int32Array, set: number): void => {
      const word = set * words + (state >> 5);
      sets[word] = (sets[word] as number) | (1 << state);
    };
    for (const token of tokens) {
      if (token === ANY_TEXT) add(this.#kept, 0);
      else state += 1;
      if (token < 0) add(this.#keptInCharacter, 0);
      else add(this.#entered, token);
      if (token === ANY_CHARACTER) add(enteredByAny, 0);
    }
    for (let at = 0; at < this.#entered.length; at += 1)
      if (!isContinuation(Math.floor(at / words)))
        this.#entered[at] = (this.#entered[at] as number) | (enteredByAny[at % words] as number);
    this.#lastState = state;
  }

  accepts(bytes: Uint8Array, from: number, to: number): boolean {
    if (to - from < this.#lastState) return false;
    const words = this.#words;
    const states = this.#states;
    for (let word = 0; word < words; word += 1) states[word] = word === 0 ? 1 : 0;
    for (let at = from; at < to; at += 1) {
      const byte = bytes[at] as number;
      const kept = isContinuation(byte) ? this.#keptInCharacter : this.#kept;
      for (let word = 0, carry = 0; word < words; word += 1) {
        const bits = states[word] as number;
        const entered = ((bits << 1) | carry) & (this.#entered[byte * words + word] as number);
        states[word] = entered | (bits & (kept[word] as number));
        carry = bits >>> 31;
      }
    }
    return ((states[this.#lastState >> 5] as number) & (1 << this.#lastState)) !== 0;
  }
}
