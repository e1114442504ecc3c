/** One position of a pattern: a literal byte, `ANY`, or a character class. */
type Token = number | ReadonlySet<number>;

const ANY = -1;
const STAR = 0x2a;
const QUESTION = 0x3f;
const OPEN = 0x5b;
const CLOSE = 0x5d;
const CARET = 0x5e;
const DASH = 0x2d;
const BACKSLASH = 0x5c;

/**
 * A part of a pattern is searched for with `ShiftAnd` if both the part and the text are longer than these limits.
 * Otherwise the naive search is used. Keys below format level 3 never exceed the second limit.
 */
const NAIVE_PART_TOKENS_MAX = 32;
const NAIVE_TEXT_LENGTH_MAX = 1_024;

/**
 * A Redis glob pattern, as used by KEYS, SCAN MATCH, PSUBSCRIBE and ACL rules. It supports `*`, `?`, `[a-z]`, `[^a]`,
 * and `\` as the escape character.
 *
 * The pattern is split once at its stars. The parts before the first star and after the last star can match at only one
 * position. For each part in between, the leftmost match is as good as any other. Matching therefore never backtracks,
 * and the search costs at most `searchBytes` times the length of the text.
 */
export class Glob {
  /** The number of byte comparisons made by all calls so far. */
  steps = 0;
  /** The total length of the parts between stars, which determines the worst-case cost of a match. */
  readonly searchBytes: number;
  /** The part before the first star. */
  readonly #prefix: readonly Token[];
  /** The part after the last star, or undefined if the pattern has no star. */
  readonly #suffix: readonly Token[] | undefined;
  readonly #parts: readonly (readonly Token[])[];
  readonly #lengthMin: number;
  readonly #matchesEmpty: boolean;
  readonly #usesNaiveSearch: boolean;
  readonly #searches: Map<readonly Token[], ShiftAnd> = new Map();

  /**
   * The pattern and all texts to match must be latin1 strings, with one character per byte. `usesNaiveSearch` turns
   * `ShiftAnd` off. Format level 2 needs that, because it charges the `steps` of the naive search to the work limit.
   */
  constructor(pattern: string, usesNaiveSearch = false) {
    this.#usesNaiveSearch = usesNaiveSearch;
    const parts = partsOf(pattern);
    this.#lengthMin = parts.reduce((sum, part) => sum + part.length, 0);
    this.#prefix = parts.shift() as Token[];
    this.#suffix = parts.pop();
    this.#parts = parts.filter((part) => part.length > 0);
    this.searchBytes = this.#parts.reduce((sum, part) => sum + part.length, 0);
    // This follows Redis, where even `**` does not match the empty string.
    this.#matchesEmpty = pattern === "" || pattern === "*";
  }

  /** The text with which every match begins. */
  get literalPrefix(): string {
    let text = "";
    for (const token of this.#prefix) {
      if (typeof token !== "number" || token === ANY) break;
      text += String.fromCharCode(token);
    }
    return text;
  }

  /** Whether the pattern is known to match every text that starts with the prefix. */
  coversPrefix(prefix: string): boolean {
    return this.#suffix?.length === 0 && this.matches(prefix);
  }

  /** An upper bound on the `steps` that `matches` takes for a text of this length. */
  stepsMax(length: number): number {
    if (length < this.#lengthMin) return 0;
    let stepsPerByte = 0;
    for (const part of this.#parts)
      stepsPerByte = Math.max(
        stepsPerByte,
        this.#usesShiftAnd(part, length) ? Math.ceil(part.length / 32) : part.length,
      );
    return this.#lengthMin + stepsPerByte * length;
  }

  #usesShiftAnd(part: readonly Token[], textLength: number): boolean {
    return part.length > NAIVE_PART_TOKENS_MAX && textLength > NAIVE_TEXT_LENGTH_MAX && !this.#usesNaiveSearch;
  }

  matches(text: string): boolean {
    const { length } = text;
    if (length === 0) return this.#matchesEmpty;
    if (length < this.#lengthMin) return false;
    const suffix = this.#suffix;
    if (suffix === undefined) return length === this.#lengthMin && this.#matchesAt(this.#prefix, text, 0);
    if (!this.#matchesAt(this.#prefix, text, 0)) return false;
    const end = length - suffix.length;
    if (!this.#matchesAt(suffix, text, end)) return false;
    let at = this.#prefix.length;
    for (const part of this.#parts) {
      const last = end - part.length;
      if (this.#usesShiftAnd(part, length)) at = this.#search(part, text, at, end);
      else while (at <= last && !this.#matchesAt(part, text, at)) at += 1;
      if (at > last) return false;
      at += part.length;
    }
    return true;
  }

  #search(part: readonly Token[], text: string, from: number, end: number): number {
    const search = this.#searches.get(part) ?? new ShiftAnd(part);
    this.#searches.set(part, search);
    const at = search.indexIn(text, from, end);
    this.steps += (Math.min(end, at + part.length) - from) * search.words;
    return at;
  }

  #matchesAt(part: readonly Token[], text: string, from: number): boolean {
    for (let i = 0; i < part.length; i += 1) {
      this.steps += 1;
      const token = part[i] as Token;
      const byte = text.charCodeAt(from + i);
      if (token !== byte && token !== ANY && (typeof token === "number" || !token.has(byte))) return false;
    }
    return true;
  }
}

/**
 * Bit-parallel search (Baeza-Yates and Gonnet 1992), which compares 32 positions of a part in one step. A direct search
 * for a long part in one long key could take a third of a second.
 */
class ShiftAnd {
  readonly words: number;
  readonly #length: number;
  /** For each byte, the positions of the part that accept it. */
  readonly #masks: Int32Array;

  constructor(part: readonly Token[]) {
    const words = Math.ceil(part.length / 32);
    const masks = new Int32Array(256 * words);
    const accept = (byte: number, at: number): void => {
      const word = byte * words + (at >> 5);
      masks[word] = (masks[word] as number) | (1 << at);
    };
    for (const [at, token] of part.entries()) {
      if (token === ANY) for (let byte = 0; byte <= 0xff; byte += 1) accept(byte, at);
      else if (typeof token === "number") accept(token, at);
      else for (const byte of token) accept(byte, at);
    }
    this.words = words;
    this.#length = part.length;
    this.#masks = masks;
  }

  /** Returns the start of the first match in `text[from, end)`, or `end` if there is none. */
  indexIn(text: string, from: number, end: number): number {
    const { words } = this;
    // Bit n is set if the first n + 1 positions of the part match the text that ends at the current byte.
    const state = new Int32Array(words);
    const lastBit = 1 << (this.#length - 1);
    for (let at = from; at < end; at += 1) {
      const mask = text.charCodeAt(at) * words;
      for (let word = 0, carry = 1; word < words; word += 1) {
        const bits = state[word] as number;
        state[word] = ((bits << 1) | carry) & (this.#masks[mask + word] as number);
        carry = bits >>> 31;
      }
      if (((state[words - 1] as number) & lastBit) !== 0) return at + 1 - this.#length;
    }
    return end;
  }
}

/** Splits a pattern at its stars. The result has one more part than the pattern has stars. */
function partsOf(pattern: string): Token[][] {
  let part: Token[] = [];
  const parts = [part];
  for (let at = 0; at < pattern.length; at += 1) {
    const byte = pattern.charCodeAt(at);
    if (byte === STAR) {
      part = [];
      parts.push(part);
    } else if (byte === QUESTION) {
      part.push(ANY);
    } else if (byte === OPEN) {
      const { token, end } = classAt(pattern, at + 1);
      part.push(token);
      at = end;
    } else if (byte === BACKSLASH && at + 1 < pattern.length) {
      at += 1;
      part.push(pattern.charCodeAt(at));
    } else {
      part.push(byte);
    }
  }
  return parts;
}

/**
 * Parses a character class. `from` is the position after the `[`. An unclosed class extends to the end of the pattern.
 */
function classAt(pattern: string, from: number): { token: Token; end: number } {
  const listed = new Set<number>();
  const negated = pattern.charCodeAt(from) === CARET;
  let at = negated ? from + 1 : from;
  for (; at < pattern.length; at += 1) {
    const byte = pattern.charCodeAt(at);
    if (byte === BACKSLASH && at + 1 < pattern.length) {
      at += 1;
      listed.add(pattern.charCodeAt(at));
    } else if (byte === CLOSE) {
      break;
    } else if (pattern.charCodeAt(at + 1) === DASH && at + 2 < pattern.length) {
      const other = pattern.charCodeAt(at + 2);
      for (let each = Math.min(byte, other); each <= Math.max(byte, other); each += 1) listed.add(each);
      at += 2;
    } else {
      listed.add(byte);
    }
  }
  if (!negated) return { token: listed, end: at };
  const others = new Set<number>();
  for (let byte = 0; byte <= 0xff; byte += 1) if (!listed.has(byte)) others.add(byte);
  return { token: others, end: at };
}
