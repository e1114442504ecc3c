import { FLUSH_APPLIED_MS, FLUSH_EXPIRED_AGE_MS, FLUSH_EXPIRY_EVENTS_AGE_MS } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { needsFlush } from "./freeze.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";

/** Decides when changes are old enough to be flushed. `flush-size.ts` decides when they are large enough. */
export class FlushSchedule {
  /** The time spent applying entries since the last flush was queued. */
  applyTimeMs = 0;
  /** True if clients wait for notifications of expired keys. Each tick resets this. */
  hasExpirySubscribers = false;
  /** Deleted rows give their space back only after a flush, so flushes are more frequent while this is true. */
  isDiskNearlyFull = false;
  readonly #env: Pick<Env, "monotonicMs" | "wallMs">;
  readonly #ageMsMax: number;
  /** The time of the first tick that saw unflushed changes. */
  #changedSinceMs: number | undefined;

  constructor(env: Pick<Env, "monotonicMs" | "wallMs">, ageMsMax: number) {
    this.#env = env;
    this.#ageMsMax = ageMsMax;
  }

  /** Returns true if the caller must start a flush. */
  tick(keyspaces: readonly MemoryKeyspace[]): boolean {
    const expiredAgeMs = this.hasExpirySubscribers ? FLUSH_EXPIRY_EVENTS_AGE_MS : FLUSH_EXPIRED_AGE_MS;
    this.hasExpirySubscribers = false;
    if (!keyspaces.some(needsFlush)) {
      this.#changedSinceMs = undefined;
      return false;
    }
    const nowMs = this.#env.monotonicMs();
    this.#changedSinceMs ??= nowMs;
    const ageMs = nowMs - this.#changedSinceMs;
    const isDue =
      ageMs >= this.#ageMsMax ||
      this.applyTimeMs >= FLUSH_APPLIED_MS ||
      (ageMs >= expiredAgeMs && this.#hasExpiredKeys(keyspaces)) ||
      (ageMs >= FLUSH_EXPIRED_AGE_MS && (this.isDiskNearlyFull || keyspaces.some(wasCleared)));
    if (isDue) this.#changedSinceMs = undefined;
    return isDue;
  }

  /** Active expiry finds a key only after a flush has added it to the key expiry index. */
  #hasExpiredKeys(keyspaces: readonly MemoryKeyspace[]): boolean {
    const wallMs = this.#env.wallMs();
    return keyspaces.some(({ flushState }) => flushState.earliestExpiryMs <= wallMs);
  }
}

/** The old rows of a cleared database are deleted only after a flush has recorded its new key prefix. */
const wasCleared = ({ databases }: MemoryKeyspace): boolean =>
  databases.all.some(({ prefix, durablePrefix }) => prefix !== durablePrefix);
