import { Reader } from "../reading/read.ts";
import { Source } from "../reading/source.ts";
import { type DataRecord, KeyTally, type Sink } from "../record.ts";
import type { Store } from "../store/store.ts";
import { compare, EXPIRY_TOLERANCE_MS } from "./compare.ts";
import { WriteQueue } from "./write-queue.ts";

/** Takes records as a `Writer` does, but only finds the keys for which the store has another value or expiry time. */
export class DifferenceFinder implements Sink {
  readonly #store: Store;
  readonly #differing: KeyTally = new KeyTally();
  readonly #readers: Map<number, Promise<Reader>> = new Map();
  readonly #queue: WriteQueue = new WriteQueue((batch) => this.#compare(batch));

  constructor(store: Store) {
    this.#store = store;
  }

  take(records: readonly DataRecord[]): Promise<void> {
    return this.#queue.take(records);
  }

  leaveOut(): Promise<void> {
    return Promise.resolve();
  }

  /** Resolves when all records are compared. */
  async end(): Promise<KeyTally> {
    await this.#queue.end();
    return this.#differing;
  }

  async #compare(batch: readonly DataRecord[]): Promise<void> {
    const { database } = batch[0] as DataRecord;
    const reader = this.#readers.get(database) ?? this.#open(database);
    this.#readers.set(database, reader);
    const comparisons = await compare(await reader, batch, EXPIRY_TOLERANCE_MS);
    for (const [at, record] of batch.entries()) if (comparisons[at] === "different") this.#differing.add(record);
  }

  async #open(database: number): Promise<Reader> {
    const store = database === this.#store.database ? this.#store : await this.#store.openDatabase(database);
    return new Reader(await Source.open(store));
  }
}
