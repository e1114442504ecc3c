import { assert, coverageProbe, type Slot, smallCopy } from "../../base/index.ts";
import { type Document, Extractor, type Schema, type Stemmers } from "../../search/index.ts";
import { type DocumentRow, SegmentBuilder, type SegmentOptions, type Work } from "../../segments/index.ts";
import type { Row } from "../../storage/store/index.ts";
import { type DocumentSource, fieldExpiryOf, hasPages, isOfType, ttlOf } from "../state-machine/index.ts";
import { BLOCKED, MISSED, STEP_BYTES } from "./read-documents.ts";
import type { TailBudget } from "./tail-budget.ts";

/** The cost of a key besides its value. */
const KEY_COST = 2_048;
/** This time has passed even while expiry is suspended. */
const ALWAYS_EXPIRED_MS = -1;
/** The words of a text take about this many times its cost in memory, until the builder has counted them. */
const UNFINISHED_FACTOR = 2;
/** A document is large if it misses this many pages at once. */
const LARGE_MISSES = 32;

/** The documents that an index has omitted. */
export interface Failures {
  readonly count: number;
  readonly lastKey: string;
  readonly lastReason: string;
}

export interface BatchOwner {
  /** See `IndexLimits`. */
  readonly directTextBytes: number;
  /** Only a value with pages can be large, so only those wait for this budget. */
  readonly budget: TailBudget;
  /** The batch may have grown much. */
  onPagesRead(): void;
  onFailure(key: Uint8Array, reason: string): void;
  /** The key's value could not be read yet, because its slot is on its way to or from another shard. */
  onDeferred(slot: Slot): void;
}

/** Turns keys of a shard into the documents of the next segment. */
export class Batch {
  builder: SegmentBuilder;
  readonly #source: DocumentSource;
  readonly #schema: Schema;
  readonly #extractor: Extractor;
  readonly #options: SegmentOptions;
  readonly #owner: BatchOwner;
  /** Why the last call of `add` was BLOCKED, if it was. */
  #awaited: "room" | "fetch" | undefined;
  #unfinished: { readonly key: Uint8Array; readonly document: DocumentRow; readonly bytes: number } | undefined;

  constructor(source: DocumentSource, schema: Schema, options: SegmentOptions, stemmers: Stemmers, owner: BatchOwner) {
    this.#source = source;
    this.#schema = schema;
    this.#extractor = new Extractor(schema, stemmers);
    this.#options = options;
    this.#owner = owner;
    this.builder = new SegmentBuilder(options);
  }

  /** The memory, with an estimate for an unfinished document. */
  get bytes(): number {
    return this.builder.bytes + (this.#unfinished?.bytes ?? 0);
  }

  take(): SegmentBuilder {
    assert(!this.isUnfinished, "a batch is committed between documents");
    const { builder } = this;
    this.builder = new SegmentBuilder(this.#options);
    return builder;
  }

  /**
   * Replaces the key's document, as an attempt of `readDocuments`. `scanned` is a row without pages that may be older
   * than the current one. Expired keys and fields are indexed too, so that an index does not depend on the time.
   */
  add(slot: Slot, key: Uint8Array, hash: number, mayBeIndexed: boolean, scanned?: Row): number {
    assert(!this.isUnfinished, "a document is finished before the next begins");
    const row = scanned ?? this.#source.rowOfType(slot, key, this.#schema.keyType, false);
    if (row === undefined) return MISSED;
    if (row === null || !isOfType(row, this.#schema.keyType) || !hasPages(row))
      return this.#add(slot, key, hash, mayBeIndexed, row);
    const { budget } = this.#owner;
    this.#awaited = budget.hasRoomFor(this) ? undefined : "room";
    if (this.#awaited !== undefined) return BLOCKED;
    const cost = this.#add(slot, key, hash, mayBeIndexed, row);
    this.#owner.onPagesRead();
    if (cost >= STEP_BYTES) this.endFetch();
    if (cost !== MISSED || this.#source.missingRows.length < LARGE_MISSES || budget.beginFetch(this)) return cost;
    this.#awaited = "fetch";
    return BLOCKED;
  }

  /** Whether the last call of `add` was BLOCKED, and would be so again. */
  get isBlocked(): boolean {
    const { budget } = this.#owner;
    if (this.#awaited === undefined) return false;
    return !budget.hasRoomFor(this) || (this.#awaited === "fetch" && !budget.beginFetch(this));
  }

  /** Call this when no further `add` follows at once. */
  endFetch(): void {
    this.#awaited = undefined;
    this.#owner.budget.endFetch(this);
  }

  #add(slot: Slot, key: Uint8Array, hash: number, mayBeIndexed: boolean, row: Row | null): number {
    const source = this.#source;
    this.builder.beginKey(key, hash, mayBeIndexed);
    if (row === null || !isOfType(row, this.#schema.keyType)) return KEY_COST;
    // A move copies a head row before or after its pages, and its cleanup deletes them in any order.
    if (source.ownership.excludes(slot) && hasPages(row)) {
      coverageProbe("index: a moving value is deferred");
      this.#owner.onDeferred(slot);
      return KEY_COST;
    }
    const outcome = source.read(slot, key, row, this.#extractor.hashFields, undefined, this.#extract);
    if (outcome.kind === "missed") return MISSED;
    const failure = outcome.kind === "failed" ? outcome.error.text : outcome.result;
    const document = { slot, version: row.version, expiresAtMs: ttlOf(row), fieldExpiryMs: fieldExpiryOf(row) };
    const cost = KEY_COST + 4 * (row.payload.length + source.workBytes);
    if (failure === undefined && this.#extractor.isUnfinished) {
      coverageProbe("index: a long text is indexed in steps");
      this.#unfinished = { key: smallCopy(key), document, bytes: UNFINISHED_FACTOR * cost };
      return Math.max(cost, STEP_BYTES);
    }
    this.#end(key, document, failure);
    return cost;
  }

  /** Whether `finish` must run before anything else uses the batch. The last `add` has then ended its step. */
  get isUnfinished(): boolean {
    return this.#unfinished !== undefined;
  }

  /** Adds the rest of a document with much text. It needs no row, so the key may change meanwhile. */
  *finish(): Work {
    const unfinished = this.#unfinished;
    if (unfinished === undefined) return;
    this.#end(unfinished.key, unfinished.document, yield* this.#extractor.finish(this.builder));
    this.#unfinished = undefined;
  }

  #end(key: Uint8Array, document: DocumentRow, failure: string | undefined): void {
    if (failure === undefined) return this.builder.endDocument(document);
    this.#owner.onFailure(key, failure);
    // An invalid hash becomes valid when its invalid field expires. A search finds it then by a document that never matches.
    if (document.fieldExpiryMs !== 0) this.builder.endDocument({ ...document, expiresAtMs: ALWAYS_EXPIRED_MS });
  }

  readonly #extract = (document: Document): string | undefined =>
    this.#extractor.extract(document, this.builder, this.#owner.directTextBytes);
}
