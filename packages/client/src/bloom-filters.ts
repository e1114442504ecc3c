import { type Key, textOf } from "./arguments.ts";
import { errorFromReply, PartialFailure } from "./call-errors.ts";
import type { ClientError } from "./errors.ts";
import { OptionNames } from "./options.ts";
import { RespError, type RespValue } from "./protocol/index.ts";
import { CALL_OPTIONS, type CallOptions, type Requests } from "./requests.ts";

/** An item of a Bloom filter. A string is encoded as UTF-8. */
export type BloomItem = string | Uint8Array;

/** Options of `BloomFilters.reserve`. */
export interface BloomReserveOptions extends CallOptions {
  /** The number of items that the filter holds before it grows. */
  readonly capacity: number;
  /** The probability of a false positive, between 0 and 1. */
  readonly errorRate: number;
  /** How many times larger each sub-filter is than the previous one (default 2). With null, the filter does not grow. */
  readonly expansion?: number | null | undefined;
}

const RESERVE_OPTIONS = new OptionNames<BloomReserveOptions>("BloomReserveOptions", {
  capacity: true,
  errorRate: true,
  expansion: true,
  timeoutMs: true,
  signal: true,
});

/** The result of `BloomFilters.info`. */
export interface BloomInfo {
  /** The total capacity of all sub-filters. */
  readonly capacity: number;
  readonly sizeBytes: number;
  readonly subFilters: number;
  readonly items: number;
  /** Null if the filter does not grow. */
  readonly expansion: number | null;
}

const isOne = (reply: RespValue): boolean => reply === 1;

/**
 * The calls for Bloom filters: `client.bloom`. They have the guarantees and errors of the client's other calls. In
 * particular, an `add` that the client has to retry still reports that its item was new.
 *
 * @example
 * ```ts
 * await client.bloom.reserve("seen", { capacity: 1_000_000, errorRate: 0.001 });
 * await client.bloom.add("seen", "order:42"); // true
 * await client.bloom.mayContain("seen", "order:43"); // false
 * ```
 */
export class BloomFilters {
  readonly #requests: Requests;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  /**
   * Creates an empty filter (BF.RESERVE).
   *
   * @throws `Refused` if the key exists.
   */
  reserve(key: Key, options: BloomReserveOptions): Promise<void> {
    const { errorRate, capacity, expansion } = options;
    const args = ["BF.RESERVE", key, String(errorRate), String(capacity)];
    if (expansion === null) args.push("NONSCALING");
    else if (expansion !== undefined) args.push("EXPANSION", String(expansion));
    return this.#requests.run({ key, args, writes: true }, () => {}, options, RESERVE_OPTIONS);
  }

  /**
   * Adds an item, and returns true if it is certainly new (BF.ADD). A missing key becomes a filter with a capacity of
   * 100 and an error rate of 0.01.
   *
   * @throws `Refused` if the filter is full and cannot grow.
   */
  add(key: Key, item: BloomItem, options?: CallOptions): Promise<boolean> {
    return this.#requests.run({ key, args: ["BF.ADD", key, item], writes: true }, isOne, options);
  }

  /**
   * Like `add` for several items, in one command (BF.MADD).
   *
   * @throws `PartialFailure` if the filter becomes full. The error holds the results of the items that were added.
   */
  async addMany(key: Key, items: readonly BloomItem[], options?: CallOptions): Promise<boolean[]> {
    CALL_OPTIONS.check(options);
    if (items.length === 0) return [];
    const args = ["BF.MADD", key, ...items];
    return this.#requests.run({ key, args, writes: true }, (reply) => resultsOf(reply, args.length - 2), options);
  }

  /** Returns false if the item was certainly never added, or if the key does not exist (BF.EXISTS). */
  mayContain(key: Key, item: BloomItem, options?: CallOptions): Promise<boolean> {
    return this.#requests.run({ key, args: ["BF.EXISTS", key, item], writes: false }, isOne, options);
  }

  /** Like `mayContain` for several items, in one command (BF.MEXISTS). */
  async mayContainMany(key: Key, items: readonly BloomItem[], options?: CallOptions): Promise<boolean[]> {
    CALL_OPTIONS.check(options);
    if (items.length === 0) return [];
    const args = ["BF.MEXISTS", key, ...items];
    return this.#requests.run({ key, args, writes: false }, (reply) => resultsOf(reply, args.length - 2), options);
  }

  /** Returns the number of items that were added as new, or 0 if the key does not exist (BF.CARD). */
  count(key: Key, options?: CallOptions): Promise<number> {
    return this.#requests.run({ key, args: ["BF.CARD", key], writes: false }, Number, options);
  }

  /**
   * Describes a filter (BF.INFO).
   *
   * @throws `Refused` if the key does not exist.
   */
  info(key: Key, options?: CallOptions): Promise<BloomInfo> {
    return this.#requests.run({ key, args: ["BF.INFO", key], writes: false }, infoOf, options);
  }
}

function resultsOf(reply: RespValue, count: number): boolean[] {
  const replies = reply as readonly RespValue[];
  const results: boolean[] = new Array(count);
  const errors = new Map<number, ClientError>();
  for (let at = 0; at < count; at += 1) {
    // The reply can end early with an error, which then also applies to the remaining items.
    const one = replies[Math.min(at, replies.length - 1)] as RespValue;
    if (one instanceof RespError) errors.set(at, errors.get(replies.length - 1) ?? errorFromReply(one));
    else results[at] = isOne(one);
  }
  if (errors.size > 0) throw new PartialFailure(errors, results, "items");
  return results;
}

function infoOf(reply: RespValue): BloomInfo {
  const fields = reply as readonly RespValue[];
  const field = (name: string): RespValue | undefined => fields[fields.findIndex((one) => textOf(one) === name) + 1];
  return {
    capacity: Number(field("Capacity")),
    sizeBytes: Number(field("Size")),
    subFilters: Number(field("Number of filters")),
    items: Number(field("Number of items inserted")),
    expansion: field("Expansion rate") as number | null,
  };
}
