/** The internal reads of FT.SEARCH and FT.INFO, and their formats (docs/formats/messages.md). */

import { ByteReader, ByteWriter, latin1, latin1Bytes, type SlotRange } from "../../../base/index.ts";
import { type Hit, type HitList, readSortValue, type SortValue, writeSortValue } from "../../../search/index.ts";
import { array, bulk, type CommandSpec, defineInternalCommand, NO_KEYS, type Reply } from "../../commands/index.ts";
import { readRange, writeRange } from "../moves/format.ts";
import { Opcode } from "../opcodes.ts";
import { type Codec, codec, readFlag, readList, writeFlag, writeList } from "../two-phase/wire.ts";

const read = (name: string, opcode: number, arity = -2): CommandSpec =>
  defineInternalCommand({ name, opcode, level: 8, arity, flags: ["readonly"], keys: NO_KEYS });

/**
 * Searches one shard. The arguments are a `SearchRequest`, and then those of FT.SEARCH. It is a long poll: the reply
 * is a `ShardResult`, an error, or after SEARCH_POLL_MS a `SearchProgress`. The sender must then repeat the request with
 * the same id, because the shard abandons a search for which nobody waits.
 */
export const SEARCH: CommandSpec = read("index.search", Opcode.search);
/** Returns the `IndexStatus` of the index that the argument names, or nil if the shard has no such index. */
export const INDEX_STATUS: CommandSpec = read("index.status", Opcode.indexStatus);
/** Returns one byte: the position in INDEX_STATES of the worst state among the indexes for which a move waits. */
export const INDEX_STATE: CommandSpec = read("index.state", Opcode.indexState, 1);

/** This is shorter than FORWARD_RETRY_MS, after which the sender would assume that the read was lost. */
export const SEARCH_POLL_MS = 500;
/** The timeout of a search that has no TIMEOUT, or TIMEOUT 0. */
export const SEARCH_MS_MAX = 30_000;

export interface SearchRequest {
  /** Identifies one attempt of one search in the cluster. A reused id could get an outdated result. */
  readonly id: string;
  /** The positions [from, to) among the shard's hits whose fields are wanted. */
  readonly contentFrom: number;
  readonly contentTo: number;
  /** The names of fields or distances whose values each hit gets from the index, without a read of its row. */
  readonly measures?: readonly string[];
  /** The name of a field. The keys of the hits are then its distinct tags, and LIMIT does not apply. */
  readonly tagsOf?: string | undefined;
  /** The sender refuses a result that LIMIT has cut, so the shard need not send the hits of one. */
  readonly needsAll?: boolean | undefined;
  /** As in `SearchOptions`. */
  readonly marksJsonTypes?: boolean | undefined;
  /** The index from before FT.ALTER must not answer. */
  readonly needsCurrentIndex?: boolean | undefined;
  /** The client has closed its side of the connection. */
  readonly mayBeUnwanted?: boolean | undefined;
  /** How much of the search's timeout has passed. */
  readonly waitedMs?: number | undefined;
  /** As in `SearchOptions`. */
  readonly isForClient?: boolean | undefined;
}

const writeText = (out: ByteWriter, text: string): void => out.block(latin1Bytes(text));
const readText = (input: ByteReader): string => latin1(input.block());

export const SEARCH_REQUEST_CODEC: Codec<SearchRequest> = codec(
  (out, { id, contentFrom, contentTo, measures = [], tagsOf, waitedMs = 0, ...flags }) => {
    writeText(out, id);
    out.u32(contentFrom);
    out.u32(contentTo);
    writeList(out, measures, writeText);
    writeFlag(out, tagsOf !== undefined);
    if (tagsOf !== undefined) writeText(out, tagsOf);
    for (const flag of [flags.needsAll, flags.marksJsonTypes, flags.needsCurrentIndex, flags.mayBeUnwanted])
      writeFlag(out, flag === true);
    out.f64(waitedMs);
    writeFlag(out, flags.isForClient === true);
  },
  (input) => ({
    id: readText(input),
    contentFrom: input.u32(),
    contentTo: input.u32(),
    measures: readList(input, readText),
    tagsOf: readFlag(input) ? readText(input) : undefined,
    needsAll: readFlag(input),
    marksJsonTypes: readFlag(input),
    needsCurrentIndex: readFlag(input),
    mayBeUnwanted: readFlag(input),
    waitedMs: input.f64(),
    isForClient: readFlag(input),
  }),
);

export interface SearchProgress {
  /** True if the search waits until the shard has indexed its existing keys, and false if it is running. */
  readonly isBuilding: boolean;
  /** The share of the shard's keys that the index covers, from 0 to 1. */
  readonly indexedShare: number;
}

interface ResultHeader {
  /** The slots that the shard owned. If there are none, the other fields say nothing. */
  readonly slots: readonly SlotRange[];
  /** A checksum of the schema's id. */
  readonly schemaChecksum: number;
  /** The schema's prefixes, for the check of the user's permissions. */
  readonly prefixes: readonly string[];
  readonly total: number;
  /** The K of KNN. The hits are then in the ascending order of their distances. */
  readonly nearestCount?: number | undefined;
  /** SORTBY orders the nearest hits otherwise. All of them follow, with their contents. */
  readonly needsSorting?: boolean;
  /**
   * The first hits in the order of `compareHits`, up to the end of LIMIT. Their values are the score with WITHSCORES,
   * the request's measures, and the value of SORTBY with `needsSorting`.
   */
  readonly hits: HitList;
}

export interface ShardResult extends ResultHeader {
  /** For each hit from `contentFrom` on, an array of its fields' names and values. It is empty with NOCONTENT. */
  readonly contents: readonly Reply[];
}

function writeHit(out: ByteWriter, { key, version, sortValue, values }: Hit, valuesMax: number): void {
  out.block(key);
  out.u64(version);
  writeSortValue(out, sortValue);
  const count = Math.min(values?.length ?? 0, valuesMax);
  out.u16(count);
  for (let at = 0; at < count; at += 1) writeSortValue(out, values?.[at]);
}

function readHit(input: ByteReader): Hit {
  const [key, version, sortValue, length] = [input.block(), input.u64(), readSortValue(input), input.u16()];
  const values = length === 0 ? undefined : new Array<SortValue>(length);
  if (values !== undefined) for (let at = 0; at < length; at += 1) values[at] = readSortValue(input);
  return { key, version, sortValue, values };
}

const readSummary = (input: ByteReader): Omit<ResultHeader, "hits"> => ({
  slots: readList(input, readRange),
  schemaChecksum: input.u32(),
  prefixes: readList(input, readText),
  total: input.u64(),
  nearestCount: readFlag(input) ? input.u32() : undefined,
  needsSorting: readFlag(input),
});

function writeSummary(out: ByteWriter, summary: Omit<ResultHeader, "hits">): void {
  const { slots, schemaChecksum, prefixes, total, nearestCount, needsSorting = false } = summary;
  writeList(out, slots, writeRange);
  out.u32(schemaChecksum);
  writeList(out, prefixes, writeText);
  out.u64(total);
  writeFlag(out, nearestCount !== undefined);
  if (nearestCount !== undefined) out.u32(nearestCount);
  writeFlag(out, needsSorting);
}

const PROGRESS_CODEC: Codec<SearchProgress> = codec(
  (out, { isBuilding, indexedShare }) => {
    writeFlag(out, isBuilding);
    out.f64(indexedShare);
  },
  (input) => ({ isBuilding: readFlag(input), indexedShare: input.f64() }),
);

export const encodeSearchProgress = (progress: SearchProgress): Reply => bulk(PROGRESS_CODEC.encode(progress));

/** The work of encoding one hit, in bytes besides its own. */
const HIT_COST = 128;
const STEP_HITS = 256;

/** Yields the cost of each step. Only the first `valuesMax` values of each hit are sent. */
export function* encodeResultInSteps(result: ShardResult, valuesMax: number): Generator<number, Reply, void> {
  const { hits } = result;
  const out = new ByteWriter();
  writeSummary(out, result);
  out.u32(hits.length);
  for (let from = 0; from < hits.length; from += STEP_HITS) {
    const [to, start] = [Math.min(hits.length, from + STEP_HITS), out.length];
    for (let at = from; at < to; at += 1) writeHit(out, hits.at(at) as Hit, valuesMax);
    yield HIT_COST * (to - from) + out.length - start;
  }
  return array([bulk(out.view()), array(result.contents)]);
}

export function encodeShardResult(result: ShardResult): Reply {
  const steps = encodeResultInSteps(result, Number.POSITIVE_INFINITY);
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

/** A `ShardResult` whose hits are decoded one at a time, because there may be a million. */
export interface ResultReader extends Omit<ShardResult, "hits"> {
  readonly hitCount: number;
  nextHit(): Hit | undefined;
}

/** Returns undefined for any other reply, such as an error. Its time does not depend on the number of hits. */
export function readSearchReply(reply: Reply): ResultReader | SearchProgress | undefined {
  if (reply.type === "bulk") return PROGRESS_CODEC.decode(reply.bytes);
  const [header, contents] = reply.type === "array" ? reply.items : [];
  if (header?.type !== "bulk" || contents?.type !== "array") return undefined;
  const input = new ByteReader(header.bytes);
  const nextHit = (): Hit | undefined => (input.remaining > 0 ? readHit(input) : undefined);
  return { ...readSummary(input), hitCount: input.u32(), nextHit, contents: contents.items };
}

/**
 * Whether a replica can answer the searches of all its indexes. A `blocked` build waits for disk space. The names are
 * public, and the positions are part of the wire format.
 */
export const INDEX_STATES = ["ready", "building", "blocked", "failed"] as const;
export type IndexState = (typeof INDEX_STATES)[number];

/** The state of an index on one replica. */
export interface IndexStatus extends SearchProgress {
  readonly name: string;
  /** This lags behind the latest writes, and includes expired keys. A search gives the exact number. */
  readonly documents: number;
  /** The uncompressed size of the segments. */
  readonly bytes: number;
  readonly segments: number;
  /** How often this replica has omitted a document since it began to build the index. */
  readonly failures: number;
  /** The key and the reason of the last such failure. Both are empty if there was none. */
  readonly lastFailedKey: string;
  readonly lastFailure: string;
  /** Why the index has stopped on this replica, so that its searches fail. It is empty while the index works. */
  readonly error: string;
}

/** What FT.INFO needs during a build. */
export interface IndexCounts {
  /** An estimate that is not too low because of a rebuild. */
  readonly expectedDocuments?: number;
  /** The build is the first for a new index, which takes long to count exactly, and has had no higher count. */
  readonly isFirstBuild?: boolean;
}

export const INDEX_STATUS_CODEC: Codec<IndexStatus & IndexCounts> = codec(
  (out, status) => {
    writeText(out, status.name);
    writeFlag(out, status.isBuilding);
    out.f64(status.indexedShare);
    for (const count of [status.documents, status.bytes, status.segments, status.failures]) out.u64(count);
    for (const text of [status.lastFailedKey, status.lastFailure, status.error]) writeText(out, text);
    out.u64(status.expectedDocuments ?? status.documents);
    writeFlag(out, status.isFirstBuild ?? true);
  },
  (input) => ({
    name: readText(input),
    isBuilding: readFlag(input),
    indexedShare: input.f64(),
    documents: input.u64(),
    bytes: input.u64(),
    segments: input.u64(),
    failures: input.u64(),
    lastFailedKey: readText(input),
    lastFailure: readText(input),
    error: readText(input),
    expectedDocuments: input.u64(),
    isFirstBuild: readFlag(input),
  }),
);
