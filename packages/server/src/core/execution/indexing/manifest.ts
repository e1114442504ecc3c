/** Stores an index in its root, and loads it (docs/formats/indexes.md). */

import { ByteReader, ByteWriter, latin1, latin1Bytes, type SlotRange } from "../../base/index.ts";
import type { Schema } from "../../search/index.ts";
import { DeadSet, readHeader, Segment, writeHeader } from "../../segments/index.ts";
import type { IndexRoot, SegmentFile, StoredIndex } from "../../storage/store/index.ts";
import type { Failures } from "./batch.ts";
import type { ListedSegment } from "./segment-list.ts";
import type { IndexedShard } from "./services.ts";

/** Raise this when segments or the terms of a document change. Each replica then rebuilds its indexes. */
const INDEX_FORMAT = 1;
/** An index that has had a block in pieces has this format, so that release 0.8.0 rebuilds it. */
const FORMAT_WITH_PIECES = 2;

const SCHEMA_ROW = "schema";
const STATE_ROW = "state";
const HEADER_ROW = "header:";
const DEAD_ROW = "dead:";

/** What each flush stores of an index, besides its segments and its journal. */
export interface IndexState {
  readonly seed: number;
  /** The position in the journal up to which the segments have the marked keys. */
  readonly journalFrom: number;
  readonly dirtySlots: readonly SlotRange[];
  readonly failures: Failures;
}

export interface LoadedIndex extends IndexState {
  readonly schemaId: string;
  readonly format: number;
  /** False if release 0.8.0 has stored the index, which omits a JSON document whose vector is a string. */
  readonly readsVectorTexts: boolean;
  readonly segments: readonly ListedSegment[];
  readonly rows: StoredIndex["rows"];
}

/** Identifies the state of the shard's rows. A flush that has left the index out has changed it. */
const stampOf = ({ keyspace, source }: IndexedShard): number[] => [
  keyspace.prefix,
  source.nextVersion,
  source.database,
];

/** Returns undefined if the index has another format, or does not belong to the shard's present rows. */
export function loadIndex(shard: IndexedShard, { rows, segments }: StoredIndex): LoadedIndex | undefined {
  const [schema, state] = [rows.get(SCHEMA_ROW), rows.get(STATE_ROW)];
  if (schema === undefined || state === undefined) return undefined;
  const input = new ByteReader(state);
  const format = input.u32();
  if (format !== INDEX_FORMAT && format !== FORMAT_WITH_PIECES) return undefined;
  if (stampOf(shard).some((part) => part !== input.u64())) return undefined;
  const rowOf = (name: string, { prefix }: SegmentFile): Uint8Array => rows.get(name + prefix) as Uint8Array;
  return {
    schemaId: latin1(schema),
    format,
    rows,
    seed: input.u32(),
    journalFrom: input.u64(),
    dirtySlots: Array.from({ length: input.u16() }, () => ({ from: input.u16(), to: input.u16() })),
    failures: { count: input.u64(), lastKey: latin1(input.block()), lastReason: latin1(input.block()) },
    readsVectorTexts: input.remaining > 0,
    segments: segments.map((file) => ({
      file,
      segment: new Segment(readHeader(new ByteReader(rowOf(HEADER_ROW, file))), file),
      dead: DeadSet.decode(rowOf(DEAD_ROW, file)),
    })),
  };
}

/** Whether the index may lack documents that this release accepts. */
export const mayLackDocuments = ({ readsVectorTexts, failures }: LoadedIndex, { keyType, fields }: Schema): boolean =>
  !readsVectorTexts && failures.count > 0 && keyType === "json" && fields.some(({ type }) => type === "vector");

/** Writes what has changed since the last flush. */
export class Manifest {
  readonly #shard: IndexedShard;
  readonly #root: IndexRoot;
  #format: number;
  #stored: ReadonlyMap<SegmentFile, DeadSet>;

  constructor(shard: IndexedShard, root: IndexRoot, schemaId: string, loaded: LoadedIndex | undefined) {
    this.#shard = shard;
    this.#root = root;
    this.#format = loaded?.format ?? INDEX_FORMAT;
    this.#stored = deadSetsOf(loaded?.segments ?? []);
    if (loaded === undefined) root.put(SCHEMA_ROW, latin1Bytes(schemaId));
  }

  store({ seed, journalFrom, dirtySlots, failures }: IndexState, segments: readonly ListedSegment[]): void {
    const out = new ByteWriter();
    if (segments.some(({ file }) => file?.hasPieces === true)) this.#format = FORMAT_WITH_PIECES;
    out.u32(this.#format);
    for (const part of stampOf(this.#shard)) out.u64(part);
    out.u32(seed);
    out.u64(journalFrom);
    out.u16(dirtySlots.length);
    for (const { from, to } of dirtySlots) for (const slot of [from, to]) out.u16(slot);
    out.u64(failures.count);
    for (const text of [failures.lastKey, failures.lastReason]) out.block(latin1Bytes(text));
    out.u8(1);
    this.#root.put(STATE_ROW, out.view());
    this.#storeSegments(segments);
  }

  #storeSegments(segments: readonly ListedSegment[]): void {
    const root = this.#root;
    const current = deadSetsOf(segments);
    for (const file of this.#stored.keys())
      if (!current.has(file)) for (const name of [HEADER_ROW, DEAD_ROW]) root.delete(name + file.prefix);
    for (const { file, segment, dead } of segments) {
      if (file === undefined || this.#stored.get(file) === dead) continue;
      root.put(DEAD_ROW + file.prefix, dead.encode());
      if (this.#stored.has(file)) continue;
      const header = new ByteWriter();
      writeHeader(header, segment.header);
      root.put(HEADER_ROW + file.prefix, header.view());
    }
    root.publish([...current.keys()]);
    this.#stored = current;
  }
}

const deadSetsOf = (segments: readonly ListedSegment[]): Map<SegmentFile, DeadSet> =>
  new Map(segments.flatMap(({ file, dead }) => (file === undefined ? [] : [[file, dead] as const])));
