import { coverageProbe, REPLY_BYTES_MAX, SLOT_COUNT } from "../../base/index.ts";
import {
  type CompiledSearch,
  compileSearch,
  type Document,
  Extractor,
  type Hit,
  parseSearchOptions,
  type Query,
  SearchError,
  type SearchOptions,
  upperBoundOf,
} from "../../search/index.ts";
import {
  CorruptSegment,
  DeadSet,
  hashOf,
  hitsOf,
  MemoryBlocks,
  matchingAmong,
  type SearchMemory,
  Segment,
  SegmentBuilder,
  type SegmentState,
  search,
  searchAll,
  type Work,
  withExpiredFields,
} from "../../segments/index.ts";
import type { Row } from "../../storage/store/index.ts";
import { noEffectError, type Reply, slotOfKey } from "../commands/index.ts";
import {
  encodeResultInSteps,
  encodeShardResult,
  fieldExpiryOf,
  type Moment,
  type SearchRequest,
  ttlOf,
} from "../state-machine/index.ts";
import type { ApplyPause } from "./apply-pause.ts";
import { planHits } from "./hit-plan.ts";
import type { LocalIndex, ViewRequest } from "./local-index.ts";
import { PageContents } from "./page-contents.ts";
import { MISSED, readDocuments } from "./read-documents.ts";
import { type ListedSegment, releaseAll, retainAll } from "./segment-list.ts";
import type { IndexedShard } from "./services.ts";
import { tagValues } from "./tag-values.ts";

/** After this many attempts whose results have changed, a search pauses applying. After the second number it fails. */
const UNPAUSED_ATTEMPTS = 2;
const ATTEMPTS_MAX = 5;

/** A search that has met too many expired fields tries again after this many ticks. */
const EXPIRY_WAIT_TICKS = 4;
/** The memory of an argument besides its bytes, and the memory and the work of compiling one of its bytes. */
const ARGUMENT_BYTES = 8;
const COMPILED_BYTES_FACTOR = 16;
const COMPILING_COST_FACTOR = 128;
const SHORT_QUERY_BYTES = 4_096;

const KEPT_CHANGING = noEffectError(
  "TRYAGAIN",
  "The matching keys changed faster than the search could read them. Ask for fewer results, or use NOCONTENT",
);
const NO_SLOTS = encodeShardResult({ slots: [], schemaChecksum: 0, prefixes: [], total: 0, hits: [], contents: [] });

export interface SearchOutcome {
  readonly reply: Reply;
  /** As in `StateReader`: the search must run again after log time has advanced, or after a batch has finished. */
  readonly awaitsLogTime?: boolean;
  readonly isBlockedByLock?: boolean;
}

export interface SearchedShard extends IndexedShard {
  readonly pause: ApplyPause;
  /** Returns the index, or the error if it does not exist or has failed. */
  indexNamed(name: string): LocalIndex | Reply;
  /** Calls `resume` at the next tick. */
  nextTick(resume: () => void): void;
}

interface View {
  readonly moment: Moment;
  readonly segments: readonly ListedSegment[];
}

/** One FT.SEARCH on one shard. Its result is the state at one moment, while writes go on. */
export class ShardSearch implements SearchMemory {
  readonly options: SearchOptions;
  readonly #shard: SearchedShard;
  readonly #request: SearchRequest;
  readonly #clockMs: number;
  readonly #argumentBytes: number;
  #bytes = 0;
  /** What the last attempt has read. */
  #earlier: PageContents | undefined;
  /** The last attempt has met too many expired fields. */
  #awaitsExpiry = false;

  constructor(shard: SearchedShard, request: SearchRequest, args: readonly Uint8Array[], clockMs: number) {
    this.#shard = shard;
    this.#request = request;
    this.options = { ...parseSearchOptions(args), marksJsonTypes: request.marksJsonTypes };
    this.#argumentBytes = args.reduce((sum, { length }) => sum + length + ARGUMENT_BYTES, 0);
    this.#clockMs = clockMs;
  }

  reserve(bytes: number): void {
    const resources = this.#shard.node.indexing;
    const { searchBytesMax } = resources.limits;
    this.#bytes += bytes;
    resources.searchBytes += bytes;
    const bytesMax = Math.min(searchBytesMax, REPLY_BYTES_MAX);
    if (this.#bytes > bytesMax)
      throw new SearchError(
        `ERR the search needs more than ${bytesMax} bytes of memory; lower LIMIT, RETURN fewer fields, or shorten the query`,
      );
    // Small searches go on, so that one large search cannot make them fail.
    if (resources.searchBytes > searchBytesMax && this.#bytes > searchBytesMax / 128)
      throw new SearchError(
        `ERR the node's memory for searches is full (${searchBytesMax} bytes); run fewer large ones at once, ask for fewer documents, or raise the setting memoryMib`,
      );
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
    this.#shard.node.indexing.searchBytes -= bytes;
  }

  *run(): Work<SearchOutcome> {
    try {
      this.reserve(this.#argumentBytes);
      return yield* this.#runAttempts();
    } finally {
      this.release(this.#bytes);
    }
  }

  *#runAttempts(): Work<SearchOutcome> {
    const shard = this.#shard;
    for (let attempts = 0; attempts < ATTEMPTS_MAX; ) {
      // A shard without slots gets no changes of the definitions.
      if (shard.source.ownership.report.owned.length === 0) return { reply: NO_SLOTS };
      const index = shard.indexNamed(this.options.index);
      if ("type" in index) return { reply: index };
      // A build can take long, so it is awaited without a permit. An error in a short query is reported before that.
      if (index.isBuilding) {
        if (this.#argumentBytes <= SHORT_QUERY_BYTES) this.#compile(index);
        yield* this.#awaitView(index, releaseAll);
      }
      this.#awaitsExpiry = false;
      const outcome = yield* shard.node.indexing.searches.run(this.#attempt(index, attempts >= UNPAUSED_ATTEMPTS));
      if (outcome !== undefined) return outcome;
      if (this.#awaitsExpiry) {
        for (let left = EXPIRY_WAIT_TICKS; left > 0; left -= 1) yield (resume) => shard.nextTick(resume);
        continue;
      }
      coverageProbe("index: search restarts");
      shard.node.indexing.restarts += 1;
      if (!index.isStopped && shard.indexNamed(this.options.index) === index) attempts += 1;
    }
    return { reply: KEPT_CHANGING };
  }

  #compile({ schema }: LocalIndex): CompiledSearch {
    return compileSearch(this.options, schema, this.#shard.node.indexing.stemmers);
  }

  /** Returns undefined if the search must begin again. */
  *#attempt(index: LocalIndex, pauses: boolean): Work<SearchOutcome | undefined> {
    const shard = this.#shard;
    const held: { segments: readonly ListedSegment[] } = { segments: [] };
    try {
      this.reserve(COMPILED_BYTES_FACTOR * this.#argumentBytes);
      const compiled = this.#compile(index);
      yield COMPILING_COST_FACTOR * this.#argumentBytes;
      while (pauses && !shard.pause.join(this)) yield (resume) => shard.nextTick(resume);
      const view = yield* this.#awaitView(index, (segments) => {
        held.segments = segments;
      });
      return view && (yield* this.#searchIn(index, compiled, view));
    } catch (error) {
      if (!(error instanceof CorruptSegment)) throw error;
      index.reportError(error);
      return undefined;
    } finally {
      shard.pause.leave(this);
      releaseAll(held.segments);
      this.release(this.#bytes - this.#argumentBytes - (this.#earlier?.bytes ?? 0));
    }
  }

  /** `hold` gets a reference to the segments. The result is undefined if the name no longer means this index. */
  *#awaitView(index: LocalIndex, hold: (segments: readonly ListedSegment[]) => void): Work<View | undefined> {
    if (index.isStopped) return undefined;
    const shard = this.#shard;
    const state: { moment?: Moment; view?: View; isAnswered?: true; resume?: () => void } = {};
    const request: ViewRequest = {
      onCut: () => {
        if (shard.indexNamed(this.options.index) === index) state.moment = shard.source.momentAt(this.#clockMs);
      },
      onView: (segments) => {
        state.isAnswered = true;
        if (segments !== undefined && state.moment !== undefined) {
          retainAll(segments);
          hold(segments);
          state.view = { moment: state.moment, segments };
        }
        state.resume?.();
      },
    };
    try {
      index.requestView(request);
      if (state.isAnswered === undefined) {
        yield (resume) => {
          state.resume = resume;
        };
      }
      return state.view;
    } finally {
      if (state.isAnswered === undefined) index.withdraw(request);
    }
  }

  *#searchIn(index: LocalIndex, compiled: CompiledSearch, { moment, segments }: View): Work<SearchOutcome | undefined> {
    if (moment.slots.owned.length === 0) return { reply: NO_SLOTS };
    if (moment.isBlockedByLock) return { reply: NO_SLOTS, isBlockedByLock: true };
    const { schema, options, schemaChecksum } = index;
    const slots = moment.slots.foreign.length === 0 ? undefined : ownedSlotsOf(moment);
    const { query, nearest, scoring } = compiled;
    const states =
      schema.keyType === "hash" ? yield* this.#withCurrentHashes(index, query, moment, segments, slots) : segments;
    if (states === undefined) return undefined;
    const { sentValues, needsSorting, ...plan } = planHits(compiled, this.options, this.#request);
    const wanted = { ...plan, query, nearest, scoring, slots, expiry: moment.expiry, memory: this };
    const { tagsOf, needsAll, contentFrom, contentTo } = this.#request;
    const { total, hits } = yield* tagsOf === undefined
      ? (needsAll === true && !this.options.hasContent ? searchAll : search)(states, wanted, options)
      : tagValues(tagsOf, index, states, wanted);
    const [from, to] = needsSorting ? [0, hits.length] : [contentFrom, Math.min(contentTo, hits.length)];
    const length = this.options.hasContent ? to - from : 0;
    const page = Array.from({ length }, (_, at) => hits.at(from + at) as Hit);
    const contents = yield* this.#contentsOf(index, compiled, moment, page, sentValues);
    if (contents === undefined) return undefined;
    const summary = { total, nearestCount: nearest?.count, needsSorting, schemaChecksum, prefixes: schema.prefixes };
    const reply = yield* encodeResultInSteps({ ...summary, slots: moment.slots.owned, hits, contents }, sentValues);
    return { reply, awaitsLogTime: moment.awaitsLogTime, isBlockedByLock: moment.isBlockedByLock };
  }

  /** Returns undefined if a hit has changed since the view. The next attempt then reads only what this one lacks. */
  *#contentsOf(
    index: LocalIndex,
    compiled: CompiledSearch,
    moment: Moment,
    hits: readonly Hit[],
    distancesFrom: number,
  ): Work<Reply[] | undefined> {
    const contents = new PageContents(hits, index, moment.slots);
    yield* contents.takeFrom(this.#earlier);
    const { unread } = contents;
    const isCurrent = yield* this.#readHits(index, moment, unread, compiled.hashFields, (document, at, row) => {
      const distances = (unread[at]?.values?.slice(distancesFrom) ?? []) as (number | undefined)[];
      this.reserve(contents.set(at, compiled.project(document, distances), fieldExpiryOf(row) === 0));
    });
    if (isCurrent) return contents.replies;
    // The contents that were taken over stay reserved. The others of the earlier attempt are released with this one.
    this.#earlier = contents;
    return undefined;
  }

  /**
   * A hash stays indexed with an expired field until that is deleted. For this search, a segment with the live fields
   * replaces the documents of such hashes, as far as they may match. If they are many, the search waits for the deletions.
   */
  *#withCurrentHashes(
    index: LocalIndex,
    query: Query,
    moment: Moment,
    segments: readonly SegmentState[],
    slots: Uint8Array | undefined,
  ): Work<readonly SegmentState[] | undefined> {
    const states: SegmentState[] = [];
    const hits: Hit[] = [];
    for (const state of segments) {
      const { segment, dead } = state;
      let expired = yield* withExpiredFields(state, moment.expiry.cutoffMs);
      if (expired.length > 0)
        expired = yield* matchingAmong(state, expired, upperBoundOf(query, index.schema), index.options, this);
      this.#awaitsExpiry = hits.length + expired.length > this.#shard.node.indexing.limits.expiredHashesMax;
      if (this.#awaitsExpiry) return undefined;
      states.push(expired.length === 0 ? state : { segment, dead: dead.with(expired) });
      if (expired.length === 0) continue;
      this.reserve(512 * expired.length);
      for (const hit of yield* hitsOf(segment, expired)) if (slots?.[slotOfKey(hit.key)] !== 0) hits.push(hit);
    }
    if (hits.length === 0) return states;
    coverageProbe("index: search meets expired fields");
    const builder = new SegmentBuilder(index.options);
    const extractor = new Extractor(index.schema, this.#shard.node.indexing.stemmers);
    const isCurrent = yield* this.#readHits(index, moment, hits, extractor.hashFields, (document, at, row) => {
      const { key, version } = hits[at] as Hit;
      const { bytes } = builder;
      if (document.type === "hash" && document.isEmpty === true) return;
      builder.beginKey(key, hashOf(index.options.seed, key, 0, key.length), false);
      if (extractor.extract(document, builder) === undefined)
        builder.endDocument({ slot: slotOfKey(key), version, expiresAtMs: ttlOf(row), fieldExpiryMs: 0 });
      this.reserve(2 * (builder.bytes - bytes));
    });
    if (!isCurrent) return undefined;
    const blocks = new MemoryBlocks();
    const header = yield* builder.build(blocks);
    return header.documents === 0 ? states : [...states, { segment: new Segment(header, blocks), dead: DeadSet.EMPTY }];
  }

  /** Passes the hits' values to `use`. Returns false if some have changed since the view, which are left out. */
  *#readHits(
    index: LocalIndex,
    moment: Moment,
    hits: readonly Hit[],
    hashFields: readonly Uint8Array[] | undefined,
    use: (document: Document, at: number, row: Row) => void,
  ): Work<boolean> {
    const { source } = this.#shard;
    const state = { isCurrent: true };
    yield* readDocuments(this.#shard, hits.length, (at) => {
      const { key, version } = hits[at] as Hit;
      const slot = slotOfKey(key);
      // A cleared or swapped database stops the index. The cleanup after a move deletes pages before their head row.
      const isOwned = !index.isStopped && !source.ownership.excludes(slot);
      const row = isOwned ? source.rowOfType(slot, key, index.schema.keyType, true) : null;
      if (row === undefined) return MISSED;
      state.isCurrent &&= row?.version === version;
      if (row?.version !== version) return 1_024;
      const outcome = source.read(slot, key, row, hashFields, moment.expiry, (document) => use(document, at, row));
      if (outcome.kind === "failed") throw new SearchError(`${outcome.error.kind} ${outcome.error.text}`);
      return outcome.kind === "missed" ? MISSED : 2_048 + row.payload.length + source.workBytes;
    });
    return state.isCurrent;
  }
}

function ownedSlotsOf({ slots }: Moment): Uint8Array {
  const owned = new Uint8Array(SLOT_COUNT);
  for (const { from, to } of slots.owned) owned.fill(1, from, to + 1);
  return owned;
}
