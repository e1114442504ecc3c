import { latin1 } from "../../base/index.ts";
import { SCAN_WORK } from "../limits.ts";
import type { Match } from "../path/select.ts";
import { Char } from "../syntax.ts";
import { type ChunkList, lastAtMost, SUMMARY_WORK } from "./chunk-list.ts";
import { commasIn, LexerState } from "./summary.ts";

/** The work of creating an index, of recording a comma, of visiting a member, of a byte of its key, and of mapping it. */
const INDEX_WORK = 256;
const COMMA_WORK = 16;
const MEMBER_WORK = 96;
const KEY_BYTE_WORK = 16;
const MAPPED_KEY_WORK = 256;
/** Longer lists of offsets are kept outside the JavaScript heap. */
const HEAP_OFFSETS_MAX = 256;
/** A longer key is found by comparing it with each member. */
const MAPPED_KEY_BYTES_MAX = 256;
/** Mapping a key costs as much as several comparisons, so the first lookups in an object do without. */
const LOOKUPS_WITHOUT_MAP = 2;

/**
 * Finds the children of one array or object by the commas between them. It scans the container's first and last chunk.
 * The summaries count the commas of the others, each of which is scanned only when one of its commas is needed.
 */
export class ChildIndex {
  readonly count: number;
  readonly #list: ChunkList;
  readonly #container: Match;
  readonly #firstChunk: number;
  /** For each of the container's chunks, the number of commas before it, and the offsets of its own once known. */
  readonly #commasBefore: number[] = [];
  readonly #offsets: (ArrayLike<number> | undefined)[] = [];
  /** The positions of the first `#mapped` members, by key. */
  #positions: Map<string, number> | undefined;
  #mapped = 0;
  #lookups = 0;

  constructor(list: ChunkList, container: Match) {
    const first = list.indexAt(container.start);
    const last = list.indexAt(container.end - 1);
    this.#list = list;
    this.#container = container;
    this.#firstChunk = first;
    list.source.charge(INDEX_WORK + SUMMARY_WORK * (last - first));
    if (first < last) list.source.load([list.chunk(first), list.chunk(last)]);
    let commas = 0;
    for (let index = first; index <= last; index += 1) {
      const { summary } = list.chunk(index);
      const offsets = index === first || index === last ? this.#scan(index) : undefined;
      this.#commasBefore.push(commas);
      this.#offsets.push(offsets);
      commas += offsets?.length ?? (summary.lowestDepth === container.depth + 1 ? summary.commas : 0);
    }
    this.count = container.end - container.start === "[]".length ? 0 : commas + 1;
  }

  /** Returns a child that exists. In an object, `labelBytes` is the length of its key and colon. */
  child(position: number, labelBytes = 0): Match {
    const memberStart = this.#startOf(position);
    const end = this.#startOf(position + 1) - 1;
    return { start: memberStart + labelBytes, end, memberStart, depth: this.#container.depth + 1 };
  }

  /** `key` is a canonical string with its quotes. */
  member(key: Uint8Array): Match | undefined {
    this.#lookups += 1;
    const usesMap = this.#lookups > LOOKUPS_WITHOUT_MAP && key.length <= MAPPED_KEY_BYTES_MAX;
    const position = usesMap ? (this.#lookUp(key) ?? this.#search(key, this.#mapped)) : this.#search(key, 0);
    return position === undefined ? undefined : this.child(position, key.length + 1);
  }

  /** Maps further members until it has found the key. */
  #lookUp(key: Uint8Array): number | undefined {
    this.#list.source.charge(SCAN_WORK * key.length);
    const positions = (this.#positions ??= new Map<string, number>());
    const wanted = latin1(key);
    const { budget } = this.#list.source;
    for (; !positions.has(wanted) && this.#mapped < this.count && budget.keysLeft > 0; this.#mapped += 1) {
      const found = this.#keyAt(this.#startOf(this.#mapped));
      this.#list.source.charge(MAPPED_KEY_WORK + KEY_BYTE_WORK * (found?.length ?? MAPPED_KEY_BYTES_MAX));
      budget.keysLeft -= 1;
      if (found !== undefined) positions.set(found, this.#mapped);
    }
    return positions.get(wanted);
  }

  /** Returns undefined for a key that is too long to be mapped. */
  #keyAt(start: number): string | undefined {
    for (let at = start + 1; at < start + MAPPED_KEY_BYTES_MAX; at += 1) {
      const byte = this.#list.byteAt(at);
      if (byte === Char.quote) return latin1(this.#list.view({ start, end: at + 1 }));
      if (byte === Char.backslash) at += 1;
    }
    return undefined;
  }

  /** No string is a prefix of another, so a member that starts with the key has that key. */
  #search(key: Uint8Array, from: number): number | undefined {
    const list = this.#list;
    for (let position = from; position < this.count; position += 1) {
      const start = this.#startOf(position);
      const index = list.indexAt(start);
      const bytes = list.bytesOf(index);
      const at = start - list.startOf(index);
      let same = 1;
      while (
        same < key.length &&
        key[same] === (at + same < bytes.length ? bytes[at + same] : list.byteAt(start + same))
      )
        same += 1;
      list.source.charge(MEMBER_WORK + SCAN_WORK * same);
      if (same === key.length) return position;
    }
    return undefined;
  }

  /** The position after the last child gives the container's end. */
  #startOf(position: number): number {
    if (position === 0) return this.#container.start + 1;
    if (position === this.count) return this.#container.end;
    const at = lastAtMost(this.#commasBefore, position - 1);
    const offsets = (this.#offsets[at] ??= this.#scan(this.#firstChunk + at));
    const offset = offsets[position - 1 - (this.#commasBefore[at] as number)] as number;
    return this.#list.startOf(this.#firstChunk + at) + offset + 1;
  }

  #scan(index: number): ArrayLike<number> {
    const list = this.#list;
    const { start, end, depth } = this.#container;
    const { summary } = list.chunk(index);
    const from = Math.max(0, start - list.startOf(index));
    const to = Math.min(summary.length, end - list.startOf(index));
    const position = from === 0 ? summary : { state: LexerState.outside, depth };
    const offsets = commasIn(list.bytesOf(index), from, to, position, depth + 1);
    list.source.charge(SCAN_WORK * (to - from) + COMMA_WORK * offsets.length);
    return offsets.length > HEAP_OFFSETS_MAX ? new Int32Array(offsets) : offsets;
  }
}
