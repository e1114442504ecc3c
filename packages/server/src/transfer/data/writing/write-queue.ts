import { Mutex, Semaphore } from "async-mutex";
import { IN_FLIGHT_BYTES_MAX, KEY_COST_BYTES, UNSPOOLED_BYTES_MAX, WRITE_BATCH_BYTES, weightOf } from "../limits.ts";
import type { DataRecord } from "../record.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { ChunkedValue, disposeValue } from "../values/value.ts";

interface Batch {
  readonly records: DataRecord[];
  readonly hashes: number[];
  /** The ends of the earlier batches that may have one of the same keys. */
  readonly after: (Promise<void> | undefined)[];
  cost: number;
  done?: Promise<void>;
}

/**
 * Gathers records into batches of one database, and bounds the memory of those in flight. Records with the same key, as
 * in concatenated exports, are written in order.
 */
export class WriteQueue {
  readonly #write: (records: readonly DataRecord[]) => Promise<void>;
  readonly #budget: Semaphore = new Semaphore(IN_FLIGHT_BYTES_MAX);
  /** Calls of `take` do not interleave, because records of different databases cannot share a batch. */
  readonly #mutex: Mutex = new Mutex();
  /** The last unfinished batch for each hash of a key. */
  readonly #batchOf: Map<number, Batch> = new Map();
  /** It starts when it is full, or at the end of an event-loop iteration in which no other batch is in flight. */
  #open: Batch | undefined;
  #inFlight = 0;
  #failure: unknown;

  constructor(write: (records: readonly DataRecord[]) => Promise<void>) {
    this.#write = write;
  }

  /** Resolves when all records are queued. Rejects if an earlier batch has failed. */
  take(records: readonly DataRecord[]): Promise<void> {
    return this.#mutex.runExclusive(async () => {
      const costs = records.map((record) => weightOf(costOf(record)));
      for (let at = 0; at < records.length; ) {
        // One wait covers a batch's worth of records, because a wait costs more than a small record.
        let [end, cost] = [at + 1, costs[at] as number];
        while (end < records.length && cost + (costs[end] as number) <= WRITE_BATCH_BYTES)
          cost += costs[end++] as number;
        await this.#budget.acquire(cost);
        if (this.#failure !== undefined) {
          this.#budget.release(cost);
          throw this.#failure;
        }
        for (; at < end; at += 1) this.#add(records[at] as DataRecord, costs[at] as number);
      }
    });
  }

  /** Resolves when all records are written. */
  async end(): Promise<void> {
    await this.#mutex.runExclusive(() => this.#budget.waitForUnlock(IN_FLIGHT_BYTES_MAX));
    if (this.#failure !== undefined) throw this.#failure;
  }

  #add(record: DataRecord, cost: number): void {
    const hash = hashOf(record.key);
    const earlier = this.#batchOf.get(hash);
    if (earlier === this.#open || this.#open?.records[0]?.database !== record.database) this.#start();
    if (this.#open === undefined) setImmediate(() => this.#startIfIdle());
    const batch = (this.#open ??= { records: [], hashes: [], after: [], cost: 0 });
    if (earlier !== undefined) batch.after.push(earlier.done);
    batch.records.push(record);
    batch.hashes.push(hash);
    batch.cost += cost;
    this.#batchOf.set(hash, batch);
    if (batch.cost >= WRITE_BATCH_BYTES) this.#start();
  }

  /** The target's cost for each key is lower in a full batch. */
  #startIfIdle(): void {
    if (this.#inFlight === 0) this.#start();
  }

  #start(): void {
    if (this.#open !== undefined) this.#open.done = this.#run(this.#open);
    this.#open = undefined;
  }

  async #run(batch: Batch): Promise<void> {
    this.#inFlight += 1;
    try {
      for (const earlier of batch.after) await earlier;
      await this.#write(batch.records).finally(() => {
        for (const { value } of batch.records) disposeValue(value);
      });
    } catch (error) {
      this.#failure ??= error;
    }
    for (const hash of batch.hashes) if (this.#batchOf.get(hash) === batch) this.#batchOf.delete(hash);
    this.#budget.release(batch.cost);
    this.#inFlight -= 1;
    setImmediate(() => this.#startIfIdle());
  }
}

const heldBytesOf = ({ type, cost }: ChunkedValue): number =>
  Math.min(cost, TRANSFER_TYPES[type].module?.wholeBytesMax ?? UNSPOOLED_BYTES_MAX);

const costOf = ({ key, value }: DataRecord): number =>
  KEY_COST_BYTES + key.length + (value instanceof ChunkedValue ? heldBytesOf(value) : value.length);

/** FNV-1a. A collision only makes one batch wait for another. */
function hashOf(key: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 0; at < key.length; at += 1) hash = Math.imul(hash ^ (key[at] as number), 0x01000193);
  return hash;
}
