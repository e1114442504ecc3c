import { type GroupId, mark } from "../../base/index.ts";
import { newRow } from "../../storage/store/index.ts";
import { type Fetch, type FetchedKey, type FetchReply, hasPayload, type KeyQuery } from "../state-machine/index.ts";
import type { Batch, BatchDependencies } from "./batch.ts";
import { BatchScripts, type ScriptSearch } from "./batch-scripts.ts";
import { prefetchPages } from "./page-prefetch.ts";
import type { CachedKey } from "./row-cache.ts";

/** The keys of one fetch, and the pages of one key in it. They bound the time for which a fetch occupies a shard. */
const FETCH_KEYS_MAX = 4_096;
const FETCH_PAGES_MAX = 1_024;

/** One fetch from one shard. */
export interface ShardFetch {
  readonly group: GroupId;
  readonly message: Fetch;
  readonly entries: readonly CachedKey[];
  readonly searches: readonly ScriptSearch[];
}

/** Decides what a batch must fetch after each pass, and puts the replies into the cache. */
export class BatchFetches {
  readonly #deps: BatchDependencies;
  readonly #batch: Batch;
  /** A number that no earlier attempt had, so that no row counts as confirmed at first. */
  readonly #attempt: number;
  /** The keys of this round that may still need something. */
  #open: Map<GroupId, CachedKey[]> = new Map();

  constructor(deps: BatchDependencies, batch: Batch, attempt: number) {
    this.#deps = deps;
    this.#batch = batch;
    this.#attempt = attempt;
  }

  /** Call this after each pass. Rounds are counted from 1. */
  beginRound(round: number): void {
    this.#open = new Map(this.#deps.shards.all.map((group) => [group, []]));
    this.#batch.reportWork();
    const { cache, cacheBytesMax } = this.#deps;
    const wanted = this.#batch.rows.used.filter((entry) => this.#isWanted(entry));
    prefetchPages(wanted, round, cacheBytesMax - cache.bytes);
    for (const entry of wanted) this.#open.get(entry.group)?.push(entry);
  }

  #isWanted({ confirmedIn, needsValue, hasValue, wantedPages }: CachedKey): boolean {
    return confirmedIn !== this.#attempt || (needsValue && !hasValue) || (wantedPages?.size ?? 0) > 0;
  }

  /** The next fetches of the round, at most one for each shard. The round is over when there are none. */
  next(): ShardFetch[] {
    const fetches: ShardFetch[] = [];
    for (const [group, open] of this.#open) {
      const entries = open.splice(-FETCH_KEYS_MAX);
      const searches = this.#deps.shards.isDown(group) ? [] : this.#batch.scripts.searchesAt(group);
      if (entries.length === 0 && searches.length === 0) continue;
      const message = { keys: entries.map(queryOf), scripts: searches.map((search) => BatchScripts.queryOf(search)) };
      fetches.push({ group, message, entries, searches });
    }
    return fetches;
  }

  /** Returns false if a row has changed that the shard had confirmed earlier in this attempt. */
  take({ group, entries, searches }: ShardFetch, reply: FetchReply): boolean {
    const batch = this.#batch;
    for (const [at, search] of searches.entries()) {
      if (!batch.scripts.takeAnswer(search, group, reply.scripts[at] ?? null)) batch.invalidateFrom(search.firstUser);
    }
    let isStable = true;
    for (const [at, entry] of entries.entries()) {
      const fetched = reply.keys[at];
      if (fetched !== undefined && !this.#takeKey(entry, fetched)) isStable = false;
      if (this.#isWanted(entry)) this.#open.get(group)?.push(entry);
    }
    return isStable;
  }

  /** The reply's bytes are copied, because a view would keep the whole reply in memory. */
  #takeKey(entry: CachedKey, { row, pages }: FetchedKey): boolean {
    const { cache } = this.#deps;
    const wasConfirmed = entry.confirmedIn === this.#attempt;
    const isChanged = row !== undefined && (row?.version ?? 0) !== entry.version;
    if (isChanged && entry.isGuess) this.#batch.noteWrongGuess(entry.firstUser);
    entry.confirmedIn = this.#attempt;
    entry.isGuess = false;
    if (row !== undefined) {
      const copy = row && hasPayload(row) ? newRow(row.kind, row.expiresAtMs, row.version, row.payload.slice()) : row;
      cache.setRow(entry, copy);
    }
    if (isChanged) {
      mark("coordinator: cached row was wrong");
      entry.wantedPages = undefined;
      this.#batch.invalidateFrom(entry.firstUser);
    }
    for (const [number, bytes] of pages) {
      cache.addPage(entry, number, bytes?.slice() ?? null);
      entry.wantedPages?.delete(number);
    }
    return !(isChanged && wasConfirmed);
  }
}

function queryOf(entry: CachedKey): KeyQuery {
  const { slot, key, version, needsValue, hasValue, wantedPages } = entry;
  const pages: number[] = [];
  for (const page of wantedPages ?? []) {
    if (pages.push(page) >= FETCH_PAGES_MAX) break;
  }
  return { slot, key, version, needsValue, hasValue, pages };
}
