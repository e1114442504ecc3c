import { RespError } from "@sherd/client";
import { LEVEL_2_REQUEST_LIMITS, SherdError, STRING_BYTES_MAX, VALUE_BYTES_MAX } from "../../core/base/index.ts";
import { Budget } from "./budget.ts";
import { digestOf } from "./digest.ts";
import { IN_FLIGHT_BYTES_MAX, KEY_COST_BYTES, SCRIPT_COMMAND_WORDS_MAX, UNSPOOLED_BYTES_MAX } from "./limits.ts";
import { Reader } from "./read.ts";
import { type DataRecord, KeyTally, LeftOut, type LeftOutKey, type Sink } from "./record.ts";
import { textOf } from "./replies.ts";
import { Source } from "./source.ts";
import { type Outcome, storeStaged } from "./staging.ts";
import type { Store } from "./store.ts";
import { ChunkedValue, disposeValue } from "./value.ts";

/**
 * What happens to a key that the target already has:
 *
 * - `compare`: it is kept, and reported if it differs, so an interrupted run can be repeated.
 * - `skip`: it is kept whatever it holds.
 * - `replace`: it gets the record's value and expiry time.
 */
export type Existing = "compare" | "skip" | "replace";

export interface Written {
  stored: number;
  /** Keys that already existed with the same value and expiry time or, with `skip`, with any. */
  existing: number;
  /** Keys that expired before they could be stored. */
  expired: number;
  /** Keys that already existed with another value or expiry time, and were kept. */
  readonly differing: KeyTally;
  /** Keys that the source did not deliver or that the target cannot hold. */
  readonly leftOut: LeftOut;
}

/**
 * Servers before Redis 7 report expiry times relative to their clock, so the same time may read slightly differently.
 */
export const EXPIRY_TOLERANCE_MS = 1_000;

/**
 * Writes records to a store, several at a time. Each key appears atomically with its whole value and its expiry time.
 */
export class Writer implements Sink {
  readonly written: Written = { stored: 0, existing: 0, expired: 0, differing: new KeyTally(), leftOut: new LeftOut() };
  readonly #store: Store;
  readonly #existing: Existing;
  /** Each database has its own connections, and a reader for comparing existing keys. */
  readonly #databases: Map<number, Promise<Reader>> = new Map();
  readonly #budget: Budget = new Budget(IN_FLIGHT_BYTES_MAX);
  #failure: unknown;

  private constructor(store: Store, existing: Existing) {
    this.#store = store;
    this.#existing = existing;
  }

  static async open(store: Store, existing: Existing): Promise<Writer> {
    const { version = "" } = store.topology;
    if (/^([0-5]|6\.[01])\./.test(version)) {
      const detail = `${store.name} runs Redis ${version}, which has no SET with PXAT. Writing needs Redis 6.2 or newer.`;
      throw new SherdError("SHERD_OPERATION_FAILED", detail);
    }
    const writer = new Writer(store, existing);
    await writer.#readerOf(store.database);
    return writer;
  }

  /** Resolves when all records are in flight. Rejects if an earlier record could not be stored. */
  async take(records: readonly DataRecord[]): Promise<void> {
    for (const record of records) {
      const { key, value } = record;
      const bytes = value instanceof ChunkedValue ? Math.min(value.cost, UNSPOOLED_BYTES_MAX) : value.length;
      const cost = KEY_COST_BYTES + key.length + bytes;
      await this.#budget.enter(cost);
      if (this.#failure !== undefined) {
        this.#budget.leave(cost);
        throw this.#failure;
      }
      void this.#write(record)
        .catch((error: unknown) => {
          this.#failure ??= error;
        })
        .finally(() => {
          disposeValue(value);
          this.#budget.leave(cost);
        });
    }
  }

  leaveOut(key: LeftOutKey): Promise<void> {
    this.written.leftOut.add(key);
    return Promise.resolve();
  }

  /** Resolves when all records are stored. */
  async end(): Promise<void> {
    await this.#budget.idle();
    if (this.#failure !== undefined) throw this.#failure;
  }

  #readerOf(database: number): Promise<Reader> {
    let reader = this.#databases.get(database);
    if (reader === undefined) {
      const store =
        database === this.#store.database ? Promise.resolve(this.#store) : this.#store.openDatabase(database);
      reader = store.then(async (opened) => new Reader(await Source.open(opened)));
      this.#databases.set(database, reader);
    }
    return reader;
  }

  async #write(record: DataRecord, isRetry = false): Promise<void> {
    const { written } = this;
    if (record.expiresAtMs !== undefined && record.expiresAtMs <= Date.now()) {
      written.expired += 1;
      return;
    }
    const reader = await this.#readerOf(record.database);
    const { key, value } = record;
    const reason =
      (await whyKeyTooLong(key, reader.source.store)) ??
      (value instanceof ChunkedValue
        ? (whyUnstorable(value, reader.source) ?? (await whyTooLarge(key, value, reader.source.store)))
        : undefined);
    if (reason !== undefined) return this.leaveOut({ ...record, reason });

    let commits = 0;
    const outcome = await storeRecord(reader.source.store, record, this.#existing === "replace", () => {
      commits += 1;
    });
    if (outcome !== "exists") written[outcome] += 1;
    else if (this.#existing === "skip") written.existing += 1;
    else {
      const comparison = await compare(reader, record);
      // After a lost reply, the key that exists may be the one that this writer stored.
      if (comparison === "same") written[commits > 1 ? "stored" : "existing"] += 1;
      else if (comparison === "gone" && !isRetry) await this.#write(record, true);
      else written.differing.add(record);
    }
  }
}

/** The name and the id in the step of a stream entry do not count towards the entry's size limit. */
const STEP_OVERHEAD_BYTES = 64;
/** A script runs by the rules of its shard's format level, and only level 3 accepts this offset. */
const LEVEL_PROBE = `return redis.pcall('getbit', KEYS[1], '${STRING_BYTES_MAX * 8 - 1}')`;

async function whyKeyTooLong(key: Uint8Array, store: Store): Promise<string | undefined> {
  const { keyBytesMax } = LEVEL_2_REQUEST_LIMITS;
  if (store.topology.kind !== "sherd" || key.length <= keyBytesMax) return undefined;
  const reply = await store.call(key, ["EXISTS", key]);
  if (!(reply instanceof RespError) || !/key is \d+ bytes long/.test(reply.message)) return undefined;
  return `the target stores keys of up to ${keyBytesMax} bytes until it is upgraded`;
}

async function whyTooLarge(key: Uint8Array, value: ChunkedValue, store: Store): Promise<string | undefined> {
  const isString = value.type === "string";
  const bytes = isString ? value.bytes : value.largestItemBytes - (value.type === "stream" ? STEP_OVERHEAD_BYTES : 0);
  if (store.topology.kind !== "sherd" || bytes <= VALUE_BYTES_MAX) return undefined;
  if (bytes > STRING_BYTES_MAX) return `sherd stores strings of up to ${STRING_BYTES_MAX} bytes`;
  const reply = await store.call(key, ["EVAL", LEVEL_PROBE, "1", key]);
  if (!(reply instanceof RespError) || !/bit offset|unknown command/.test(reply.message)) return undefined;
  return `the target stores ${isString ? "strings" : "members"} of up to ${VALUE_BYTES_MAX} bytes until it is upgraded`;
}

function whyUnstorable(value: ChunkedValue, { hasFieldExpiry }: Source): string | undefined {
  if (value.type === "hash" && value.widestItem > 2 && !hasFieldExpiry) {
    return "the target does not support hash fields with a TTL, which need Redis 7.4 or Valkey 9";
  }
  if (value.widestItem <= SCRIPT_COMMAND_WORDS_MAX) return undefined;
  for (const step of value.items()) {
    // A `deleted` step may be wider, because it becomes several commands.
    if (step.length <= SCRIPT_COMMAND_WORDS_MAX || textOf(step[0]) === "deleted") continue;
    return `a stream entry has more than ${SCRIPT_COMMAND_WORDS_MAX / 2 - 1} fields`;
  }
  return undefined;
}

/** Encoding a word for every key would cost as much as the rest of its command. */
const [SET, NX, PXAT] = [Buffer.from("SET"), Buffer.from("NX"), Buffer.from("PXAT")];

async function storeRecord(
  store: Store,
  record: DataRecord,
  replaces: boolean,
  onCommit: () => void,
): Promise<Outcome> {
  const { key, value, expiresAtMs } = record;
  if (value instanceof ChunkedValue) return storeStaged({ store, record, value, replaces, onCommit });
  const expiry = expiresAtMs === undefined ? [] : [PXAT, Buffer.from(String(expiresAtMs))];
  const reply = await store.call(key, [SET, key, value, ...expiry, ...(replaces ? [] : [NX])], onCommit);
  if (reply !== "OK" && reply !== null) throw store.failure("storing", key, reply);
  return reply === null ? "exists" : "stored";
}

/** Compares the record with what the store has under its key. */
async function compare(reader: Reader, record: DataRecord): Promise<"same" | "different" | "gone"> {
  let result: "same" | "different" | "gone" = "gone";
  await reader.read([record.key], {
    async take(records) {
      const found = records[0] as DataRecord;
      result = isSame(found, record) ? "same" : "different";
      disposeValue(found.value);
    },
    async leaveOut() {
      result = "different";
    },
  });
  return result;
}

function isSame(one: DataRecord, other: DataRecord): boolean {
  const isSameExpiry =
    one.expiresAtMs === undefined || other.expiresAtMs === undefined
      ? one.expiresAtMs === other.expiresAtMs
      : Math.abs(one.expiresAtMs - other.expiresAtMs) <= EXPIRY_TOLERANCE_MS;
  const nowMs = Date.now();
  return isSameExpiry && digestOf(one.value, nowMs) === digestOf(other.value, nowMs);
}
