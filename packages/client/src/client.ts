import { bytesOf, type Key, type TtlOptions, ttlArgs } from "./arguments.ts";
import { BloomFilters } from "./bloom-filters.ts";
import type { Codec } from "./codec.ts";
import type { CommandArgument } from "./command-arguments.ts";
import type { CommandOptions, CommandTable } from "./commands.ts";
import { compareAndSet } from "./compare-and-set.ts";
import { JsonDocuments } from "./json-documents.ts";
import { CALLS_MAX } from "./limits.ts";
import { OptionNames } from "./options.ts";
import type { RespValue } from "./protocol/index.ts";
import { shareClasses } from "./protocol/index.ts";
import { CALL_OPTIONS, type CallOptions, type Requests } from "./requests.ts";
import type { Args } from "./routing/index.ts";
import { runTransaction } from "./run-transaction.ts";
import { SCAN_OPTIONS, Scan, type ScanOptions } from "./scan.ts";
import { STALE_OPTIONS, type StaleOptions, type StaleReads, type StaleValue } from "./stale-reads.ts";
import { SUBSCRIBE_OPTIONS, type SubscribeOptions, Subscription } from "./subscription.ts";
import type { Transaction } from "./transaction.ts";

/** Options of the calls that write a value: `ttlMs`, `timeoutMs` and `signal`. */
export type PutOptions = CallOptions & TtlOptions;

const PUT_OPTIONS = new OptionNames<PutOptions>("PutOptions", { ttlMs: true, timeoutMs: true, signal: true });

/** State that a client shares with the clients that `as` derives from it. */
export interface SharedClientState {
  readonly requests: Requests;
  readonly commands: CommandTable;
  readonly stale: StaleReads;
}

const isOk = (reply: RespValue): boolean => reply === "OK";
const isOne = (reply: RespValue): boolean => reply === 1;
const ignoreReply = (): void => {};

/**
 * A client for a whole cluster. Create one with {@link connect}, and share it across the program.
 *
 * Methods can be called concurrently. Calls made in the same event-loop iteration are pipelined. Reads are
 * linearizable, except `getStale`. The client retries a write whose reply is lost, and the shard deduplicates the
 * retries, so a write takes effect at most once. Keys can be up to 16 KiB long, and values up to 128 MiB.
 *
 * A call that fails rejects with a `ClientError`, whose `mayHaveHappened` says whether a write may have taken effect:
 * - `Unavailable` or `Timeout`: the call's timeout (15 seconds by default) elapsed.
 * - `Indeterminate`: the outcome of a write is unknown, and retrying it was not safe.
 * - `Refused`, `TooLarge` or `Denied`: the server replied with an error.
 * - `Busy`: 65,536 calls are already pending. See {@link Client.waitForCapacity}.
 * - `SessionLimit`: the shard cannot open a session for another client.
 * - `Aborted`: the call's `signal` was aborted.
 *
 * @typeParam V - The type of values, as determined by the client's {@link Codec}.
 */
export class Client<V = string> implements AsyncDisposable {
  /** The calls for JSON documents, whose parts are read and changed by path. */
  readonly json: JsonDocuments;
  /** The calls for Bloom filters. */
  readonly bloom: BloomFilters;
  readonly #shared: SharedClientState;
  readonly #requests: Requests;
  readonly #codec: Codec<V>;
  readonly #decodeValue: (reply: RespValue) => V | null;

  /** Not for applications: use {@link connect} or {@link Client.as}. */
  constructor(shared: SharedClientState, codec: Codec<V>) {
    this.json = new JsonDocuments(shared.requests);
    this.bloom = new BloomFilters(shared.requests);
    this.#shared = shared;
    this.#requests = shared.requests;
    this.#codec = codec;
    this.#decodeValue = (reply) => (reply === null ? null : codec.decode(reply as Uint8Array));
  }

  /**
   * Returns a client that uses another codec for values. Both clients share their connections and sessions.
   *
   * @example
   * ```ts
   * const users = client.as(jsonCodec<{ name: string }>());
   * await users.put("user:7", { name: "Ada" });
   * ```
   */
  as<W>(codec: Codec<W>): Client<W> {
    return new Client(this.#shared, codec);
  }

  /**
   * Returns the value of a key, or null if the key does not exist (GET).
   *
   * @throws `Refused` if the key holds a type other than a string.
   * @example
   * ```ts
   * const greeting = await client.get("greeting", { timeoutMs: 500 });
   * ```
   */
  get(key: Key, options?: CallOptions): Promise<V | null> {
    return this.#requests.run({ key, args: ["GET", key], writes: false }, this.#decodeValue, options);
  }

  /**
   * Sets the value of a key (SET). Any previous value and TTL are replaced.
   *
   * @throws `TooLarge` if the key is longer than 16 KiB or the value is longer than 128 MiB.
   * @throws `RangeError`, synchronously, if `ttlMs` is less than 1.
   * @example
   * ```ts
   * await client.put("session:42", "ada", { ttlMs: 60_000 });
   * ```
   */
  put(key: Key, value: V, options?: PutOptions): Promise<void> {
    const args = ["SET", key, this.#codec.encode(value), ...ttlArgs(options)];
    return this.#requests.run({ key, args, writes: true }, ignoreReply, options, PUT_OPTIONS);
  }

  /**
   * Deletes a key of any type (DEL). Returns true if the key existed.
   *
   * @example
   * ```ts
   * const existed = await client.delete("session:42");
   * ```
   */
  delete(key: Key, options?: CallOptions): Promise<boolean> {
    return this.#write(key, ["DEL", key], isOne, options);
  }

  /**
   * Returns the values of several keys in the order of `keys`, with null for each missing key. The keys can be in any
   * shards. They are read concurrently and independently, so the values may be from different moments. To read
   * them atomically, use {@link Client.transaction}.
   *
   * @throws `PartialFailure` if any read fails. The error holds the other results.
   * @example
   * ```ts
   * const [name, email] = await client.getMany(["name:7", "email:7"]);
   * ```
   */
  getMany(keys: Iterable<Key>, options?: CallOptions): Promise<(V | null)[]> {
    return this.#requests.runForEach([...keys], (key) => this.get(key, options), options);
  }

  /**
   * Sets several keys, which can be in any shards. The writes are not atomic: each key is written independently.
   *
   * @throws `PartialFailure` if any write fails.
   * @example
   * ```ts
   * await client.putMany(Object.entries({ a: "1", b: "2" }), { ttlMs: 60_000 });
   * ```
   */
  async putMany(entries: Iterable<readonly [Key, V]>, options?: PutOptions): Promise<void> {
    await this.#requests.runForEach(
      [...entries],
      ([key, value]) => this.put(key, value, options),
      options,
      PUT_OPTIONS,
    );
  }

  /**
   * Deletes several keys, which can be in any shards, and returns how many of them existed. The deletions are not
   * atomic: each key is deleted independently.
   *
   * @throws `PartialFailure` if any deletion fails.
   * @example
   * ```ts
   * const count = await client.deleteMany(["name:7", "email:7"]);
   * ```
   */
  async deleteMany(keys: Iterable<Key>, options?: CallOptions): Promise<number> {
    const deleted = await this.#requests.runForEach([...keys], (key) => this.delete(key, options), options);
    return deleted.filter(Boolean).length;
  }

  /**
   * Adds `by` (default 1, may be negative) to an integer value and returns the new value (INCRBY). A missing key counts
   * as 0. Pass `by` as a bigint to get an exact result beyond 2^53.
   *
   * @throws `Refused` if the value is not an integer, or if the result overflows a signed 64-bit integer.
   * @example
   * ```ts
   * await client.increment("visits"); // 1
   * await client.increment("visits", 10n); // 11n
   * ```
   */
  increment(key: Key, by?: number, options?: CallOptions): Promise<number>;
  increment(key: Key, by: bigint, options?: CallOptions): Promise<bigint>;
  increment(key: Key, by: number | bigint = 1, options?: CallOptions): Promise<number | bigint> {
    const decode = (reply: RespValue): number | bigint =>
      typeof by === "bigint" ? BigInt(reply as number) : Number(reply);
    return this.#write(key, ["INCRBY", key, String(by)], decode, options);
  }

  /**
   * Atomically sets a key to `next` if its current value equals `expected`, and returns whether it did. The encoded
   * bytes are compared. Null means a missing key: `expected: null` creates the key, and `next: null` deletes it.
   *
   * @throws `Conflict` if concurrent writes to the key force retries until the timeout.
   * @example
   * ```ts
   * const released = await client.compareAndSet("lock", myToken, null);
   * ```
   */
  compareAndSet(key: Key, expected: V | null, next: V | null, options?: PutOptions): Promise<boolean> {
    return this.#requests.router.runMultiStep(() => {
      PUT_OPTIONS.check(options);
      return compareAndSet(this.#requests, this.#codec, { key, expected, next }, options);
    });
  }

  /**
   * Sets a key only if it does not exist (SET NX). Returns false, and changes nothing, if the key exists.
   *
   * @example
   * ```ts
   * const acquired = await client.putIfAbsent("lock", myToken, { ttlMs: 30_000 });
   * ```
   */
  putIfAbsent(key: Key, value: V, options?: PutOptions): Promise<boolean> {
    const args = ["SET", key, this.#codec.encode(value), "NX", ...ttlArgs(options)];
    return this.#requests.run({ key, args, writes: true }, isOk, options, PUT_OPTIONS);
  }

  /**
   * Returns the remaining TTL in milliseconds (PTTL): Infinity if the key has no TTL, and null if it does not exist.
   *
   * @example
   * ```ts
   * await client.put("session:42", "ada", { ttlMs: 60_000 });
   * await client.timeToLive("session:42"); // at most 60000
   * ```
   */
  timeToLive(key: Key, options?: CallOptions): Promise<number | null> {
    const decode = (reply: RespValue): number | null =>
      reply === -2 ? null : reply === -1 ? Number.POSITIVE_INFINITY : Number(reply);
    return this.#requests.run({ key, args: ["PTTL", key], writes: false }, decode, options);
  }

  /**
   * Sets the TTL of a key in milliseconds (PEXPIRE). Infinity removes the TTL (PERSIST), and a TTL of zero or less
   * deletes the key. Returns false if the key does not exist.
   *
   * @example
   * ```ts
   * await client.expire("session:42", 30_000);
   * await client.expire("session:42", Infinity); // The key no longer expires.
   * ```
   */
  async expire(key: Key, ttlMs: number, options?: CallOptions): Promise<boolean> {
    if (ttlMs === Number.POSITIVE_INFINITY) {
      return this.#requests.router.keepOpenDuring(async () => {
        const hadTtl = await this.#write(key, ["PERSIST", key], isOne, options);
        // PERSIST returns 0 both for a missing key and for a key without a TTL.
        return hadTtl || (await this.timeToLive(key, options)) !== null;
      });
    }
    return this.#write(key, ["PEXPIRE", key, String(Math.round(ttlMs))], isOne, options);
  }

  /**
   * Runs an optimistic transaction (WATCH, MULTI, EXEC). The writes of `body` are buffered, and are committed
   * atomically if no key that `body` read has changed. Otherwise `body` runs again, so it should have no other side
   * effects. The keys can be in any shards. A transaction is faster if they all have the same `{hash tag}`.
   *
   * @returns The result of the last run of `body`.
   * @throws `Conflict` if every attempt until the timeout conflicts with another write.
   * @throws `RangeError` if the keys are in different slots, and the server requires one slot.
   * @throws Any error that `body` throws. Nothing is written in that case.
   * @example
   * ```ts
   * const paid = await client.transaction(async (transaction) => {
   *   const balance = Number(await transaction.get("{ada}balance"));
   *   if (balance < 10) return false;
   *   transaction.put("{ada}balance", String(balance - 10));
   *   return true;
   * });
   * ```
   */
  transaction<T>(body: (transaction: Transaction<V>) => T | Promise<T>, options?: CallOptions): Promise<T> {
    return this.#requests.router.runMultiStep(() => {
      CALL_OPTIONS.check(options);
      return runTransaction(this.#requests, this.#codec, body, options);
    });
  }

  /**
   * Iterates over the keys of the whole cluster, or those that start with `prefix`. See {@link Scan} for the
   * guarantees.
   *
   * @throws `RangeError` if `cursor` is not a valid scan cursor.
   * @example
   * ```ts
   * for await (const key of client.scan({ prefix: "session:" })) console.log(key);
   * ```
   */
  scan(options?: ScanOptions): Scan {
    SCAN_OPTIONS.check(options);
    return new Scan(this.#requests, options ?? {});
  }

  /**
   * Reads a key from the replica with the lowest round-trip time. The value may be stale; the result's `ageMs` is an
   * upper bound on its staleness. If no replica satisfies `ageMsMax`, the client reads from the leader.
   *
   * @example
   * ```ts
   * const { value, ageMs } = await client.getStale("price", { ageMsMax: 5_000 });
   * ```
   */
  async getStale(key: Key, options?: StaleOptions): Promise<StaleValue<V>> {
    STALE_OPTIONS.check(options);
    const read = () => this.#shared.stale.get(bytesOf(key), options ?? {});
    const { value, ...rest } = await this.#requests.router.runMultiStep(read);
    return { value: value === null ? null : this.#codec.decode(value), ...rest };
  }

  /**
   * Runs any Redis command that the server supports and returns its reply. Bulk strings are decoded as UTF-8 unless
   * `options.bytes` is true; the client's codec is not used. The command's keys can be in any shards.
   *
   * A blocking command such as BLPOP gets a dedicated connection (at most 256 at a time), and has no default timeout.
   * It goes on waiting through another node if its node fails, and loses no popped element. If its timeout or its
   * signal finds a pop in flight, the call still resolves with that element.
   *
   * @throws `Refused` if the server replies with an error.
   * @throws `TypeError` for a command that changes connection state, such as MULTI, SUBSCRIBE or SELECT, and for a
   *   number that is NaN, or 2^53 or more in magnitude.
   * @example
   * ```ts
   * await client.command(["HSET", "user:7", "name", "Ada"]); // 1
   * await client.command(["BLPOP", "jobs", 5]); // ["jobs", "first"], or null after 5 seconds
   * ```
   */
  command(args: readonly CommandArgument[], options?: CommandOptions): Promise<RespValue> {
    return this.#shared.commands.run(args, options);
  }

  /**
   * Publishes a message to the channel's subscribers on all nodes (PUBLISH). As in Redis Cluster, the returned count
   * includes only the subscribers on the node that received the command.
   *
   * @example
   * ```ts
   * await client.publish("news", "hello");
   * ```
   */
  async publish(channel: string, message: V, options?: CallOptions): Promise<number> {
    const args = ["PUBLISH", channel, this.#codec.encode(message)];
    return Number(await this.#shared.commands.run(args, options, CALL_OPTIONS));
  }

  /**
   * Subscribes to one or more channels. Resolves once the server has confirmed the subscription.
   *
   * @throws `Unavailable` if no node can be reached, or `Denied` if the user may not access a channel.
   * @example
   * ```ts
   * for await (const { channel, message } of await client.subscribe("news")) console.log(channel, message);
   * ```
   */
  async subscribe(channels: string | readonly string[], options?: SubscribeOptions): Promise<Subscription<V>> {
    SUBSCRIBE_OPTIONS.check(options);
    return Subscription.open(this.#requests.router, [channels].flat(), this.#codec, options ?? {});
  }

  /** The number of calls that are queued or in flight. */
  get pendingCalls(): number {
    return this.#requests.router.calls;
  }

  /**
   * Resolves when at most 32,768 calls are pending, which is half of the limit. Use it for backpressure in a program
   * that does not await each call.
   *
   * @example
   * ```ts
   * for (const [key, value] of rows) {
   *   await client.waitForCapacity();
   *   client.put(key, value).catch(report);
   * }
   * ```
   */
  waitForCapacity(): Promise<void> {
    return this.#requests.router.waitUntil(() => this.pendingCalls <= CALLS_MAX / 2);
  }

  /**
   * Stops accepting calls, waits for the pending ones, and closes all sessions and connections. Subscriptions end, and
   * blocking commands fail unless they are popping an element. This also closes every client that is related to this
   * one through `as`.
   *
   * @example
   * ```ts
   * const client = await connect("sherd://127.0.0.1:7379");
   * try {
   *   await client.put("greeting", "hello");
   * } finally {
   *   await client.close();
   * }
   * ```
   */
  async close(): Promise<void> {
    await this.#requests.router.close();
  }

  /** Closes the client immediately. Pending calls fail with the code SHERD_CLIENT_CLOSED. */
  destroy(): void {
    this.#requests.router.destroy();
  }

  /** Calls {@link Client.close} at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #write<T>(key: Key, args: Args, decode: (reply: RespValue) => T, options: CallOptions | undefined): Promise<T> {
    return this.#requests.run({ key, args, writes: true }, decode, options);
  }
}

shareClasses({ Client });
