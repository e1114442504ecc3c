import type { Codec } from "./codec.ts";
import type { Answer, RespConnection } from "./connection.ts";
import { ClientError } from "./errors.ts";
import { refusal } from "./failures.ts";
import { keySlot, RespError } from "./protocol/index.ts";
import type { Args, Router } from "./routing/index.ts";
import { bytesOf, type Ending, endingArgs, type Key } from "./strings.ts";

/** Error replies that mean that the node does not currently lead the shard. */
const ELSEWHERE = /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|LOADING|INDETERMINATE|READONLY|MASTERDOWN)/;

/**
 * One attempt of an optimistic transaction, as passed to the body of `Client.transaction`. All keys must be in one
 * slot, so give them the same `{hash tag}`. A method throws a `RangeError` for a key in another slot.
 *
 * Writes are buffered, and reads do not see them. When the body returns, the writes are committed atomically, provided
 * that no key that was read has changed.
 */
export class Transaction<V> {
  readonly #router: Router;
  readonly #codec: Codec<V>;
  readonly #writes: Args[] = [];
  #key: Uint8Array | undefined;
  #slot = -1;
  #borrowed: Promise<RespConnection> | undefined;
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
    const name = this.#claim(key);
    this.#reads += 1;
    this.#borrowed ??= this.#router.loans.borrow(this.#router.leaderOf(this.#slot));
    const connection = await this.#borrowed;
    const [watched, value] = await both(connection, ["WATCH", name], ["GET", name]);
    for (const answer of [watched, value]) {
      if (answer instanceof ClientError || (answer instanceof RespError && ELSEWHERE.test(answer.message))) {
        this.#interruption ??= answer.message;
        this.#router.refresh();
        throw answer instanceof ClientError ? answer : refusal(answer);
      }
      if (answer instanceof RespError) throw refusal(answer);
    }
    return value as Uint8Array | null;
  }

  /** Buffers a SET, which replaces the key's value and TTL. */
  put(key: Key, value: V, ending?: Ending): void {
    this.#writes.push(["SET", this.#claim(key), this.#codec.encode(value), ...endingArgs(ending)]);
  }

  /** Buffers a DEL. */
  delete(key: Key): void {
    this.#writes.push(["DEL", this.#claim(key)]);
  }

  /**
   * Buffers an INCRBY. If the value is not an integer at commit, the transaction rejects with `Refused`, but its other
   * writes still take effect, as in Redis.
   */
  increment(key: Key, by: number | bigint = 1): void {
    this.#writes.push(["INCRBY", this.#claim(key), String(by)]);
  }

  /**
   * The first key that was read or written, if any. This member and the following ones are for the client's own use.
   */
  get key(): Uint8Array | undefined {
    return this.#key;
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
    return this.#borrowed;
  }

  /** Ends the attempt and releases its connection. `clean` means that the connection no longer watches any keys. */
  end(clean: boolean): void {
    this.#ended = true;
    // This is not awaited, because the wait for a pooled connection can outlast the transaction's deadline.
    void this.#borrowed?.then((connection) => this.#router.loans.giveBack(connection, clean));
  }

  #claim(key: Key): Uint8Array {
    const bytes = bytesOf(key);
    const slot = keySlot(bytes);
    if (this.#key === undefined) {
      this.#key = bytes;
      this.#slot = slot;
    } else if (slot !== this.#slot) {
      throw new RangeError(
        "The keys of a transaction must be in one slot. Give them the same {hash tag}, as in {user:7}:name and {user:7}:mail.",
      );
    }
    return bytes;
  }
}

function both(connection: RespConnection, ...commands: readonly Args[]): Promise<readonly Answer[]> {
  return Promise.all(commands.map((args) => new Promise<Answer>((resolve) => connection.send(args, resolve))));
}
