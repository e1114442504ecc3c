/** The replies of FT.SEARCH, in the forms of Redis Stack. */

import { concatBytes, LEVEL_NEWEST, latin1Bytes } from "../../base/index.ts";
import {
  array,
  bulk,
  bulkText,
  doubleText,
  integer,
  NIL,
  PackedItems,
  type Reply,
} from "../../execution/commands/index.ts";
import { ReplyWriter } from "../../execution/resp/index.ts";
import type { Hit, SearchOptions, SortValue } from "../../search/index.ts";

/** Builds one reply. */
export interface ReplyBuilder {
  /** `content` is the array of the document's fields and values. It is undefined with NOCONTENT. */
  add(hit: Hit, content: Reply | undefined): void;
  /**
   * Long work on the hits that have been added, which yields its cost like a `Task`. It runs after each step of the
   * merge, and may return an error that ends the search.
   */
  process?(hasAllHits: boolean): Generator<number, Reply | undefined, void>;
  finish(): Reply;
}

/** An array with more items than this is encoded while it grows. */
const UNENCODED_ITEMS_MAX = 1_024;
const UNENCODED_BYTES_MAX: number = 1024 * 1024;

/**
 * The items of an array. As objects, a million results would block the event loop each time that the connection
 * measures them. The encoded form suits only this client, so the reply must go nowhere else.
 */
export class Items {
  readonly #resp: 2 | 3;
  readonly #unencoded: Reply[] = [];
  readonly #chunks: Uint8Array[] = [];
  #encodedCount = 0;
  #unencodedBytes = 0;

  constructor(resp: 2 | 3) {
    this.#resp = resp;
  }

  /** With `bytes`, the item's size, large items are encoded sooner. */
  push(item: Reply, bytes = 0): void {
    if (this.#unencoded.length === UNENCODED_ITEMS_MAX || this.#unencodedBytes > UNENCODED_BYTES_MAX) this.#encode();
    this.#unencodedBytes += bytes;
    this.#unencoded.push(item);
  }

  /** Puts an item before all others. */
  unshift(item: Reply): void {
    if (this.#encodedCount === 0) return void this.#unencoded.unshift(item);
    this.#encode();
    const later = this.#chunks.splice(0);
    this.#unencoded.push(item);
    this.#encode();
    for (const chunk of later) this.#chunks.push(chunk);
  }

  #encode(): void {
    const out = new ReplyWriter();
    out.resp = this.#resp;
    this.#unencodedBytes = 0;
    this.#encodedCount += this.#unencoded.length;
    for (const item of this.#unencoded.splice(0)) out.reply(item);
    out.sendTo((chunk) => {
      this.#chunks.push(chunk);
      return false;
    });
  }

  finish(type: "array" | "set" = "array"): Reply {
    if (this.#encodedCount === 0) return { type, items: this.#unencoded };
    this.#encode();
    const chunks = this.#chunks;
    const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
    return new PackedItems(type, this.#encodedCount, chunks.slice(0, -1), chunks.at(-1) as Uint8Array, false, bytes);
  }
}

type Entry = readonly [Reply, Reply];

const simple = (text: string): Reply => ({ type: "simple", text });
const [ID, SORT_KEY, FIELDS] = [simple("id"), simple("sortkey"), simple("extra_attributes")] as [Reply, Reply, Reply];
const NO_VALUES: Entry = [simple("values"), array([])];
const TEXT_MARK = latin1Bytes("$");

type Options = Pick<SearchOptions, "withScores" | "withSortKeys" | "sortBy">;

const SCORE = simple("score");
const scoreOf = ({ values }: Hit): Reply => ({ type: "double", value: values?.[0] as number });

function sortKeyOf(value: SortValue, { sortBy }: Options): Reply {
  if (value === undefined || sortBy === undefined) return NIL;
  return typeof value === "number"
    ? bulkText(`#${doubleText(value, LEVEL_NEWEST)}`)
    : bulk(concatBytes([TEXT_MARK, value]));
}

export function resp2Builder(total: number, options: Options): ReplyBuilder {
  const items = new Items(2);
  items.push(integer(total));
  return {
    add(hit, content) {
      items.push(bulk(hit.key));
      if (options.withScores) items.push(scoreOf(hit));
      if (options.withSortKeys) items.push(sortKeyOf(hit.sortValue, options));
      if (content !== undefined) items.push(content);
    },
    finish: () => items.finish(),
  };
}

function asMap(content: Reply): Reply {
  const items = content.type === "array" ? content.items : [];
  const entries: Entry[] = [];
  for (let at = 0; at < items.length; at += 2) entries.push([items[at] as Reply, items[at + 1] as Reply]);
  return { type: "map", entries };
}

export const resp3Row = (content: Reply): Reply => ({ type: "map", entries: [[FIELDS, asMap(content)], NO_VALUES] });

export const resp3Envelope = (results: Reply, total: number): Reply => ({
  type: "map",
  entries: [
    [simple("attributes"), array([])],
    [simple("format"), simple("STRING")],
    [simple("results"), results],
    [simple("total_results"), integer(total)],
    [simple("warning"), array([])],
  ],
});

export function resp3Builder(total: number, options: Options): ReplyBuilder {
  const results = new Items(3);
  return {
    add(hit, content) {
      const entries: Entry[] = [[ID, bulk(hit.key)]];
      if (options.withScores) entries.push([SCORE, scoreOf(hit)]);
      if (options.withSortKeys) entries.push([SORT_KEY, sortKeyOf(hit.sortValue, options)]);
      if (content !== undefined) entries.push([FIELDS, asMap(content)]);
      entries.push(NO_VALUES);
      results.push({ type: "map", entries });
    },
    finish: () => resp3Envelope(results.finish(), total),
  };
}
