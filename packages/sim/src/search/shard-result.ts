/** Compares a shard's result with that of the naive matcher. */

import { latin1, type SlotRange } from "sherd/core/base";
import type { ResultReader, SearchRequest } from "sherd/core/execution/state-machine";
import { seenOf } from "../workload/requester.ts";
import type { Fields } from "./condition.ts";
import { covers, type Definition, fieldsOf, isValid } from "./indexes.ts";
import {
  contentOf,
  isOrderedByDistance,
  isOrderedByScore,
  type Match,
  type Measures,
  matches,
  measured,
  resultsOfShard,
} from "./matches.ts";
import type { Search } from "./queries.ts";
import { differenceOf, type Part } from "./replies.ts";
import type { StoredKey } from "./shard-rows.ts";
import { contentIn, linesOfSummary } from "./summaries.ts";
import type { Value } from "./values.ts";

/** The keys of a shard's own slots, and the index that covers them. */
export interface ShardState {
  readonly owned: readonly SlotRange[];
  readonly definition: Definition;
  readonly stored: readonly StoredKey[];
  /** What the statistics of words count, unless that is uncertain. */
  readonly counted: readonly Fields[] | undefined;
}

interface ReportedHit extends Measures {
  readonly key: string;
  readonly version: number;
  readonly content: string;
}

/** Returns undefined if a search at this time may replace some hashes, because a field is invalid or has expired. */
export function countedAmong(
  stored: readonly StoredKey[],
  definition: Definition,
  nowMs: number,
): Fields[] | undefined {
  const values = stored.flatMap(({ key, value }) => (covers(definition, key, value) ? value : []));
  const isCertain = values.every((value) =>
    Object.values(value.fieldExpiries).every((timeMs) => timeMs > nowMs && isValid(definition, value)),
  );
  return isCertain ? values.filter((value) => isValid(definition, value)).map(fieldsOf) : undefined;
}

function liveValueOf({ expiresAtMs, value }: StoredKey, nowMs: number): Value | undefined {
  const isLive = (timeMs = 0): boolean => timeMs === 0 || timeMs > nowMs;
  if (!isLive(expiresAtMs)) return undefined;
  if (Object.values(value.fieldExpiries).every(isLive)) return value;
  const members = Object.entries(value.members).filter(([name]) => isLive(value.fieldExpiries[name]));
  return members.length === 0 ? undefined : { type: value.type, members: Object.fromEntries(members) };
}

/** The merge sorts the nearest documents again, so a shard must send all of them with their fields. */
const sendsAllNearest = ({ nearest, sortBy, isDescending }: Search): boolean =>
  nearest !== undefined && sortBy !== undefined && (sortBy !== "d" || isDescending === true);

const showSlots = (ranges: readonly SlotRange[]): string => ranges.map(({ from, to }) => `${from}-${to}`).join();

const showHit = ({ key, version, score, distance, content }: ReportedHit): string =>
  `${key} version ${version} score ${score ?? "-"} distance ${distance ?? "-"} ${content}`;

export class ShardResult {
  readonly #search: Search;
  readonly #request: SearchRequest;
  readonly #hits: ReadonlyMap<string, ReportedHit>;
  readonly #lines: readonly string[];

  constructor(search: Search, request: SearchRequest, result: ResultReader) {
    this.#search = search;
    this.#request = request;
    const hits: ReportedHit[] = [];
    for (let hit = result.nextHit(); hit !== undefined; hit = result.nextHit()) {
      const content = result.contents[hits.length - (sendsAllNearest(search) ? 0 : request.contentFrom)];
      const returnedScore = search.withScores === true ? (hit.values?.[0] as number) : undefined;
      hits.push({
        key: latin1(hit.key),
        version: hit.version,
        score: isOrderedByScore(search) ? 0 - (hit.sortValue as number) : returnedScore,
        distance: isOrderedByDistance(search) ? (hit.sortValue as number) : undefined,
        content: contentIn(content && seenOf(content)),
      });
    }
    this.#hits = new Map(hits.map((hit) => [hit.key, hit]));
    const lines = search.summary === "tags" ? hits.map(({ key }) => key) : this.#linesOfHits(result.total, hits);
    this.#lines = [`slots ${showSlots(result.slots)}`, `prefixes ${result.prefixes.join()}`, ...lines];
  }

  /** The fields that a shard sends for an aggregation are checked by the client's reply. */
  #linesOfHits(total: number, hits: readonly ReportedHit[]): string[] {
    if (this.#search.summary === undefined) return [`total ${total}`, ...hits.map(showHit)];
    return hits.map(({ key, version }) => `${key} version ${version}`).sort();
  }

  /** Returns the naive result at a time. */
  partOf({ owned, definition, stored, counted }: ShardState, nowMs: number): Part {
    const search = this.#search;
    const all = stored.flatMap((one): Match[] => {
      const { key, version } = one;
      const value = liveValueOf(one, nowMs);
      if (value === undefined || !matches(search, definition, key, value)) return [];
      return [measured(search, { key, version, value }, counted, this.#hits.get(key))];
    });
    return { round: this.#request.id, owned, definition, matches: resultsOfShard(search, all) };
  }

  differenceFrom({ owned, definition, matches: all }: Part): string | undefined {
    const lines = this.#search.summary === "tags" ? linesOfSummary("tags", all) : this.#expectedHits(all);
    return differenceOf(this.#lines, [`slots ${showSlots(owned)}`, `prefixes ${definition.prefixes.join()}`, ...lines]);
  }

  #expectedHits(all: readonly Match[]): string[] {
    const [search, { contentFrom, contentTo }] = [this.#search, this.#request];
    const sendsAll = sendsAllNearest(search);
    const hasContent = (at: number): boolean => sendsAll || (at >= contentFrom && at < contentTo);
    const hits = all
      .slice(0, search.count === 0 ? 0 : sendsAll ? all.length : search.offset + search.count)
      .map((match, at) => ({ ...match, content: hasContent(at) ? contentOf(search, match.value) : "" }));
    return this.#linesOfHits(all.length, hits);
  }
}
