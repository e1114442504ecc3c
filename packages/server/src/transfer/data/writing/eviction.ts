/* A store that evicts keys acknowledges every write, so only its counters show that a transfer has not fitted. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Address, addressName, ClientError } from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import { sentence } from "../../../remote/types.ts";
import type { DataRecord } from "../record.ts";
import { countOfKeys } from "../report.ts";
import { Info } from "../store/info.ts";
import { listOf, SHERD_HELLO, textOf } from "../store/replies.ts";
import { keyInSlot, keyOfEachServer } from "../store/slot-keys.ts";
import type { Store } from "../store/store.ts";
import { ChunkedValue } from "../values/value.ts";

/** The counters are read this often, so that a transfer stops before it has displaced many of the target's keys. */
const CHECK_INTERVAL_MS = 1_000;
/** A cluster with a ceiling reports its size at every tick of its nodes, and one without it twice a second. */
const REPORT_DELAY_MS = 1_000;
/** A replaced large value counts until its pages are freed. The size gets this many delays to fall below the ceiling. */
const SIZE_READS_MAX = 5;
/** A server that has not replied after this time counts as unreachable. */
const REPLY_TIMEOUT_MS = 5_000;
/** Eviction stops just below the limit, so a store that stays below this fraction of it has evicted nothing. */
const SURELY_FITS_FRACTION = 0.5;

export interface Limit {
  readonly bytes: number;
  readonly policy: string;
}

type Target = Pick<Store, "call" | "name">;

const memoryOf = async (store: Target, key: Uint8Array = keyInSlot(0)): Promise<Info> =>
  new Info(await store.call(key, ["INFO", "memory"]));

/** Returns the limit above which the store evicts keys. A release of sherd without `max_data_size` evicts none. */
export async function evictionLimitOf(store: Store): Promise<Limit | undefined> {
  const isSherd = store.topology.kind === "sherd";
  for (const key of isSherd ? [keyInSlot(0)] : keyOfEachServer(store)) {
    const info = await memoryOf(store, key);
    if (isSherd && info.refusal !== undefined)
      throw new SherdError(
        "SHERD_OPERATION_FAILED",
        `${store.name} does not tell whether it evicts keys (INFO): ${sentence(info.refusal)}`,
        { advice: "Allow the user +info, and run the command again." },
      );
    const [bytes = 0, policy] = [info.integer(isSherd ? "max_data_size" : "maxmemory"), info.field("maxmemory_policy")];
    if (bytes > 0 && policy !== undefined && policy !== "noeviction") return { bytes, policy };
  }
  return undefined;
}

/** Returns a sentence if the data of a sherd cluster stays above the limit. Call it after the last write. */
export async function describeExcess(store: Target, limit: Limit): Promise<string | undefined> {
  for (let reads = 1; ; reads += 1) {
    await sleep(REPORT_DELAY_MS);
    const bytes = (await memoryOf(store)).integer("data_size");
    if (bytes !== undefined && bytes <= limit.bytes) return undefined;
    if (reads === SIZE_READS_MAX)
      return `${store.name} has ${bytes ?? "an unknown number of"} bytes of data, so maxmemory-policy ${limit.policy} would evict keys to get below the max-data-size of ${limit.bytes} bytes.`;
  }
}

/** sherd evicts nothing while expiry is suspended. Call this before expiry resumes, while all keys are still there. */
export async function mustFitCeiling(store: Store): Promise<void> {
  const limit = store.topology.kind === "sherd" ? await evictionLimitOf(store) : undefined;
  const excess = limit && (await describeExcess(store, limit));
  if (excess !== undefined)
    throw new SherdError("SHERD_OPERATION_FAILED", excess, {
      advice: "Raise max-data-size or set it to 0, and run the command again.",
    });
}

/** The replies to INFO by the servers' names. A server that has not replied has an entry without fields. */
type Readings = ReadonlyMap<string, Info>;

/** Each server counts only its own evictions, and any replica of a shard may lead it for a while. */
async function serversOf(store: Store): Promise<Address[]> {
  if (store.topology.kind === "single") return [store.address];
  const greeting = store.topology.kind === "sherd" ? [SHERD_HELLO] : [];
  const reply = (await store.pipeline(keyInSlot(0), [...greeting, ["CLUSTER", "SLOTS"]])).at(-1);
  const replicas = listOf(reply).flatMap((range) => listOf(range).slice(2).map(listOf));
  const listed = replicas.map(([host, port]) => ({ host: textOf(host) || store.address.host, port: Number(port) }));
  const all = [...store.topology.slots.map(({ leader }) => leader), ...listed];
  return [...new Map(all.map((server) => [addressName(server), server])).values()];
}

async function readServer(store: Store, server: Address): Promise<Info> {
  const connection = store.connect(server);
  const timer = setTimeout(() => connection.destroy(), REPLY_TIMEOUT_MS);
  try {
    return new Info(await connection.call(["INFO"]));
  } catch (error) {
    if (error instanceof ClientError) return new Info(undefined);
    throw error;
  } finally {
    clearTimeout(timer);
    connection.destroy();
  }
}

const readAll = async (store: Store, servers: readonly Address[]): Promise<Readings> =>
  new Map(await Promise.all(servers.map(async (one) => [addressName(one), await readServer(store, one)] as const)));

/** Returns undefined if the count is unknown, because a reply is missing or the server has reset its counter. */
export function evictedBetween(before: Info | undefined, after: Info, elapsedMs: number): number | undefined {
  const [first, last] = [before?.integer("evicted_keys"), after.integer("evicted_keys")];
  if (first === undefined || last === undefined || last < first) return undefined;
  // Both uptimes are rounded to seconds.
  const leastUptime = (before?.integer("uptime_in_seconds") ?? 0) + elapsedMs / 1_000 - 2;
  const hasRestarted = (after.integer("uptime_in_seconds") ?? leastUptime) < leastUptime;
  return hasRestarted ? undefined : last - first;
}

/** Fails a transfer during which the target evicts keys, whether they are the transfer's or others. */
export class EvictionWatch {
  readonly #store: Store;
  readonly #limit: Limit;
  readonly #servers: readonly Address[];
  readonly #first: Readings;
  readonly #startedMs: number = performance.now();
  #checkedMs: number = this.#startedMs;
  /** The size at the start, and that of the records since. */
  #estimatedBytes: number;

  private constructor(store: Store, limit: Limit, servers: readonly Address[], first: Readings, bytes: number) {
    this.#store = store;
    this.#limit = limit;
    this.#servers = servers;
    this.#first = first;
    this.#estimatedBytes = bytes;
  }

  /** Call this before the first write. Returns undefined if the store evicts no keys. */
  static async begin(store: Store): Promise<EvictionWatch | undefined> {
    const limit = await evictionLimitOf(store);
    if (limit === undefined) return undefined;
    const [servers, bytes] = [await serversOf(store), await sizeOf(store)];
    return new EvictionWatch(store, limit, servers, await readAll(store, servers), bytes);
  }

  /** Call this before the records are written. Throws if keys have been evicted. */
  async before(records: readonly DataRecord[]): Promise<void> {
    for (const { key, value } of records)
      this.#estimatedBytes += key.length + (value instanceof ChunkedValue ? value.bytes : value.length);
    if (performance.now() - this.#checkedMs < CHECK_INTERVAL_MS) return;
    // Calls overlap, and one check at a time suffices.
    this.#checkedMs = Number.POSITIVE_INFINITY;
    await this.#check(this.#servers.filter((one) => this.#first.get(addressName(one))?.refusal === undefined));
    this.#checkedMs = performance.now();
  }

  /** Call this after the last write. Throws if keys have been evicted, are about to be, or may have been. */
  async end(): Promise<void> {
    const [store, limit] = [this.#store, this.#limit];
    // Redis evicts before it runs the next command. sherd does so in the background.
    const excess = store.topology.kind === "sherd" ? await describeExcess(store, limit) : undefined;
    const unknown = await this.#check([...this.#servers, ...(await serversOf(store))]);
    if (excess !== undefined) throw this.#failure(excess);
    if (unknown.length === 0) return;
    if (Math.max(this.#estimatedBytes, await sizeOf(store)) < limit.bytes * SURELY_FITS_FRACTION) return;
    throw this.#failure(
      `${store.name} may have evicted keys under maxmemory-policy ${limit.policy}. The counts of ${unknown.join(", ")} cannot be compared, as after a restart or without a connection.`,
    );
  }

  /** Throws if one of the servers has evicted keys. Returns the names of those for which that is unknown. */
  async #check(servers: readonly Address[]): Promise<string[]> {
    const elapsedMs = performance.now() - this.#startedMs;
    const unknown: string[] = [];
    let evicted = 0;
    for (const [name, info] of await readAll(this.#store, servers)) {
      const count = evictedBetween(this.#first.get(name), info, elapsedMs);
      if (count === undefined) unknown.push(name);
      else evicted += count;
    }
    if (evicted === 0) return unknown;
    throw this.#failure(
      `${this.#store.name} has evicted at least ${countOfKeys(evicted)} since the command began, because its data has reached the ${this.#setting} of ${this.#limit.bytes} bytes under maxmemory-policy ${this.#limit.policy}.`,
    );
  }

  get #setting(): string {
    return this.#store.topology.kind === "sherd" ? "max-data-size" : "maxmemory";
  }

  #failure(detail: string): SherdError {
    return new SherdError("SHERD_OPERATION_FAILED", detail, {
      advice: `Keys may be missing, including those that the target had before. Raise ${this.#setting} or set it to 0, and run the command again. A restore then needs --skip-existing, and an append-only file an empty target.`,
    });
  }
}

/** Returns the size that the limit applies to, which in a Redis Cluster is that of the fullest master. */
async function sizeOf(store: Store): Promise<number> {
  const isSherd = store.topology.kind === "sherd";
  const infos = await Promise.all(
    (isSherd ? [keyInSlot(0)] : keyOfEachServer(store)).map((key) => memoryOf(store, key)),
  );
  return Math.max(
    ...infos.map((info) => info.integer(isSherd ? "data_size" : "used_memory") ?? Number.POSITIVE_INFINITY),
  );
}
