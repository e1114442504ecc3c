import { bytesOf, type Key, type TtlOptions, ttlArgs } from "./arguments.ts";
import { Denied, Refused } from "./call-errors.ts";
import type { Codec } from "./codec.ts";
import type { CallOptions, Requests } from "./requests.ts";
import { runTransaction } from "./run-transaction.ts";
import type { Transaction } from "./transaction.ts";

/** Null means a missing key. */
export interface Swap<V> {
  readonly key: Key;
  readonly expected: V | null;
  readonly next: V | null;
}

const UNSUPPORTED = /syntax error|unknown command/i;
/** The clients whose server or user has no conditional writes. */
const withoutConditions = new WeakSet<Requests>();

/**
 * Replaces an expected value with one conditional write, which cannot conflict. A transaction expects a missing key,
 * because SET NX accepts a key of any type. It also takes over if the write is refused, as by an older Redis.
 */
export async function compareAndSet<V>(
  requests: Requests,
  codec: Codec<V>,
  { key, expected, next }: Swap<V>,
  { ttlMs, timeoutMs = requests.timeoutMs, signal }: CallOptions & TtlOptions = {},
): Promise<boolean> {
  const untilMs = performance.now() + timeoutMs;
  const encoded = expected === null ? null : codec.encode(expected);
  if (encoded !== null && !withoutConditions.has(requests)) {
    const args =
      next === null
        ? ["DELIFEQ", key, encoded]
        : ["SET", key, codec.encode(next), "IFEQ", encoded, ...ttlArgs({ ttlMs })];
    try {
      return await requests.run({ key, args, writes: true }, (reply) => reply === "OK" || reply === 1, {
        timeoutMs,
        signal,
      });
    } catch (error) {
      if (!(error instanceof Refused) || error.mayHaveHappened) throw error;
      if (error instanceof Denied || UNSUPPORTED.test(error.reply)) withoutConditions.add(requests);
    }
  }
  const body = async (transaction: Transaction<V>): Promise<boolean> => {
    const current = await transaction.getBytes(key);
    const isExpected =
      current === null || encoded === null ? current === encoded : Buffer.compare(current, bytesOf(encoded)) === 0;
    if (!isExpected) return false;
    if (next === null) transaction.delete(key);
    else transaction.put(key, next, { ttlMs });
    return true;
  };
  return runTransaction(requests, codec, body, { timeoutMs: Math.max(0, untilMs - performance.now()), signal });
}
