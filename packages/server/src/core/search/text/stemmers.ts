import { hashOf } from "../name-table.ts";
import type { Language } from "./languages.ts";

/** The exports of the module built from `packages/stemmers`. Each language that it knows has a function too. */
interface Exports {
  readonly memory: WebAssembly.Memory;
  readonly buffer: WebAssembly.Global;
}

type Stem = (length: number) => number;

/** As in Redis, shorter words have no stem. */
const WORD_BYTES_MIN = 4;
const WORD_BYTES_MAX = 128;
const BUFFER_BYTES = 256;

/** The offsets in an entry of the cache. The stem follows the word. */
const Entry = { language: 0, wordLength: 1, stemLength: 2, word: 3, bytes: 64 } as const;
const ENTRIES = 16_384;

interface Loaded {
  readonly exports: Readonly<Record<string, unknown>>;
  readonly buffer: Uint8Array;
  /** A word's hash selects its entry, and it replaces the word that was there. */
  readonly cache: Uint8Array;
}

/** Snowball's stemmers, which a node's indexes share. The module is loaded for the first word that needs it. */
export class Stemmers {
  /** The last stem is at [from, to). */
  bytes: Uint8Array = new Uint8Array(0);
  from = 0;
  to = 0;
  readonly #readModule: (file: string) => Uint8Array;
  #loaded: Loaded | undefined;

  constructor(readModule: (file: string) => Uint8Array) {
    this.#readModule = readModule;
  }

  /** Finds the stem of the folded UTF-8 at the start of `word`. Returns false if the word is its own stem. */
  find(language: Language, word: Uint8Array, length: number): boolean {
    if (length < WORD_BYTES_MIN || length > WORD_BYTES_MAX || !language.hasStemmer) return false;
    const loaded = (this.#loaded ??= this.#load());
    const { cache } = loaded;
    const entry = ((hashOf(word, 0, length) + language.number) & (ENTRIES - 1)) * Entry.bytes;
    const isCached =
      cache[entry + Entry.wordLength] === length &&
      cache[entry + Entry.language] === language.number &&
      isAt(cache, entry + Entry.word, word, length);
    if (!isCached) return this.#compute(loaded, entry, language, word, length);
    this.bytes = cache;
    this.from = entry + Entry.word + length;
    this.to = this.from + (cache[entry + Entry.stemLength] as number);
    return this.to > this.from;
  }

  #compute({ exports, buffer, cache }: Loaded, entry: number, language: Language, word: Uint8Array, length: number) {
    copy(word, length, buffer, 0);
    const found = (exports[language.name] as Stem)(length);
    const stemLength = found === length && isAt(buffer, 0, word, length) ? 0 : found;
    if (Entry.word + length + stemLength <= Entry.bytes) {
      cache[entry + Entry.language] = language.number;
      cache[entry + Entry.wordLength] = length;
      cache[entry + Entry.stemLength] = stemLength;
      copy(word, length, cache, entry + Entry.word);
      copy(buffer, stemLength, cache, entry + Entry.word + length);
    }
    this.bytes = buffer;
    this.from = 0;
    this.to = stemLength;
    return stemLength > 0;
  }

  #load(): Loaded {
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(this.#readModule("stemmers.wasm")), {});
    const { memory, buffer } = exports as unknown as Exports;
    return {
      exports,
      buffer: new Uint8Array(memory.buffer, buffer.value as number, BUFFER_BYTES),
      cache: new Uint8Array(ENTRIES * Entry.bytes),
    };
  }
}

function isAt(bytes: Uint8Array, from: number, word: Uint8Array, length: number): boolean {
  for (let at = 0; at < length; at += 1) if (bytes[from + at] !== word[at]) return false;
  return true;
}

function copy(source: Uint8Array, length: number, target: Uint8Array, to: number): void {
  for (let at = 0; at < length; at += 1) target[to + at] = source[at] as number;
}
