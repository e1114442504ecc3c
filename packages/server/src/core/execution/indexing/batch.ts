import { coverageProbe, type Slot } from "../../base/index.ts";
import { type Document, Extractor, type Schema, type Stemmers } from "../../search/index.ts";
import { SegmentBuilder, type SegmentOptions } from "../../segments/index.ts";
import type { Row } from "../../storage/store/index.ts";
import { type DocumentSource, fieldExpiryOf, hasPages, isOfType, ttlOf } from "../state-machine/index.ts";
import { MISSED } from "./read-documents.ts";

/** The cost of a key besides its value. */
const KEY_COST = 2_048;
/** This time has passed even while expiry is suspended. */
const ALWAYS_EXPIRED_MS = -1;

/** The documents that an index has omitted. */
export interface Failures {
  readonly count: number;
  readonly lastKey: string;
  readonly lastReason: string;
}

export interface BatchOwner {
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

  constructor(source: DocumentSource, schema: Schema, options: SegmentOptions, stemmers: Stemmers, owner: BatchOwner) {
    this.#source = source;
    this.#schema = schema;
    this.#extractor = new Extractor(schema, stemmers);
    this.#options = options;
    this.#owner = owner;
    this.builder = new SegmentBuilder(options);
  }

  take(): SegmentBuilder {
    const { builder } = this;
    this.builder = new SegmentBuilder(this.#options);
    return builder;
  }

  /**
   * Replaces the key's document, as an attempt of `readDocuments`. `scanned` is a row without pages that may be older
   * than the current one. Expired keys and fields are indexed too, so that an index does not depend on the time.
   */
  add(slot: Slot, key: Uint8Array, hash: number, mayBeIndexed: boolean, scanned?: Row): number {
    const source = this.#source;
    const row = scanned ?? source.rowOfType(slot, key, this.#schema.keyType, false);
    if (row === undefined) return MISSED;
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
    if (failure !== undefined) this.#owner.onFailure(key, failure);
    const fieldExpiryMs = fieldExpiryOf(row);
    // An invalid hash becomes valid when its invalid field expires. A search finds it then by a document that never matches.
    if (failure === undefined || fieldExpiryMs !== 0) {
      const expiresAtMs = failure === undefined ? ttlOf(row) : ALWAYS_EXPIRED_MS;
      this.builder.endDocument({ slot, version: row.version, expiresAtMs, fieldExpiryMs });
    }
    return KEY_COST + 4 * row.payload.length + source.workBytes;
  }

  readonly #extract = (document: Document): string | undefined => this.#extractor.extract(document, this.builder);
}
