import { bytesOf, type Key, TTL_OPTIONS, type TtlOptions, ttlArgs } from "./arguments.ts";
import { errorFromReply } from "./call-errors.ts";
import type { Codec } from "./codec.ts";
import type { CommandResult, RespConnection } from "./connection.ts";
import { ClientError } from "./errors.ts";
import { keySlot, RespError } from "./protocol/index.ts";
import { type Args, FORWARD, type Router } from "./routing/index.ts";

/** Error replies that mean that the node does not currently lead the shard. */
const NOT_LEADER_ERRORS = /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|LOADING|INDETERMINATE|READONLY|MASTERDOWN)/;

/**
 * One attempt of an optimistic transaction, as passed to the body of `Client.transaction`. It may use any keys.
 *
 * Writes are buffered, and reads do not see them. When the body returns, the writes are committed atomically, provided
 * that no key that was read has changed.
 *
 * @example
 * ```ts
 * await client.transaction(async (transaction) => {
 *   const name = await transaction.get("draft:7");
 *   if (name === null) return;
 *   transaction.put("name:7", name);
 *   transaction.delete("draft:7");
 * });
 * ```
 */
export class Transaction<V> {
  readonly #router: Router;
  readonly #codec: Codec<V>;
  readonly #writes: Args[] = [];
  #key: Uint8Array | undefined;
  #slot = -1;
  #spansSlots = false;
  #connection: Promise<RespConnection> | undefined;
  #reads = 0;
  #interruption: string | undefined;
  #ended = false;

  constructor(router: Router, codec: Codec<V>) {
    this.#router = router;
    this.#codec = codec;
  }

  /** Watches a key and returns its stored value, or null if the key does not exist. */
  async get(key: Key): Promise<V | null> {
    const bytes = await this.getBytes(key);
    return bytes === null ? null : this.#codec.decode(bytes);
  }

  /** Like `get`, but returns the stored bytes without decoding them. */
  async getBytes(key: Key): Promise<Uint8Array | null> {
    // The body can keep running after the timeout. A connection that it acquired then would never be released.
    if (this.#ended) throw new TypeError("The transaction has ended, so it cannot read any more keys.");
    const name = this.#recordKey(key);
    this.#reads += 1;
    if (this.#connection === undefined) {
      this.#connection = this.#router.pool.acquire(this.#router.leaderOf(this.#slot));
      if (this.#spansSlots) this.#enableForwarding();
    }
    const connection = await this.#connection;
    const [watched, value] = await sendAll(connection, ["WATCH", name], ["GET", name]);
    for (const result of [watched, value]) {
      if (result instanceof ClientError || (result instanceof RespError && NOT_LEADER_ERRORS.test(result.message))) {
        this.#interruption ??= result.message;
        this.#router.refresh();
        throw result instanceof ClientError ? result : errorFromReply(result);
      }
      if (result instanceof RespError) throw errorFromReply(result);
    }
    return value as Uint8Array | null;
  }

  /** Buffers a SET, which replaces the key's value and TTL. */
  put(key: Key, value: V, ttl?: TtlOptions): void {
    TTL_OPTIONS.check(ttl);
    this.#writes.push(["SET", this.#recordKey(key), this.#codec.encode(value), ...ttlArgs(ttl)]);
  }

  /** Buffers a DEL. */
  delete(key: Key): void {
    this.#writes.push(["DEL", this.#recordKey(key)]);
  }

  /**
   * Buffers an INCRBY. If the value is not an integer at commit, the transaction rejects with `Refused`, but its other
   * writes still take effect, as in Redis.
   */
  increment(key: Key, by: number | bigint = 1): void {
    this.#writes.push(["INCRBY", this.#recordKey(key), String(by)]);
  }

  // --- The remaining members are for the client's own use. Applications should not call them.

  /** The first key that was read or written, if any. */
  get key(): Uint8Array | undefined {
    return this.#key;
  }

  /** Whether the keys are in more than one slot. */
  get spansSlots(): boolean {
    return this.#spansSlots;
  }

  get writes(): readonly Args[] {
    return this.#writes;
  }

  get reads(): number {
    return this.#reads;
  }

  /** The error message of a read that failed transiently. If it is set, the whole transaction is retried. */
  get interruption(): string | undefined {
    return this.#interruption;
  }

  /** The connection that watches the keys that were read. */
  get connection(): Promise<RespConnection> | undefined {
    return this.#connection;
  }

  /** Ends the attempt and releases its connection. `clean` means that the connection no longer watches any keys. */
  end(clean: boolean): void {
    this.#ended = true;
    // This is not awaited, because the wait for a pooled connection can outlast the transaction's deadline.
    void this.#connection?.then((connection) => this.#router.pool.release(connection, clean));
  }

  #recordKey(key: Key): Uint8Array {
    const bytes = bytesOf(key);
    const slot = keySlot(bytes);
    if (this.#key === undefined) {
      this.#key = bytes;
      this.#slot = slot;
    } else if (slot !== this.#slot && !this.#spansSlots) {
      this.#spansSlots = true;
      this.#enableForwarding();
    }
    return bytes;
  }

  /** Makes the node accept keys of any slot on this connection. A server that cannot do so rejects those keys later. */
  #enableForwarding(): void {
    if (!this.#ended) void this.#connection?.then((connection) => connection.send(FORWARD, () => {}));
  }
}

function sendAll(connection: RespConnection, ...commands: readonly Args[]): Promise<readonly CommandResult[]> {
  return Promise.all(commands.map((args) => new Promise<CommandResult>((resolve) => connection.send(args, resolve))));
}
