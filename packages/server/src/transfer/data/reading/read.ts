import { setTimeout as sleep } from "node:timers/promises";
import { keySlot, RespError } from "@sherd/client";
import { Semaphore } from "async-mutex";
import { KEY_BYTES_MAX } from "../../../core/base/index.ts";
import { valueTypeNamed } from "../../../core/execution/commands/index.ts";
import type { ValueType } from "../../../core/rdb/index.ts";
import {
  BATCH_KEYS_MAX,
  BUSY_COLLECTION_BYTES_MAX,
  IN_FLIGHT_BYTES_MAX,
  KEY_COST_BYTES,
  READ_ATTEMPTS_MAX,
  RETRY_DELAY_MS,
  SHORT_VALUE_BYTES_MAX,
  SMALL_COLLECTION_BYTES_MAX,
  UNSPLIT_STRING_BYTES_MAX,
  weightOf,
} from "../limits.ts";
import type { DataRecord, Sink } from "../record.ts";
import { groupsOf, ShardBatches } from "../store/shard-batches.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { recordOf } from "../values/small-values.ts";
import { DumpReader, sizeCommands } from "./read-dumps.ts";
import { readIncrementally } from "./read-incrementally.ts";
import { type Attempt, type KeyReplies, type Source, UnreadableKey } from "./source.ts";

/** Members take several times the memory here that they take in a server's compact encodings. */
const MEMORY_EXPANSION_FACTOR = 8;

const REASONS = {
  changed: `it was written during each of ${READ_ATTEMPTS_MAX} attempts to read it`,
  disconnected: `the connection or the leader was lost during the last of ${READ_ATTEMPTS_MAX} attempts to read it`,
} as const;

/**
 * Reads keys of one database. The value and the expiry time of each key are from one moment. Deleted keys are skipped.
 */
export class Reader {
  readonly source: Source;
  readonly #budget: Semaphore = new Semaphore(IN_FLIGHT_BYTES_MAX);
  readonly #shards: ShardBatches;
  readonly #dumps: DumpReader;

  constructor(source: Source) {
    this.#shards = new ShardBatches(source.store);
    this.#dumps = new DumpReader(source);
    this.source = source;
  }

  /** Resolves when the sink has received each key that exists, as a record or as left out. */
  async read(keys: readonly Uint8Array[], sink: Sink): Promise<void> {
    for (const key of keys) {
      if (key.length > KEY_BYTES_MAX) await this.#leaveOut(key, `the key is longer than ${KEY_BYTES_MAX} bytes`, sink);
    }
    const readable = keys.filter(({ length }) => length <= KEY_BYTES_MAX);
    if (!this.#shards.isAvailable) return this.#readBySlot(readable, sink);
    const batches = await this.#shards.split(readable, (key) => key);
    await Promise.all(batches.map((batch) => this.#readShard(batch, sink)));
  }

  #withinBudget<T>(cost: number, work: () => Promise<T>): Promise<T> {
    return this.#budget.runExclusive(work, weightOf(cost));
  }

  /** Reads the small values with one command, and then the others. */
  async #readShard(keys: readonly Uint8Array[], sink: Sink): Promise<void> {
    const others: Uint8Array[] = [];
    await this.#withinBudget(keys.length * (SHORT_VALUE_BYTES_MAX + KEY_COST_BYTES), async () => {
      const replies = await this.#shards.send(keys, ["SHERD.MDUMP", ...keys]);
      const records: DataRecord[] = [];
      keys.forEach((key, at) => {
        const reply = replies[at];
        const record = reply instanceof Uint8Array ? recordOf(this.source.store.database, key, reply) : undefined;
        if (record !== undefined) records.push(record);
        else if (reply !== null) others.push(key);
      });
      if (records.length > 0) await sink.take(records);
    });
    await this.#readBySlot(others, sink);
  }

  /** In a cluster, the keys of a transaction must be in one slot. */
  async #readBySlot(keys: readonly Uint8Array[], sink: Sink): Promise<void> {
    const batches = groupsOf(keys, BATCH_KEYS_MAX, this.source.store.topology.kind === "single" ? () => 0 : keySlot);
    await Promise.all(batches.map((batch) => this.#readBatch(batch, sink)));
  }

  /** Reads the short strings together, then the small collections, and then every other key by itself. */
  async #readBatch(keys: readonly Uint8Array[], sink: Sink): Promise<void> {
    const { store } = this.source;
    const others: Uint8Array[] = [];
    await this.#withinBudget(keys.length * (SHORT_VALUE_BYTES_MAX + KEY_COST_BYTES), async () => {
      const records: DataRecord[] = [];
      const prefixes = await this.#readPrefixes(keys);
      for (const [at, key] of keys.entries()) {
        const prefix = prefixes[at];
        if (prefix?.exists === false) continue;
        const value = prefix?.replies[0];
        // Kvrocks may put other words before the error's code.
        if (value instanceof RespError && !value.message.includes("WRONGTYPE"))
          throw store.failure("reading", key, value);
        if (value instanceof Uint8Array && value.length < SHORT_VALUE_BYTES_MAX) {
          records.push({ database: store.database, key, value, expiresAtMs: prefix?.expiresAtMs });
        } else others.push(key);
      }
      if (records.length > 0) await sink.take(records);
    });
    const rest = await this.#readSmallCollections(others, sink);
    await Promise.all(rest.map((key) => this.#readAlone(key, sink)));
  }

  /** Returns the keys that remain to be read. */
  async #readSmallCollections(candidates: readonly Uint8Array[], sink: Sink): Promise<readonly Uint8Array[]> {
    const { keys, bytes } = await this.#dumps.select(candidates);
    if (keys.length === 0) return candidates;
    return this.#withinBudget(keys.length * KEY_COST_BYTES + bytes * MEMORY_EXPANSION_FACTOR, async () => {
      const records = await this.#dumps.read(keys);
      const done = new Set(records.map(({ key }) => key));
      if (records.length > 0) await sink.take(records);
      return candidates.filter((key) => !done.has(key));
    });
  }

  /**
   * Reads the start of each value with GETRANGE, as if it were a string. The result is undefined for a key that kept
   * changing.
   */
  async #readPrefixes(keys: readonly Uint8Array[]): Promise<(KeyReplies | undefined)[]> {
    const last = String(SHORT_VALUE_BYTES_MAX - 1);
    const result = await this.source.readAtomically(keys, (key) => [["GETRANGE", key, "0", last]]);
    if (Array.isArray(result)) return result;
    if (keys.length === 1 && result === "changed") return [undefined];
    if (keys.length === 1) throw this.source.store.failure("reading", keys[0] as Uint8Array, result);
    // The values together may be more than sherd loads for one transaction.
    const middle = keys.length >> 1;
    return [...(await this.#readPrefixes(keys.slice(0, middle))), ...(await this.#readPrefixes(keys.slice(middle)))];
  }

  async #readAlone(key: Uint8Array, sink: Sink): Promise<void> {
    try {
      await this.#readUntilConsistent(key, sink);
    } catch (error) {
      if (!(error instanceof UnreadableKey)) throw error;
      await this.#leaveOut(key, error.message, sink);
    }
  }

  async #readUntilConsistent(key: Uint8Array, sink: Sink): Promise<void> {
    let previous: Attempt | undefined;
    for (let attempts = 1; ; ) {
      const size = await this.#sizeOf(key);
      if (size === undefined) return;
      const plan = planOf(size.type, size.bytes, previous);
      const attempt = await this.#withinBudget(plan.cost, async () => {
        const result = await plan.read(this.source, key, size.type);
        if (result.status !== "read") return result;
        const { value, expiresAtMs } = result;
        await sink.take([{ database: this.source.store.database, key, value, expiresAtMs }]);
        return result;
      });
      if (attempt.status === "read" || attempt.status === "gone") return;
      previous = attempt;
      if (attempt.status === "too-large") continue;
      if (attempts === READ_ATTEMPTS_MAX) throw new UnreadableKey(REASONS[attempt.status]);
      await sleep(RETRY_DELAY_MS * attempts);
      attempts += 1;
    }
  }

  /** The type of the key and an estimate of its size, or undefined if the key is gone. */
  async #sizeOf(key: Uint8Array): Promise<{ readonly type: ValueType; readonly bytes: number } | undefined> {
    const { store } = this.source;
    const [name, usage] = await store.pipeline(key, sizeCommands(key));
    if (name === "none") return undefined;
    if (typeof name !== "string") throw store.failure("reading", key, name);
    const type = valueTypeNamed(name);
    if (type === undefined) throw new UnreadableKey(`the type ${name} is not supported`);
    const probe = TRANSFER_TYPES[type].module?.probe(key);
    const reason = probe && (await this.source.whyUnavailable("source", key, probe));
    if (reason !== undefined) throw new UnreadableKey(reason);
    const bytes = await TRANSFER_TYPES[type].estimateBytes(store, key, typeof usage === "number" ? usage : undefined);
    return { type, bytes };
  }

  #leaveOut(key: Uint8Array, reason: string, sink: Sink): Promise<void> {
    return sink.leaveOut({ database: this.source.store.database, key, reason });
  }
}

const readWhole: typeof readIncrementally = (source, key, type) => TRANSFER_TYPES[type].readWhole(source, key);

interface Plan {
  readonly read: typeof readWhole;
  readonly cost: number;
}

/** An incremental read takes half of the budget, so at most two run at a time. */
const INCREMENTAL: Plan = { read: readIncrementally, cost: IN_FLIGHT_BYTES_MAX / 2 };

function planOf(type: ValueType, bytes: number, previous: Attempt | undefined): Plan {
  if (previous?.status === "too-large") return INCREMENTAL;
  const { lineForm, module } = TRANSFER_TYPES[type];
  if (module !== undefined && bytes <= module.wholeBytesMax) return { read: readWhole, cost: KEY_COST_BYTES + bytes };
  if (module === undefined && lineForm === "bytes")
    return bytes <= UNSPLIT_STRING_BYTES_MAX ? { read: readWhole, cost: KEY_COST_BYTES + bytes } : INCREMENTAL;
  if (bytes <= SMALL_COLLECTION_BYTES_MAX)
    return { read: readWhole, cost: KEY_COST_BYTES + bytes * MEMORY_EXPANSION_FACTOR };
  // An incremental read never succeeds for a key that is written all the time. A single transaction does, but needs
  // more memory.
  const measured = previous?.status === "changed" ? previous.cost : undefined;
  const fits =
    measured !== undefined && measured <= BUSY_COLLECTION_BYTES_MAX && bytes <= 2 * BUSY_COLLECTION_BYTES_MAX;
  return fits ? { read: readWhole, cost: IN_FLIGHT_BYTES_MAX } : INCREMENTAL;
}
