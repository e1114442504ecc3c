import { RespError, type RespValue } from "@sherd/client";
import { Semaphore } from "async-mutex";
import { SherdError } from "../../../core/base/index.ts";
import { IN_FLIGHT_BYTES_MAX, weightOf } from "../limits.ts";
import { Reader } from "../reading/read.ts";
import { Source } from "../reading/source.ts";
import { type DataRecord, KeyTally, LeftOut, type LeftOutKey, type Sink } from "../record.ts";
import type { Command, Word } from "../store/replies.ts";
import { ShardBatches } from "../store/shard-batches.ts";
import type { Call, Store } from "../store/store.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { smallValueOf } from "../values/small-values.ts";
import { ChunkedValue, firstPart } from "../values/value.ts";
import { compare, EXPIRY_TOLERANCE_MS } from "./compare.ts";
import { restoreCommand, setCommand, sparseSetCommand } from "./create-command.ts";
import { type Outcome, storeStaged } from "./staging.ts";
import { WriteQueue } from "./write-queue.ts";

/**
 * What happens to a key that the target already has:
 *
 * - `compare`: it is kept, and reported if it differs, so an interrupted run can be repeated.
 * - `skip`: the same, but the command does not count a difference as a failure.
 * - `replace`: it gets the record's value and expiry time.
 */
export type Existing = "compare" | "skip" | "replace";

/** How the releases of Redis and sherd refuse a command that is disabled or not allowed, also within a script. */
const FORBIDDEN = /NOPERM|no permissions|can't run this command|unknown (\w+ )?command/i;

export interface Written {
  stored: number;
  /** Keys that already existed with the same value and expiry time. */
  existing: number;
  /** Keys that expired before they could be stored. */
  expired: number;
  /** Keys that already existed with another value or expiry time, and were kept. */
  readonly differing: KeyTally;
  /** Keys that the source did not deliver or that the target cannot hold. */
  readonly leftOut: LeftOut;
}

export const nothingWritten = (): Written => ({
  stored: 0,
  existing: 0,
  expired: 0,
  differing: new KeyTally(),
  leftOut: new LeftOut(),
});

interface WriterOptions {
  /** Also stores what has expired, for a target in which expiry is suspended. */
  readonly keepsExpired?: boolean;
  /** Becomes `written.differing`. */
  readonly differing?: KeyTally | undefined;
}

/**
 * Writes records to a store, in batches. Each key appears atomically with its whole value and its expiry time.
 */
export class Writer implements Sink {
  readonly written: Written;
  readonly #store: Store;
  readonly #existing: Existing;
  /** Each database has its own connections, and a reader for comparing existing keys. */
  readonly #databases: Map<number, Promise<Database>> = new Map();
  readonly #queue: WriteQueue = new WriteQueue((batch) => this.#writeBatch(batch));
  /** The queue's budget does not count holes, so this one limits the strings whose holes are filled in. */
  readonly #expanded: Semaphore = new Semaphore(IN_FLIGHT_BYTES_MAX);
  /** RESTORE creates a collection several times faster than a script does. Only sherd validates its payload fully. */
  #usesRestore: boolean;
  /** Returns the time up to which keys and fields are skipped as expired. */
  readonly #cutoffMs: () => number;

  private constructor(store: Store, existing: Existing, keepsExpired: boolean, differing: KeyTally) {
    this.written = { ...nothingWritten(), differing };
    this.#cutoffMs = keepsExpired ? () => 0 : () => Date.now();
    this.#store = store;
    this.#existing = existing;
    this.#usesRestore = store.topology.kind === "sherd";
  }

  static async open(
    store: Store,
    existing: Existing,
    { keepsExpired = false, differing = new KeyTally() }: WriterOptions = {},
  ): Promise<Writer> {
    const { version = "" } = store.topology;
    if (/^([0-5]|6\.[01])\./.test(version)) {
      const detail = `${store.name} runs Redis ${version}, which has no SET with PXAT. Writing needs Redis 6.2 or newer.`;
      throw new SherdError("SHERD_OPERATION_FAILED", detail);
    }
    const writer = new Writer(store, existing, keepsExpired, differing);
    await writer.#open(store.database);
    return writer;
  }

  /** Resolves when all records are in flight. Rejects if an earlier record could not be stored. */
  take(records: readonly DataRecord[]): Promise<void> {
    return this.#queue.take(records);
  }

  leaveOut(key: LeftOutKey): Promise<void> {
    this.written.leftOut.add(key);
    return Promise.resolve();
  }

  /** Resolves when all records are stored. */
  end(): Promise<void> {
    return this.#queue.end();
  }

  #open(number: number): Promise<Database> {
    let database = this.#databases.get(number);
    if (database === undefined) {
      const store = number === this.#store.database ? Promise.resolve(this.#store) : this.#store.openDatabase(number);
      database = store.then(async (opened) => ({
        reader: new Reader(await Source.open(opened)),
        shards: new ShardBatches(opened),
      }));
      this.#databases.set(number, database);
    }
    return database;
  }

  /** In sherd, the small values of a shard share a command. */
  async #writeBatch(batch: readonly DataRecord[]): Promise<void> {
    const database = await this.#open((batch[0] as DataRecord).database);
    const { reader, shards } = database;
    if (!shards.isAvailable) return this.#writeEach(reader, batch);
    const groups = await shards.split(batch, ({ key }) => key);
    await awaitAll(groups.map((records) => this.#writeShard(database, records)));
  }

  async #writeShard({ reader, shards }: Database, records: readonly DataRecord[]): Promise<void> {
    const nowMs = this.#cutoffMs();
    const command: Word[] = ["SHERD.MRESTORE", this.#existing === "replace" ? "REPLACE" : "NX"];
    const [small, others, refused, existing]: [DataRecord[], DataRecord[], DataRecord[], Sent[]] = [[], [], [], []];
    for (const record of records) {
      const value = hasExpired(record, nowMs) ? undefined : smallValueOf(record);
      (value === undefined ? others : small).push(record);
      if (value !== undefined) command.push(record.key, value);
    }
    const writeSmall = async (): Promise<void> => {
      let sends = 0;
      const keys = small.map(({ key }) => key);
      const replies = await shards.send(keys, command, () => (sends += 1));
      small.forEach((record, at) => {
        if (replies[at] === 1) this.written.stored += 1;
        else if (replies[at] === 0) existing.push({ record, sends });
        else refused.push(record);
      });
      await awaitAll([this.#keep(reader, existing), this.#writeEach(reader, refused, Math.max(0, sends - 1))]);
    };
    await awaitAll([writeSmall(), this.#writeEach(reader, others)]);
  }

  /**
   * Most records need one command, and those are sent together. The others are written one by one at the same time.
   * `sends` counts the earlier attempts that may have stored them.
   */
  async #writeEach(reader: Reader, records: readonly DataRecord[], sends = 0): Promise<void> {
    if (records.length === 0) return;
    const nowMs = this.#cutoffMs();
    const [calls, others]: [RecordCall[], DataRecord[]] = [[], []];
    for (const record of records) {
      const command = hasExpired(record, nowMs) ? undefined : this.#commandOf(record);
      if (command === undefined) others.push(record);
      else calls.push({ key: record.key, command, sends, result: undefined, record });
    }
    await awaitAll([this.#writeTogether(reader, calls), ...others.map((record) => this.#writeAlone(reader, record))]);
  }

  #commandOf(record: DataRecord): Command | undefined {
    const { value } = record;
    const replaces = this.#existing === "replace";
    const keepsHoles = this.#store.topology.kind === "sherd" || value instanceof ChunkedValue;
    const sparse = keepsHoles ? sparseSetCommand(record, replaces) : undefined;
    if (sparse !== undefined) return sparse;
    if (!(value instanceof ChunkedValue)) return setCommand(record, value, replaces);
    return this.#usesRestore ? restoreCommand(record, value, replaces) : undefined;
  }

  async #writeTogether(reader: Reader, calls: readonly RecordCall[]): Promise<void> {
    const { store } = reader.source;
    await store.callEach(calls);
    const [existing, refused, forbidden]: [Sent[], DataRecord[], DataRecord[]] = [[], [], []];
    for (const call of calls) {
      const { record, result } = call;
      if (result === "OK") this.written.stored += 1;
      else if (result === null || (result instanceof RespError && result.kind === "BUSYKEY")) existing.push(call);
      // The user may not run the script for a sparse string, or it exceeds the limits of a script.
      else if (result instanceof RespError && call.command[0] === "EVAL")
        (FORBIDDEN.test(result.message) ? forbidden : refused).push(record);
      else if (result instanceof RespError && record.value instanceof ChunkedValue) {
        // The user or the cluster lacks RESTORE, or only this value does not suit it, such as a set with a member
        // twice.
        if (!result.message.includes("Bad data format")) this.#usesRestore = false;
        refused.push(record);
      } else throw store.failure("storing", record.key, result as RespValue);
    }
    await awaitAll([
      this.#keep(reader, existing),
      ...refused.map((record) => this.#writeAlone(reader, record)),
      ...forbidden.map((record) => this.#writeWithZeros(reader, record)),
    ]);
  }

  /** Stores a short sparse string with SET, because staging would need a script too. */
  #writeWithZeros(reader: Reader, record: DataRecord): Promise<void> {
    const { value } = record;
    if (!(value instanceof ChunkedValue)) return this.#writeAlone(reader, record);
    return this.#expanded.runExclusive(
      () => this.#writeAlone(reader, { ...record, value: Buffer.concat(Array.from(value.items(), firstPart)) }),
      weightOf(value.bytes),
    );
  }

  async #writeAlone(reader: Reader, record: DataRecord, isRetry = false): Promise<void> {
    const { key, value } = record;
    const { source } = reader;
    if (hasExpired(record, this.#cutoffMs())) {
      this.written.expired += 1;
      return;
    }
    const reason =
      value instanceof ChunkedValue ? await TRANSFER_TYPES[value.type].whyUnstorable?.(value, source, key) : undefined;
    if (reason !== undefined) return this.leaveOut({ ...record, reason });

    let sends = 0;
    const outcome = await storeRecord(source.store, record, this.#existing === "replace", this.#cutoffMs, () => {
      sends += 1;
    });
    if (outcome === "exists") await this.#keep(reader, [{ record, sends }], isRetry);
    else this.written[outcome] += 1;
  }

  /** Counts the records whose keys the target already has, and compares them. */
  async #keep(reader: Reader, existing: readonly Sent[], isRetry = false): Promise<void> {
    const { written } = this;
    if (existing.length === 0) return;
    const gone: DataRecord[] = [];
    const comparisons = await compare(
      reader,
      existing.map(({ record }) => record),
      EXPIRY_TOLERANCE_MS,
    );
    for (const [at, { record, sends }] of existing.entries()) {
      // After a lost reply, the key that exists may be the one that this writer stored.
      if (comparisons[at] === "same") written[sends > 1 ? "stored" : "existing"] += 1;
      else if (comparisons[at] === "gone" && !isRetry) gone.push(record);
      else written.differing.add(record);
    }
    await awaitAll(gone.map((record) => this.#writeAlone(reader, record, true)));
  }
}

interface Database {
  readonly reader: Reader;
  readonly shards: ShardBatches;
}

/** A record, and how often the command that creates its key was sent. */
interface Sent {
  readonly record: DataRecord;
  readonly sends: number;
}

interface RecordCall extends Call {
  readonly record: DataRecord;
}

const hasExpired = ({ expiresAtMs }: DataRecord, nowMs: number): boolean =>
  expiresAtMs !== undefined && expiresAtMs <= nowMs;

/** Rejects only when all work has ended, so that no write outlives its values or its share of the budget. */
async function awaitAll(work: readonly Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(work)) if (result.status === "rejected") throw result.reason;
}

async function storeRecord(
  store: Store,
  record: DataRecord,
  replaces: boolean,
  cutoffMs: () => number,
  onCommit: () => void,
): Promise<Outcome> {
  const { key, value } = record;
  if (value instanceof ChunkedValue) return storeStaged({ store, record, value, replaces, cutoffMs, onCommit });
  const reply = await store.call(key, setCommand(record, value, replaces), onCommit);
  if (reply !== "OK" && reply !== null) throw store.failure("storing", key, reply);
  return reply === null ? "exists" : "stored";
}
