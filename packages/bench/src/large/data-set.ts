/** A deterministic data set of JSON documents. Each is joined from prepared items, so that generating it costs little. */

const ITEMS = 1 << 16;
const ITEMS_PER_VALUE = 8;
const WORDS = 2_000;
const LETTERS = "eeeettaaooiinnsshrrdlcumwfgypbvk";
const STATES = ["created", "paid", "packed", "shipped", "delivered", "returned"];
const END = Buffer.from("]}");

/** The finalizer of MurmurHash3. It maps different 32-bit integers to different results. */
export function scramble(number: number): number {
  const first = Math.imul(number ^ (number >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}

const hex = (number: number): string => number.toString(16).padStart(8, "0");

export class DataSet {
  readonly keys: number;
  /** Each begins with a comma. There are so many that a block of a table rarely holds one twice. */
  readonly #items: readonly Buffer[];

  /** The values have about `bytes` in total. */
  constructor(bytes: number) {
    this.#items = createItems();
    const sample = Array.from({ length: 1_000 }, (_, at) => this.value(at));
    this.keys = Math.round((bytes * sample.length) / Buffer.concat(sample).length);
  }

  /** Consecutive numbers give keys in random order. */
  key(at: number): string {
    return `order:${hex(scramble(at))}`;
  }

  value(at: number): Buffer {
    const parts: Buffer[] = [Buffer.from(`{"order":${at},"items":[`)];
    for (let n = 0; n < ITEMS_PER_VALUE; n += 1) {
      const item = this.#items[scramble(at * ITEMS_PER_VALUE + n) % ITEMS] as Buffer;
      parts.push(n === 0 ? item.subarray(1) : item);
    }
    parts.push(END);
    return Buffer.concat(parts);
  }
}

function createItems(): Buffer[] {
  let draws = 0;
  const below = (limit: number): number => scramble((draws += 1)) % limit;
  const letter = (): string => LETTERS.charAt(below(LETTERS.length));
  const words = Array.from({ length: WORDS }, () => Array.from({ length: 3 + below(6) }, letter).join(""));
  // A few words are frequent and most are rare, as in natural language.
  const word = (): string => words[Math.floor(WORDS ** (below(1e6) / 1e6))] as string;
  const text = (length: number): string => Array.from({ length }, word).join(" ");
  return Array.from({ length: ITEMS }, () => {
    const item = {
      id: hex(below(2 ** 32)) + hex(below(2 ** 32)),
      title: text(3),
      description: text(4 + below(12)),
      price: below(50_000) / 100,
      quantity: 1 + below(5),
      status: STATES[below(STATES.length)],
      updatedAt: new Date(1.7e12 + 1_000 * below(3e7)).toISOString(),
      giftWrapped: below(10) === 0,
    };
    return Buffer.from(`,${JSON.stringify(item)}`);
  });
}
