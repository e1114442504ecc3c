import { assert, concatBytes, latin1 } from "../base/index.ts";
import { NIL, NIL_ARRAY, type Reply } from "./types.ts";

/**
 * A reply whose items are RESP already, as the command wrote them from the pages of a value: an object for each would cost more than
 * all the rest. Who wants objects finds them in `items` or `entries`, where they are made each time.
 */
export abstract class Packed {
  abstract readonly type: "array" | "set" | "map" | "pairs";
  /** Keys and values count as two. */
  readonly count: number;
  /** What comes before `bytes`: much, or large values where they lie. */
  readonly before: readonly Uint8Array[];
  readonly bytes: Uint8Array;
  /** Among the items are some that RESP3 writes in another way. */
  readonly isOfResp2: boolean;
  /** What the items would take, as `replyBytes` counts. */
  readonly weight: number;

  constructor(count: number, before: readonly Uint8Array[], bytes: Uint8Array, isOfResp2: boolean, weight: number) {
    this.count = count;
    this.before = before;
    this.bytes = bytes;
    this.isOfResp2 = isOfResp2;
    this.weight = weight;
  }

  protected get unpacked(): Reply[] {
    const bytes = this.before.length === 0 ? this.bytes : concatBytes([...this.before, this.bytes]);
    return new Unpacking(bytes).items(this.count);
  }
}

/** Here and below the constructor names each argument: V8 passes spread ones on by a slow way. */
export class PackedItems extends Packed {
  readonly type: "array" | "set";

  constructor(
    type: "array" | "set",
    count: number,
    before: readonly Uint8Array[],
    bytes: Uint8Array,
    isOfResp2: boolean,
    weight: number,
  ) {
    super(count, before, bytes, isOfResp2, weight);
    this.type = type;
  }

  get items(): readonly Reply[] {
    return this.unpacked;
  }

  /** Who compares replies as JSON must not see how they were packed. */
  toJSON(): Reply {
    return { type: this.type, items: this.items };
  }
}

/** Of `pairs` the values are scores. */
export class PackedEntries extends Packed {
  readonly type: "map" | "pairs";

  constructor(
    type: "map" | "pairs",
    count: number,
    before: readonly Uint8Array[],
    bytes: Uint8Array,
    isOfResp2: boolean,
    weight: number,
  ) {
    super(count, before, bytes, isOfResp2, weight);
    this.type = type;
  }

  /** As of `PackedItems`. */
  toJSON(): Reply {
    return { type: this.type, entries: this.entries };
  }

  get entries(): readonly (readonly [Reply, Reply])[] {
    const { unpacked } = this;
    return Array.from({ length: this.count / 2 }, (_, at) => {
      const value = unpacked[at * 2 + 1] as Reply;
      return [unpacked[at * 2] as Reply, this.type === "pairs" ? scoreIn(value) : value];
    });
  }
}

function scoreIn(text: Reply): Reply {
  assert(text.type === "bulk", "a score is a text in RESP2");
  const shown = latin1(text.bytes);
  const value = shown.endsWith("inf") ? Number(`${shown}inity`.replace("i", "I")) : Number(shown);
  return { type: "double", value };
}

const DOLLAR = 0x24;
const STAR = 0x2a;
const MINUS = 0x2d;
const CR = 0x0d;
const ZERO = 0x30;

/** Reads what the packer wrote: bulks, nulls, and arrays of them. */
class Unpacking {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  items(count: number): Reply[] {
    const items: Reply[] = [];
    for (let left = count; left > 0; left -= 1) items.push(this.#next());
    return items;
  }

  #next(): Reply {
    const type = this.#bytes[this.#at];
    assert(type === DOLLAR || type === STAR, "packed are bulks and arrays");
    this.#at += 1;
    const length = this.#number();
    if (length < 0) return type === STAR ? NIL_ARRAY : NIL;
    if (type === STAR) return { type: "array", items: this.items(length) };
    const from = this.#at;
    this.#at += length + 2;
    return { type: "bulk", bytes: this.#bytes.subarray(from, from + length) };
  }

  /** Up to the end of its line; below 0: a null. */
  #number(): number {
    let number = 0;
    const isNull = this.#bytes[this.#at] === MINUS;
    for (; this.#bytes[this.#at] !== CR; this.#at += 1) number = number * 10 + (this.#bytes[this.#at] as number) - ZERO;
    this.#at += 2;
    return isNull ? -1 : number;
  }
}
