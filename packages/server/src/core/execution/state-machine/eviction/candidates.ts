import { DATABASES, databaseOf, latin1Bytes } from "../../../base/index.ts";
import type { RowKey, RowMetadata, RowToFetch } from "../../../storage/store/index.ts";
import { isTtl } from "../rows/placeholder-expiry.ts";
import type { CommandState } from "../running/command-state.ts";
import { lfuScoreOf } from "./access-table.ts";
import { SCORE_MAX } from "./plan.ts";
import { type Candidate, type EvictionPolicy, type EvictionServices, isVolatile } from "./types.ts";
import { mayBeSparse, measure, sizeOf } from "./value-sizes.ts";
import type { WriteTimes } from "./write-times.ts";

/** Decides which keys of a shard a policy allows to evict, and gives them their scores. */
export class Candidates {
  readonly policy: EvictionPolicy;
  readonly needsTtl: boolean;
  readonly #state: CommandState;
  readonly #writeTimes: WriteTimes;
  readonly #services: EvictionServices;

  constructor(policy: EvictionPolicy, state: CommandState, writeTimes: WriteTimes, services: EvictionServices) {
    this.policy = policy;
    this.needsTtl = isVolatile(policy);
    this.#state = state;
    this.#writeTimes = writeTimes;
    this.#services = services;
  }

  get count(): number {
    let count = 0;
    for (let database = 0; database < DATABASES; database += 1) count += this.countIn(database);
    return count;
  }

  countIn(database: number): number {
    const { counts, databases } = this.#state;
    if (databases.isExpirySuspended(database)) return 0;
    const keys = counts.keysIn(database);
    return this.needsTtl ? Math.min(keys, counts.expiringIn(database)) : keys;
  }

  /** Returns undefined if the key may not be evicted. */
  of({ slot, key }: RowKey, row: RowMetadata, nowMs: number): Candidate | undefined {
    const { ownership, databases } = this.#state;
    const { version, expiresAtMs } = row;
    if (this.needsTtl && !isTtl(expiresAtMs)) return undefined;
    if (ownership.excludes(slot) || databases.isExpirySuspended(databaseOf(slot))) return undefined;
    const { bytes, isSizeGuessed } = sizeOf(key, row);
    const candidate = {
      slot,
      key,
      version,
      expiresAtMs,
      bytes,
      isSizeGuessed,
      mayBeSparse: mayBeSparse(row),
      score: 0,
    };
    candidate.score = this.scoreOf(candidate, nowMs);
    return candidate;
  }

  scoreOf({ slot, key, version, expiresAtMs }: Candidate, nowMs: number): number {
    const { policy } = this;
    if (isTtl(expiresAtMs) && expiresAtMs <= nowMs) return SCORE_MAX;
    if (policy === "volatile-ttl") return SCORE_MAX / (1 + expiresAtMs - nowMs);
    // These scores all fall into the first bucket.
    if (policy === "volatile-random" || policy === "allkeys-random") return this.#services.random() / 8;
    const writtenMs = Math.max(0, nowMs - this.#writeTimes.timeOf(version));
    const access = this.#services.accesses?.lookUp(slot, latin1Bytes(key), nowMs);
    if (access === undefined) return writtenMs;
    const idleMs = Math.min(writtenMs, access.idleMs);
    return policy === "volatile-lfu" || policy === "allkeys-lfu" ? lfuScoreOf(idleMs, access.count) : idleMs;
  }

  /** Measures the keys whose sizes are guessed. The result is incomplete if this adds rows to `missing`. */
  measure(keys: readonly Candidate[], missing: RowToFetch[]): Candidate[] {
    return keys.map((one) => (one.isSizeGuessed ? measure(this.#state, one, missing) : one));
  }
}
